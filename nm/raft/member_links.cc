#include "nm/raft/member_links.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/wire/call.h"
#include "nm/raft/raft_wire.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kMemberDialTimeout = 3s;  // Two round trips, also by satellite.
constexpr Duration kDialAgainMin = 10ms;
constexpr Duration kDialAgainMax = 250ms;
constexpr Duration kSilentAfter = 1500ms;  // Without a leader everybody speaks more often.

}  // namespace

struct MemberLinks::Link {
  Link(Env& env, NameNodeMember member) : member(std::move(member)), tasks(env.executor) {}
  NameNodeMember member;
  std::shared_ptr<Peer> peer;
  std::string refusal;  // The last one that was logged.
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

Task<void> MemberLinks::keep(std::shared_ptr<Link> link) {
  Duration again = kDialAgainMin;
  while (true) {
    auto connecting = env_.net.connect(link->member.address, kMemberDialTimeout);
    auto connection = co_await connecting;
    if (connection && (*connection)->identity().may_be(PeerIdentity::Role::kNameNode)) {
      auto peer = std::make_shared<Peer>(env_, *std::move(connection), static_cast<PeerHandler*>(this),
                                         PeerOptions{.limits = kMemberFrameLimits, .observer = observer_});
      TaskGroup greeting(env_.executor);
      greeting.spawn(greet(link, peer));
      co_await peer->run();
      if (link->peer) again = kDialAgainMin;
      link->peer.reset();
      co_await peer->join_handlers();
    }
    auto pause = sleep_for(env_, again);
    co_await pause;
    again = std::min(again * 2, kDialAgainMax);
  }
}

Task<void> MemberLinks::greet(std::shared_ptr<Link> link, std::shared_ptr<Peer> peer) {
  wire::HelloRequest hello = hello_();
  hello.mutable_name_node()->set_to(link->member.id);
  auto greeted = co_await call<wire::HelloReply>(peer.get(), wire::HELLO, hello, kMemberDialTimeout);
  if (greeted) {
    link->peer = peer;
    link->refusal.clear();
    co_return;
  }
  if (std::exchange(link->refusal, greeted.error().message) != link->refusal) {
    log_info(link->member.name() + " at " + link->member.address + ": " + greeted.error().to_string());
    if (greeted.error().code == Code::kStaleEpoch) given_up_(greeted.error().message);
  }
  peer->close();
}

void MemberLinks::arrived(raft::MemberId member, std::weak_ptr<Peer> peer) {
  const auto before = std::exchange(arrived_[member], peer).lock();
  if (before && before != peer.lock()) before->close();
}

std::shared_ptr<Peer> MemberLinks::peer(raft::MemberId member) const {
  if (auto link = links_.find(member);
      link != links_.end() && link->second->peer && !link->second->peer->closed())
    return link->second->peer;
  auto arrived = arrived_.find(member);
  auto peer = arrived == arrived_.end() ? nullptr : arrived->second.lock();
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
  if (auto to = peer(message.to)) to->notify(wire::RAFT, encode_raft(message));
}

Task<Result<Reply>> MemberLinks::ask(raft::MemberId to, uint16_t type, Bytes message, Duration timeout) {
  auto other = peer(to);
  if (!other) co_return fail(Code::kUnavailable, "that name node is not in reach");
  auto asking = other->call(type, std::move(message), {}, timeout);
  co_return co_await asking;
}

}  // namespace understudy
