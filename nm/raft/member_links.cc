#include "nm/raft/member_links.h"

#include <algorithm>
#include <set>

#include "common/base/log.h"
#include "common/base/path.h"
#include "common/wire/call.h"
#include "nm/core/reachable_address.h"
#include "nm/raft/raft_wire.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kMemberDialTimeout = 3s;  // Two round trips, also by satellite.
constexpr Duration kDialAgainMin = 10ms;
constexpr Duration kDialAgainMax = 250ms;
constexpr Duration kDialRefusedMax = 2s;   // Each refusal is a line in the other one's log.
constexpr Duration kSilentAfter = 1500ms;  // Without a leader everybody speaks more often.
// The kernel of a process that hangs keeps its connection, and all that is sent to it would pile up here.
constexpr uint32_t kUnansweredMax = 10'000;

}  // namespace

struct MemberLinks::Link {
  Link(Env& env, NameNodeMember member) : member(std::move(member)), tasks(env.executor) {}
  NameNodeMember member;
  std::shared_ptr<Peer> peer;
  Address dialled;
  bool met_another = false;  // Since it was last found.
  std::string refusal;       // The last one that was logged.
  bool probed = false;       // replace_if_paused() runs.
  TaskGroup tasks;
};

MemberLinks::MemberLinks(Env& env, std::function<wire::HelloRequest()> hello, Heard heard, GivenUp given_up)
    : env_(env), hello_(std::move(hello)), heard_(std::move(heard)), given_up_(std::move(given_up)) {}

MemberLinks::~MemberLinks() {
  for (auto& [id, link] : links_) link->tasks.cancel();
}

void MemberLinks::set_members(const std::vector<NameNodeMember>& others) {
  std::erase_if(links_, [&others](const auto& known) {
    auto now = std::ranges::find(others, known.first, &NameNodeMember::id);
    const bool same = now != others.end() && now->address == known.second->member.address;
    if (!same) known.second->tasks.cancel();
    return !same;
  });
  for (const NameNodeMember& member : others) {
    if (member.address.empty() || links_.contains(member.id)) continue;
    auto link = links_[member.id] = std::make_shared<Link>(env_, member);
    link->tasks.spawn(keep(link));
  }
}

void MemberLinks::look_also_at(std::vector<Address> addresses, std::function<bool()> is_lost) {
  also_at_ = std::move(addresses);
  is_lost_ = std::move(is_lost);
}

std::vector<Address> MemberLinks::addresses_of(const NameNodeMember& member) const {
  std::vector<Address> all{member.address};
  auto add = [&all](const Address& address) {
    if (!address.empty() && std::ranges::find(all, address) == all.end()) all.push_back(address);
  };
  if (const auto came = arrived_.find(member.id); came != arrived_.end()) add(came->second.at);
  if (reaches(member.id)) return all;
  if (const auto heard = heard_of_.find(member.id); heard != heard_of_.end()) add(heard->second);
  if (is_lost_ && is_lost_()) std::ranges::for_each(also_at_, add);
  return all;
}

Task<void> MemberLinks::keep(std::shared_ptr<Link> link) {
  Duration again = kDialAgainMin;
  std::set<Address> answered;
  for (size_t next = 0;;) {
    const std::vector<Address> addresses = addresses_of(link->member);
    if (next >= addresses.size()) next = 0;
    link->dialled = addresses[next++];
    auto connecting = env_.net.connect(link->dialled, kMemberDialTimeout);
    auto connection = co_await connecting;
    if (!connection) answered.erase(link->dialled);
    if (!connection && connection.error().code == Code::kUnauthenticated)
      distrust(link.get(), connection.error());
    // It may only have been down when its own address was tried, so that gets another try first.
    if (connection && link->dialled != link->member.address && answered.insert(link->dialled).second) {
      next = 0;
      continue;
    }
    if (connection && (*connection)->identity().may_be(PeerIdentity::Role::kNameNode)) {
      auto peer = std::make_shared<Peer>(env_, *std::move(connection), static_cast<PeerHandler*>(this),
                                         PeerOptions{.limits = kMemberFrameLimits, .observer = observer_});
      TaskGroup greeting(env_.executor);
      greeting.spawn(greet(link, peer));
      co_await peer->run();
      if (link->peer) {
        again = kDialAgainMin;
        next = 0;
        answered.clear();
      }
      link->peer.reset();
      co_await peer->join_handlers();
    }
    auto pause = sleep_for(env_, again);
    co_await pause;
    again = std::min(again * 2, link->met_another ? kDialRefusedMax : kDialAgainMax);
  }
}

Task<void> MemberLinks::replace_if_paused(std::shared_ptr<Link> link) {
  for (const auto old = link->peer; old->backs_off();) {
    const bool is_whole = (co_await env_.net.connect(link->dialled, kMemberDialTimeout)).has_value();
    if (is_whole && old->backs_off()) old->close();
    if (!is_whole) co_await sleep_for(env_, kDialAgainMax);
  }
  link->probed = false;
}

void MemberLinks::distrust(Link* link, const Error& why) {
  link->met_another = true;
  if (link->dialled != link->member.address || std::exchange(link->refusal, why.message) == why.message)
    return;
  log_warning(link->member.name() + " at " + why.message +
              "; if that one or this one has missed a ROTATEAUTHORITY, start it with the leader's "
              "authority.pem and ca.pem");
}

Task<void> MemberLinks::greet(std::shared_ptr<Link> link, std::shared_ptr<Peer> peer) {
  wire::HelloRequest hello = hello_();
  hello.mutable_name_node()->set_to(link->member.id);
  hello.mutable_name_node()->set_dialled(link->dialled);
  auto greeted = co_await call<wire::HelloReply>(peer.get(), wire::HELLO, hello, kMemberDialTimeout);
  // An older program takes a greeting that is meant for another one.
  if (greeted && greeted->name() != link->member.name())
    greeted = fail(Code::kUnavailable, printable(greeted->name()) + " answers there");
  if (greeted) {
    for (const auto& seen : greeted->sightings()) {
      if (links_.contains(seen.member())) heard_of_[seen.member()] = seen.address();
    }
    link->peer = peer;
    link->refusal.clear();
    link->met_another = false;
    co_return;
  }
  link->met_another |= greeted.error().message.ends_with(" answers there");
  const bool counts = link->dialled == link->member.address || greeted.error().code == Code::kStaleEpoch;
  if (counts && std::exchange(link->refusal, greeted.error().message) != link->refusal) {
    log_info(link->member.name() + " at " + link->dialled + ": " + greeted.error().to_string());
    if (greeted.error().code == Code::kStaleEpoch) given_up_(greeted.error().message);
  }
  peer->close();
}

void MemberLinks::arrived(raft::MemberId member, Arrival arrival) {
  const auto before = std::exchange(arrived_[member], arrival).peer.lock();
  if (before && before != arrival.peer.lock()) before->close();
}

void MemberLinks::tell_sightings(wire::HelloReply* reply) const {
  for (const auto& [member, arrival] : arrived_) {
    if (arrival.at.empty() || !links_.contains(member)) continue;
    wire::Sighting* seen = reply->add_sightings();
    seen->set_member(member);
    seen->set_address(arrival.at);
  }
}

Address MemberLinks::found_elsewhere(raft::MemberId member) const {
  const auto link = links_.find(member);
  const auto came = arrived_.find(member);
  if (link == links_.end() || came == arrived_.end() || !link->second->peer) return "";
  return link->second->dialled == link->second->member.address ? "" : came->second.at;
}

Address MemberLinks::dialled_instead_of(const Address& address) const {
  Address found;
  for (const auto& [member, arrival] : arrived_) {
    if (!answers(member)) continue;
    if (arrival.dialled == address || arrival.dialled.empty()) return "";
    if (!is_this_machine(host_of(arrival.dialled))) found = arrival.dialled;
  }
  return found;
}

std::shared_ptr<Peer> MemberLinks::peer(raft::MemberId member) const {
  if (auto link = links_.find(member);
      link != links_.end() && link->second->peer && !link->second->peer->closed())
    return link->second->peer;
  auto arrived = arrived_.find(member);
  auto peer = arrived == arrived_.end() ? nullptr : arrived->second.peer.lock();
  return peer && !peer->closed() ? peer : nullptr;
}

bool MemberLinks::answers(raft::MemberId member) const {
  auto heard = heard_at_.find(member);
  return reaches(member) && heard != heard_at_.end() && env_.clock.now() < heard->second + kSilentAfter;
}

std::string MemberLinks::name_of(raft::MemberId member) const {
  auto link = links_.find(member);
  return link == links_.end() ? "" : link->second->member.name();
}

raft::MemberId MemberLinks::named(const std::string& name) const {
  auto link = std::ranges::find(links_, name, [](const auto& one) { return one.second->member.name(); });
  return link == links_.end() ? raft::kNobody : link->first;
}

Task<bool> MemberLinks::can_dial(raft::MemberId member) {
  auto link = links_.find(member);
  if (link == links_.end()) co_return false;
  co_return (co_await env_.net.connect(link->second->member.address, kSilentAfter)).has_value();
}

Task<Result<Reply>> MemberLinks::handle(Peer* peer, uint16_t type, Bytes message, Bytes) {
  for (const auto& [id, link] : links_) {
    if (link->peer.get() == peer) return heard_(id, type, std::move(message));
  }
  return heard_(raft::kNobody, type, std::move(message));
}

void MemberLinks::send(const raft::Message& message) {
  const auto to = peer(message.to);
  if (!to) return;
  if (const auto at = links_.find(message.to); at != links_.end() && at->second->peer == to) {
    const auto& link = at->second;
    // Asking the kernel costs a call, and under load answers come all the time.
    if (!link->probed && !answers(message.to) && to->backs_off()) {
      link->probed = true;
      link->tasks.spawn(replace_if_paused(link));
    }
  }
  if (++unanswered_[message.to] <= kUnansweredMax) return to->notify(wire::RAFT, encode_raft(message));
  unanswered_.erase(message.to);
  to->close();
}

Task<Result<Reply>> MemberLinks::ask(raft::MemberId to, uint16_t type, Bytes message, Duration timeout) {
  auto other = peer(to);
  if (!other) co_return fail(Code::kUnavailable, "that name node is not in reach");
  auto asking = other->call(type, std::move(message), {}, timeout);
  co_return co_await asking;
}

}  // namespace understudy
