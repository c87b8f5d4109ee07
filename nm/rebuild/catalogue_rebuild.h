// Makes a catalogue anew from what storage servers keep of names, when every name node's
// disk is lost, or makes an older copy of it whole (begin_onto; merge_copy.cc). Fed with their
// registrations and listings in any order; finish() decides.
//
// Of each name the record with the greatest meta_version counts, whoever has it; a file
// whose newest version is a tombstone is gone. What cannot be put where it says (its folder
// is not known, a circle of folders) comes under /lost+found. Of a pair, the half that
// served last is the acting primary; the other one is compared when it registers.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "common/wire/integrity.pb.h"
#include "nm/catalogue/store.h"

namespace understudy {

struct RebuildSummary {
  uint64_t files = 0;
  uint64_t folders = 0;
  uint64_t deleted = 0;
  uint64_t found = 0;      // Under /lost+found.
  uint64_t renamed = 0;    // Two had one name.
  uint64_t users = 0;      // Without their passwords.
  std::string user_names;  // Of them, some.
  uint64_t taken = 0;      // Names that had a removed user as their owner, or in their list.
  bool people_known = false;  // Who was removed, and whose password was changed.
  uint64_t index = 0;      // The catalogue is as if commands up to here had made it.
  // Onto an older copy.
  bool onto = false;
  bool was_older = false;  // Somebody knew more than it had, for the first time since it was copied.
  std::string late;        // Who knew more.
  uint64_t came = 0;       // Names that it did not have,
  uint64_t changed = 0;    // had elsewhere, or of another owner or content,
  uint64_t gone = 0;       // and that were deleted since.
  uint64_t untraced = 0;   // Of those, files of which no server has a tombstone.
  uint64_t left_groups = 0;  // Memberships that a late server knew to have ended.
  std::string absent;      // Servers that did not come: what only they know comes with them.
  std::string cluster_id;
  std::string database_id;
  std::string to_string() const;

 private:
  std::string words_of_copy() const;
  std::string words_of_users() const;
};

class CatalogueRebuild {
 public:
  // `path`: of the new catalogue; `scratch`: of a database that is of no use afterwards.
  static Result<std::unique_ptr<CatalogueRebuild>> begin(Env& env, std::string path, std::string scratch);
  // Onto the catalogue at `path`, which is a copy: what it has counts beside what the servers say. All of it changes
  // at once when finish() ends, or nothing.
  static Result<std::unique_ptr<CatalogueRebuild>> begin_onto(Env& env, std::string path, std::string scratch);
  ~CatalogueRebuild();

  // INVALID, CONFLICT: it cannot be of this cluster. Again: the later one counts. `key`: of its certificate; none without TLS.
  Status add_server(const wire::RegisterRequest& request, Bytes key);
  // Before a listed server is added again. True: it has another log now, and has to be listed anew.
  Result<bool> forget_if_changed(const wire::RegisterRequest& request);
  // One that may come later, with what it has.
  Status add_absent(const std::string& name);
  // What a server remembers of the name node, after add_server().
  void add_mark(const std::string& server, const wire::KeepMarkReply& kept);
  Status add_objects(const std::string& server, const wire::ListObjectsReply& page);
  // All others count as if they had not come: what a server did not get to list is not deleted.
  Status keep_only(const std::set<std::string>& listed);
  const std::string& cluster_id() const { return cluster_id_; }
  // Of begin_onto(): who is known, and may know more.
  std::vector<std::string> known_servers() const;

  // The catalogue is durable when it ends; then its folder may be used.
  Task<Result<RebuildSummary>> finish(int64_t now_us);

 private:
  struct Member {
    wire::RegisterRequest request;
    Bytes key;
    wire::LogMark mark;
    wire::UserMarks people;
    std::map<std::string, int64_t> created_us;  // Of those: it tells two users of one name apart.
    bool absent = false;
    bool late = false;  // It knows more than the copy, or may.
    bool had_failed = false;  // By the copy.
    bool set_back = false;  // Its log is shorter than the copy knows it to have been.
    ServerId id = kNoServer;
    PairId pair = kNoPair;
  };
  struct Missing {
    FileId file = kNoFile;
    LostVersion lost;
    bool hinted = false;  // A later comparison may bring it.
  };
  struct Seen;    // One object on one server.
  struct Choice;  // Of all that have it, whose word counts.
  using EachObject = std::function<void(const std::vector<Seen>&)>;

  CatalogueRebuild() = default;
  Status open_scratch(Env& env, std::string path);
  void make_members();
  void drop_guessed_pair(const std::string& name, const Member& member);
  Member& place_member(const std::string& name, Member& member);
  void take_registration(Server& server, const Member& member);
  Status for_each_object(bool in_steps, const EachObject& each);
  Choice choose(const std::vector<Seen>& all);
  std::optional<Node> chosen_node(const Choice& choice);
  void insert_object(const std::vector<Seen>& all);
  void put_access_list(FileId id, const wire::NameRecord& name);
  void settle_lists();
  void people_are_known_from_now();
  void note_removed(const Node& node, const wire::NameRecord& name);
  void keep_arrivals();
  void note_old_copies(const std::vector<Seen>& all, const Choice& choice);
  void tell_old_copies();
  void take_root(const wire::NameRecord& name);
  void insert_named(Node node);
  void note_own_change(Node& node);
  void settle_folders();
  // To /lost+found. `for_good`: whatever a server that comes later knows of it.
  void bring_back(FileId id, bool for_good = false);
  FileId lost_and_found();
  void tell_all_names();
  FileId new_id();
  void stamp_absent();
  void tell_event(std::string kind, std::string text);
  void tell_event(wire::Event event);

  // take_people.cc
  std::optional<uint64_t> start_behind(uint64_t index) const;
  void choose_witness();
  void note_users(const wire::NameRecord& name);
  void note_user(const std::string& name);
  void without_password(const std::string& name);
  void take_people();
  void take_user(const wire::UserMark& mark, const std::optional<UserRow>& user);
  void take_groups(const wire::UserMark& mark);
  void take_names_from_removed();
  void take_deleted_from_removed();
  wire::NameRecord without_removed_users(const Seen& named);
  void retell_if_changed(const Seen& named, const wire::NameRecord& name);
  void retell_names();

  // merge_copy.cc
  Status merge_objects();
  void replace_access_list(FileId id, const wire::NameRecord& name);
  const Seen* rival_name(const Node& known, const std::vector<Seen>& all, const Choice& choice);
  void merge_object(const std::vector<Seen>& all);
  void put_aside(const std::optional<Node>& old, Node node);
  Status place_names();

  // merge_members.cc
  void merge_members();
  bool may_have_acted(const Server& absent);
  const Member* whole_beside_old_copy(const Pair& pair) const;
  void choose_acting(Pair& pair);
  wire::ListedObject listed_object(const std::string& server, FileId file);
  Version listed_head(const std::string& server, FileId file);
  std::vector<Job> lacking_alone(const Member& acting);
  std::vector<Job> unheard_deletions(const Server& server);
  void take_keys();
  bool is_filled_by_acting(const Server& server);
  bool keeps_hints(const Server& server);
  void drop_outdated_hints(const Server& server);
  void drop_hints_of_moved(const Server& server);
  bool is_listed(FileId file, Version version);
  bool has_promise_without_base(const Server& server, const Server& partner);
  void end_copy();

  // merge_deleted.cc
  void take_deletion(const std::vector<Seen>& all);
  bool forgotten(const Node& node, const std::vector<Seen>& all);
  bool may_yet_be_born(const Node& file);
  Status drop_unlisted(std::vector<Node>* pending);  // Those are left to the caller.
  void bury(const Node& node, Version tombstone);
  void keep_deleted(const Node& node, std::string path, const std::optional<DeletedFile>& before);
  void note_tombstones(FileId id, const std::vector<Seen>& all);
  void queue_unequal_tombstones();
  Status rename_deleted();
  void tell_absent_of_deletion(const Seen& tombstone);
  bool is_yet_to_be_deleted(const std::vector<Seen>& all, const Choice& choice);

  // merge_losses.cc
  bool is_all_here(PairId pair) const;
  bool may_be_set_back(const Pair& pair) const;
  void note_if_lost(const Node& file, PairId pair);
  void settle_losses();
  bool leave_to_comparison(const Missing& missing);
  void wait_for_force(Pair& pair);
  void mark_lost(const Missing& missing);
  void queue_missed_changes();

  // merge_trash.cc
  Status note_removed_folders();
  void note_came(const Node& node, FileId from);  // Into its folder.
  Status keep_unseen_from_trash();
  Status keep_what_came(uint64_t since);
  Status keep_what_was_written(uint64_t since);

  // merge_moves.cc
  Status find_unswitched_moves();
  bool is_heard(PairId pair) const;
  const Server* unheard_half() const;
  bool is_another_pair_older(PairId pair) const;
  bool wait_for_unheard(const Node& file);
  bool is_yet_to_let_go(const Node& known, const Node& found, const std::vector<Seen>& all);

  std::unique_ptr<CatalogueStore> store_;
  std::unique_ptr<SqliteDb> scratch_;
  std::string cluster_id_;
  std::map<std::string, Member> members_;
  std::map<std::string, wire::UserMark> people_;  // The newest that servers remember.
  const Member* witness_ = nullptr;               // Who heard of them last, if that is news.
  std::optional<int64_t> restored_us_;            // If the witness comes late: when the others came.
  std::set<std::string> removed_since_;           // Names that may have been another user's.
  std::set<std::string, std::less<>> removed_users_;  // The catalogue had them, and a server knows them to be removed.
  uint64_t greatest_ = 0;  // Epoch, version or meta_version.
  uint64_t greatest_object_ = 16;
  int64_t now_us_ = 0;
  FileId lost_and_found_ = kNoFile;
  std::map<uint64_t, std::pair<PairId, uint32_t>> arrived_;  // By move: to which pair, and which partition.
  bool saw_arriving_ = false;
  std::set<uint64_t> unswitched_;    // Moves whose copies are passed over.
  const Server* unheard_ = nullptr;  // Of a pair that is away, and may have got files.
  std::map<FileId, uint64_t> removed_at_;  // The copy's folders under the trash, with the index of the removal.
  std::set<FileId> changed_here_;  // Names that the servers are to be told of anew.
  std::set<FileId> retold_;        // Names that had a user who is gone.
  std::set<std::string> whole_;  // Servers that have, or had, all that the copy says that they have.
  std::set<ServerId> uncompared_;  // By the copy, their other halves may lack what they have, without a job for it.
  std::map<FileId, std::map<ServerId, Version>> unequal_tombstones_;
  std::set<PairId> set_back_;  // All their halves are here, and may be older copies.
  std::map<PairId, std::vector<Missing>> missing_;
  std::vector<FileId> missed_changes_;  // Files whose newest name, or whose deletion, their holder lacks.
  std::vector<Job> lost_returns_;  // Of acting primaries that lack an UNDELETE.
  RebuildSummary summary_;
};

}  // namespace understudy
