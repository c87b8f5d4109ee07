// Compaction: what is left of a closed segment is written anew, and the rest given back.
// What a record is worth is asked of the index, which holds everything durable; the
// records keep their positions (common/segment_log/packed_segment.h), so nothing else
// has to know.
#pragma once

#include <functional>
#include <map>

#include "ss/core/compaction.h"
#include "ss/store/core.h"

namespace understudy {

class Compactor {
 public:
  explicit Compactor(StoreCore& core) : core_(core), env_(core.env()) {}

  // Packs what is worth it; runs until destroyed.
  Task<void> keep();
  // Called for a segment that could not be packed because it is damaged.
  std::function<void(Lsn base)> met_damage;
  // For some minutes.
  void leave_alone(Lsn base);
  // Something damaged was repaired: a segment that was left alone for it may be packed now.
  void look_again() { left_alone_.clear(); }
  // Bytes that packing would give back, about, and those that it gave back since the start.
  uint64_t reclaimable() const { return reclaimable_; }
  uint64_t compacted() const { return compacted_; }

  // The index counts as dead only what retention takes. Whoever reads a segment anyway counts all that
  // packing would leave out, such as names that were replaced.
  struct Recount {
    SegmentRun segment;
    uint64_t table_at = 0;  // Of the packing that is read; 0: it is plain.
    uint64_t dead_bytes = 0;
  };
  // Nothing: it is not closed yet, or is being packed.
  std::optional<Recount> begin_recount(Lsn base) const;
  void recount(const LogRecord& record, Recount* count);
  Status end_recount(const Recount& count);

 private:
  Task<Result<std::vector<SegmentFacts>>> segment_facts();
  Task<Status> close_last_segment();
  bool is_full(uint64_t free_bytes);
  Task<Status> compact_one();
  Task<Status> compact_run(SegmentRun run, uint64_t bytes_before, uint64_t bytes_per_second);
  void tell();
  Task<Status> note_packings();
  bool all_packed_since(Lsn upto, Lsn forgotten_at, SegmentRun run) const;
  bool packed_since(Lsn lsn, Lsn trimmed_at, SegmentRun run) const;
  // `stripped`: what is left of it, if that is not all.
  Result<bool> stays(const LogRecord& record, SegmentRun run, std::optional<LogRecord>* stripped);

  StoreCore& core_;
  Env& env_;
  std::map<Lsn, PackedHeader> packings_;  // When and how each closed segment was packed.
  std::map<Lsn, Instant> left_alone_;  // Segments that are damaged, and until when nobody tries to pack them.
  uint64_t reclaimable_ = 0;           // At the last look at all segments,
  uint64_t dead_in_last_ = 0;          // so much of it in the one that is written to,
  Lsn end_{};                          // Of the log, at that look,
  Duration look_took_{};               // and how long it took.
  uint64_t compacted_ = 0;
  uint64_t told_ = 0;  // Of them, in events.
  Instant tell_at_{};
};

}  // namespace understudy
