// Every name node, whether it leads or not, verifies the pages of its catalogue, over and over at a gentle
// rate. It only finds: nothing here mends a page. Like a PageVerifier it has to outlive the catalogue.
#pragma once

#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/sqlite/page_verifier.h"
#include "nm/disk_scrub.h"

namespace understudy {

class CatalogueScrub {
 public:
  CatalogueScrub(Env& env, DiskScrubOptions options, std::string path)
      : env_(env), options_(options), path_(std::move(path)), pages_(env, path_), changed_(env.executor) {}

  // Until it is cancelled, which `catalogue` outlives.
  Task<void> run(Catalogue* catalogue);
  // What the last pass found, with the file's name; empty: nothing.
  const std::string& damage() const { return damage_; }
  Notifier& changed() { return changed_; }

 private:
  Task<Result<std::string>> verify(Catalogue* catalogue);

  Env& env_;
  DiskScrubOptions options_;
  std::string path_;
  PageVerifier pages_;
  std::string damage_;
  Notifier changed_;
};

}  // namespace understudy
