// What clients ask of names: locating, creating, moving, removing, listing.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/retention.h"
#include "common/base/right.h"
#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/durability.pb.h"
#include "common/wire/understudy.pb.h"
#include "nm/access/sessions.h"
#include "nm/calls/new_files.h"
#include "nm/calls/own_changes.h"
#include "nm/calls/taken_access.h"
#include "nm/calls/unsettled_pages.h"
#include "common/wire/progress.h"
#include "nm/catalogue/proposer.h"
#include "nm/core/followed_links.h"
#include "nm/servers/server_links.h"

namespace understudy {

namespace wire {
class ChangeNamesReply;
class ChangeNamesRequest;
class ListFoldersReply;
class ListFoldersRequest;
class LocateFilesReply;
class LocateFilesRequest;
class SetPlaceRequest;
}  // namespace wire

class Catalogue;
class Capabilities;
class FailoverDriver;
class Peer;
struct Node;
struct OlderContent;
struct Pair;

// Files that a request is busy with; housekeeping leaves them to it.
class AtWork {
 public:
  // As long as this lives.
  class Busy {
   public:
    Busy(AtWork* all, uint64_t object) : all_(all), at_(all->objects_.insert(object)) {}
    Busy(const Busy&) = delete;
    Busy& operator=(const Busy&) = delete;
    ~Busy() { all_->objects_.erase(at_); }

   private:
    AtWork* all_;
    std::multiset<uint64_t>::iterator at_;
  };
  bool contains(uint64_t object) const { return objects_.contains(object); }

 private:
  std::multiset<uint64_t> objects_;
};

class NamespaceCalls {
 public:
  // All pointers outlive it.
  NamespaceCalls(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, FailoverDriver* failover,
                 Capabilities* capabilities, Retention retention, bool sync_by_default);
  // Why an acting primary has no second holder for what is to be on two machines; empty: it has one.
  void set_second_copy_refusal(std::function<std::string(const std::string& server)> ask) { second_copy_refusal_ = std::move(ask); }

  Task<Result<wire::LocateReply>> locate(wire::LocateRequest request, Caller caller, std::weak_ptr<Peer> peer);
  // Of many files at once, to be written: locate_files.cc.
  Task<Result<wire::LocateFilesReply>> locate_files(wire::LocateFilesRequest request, Caller caller, std::weak_ptr<Peer> peer);
  // Many changes at once: change_names.cc.
  Task<Result<wire::ChangeNamesReply>> change_names(wire::ChangeNamesRequest request, std::string user, Progress progress);
  Task<Result<wire::ChangeReply>> create_folder(wire::CreateFolderRequest request, std::string user);
  Task<Result<wire::ChangeReply>> create_link(wire::CreateLinkRequest request, std::string user);
  Task<Result<wire::ChangeReply>> remove(wire::RemoveRequest request, std::string user, std::weak_ptr<Peer> peer, Progress progress);
  // A deleted file comes back under its name, with its past; or what was removed with a folder, as it was.
  Task<Result<wire::ChangeReply>> undelete(wire::UndeleteRequest request, std::string user, Progress progress);
  Task<Result<wire::ListDeletedReply>> list_deleted(wire::ListDeletedRequest request, std::string user);
  Task<Result<wire::ChangeReply>> move(wire::MoveRequest request, std::string user, Progress progress);
  Task<Result<wire::ChangeReply>> set_durability(wire::SetDurabilityRequest request, std::string user);
  // Where new files of a folder go.
  Task<Result<wire::ChangeReply>> set_place(wire::SetPlaceRequest request, std::string user);
  Task<Result<wire::ChangeReply>> set_attributes(wire::SetAttributesRequest request, std::string user);
  Result<wire::EntriesReply> list_folder(const wire::ListFolderRequest& request, const std::string& user);
  // Of many folders at once: list_folders.cc.
  Task<Result<wire::ListFoldersReply>> list_folders(wire::ListFoldersRequest request, std::string user);
  Task<Result<wire::EntriesReply>> view(wire::ViewRequest request, std::string user);
  Task<Result<wire::EntriesReply>> search(wire::SearchRequest request);

  // With what `user` may do there, and a capability to show for it.
  wire::Location location(const Node& node, const std::string& user, uint64_t session = 0);

  // Ends removals that were begun, expires names that never got a
  // version. True: there may be more to do at once.
  Task<bool> keep_house();
  // Some names of deleted files whose time is over. True: there are more.
  Task<Result<bool>> forget_expired();

 private:
  Task<Result<wire::ChangeReply>> change(wire::Command command, wire::RequestNumber request, std::string user);
  // Where that command removed or changed a link: until no client goes by what the link was.
  Task<void> until_link_unused(wire::CommandOutcome done);
  // `reply` outlives the task, and says so if a server could not be told.
  Task<void> end_access_by_old_folder(wire::CommandOutcome moved, wire::ChangeReply* reply);
  Task<Result<wire::ChangeReply>> remove_file(wire::RemoveRequest request, std::string user);
  // Behind its intent.
  Task<Result<wire::ChangeReply>> go_on_removing(wire::CommandOutcome begun, wire::RequestNumber request, std::string user);
  Task<Result<wire::CommandOutcome>> cancel_removal(uint64_t object_id);
  // Of many: change_names.cc. `removal` outlives the task.
  struct Removal;
  bool is_open(const Removal& removal);
  Task<void> remove_all(PairId pair, std::vector<Removal*> removals, wire::RequestNumber request, std::string user);
  // Whether it has ended any.
  Task<bool> remove_at_once(PairId pair, std::vector<Removal*> removals, wire::RequestNumber request, std::string user);
  Task<void> go_on_alone(Removal* removal, wire::RequestNumber request, std::string user);
  // Whether the removal that this intent began was done, and undone by an UNDELETE since.
  bool came_back(const wire::CommandOutcome& intent);
  Task<Result<wire::RemovedFile>> remove_at_primary(uint64_t object_id, wire::RequestNumber request, std::string user,
                                                    Instant end, bool only_unborn = false);
  Task<Result<wire::ChangeReply>> forget_unborn(uint64_t object_id, std::string user, Instant end);
  // deleted: the newest version when the return was begun.
  Task<Result<wire::ChangeReply>> end_undelete(uint64_t object_id, Version deleted, wire::RequestNumber request,
                                               std::string user, Instant end, bool sync = false);
  // What brings it back at the acting primary. NOT_FOUND: nobody has its content. With `stays_deleted` set nothing was
  // changed: who may have the content is away (CONFLICT), or the disk is full (NO_SPACE). `older` is set if it finds the last content damaged.
  Task<Result<wire::VersionReply>> bring_back(Node node, std::string acting, std::string other,
                                              wire::UndeleteFileRequest ask, bool* stays_deleted, OlderContent* older);
  bool is_sync(const wire::UndeleteRequest& request);
  std::string no_second_copy(const std::string& path, const std::string& owner);
  Task<bool> keep_deleted();
  bool has_expired(const std::string& path);
  Task<Result<wire::ChangeReply>> undelete_folder(wire::UndeleteRequest request, std::string user, std::string owner, Progress progress);
  // Names that never got a version, and that nobody is bringing a content for.
  Task<void> expire_names();
  Task<bool> end_removals();
  // Of a file that nobody else is removing right now, if it still is as it was looked up.
  Task<void> end_removal(Node begun, uint64_t* ended);
  // Removes a pending name of the user's, unless somebody else than `asker` is about to write it (pending_names.cc).
  Task<Result<wire::ChangeReply>> take_back(FileId file, std::string user, std::weak_ptr<Peer> asker);
  // The same of the name that a command is about to give, if nobody at all is about to write it.
  Task<void> make_way(std::string path, std::string user);
  Task<void> make_way(wire::CreateFolderRequest creation, std::string user);
  Task<void> make_way(wire::MoveRequest move, std::string user);
  bool is_wanted(uint64_t file, const std::weak_ptr<Peer>& asker, Duration within) const;
  Task<void> forget_unborn_in(FileId folder, std::string user, std::weak_ptr<Peer> asker, Progress progress);
  // Until everything that acting primaries have acknowledged by now is announced. `reply` is told which cannot be asked.
  Task<void> settle(wire::ListFoldersReply* reply);
  Task<void> flush(std::string server, std::string pair, std::vector<std::string>* unsettled);
  // Whether `user` may have what is there, for writing or with that right; whoever is to write a name that has no version is noted.
  Status admit(const Node& found, const std::string& path, const std::string& user, bool to_write, Right right, std::weak_ptr<Peer> peer);
  void note_made(uint64_t file, std::weak_ptr<Peer> by);
  // The outcome of each, refusals too, in order. Its commands are carried out as one, unless some name node would not know that.
  Task<Result<std::vector<wire::CommandOutcome>>> propose_together(wire::Command together);
  Task<void> propose_one(wire::Command command, wire::CommandOutcome* outcome);
  wire::Location place_of(const Node& node);
  // What all files of that pair have in common.
  Task<void> until_worth_asking(PairId pair, Instant end);
  void put_halves(PairId pair, wire::Location* location);
  void hold_writers_while_draining(wire::Location* location) const;
  // Of writes to that file. `from`: the folder that says so, if one does.
  wire::Durability durability_for(const Node& node, FileId* from = nullptr);
  // For reads by name of what is in the folder that `file` is in, if that is where `path` leads (reads_by_name.cc).
  void tell_of_folder(const wire::LocateRequest& request, const Node& file, const std::string& user, wire::LocateReply* reply);
  void tell_of_tree(std::string_view path, const Pair& pair, const std::string& user, wire::LocateReply* reply);
  void tell_of_neighbours(const Node& folder, const Pair& pair, const std::string& user, wire::LocateReply* reply);
  wire::Entry entry(const Node& node, std::string name, bool with_location, const std::string& user);
  // For a listing that people read.
  wire::Entry listed(const Node& node, std::string name, bool with_location, const std::string& user);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  FailoverDriver* failover_;
  Capabilities* capabilities_;
  Retention retention_;
  bool sync_by_default_;  // Of the cluster.
  TakenAccess taken_;
  OwnChanges leaving_{env_};  // Removals and moves.
  NewFiles new_files_;
  const Instant began_;
  const uint64_t objects_before_;  // Made before it began.
  FollowedLinks followed_{began_};
  struct Sought {
    Instant at{};
    std::weak_ptr<Peer> by;
  };
  std::map<uint64_t, std::array<Sought, 2>> sought_;  // Pending files: the last two who wanted to write them, the last first.
  std::deque<std::pair<uint64_t, Sought>> made_;  // The names made last, and by whom.
  AtWork removing_;   // Files that a DELETE is taking away right now.
  static constexpr uint32_t kHouseworkAtOnce = 256;
  UnsettledPages pending_pages_{NodeState::kPending, kHouseworkAtOnce};
  UnsettledPages deleting_pages_{NodeState::kDeleting, kHouseworkAtOnce};
  UnsettledPages returning_pages_{NodeState::kUndeleting, kHouseworkAtOnce};
  AtWork returning_;  // Files that an UNDELETE is bringing back right now.
  std::function<std::string(const std::string&)> second_copy_refusal_;
};

}  // namespace understudy
