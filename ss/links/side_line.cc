#include "ss/links/side_line.h"

#include <algorithm>

#include "common/env/env_util.h"
#include "common/wire/call.h"

namespace understudy {
namespace {

constexpr Duration kSideStepWithin = std::chrono::seconds(5);
constexpr Duration kSideAgainMin = std::chrono::milliseconds(100);
constexpr Duration kSideAgainMax = std::chrono::seconds(10);

}  // namespace

SideLine::SideLine(Env& env, Address name_node, wire::HelloRequest hello, wire::SideHeartbeatRequest first,
                   Calls calls)
    : env_(env),
      name_node_(std::move(name_node)),
      hello_(std::move(hello)),
      first_(std::move(first)),
      calls_(calls),
      tasks_(env.executor) {
  first_.set_for_calls(calls_.beside != nullptr);
  tasks_.spawn(keep());
}

Task<void> SideLine::keep() {
  for (Duration again = kSideAgainMin;; again = std::min(again * 2, kSideAgainMax)) {
    auto connection = co_await env_.net.connect(name_node_, kSideStepWithin);
    if (connection && (*connection)->identity().may_be(PeerIdentity::Role::kNameNode)) {
      auto peer = std::make_shared<Peer>(env_, *std::move(connection), calls_.handler, calls_.options);
      TaskGroup greeting(env_.executor);
      greeting.spawn(greet(peer));
      const Instant began = env_.clock.now();
      co_await peer->run();
      if (env_.clock.now() > began + kSideAgainMax) again = kSideAgainMin;
      peer_.reset();
    }
    co_await sleep_for(env_, again);
  }
}

// The name node counts a connection among its clients' until a server has used it.
Task<void> SideLine::greet(std::shared_ptr<Peer> peer) {
  if (!co_await call<wire::HelloReply>(peer.get(), wire::HELLO, hello_, kSideStepWithin))
    co_return peer->close();
  peer_ = peer;
  const auto taken = co_await beat(first_, kSideStepWithin);
  if (taken && calls_.beside != nullptr) calls_.beside->set_side(peer);
}

Task<Result<wire::SideHeartbeatReply>> SideLine::beat(wire::SideHeartbeatRequest request, Duration timeout) {
  const std::shared_ptr<Peer> peer = peer_;
  if (!peer) co_return fail(Code::kUnavailable, "no second connection to " + name_node_);
  auto reply = co_await call<wire::SideHeartbeatReply>(peer.get(), wire::SIDE_HEARTBEAT, request, timeout);
  if (!reply) peer->close();
  co_return reply;
}

}  // namespace understudy
