// The name node in its group: whether it leads, and what it does while it does not. One that is alone always
// leads.
//
// A change of leader is a start for all the parts that decide something: they are made when this one begins
// to lead, from what the log says, and gone when it ends.
#include <algorithm>

#include "common/base/host_port.h"
#include "common/base/log.h"
#include "common/base/log_once.h"
#include "common/env/attempt.h"
#include "common/env/env_util.h"
#include "common/env/wait_until.h"
#include "common/tls/tls_net.h"
#include "common/wire/name_nodes.pb.h"
#include "common/wire/trust.pb.h"
#include "nm/access/authority.h"
#include "nm/calls/group_calls.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/core/log_in_doubt.h"
#include "nm/disk_news.h"
#include "nm/joining.h"
#include "nm/name_node_session.h"
#include "nm/raft/member_links.h"
#include "nm/raft/raft_node.h"
#include "nm/raft/raft_wire.h"
#include "nm/rebuild/member_copies.h"
#include "nm/replication/hint_store.h"
#include "nm/replication/remote_hints.h"
#include "nm/servers/contacts.h"
#include "nm/servers/told_troubles.h"

namespace understudy {
namespace {

constexpr char kIncoming[] = "/catalogue.incoming";
constexpr char kRemovedNote[] = "/removed";  // Its folder is of no more use.
constexpr char kIfNoMajority[] = "; if no majority is left, first start the remaining one with --alone";
constexpr Duration kFetchAgainMax = std::chrono::seconds(30);
constexpr Duration kLookAtHintsEvery = std::chrono::seconds(5);
constexpr Duration kProcessEndsWithin = std::chrono::milliseconds(200);
constexpr Duration kLookAtAuthorityEvery = std::chrono::milliseconds(500);
constexpr Duration kLookAtLevelsEvery = std::chrono::seconds(1);
constexpr Duration kAskIfMemberEvery = std::chrono::seconds(2);
constexpr Duration kOthersWithin = std::chrono::seconds(1);
constexpr Duration kLeaderWithin = std::chrono::milliseconds(1500);  // Those who dial wait two seconds.

using Fetched = Result<raft::Snapshot>;

Task<void> tell_fetched(Task<Fetched> fetching, Promise<Fetched> done) { done.try_set(co_await fetching); }

Task<void> tell_other_leader(RaftNode* raft, raft::MemberId from, Promise<Fetched> done) {
  while (raft->raft().leader() == from || raft->raft().leader() == raft::kNobody) {
    auto changed = raft->changed().wait();
    co_await changed;
  }
  done.try_set(fail(Code::kUnavailable, "another name node leads by now"));
}

// A copy may take minutes to make, so one that has lost its power would be waited for as long.
Task<Fetched> while_it_leads(Env& env, RaftNode* raft, raft::MemberId from, Task<Fetched> fetching) {
  Promise<Fetched> done(env.executor);
  TaskGroup either(env.executor);
  either.spawn(tell_fetched(std::move(fetching), done));
  either.spawn(tell_other_leader(raft, from, done));
  co_return co_await done.future();
}

}  // namespace

// ---- Coming in ----------------------------------------------------------------------------

// `again`: it was told who it is, and never got anything.
Task<Status> NameNode::join(bool again) {
  CO_RETURN_IF_ERROR(listen());
  JoinOptions join{.folder = options_.folder,
                   .name_nodes = options_.join,
                   .token_file = options_.join_token_file,
                   .address = shown_address(),
                   .tls = options_.tls,
                   .stopped = &stopped_,
                   .instead_of = again ? me_.id : raft::kNobody,
                   .heard_of = &heard_of_};
  auto joining = join_name_nodes(env_, std::move(join));
  CO_ASSIGN_OR_RETURN(me_, co_await joining);
  co_return Status{};
}

// Its first start may have lacked --join by mistake. With a token of its own it waits for others that are yet
// to join.
Task<Status> NameNode::check_not_founded() {
  if (options_.join.empty() || raft_->raft().membership().size() != 1) co_return Status{};
  if (authority_ && !catalogue_->has_servers() && !options_.join_token_file.empty()) {
    const auto token = co_await read_join_token(env_, options_.join_token_file);
    if (token && std::ranges::count(authority_->fingerprints(), token->authority) == 0) {
      co_return fail(Code::kInvalid,
                     options_.folder + ": has founded a cluster of its own, by a start without --join, and " +
                         options_.join_token_file +
                         " is of another one; to join that, start it with an empty folder");
    }
  }
  log_info("the only name node of its cluster; --join lets it into another one only with an empty folder");
  co_return Status{};
}

// Without that file it would pass for the first name node.
Status NameNode::check_member_file() const {
  const std::string path = options_.folder + "/" + kMemberFile;
  const bool has_met_the_first = levels_.of(MemberIdentity().id).has_value();
  if (options_.alone || !has_met_the_first || env_.disk.info(path)) return {};
  return fail(Code::kCorrupt, path + ": is missing" + kJoinAnew);
}

// One that it made by itself would be nobody else's. The log has the authority only once that was replaced.
Task<Status> NameNode::make_up_for_authority() {
  if (const auto known = catalogue_->authority()) {
    CO_RETURN_IF_ERROR(co_await replace_small_file(env_, options_.folder + "/authority.pem", known->content,
                                                   kSecretFileMode));
    log_info("authority.pem was missing, and is taken from the catalogue");
  }
  if (options_.alone || !has_others() || catalogue_->authority()) co_return co_await open_authority();
  co_return fail(Code::kNotFound,
                 options_.folder +
                     "/authority.pem: is missing; copy it from another name node, with mode 600. "
                     "If none has it, remove ca.pem too: then this one makes a new authority");
}

// Raft tells of a removal only to one whose own log says that it is a member, and who knows another one that
// still is. One that has just joined may know few, and those of one that was away may all be replaced.
Task<void> NameNode::ask_whether_member() {
  auto is_told = [this] {
    return raft_->raft().leader() != raft::kNobody &&
           raft::find(raft_->raft().membership(), me_.id) != nullptr;
  };
  auto learn = [this](const Address& address) {
    if (!address.empty() && std::ranges::count(heard_of_, address) == 0) heard_of_.push_back(address);
  };
  std::ranges::for_each(options_.join, learn);
  for (bool was_told = false;;) {
    auto pause = sleep_for(env_, kAskIfMemberEvery);
    co_await pause;
    // An election is no reason to ask.
    if (std::exchange(was_told, is_told()) || was_told) continue;
    for (const NameNodeMember& member : name_node_members(raft_->raft().membership())) {
      if (member.id != me_.id) learn(member.address);
    }
    auto asking = was_taken_out(env_, me_, raft_->raft().log().last_term(), &heard_of_);
    if (!co_await asking) continue;
    if (!raft::is_voter(raft_->raft().membership(), me_.id))
      co_return co_await end_as_member("it was taken out");
    // Nothing is noted: its folder may be the newest of all.
    co_return fatal(
        {Code::kConflict,
         me_.name() + " was taken out, as the others say; start it with an empty --data and --join, or, if "
                      "their folders are older copies, stop them and start this one with --alone"});
  }
}

Task<void> NameNode::end_as_member(std::string why, std::string more) {
  auto noting = replace_small_file(env_, options_.folder + kRemovedNote, me_.name() + "\n");
  (void)co_await noting;
  fatal({Code::kConflict, me_.name() + " is no name node any more: " + why +
                              "; to let it join again, start it with an empty --data and --join" + more});
}

// Nothing is noted: that one may have been started so by mistake.
void NameNode::end_as_given_up(const std::string& why) {
  fatal({Code::kConflict, me_.name() + " is given up: " + why +
                              "; start it with an empty --data and --join, or, if that was a "
                              "mistake, stop that one and start this one with --alone"});
}

Status NameNode::listen() {
  if (listener_) return {};
  ASSIGN_OR_RETURN(listener_, env_.net.listen(options_.listen));
  address_ = listener_->local();
  return {};
}

Address NameNode::shown_address() const { return advertised_address(options_.advertise, address_); }

Address NameNode::logged_address() const {
  const raft::Member* self = raft_ ? raft::find(raft_->raft().membership(), me_.id) : nullptr;
  return self == nullptr ? shown_address() : name_node_member(*self).address;
}

bool NameNode::has_others() const { return raft_ && raft_->raft().membership().size() > 1; }

// Those that are given up and come back after all belong to an earlier group, and end when they hear so.
Task<Status> NameNode::go_on_alone() {
  for (const NameNodeMember& member : name_node_members(raft_->raft().membership())) {
    if (member.id == me_.id) continue;
    auto connecting = env_.net.connect(member.address, kOthersWithin);
    const auto connection = co_await connecting;
    // This one may have missed a new authority.
    if (!connection && connection.error().code != Code::kUnauthenticated) continue;
    co_return fail(
        Code::kConflict,
        fmt::format("{} is there, at {}: start without --alone, which is for when all others "
                    "are lost, or stop that one first",
                    connection ? member.name() : "a server with another authority", member.address));
  }
  log_warning(me_.name() +
              " goes on without the other name nodes; what only they had comes from the storage servers, as "
              "far as those have it. Passwords and events of their last moments may be lost, and so is what "
              "they kept for a storage server that is away");
  me_.group = group_after(me_.group, me_.number, env_.clock.wall());
  CO_RETURN_IF_ERROR(co_await write_member_file(env_, options_.folder, me_));
  // Only the log is durable before a change is acknowledged.
  raft_->apply_the_rest(entries_in_doubt(raft_->raft().log(), raft_->applied_index()));
  CO_RETURN_IF_ERROR(catalogue_->keep_hints_of(me_.id));
  CO_RETURN_IF_ERROR(catalogue_->set_copy(true, true));
  CO_RETURN_IF_ERROR(co_await close_log());
  co_return co_await open_log();
}

// Who signs is in the log; each name node follows it, whether it leads or not.
Task<Status> NameNode::follow_authority() {
  auto known = catalogue_->authority();
  if (!known) co_return Status{};
  if (authority_->leads_to(known->content)) co_return co_await authority_->adopt(std::move(known->content));
  // The catalogue of one that joins, or has lost its power, may be older than its authority.pem. With an
  // authority that has ended it would never hear the rest.
  const bool is_later = authority_->is_later_than(known->content);
  const bool may_be_old = authority_->was_put_in() && !is_later;
  if (has_others() && (raft_->raft().has_caught_up() || may_be_old)) {
    if (may_be_old)
      log_warning("authority.pem gives way to the catalogue's; a newer one has to come with its ca.pem");
    co_return co_await authority_->adopt(std::move(known->content));
  }
  if (has_others() || !raft_->is_leader()) co_return Status{};
  // A newer authority.pem was put into an older copy of the folder. The log takes it once a storage server
  // has believed it.
  if (!vouched_for_) {
    if (is_later) co_return Status{};
    co_return fail(Code::kConflict,
                   "authority.pem differs from the catalogue's; if it is from before a ROTATEAUTHORITY, "
                   "remove it and start again");
  }
  wire::Command command;
  auto* set = command.mutable_set_authority();
  set->set_content(authority_->pem());
  set->set_fingerprint(authority_->fingerprint());
  set->set_instead_of(std::move(known->fingerprint));
  CO_RETURN_IF_ERROR(co_await propose(std::move(command)));
  co_return Status{};
}

Task<void> NameNode::keep_authority() {
  LogOnce following("the cluster's authority"), renewing("renewing the name node's certificate");
  while (true) {
    auto follow = follow_authority();
    following.heard(co_await follow);
    renewing.heard(authority_->renew_own());
    options_.tls->close_outdated();
    auto pause = sleep_for(env_, kLookAtAuthorityEvery);
    co_await pause;
  }
}

// ---- Who leads -----------------------------------------------------------------------------

Task<void> NameNode::keep_role() {
  std::optional<TaskGroup> following;
  while (true) {
    meet_members();
    if (raft_->set_back()) co_return co_await end_as_member("its folder is an older copy", kIfNoMajority);
    if (raft_->removed()) co_return co_await end_as_member("it was taken out");
    const uint64_t term = raft_->leads_in();
    if (term != 0) {
      following.reset();
      const Instant began = env_.clock.now();
      auto beginning = lead();
      const Status led = co_await beginning;
      if (!led && raft_->leads_in() == term) {
        const Instant passing_until = raft_->raft().transfer_until();
        if (led.error().code != Code::kUnavailable || passing_until + raft_->raft().silence_max() < began)
          co_return fatal(led.error());
        // It passes the lead on already, for its disk's sake. That may fail.
        close_parts();
        tasks_.spawn(accept());
        co_await wait_until(env_, {&raft_->changed()}, env_.clock.now() + raft_->raft().silence_max());
        continue;
      }
      leading_ = led.has_value();
      // What clients sent while this one did not lead, and comes late, they have asked another one since.
      for (auto& [number, session] : hearers_) {
        if (session->role == wire::HelloRequest::CLIENT) session->peer->close();
      }
      if (leading_) started_.try_set({});
      role_changed_.notify_all();
      tell_leadership();
      while (raft_->leads_in() == term) {
        auto changed = raft_->changed().wait();
        co_await changed;
        meet_members();
        tell_leadership();
      }
      log_warning(me_.name() + " leads no more");
      leading_ = false;
      close_parts();
      tasks_.spawn(accept());
      continue;
    }
    if (!following) {
      following.emplace(env_.executor);
      following->spawn(reserve_.keep([this](bool) { log_warning(reserve_.words()); }));
    }
    role_changed_.notify_all();
    tell_leadership();
    if (has_others() || !options_.join.empty()) started_.try_set({});
    auto changed = raft_->changed().wait();
    co_await changed;
  }
}

// Its connection has ended. That also happens to a leader that is well: a firewall resets it, or the
// authority of its certificates ends.
Task<void> NameNode::see_whether_lost(raft::MemberId member) {
  if (member != raft_->raft().leader()) co_return;
  if (authority_) (void)co_await follow_authority();  // What does not go is told by keep_authority().
  // Without a handshake the kernel answers, also for a process that is ending.
  const Instant sure_at = env_.clock.now() + (options_.tls ? Duration{} : kProcessEndsWithin);
  while (co_await members_->can_dial(member)) {
    if (env_.clock.now() >= sure_at) co_return;
    co_await sleep_for(env_, kProcessEndsWithin / 10);
  }
  raft_->lost(member);
}

void NameNode::meet_members() {
  auto members = name_node_members(raft_->raft().membership());
  std::erase_if(members, [this](const NameNodeMember& member) { return member.id == me_.id; });
  members_->set_members(members);
}

wire::HelloRequest NameNode::member_hello() const {
  wire::HelloRequest hello;
  hello.set_protocol_version(1);
  hello.set_role(wire::HelloRequest::NAME_NODE);
  hello.set_name(me_.name());
  if (catalogue_) hello.set_cluster_id(catalogue_->cluster_id());
  auto* self = hello.mutable_name_node();
  self->set_member(me_.id);
  self->set_group(me_.group);
  self->set_address(shown_address());
  self->set_machine(env_.processes.self().machine);
  self->set_commands(kCommandLevel);
  return hello;
}

// At least that of the log: a name node that knew less could not follow it.
uint32_t NameNode::level_of(raft::MemberId member) const {
  return std::max(levels_.of(member).value_or(0), catalogue_ ? catalogue_->applied_level() : 0);
}

bool NameNode::all_know(uint32_t commands) const {
  return std::ranges::all_of(raft_->raft().membership(), [&](const raft::Member& member) {
    return member.id == me_.id || level_of(member.id) >= commands;
  });
}

Task<void> NameNode::keep_levels() {
  LogOnce keeping("noting which commands the other name nodes know");
  while (true) {
    auto pause = sleep_for(env_, kLookAtLevelsEvery);
    co_await pause;
    // The log's level goes into the file too: after a start there may be nothing to apply.
    for (const raft::Member& member : raft_->raft().membership()) {
      if (member.id != me_.id && level_of(member.id) > 0) levels_.heard(member.id, level_of(member.id));
    }
    auto keep = levels_.keep(raft_->raft().membership());
    keeping.heard(co_await keep);
  }
}

wire::Leadership NameNode::leadership() const {
  wire::Leadership told;
  if (!raft_) return told;
  const bool leads = leading_ && raft_->is_leader();
  const auto members = name_node_members(raft_->raft().membership());
  for (const NameNodeMember& member : members) {
    if (!member.address.empty()) told.add_name_nodes(member.address);
    // One that leads and is not ready yet says so when it is.
    if (member.id == raft_->raft().leader() && (member.id != me_.id || leads))
      told.set_leader(member.address);
  }
  told.set_term(raft_->term());
  told.set_here(leads);
  return told;
}

void NameNode::tell_leadership() {
  if (hearers_.empty()) return;
  wire::LeadershipRequest now;
  *now.mutable_now() = leadership();
  const Bytes told = now.SerializeAsString();
  if (std::exchange(told_leadership_, told) == told) return;
  for (auto& [number, session] : hearers_) session->peer->notify(wire::LEADERSHIP, told);
}

// Whoever dials while a leader is sought hears of it by the answer.
Task<Status> NameNode::until_somebody_leads() {
  const Instant end = env_.clock.now() + kLeaderWithin;
  while (!leading_ && leadership().leader().empty()) {
    if (env_.clock.now() >= end) co_return std::unexpected(nobody_leads());
    co_await wait_until(env_, {&raft_->changed(), &role_changed_}, end);
  }
  co_return Status{};
}

Error NameNode::nobody_leads() const {
  const auto members = name_node_members(raft_->raft().membership());
  size_t voters = 0, there = 0;
  std::string away, full, forked;
  bool unreached = false;  // A follower says nothing to one that does not lead.
  for (const NameNodeMember& member : members) {
    if (member.role != raft::Role::kVoter) continue;
    ++voters;
    if (raft_->has_forked(member.id)) {
      forked += (forked.empty() ? "" : ", ") + member.name();
      continue;
    }
    const bool here = member.id == me_.id || members_->answers(member.id);
    there += here;
    unreached = unreached || (!here && !members_->reaches(member.id));
    if (!here) away += (away.empty() ? "" : ", ") + member.name();
    // One that cannot store its vote says nothing.
    if (!here && members_->reaches(member.id) && troubles_->is_full(member.name())) full = member.name();
  }
  if (voters < 2) {
    const bool lone = raft::is_voter(raft_->raft().membership(), me_.id);
    return {Code::kUnavailable,
            me_.name() + (lone ? " is starting" : " is being filled by the other name nodes")};
  }
  if (there > voters / 2) {
    const bool spent = raft_->raft().room() == raft::Room::kSpent;
    return {Code::kUnavailable,
            "the name nodes are choosing a leader" +
                (spent ? "; if that lasts, make room on the full disk of " + me_.name() : "")};
  }
  std::string why = forked.empty() ? "" : words_of_fork(me_.name(), forked);
  if (!why.empty() && !unreached) return {Code::kUnavailable, std::move(why)};
  return {Code::kUnavailable,
          fmt::format("no majority of the {} name nodes is there: {} cannot be reached; start {}{}{}", voters,
                      away, away.contains(',') ? fmt::format("{} of them", voters / 2 + 1 - there) : "it",
                      full.empty() ? "" : ", or make room on the full disk of " + full,
                      why.empty() ? "" : "; " + why)};
}

// MOVED to who knows what that means here: nothing was done. Programs of before go on to the next address on
// UNAVAILABLE.
Error NameNode::not_leading(const Session* session) const {
  const Code code = hearers_.contains(session->number) ? Code::kMoved : Code::kUnavailable;
  const wire::Leadership known = leadership();
  return {code, known.leader().empty() ? nobody_leads().message
                                       : me_.name() + " does not lead; ask " + known.leader()};
}

// A stop that nobody notices.
Task<void> NameNode::let_another_lead() {
  if (!leading_ || !has_others()) co_return;
  auto handing_over = raft_->transfer(raft::kNobody);
  if (auto done = co_await handing_over; !done) log_info("stops while it leads: " + done.error().message);
}

// ---- What other name nodes ask ------------------------------------------------------------------

Task<Result<Reply>> NameNode::from_member(raft::MemberId from, uint16_t type, Bytes message) {
  if (!raft_ || from == raft::kNobody) co_return fail(Code::kUnavailable, "not ready yet");
  switch (type) {
    case wire::RAFT: {
      CO_ASSIGN_OR_RETURN(auto told, decode_raft(message));
      if (told.from != from) co_return fail(Code::kDenied, "it speaks for another one");
      members_->heard_from(from);
      const bool had_forked = raft_->has_forked(from);
      raft_->received(std::move(told));
      if (!had_forked && raft_->has_forked(from))
        log_warning(words_of_fork(members_->name_of(from), me_.name()));
      co_return Reply{};
    }
    case wire::FETCH_CATALOGUE: {
      CO_ASSIGN_OR_RETURN(auto request, parse_message<wire::FetchCatalogueRequest>(message));
      auto reading = copies_->piece(from, std::move(request));
      auto piece = co_await reading;
      if (leading_ && !piece && piece.error().code == Code::kNoSpace)
        disk_news_->has_no_room_for_copy(me_.name(), members_->name_of(from));
      co_return piece;
    }
    case wire::READ_HINT: {
      CO_ASSIGN_OR_RETURN(auto request, parse_message<wire::ReadHintRequest>(message));
      auto opening = open_hints();
      CO_RETURN_IF_ERROR(co_await opening);
      auto reading = read_hint(hint_store_.get(), std::move(request));
      co_return co_await reading;
    }
    case wire::CONTACTS: {
      CO_ASSIGN_OR_RETURN(auto request, parse_message<wire::ContactsRequest>(message));
      co_return co_await contacts_->answer(std::move(request));
    }
    case wire::AUTHORITY: {
      wire::AuthorityReply stored;
      if (authority_ && authority_->is_stored()) stored.set_trust_generation(authority_->generation());
      co_return make_reply(stored);
    }
    case wire::NEEDED_HINTS: {
      CO_RETURN_IF_ERROR(co_await raft_->barrier());
      if (!leading_) co_return fail(Code::kUnavailable, me_.name() + " does not lead");
      wire::NeededHintsReply reply;
      reply.set_term(raft_->leads_in());
      reply.set_first_expiring(number(catalogue_->first_hint_lsn(/*sync=*/false, from)));
      reply.set_first_promised(number(catalogue_->first_hint_lsn(/*sync=*/true, from)));
      co_return make_reply(reply);
    }
    case wire::DISK_NEWS: {
      CO_ASSIGN_OR_RETURN(auto news, parse_message<wire::DiskNewsRequest>(message));
      if (!leading_) co_return fail(Code::kUnavailable, me_.name() + " does not lead");
      disk_news_->heard(members_->name_of(from), /*has_others=*/true, news);
      co_return Reply{};
    }
    default:
      co_return fail(Code::kInvalid, "message type " + std::to_string(type) + " is not one among name nodes");
  }
}

Task<Status> NameNode::open_hints() {
  co_await opening_hints_.acquire(1);
  SemaphoreTurn turn(&opening_hints_);
  if (hint_store_) co_return Status{};
  if (catalogue_->cluster_id().empty()) co_return fail(Code::kUnavailable, me_.name() + " is being filled");
  auto opening = HintStore::open(env_, options_.folder + "/hints", catalogue_->cluster_id(),
                                 options_.log_segment_size / 2);
  CO_ASSIGN_OR_RETURN(hint_store_, co_await opening);
  look_for_lost_hints(LogSide::kEnd);
  co_return Status{};
}

// What it kept for a storage server while it led goes when that has it, whoever leads then. While this one
// leads, HintKeeper does it.
Task<void> NameNode::let_go_of_hints() {
  // What it proposed itself is decided once something of another leader's term is applied.
  auto decided = [this] {
    const raft::Raft& raft = raft_->raft();
    return raft.leader() != raft::kNobody && raft.leader() != me_.id &&
           raft.snapshot_at(raft.applied_index()).term == raft.term();
  };
  while (true) {
    auto pause = sleep_for(env_, kLookAtHintsEvery);
    co_await pause;
    const bool lacks_room = raft_->raft().room() != raft::Room::kEnough || fetch_error_ == kNoRoomForCopy;
    if (!leading_ && lacks_room) co_await let_go_of_hints_as_told();
    // Also if it has none: to make their logs takes twenty syncs, for which everybody would wait when it
    // begins to lead.
    if (leading_ || !decided() || !co_await open_hints()) continue;
    for (bool sync : {false, true}) {
      if (!leading_ && decided()) co_await hint_store_->trim(sync, catalogue_->first_hint_lsn(sync, me_.id));
    }
  }
}

// On a full disk its own catalogue stands still, and the hints may be what fills that disk. Whatever it
// proposed is of an earlier term than the leader's, and has not led since if the term is still the same.
Task<void> NameNode::let_go_of_hints_as_told() {
  if ((co_await hints_if_any()).value_or(nullptr) == nullptr) co_return;
  const raft::MemberId leader = raft_->raft().leader();
  if (leader == raft::kNobody || leader == me_.id || raft_->has_forked(leader)) co_return;
  if (hint_store_->trimmable_bytes(false) + hint_store_->trimmable_bytes(true) == 0) co_return;
  const auto answer = co_await members_->ask(leader, wire::NEEDED_HINTS, {}, kLookAtHintsEvery);
  if (!answer) co_return;
  const auto needed = parse_message<wire::NeededHintsReply>(answer->message);
  for (const bool sync : {false, true}) {
    if (!needed || needed->term() != raft_->term()) co_return;
    co_await hint_store_->trim(sync, Lsn{sync ? needed->first_promised() : needed->first_expiring()});
  }
}

// ---- Being filled ------------------------------------------------------------------------------

Task<void> NameNode::fetch_all(raft::MemberId from) {
  auto turn = yield_now(env_);  // The log is in the middle of something.
  co_await turn;
  const std::string path = options_.folder + kIncoming;
  Attempt attempt(env_, &fetches_);
  uint64_t size = 0;
  auto fetching = while_it_leads(
      env_, raft_.get(), from,
      fetch_catalogue(env_, members_.get(), from, path, {.outlasts_breaks = true, .size_outliving = &size}));
  auto fetched = co_await fetching;
  if (!fetched) {
    if (std::exchange(fetch_error_, fetched.error().message) != fetch_error_) {
      log_warning("the catalogue did not come whole, trying on: " + fetched.error().to_string());
    }
    (void)env_.disk.remove(path);
    // It is offered again with the next heartbeat, and each time made anew by who leads.
    auto pause = sleep_for(env_, fetch_again_);
    co_await pause;
    if (fetch_error_ == kNoRoomForCopy) co_await until_copy_fits(env_, options_.folder, size);
    fetch_again_ = std::min(fetch_again_ * 2, kFetchAgainMax);
    raft_->fetch_failed();
    co_return;
  }
  if (!raft_->fetched(*fetched)) {
    (void)env_.disk.remove(path);
    co_return;
  }
  attempt.set_done(true);
  fetch_error_.clear();
  fetch_again_ = kFetchAgainMin;
  log_info(me_.name() + " got the whole catalogue, up to entry " + std::to_string(fetched->index));
  install_ = true;
  ended_.try_set({});
}

// Of a process that was killed while it was being filled: it is offered anew.
void NameNode::forget_incoming() {
  const std::string path = options_.folder + kIncoming;
  if (env_.disk.info(path)) (void)env_.disk.remove(path);
}

// With the log closed; it is begun anew when the new catalogue is opened.
Status NameNode::install_catalogue() {
  install_ = false;
  damage_.reset();
  spare_.reset();
  return mending_.decide_for(options_.folder + kIncoming);
}

}  // namespace understudy
