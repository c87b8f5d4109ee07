// The name node's state: what the commands in the Raft log add up to. Applying is
// deterministic; common/wire/commands.proto says what each command does and refuses. A
// refusal leaves everything as it was. A user's repeated request gets its first
// answer.
//
// Commands are applied in one open SQLite transaction that is committed after
// 200 ms to 3 s, or 5,000 commands, with the applied index in it. After a crash the Raft
// log is applied again from there; what is applied already is skipped by index. A
// commit that meets a full disk loses nothing: the commands since the last one stand in
// memory (and in the Raft log), are applied again, and the commit is tried until
// there is space; accepts_changes() says NO_SPACE meanwhile.
//
// Everything runs on the ready loop's thread; queries see what is applied. Damage to
// the database goes to `fatal`, once; nothing is applied or committed after it.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/commit_pace.h"
#include "common/env/age_clock.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/base/folder_cache.h"
#include "common/base/replicated.h"
#include "nm/catalogue/store.h"
#include "nm/catalogue/recent_moves.h"
#include "nm/core/catalogue_room.h"
#include "nm/core/raft/message.h"
#include "nm/catalogue/types.h"
#include "nm/catalogue/people_store.h"
#include "nm/catalogue/reach.h"
#include "nm/core/log_time.h"
#include "nm/core/raft/entry.h"

namespace understudy {

namespace wire {
class AddHints;
class AddJobs;
class AddJoinToken;
class AddKeys;
class AddUser;
class AnswerAccess;
class AnnounceItem;
class AskAccess;
class Announced;
class BeginEpoch;
class Command;
class CommandOutcome;
class CreateFile;
class DropJoinToken;
class CreateFolder;
class CreateLink;
class DropHints;
class DropPair;
class InitCluster;
class JobDone;
class NewJob;
class JobsDone;
class MemberFailed;
class MemberInSync;
class MoveNode;
class MoveStep;
class NewHint;
class LogMark;
class NoteLease;
class NoteReads;
class NoteStart;
class PlanMoves;
class PurgeNodes;
class RegisterRequest;
class RegisterServer;
class RemoveCancel;
class RemoveDone;
class RemoveFolder;
class RemoveIntent;
class RemoveLink;
class UndeleteEnd;
class UndeleteFolder;
class UserMarks;
class UndeleteIntent;
class FollowTree;
class ForgetDeleted;
class ForgetFolders;
class PreferPrimary;
class EndSession;
class Endpoint;
class RemoveUser;
class ReplaceServer;
class SetAccess;
class SetAuthority;
class SetAttributes;
class SetBalance;
class SetDurability;
class SetGroup;
class SetOwner;
class SetPassword;
class SetPlace;
class SetRetiring;
class SetServerKey;
class Together;
}  // namespace wire

// The administrator that a cluster begins with, and that stays one.
inline constexpr char kFirstUser[] = "admin";
// The users of an access list that go with every version of a file; of longer lists the first.
inline constexpr uint32_t kNameRecordListMax = 64;
inline constexpr uint32_t kAccessListMax = 10'000;

// A server of a pair that was emptied and dropped. `understudy up` knows it by the words "has retired".
Error has_retired(std::string_view server);

// INVALID.
Status check_user_name(std::string_view name);

class Catalogue {
 public:
  using Fatal = std::function<void(Error)>;

  // `path` is the database's; it is made if it is not there. `fatal` may be called
  // from any of the calls below; main ends the process there.
  static Result<std::unique_ptr<Catalogue>> open(Env& env, std::string path, Fatal fatal);
  ~Catalogue();

  // ---- For RaftNode: in order of index; an index that is applied already does nothing.
  // Returns a serialized wire::CommandOutcome. INTERNAL for a command that this
  // program does not know (and fatal). An empty one only passes its index.
  Bytes apply(uint64_t index, BytesView command);
  uint64_t applied_index() const { return store_->cluster.applied_index; }
  // The highest command level among those applied since this start.
  uint32_t applied_level() const { return applied_level_; }
  // Speaks after every command that was applied: whoever waits for something that stands here looks again.
  Notifier& applied() { return applied_; }
  const std::string& database_id() const { return store_->database_id(); }
  // Everything applied before the call is in the synced database when it ends OK.
  Task<Status> make_durable();
  // Until it is destroyed: that is also done when the room on the disk calls for it.
  Task<void> keep_checkpointed();
  // Of its file: new rows go there first.
  uint64_t unused_bytes() { return bytes_of_pages("PRAGMA freelist_count"); }
  // NO_SPACE while a commit waits for space.
  Status accepts_changes() const;
  // Commits what is applied (not synced: make_durable() does that).
  Status commit();

  // What such a request was answered when it was done, as its repeat in the log would be; with DENIED in it if that was another
  // user's. nullopt: it was not done, or long ago.
  std::optional<wire::CommandOutcome> first_answer(const RequestId& request, std::string_view asker);

  // ---- Names. Links in the middle of a path are followed, at its end if `follow_link`.
  // `links` gets those that were followed, also where nothing is found.
  Result<Node> find(std::string_view path, bool follow_link = false, std::vector<FileId>* links = nullptr);
  std::optional<Node> node(FileId id) { return answered(store_->node(id)); }
  // NOT_FOUND for what is gone or hangs under the trash.
  Result<std::string> path_of(FileId id);
  bool is_under(FileId id, FileId folder);
  // NOT_FOLDER, NOT_FOUND. At most `limit` entries with names behind `after`.
  Result<std::vector<Node>> list_folder(std::string_view path, std::string_view after, uint32_t limit);
  std::optional<Node> child_named(FileId folder, std::string_view name) { return answered(store_->child(folder, name)); }
  std::vector<Node> children(FileId folder, std::string_view after, uint32_t limit) {
    return answered(store_->children(folder, after, limit));
  }
  struct Page {
    struct Found {
      std::string path;
      Node node;
    };
    std::vector<Found> found;
    std::string next_after;  // Where to go on; a page may be short, even empty, with more behind it.
    bool more = false;
  };
  // Files (and links) in order of the tree walk behind the path `after`: of `owner`, or
  // of everybody if that is empty. The walk ends where it leaves the folder that the first `depth` names of `after` lead to.
  Page view(std::string_view after, uint32_t limit, std::string_view owner, size_t depth = 0);
  // Everything whose name fits `text` (common/base/name_match.h). Looks at 2,000 names a call at most.
  Page search(std::string_view text, std::string_view after, uint32_t limit, size_t depth = 0);
  // Files, folders and links whose ids are of that partition, in order of id, behind `after`.
  std::vector<Node> nodes_of_partition(uint32_t partition, FileId after, uint32_t limit);
  // PENDING, DELETING or UNDELETING ones, the oldest first.
  std::vector<Node> unsettled_files(NodeState state, uint32_t limit, int64_t created_before_us = INT64_MAX, Made after = {});
  // How a MOVE would go: sizes are of paths, in bytes. nullopt: it would be refused.
  struct Journey {
    Node node;
    size_t from_size = 0;
    size_t to_size = 0;
    uint64_t longest = 0;  // No path would be longer behind it; perhaps none is as long.
  };
  std::optional<Journey> journey(std::string_view from, std::string_view to);

  // ---- Folders removed with all that was in them (removed_folders.cc).
  // The next of what is to go for good, all of one such folder, each folder behind what is in it.
  struct Trash {
    FileId folder = kNoFile;
    bool purged = false;  // What goes cannot come back: else each file is deleted by itself, and can.
    std::vector<Node> nodes;
    std::vector<std::string> rest_behind;  // The names that lead to where these end; empty: no more follow.
    bool empty() const { return nodes.empty(); }
  };
  // `behind`: not of that folder, nor of one before it. `passed`: of its folder, only what comes behind these nodes.
  Trash trash(uint32_t limit, std::optional<FileId> behind = {}, const Trash* passed = nullptr);
  std::optional<RemovedFolder> removed_folder(FileId folder) { return answered(store_->removed_folder(folder)); }
  // In folders that are going for good; of `owner` unless empty.
  TreeSize going_size(std::string_view owner) const { return store_->going_size(owner); }
  // What has that path in one of those that can come back, the last one removed. Without `owner` only the last folder of each path counts.
  struct RemovedNode {
    RemovedFolder folder;
    Node node;
  };
  std::optional<RemovedNode> removed_at(std::string_view path, std::string_view owner = {});
  std::optional<int64_t> oldest_removed_us() { return answered(store_->oldest_removed_us()); }
  // Those that can come back and were removed before that time; of `owner` unless empty.
  std::vector<FileId> removed_folders(int64_t before_us, std::string_view owner, uint32_t limit, int64_t after_us = INT64_MIN) {
    return answered(store_->removed_folders(after_us, before_us, owner, limit));
  }
  // In all removed folders.
  const TreeSize& removed_size() const { return store_->removed_size; }

  // ---- Deleted files that can come back, as CatalogueStore has them.
  std::vector<DeletedFile> deleted(int64_t after_us, FileId after_id, std::string_view owner, uint32_t limit) {
    return answered(store_->deleted(after_us, after_id, owner, limit));
  }
  std::optional<std::vector<DeletedFile>> deleted_around(const std::string& path, uint32_t limit) {
    return answered(store_->deleted_around(path, limit));
  }
  std::optional<DeletedFile> deleted_at(std::string_view path, std::string_view owner = {}) { return answered(store_->deleted_at(path, owner)); }
  std::optional<DeletedFile> deletion(FileId id) { return answered(store_->deletion(id)); }
  std::optional<Node> deleted_node(FileId id) { return answered(store_->deleted_node(id)); }
  // The path that it had; empty: it is none of them.
  std::string deleted_path(FileId id) { return answered(store_->deleted_path(id)); }
  // Its path, or the one that it had when it was deleted or removed with a folder; empty: none is known.
  std::string last_path(FileId id);
  std::optional<int64_t> oldest_deleted_us(int64_t after_us) { return answered(store_->oldest_deleted_us(after_us)); }

  // ---- People. An empty name is the name node itself, which may do everything.
  bool is_administrator(std::string_view name);
  struct Standing {
    Right right = Right::kNone;
    int64_t past_from_us = 0;  // Only what was the newest at some time since may be read; 0: all.
  };
  Standing standing(const Node& node, std::string_view user);
  Right right_of(const Node& node, std::string_view user) { return standing(node, user).right; }
  // What a user may at least do with everything in a folder, whatever else is said of single files.
  Standing standing_in(FileId folder, std::string_view user);
  // The outermost folder on the way to `path` in which that user may read everything, and how much of the path names it. None
  // where a link is on the way.
  std::optional<std::pair<FileId, size_t>> readable_tree(std::string_view path, std::string_view user);
  // Behind this index nobody was let into a folder, and no folder came within anybody's reach.
  uint64_t last_grant() const { return last_grant_; }
  // Everybody who may do something with it, administrators apart, and what says so: whoever may do most comes first.
  struct Grant {
    std::string user;  // Or @GROUP.
    Right right = Right::kNone;
    FileId from = kNoFile;  // Itself, or a folder above it.
    bool owner = false;     // As whose owner; else by its list.
  };
  std::vector<Grant> who_may(const Node& node);
  // A folder's list counts for all that is in it: since FollowTree.
  bool lists_in_tree() const { return store_->cluster.lists_in_tree; }
  // DENIED, with what to do, unless the user has that right.
  Status check_right(const Node& node, std::string_view path, std::string_view user, Right wanted);
  std::optional<UserRow> user(std::string_view name) { return answered(store_->people().user(name)); }
  std::vector<UserRow> users(std::string_view after, uint32_t limit) { return answered(store_->people().users(after, limit)); }
  bool session_ended(uint64_t session) { return answered(store_->people().session_ended(session)); }
  // Why `asker` cannot have that user removed; OK if so.
  Status check_removal(std::string_view name, std::string_view give_to, std::string_view asker);
  // PeopleStore's looks, for a removal.
  PeopleStore::Held owned_by(std::string_view user, int64_t after) { return answered(store_->people().owned(user, after)); }
  PeopleStore::Held accessible_to(std::string_view user, int64_t after) { return answered(store_->people().accessible(user, after)); }
  std::vector<AccessRow> access_list(FileId object, std::string_view after, uint32_t limit) {
    return answered(store_->people().access_list(object, after, limit));
  }
  std::vector<AccessRow> access_limits(FileId object) { return answered(store_->people().limits(object)); }
  std::vector<GroupRow> groups() { return answered(store_->people().groups()); }
  std::vector<ReadRow> reads(FileId object, uint32_t limit) { return answered(store_->people().reads(object, limit)); }
  std::vector<AccessRequestRow> access_requests(std::string_view user, uint64_t after, uint32_t limit) {
    return answered(store_->people().requests(user, after, limit));
  }
  // Newest first; of a pair's capabilities, or of sessions (no pair).
  std::vector<KeyRow> keys(std::string_view pair) { return answered(store_->people().keys(pair)); }
  // Where in the log a user or a key changed last: what was made of them before is to be made anew. Never 0, and the same
  // only for the same people, also behind a catalogue that came whole.
  uint64_t people_changes() const { return people_changes_; }
  uint64_t objects_made() const { return store_->cluster.next_object; }
  const RecentMoves& recent_moves() const { return recent_moves_; }

  // ---- The cluster.
  const std::string& cluster_id() const { return store_->cluster.cluster_id; }
  // What was removed with a folder does not count.
  uint64_t files() const { return store_->cluster.files - std::min(store_->cluster.files, store_->removed_size.files); }
  uint64_t folders() const { return store_->cluster.folders - std::min(store_->cluster.folders, store_->removed_size.folders); }
  int64_t time_us() const { return store_->cluster.time_us; }
  // Log time now: never below time_us(), and it runs on while no command comes.
  int64_t now_us() const {
    log_time_.committed(time_us(), env_.clock.now());
    return log_time_.now_us(env_.clock.wall(), env_.clock.now());
  }
  // For what is thrown away because of its age, and is of the time `oldest_us` or later.
  int64_t age_now_us(int64_t oldest_us) const {
    if (ages_ == nullptr) return now_us();
    const int64_t aged_us = now_us() - ages_->jumped_since_us(oldest_us);
    // Log time is ahead of the clock since that one was corrected, and alone tells the age of what it has stamped.
    const int64_t wall_us = env_.clock.wall().time_since_epoch().count();
    return oldest_us > wall_us ? aged_us : std::min(aged_us, wall_us);
  }
  int64_t jumped_since_us(int64_t time_us) const { return ages_ == nullptr ? 0 : ages_->jumped_since_us(time_us); }
  // It watches now_us().
  void set_ages(AgeClock* ages) { ages_ = ages; }
  // What was applied last came from another name node, just now.
  void heard_time() { log_time_.heard(time_us(), env_.clock.now()); }
  int64_t failure_timeout_ms() const { return store_->cluster.failure_timeout_ms; }  // NoteLease's.
  const std::map<ServerId, Server>& servers() const { return store_->servers; }
  const std::map<PairId, Pair>& pairs() const { return store_->pairs; }
  std::vector<PairId> pair_ids() const;  // For who waits between one pair and the next.
  const Server* server(std::string_view name) const { return store_->server_named(name); }
  const Server* server(ServerId id) const;
  const Pair* pair(std::string_view name) const { return store_->pair_named(name); }
  const Pair* pair(PairId id) const;
  // A pair, who holds its epoch, and that one's partner; what there is none of is nullptr.
  struct Halves {
    const Pair* pair = nullptr;
    const Server* acting = nullptr;
    const Server* other = nullptr;  // Nobody holds the epoch: the home primary.
  };
  Halves halves(PairId pair) const;
  Halves halves(std::string_view pair) const;
  // The same from where one server stands.
  struct Half {
    const Server* server = nullptr;
    const Pair* pair = nullptr;
    const Server* partner = nullptr;
    const Server* acting = nullptr;
  };
  Half half(std::string_view server) const;
  // False: the pair's epoch was there first, so nobody but its holder can have a version of the file.
  bool made_before(FileId file, const Pair& pair) const;

  // ---- Partitions on their way from one pair to another. moves.cc
  const PartitionMap& places() const { return store_->places(); }
  uint64_t map_version() const { return store_->cluster.map_version; }
  // By id: in the order in which they were wanted.
  const std::map<uint64_t, PartitionMove>& moves() const { return store_->moves(); }
  const PartitionMove* partition_move(uint64_t id) const;
  bool moves_paused() const { return store_->cluster.moves_paused; }
  // A move that has begun and has to do with what that pair has, had or gets of the partition.
  bool is_moving(PairId pair, uint32_t partition) const;
  // Announced files of a partition, and their bytes, by the pair that has them.
  std::map<PairId, TreeSize> sizes_of_partition(uint32_t partition) { return answered(store_->sizes_of_partition(partition)); }
  // Whether that file, deleted or not, is known to be another pair's.
  bool is_elsewhere(FileId file, PairId pair);

  // ---- Pairs that come and go, and where new files go. growth.cc
  bool is_balancing() const { return store_->cluster.balancing; }
  const std::vector<RetiredPairRow>& retired_pairs() const { return store_->retired_pairs; }
  // The folder of a file that would have that path; kNoFile: there is none.
  FileId folder_for(std::string_view path);
  // Where somebody said that new files of that folder go; kNoPair: nobody did.
  PairId wanted_place(FileId folder);
  bool is_wanted_place(PairId pair);  // Of any folder.

  // ---- Whether this is the newest copy of the catalogue. starts.cc
  // What storage servers are told to remember.
  wire::LogMark log_mark() const;
  // What they are to remember of users.
  Bytes user_marks();  // A wire::UserMarks.
  // What other name nodes are told: as raft::Forks::SpanAt.
  std::optional<raft::StartSpan> start_span(uint64_t index) const;
  // That server remembers, or may know, what is not here: this is an older copy.
  bool is_behind(const wire::RegisterRequest& request, const wire::LogMark& mark, bool alone) const;
  // It was away when names were last taken over from the storage servers.
  bool was_not_listed(const std::string& server) const;
  // Those of them that may still come, and up to which time they may know more of a deletion.
  struct Awaited {
    std::vector<const Server*> servers;
    int64_t upto_us = INT64_MIN;  // Before everything, if nobody is awaited.
  };
  Awaited awaited() const;
  // That time, or that of a leap since which a server has not come: this folder may be an older copy unnoticed.
  int64_t expiry_spares_upto_us() const;
  // No server that is awaited can know such a file.
  bool gave_since_restore(FileId id) const;
  // Whoever has such a file has it from another copy.
  bool never_gave(FileId id) const;
  // Somebody can tell.
  bool has_servers() const;
  // The servers that may not have that folder or link as it is now.
  std::vector<std::string> yet_to_get_name(FileId object);
  bool is_copy() const { return store_->is_copy; }
  bool log_begins_anew() const { return store_->log_begins_anew; }
  // copies.cc: a database that says of itself that it is a copy, of all that is applied now.
  // `held` is kept until nothing is done at `path` any more, also if the task is cancelled.
  Task<Status> copy_to(std::string path, std::shared_ptr<void> held);
  // The same for another name node of the group, which goes on from there; the index of the last command in it. It is complete
  // with note_beginning().
  Task<Result<uint64_t>> copy_for_member(std::string path);
  static Status note_beginning(Env& env, const std::string& path, const raft::Snapshot& snapshot);
  // Such a copy is to go on with the log that is here, which belongs to that database (empty: to any).
  static Status note_log_stays(Env& env, const std::string& path, const std::string& database_id);
  // Where the log begins that goes with this one, if it came from another name node.
  Result<std::optional<raft::Snapshot>> begins_behind();
  // Durable when it ends.
  Status set_copy(bool copy, bool log_begins_anew);
  // With the log closed, and all committed: it is to begin anew behind `index`. Durable when it ends.
  Status leap_to(uint64_t index);

  // ---- Who may be a server.
  std::vector<JoinTokenRow> join_tokens() { return answered(store_->join_tokens()); }
  std::optional<ServerKeyRow> server_key(const std::string& server) { return answered(store_->server_key(server)); }
  // The one that signs, once it was replaced.
  std::optional<AuthorityRow> authority() { return answered(store_->authority()); }
  // Where the server is, and by which keys whoever dials it knows that it is the one.
  wire::Endpoint endpoint(const Server& server);

  // ---- Jobs.
  std::vector<Job> jobs(ServerId target, uint64_t after_sequence, uint32_t limit);
  // Of these only the ones that bring a name or a removal.
  std::vector<Job> jobs_of_names(ServerId target, uint64_t after_sequence, uint32_t limit);
  std::vector<Job> jobs_of_partition(ServerId target, uint32_t partition) { return answered(store_->jobs_of_partition(target, partition)); }
  uint64_t files_lacked_by_both(const Pair& pair);
  std::optional<Job> job(ServerId target, FileId object) { return answered(store_->job(target, object)); }
  Lag lag(ServerId target);
  uint64_t jobs_queued() const { return store_->count_jobs(); }  // For all servers,
  uint64_t jobs_of_those_in_sync() const;                        // and for those that keep up as a rule.
  // What of a target's jobs was queued by `then` and is in `scope`: a file, a folder with all
  // in it, or kRootFolder for everything. Looks at one page of the queue, behind the sequence `after`.
  static constexpr uint32_t kJobsInPage = 1000;
  Lag jobs_left(ServerId target, QueuedBy then, FileId scope, uint64_t after = 0, const std::function<void(const Job&)>& found = {});
  // False: it is a file, which has one at most.
  bool has_many_jobs(FileId scope);

  // For metrics: pages of the database, and folders on the way of a path.
  CacheCounts page_counts() const { return store_->cache_counts(); }
  const CacheCounts& folder_counts() const { return folders_.counts(); }

  // The newest job's place in the order: every job queued before now is at or below it.
  uint64_t last_job_sequence() const { return store_->cluster.next_job - 1; }

  // Up to this Raft index every server has every change of a name. 0: too much is waiting to tell.
  uint64_t names_settled();

  // Of `server`, which acts as primary. Nothing is known while the other half is not in sync, or too much waits.
  // other_only_lags: that one is not in sync, but was compared, so its jobs tell what it lacks.
  Replicated replicated(const Server& server, bool other_only_lags);

  // ---- Durability and hints.
  // Of files whose newest version was lost with a disk.
  const std::map<FileId, LostVersion>& lost() const { return store_->lost; }
  uint64_t lost_files(PairId pair) const;
  // The newest announced version that the file's acting primary lacks; or none.
  Version lacked_by_acting(const Node& file);
  // The same, unless the file was written since.
  Version newest_on_other_half(const Node& file);

  // What is set for a file or folder, and the folder where; 0: nothing is, so the cluster's.
  struct FolderDurability {
    uint8_t durability = 0;
    FileId folder = kNoFile;
  };
  FolderDurability durability_of(const Node& node);
  uint8_t durability_set_for(FileId folder) const;
  // In order of versions, from that one on.
  std::vector<Hint> hints(ServerId target, FileId object, Version from = {}, size_t limit = SIZE_MAX) {
    return answered(store_->hints(target, object, from, {}, limit));
  }
  bool has_hints(ServerId target, FileId object) { return !hints(target, object, {}, 1).empty(); }
  HintTotals hint_totals(ServerId target) const;
  HintTotals all_hints() const;
  // Not to be kept across an await.
  HintedRanges& hinted_ranges(ServerId target) { return store_->hinted_ranges[target]; }
  int64_t oldest_hint_us(ServerId target) { return answered(store_->oldest_hint_us(target)); }
  std::vector<Hint> newest_promised(ServerId target, uint32_t limit) { return answered(store_->newest_promised(target, limit)); }
  bool has_hints_before(ServerId target, int64_t created_us) {
    return !answered(store_->old_hints(target, created_us, 1)).empty();
  }
  Lsn first_hint_lsn(bool sync, uint64_t name_node) { return answered(store_->first_hint_lsn(sync, name_node)); }
  // So many have their records elsewhere than in [begin, end) of that hint store.
  uint64_t hints_outside(bool sync, uint64_t name_node, Lsn begin, Lsn end) { return answered(store_->hints_outside(sync, name_node, begin, end)); }
  // Acknowledged versions that only that name node keeps for a server that is away; counted up to 100,000.
  uint64_t promised_hints(uint64_t name_node) { return answered(store_->promised_hints(name_node)); }
  bool keeps_hints_for(uint64_t name_node, ServerId target, bool promised) {
    return answered(store_->keeps_hints_for(name_node, target, promised));
  }
  std::vector<uint64_t> hint_keepers() { return answered(store_->hint_keepers()); }
  // Beside the log: those of all others are lost. Durable with set_copy().
  Status keep_hints_of(uint64_t name_node);
  // False: it lost what it had confirmed (or never had it), and jobs do not tell what it lacks.
  bool contents_known(ServerId server) const;
  // Of the hints of a file for that target; none: no hint is promised.
  Version last_promised(ServerId target, FileId object);
  // Which version of a file the target has with the hints for it (promised: with those alone).
  // compared: its jobs tell what it lacks, even if it is not filled.
  Version held_with_hints(ServerId target, FileId object, bool promised, bool compared = false);

  // Events behind `after`: serialized wire::Event, with their ids.
  std::vector<EventRow> events(uint64_t after, uint32_t limit);
  uint64_t last_event() const { return store_->cluster.next_event - 1; }

 private:
  Task<Status> commit_between_checkpoints();
  Task<void> cut_write_ahead();
  struct Change;
  // Where a path leads: the folder, the last name in it, and what is there.
  struct Place {
    FileId folder = kNoFile;
    std::string name;  // Empty for the root itself.
    std::optional<Node> there;
    size_t path_size = 0;  // In bytes, links followed.
  };

  Catalogue(Env& env, std::unique_ptr<CatalogueStore> store, Fatal fatal);
  CatalogueRoom room();
  uint64_t bytes_of_pages(std::string_view pragma);

  template <class T>
  T answered(T value) {
    check_store();
    return value;
  }
  void check_store();
  void broken(Error error);

  void dispatch(const wire::Command& command, Change& change);
  void together(const wire::Together& command, Change& change);
  Bytes apply_to_transaction(uint64_t index, BytesView bytes);
  Status begin_if_needed();
  Status commit_once();
  Status replay_uncommitted();
  void schedule_commit(Duration after);

  Result<Place> place(std::string_view path, bool follow_link, std::vector<FileId>* links = nullptr);
  std::optional<Node> child(FileId folder, std::string_view name);
  FileId folder_above(FileId folder);  // kNoFile: there is none.
  void note_path(size_t size);
  // Down the names without the last, as far as they are folders.
  struct Walk {
    FileId folder = kRootFolder;
    size_t names = 0;           // So many lead there.
    std::optional<Node> stop;  // What has the next name, and is no folder.
  };
  Walk walk_folders(const std::vector<std::string>& names);
  template <class Row>
  Page walk(std::string_view after, uint32_t limit, size_t depth, const std::function<std::optional<Node>(Row)>& if_wanted);
  FileId next_id();
  Node new_node(const Place& place, NodeKind kind, const Change& change);
  uint64_t next_job() { return store_->cluster.next_job++; }

  // names.cc
  void create_file(const wire::CreateFile& command, Change& change);
  void create_folder(const wire::CreateFolder& command, Change& change);
  void create_link(const wire::CreateLink& command, Change& change);
  void move(const wire::MoveNode& command, Change& change);
  void set_attributes(const wire::SetAttributes& command, Change& change);
  // people.cc
  void add_user(const wire::AddUser& command, Change& change);
  void set_password(const wire::SetPassword& command, Change& change);
  void add_keys(const wire::AddKeys& command, Change& change);
  void remove_user(const wire::RemoveUser& command, Change& change);
  void end_session(const wire::EndSession& command, Change& change);
  void set_group(const wire::SetGroup& command, Change& change);
  void note_reads(const wire::NoteReads& command);
  // rights.cc
  void follow_tree(const wire::FollowTree& command, Change& change);
  void set_access(const wire::SetAccess& command, Change& change);
  std::string why_no_entry(const Node& node, const wire::SetAccess& command);
  void change_access(const Node& there, const std::string& user, Right after, Change& change);
  void change_owner(const Node& there, const std::string& owner, Change& change);
  void set_owner(const wire::SetOwner& command, Change& change);
  void ask_access(const wire::AskAccess& command, Change& change);
  void answer_access(const wire::AnswerAccess& command, Change& change);
  Status check_right(FileId folder, std::string_view user, Right wanted);
  void add_own(const Node& node, std::string_view user, Reach* reach);
  Reach reach_of(FileId folder, std::string_view user);
  void rights_changed(const Change& change);
  void take_from(const std::string& user, Change& change);
  using Rights = std::map<std::string, Right>;
  Rights rights_from_above(const Node& node, FileId going_to, Change& change);
  void came_into_folder(const Node& node, const Rights& before, Change& change);
  void inherit(FileId folder, const Node& made, const Change& change);
  // removal.cc
  void remove_intent(const wire::RemoveIntent& command, Change& change);
  void remove_done(const wire::RemoveDone& command, Change& change);
  void remove_cancel(const wire::RemoveCancel& command, Change& change);
  void remove_folder(const wire::RemoveFolder& command, Change& change);
  void remove_link(const wire::RemoveLink& command, Change& change);
  void purge_nodes(const wire::PurgeNodes& command, Change& change);
  struct Erasing {  // As in wire::RemovedFile.
    bool has_parent;
    bool from_own_line;
    std::optional<Version> parent;
  };
  Version missed_by_tombstone(const Node& node, Version parent);
  void erase_file(const Node& node, Version tombstone, Lsn lsn, const Change& change, Erasing how);
  void erase_name(const Node& node, const Change& change);
  // removed_folders.cc
  void purge_file(const Node& node, Version tombstone, Lsn lsn, const Change& change);
  void undelete_folder(const wire::UndeleteFolder& command, Change& change);
  void forget_folders(const wire::ForgetFolders& command, Change& change);
  // deleted.cc
  Status check_not_leaving(std::string_view name);
  std::optional<Version> apart_since(const Node& node);
  void bury(Node node, Version tombstone, bool has_parent, Version missed, const Change& change);
  bool takes_back_own_deletion(const std::string& deleter, int64_t deleted_us, FileId into, const Change& change);
  void undelete_intent(const wire::UndeleteIntent& command, Change& change);
  void undelete_end(const wire::UndeleteEnd& command, Change& change);
  void forget_deleted(const wire::ForgetDeleted& command, Change& change);
  // members.cc
  void init_cluster(const wire::InitCluster& command, Change& change);
  void register_server(const wire::RegisterServer& command, Change& change);
  void register_known(Server& server, const wire::RegisterServer& command, Change& change);
  void register_new(const wire::RegisterServer& command, Change& change);
  void take_store(Server& server, const wire::RegisterServer& command, Change& change);
  bool only_one_in_sync(const Server& server);
  void member_failed(const wire::MemberFailed& command, Change& change);
  void member_in_sync(const wire::MemberInSync& command, Change& change);
  void begin_epoch(const wire::BeginEpoch& command, Change& change);
  bool note_lost_disk(const Server& server, const Change& change);
  void give_up_disk(Server& server, Change& change);
  void replace_server(const wire::ReplaceServer& command, Change& change);
  void note_lease(const wire::NoteLease& command);
  void note_start(const wire::NoteStart& command, Change& change);
  void prefer_primary(const wire::PreferPrimary& command, Change& change);
  // growth.cc
  void set_balance(const wire::SetBalance& command);
  void set_retiring(const wire::SetRetiring& command, Change& change);
  void drop_pair(const wire::DropPair& command, Change& change);
  void set_place(const wire::SetPlace& command, Change& change);
  PairId next_in_turn() const;
  // moves.cc
  void plan_moves(const wire::PlanMoves& command, Change& change);
  void move_step(const wire::MoveStep& command, Change& change);
  void begin_move(PartitionMove move, Change& change);
  void switch_move(PartitionMove move, const wire::MoveStep& command, Change& change);
  Status check_whole(const Pair& pair) const;
  void drop_jobs_of_partition(const Pair& pair, uint32_t partition);
  void note_registration(PairId pair, const Change& change);
  bool keeps_name(const Server& server, const Node& file) const;
  void pass_over_ids(PairId pair, bool wanted_there);
  PairId place_for(PairId pair, FileId file) const;
  // trust.cc
  void add_join_token(const wire::AddJoinToken& command, Change& change);
  void drop_join_token(const wire::DropJoinToken& command, Change& change);
  void set_authority(const wire::SetAuthority& command, Change& change);
  void set_server_key(const wire::SetServerKey& command, Change& change);
  void forget_server_key(const std::string& server);
  // jobs.cc
  void announced(const wire::Announced& command, Change& change);
  void jobs_done(const wire::JobsDone& command, Change& change);
  bool job_done(ServerId target, const wire::JobDone& item);
  void add_jobs(const wire::AddJobs& command, Change& change);
  void announce_item(const Server& server, const Pair& pair, const wire::AnnounceItem& item, const Change& change, const wire::Announced& command);
  bool keeps_row(const Node& file, bool by_checkpoint);
  bool announce_late(const Server& acting, const wire::NewJob& job);
  void renew_row(FileId file, const Server& acting, const wire::AnnounceItem& newest);
  void has_tombstone(ServerId target, const wire::AnnounceItem& item);
  // hints.cc
  void set_durability(const wire::SetDurability& command, Change& change);
  void add_hints(const wire::AddHints& command, Change& change);
  bool add_hint(const Server& source, const Server& target, const wire::AddHints& command, const wire::NewHint& item,
                const Change& change, std::map<FileId, Version>* last);
  void drop_hints(const wire::DropHints& command, Change& change);
  uint64_t drop_hints_from(const std::vector<Hint>& first, bool promised_too);
  // Of versions that the target has by now, or never gets.
  // but_promised: those of sync writes stay, until their job is done or the file is forgotten.
  void end_hints(ServerId target, FileId object, Version upto, bool but_promised = false);
  // To every server that keeps the name: all for a folder or link, the pair's for a file.
  void queue_name(const Node& node, const Change& change);
  // Merges `wanted` with what waits for that target and object already.
  void queue(Job wanted);
  void drop_jobs(FileId object, bool but_promised = false);
  // owed_names.cc
  void queue_all_names(ServerId target, uint32_t at_once, const Change& change);
  void queue_part_of_names(ServerId target, OwedNames owed);
  void queue_owed_names();

  Env& env_;
  std::unique_ptr<CatalogueStore> store_;
  Fatal fatal_;
  Notifier applied_;
  bool broken_ = false;
  bool out_of_space_ = false;
  bool short_of_room_ = false;
  bool checkpointing_ = false;
  Semaphore one_checkpoint_{env_.executor, 1};
  uint64_t commits_ = 0;
  CommitPace commit_pace_;
  Notifier committed_{env_.executor};
  // Applied, not committed yet: index and command.
  std::deque<std::pair<uint64_t, Bytes>> uncommitted_;
  Instant uncommitted_since_{};
  uint32_t applied_level_ = 0;
  uint64_t applied_bytes_ = 0;  // Of commands: one may stand for hundreds of files.
  std::optional<TimerId> commit_timer_;
  uint64_t people_changes_;
  std::map<std::string, Bytes> user_marks_;
  RecentMoves recent_moves_{applied_index()};
  uint64_t last_grant_;  // At least: what came before this start is not known.
  mutable LogTime log_time_;
  FolderCache folders_{50'000};
  ReachCache reach_;
  AgeClock* ages_ = nullptr;
};

}  // namespace understudy
