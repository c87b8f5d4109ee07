// Retention at work: what it takes of the past of files, and what is left of folders and links that are gone.
//
// Whatever goes is named by a TRIM record first. It is chosen from what is durable,
// and right before the record is appended nothing waits: so a change behind it finds
// nothing of what it takes. Versions that come meanwhile only make the others older.
//
// An old tombstone does not prove that a file is gone: its UNDELETE may still be on the way here, from the
// name node, the other half or another pair. So such a file's past goes only when the name node has forgotten
// it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "ss/core/past_spans.h"
#include "ss/core/retention.h"
#include "ss/store/chunk_freer.h"
#include "ss/store/read_pins.h"

namespace understudy {

class Trimmer {
 public:
  Trimmer(StoreCore& core, Contents& contents, ReadPins& read_pins)
      : core_(core), env_(core.env()), read_pins_(read_pins), chunk_freer_(core, contents) {}

  // As FileStore has them.
  void set_retention(Retention retention);
  void set_limits(Replicated replicated, Lsn announced);
  void names_settled(uint64_t upto) { names_settled_ = upto; }

  // Runs until destroyed.
  Task<void> keep();
  // It became durable.
  void note_record(const IndexRecord& record);
  void note_list(FileId file, ChunkRefs named, uint32_t level) {
    chunk_freer_.note_list(file, std::move(named), level);
  }
  const Held& held() const { return held_; }
  ChunkFreer& chunk_freer() { return chunk_freer_; }

 private:
  void note_version(const VersionRow& version);
  Task<Result<bool>> trim_due();
  Result<bool> add_expired();
  Task<Result<bool>> trim_expired();
  Task<Result<bool>> free_some_chunks();
  Task<Status> step_through_all();
  void begin_pass();
  void end_pass();
  Task<Status> look_at_span(std::vector<FileId> files);
  Task<Status> forget_names();
  bool turn_is_over();
  bool is_unannounced(const VersionRow& version) const;
  int64_t by_wall_clock(int64_t time_us);
  int64_t start_us() const;
  static Status without_damage(Status looked);

  Result<std::vector<PastVersion>> past_of(const std::vector<VersionRow>& rows, std::set<Version>* named);
  // What a plan for a file counts on.
  struct Footing {
    Version head;          // The newest durable one.
    bool deleted = false;  // That is a tombstone.
  };
  Result<bool> still_holds(FileId file, const Footing& footing);
  enum class Forgotten : bool { kNotKnown, kYes };  // By the name node.
  // `held` outlives the task.
  Task<Status> trim_versions(FileId file, Held* held, Forgotten forgotten = Forgotten::kNotKnown);
  Status look_again(FileId file);
  Task<Result<bool>> trim_planned(FileId file, Footing footing, std::vector<VersionRow> rows,
                                  std::vector<RetentionPlan::Step> steps);
  Task<Status> trims_ended();

  StoreCore& core_;
  Env& env_;
  ReadPins& read_pins_;
  ChunkFreer chunk_freer_;
  std::optional<Retention> retention_;  // Nothing: not told yet.
  Replicated replicated_;
  // Readers of before the start renew their pins until then. They read what ends here or before.
  Instant started_{};
  Lsn end_at_start_{};
  uint64_t names_settled_ = 0;             // Every server has all changes of names up to this Raft index.
  std::vector<Future<Status>> under_way_;  // TRIM records, of several files.
  std::set<FileId> to_look_at_;            // Now,
  std::set<FileId> later_;                 // in a second,
  std::set<FileId> waiting_;               // and when the other half has more.
  std::set<FileId> expired_;               // By the clock here; the name node is to be asked.
  // Files of which the last look left more older versions than retention keeps, as for checkpoints: how many.
  std::map<FileId, uint64_t> kept_more_;
  Lsn deleted_upto_ = kNoLsn;   // So far deletions in the log are old enough, and were looked at.
  FileId staged_at_ = kNoFile;  // So far this round through files with chunks that may be nobody's.
  Instant next_round_{};
  Instant ask_at_{};             // Not before: the name node was not in reach, or behind.
  uint32_t rows_looked_at_ = 0;  // Of the file that was looked at last.
  uint32_t deleted_ = 0;         // Files, since
  uint32_t files_at_once_ = 64;  // so many were taken together,
  uint32_t taken_ = 0;           // and of these in this turn.
  Instant next_pass_{};
  bool purged_ = false;  // A file, since the last pass began: the next one comes as soon as
  Instant rested_at_{};  // then.
  bool in_pass_ = false;
  PastSpans spans_;
  int64_t spans_clock_us_ = 0;      // start_us(), when all of them were last due.
  std::optional<Instant> told_at_;  // Its limits.
  size_t files_in_step_ = 256;      // Of the pass.
  uint64_t rows_in_pass_ = 0;
  Held held_;  // At the end of the last pass.
};

}  // namespace understudy
