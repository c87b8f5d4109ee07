// The file `damage` (docs/disk.md): where the next start is to look for damage that is not repaired. Whatever
// it says leads to no more than a look at the disk. One task writes it, whatever repairs are waiting for.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"

namespace understudy {

class DamageFile {
 public:
  struct Content {
    std::set<Lsn> segments;
    bool contents_lack = false;
  };

  DamageFile(Env& env, const std::string& folder)
      : env_(env), path_(folder + "/damage"), asked_(env.executor), tried_(env.executor) {}

  Task<Content> load();
  // Runs until destroyed: writes what `known` says, if that has changed, once a second and for catch_up().
  Task<void> keep(std::function<Content()> known);
  // Until what is known by now is durable, or could not be written. At once, unless keep() runs.
  Task<void> catch_up();

 private:
  Env& env_;
  std::string path_;
  Bytes saved_;
  bool kept_ = false;
  uint64_t askings_ = 0, answered_ = 0;
  Notifier asked_, tried_;
};

}  // namespace understudy
