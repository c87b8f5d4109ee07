// ANNOUNCE: an acting primary tells of its new versions, and the log takes them down.
//
// Small ones come with their contents. Those go to the other half at once, before the log has them: what that
// one confirms in time needs no job, so nothing is queued, fetched and ended. Whatever else becomes of them,
// the job brings them. Several announcements of a server may be on their way; the log gets them as they came.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/core/late_half.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
class FailoverDriver;

// A serialized wire::AnnouncedContents, in the bytes that brought it; or nothing.
struct ToldContents {
  Bytes bytes;
  size_t from = 0;
};
// Out of the body of an ANNOUNCE, or off the end of its message.
ToldContents take_contents(Bytes& message, Bytes body);

class Announcements {
 public:
  // All outlive it.
  Announcements(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                FailoverDriver* failover)
      : env_(env), catalogue_(catalogue), proposer_(proposer), links_(links), failover_(failover) {}

  Task<Result<wire::AnnounceReply>> take(wire::AnnounceRequest request, ToldContents contents);
  // Versions that `server` has from its partner (untold_copies.h). Its own announcements go on where they
  // were.
  Task<Status> take_copies(std::string server, Epoch epoch, std::vector<wire::AnnounceItem> items);
  // Of a version that is yet to be announced. Nothing is noted: its job finds the chunk there, or not.
  Task<Result<wire::Done>> pass_chunk(wire::PassChunkRequest request, Bytes chunk);

 private:
  class Turn;
  Future<Unit> line_up(const std::string& server, const Turn& turn);  // The end of the one before.
  struct Brought {
    std::vector<uint32_t> items;  // Those that the other half has by now.
    uint64_t log_end = 0;         // How far its log was durable then.
  };
  Task<Brought> bring(std::string source, uint64_t epoch, ToldContents contents, bool behind_others);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  std::map<std::string, Future<Unit>> last_turns_;  // By who announces.
  std::map<std::string, Instant> busy_until_;       // With chunks that were passed to it.
  std::map<std::string, LateHalf> late_;
};

}  // namespace understudy
