// A name node that lacks more than the log still has gets the whole catalogue: made here as a copy that
// stands still, and read from there in pieces.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/call.h"
#include "common/wire/name_nodes.pb.h"
#include "nm/core/raft/entry.h"

namespace understudy {

class Catalogue;
class MemberLinks;
class RaftNode;

// On the side that has it.
class MemberCopies {
 public:
  // Copies stand in `folder` while they are read. All pointers outlive it.
  MemberCopies(Env& env, std::string folder, Catalogue* catalogue, RaftNode* raft);
  ~MemberCopies();

  // Who begins anew needs its earlier copy no more. NO_SPACE: this disk has no room for one.
  Task<Result<Reply>> piece(raft::MemberId reader, wire::FetchCatalogueRequest request);
  // Until it is destroyed: what nobody reads any more goes.
  Task<void> run();

 private:
  struct Copy {
    raft::MemberId reader = raft::kNobody;
    raft::Snapshot snapshot;
    uint64_t size = 0;
    Instant read_at{};
  };
  // How large a copy gets shows only when it is made.
  struct Unfit {
    uint64_t free_bytes = 0;
    Duration pause{};
    Instant again_at{};
  };
  class Making;
  std::string path_of(uint64_t copy) const { return folder_ + "/" + std::to_string(copy); }
  Task<Result<uint64_t>> make(raft::MemberId reader);
  bool has_others() const { return making_.size() > 1 || !copies_.empty(); }
  void forget(uint64_t copy);
  void forget_copies_of(raft::MemberId reader);
  // Also what is left of those whose making was cut short.
  void forget_left();

  Env& env_;
  std::string folder_;
  Catalogue* catalogue_;
  RaftNode* raft_;
  std::map<uint64_t, Copy> copies_;
  std::set<uint64_t> making_;
  uint64_t begun_ = 0;
  Instant in_turn_until_{};
  Unfit unfit_;  // Since one has filled the disk.
};

inline constexpr char kNoRoomForCopy[] = "its disk has no room for a second catalogue";

struct FetchOptions {
  uint64_t leaves_free_bytes = 0;      // It does not begin what would leave less.
  bool outlasts_breaks = false;        // It goes on if the connection is back within a minute.
  uint64_t* size_outliving = nullptr;  // Gets the size of the copy, also of one that does not fit.
};

// For ten minutes at most: the next one may be smaller.
Task<void> until_copy_fits(Env& env, std::string folder, uint64_t size);

// On the side that lacks it: into `path`, durably.
Task<Result<raft::Snapshot>> fetch_catalogue(Env& env, MemberLinks* links, raft::MemberId from,
                                             std::string path, FetchOptions options = {});
// With its journals.
void remove_database(Env& env, const std::string& path);

}  // namespace understudy
