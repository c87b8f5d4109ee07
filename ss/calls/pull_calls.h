// What a server fetches from another one itself, at the name node's word, and applies here: PULL, a half that is
// not acting from the acting primary; PULL_PARTITION, a half of the pair that a partition moves to.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/task.h"
#include "common/wire/durability.pb.h"
#include "common/wire/moves.pb.h"
#include "ss/links/direct_link.h"
#include "ss/serving/server_state.h"

namespace understudy {

class PullCalls {
 public:
  PullCalls(ServerState* state, DirectLink* direct) : state_(state), direct_(direct) {}

  // Whoever calls has made sure that this half may apply under request.epoch.
  // UNAVAILABLE: the source cannot be reached; INVALID: what it has does not go this way.
  // What takes too long for one call comes with the next ones: what was fetched by then stays.
  Task<Result<wire::PullReply>> pull(wire::PullRequest request);
  // The same of files that arrive; from the acting primary of their pair, or from the other half of this one.
  Task<Result<wire::PullPartitionReply>> pull_partition(wire::PullPartitionRequest request);
  // What is under way ends now: this half is to act itself.
  void give_up() { direct_->hang_up(); }

 private:
  // `apply` says under which epoch, or with which move. named: as in PullPartitionReply, if somebody wants it.
  Task<Result<wire::PullReply>> bring(DirectLink* link, wire::PullRequest request, wire::ApplyRequest apply,
                                      std::vector<uint64_t>* named);
  Task<Status> pull_chunks(DirectLink* link, wire::Endpoint source, Instant until, bool first, wire::VersionRecord version);
  std::shared_ptr<DirectLink> link_to(const wire::PullPartitionRequest& request);

  // To the acting primary of another pair, for one move at a time.
  struct Source {
    std::shared_ptr<DirectLink> link;
    Instant used{};
  };
  ServerState* state_;
  DirectLink* direct_;
  std::multimap<std::string, Source> sources_;  // By server.
};

}  // namespace understudy
