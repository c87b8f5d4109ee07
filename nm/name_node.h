// The name node: one process that indexes names, decides who is acting primary and
// moves versions between halves. Everything that it must not forget goes through the
// Raft log. Runs on any Env; main.cc gives it the real one.
//
// Of several name nodes one leads, and does what is said here; the others keep its log and catalogue, lead callers to it,
// and take its place (name_node_group.cc).
//
// Data folder: lock, raft/ (the log), catalogue.db (its index), hints/, reserve, admin-credentials, member, copies/;
// with TLS authority.pem, ca.pem, join-token, name-node-token; main adds address, pid, log, audit.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "common/base/metrics.h"
#include "common/base/retention.h"
#include "common/env/age_clock.h"
#include "common/env/env.h"
#include "common/env/space_reserve.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/latest_connections.h"
#include "common/wire/name_nodes.pb.h"
#include "common/wire/peer.h"
#include "common/wire/peer_crowd.h"
#include "common/wire/settled_names.pb.h"
#include "common/wire/understudy.pb.h"
#include "nm/core/pair_monitor.h"
#include "nm/core/silent_members.h"
#include "nm/disk_scrub.h"
#include "nm/failover/durability_settings.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"
#include "nm/raft/known_levels.h"
#include "nm/raft/member_file.h"
#include "nm/access/sessions.h"
#include "nm/rebuild/mending.h"

namespace understudy {

namespace wire {
class AnnounceReply;
class AnnounceRequest;
class ChangeReply;
class Done;
class ExplainReply;
class ExplainRequest;
class HeartbeatReply;
class HeartbeatRequest;
class HelloReply;
class HelloRequest;
class LeaveRequest;
class LoginReply;
class LoginRequest;
class PartnerFetchRequest;
class RegisterReply;
class RegisterRequest;
class ReplicateReply;
class ReplicateRequest;
class ReportDamageRequest;
class RotateKeysRequest;
class SetPasswordRequest;
class SettledNamesReply;
class SettledNamesRequest;
class StatusReply;
class StatusRequest;
class WhoAmIReply;
class WhoAmIRequest;
}  // namespace wire

class Announcements;
class UntoldCopies;
struct ToldContents;
class Balancer;
class CatalogueScrub;
class DiskNews;
struct RaftNodeOptions;
class Capabilities;
class Catalogue;
class ClusterAuthority;
class ClusterCalls;
class Contacts;
class HintDelivery;
class HintKeeper;
class HintStore;
class SyncCalls;
class FailoverDriver;
class ForcedPromotion;
class AddressChecks;
class LastingTroubles;
class StoppedServers;
class GroupCalls;
class ToldTroubles;
class HalvesKeeper;
class HintPlaces;
class LeadMover;
class MarkTeller;
class MemberCopies;
class MemberLinks;
class NamespaceCalls;
class PartitionMoves;
class PeopleCalls;
class RaftNode;
class ReadNotes;
class Rebuild;
struct RebuildOptions;
class Registration;
class TlsNet;
class TrashCalls;
class TrustCalls;

struct NameNodeOptions {
  std::string folder;
  Address listen = "127.0.0.1:7400";
  Address advertise;                // Where other name nodes reach this one; empty: where it listens.
  // Not empty, and the folder has no catalogue: this one joins the group that has name nodes there.
  std::vector<Address> join;
  std::string join_token_file;
  // The others of its group are lost for good: this one goes on alone, with what the storage servers know beside.
  bool alone = false;
  MonitorSettings monitor;
  Retention retention;
  DurabilitySettings durability;
  size_t clients_max = 8000;  // Connections at once.
  uint32_t names_at_once = 2048;  // Folders and links that are queued for a server with an empty folder.
  TlsNet* tls = nullptr;      // What the Env's network is; nullptr: no certificates (--insecure, most simulations).
  Duration certificate_lifetime = std::chrono::hours(30 * 24);  // Of servers.
  bool balances_by_itself = true;   // A pair that joins gets its share of the files without being asked for.
  uint64_t balance_sample = 2'000'000;  // So many files are looked at to tell what would move.
  uint64_t resync_bytes_per_s = 0;  // To a half that is not in sync; 0: no limit.
  bool compress = true;             // On the network.
  uint64_t move_bytes_per_s = 0;    // From pair to pair; 0: no limit.
  Duration edit_idle_limit = std::chrono::minutes(10);  // Of an open sentence's writer; travels with registration.
  Duration stopped_alarm = std::chrono::minutes(15);  // Until the event `still-stopped`; 0: never.
  Duration compare_interval = std::chrono::minutes(10);  // Of the halves of each pair, by digest; 0: never.
  // Not empty: the folder has no catalogue, and it is rebuilt from what these servers know
  // (nm/rebuild/rebuild.h). Those of `rebuild_without` may come later.
  std::vector<std::string> rebuild_from;
  std::vector<std::string> rebuild_without;
  // The folder is a copy, and the name node starts only when storage servers have come to that address. May be empty.
  std::function<void(const Address&)> waiting_at;
  IdentityOptions identity;
  DiskScrubOptions scrub;
  uint64_t log_segment_size = 16 << 20;  // Of the Raft log; of hints half of it.
  uint64_t snapshot_entries = 10'000;    // After so many entries a snapshot is taken.
  std::optional<uint64_t> reserve_bytes = 0;  // Of a SpaceReserve; not set: what suits the disk.
  std::vector<std::string> private_folders;  // They go when this process ends.
  std::function<std::string(const std::string&)> behind_links;  // Of a path; set where there are private folders.
  Duration stop_limit{};  // So long does a stop wait for requests under way to be answered.
};

class NameNode : public Proposer {
 public:
  NameNode(Env& env, NameNodeOptions options);
  ~NameNode() override;

  // Locks the folder, or says why it cannot be this name node's. run() does it unless it was done.
  [[nodiscard]] Status claim_folder();
  // Opens the folder, takes part in the log, listens: then started() is set. Ends by
  // stop(), or with the error that made going on impossible.
  Task<Status> run();
  void stop();
  // Hears of every request from run() on; outlives this.
  void set_observer(RequestObserver* observer) { observer_ = observer; }
  // Hears of each event behind the one of that number (nullopt: from now on), soon after it has happened.
  void set_event_watcher(std::optional<uint64_t> after, std::function<void(const wire::Event&)> watcher);
  // For who watches it (name_node_metrics.cc).
  void write_metrics(MetricsPage* page);
  // OK while it answers about names; else why not.
  Status ready() const;
  // The address that it listens on; empty before.
  const Address& address() const { return address_; }
  Future<Unit> started();
  // It leads its group, and answers.
  bool leads() const { return leading_; }
  // For tests that look inside; nullptr before it is open.
  const Catalogue* catalogue() const { return catalogue_.get(); }
  const RaftNode* log() const { return raft_.get(); }

  Task<Result<wire::CommandOutcome>> propose(wire::Command command) override;
  bool all_know(uint32_t commands) const override;

 private:
  class Session;

  Task<Status> run_until_damage();
  Task<Status> open();
  // What only the one that leads has.
  Task<Status> lead();
  void close_parts();
  RaftNodeOptions log_options() const;
  Task<Status> open_log();
  Task<Status> begin_log_anew();
  Task<Status> close_log();
  void drop_log();
  Task<void> until_folder_rests();
  Task<Status> rebuild(const ClusterAuthority* authority);
  Task<Status> list_servers(RebuildOptions wanted);
  Task<Status> follow_tree();
  Task<Status> note_start();
  // name_node_copy.cc: an older copy of the folder is noticed, and made whole.
  Task<Status> take_over_names(const ClusterAuthority* authority);
  Error noticed_copy(std::string by);
  Task<void> tell_turned_away(std::string server, std::string why);
  Task<Status> check_newest(std::string server, Peer* peer, wire::RegisterRequest request);
  Task<Result<wire::BackupReply>> backup(wire::BackupRequest request, std::string user);
  Task<Status> wait_for_the_rest(std::string server, Incarnation incarnation);
  bool may_leap() const;
  Status leap();
  // Whether anybody who would know of a newer copy has been heard.
  bool vouched_for() const;
  Task<Status> wait_for_voucher();
  Task<Status> found_cluster();
  Task<Status> note_longer_lease();
  Task<void> accept();
  Task<void> serve(std::unique_ptr<Connection> connection);
  Task<Result<Reply>> dispatch(Session* session, uint16_t type, Bytes message);
  // Whose a call is. What nobody thought of is an administrator's.
  // kLeaver: a user whose token may have expired. kNames: a user, about names.
  enum class Asker : uint8_t { kAnybody, kLeaver, kUser, kNames, kAdministrator, kServer };
  struct Calls;  // One row each: name_node_calls.cc.
  // Whether that connection may ask for such a call at all.
  Status admit(Session* session, Asker who);
  Task<Result<wire::HelloReply>> hello(wire::HelloRequest request, Session* session);
  Status greet_member(const wire::HelloRequest& request, Session* session);
  void recognise(Session* session);
  Task<Result<wire::LoginReply>> login(wire::LoginRequest request, Session* session);
  Task<Result<wire::ChangeReply>> logout(wire::LogoutRequest request, Session* session);
  Task<Result<wire::ChangeReply>> set_password(wire::SetPasswordRequest request, std::string user, Session* session);
  wire::WhoAmIReply who_am_i(const wire::WhoAmIRequest& request, Session* session);
  Task<wire::StatusReply> status(wire::StatusRequest request);
  Task<Result<wire::ExplainReply>> explain(wire::ExplainRequest request, std::string user);
  Task<Result<wire::ChangeReply>> rotate_keys(wire::RotateKeysRequest request, std::string user);
  Task<Result<wire::EnrollReply>> enroll(wire::EnrollRequest request, Session* session);
  Task<Result<wire::RegisterReply>> register_server(wire::RegisterRequest request, Session* session);
  // For an answer to that server.
  wire::SecondCopy second_copy_for(const std::string& server);
  Task<Result<wire::HeartbeatReply>> heartbeat(wire::HeartbeatRequest request, Session* session);
  Task<Result<wire::SideHeartbeatReply>> side_heartbeat(wire::SideHeartbeatRequest request, Session* session);
  Task<Result<wire::KeptFilesReply>> kept_files(wire::KeptFilesRequest request, Session* session);
  Task<Result<wire::KeptFilesReply>> own_files(wire::KeptFilesRequest request, Session* session);
  Task<Result<wire::SettledNamesReply>> settled_names(wire::SettledNamesRequest request, Session* session);
  Task<Result<wire::AnnounceReply>> announce(wire::AnnounceRequest request, Session* session, ToldContents contents);
  Task<Result<wire::Done>> pass_chunk(wire::PassChunkRequest request, Session* session, Bytes chunk);
  Task<Result<wire::ReplicateReply>> replicate(wire::ReplicateRequest request, Session* session);
  Task<Result<Reply>> partner_fetch(wire::PartnerFetchRequest request, Session* session);
  Task<Result<Reply>> report_damage(wire::ReportDamageRequest request, Session* session);
  Task<Result<wire::Done>> leave(wire::LeaveRequest request, Session* session);
  Task<void> keep_house();
  Task<void> keep_trash();
  Task<void> tell_reserve(bool drawn);
  void begin_to_watch_events(int64_t led_until_us);
  void watch_events();
  Task<void> watch_for_leader();
  Task<void> answer_the_last();
  Task<void> watch_hint_store(bool sync);
  Task<void> watch_files();
  bool was_one_of_several() const;
  Error with_way_back(Error error) const;
  void fatal(Error error);
  void catalogue_failed(Error error);
  void drop_connections();

  // name_node_group.cc
  Task<Status> join(bool again);
  Task<void> ask_whether_member();
  void end_as_given_up(const std::string& why);
  Task<void> end_as_member(std::string why, std::string more = {});
  Status listen();
  Address shown_address() const;
  Address logged_address() const;  // Where the others look for it.
  bool has_others() const;
  Task<void> keep_role();
  void meet_members();
  wire::HelloRequest member_hello() const;
  wire::Leadership leadership() const;
  void tell_leadership();
  Task<Status> until_somebody_leads();
  Error nobody_leads() const;
  Error not_leading(const Session* session) const;
  Task<void> let_another_lead();
  Task<Result<Reply>> from_member(raft::MemberId from, uint16_t type, Bytes message);
  Task<Status> open_hints();
  Task<void> fetch_all(raft::MemberId from);
  void forget_incoming();
  Status install_catalogue();
  Task<Status> go_on_alone();
  Task<Status> open_authority();
  Task<Status> make_up_for_authority();
  Task<Status> check_not_founded();
  Status check_member_file() const;
  Task<Status> follow_authority();
  Task<void> keep_authority();
  Task<void> see_whether_lost(raft::MemberId member);
  uint32_t level_of(raft::MemberId member) const;
  Task<void> keep_levels();
  Task<void> let_go_of_hints();
  Task<void> let_go_of_hints_as_told();

  // name_node_mending.cc
  bool mended_lately() const;
  Task<void> fetch_spare_for_damage();
  Task<Result<Mending::Spare>> fetch_spare_while_away(const RaftDisk::Found* log_outliving);
  Task<void> mend_while_away(const RaftDisk::Found* log_outliving, Promise<Status> done);
  Task<Status> mend();

  // name_node_findings.cc
  Task<Result<HintStore*>> hints_if_any();
  enum class LogSide : bool { kBeginning, kEnd };
  void look_for_lost_hints(LogSide side);
  void found_on_disk(bool repaired, std::string text);
  Task<void> tell_of_disk();
  bool lacks_room_for_names();
  Task<void> watch_room();
  Task<void> watch_proposals();

  Env& env_;
  NameNodeOptions options_;
  uint64_t connections_ = 0;  // That came until now.
  MemberIdentity me_;
  bool stopped_ = false;
  bool leading_ = false;
  bool install_ = false;        // A catalogue that came whole is to be put in this one's place.
  Mending mending_{env_, options_.folder};
  std::optional<Error> damage_;          // Of the catalogue, which is closed for that.
  std::optional<Mending::Spare> spare_;  // Has come for it.
  std::optional<Instant> mended_at_;
  wire::DiskNewsRequest untold_;         // To the leader.
  Notifier role_changed_;
  std::map<uint64_t, Session*> hearers_;  // Of who leads, by their numbers.
  Bytes told_leadership_;
  LatestConnections latest_;
  std::map<raft::MemberId, std::string> machines_;  // Of the other name nodes.
  SilentMembers silent_members_;
  KnownLevels levels_{env_, options_.folder};
  uint32_t level_in_use_ = 0;  // It never falls: a command may have been made before an older program came.
  Semaphore opening_hints_;
  // REPLACE, and joins and removals of name nodes: what each may do depends on who is left by the one before.
  Semaphore changing_members_{env_.executor, 1};
  bool copy_noticed_ = false;   // Names are to be taken over from the storage servers before anything goes on.
  std::string noticed_by_;      // The server that knows more: it is waited for, known or not.
  bool vouched_for_ = false;
  // Whether this folder went back to a snapshot together with those of the storage servers that have come.
  enum class Doubt : uint8_t { kOpen, kLeapWanted, kOver };
  Doubt doubt_ = Doubt::kOpen;
  std::set<std::string> came_;
  std::optional<Error> older_group_;  // A storage server knows of names that no name node of the group has.
  Notifier vouched_;
  std::shared_ptr<void> at_backup_ = std::make_shared<Unit>();  // Shared by the workers of a BACKUP.
  Semaphore backing_up_;        // One BACKUP at a time, so that a repeat finds the first one's answer.
  std::pair<RequestId, wire::BackupReply> last_backup_;
  Rebuild* rebuild_ = nullptr;  // While it runs.
  Address address_;
  PeerCrowd crowd_;
  RequestObserver* observer_ = nullptr;
  std::map<std::string, uint64_t> events_;  // By kind, as far as they were seen.
  std::optional<uint64_t> last_event_;      // Seen.
  int64_t led_us_ = 0;                      // When this one last knew of a leader.
  int64_t told_before_us_ = 0;              // Of earlier ones another name node has told.
  bool told_no_leader_ = false;
  Attempts fetches_;                        // Of the whole catalogue.
  static constexpr Duration kFetchAgainMin = std::chrono::milliseconds(250);
  Duration fetch_again_ = kFetchAgainMin;
  std::vector<Address> heard_of_;           // The group, for one whose log does not name it yet.
  std::string fetch_error_;                 // The last one that was logged.
  std::function<void(const wire::Event&)> event_watcher_;
  AgeClock ages_;
  std::unique_ptr<FileLock> lock_;
  SpaceReserve reserve_;
  std::unique_ptr<CatalogueScrub> catalogue_scrub_;
  std::unique_ptr<Catalogue> catalogue_;
  std::unique_ptr<ClusterAuthority> authority_;
  std::unique_ptr<MemberLinks> members_;
  std::unique_ptr<Contacts> contacts_;
  std::unique_ptr<RaftNode> raft_;
  std::unique_ptr<MemberCopies> copies_;
  ServerLinks links_;
  std::unique_ptr<HintStore> hint_store_;
  std::unique_ptr<HintPlaces> hint_places_;
  std::unique_ptr<HintDelivery> delivery_;
  std::unique_ptr<Sessions> sessions_;
  std::unique_ptr<Capabilities> capabilities_;
  std::unique_ptr<MarkTeller> marks_;
  std::unique_ptr<PeopleCalls> people_;
  std::unique_ptr<FailoverDriver> failover_;
  std::unique_ptr<Registration> registration_;
  std::unique_ptr<ForcedPromotion> forced_promotion_;
  std::unique_ptr<HintKeeper> hints_;
  std::unique_ptr<LeadMover> lead_mover_;
  std::unique_ptr<Announcements> announcements_;
  std::unique_ptr<SyncCalls> sync_;
  std::unique_ptr<UntoldCopies> untold_copies_;
  std::unique_ptr<NamespaceCalls> names_;
  std::unique_ptr<TrashCalls> trash_;
  std::unique_ptr<ReadNotes> read_notes_;
  std::unique_ptr<DiskScrub> scrub_;
  std::unique_ptr<DiskNews> disk_news_;
  std::unique_ptr<HalvesKeeper> halves_;
  std::unique_ptr<ToldTroubles> troubles_;
  std::unique_ptr<PartitionMoves> moves_;
  std::unique_ptr<Balancer> balancer_;
  std::unique_ptr<ClusterCalls> cluster_;
  std::unique_ptr<TrustCalls> trust_;  // nullptr: without certificates.
  std::unique_ptr<GroupCalls> group_;
  std::unique_ptr<AddressChecks> address_checks_;
  std::unique_ptr<StoppedServers> stopped_servers_;
  std::unique_ptr<LastingTroubles> lasting_troubles_;
  std::unique_ptr<Listener> listener_;
  Promise<Status> ended_;
  Promise<Unit> started_;
  TaskGroup roles_;  // What goes on whoever leads.
  TaskGroup tasks_;
};

}  // namespace understudy
