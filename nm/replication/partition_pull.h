// The direct way of a partition's files to another pair (--replication-path direct): the target's acting
// primary fetches them from the source's, which lends them, and its other half from it. Nothing of their
// contents comes through here.
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/moves.pb.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

class PartitionPull {
 public:
  // Catalogue and links outlive it.
  PartitionPull(Env& env, const PartitionMove& move, std::string source, Catalogue* catalogue,
                ServerLinks* links)
      : env_(env), move_(move), source_(std::move(source)), catalogue_(catalogue), links_(links) {}

  struct Item {
    FileId file = kNoFile;
    Version from;          // Both have that one; none: nothing.
    bool anew = false;     // What they have of it goes first.
    bool enclose = false;  // As in a FETCH.
  };
  // What both have behind it.
  struct Pulled {
    wire::FetchedFile::Outcome fetched = wire::FetchedFile::OK;
    Version upto;          // None: nothing came.
    uint64_t named = 0;    // The meta_version of the name that came with it.
    bool misfits = false;  // What came does not go onto what one of them has.
  };
  // As many as `items`. Where it fails, they may have some of it already.
  Task<Result<std::vector<Pulled>>> pull(std::vector<Item> items);

  // Behind a failure the files take the other way for a while.
  bool is_possible() const { return env_.clock.now() >= not_before_; }
  void failed(const Error& why);

 private:
  Task<Status> lend(std::string server);
  Task<Status> pull_to(std::string target, std::string source, std::vector<Item> items,
                       std::vector<Pulled>* pulled);

  Env& env_;
  PartitionMove move_;
  std::string source_;
  Catalogue* catalogue_;
  ServerLinks* links_;
  std::string lent_to_;
  Instant not_before_{};
};

}  // namespace understudy
