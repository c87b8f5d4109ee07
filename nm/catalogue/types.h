// The rows of the name node's catalogue as plain values. The numbers of the enums
// are those of the wire and of the database.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/types.h"

namespace understudy {

enum class ServerId : uint64_t {};
enum class PairId : uint64_t {};
inline constexpr ServerId kNoServer{0};
// As who announced a file that a merge took for deleted, because no server listed it: it may be at a pair that is not known here.
inline constexpr ServerId kUnknownServer{UINT32_MAX};
inline constexpr PairId kNoPair{0};
constexpr uint64_t number(ServerId v) { return static_cast<uint64_t>(v); }
constexpr uint64_t number(PairId v) { return static_cast<uint64_t>(v); }

// Where a folder removed with all that is in it hangs until that is gone. No path leads there.
inline constexpr FileId kTrashFolder{2};
// Where deleted files hang that can come back, each under its id. There is no such node.
inline constexpr FileId kDeletedFolder{3};

enum class NodeKind : uint8_t { kFile = 1, kFolder = 2, kLink = 3 };

// A file's life: kPending, kLive by its first version, kDeleting by RemoveIntent (RemoveCancel takes it back), kDeleted by its
// tombstone, kUndeleting by UndeleteIntent, then kLive again, or kDeleted again by UndeleteEnd. Folders and links are kLive.
enum class NodeState : uint8_t {
  kPending = 0,   // A file that no version was ever announced of.
  kLive = 1,
  kDeleting = 2,  // Its removal was begun; still found by name.
  kDeleted = 3,   // Can come back; hidden from everything but that (nm/catalogue/deleted.cc).
  kUndeleting = 4,  // Has its name again; its acting primary is yet to bring it back.
};

struct Node {
  FileId id = kNoFile;
  FileId parent = kNoFile;
  std::string name;
  NodeKind kind = NodeKind::kFile;
  NodeState state = NodeState::kLive;
  std::string owner;
  PairId pair = kNoPair;  // Files only: where it is.
  PairId home = kNoPair;  // Where it would be if its partition had never moved. The store's (nm/catalogue/partition_map.h).
  uint64_t access_generation = 0;
  uint64_t returned_index = 0;  // Raft index of its last UndeleteIntent; 0: it was never brought back.
  int64_t placed_us = 0;        // When it came into its folder from another one; 0: never.
  int64_t created_us = 0;
  int64_t modified_us = 0;
  uint64_t mode_and_ns = 0;  // common/base/attributes.h
  std::string link_target;
  uint64_t meta_version = 0;  // Raft index of the last change of what stands above.
  Version announced;
  uint64_t size_bytes = 0;  // Of the announced version.
  ServerId announced_by = kNoServer;
  Lsn announced_lsn = kNoLsn;
};

// A deleted file that can come back, by the path that it had; or a removed folder, with all that is in it.
struct DeletedFile {
  FileId id = kNoFile;
  std::string path;
  int64_t deleted_us = 0;
  std::string deleted_by;
  std::string owner;
  uint64_t size_bytes = 0;
  NodeKind kind = NodeKind::kFile;
  uint64_t files = 1;
  Version missed{};  // Its last version, if who deleted it lacked that: it was lost, or on the other half alone.
  // Each half deleted it by itself, and their lines differ behind this version.
  std::optional<Version> apart_since{};
};

struct TreeSize {
  uint64_t files = 0;
  uint64_t folders = 0;
  uint64_t bytes = 0;
  bool operator==(const TreeSize&) const = default;
};

// A folder that was removed with all that was in it, and hangs under the trash.
struct RemovedFolder {
  FileId id = kNoFile;
  std::string path;       // That it had; empty: not known.
  enum class Fate : uint8_t {
    kDeleteFiles = 0,     // Each file in it is being deleted, as if by itself.
    kKept = 1,            // It can come back as it was.
    kPurged = 2,          // It is going for good.
  };
  Fate fate = Fate::kDeleteFiles;
  int64_t removed_us = 0;
  std::string removed_by;
  std::string owner;
  TreeSize size;          // About.
};

struct Server {
  ServerId id = kNoServer;
  std::string name;
  PairId pair = kNoPair;
  bool is_backup = false;
  StoreId store_id;  // Empty after REPLACE, until the new one registers.
  Incarnation incarnation = 0;
  std::string address;
  std::string machine;
  uint64_t pid = 0;
  uint64_t pid_start_time = 0;
  bool in_sync = false;
  bool failed = false;
  bool replaced = false;        // An empty store may come under this name.
  Lsn announced_lsn = kNoLsn;   // Of the store id; everything up to here was announced.
  Lsn confirmed_lsn = kNoLsn;   // Of the store id; it said that its log was durable up to here.
  bool may_have_unannounced = false;  // It failed as acting primary: its disk may have what nobody has heard of.
  int64_t missed_leap_us = 0;   // Log time at the first leap since it last registered, or 0.
  bool operator==(const Server&) const = default;
};

struct Pair {
  PairId id = kNoPair;
  std::string name;               // The home primary's.
  ServerId home = kNoServer;      // Missing while only the backup has come.
  ServerId backup = kNoServer;
  ServerId acting = kNoServer;    // Who held `epoch`; whether it still serves is not known here.
  Epoch epoch = kNoEpoch;
  uint64_t files = 0;             // Announced ones, and their bytes.
  uint64_t bytes = 0;
  ServerId preferred = kNoServer;  // Who is to act whenever it can: none said is the home primary.
  // The last disk that was given up with what nobody had heard of: whose (empty: none), and when. A file whose announced
  // version is of an epoch below lost_before may have lost a newer one with it.
  std::string lost_disk;
  int64_t lost_us = 0;
  Epoch lost_before = kNoEpoch;
  uint64_t objects_before = 0;    // How many objects had been made when `epoch` began: their ids are below.
  bool retiring = false;          // It is to be emptied, and then dropped.

  bool operator==(const Pair&) const = default;
  ServerId other_half(ServerId server) const { return server == home ? backup : home; }
};

// A pair that is no part of the cluster any more.
struct RetiredPairRow {
  std::string name;
  std::string servers;  // Their names, with commas between.
  int64_t time_us = 0;
};

// All that one pair has of a partition, on its way to another.
enum class MoveState : uint8_t {
  kWaiting = 0,     // Wanted, and not begun.
  kCopying = 1,     // Its files are the source's, and are being copied.
  kSwitched = 2,    // They are the target's. The source's halves keep what they had,
  kLettingGo = 3,   // or drop it.
  kCancelled = 4,   // They stay the source's. The target's halves drop what came.
};

struct PartitionMove {
  uint64_t id = 0;            // In the order in which they were wanted.
  uint32_t partition = 0;
  PairId from = kNoPair;
  PairId to = kNoPair;
  MoveState state = MoveState::kWaiting;
  uint64_t begun = 0;         // Raft index: marks what arrives.
  uint64_t switched = 0;      // Raft index, and version of the map.
  uint64_t registered = 0;    // When a half of the source registered last since it began.
  uint64_t files = 0;         // Announced ones, and their bytes.
  uint64_t bytes = 0;
  bool is_begun() const { return state != MoveState::kWaiting; }
  bool operator==(const PartitionMove&) const = default;
};

enum class JobKind : uint8_t { kCreate = 1, kWrite = 2, kDelete = 3, kMetadata = 4, kSync = 5 };

// A place in the order in which files were made.
struct Made {
  int64_t time_us = INT64_MIN;
  FileId file = kNoFile;
};

// What one object still lacks at one target. A DELETE with no `to` is that of a
// name (a folder or link), known by its meta_version.
struct Job {
  ServerId target = kNoServer;
  FileId object = kNoFile;
  uint64_t sequence = 0;  // Order of queueing.
  JobKind kind = JobKind::kWrite;
  Version from;           // Exclusive.
  Version to;             // Inclusive; none if only names changed.
  uint64_t meta_version = 0;  // 0: the name did not change.
  uint64_t bytes = 0;
  Lsn oldest_lsn = kNoLsn;  // In the acting primary's log: of the oldest version in it, or before that; 0: names only.
  Lsn newest_lsn = kNoLsn;  // Of the newest one.
  int64_t created_us = 0;
};

// The folders and links that a server is to get, and has no job for yet (nm/catalogue/owed_names.cc).
struct OwedNames {
  std::optional<FileId> after;  // The last one that was queued.
  uint64_t objects_before = 0;  // Those that were made later got their jobs then.
  uint64_t sequence = 0;        // Of the next one's job.
  uint32_t at_once = 0;
  uint64_t about = 0;           // So many are left.
  int64_t since_us = 0;
};

// The content of one version in a name node's hint store, for a target that lacks it.
struct Hint {
  ServerId target = kNoServer;
  FileId object = kNoFile;
  Version version;
  Version parent;
  uint64_t name_node = 0;   // In whose hint store it stands.
  Lsn lsn = kNoLsn;         // Its record's position there.
  Lsn first_lsn = kNoLsn;   // It needs nothing there before this position.
  uint64_t bytes = 0;
  int64_t time_us = 0;      // The version's.
  int64_t created_us = 0;   // The hint's, in NM time.
  bool sync = false;        // It stands for an acknowledgement: no time limit.
};

struct HintTotals {
  uint64_t hints = 0;
  uint64_t bytes = 0;
  uint64_t sync_hints = 0;
  uint64_t sync_bytes = 0;
};

// The newest version of a file, which was on a lost disk only. Until the next is announced.
struct LostVersion {
  PairId pair = kNoPair;
  Version version;
  std::string server;
  int64_t time_us = 0;
};

// A moment in a queue. Neither place nor time alone tells whether a job is older: a job that is queued again gets a new
// place, and one that replaces another a new time.
struct QueuedBy {
  Lsn lsn{UINT64_MAX};  // Of versions, in the acting primary's log.
  uint64_t sequence = UINT64_MAX;
  int64_t time_us = INT64_MAX;
};

struct Lag {
  uint64_t jobs = 0;
  uint64_t files = 0;         // Jobs that bring a version or a removal.
  uint64_t versions = 0;      // Of those, the ones for a file's version or tombstone.
  uint64_t bytes = 0;
  int64_t oldest_us = 0;      // created_us of the oldest job; 0: none.
  bool cut_short = false;     // There are more jobs than were looked at: perhaps there is more of this.
  uint64_t go_on_after = 0;   // The sequence behind which they are; 0: the queue has no more.
};

}  // namespace understudy
