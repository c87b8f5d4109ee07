// Versions that are set aside on one half only: the other one gets them too. A part of Resync
// (nm/replication/resync.h).
//
// Hints may have pushed them aside while the partner was away, and nobody could tell what was written last.
// If they were, they become the newest again before they are copied. So what is cut short is found again.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/line_window.h"
#include "nm/catalogue/proposer.h"
#include "nm/replication/rescue.h"

namespace understudy {

using AsideFiles = std::map<uint64_t, std::vector<Version>>;
// Without the originals of rescued versions. `links` outlives it.
Task<Result<AsideFiles>> list_aside(ServerLinks* links, std::string server,
                                    std::optional<uint32_t> partition = {});
ServerLinks::LoneAside only_in(const AsideFiles& these, const AsideFiles& those);

class AsideCopies {
 public:
  // All pointers outlive it.
  AsideCopies(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
              Rescue::WorkerOf worker_of, LineWindow* line)
      : env_(env),
        catalogue_(catalogue),
        proposer_(proposer),
        links_(links),
        worker_of_(std::move(worker_of)),
        line_(line) {}

  // UNAVAILABLE: to be begun again later.
  Task<Status> even_out(std::string acting, std::string other);
  // As Rescue::no_room().
  FileId no_room() const { return no_room_; }

 private:
  Task<void> copy(std::string from, std::string to, AsideFiles has, AsideFiles known);
  Task<void> copy_file(std::string from, std::string to, FileId file, std::vector<Version> versions,
                       std::unique_ptr<LineWindow::Share> share);
  Task<Status> make_newest(Rescue* rescue, std::string from, std::string to, FileId file, Version oldest,
                           Version newest);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  Rescue::WorkerOf worker_of_;
  LineWindow* line_;
  std::string acting_;
  Status reached_;
  FileId no_room_ = kNoFile;
};

}  // namespace understudy
