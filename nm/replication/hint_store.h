// Where a name node keeps the contents of hints: two segment logs in its data folder, one
// for hints that stand for an acknowledgement and one for those that expire, so that an
// old promise holds up nobody's space. The catalogue says which hints there are and
// where they stand here; what it does not name is nobody's, and goes with its segment.
//
// Records: a chunk, or a version with its inline content (common/wire/durability.proto).
#pragma once

#include <memory>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/segment_log/log_verify.h"
#include "common/wire/durability.pb.h"
#include "nm/replication/hint_reader.h"

namespace understudy {

class HintStore final : public HintReader {
 public:
  // Makes the folder. Damage costs only the hints that it has hit.
  static Task<Result<std::unique_ptr<HintStore>>> open(Env& env, std::string folder, StoreId store_id,
                                                       uint64_t segment_size = 8 << 20);

  // The position is provisional until durable() was awaited with success after it, and refusals() is as it was
  // before: a full disk takes positions back, and what is appended next may succeed.
  Lsn append_chunk(bool sync, wire::HintChunk head, Bytes chunk);
  Lsn append_version(bool sync, wire::HintRecord record, Bytes inline_content);
  Task<Status> durable(bool sync);
  uint64_t refusals(bool sync) const { return refusals_[sync]; }
  Task<void> room_for(bool sync, uint64_t bytes);
  // NO_SPACE: the disk is too full for promised hints.
  Status has_room(bool others_give_way);
  // So many more bytes of that kind the disk can take, without harm to anything else.
  uint64_t room_bytes(bool sync) const;

  Task<Result<wire::HintRecord>> version(bool sync, Lsn lsn) override;
  Task<Result<Chunk>> chunk(bool sync, Lsn lsn, Bytes hash) override;

  Lsn begin(bool sync) { return log(sync).begin(); }
  Lsn end(bool sync) { return log(sync).durable_end(); }
  // Nobody needs what stands before. Where the disk refuses, the next call tries again.
  Task<void> trim(bool sync, Lsn first_needed);
  // Until the room is there that calls of trim() are making.
  Task<void> trims_ended();
  // So much of the disk is free once none of that kind is needed.
  uint64_t trimmable_bytes(bool sync);

  // What is damaged of it on the disk.
  Task<Result<std::vector<std::pair<Lsn, Lsn>>>> verify(bool sync, uint64_t bytes_per_second) {
    return verify_log(env_, &log(sync), log(sync).begin(), bytes_per_second);
  }

  // CORRUPT: somebody has taken one of its files away. From then on it has no room.
  Status look_for_gone();
  // Set once it cannot be written any more: the process should end.
  Future<Unit> failed(bool sync) { return log(sync).failed(); }
  const std::optional<Error>& failure(bool sync) { return log(sync).failure(); }

 private:
  explicit HintStore(Env& env) : env_(env) {}
  Task<Status> open_log(std::string folder, StoreId store_id, uint64_t segment_size,
                        std::unique_ptr<SegmentLog>* log);
  Lsn append(bool sync, LogEntry entry);
  SegmentLog& log(bool sync) { return sync ? *sync_ : *async_; }

  Env& env_;
  std::string folder_;
  Status files_there_;
  uint64_t refusals_[2] = {};  // Before the logs, which may count to their end.
  Lsn trimmed_[2] = {};
  bool trim_failed_[2] = {};
  std::unique_ptr<SegmentLog> sync_;
  std::unique_ptr<SegmentLog> async_;
};

}  // namespace understudy
