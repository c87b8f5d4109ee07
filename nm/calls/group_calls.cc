#include "nm/calls/group_calls.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/amounts.h"
#include "common/base/log.h"
#include "common/base/metrics.h"
#include "common/base/path.h"
#include "common/env/env_util.h"
#include "common/env/wait_until.h"
#include "common/wire/peer.h"
#include "nm/calls/stored_authority.h"
#include "nm/calls/trust_calls.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/given_up.h"
#include "nm/core/command_level.h"
#include "nm/core/reachable_address.h"
#include "nm/core/silent_members.h"
#include "nm/raft/member_links.h"
#include "nm/raft/raft_node.h"
#include "nm/servers/told_troubles.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kMembersLookedAtEvery = 100ms;
constexpr Duration kChangeWithin = 5s;
constexpr Duration kGoneAfter = 3s;
constexpr Duration kRollCallWithin = 1s;
constexpr Duration kAwayToldAfter = 10s;  // A restart is not worth a message.
constexpr Duration kSyncTooSlowToLead = 300ms;
constexpr int kTimingsOfSlowDisk = 2;
constexpr uint32_t kAuthorityMax = 64 << 10;
constexpr size_t kNameNodesMax = 7;

int64_t whole_ms(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

bool is_too_slow_to_lead(const raft::Raft& raft, raft::MemberId member,
                         const std::set<raft::MemberId>& there) {
  const auto all = raft.progress();
  const auto is_slow = [&](const auto& one) {
    return one.member.id == member && one.pace.disk_delay() > kSyncTooSlowToLead;
  };
  const auto is_quick = [&](const auto& one) {
    return there.contains(one.member.id) && one.pace.disk_delay() == 0s;
  };
  return std::ranges::any_of(all, is_slow) && 2 * std::ranges::count_if(all, is_quick) > std::ssize(all);
}

// It keeps hints for a half whose partner's disk is gone, or promised ones for a half whose partner is away.
bool may_keep_only_copies(Catalogue& catalogue, raft::MemberId member) {
  return std::ranges::any_of(catalogue.servers(), [&](const auto& one) {
    const Server* partner = catalogue.half(one.second.name).partner;
    const bool gone = partner == nullptr || is_given_up(*partner) ||
                      (!partner->in_sync && !catalogue.contents_known(partner->id));
    return (gone || partner->failed) && catalogue.keeps_hints_for(member, one.first, /*promised=*/!gone);
  });
}

}  // namespace

GroupCalls::GroupCalls(Env& env, GroupFacts facts, Catalogue* catalogue, RaftNode* raft, Proposer* proposer,
                       TrustCalls* trust, ToldTroubles* troubles, SilentMembers* silent, MemberLinks* links,
                       Semaphore* changing_members)
    : env_(env),
      facts_(std::move(facts)),
      catalogue_(catalogue),
      raft_(raft),
      proposer_(proposer),
      trust_(trust),
      troubles_(troubles),
      silent_(silent),
      links_(links),
      leads_since_(env.clock.now()),
      changing_members_(changing_members) {}

std::vector<NameNodeMember> GroupCalls::members() const {
  return name_node_members(raft_->raft().membership());
}

bool GroupCalls::answers(raft::MemberId member) const {
  const auto progress = raft_->raft().progress();
  return std::ranges::any_of(progress, [&](const auto& one) {
    return one.member.id == member && one.answered_at + kGoneAfter > env_.clock.now() &&
           (one.answered_at > leads_since_ || !troubles_->is_away(name_node_member(one.member).name()));
  });
}

Task<std::set<raft::MemberId>> GroupCalls::call_roll() {
  const Instant begun = env_.clock.now();
  while (true) {
    std::set<raft::MemberId> there;
    size_t voters = 0;
    for (const auto& one : raft_->raft().progress()) {
      if (one.member.role != raft::Role::kVoter) continue;
      ++voters;
      if (one.member.id == facts_.self.id || one.answered_at > begun) there.insert(one.member.id);
    }
    if (there.size() == voters || env_.clock.now() >= begun + kRollCallWithin) co_return there;
    auto pause = wait_until(env_, {&raft_->stepped()}, begun + kRollCallWithin);
    co_await pause;
  }
}

// One change at a time; another one under way is waited for.
Task<Status> GroupCalls::settle(raft::Member member) {
  const Instant end = env_.clock.now() + kChangeWithin;
  while (true) {
    auto changing = raft_->change(member);
    auto changed = co_await changing;
    if (changed || changed.error().code != Code::kUnavailable || !raft_->is_leader() ||
        env_.clock.now() >= end)
      co_return changed;
    auto pause = wait_until(env_, {&raft_->stepped()}, end);
    co_await pause;
  }
}

Task<void> GroupCalls::tell(std::string kind, std::string server, std::string text) {
  log_info(text);
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind(std::move(kind));
  event->set_server(std::move(server));
  event->set_text(std::move(text));
  if (auto told = co_await proposer_->propose(std::move(command)); !told)
    log_warning("an event is not noted: " + told.error().to_string());
}

// ---- Joining ------------------------------------------------------------------------------

Task<Result<wire::JoinNameNodesReply>> GroupCalls::join(wire::JoinNameNodesRequest request,
                                                        std::weak_ptr<Peer> peer) {
  if (trust_ && !trust_->admits_name_node(request.token_id(), request.token_secret())) {
    co_return fail(
        Code::kUnauthenticated,
        request.token_id().empty()
            ? "a further name node shows a token: give --join-token FILE, a copy of name-node-token in "
              "the first one's data folder"
            : "that token lets no name node join: it has expired, was revoked, or is a storage server's; "
              "name-node-token in the leader's data folder is fresh");
  }
  // It would pass over fields that it does not know, and come to another catalogue.
  const uint32_t lacks = std::max(std::min(request.commands(), kCommandLevel) + 1, kLevelOfToldJoins);
  if (lacks <= kCommandLevel && proposer_->all_know(lacks))
    co_return fail(Code::kInvalid,
                   "its program is older than that of the other name nodes; upgrade it, and start it again");
  auto there = peer.lock();
  if (!there) co_return fail(Code::kUnavailable, "it has left");
  const Address own = reachable_address(
      facts_.address, request.asked().empty() ? facts_.address : request.asked(), facts_.address);
  const Address address = reachable_address(request.address(), there->address(), own);
  if (host_of(address) == "127.0.1.1" && !is_this_machine(host_of(there->address()))) {
    co_return fail(
        Code::kInvalid,
        "it listens on " + address +
            ", which other machines cannot reach; give --listen an address instead of its host's name");
  }
  there.reset();
  if (address.empty() || address.size() > 300 || address.find(' ') != address.npos)
    co_return fail(Code::kInvalid, "it names no address");
  co_await changing_members_->acquire(1);
  SemaphoreTurn turn(changing_members_);
  // So far nobody had to reach this one.
  auto known = members();
  auto self = std::ranges::find(known, facts_.self.id, &NameNodeMember::id);
  if (self != known.end() && self->address.empty()) {
    self->address = own;
    CO_RETURN_IF_ERROR(co_await settle(raft_member(*self)));
  }
  for (const NameNodeMember& member : members()) {
    if (member.id == facts_.self.id || (member.address != address && member.id != request.instead_of()))
      continue;
    // The one that joins asks again, so one that has lost its disk gets its place when the old one is gone.
    if (member.id != request.instead_of() && answers(member.id)) {
      co_return fail(Code::kUnavailable,
                     fmt::format("{} answers at {}: each name node needs an address of its own",
                                 member.name(), member.address));
    }
    // Its disk may only be not mounted yet.
    if (may_keep_only_copies(*catalogue_, member.id)) {
      co_return fail(Code::kConflict,
                     fmt::format("{0} may have the only copy of acknowledged versions; start it with its own "
                                 "folder, or give them up with NAMENODES --remove {0} --force",
                                 member.name()));
    }
    CO_RETURN_IF_ERROR(co_await take_out(member, true));
  }
  known = members();
  if (known.size() >= kNameNodesMax)
    co_return fail(Code::kConflict,
                   fmt::format("there are {} name nodes, and more do not help", known.size()));
  NameNodeMember member{.id = env_.random.next() | 2,
                        .number = free_number(known),
                        .address = address,
                        .role = raft::Role::kStandby};
  CO_RETURN_IF_ERROR(co_await settle(raft_member(member)));
  wire::JoinNameNodesReply reply;
  reply.set_member(member.id);
  reply.set_number(member.number);
  reply.set_group(facts_.self.group);
  reply.set_cluster_id(catalogue_->cluster_id());
  if (trust_) {
    CO_ASSIGN_OR_RETURN(*reply.mutable_authority(),
                        co_await read_small_file(env_, facts_.folder + "/authority.pem", kAuthorityMax));
  }
  co_await tell(
      "name-node", member.name(),
      fmt::format("{} at {} joins the name nodes, and gets what they have", member.name(), address));
  co_return reply;
}

Result<wire::Done> GroupCalls::still_member(const wire::StillMemberRequest& request,
                                            const PeerIdentity& asker) {
  if (!asker.may_be(PeerIdentity::Role::kNameNode) || request.group() != facts_.self.group)
    return fail(Code::kDenied, "only a name node of this group may ask that");
  if (raft_->term() < request.logged_term())
    return fail(Code::kUnavailable, "this name node led before that one's time");
  // A removal that is not committed may be taken back.
  const raft::Raft& raft = raft_->raft();
  if (raft::find(raft.log().membership_at(raft.commit_index()).second, request.member()) == nullptr)
    return fail(Code::kNotFound, "it was taken out");
  return wire::Done();
}

Task<void> GroupCalls::promote_filled() {
  for (const NameNodeMember& member : members()) {
    if (member.role != raft::Role::kStandby) continue;
    raft::Member voter = raft_member(member);
    voter.role = raft::Role::kVoter;
    // Refused until it has nearly everything.
    auto changing = raft_->change(std::move(voter));
    if (!co_await changing) continue;
    co_await tell("name-node", member.name(), member.name() + " has everything, and votes");
  }
}

void GroupCalls::moved(raft::MemberId member, const Address& address) {
  somebody_came_ = true;
  if (!address.empty()) moved_[member] = address;
}

// Empty: nothing new is known.
Address GroupCalls::address_now(const NameNodeMember& member) const {
  if (member.id == facts_.self.id)
    return is_every_address(host_of(facts_.address)) ? links_->dialled_instead_of(member.address)
                                                     : facts_.address;
  const auto moved = moved_.find(member.id);
  return moved != moved_.end() ? moved->second : links_->found_elsewhere(member.id);
}

// What a name node kept that is none any more is lost: while it counted, sync writes would build on it.
Task<void> GroupCalls::forget_lost_hints() {
  for (uint64_t keeper : catalogue_->hint_keepers()) {
    const auto known = members();
    if (std::ranges::find(known, keeper, &NameNodeMember::id) != known.end()) continue;
    while (true) {
      wire::Command command;
      command.mutable_drop_hints()->set_name_node(keeper);
      auto outcome = co_await proposer_->propose(std::move(command));
      if (!outcome || outcome->count() == 0) break;
    }
  }
}

Task<void> GroupCalls::tell_who_is_away() {
  for (const auto& one : raft_->raft().progress()) {
    if (one.member.role != raft::Role::kVoter) continue;
    const std::string name = name_node_member(one.member).name();
    const bool self = one.member.id == facts_.self.id;
    const Instant now = env_.clock.now();
    const Instant silent_since = silent_->look(one.member.id, one.answered_at, leads_since_, now);
    // It is not told again with each short turn.
    const bool away =
        !self && (troubles_->is_away(name) ? one.answered_at : silent_since) + kAwayToldAfter < now;
    const bool forked = raft_->has_forked(one.member.id);
    const auto told = away_.find(one.member.id);
    if (away && (told == away_.end() || (forked && !told->second))) {
      away_[one.member.id] = forked;
      std::string text = forked ? words_of_fork(name, facts_.self.name())
                                : name + " does not answer the other name nodes; start it again";
      co_await tell("name-node-away", name, std::move(text));
    } else if (!away && (self || one.answered_at > leads_since_)) {
      away_.erase(one.member.id);
      if (troubles_->is_away(name)) co_await tell("name-node-back", name, name + " answers again");
    }
  }
}

// One whose disk runs full gives up the lead, and cannot tell of it any more.
Task<void> GroupCalls::tell_of_disks() {
  for (const auto& one : raft_->raft().progress()) {
    if (one.member.id == facts_.self.id || one.answered_at <= leads_since_) continue;
    const std::string name = name_node_member(one.member).name();
    if (one.low() == troubles_->is_full(name)) continue;
    const std::string kind = one.low() ? "disk-full" : "disk-has-room";
    const std::string text = one.low() ? ": the disk is full; make room" : ": the disk has room";
    co_await tell(kind, name, name + text);
  }
}

// A member learns the log's time from the commands that it gets. One that was started while nothing happens
// would know only its own clock, or the time of a command of long ago.
Task<void> GroupCalls::tell_time() {
  wire::Command nothing;
  nothing.mutable_add_events();
  (void)co_await proposer_->propose(std::move(nothing));
}

Task<void> GroupCalls::time_disk_of(raft::MemberId member) {
  co_await tell_time();
  const uint64_t entry = raft_->raft().log().last_index();
  const auto lacks_it = [&](const auto& one) { return one.member.id == member && one.match < entry; };
  const Instant end = env_.clock.now() + kRollCallWithin;
  while (std::ranges::any_of(raft_->raft().progress(), lacks_it) && env_.clock.now() < end)
    co_await wait_until(env_, {&raft_->stepped()}, end);
}

Task<void> GroupCalls::run() {
  co_await forget_lost_hints();  // Who led before may have ended in the middle of it.
  while (true) {
    auto pause = sleep_for(env_, kMembersLookedAtEvery);
    co_await pause;
    const auto known = members();
    if (known.size() < 2) continue;
    for (NameNodeMember there : known) {
      const Address now = address_now(there);
      if (now.empty() || std::exchange(there.address, now) == now) continue;
      auto changing = settle(raft_member(there));
      (void)co_await changing;
    }
    co_await promote_filled();
    if (std::exchange(somebody_came_, false)) co_await tell_time();
    co_await tell_who_is_away();
    co_await tell_of_disks();
  }
}

// ---- What operators ask for -------------------------------------------------------------------

wire::ListNameNodesReply GroupCalls::list(const wire::ListNameNodesRequest&) {
  wire::ListNameNodesReply reply;
  const Instant now = env_.clock.now();
  reply.set_term(raft_->term());
  reply.set_led_ms(whole_ms(now - leads_since_));
  raft_->look_at_space();
  for (const auto& progress : raft_->raft().progress()) {
    const NameNodeMember member = name_node_member(progress.member);
    const bool self = member.id == facts_.self.id;
    auto* entry = reply.add_name_nodes();
    entry->set_name(member.name());
    entry->set_address(member.address.empty() && self ? facts_.address : member.address);
    entry->set_leader(self);
    entry->set_votes(member.role == raft::Role::kVoter);
    entry->set_log_index(progress.match);
    entry->set_silent_ms(self ? 0
                         : progress.answered_at <= leads_since_ && progress.match == 0
                             ? -1
                             : whole_ms(now - progress.answered_at));
    entry->set_filling(progress.fetching);
    entry->set_applying(progress.applying);
    entry->set_disk_low(progress.low());
    entry->set_promised_hints(catalogue_->promised_hints(member.id));
  }
  return reply;
}

std::string GroupCalls::what_if() const {
  size_t voters = 0, there = 0, with_room = 0;
  for (const auto& progress : raft_->raft().progress()) {
    if (progress.member.role != raft::Role::kVoter) continue;
    ++voters;
    if (progress.member.id == facts_.self.id || !answers(progress.member.id)) continue;
    ++there;
    with_room += progress.room != raft::Room::kSpent;
  }
  const std::string name = facts_.self.name();
  if (voters == 1)
    return "if " + name +
           " dies: this file is read and written for some seconds more, then everybody waits until it is "
           "back";
  if (with_room > voters / 2) return "if " + name + " dies: another name node leads within a second";
  if (there > voters / 2)
    return "if " + name +
           " dies: everybody may have to wait, because the disk of another name node is full; see NAMENODES";
  return "if " + name +
         " dies: everybody waits, because too few of the other name nodes are there; see NAMENODES";
}

void GroupCalls::describe(wire::StatusReply* status) {
  const auto all = list({});
  for (const auto& entry : all.name_nodes()) {
    auto* node = entry.leader() ? status->mutable_name_nodes(0) : status->add_name_nodes();
    node->set_name(entry.name());
    node->set_votes(entry.votes());
    node->set_silent_ms(entry.silent_ms());
    node->set_disk_low(entry.disk_low());
    if (entry.leader()) continue;
    node->set_id(std::strtoull(entry.name().c_str() + 2, nullptr, 10));
    node->set_address(entry.address());
    node->set_raft_index(entry.log_index());
  }
}

void GroupCalls::write_metrics(MetricsPage* page) const {
  page->gauge("name_node_up", "1: it leads, or answers the one that does.");
  for (const NameNodeMember& member : members())
    page->value({{"name_node", member.name()}}, uint64_t{member.id == facts_.self.id || answers(member.id)});
}

// A change of the members counts at once, and without a majority of those that stay nothing can take it back.
Task<Status> GroupCalls::check_majority_without(NameNodeMember leaving) {
  const auto there = co_await call_roll();
  size_t stay = 0, answer = 0;
  std::string away;
  for (const NameNodeMember& member : members()) {
    if (member.role != raft::Role::kVoter || member.id == leaving.id) continue;
    ++stay;
    answer += there.contains(member.id);
    if (!there.contains(member.id)) away = member.name();
  }
  if (answer > stay / 2) co_return Status{};
  co_return fail(
      Code::kConflict,
      fmt::format(
          "without {} no majority would be there, because {} is away: start that one, or take it out first",
          leaving.name(), away));
}

Task<Status> GroupCalls::take_out(NameNodeMember member, bool force) {
  const uint64_t promised = catalogue_->promised_hints(member.id);
  if (promised > 0 && !force) {
    co_return fail(Code::kConflict, fmt::format("{} keeps {} acknowledged versions for a storage server that "
                                                "is away: start that server first, or "
                                                "add --force and lose them if its partner is lost too",
                                                member.name(), promised));
  }
  if (!force && may_keep_only_copies(*catalogue_, member.id)) {
    co_return fail(Code::kConflict, member.name() +
                                        " may have the only copy of versions whose disk was given up: start "
                                        "the other half of that pair first, or add --force and lose them");
  }
  const Instant end = env_.clock.now() + kChangeWithin;
  while (true) {
    auto removing = raft_->remove(member.id);
    auto removed = co_await removing;
    if (!removed && removed.error().code == Code::kUnavailable && raft_->is_leader() &&
        env_.clock.now() < end) {
      auto pause = wait_until(env_, {&raft_->stepped()}, end);
      co_await pause;
      continue;
    }
    if (removed) co_await forget_lost_hints();
    const std::string hints =
        promised == 0 ? "" : "; its second copy of " + counted(promised, "sync write") + " is given up";
    if (removed)
      co_await tell("name-node", member.name(), member.name() + " is no name node any more" + hints);
    co_return removed;
  }
}

// A name node that has missed a new authority does not come back by itself.
Task<Result<wire::RotateAuthorityReply>> GroupCalls::rotate_authority(wire::RotateAuthorityRequest request,
                                                                      std::string user) {
  if (trust_ == nullptr) co_return without_certificates();
  const bool repeated = catalogue_->first_answer(from_wire(request.request()), user).has_value();
  if (request.finish() && !request.force() && !repeated) {
    for (const NameNodeMember& member : members()) {
      if (catalogue_->promised_hints(member.id) == 0 && !may_keep_only_copies(*catalogue_, member.id))
        continue;
      if (member.id == facts_.self.id || (co_await call_roll()).contains(member.id)) continue;
      co_return fail(Code::kConflict, member.name() +
                                          " is away, and keeps acknowledged versions for a storage server; "
                                          "start it, or give --force at the risk of locking it out");
    }
    if (trust_->replacing())
      CO_RETURN_IF_ERROR(co_await check_authority_is_stored(env_, links_, members(), trust_->generation()));
  }
  std::string warning;
  for (const NameNodeMember& member : members()) {
    if (request.finish() && member.id != facts_.self.id && !links_->answers(member.id))
      warning += "; " + member.name() +
                 " is away, and needs the leader's authority.pem and ca.pem if it has missed both steps";
  }
  CO_ASSIGN_OR_RETURN(auto reply, co_await trust_->rotate(std::move(request), std::move(user)));
  reply.mutable_text()->append(warning);
  co_return reply;
}

Task<Result<wire::ChangeNameNodesReply>> GroupCalls::change(wire::ChangeNameNodesRequest request,
                                                            Progress progress) {
  const std::string& name = request.remove().empty() ? request.lead() : request.remove();
  std::optional<SemaphoreTurn> turn;
  if (!request.remove().empty()) {
    TaskGroup telling(env_.executor);
    telling.spawn(Progress::all_the_time(env_, std::move(progress)));
    co_await changing_members_->acquire(1);
    turn.emplace(changing_members_);
  }
  const auto known = members();
  auto member = std::ranges::find(known, name, [](const NameNodeMember& one) { return one.name(); });
  if (member == known.end()) {
    // A repeat, whose first answer was lost with the leader.
    wire::ChangeNameNodesReply done;
    done.set_text(name + " is no name node");
    if (request.remove().empty())
      co_return fail(Code::kNotFound, printable(name) + ": no such name node; NAMENODES lists them");
    co_return done;
  }
  const NameNodeMember& wanted = *member;
  wire::ChangeNameNodesReply reply;
  if (!request.remove().empty()) {
    if (wanted.id == facts_.self.id) {
      co_return fail(Code::kConflict,
                     known.size() == 1 ? name + " is the only name node"
                                       : name + " leads; let another one lead first: NAMENODES --lead NAME");
    }
    CO_RETURN_IF_ERROR(co_await check_majority_without(wanted));
    CO_RETURN_IF_ERROR(co_await take_out(wanted, request.force()));
    reply.set_text(name + " is no name node any more; its process ends, and its folder can go");
    co_return reply;
  }
  reply.set_text(name + " leads");
  if (wanted.id == facts_.self.id) {
    CO_RETURN_IF_ERROR(co_await raft_->transfer(wanted.id, /*chosen=*/true));
    co_return reply;
  }
  if (raft_->has_forked(wanted.id)) co_return fail(Code::kConflict, words_of_fork(name, facts_.self.name()));
  // No name is changed while a hand-over is tried. STALE_EPOCH: nothing happened, and the client asks again.
  const auto there = co_await call_roll();
  if (wanted.role == raft::Role::kVoter && !there.contains(wanted.id))
    co_return fail(Code::kStaleEpoch, name + " does not answer, so it cannot lead; start it");
  const auto all = raft_->raft().progress();
  auto is_low = [&](raft::MemberId id) {
    return std::ranges::any_of(all, [id](const auto& one) { return one.member.id == id && one.low(); });
  };
  if (is_low(wanted.id) && !is_low(facts_.self.id))
    co_return fail(Code::kNoSpace,
                   name + ": its disk is full, so it would pass the lead on at once; make room");
  // What is known of its disk may be one stall.
  for (int timings = 0; is_too_slow_to_lead(raft_->raft(), wanted.id, there); ++timings) {
    if (timings == kTimingsOfSlowDisk)
      co_return fail(Code::kConflict, name + ": its disk is so slow that it would pass the lead on at once");
    co_await time_disk_of(wanted.id);
  }
  auto handing_over = raft_->transfer(wanted.id, /*chosen=*/true);
  const Status handed = co_await handing_over;
  const auto is_applying = [&](const auto& one) { return one.member.id == wanted.id && one.applying; };
  if (!handed && std::ranges::any_of(raft_->raft().progress(), is_applying))
    co_return fail(Code::kConflict, name + ": its catalogue is still catching up; try again later");
  CO_RETURN_IF_ERROR(handed);
  co_return reply;
}

}  // namespace understudy
