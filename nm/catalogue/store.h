// The catalogue's rows: SQL and nothing else. The rules are Catalogue's.
//
// Servers, pairs and counters are few: they live in memory and are written back by
// write_back(), in the same transaction as everything else. Everything is read and
// written inside the transaction that the owner has open.
//
// Nodes, deletions, jobs and answers that change stand in memory until settle(), at the latest at the next commit: what comes and
// goes in between never is written. Looks at a single one see them; whatever else looks or writes by SQL settles before,
// as far as it concerns them: a listing writes no jobs, and no nodes unless one of its folder waits.
//
// An SQL error here is damage (a full disk is met at the commit only): the first one
// is kept in error(), later calls do nothing, and the owner stops.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "common/sqlite/sqlite_db.h"
#include "nm/catalogue/answer_table.h"
#include "nm/catalogue/job_table.h"
#include "common/base/name_key.h"
#include "nm/catalogue/partition_map.h"
#include "nm/catalogue/types.h"
#include "nm/catalogue/people_store.h"
#include "nm/core/hinted_ranges.h"

namespace understudy {

struct ClusterRow {
  std::string cluster_id;
  uint64_t applied_index = 0;
  int64_t time_us = 0;           // NM time: never goes back.
  uint64_t next_object = 16;     // Counts objects; below are the fixed ids.
  uint64_t next_member = 1;      // Counts servers, pairs, and moves of partitions.
  uint64_t next_job = 1;
  uint64_t next_event = 1;
  uint64_t files = 0;            // Nodes by kind, the root and the trash apart.
  uint64_t folders = 0;
  int64_t failure_timeout_ms = 0;  // Leases may be as long as this allows; 0: none was given yet.
  uint64_t path_size_max = 0;    // No path is longer, in bytes; perhaps none is as long.
  bool lists_in_tree = false;    // A folder's access list counts for all that is in it (FollowTree).
  uint64_t map_version = 0;      // Raft index of the last switch of a partition.
  bool moves_paused = false;
  bool balancing = false;        // Partitions are to move until each pair has its share.
  bool operator==(const ClusterRow&) const = default;
};

struct EventRow {
  uint64_t id = 0;
  std::string content;           // A serialized wire::Event.
};

// A start of a name node on this log, or a merge (nm/rebuild): what stands behind first_index, up to the next one's, is its own.
struct StartRow {
  uint64_t first_index = 0;
  uint64_t start = 0;
  uint64_t objects_before = 0;   // Ids counted from here up to objects_from are nobody's: this log never gave them.
  uint64_t objects_from = 0;
};

// A storage server when names were last taken over from the cluster's servers (nm/rebuild). The row of kNoServer is of the
// log that was lost: `index` is how far anybody has told of it, and `start` the time at which the first ones did.
struct ListedRow {
  bool absent = false;           // It was not there: what it knows is still to be taken over.
  uint64_t start = 0;            // The mark that it had, and what it knew is here. Of an absent one: the latest time of a deletion by then, or 0.
  uint64_t index = 0;
};

struct JoinTokenRow {
  std::string id;
  Bytes secret_hash;
  int64_t expires_us = 0;
};

struct AuthorityRow {
  Bytes fingerprint;
  Bytes content;                 // As DATA/authority.pem has it.
};

struct ServerKeyRow {
  Bytes key;                     // SHA-256 of the key that the server's name belongs to; empty: nobody's, since a REPLACE.
  Bytes previous;                // The one before, which counts until the next.
  Bytes authority;               // Fingerprint of the one that signed its certificate.
  int64_t expires_us = 0;        // The certificate.
};

class CatalogueStore {
 public:
  using FreeBytes = std::function<uint64_t()>;
  // Makes the schema in an empty database; INVALID for one of a newer format. NO_SPACE, and nothing is changed, for
  // one whose upgrade `free_bytes` will not do for.
  static Result<std::unique_ptr<CatalogueStore>> open(std::string path, std::string vfs, std::string new_database_id,
                                                      const FreeBytes& free_bytes = {});

  // For SQL of one's own: settled.
  SqliteDb& db() {
    settle();
    names_.clear();
    return *db_;
  }
  bool in_transaction() const { return db_->in_transaction(); }
  Status begin() { return db_->begin(); }
  // Behind write_back().
  Status commit();
  // What stands in memory goes with the transaction; reload() then.
  void rollback();
  CacheCounts cache_counts() const { return db_->cache_counts(); }
  const std::string& database_id() const { return database_id_; }
  const std::optional<Error>& error() const { return error_; }
  // Memory again as the database has it: after opening, and after a rollback.
  Status reload();
  void write_back();
  // Writes the nodes that wait, but for those that are about to change again: files that are being made or deleted.
  void write_finished();
  // All rows are in the transaction.
  void settle();

  ClusterRow cluster;
  std::map<ServerId, Server> servers;
  std::map<PairId, Pair> pairs;
  std::map<std::string, std::string> retired_stores;  // Store id -> the name it had.
  std::map<FileId, uint8_t> durabilities;             // Of folders: wire::Durability, where it was set.
  std::set<ServerId> unfilled;                        // Lost what they had confirmed, and were not in sync since.
  std::map<FileId, LostVersion> lost;                 // put_lost() and erase_lost() change it.
  std::map<ServerId, HintTotals> hint_totals;
  std::map<ServerId, HintedRanges> hinted_ranges;  // Only in memory, and no command's outcome depends on them.
  std::map<ServerId, Lag> lags;                       // Without oldest_us.
  std::vector<StartRow> starts;                       // In order; put_start() adds one.
  std::map<ServerId, ListedRow> listed;               // put_listed() changes it.
  // This is a copy: names are to be taken over from the storage servers before anybody is served.
  bool is_copy = false;
  // The Raft log begins anew behind what is applied, whatever stands beside this database.
  bool log_begins_anew = false;

  // ---- Where partitions are, and which are on their way: store_moves.cc.
  const PartitionMap& places() const { return places_; }
  void put_place(const PartitionPlace& place);
  // Each row says where its file is, and the map says nothing any more: for a catalogue that is made whole.
  void settle_places();
  const std::map<uint64_t, PartitionMove>& moves() const { return moves_; }
  void put_move(const PartitionMove& move);
  void erase_move(uint64_t id);
  // Announced files of a partition, and their bytes, by the pair where they are.
  std::map<PairId, TreeSize> sizes_of_partition(uint32_t partition);
  // What waits for the target of objects in that partition.
  std::vector<Job> jobs_of_partition(ServerId target, uint32_t partition) {
    const uint64_t first = uint64_t{partition} << kPartitionShift;
    return jobs_.between(target, FileId{first}, FileId{first | kObjectCountMask});
  }

  // ---- Pairs that come and go: store_growth.cc.
  std::map<FileId, PairId> folder_places;             // Where new files of a folder, and below, go. set_folder_place() changes it.
  std::vector<RetiredPairRow> retired_pairs;          // put_retired_pair() adds one.
  void set_folder_place(FileId folder, PairId pair);  // kNoPair: not set any more.
  void put_retired_pair(const RetiredPairRow& row);
  std::map<ServerId, OwedNames> owed_names;           // These two change it.
  void put_owed_names(ServerId server, const OwedNames& owed);
  void erase_owed_names(ServerId server);
  // With its servers, and what was queued for them.
  void erase_pair(PairId pair);

  Server* server_named(std::string_view name);
  Pair* pair_named(std::string_view name);

  std::optional<Node> node(FileId id);
  std::optional<Node> child(FileId parent, std::string_view name);
  bool has_children(FileId folder);
  // Children with names behind `after`, in order of their bytes.
  std::vector<Node> children(FileId folder, std::string_view after, uint32_t limit);
  // The same with what a walk needs of them.
  struct Name {
    FileId id = kNoFile;
    std::string name;
    NodeKind kind = NodeKind::kFile;
  };
  std::vector<Name> names_in(FileId folder, std::string_view after, uint32_t limit);
  std::vector<Node> nodes_of_partition(uint32_t partition, FileId after, uint32_t limit);
  // PENDING, DELETING or UNDELETING files made before `created_before_us`, oldest first.
  std::vector<Node> unsettled(NodeState state, int64_t created_before_us, Made after, uint32_t limit);
  // Folders and links but the root and the trash: (id, meta_version). Of the first so many objects that were made.
  std::vector<std::pair<FileId, uint64_t>> names(std::optional<FileId> after = {}, uint64_t objects_before = INT64_MAX,
                                                 uint64_t limit = INT64_MAX);
  void insert_node(const Node& node);
  void update_node(const Node& old, const Node& node);
  void erase_node(const Node& node);

  // ---- Deleted files that can come back. Their nodes are not found by anything else.
  // Who began the removal, for the command that ends it without naming a user; an empty name forgets it.
  void note_deleter(FileId id, std::string_view user);
  std::string deleter(FileId id);
  void bury_node(const Node& node, const DeletedFile& deleted);
  void note_apart(FileId id, Version since);
  // The node as it was, counted among the files again. What bury_node() noted stays until it is live or erased: the
  // return may fail.
  std::optional<Node> dig_up_node(FileId id);
  // Deleted again after a return that failed; what bury_node() noted is still there.
  void hide_node(const Node& node);
  std::string deleted_path(FileId id);
  std::optional<Node> deleted_node(FileId id);
  // The last one deleted under that path; of that owner, if one is named.
  std::optional<DeletedFile> deleted_at(std::string_view path, std::string_view owner = {});
  // What was noted of it, also while it is being deleted or brought back.
  std::optional<DeletedFile> deletion(FileId id);
  // Newest first, behind (after_us, after_id) if that is not (0, 0); of `owner` unless empty.
  std::vector<DeletedFile> deleted(int64_t after_us, FileId after_id, std::string_view owner, uint32_t limit);
  // The same of all that was at, below or above a path, if that is fewer than `limit` and can be found quickly.
  std::optional<std::vector<DeletedFile>> deleted_around(const std::string& path, uint32_t limit);
  std::optional<int64_t> oldest_deleted_us(int64_t after_us);
  std::optional<int64_t> oldest_removed_us();  // Of the folders that can come back.
  std::vector<FileId> forget_deleted(int64_t after_us, int64_t before_us, uint32_t limit);
  // It is forgotten for good; false: it is none of them.
  bool erase_deleted(FileId id);

  // ---- Folders under the trash: store_removed.cc.
  void put_removed(const RemovedFolder& folder);
  void erase_removed(FileId folder);
  std::optional<RemovedFolder> removed_folder(FileId folder);
  // The last one removed from that path that can come back; before `later`, if that is given.
  std::optional<RemovedFolder> removed_from(std::string_view path, const RemovedFolder* later = nullptr);
  std::vector<FileId> removed_folders(int64_t after_us, int64_t before_us, std::string_view owner, uint32_t limit);
  // One whose content is to go.
  std::optional<RemovedFolder> next_to_empty(std::optional<FileId> behind);
  // Of what is purged yet, the folders themselves too.
  TreeSize going_size(std::string_view owner) const;
  // So much of it is gone, or came back.
  void shrink_removed(FileId folder, const TreeSize& by);
  TreeSize removed_size;                              // Of all of them.

  std::optional<Job> job(ServerId target, FileId object) { return jobs_.find(target, object); }
  std::vector<Job> jobs_of(FileId object);
  std::vector<Job> jobs(ServerId target, uint64_t after_sequence, uint32_t limit) {
    return jobs_.page(target, after_sequence, limit, /*names=*/false);
  }
  std::vector<Job> jobs_of_names(ServerId target, uint64_t after_sequence, uint32_t limit) {
    return jobs_.page(target, after_sequence, limit, /*names=*/true);
  }
  uint64_t count_jobs() const;  // For all servers.
  int64_t oldest_job_us(ServerId target);
  // The smallest one that some server lacks; none: 0.
  uint64_t oldest_meta_version() { return jobs_.oldest_meta_version(); }
  void put_job(const std::optional<Job>& old, const Job& job);
  void erase_job(const Job& job);
  // Every version job of the target starts from nothing again.
  void restart_jobs(ServerId target);
  void forget_hinted(const Job& job);  // It may need a hint again.

  void put_lost(FileId file, const LostVersion& lost);
  void erase_lost(FileId file);

  // store_hints.cc
  void set_durability(FileId folder, uint8_t durability);  // 0: not set any more.
  void set_unfilled(ServerId server, bool now);
  // In order of versions; `from` and `upto` are included.
  std::vector<Hint> hints(ServerId target, FileId object, Version from = {}, std::optional<Version> upto = {},
                          size_t limit = SIZE_MAX);
  std::optional<Hint> last_hint(ServerId target, FileId object, bool promised);
  std::vector<Hint> newest_promised(ServerId target, uint32_t limit);
  std::vector<Hint> old_hints(ServerId target, int64_t created_before_us, uint32_t limit);
  int64_t oldest_hint_us(ServerId target);
  // The first position that any of these needs in that name node's store.
  Lsn first_hint_lsn(bool sync, uint64_t name_node);
  uint64_t hints_outside(bool sync, uint64_t name_node, Lsn begin, Lsn end);
  uint64_t promised_hints(uint64_t name_node);
  std::vector<Hint> hints_kept_by(uint64_t name_node, uint32_t limit);
  // The name nodes that keep any.
  std::vector<uint64_t> hint_keepers();
  bool keeps_hints_for(uint64_t name_node, ServerId target, bool promised);
  void put_hint(const Hint& hint);
  void erase_hint(const Hint& hint);

  PeopleStore& people() { return people_; }

  std::optional<Bytes> answer(RequestId request) { return answers_.find(request); }
  void put_answer(uint64_t index, RequestId request, int64_t time_us, BytesView outcome) {
    answers_.put(index, request, time_us, outcome);
  }
  void prune_answers(int64_t before_us, uint32_t limit) { answers_.prune(before_us, limit); }

  // store_trust.cc
  std::vector<JoinTokenRow> join_tokens();
  void put_join_token(const JoinTokenRow& token);
  void erase_join_token(const std::string& id);
  std::optional<ServerKeyRow> server_key(const std::string& server);
  std::optional<AuthorityRow> authority();
  void put_authority(const AuthorityRow& row);
  void put_server_key(const std::string& server, const ServerKeyRow& row);

  // store_starts.cc
  void put_start(const StartRow& row);
  void forget_gaps();  // What no start gave may have been given by another copy, and be known by now.
  void put_listed(ServerId server, const ListedRow& row);
  void set_copy(bool copy, bool log_begins_anew);
  // What a copy of a catalogue must not bring back to life, or knows of no more: keys, tokens, jobs.
  void forget_secrets();
  void forget_server_key(const std::string& server);
  void forget_jobs(ServerId target, bool hints_too);

  void put_event(uint64_t id, BytesView content);
  std::vector<EventRow> events(uint64_t after, uint32_t limit);
  void prune_events(uint64_t below_id);

 private:
  std::optional<ServerKeyRow> read_server_key(const std::string& server);
  explicit CatalogueStore(std::unique_ptr<SqliteDb> db)
      : db_(std::move(db)),
        people_(db_.get(), noting(), [this] { settle(); }),
        jobs_(db_.get(), noting()),
        answers_(db_.get(), noting()) {}
  std::function<void(const Error&)> noting() {
    return [this](const Error& error) {
      if (!error_) error_ = error;
    };
  }
  Status prepare(const std::string& new_database_id, const FreeBytes& free_bytes);
  Status check_room_for_lists(uint64_t free_bytes);
  Status load();
  bool note(const Status& status);
  bool step(SqliteStatement& statement);
  void run(SqliteStatement& statement);
  // The rows of nodes and deletions are in the transaction.
  void settle_names();
  // Behind settle_names().
  SqliteStatement settled(std::string_view sql) {
    settle_names();
    return db_->statement(sql);
  }
  // For one that looks at the children of that folder alone.
  SqliteStatement settled_in(FileId folder, std::string_view sql) {
    return changed_folders_.contains(folder) ? settled(sql) : db_->statement(sql);
  }
  // A node that changed; its row may be another, or none.
  struct WaitingNode {
    std::optional<Node> node;  // Nothing: it is erased.
    bool stored = false;       // There is a row,
    bool renamed = false;      // under another name.
  };
  const WaitingNode* waiting(FileId id) const;
  void change_node(const Node& old, std::optional<Node> now);
  std::optional<Node> stored_child(FileId parent, std::string_view name);
  enum class Which : uint8_t { kFinished, kAll };
  void write_nodes(Which which);
  void write_deletions(Which which);
  void hide(const Node& node);
  void forget_deletion(FileId id) { deletions_[id].reset(); }
  void forget_waiting();
  void count_node(const Node& node, int by);
  void count_moving(const Node& node, int by);
  Node placed(Node node) const;
  PairId home_of(const Node& node) const;
  void load_moves();
  void load_growth();
  void load_totals();
  void write_back_moves();
  void count_job(const Job& job, int by);
  void count_hint(const Hint& hint, int by);
  Status load_durability();
  void load_starts();
  void load_lost();
  void load_removed();
  void count_removed(const RemovedFolder& folder, TreeSize (*change)(const TreeSize&, const TreeSize&));

  std::unique_ptr<SqliteDb> db_;
  PeopleStore people_;
  JobTable jobs_;
  AnswerTable answers_;
  std::map<FileId, WaitingNode> nodes_;
  std::unordered_set<FileId> changed_folders_;  // Where those are, and were. Never iterated.
  // What was read while those wait: until they are written the table does not change.
  struct Read {
    // Names that the table does not have. New files mostly come in the order of theirs.
    struct Gap {
      std::string from;
      std::optional<std::string> before;
    };
    std::map<FileId, Node> folders;
    std::map<FileId, Gap> gaps;  // By folder.
    std::unordered_map<NameKey, Node, NameHash, NameSame> files;  // A call looks, then its command does.
  } read_;
  // Of each node that waits; and names under which the table has nothing that counts: kNoFile.
  std::unordered_map<NameKey, FileId, NameHash, NameSame> names_;  // Its order decides nothing.
  std::map<FileId, std::optional<DeletedFile>> deletions_;         // Nothing: forgotten.
  std::set<std::string, std::less<>> deleted_paths_;               // Of these.
  std::map<std::string, TreeSize> going_;                          // going_size() by owner.
  std::string database_id_;
  std::optional<Error> error_;
  // As the database has them: write_back() writes what differs.
  ClusterRow stored_cluster_;
  std::map<ServerId, Server> stored_servers_;
  std::map<PairId, Pair> stored_pairs_;
  std::map<std::string, std::string> stored_retired_;
  // As of the last commit: a full disk rolls back each second, and there may be millions of rows to count.
  struct Totals {
    std::map<ServerId, Lag> lags;
    std::map<ServerId, HintTotals> hints;
  };
  std::optional<Totals> stored_totals_;
  // Whoever looked at one before it was erased still may.
  std::vector<std::map<ServerId, Server>::node_type> gone_servers_;
  std::vector<std::map<PairId, Pair>::node_type> gone_pairs_;
  std::map<std::string, std::optional<ServerKeyRow>> server_keys_;  // As far as they were asked for.
  PartitionMap places_;
  std::map<uint64_t, PartitionMove> moves_;
  std::set<uint64_t> copying_;    // Of these: what they are about is counted,
  bool copying_counted_ = false;  // and has changed since that was written.
};

// The path of a file that is deleted now, or whose folder was removed with it; empty: it had none.
std::string path_when_deleted(CatalogueStore& store, const Node& node);

}  // namespace understudy
