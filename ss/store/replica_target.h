// What a half takes in that does not act: versions and chunks that the other one has, and names. And what
// diverged is set aside, or kept beside the line of the head.
#pragma once

#include <string>
#include <vector>

#include "ss/core/unfit_copies.h"
#include "ss/store/contents.h"

namespace understudy {

class ReplicaTarget {
 public:
  ReplicaTarget(StoreCore& core, Contents& contents) : core_(core), env_(core.env()), contents_(contents) {}

  // As FileStore has them.
  Task<Result<wire::MissingChunksReply>> missing_chunks(wire::MissingChunksRequest request);
  Task<Status> store_chunk(FileId file, ChunkHash hash, uint32_t level, Bytes content, bool enclosed);
  Task<Result<wire::ApplyReply>> apply(wire::ApplyRequest request);
  Task<Result<wire::SetAsideReply>> set_aside(wire::SetAsideRequest request);
  Task<Result<wire::KeepAsideReply>> keep_aside(wire::KeepAsideRequest request);
  // Durably, in the place of a version that came without its content. Its chunks were brought before.
  Task<Status> fill(VersionRow empty, wire::VersionRecord whole);

 private:
  void did_not_fit(FileId file);
  Status has_room_for(FileId file);
  Status may_begin_again(FileId file);
  Status hold_all_under(FileId file, BytesView list, uint32_t level);
  // Which tombstone of its file comes with a version.
  enum class Leaving : uint8_t { kNo, kDeleted, kPurged };
  // Where a version may go: onto the head; there although it was set aside; into the place of an empty one.
  enum class Place : uint8_t { kOnHead, kOfLine, kOfEmpty };
  // `checkpoint` outlives the call.
  Task<void> fill_head_by(const wire::VersionRecord* checkpoint, uint64_t arriving);
  // `before`: the one that the same request has appended last, whose chunks were looked for; then this one.
  Task<Result<wire::ApplyOutcome>> apply_version(wire::VersionRecord version, uint64_t arriving,
                                                 Leaving leaving, Place place,
                                                 StoredVersionRef* before = nullptr);
  Task<Result<std::string>> name_at(Lsn lsn);
  Result<std::vector<Version>> newer_than(FileId file, Version keep);
  Task<Result<wire::SetAsideDone>> set_aside_file(wire::SetAsideItem item);
  Task<void> set_aside_into(wire::SetAsideItem item, wire::SetAsideDone* done, Status* all);
  Status keep_version_aside(wire::VersionRecord record, uint64_t arriving);

  StoreCore& core_;
  Env& env_;
  Contents& contents_;
  UnfitCopies unfit_;
};

}  // namespace understudy
