// ANNOUNCE: an acting primary tells of its new versions, and the log takes them down.
//
// Small ones come with their contents. Those go to the other half at once, before the log has them: what that
// one confirms in time needs no job, so nothing is queued, fetched and ended. Whatever else becomes of them,
// the job brings them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;

class Announcements {
 public:
  // All outlive it.
  Announcements(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                FailoverDriver* failover)
      : env_(env), catalogue_(catalogue), proposer_(proposer), links_(links), failover_(failover) {}

  // `contents`: a serialized wire::AnnouncedContents, or nothing.
  Task<Result<wire::AnnounceReply>> take(wire::AnnounceRequest request, Bytes contents);

 private:
  struct Brought {
    std::vector<uint32_t> items;  // Those that the other half has by now.
    uint64_t log_end = 0;         // How far its log was durable then.
  };
  Task<Brought> bring(std::string source, uint64_t epoch, wire::AnnouncedContents told);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  std::map<std::string, Instant>
      not_before_;  // A half that did not answer in time is left to its jobs for a while.
};

}  // namespace understudy
