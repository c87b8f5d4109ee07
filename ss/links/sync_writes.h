// Sync durability at the acting primary: what was written with it is acknowledged, and
// read, only once a second holder has the whole version durably too. That is the other
// half, reached directly or through the name node, or, while it is away, the name
// node's hint store.
//
// The second holder is asked only after the version is durable here, so that whoever
// reads it there reads what two machines hold. While a file has a version that is not
// held twice yet, readers here are given the one before, and every further change of
// the file waits for it too, whatever its own durability is.
//
// A push of small versions takes all that wait, parents first. The next one waits for its answer, unless the
// other half takes long (ss/core/push_pace.h). Big ones go beside them, and so do pushes that are full: those of
// a tree keep both lines and the second holder's disk busy at once. Single writes pass a tree in a push of their own.
// A push that fails is tried again until the epoch ends; seldom, if it is for hints and nobody waits.
// Few new chunks are enclosed (ss/store/enclosure.h), and versions with very few count as small.
// A file's next small push to the other half may follow one that is under way. Its answer counts only if all before it
// were confirmed, so versions come to be held in their order. Else the file rests until it is in no push.
// Nothing here survives a restart but the flag in the version records: resume() finds
// what may not be held twice.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/base/line_budget.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "ss/core/enclosed_room.h"
#include "ss/core/push_pace.h"
#include "ss/store/file_gates.h"
#include "ss/store/file_store.h"

namespace understudy {

inline constexpr uint64_t kHintRecordBytes = 256;  // What a hint counts beside its content.

class EpochFence;
class PartitionFence;
class Peer;

// How versions get to another machine: the name node's connection, the other half's.
class SecondHolders {
 public:
  struct Answer {
    std::vector<wire::ApplyOutcome> outcomes;  // As many as versions.
    std::string holder;
    bool other_half = false;  // Not a hint.
    Lsn holder_lsn = kNoLsn;  // How far the other half's log is durable with them.
  };
  virtual ~SecondHolders() = default;
  // Why no second holder can be had now; ok: one may.
  virtual Status possible() const = 0;
  // Who is to hold them, as far as is known; else hints do.
  virtual bool is_other_half() const { return false; }
  // One that still catches up may not have what is damaged here.
  virtual bool is_in_sync() const { return is_other_half(); }
  // Whether there is room for a version that adds so much to the one before it, as far as is known.
  virtual Status room_for(uint64_t) const { return {}; }
  struct Holding {
    Version upto;  // The file needs no hints up to here.
    uint64_t room_bytes = 0;
  };
  // Nothing: not known.
  virtual Task<std::optional<Holding>> held(FileId) { co_return std::nullopt; }
  struct Load {
    std::vector<wire::VersionRecord> versions;  // Parents first.
    std::optional<wire::Enclosure> enclosed;    // With it the other half is given no other chunks.
    bool single = false;                        // None of it is of a tree.
  };
  // Single ones go past what else is on the line.
  virtual bool lets_singles_pass() const { return false; }
  // UNAVAILABLE, or a refusal of all of it.
  virtual Task<Result<Answer>> hold(Epoch epoch, Load load) = 0;
};

class SyncWrites {
 public:
  // All pointers outlive it. Nothing is pushed before run().
  SyncWrites(Env& env, FileStore* store, EpochFence* fence, SecondHolders* holders);

  // Runs `change`, a change of `file` under `epoch`. If it is `sync`, or an earlier version of the file is not held twice
  // yet, it ends once a second holder has the newest one. UNAVAILABLE: outcome unknown. STALE_EPOCH: no second holder can
  // be had; nothing was appended. `of_many`: single ones go first. `is_told`: it waits for as long as small pushes arrive.
  Task<Result<VersionInfo>> carry(FileId file, Epoch epoch, bool sync, bool of_many, Task<Result<VersionInfo>> change,
                                  bool is_told = false);
  // A version of it waits for a second holder that cannot be had, or does not take it.
  bool is_stuck(FileId file) const;
  // Runs `rescue` and does not wait for that: the other half can confirm nothing until its versions are rescued. Readers wait.
  Task<Result<VersionInfo>> pass(FileId file, Task<Result<VersionInfo>> rescue);
  // Runs `deletion` once what was written before it is held twice, or after a moment; sync changes that come later wait for it.
  // Of one that it overtakes the outcome is unknown. The tombstone itself is the name node's to bring to the other half.
  Task<Result<VersionInfo>> delete_behind(FileId file, Task<Result<VersionInfo>> deletion);
  // Before a sync change: all versions of the file that the other half lacks become hints first, and room_for() counts them.
  Task<Status> weigh_past(FileId file);
  // For what is about to be appended and adds so much. STALE_EPOCH (NO_SPACE for an UNDELETE): no second holder has room for it.
  Status room_for(const Change& change, uint64_t new_bytes) const;
  // The same for a content in chunks, which earlier versions may share: that of an upload, or of an older version.
  Task<Status> check_fits(Change change, const ChunkRefs* outliving, Version of = {});
  Task<Status> check_fits_again(Change change, Version content);
  // For a sync change that keeps a part of the newest content. Its hint has only what it adds, so the rest has to be whole
  // here. STALE_EPOCH: it is not.
  Task<Status> check_base(FileId file, RequestId request);

  // Nothing: readers get the newest. Else the version that they get instead; {}: none yet.
  std::optional<Version> readable(FileId file) const;
  // Since this epoch began here nobody has confirmed what was written before it, and may have been acknowledged:
  // readers wait until it is settled(), for an older version may be too old, and the newest too new.
  bool in_doubt(FileId file) const;
  // Until the newest version is held twice. UNAVAILABLE if that takes too long.
  Task<Status> settled(FileId file);
  // The same of all files of a partition.
  Task<Status> settled_in(uint32_t partition);

  // An epoch is about to be served here: finds what was not held twice when this server stopped.
  // It leaves out files that have moved to another pair: the other half may have let them go.
  Status resume(const PartitionFence& partitions);
  // Keeps up to where all is held twice, so that the next start need not ask; by itself soon after each write.
  Task<void> remember();
  // What waited is told that its outcome is unknown.
  void epoch_ended();
  // It is served now, or there is news of the second holder.
  void wake();
  Task<void> run();

  // For ANNOUNCE. kByOtherHalf: the other half has it or a newer one, so no job is needed. kNotYet: on its way to a second
  // holder, worth a short wait. kNo: nothing to wait for (async, or kept as a hint).
  enum class Held : uint8_t { kNo, kNotYet, kByOtherHalf };
  Held held(FileId file, Version version) const;
  // Of kByOtherHalf: an older copy of that half's folder has a shorter log than this.
  Lsn held_at(FileId file) const;
  void announced(FileId file, Version version);
  // Whether a push is bringing it to the other half, or is about to, and none has failed.
  bool brings(FileId file, Version version) const;
  // For another server. Writers wait for as long as that goes on.
  void chunk_leaves(FileId file, uint64_t bytes);

  size_t waiting() const { return files_.size(); }
  // More has come than one push takes, or than a narrow line does at once, and not all of it is held yet.
  bool has_backlog() const { return backlog_ || pace_.has_much_under_way(); }
  Instant small_push_held_at() const { return small_push_held_at_; }
  // The quickest lately, of a small push to the other half.
  Duration trip() const { return pace_.trip(); }

 private:
  static constexpr uint64_t kPushBytes = 4 << 20;

  enum class Lacks : uint8_t { kNewChunks, kNoChunks, kUnknown };
  struct File {
    explicit File(Executor& executor) : changed(executor) {}
    bool is_due(Instant now) const;
    bool has_failed() const;
    void give_up();  // The file is deleted: no more of it is pushed.
    Version readable;       // The newest confirmed content: what readers get. {}: none yet.
    Version held;           // The newest confirmed record; checkpoints count here.
    Version wanted;         // The newest durable record here. A push sends (from, wanted].
    Version from;           // The newest record that the second holder is believed to have.
    Version doubted;        // Of an earlier epoch: up to here it may have been acknowledged.
    std::set<Version> lost;  // Damaged here, so they go without their contents.
    Lsn wanted_at = kNoLsn;   // Since this place of the log it waits for a push.
    uint64_t size_bytes = 0;  // Of `wanted`.
    uint64_t past_bytes = 0;  // What weigh_past() found last.
    uint64_t bytes_to_send = 0;  // So many more in chunks count as progress,
    Instant sent_at = Instant::min();  // and then the last did.
    uint32_t changes = 0;   // Under way.
    Lsn settled = kNoLsn;   // What is sync and below is held twice,
    Version settled_with;   // as was seen when this was held.
    bool of_many = false;
    uint32_t pushes = 0;    // Under way.
    Version sent;           // The newest in them, if a further one may follow.
    bool out_of_step = false;  // One of them was not confirmed, so none follows.
    Lacks lacks = Lacks::kNewChunks;  // The other half, as far as can be guessed.
    bool big = false;       // Its versions do not travel with others,
    uint64_t push_bytes = 0;  // and are about so much.
    Instant not_before{};   // No push before.
    Duration retry = std::chrono::milliseconds(10);
    std::string holder;
    bool hinted = false;    // That is a name node.
    Notifier changed;
  };
  class ChangeUnderWay;
  // Versions of one file in a push, and which of them are checkpoints.
  struct Pushed {
    FileId file = kNoFile;
    Version onto;
    bool follows = false;  // Another push, which brings `onto`.
    size_t first = 0;
    std::vector<std::pair<Version, bool>> versions{};
  };
  struct Push {
    Epoch epoch = kNoEpoch;
    uint64_t round = 0;  // round_ when it began.
    // kBig: of one file. kPassing: single writes, past the pushes of a tree.
    enum Kind : uint8_t { kSmall, kBig, kPassing } kind = kSmall;
    bool single = false;  // None of it is of a tree.
    std::vector<Pushed> files{};
  };

  File& open(FileId file);
  Task<Result<uint64_t>> past_bytes(FileId file, const ChunkRefs* next_outliving, Version next_of);
  void note_hinted(FileId file, Version version);
  Version hinted_lately(FileId file) const;
  Status check_room(const Change& change, uint64_t own_bytes, uint64_t bytes_with_past) const;
  Result<std::optional<Version>> kept_content(FileId file, Version version) const;
  void note_if_lost(FileId file, Version version);
  void want(FileId file);
  bool is_deleted(FileId file) const;
  void close_if_settled(FileId file);
  Task<Status> until_held(FileId file, Version version, Epoch epoch, Duration limit, bool is_told = false);
  void forget_all();
  Pushed take(FileId file);
  std::vector<Pushed> take_small(bool rest);
  std::vector<FileId> due_to_pass() const;
  void begin_push(Push::Kind kind, std::vector<Pushed> files);
  bool fits_a_full_push() const;
  std::optional<Instant> turn_beside(uint64_t bytes) const;
  std::optional<FileId> take_big();
  Task<void> run_push(Push push);
  Task<void> push_big(Push push);
  uint64_t bytes_to_push(const wire::FetchedFile& file) const;
  // The pointers outlive the task.
  Task<SecondHolders::Load> load(Push* push);
  Task<bool> enclose(const Push* push, const wire::FetchedFile* fetched, SecondHolders::Load* load);
  Task<void> send(Push* push, SecondHolders::Load load);
  void take_answer(const Pushed& pushed, const SecondHolders::Answer& answer, bool enclosed);
  void put_off(FileId file, const std::string& why);
  void hurry(File* file);
  Task<void> wake_after(Duration delay);
  Task<void> look_at_limits();
  Lsn settled_position();

  Env& env_;
  FileStore* store_;
  EpochFence* fence_;
  SecondHolders* holders_;
  std::map<FileId, File> files_;
  uint64_t round_ = 0;  // How often they were all forgotten.
  // Up to which version the other half holds a file in this epoch, until that is announced.
  struct HeldByOther {
    Version version;
    Lsn at = kNoLsn;
  };
  std::unordered_map<FileId, HeldByOther> held_by_other_;  // Never iterated.
  std::string why_;           // The last push that failed.
  size_t small_pushes_ = 0;   // Under way,
  Epoch pushed_in_ = kNoEpoch;  // all in this epoch.
  size_t tree_pushes_ = 0;    // Under way, small or big.
  bool passing_ = false;      // A push that passes them is.
  bool backlog_ = false;
  LineBudget budget_ = LineBudget::among_servers(kPushBytes);  // Of all of them.
  PushPace pace_;
  EnclosedRoom enclosed_;     // Of big pushes.
  Instant paced_until_{};     // run() is woken then.
  std::multiset<uint64_t> big_pushes_;  // Their sizes.
  uint64_t big_bytes_ = 0;
  std::map<FileId, std::pair<Version, Instant>> hinted_;  // Up to where, and when that was confirmed.
  LineBudget big_budget_ = LineBudget::among_servers(16 << 20);
  Instant sent_at_ = Instant::min();  // Of any file.
  Instant small_push_held_at_ = Instant::min();
  Lsn remembered_ = kNoLsn;   // Up to here the store says that all is held twice.
  bool unremembered_ = false;  // There may be more to say,
  bool not_remembered_ = false;  // and it could not be said.
  FileGates deletions_;  // Shared by those under way.
  Notifier work_;
  TaskGroup tasks_;
};

}  // namespace understudy
