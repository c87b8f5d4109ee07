#include "ss/links/direct_link.h"

#include "common/base/log.h"
#include "common/base/path.h"
#include "common/wire/moves.pb.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kPartnerTimeout = 1s;
constexpr Duration kPartnerAgainAfter = 1s;
// Something is asked, and for so long nothing at all comes: it hangs, or nothing passes any more.
constexpr Duration kSilence = 3s;
constexpr Duration kAgainAfterSilence = 5s;
constexpr Duration kDialPauseMax = 16s;
constexpr Duration kLookEvery = 500ms;

}  // namespace

// Counts one call while it waits.
class DirectLink::Asking {
 public:
  explicit Asking(DirectLink* link) : link_(link) {
    if (link_->asked_++ == 0) link_->heard_ = link_->state_->env.clock.now();
  }
  Asking(const Asking&) = delete;
  Asking& operator=(const Asking&) = delete;
  ~Asking() { --link_->asked_; }

 private:
  DirectLink* link_;
};

Task<Result<Reply>> DirectLink::ask(wire::Endpoint other, wire::MessageType type, Bytes message, Duration timeout, Bytes body) {
  CO_ASSIGN_OR_RETURN(auto peer, co_await connected(std::move(other)));
  Asking asking(this);
  const Instant end = state_->env.clock.now() + timeout;
  uint16_t sent = type;
  if (lent_) {
    wire::FetchLentRequest lent;
    lent.set_move(lent_->move);
    lent.set_epoch(lent_->epoch);
    lent.set_server(state_->options.name);
    lent.set_type(type);
    lent.set_request(std::move(message));
    message = lent.SerializeAsString();
    sent = wire::FETCH_LENT;
  }
  const uint64_t received = peer->received_bytes();  // watch() may not have seen yet what comes after it.
  auto answer = peer->call(sent, std::move(message), std::move(body), timeout);
  auto reply = co_await answer;
  const Instant now = state_->env.clock.now();
  const bool timed_out = !reply && reply.error().code == Code::kUnavailable && now >= end;
  if (!timed_out) {
    heard_ = now;
  } else if (now - heard_ >= timeout && peer->received_bytes() == received) {
    give_up(peer.get());
  }
  co_return reply;
}

Task<Result<wire::FetchReply>> DirectLink::fetch(wire::Endpoint other, wire::FetchRequest request, Duration timeout) {
  if (request.bytes_max() == 0 || request.bytes_max() > fetch_.bytes) request.set_bytes_max(fetch_.bytes);
  const Instant asked = state_->env.clock.now();
  auto fetched = co_await call<wire::FetchReply>(std::move(other), wire::FETCH, std::move(request), timeout);
  const uint64_t size = fetched ? fetched->ByteSizeLong() : fetch_.bytes;
  fetch_.carried(size, state_->env.clock.now() - asked, fetched && size > fetch_.bytes / 2);
  co_return fetched;
}

void DirectLink::open_side(const wire::Endpoint& other) {
  if (connects_side_ || !peer_ || peer_->closed() || !peer_->is_busy() || peer_->has_side()) return;
  if (!side_) side_ = std::make_unique<DirectLink>(state_);
  connects_side_ = true;
  tasks_.spawn(connect_side(other));
}

Task<void> DirectLink::connect_side(wire::Endpoint other) {
  const auto side = co_await side_->connected(std::move(other));
  connects_side_ = false;
  if (side) peer_->set_side(*side);
}

void DirectLink::dial_while_silent(const wire::Endpoint& other) {
  if (is_silent(other) && !std::exchange(dials_again_, true)) tasks_.spawn(dial_again(other));
}

Task<void> DirectLink::dial_again(wire::Endpoint other) {
  for (Duration pause = kPartnerAgainAfter; is_silent(other); pause = std::min(2 * pause, kDialPauseMax)) {
    co_await sleep_for(state_->env, pause);
    if (is_silent(other)) static_cast<void>(co_await connected(other));
  }
  dials_again_ = false;
}

void DirectLink::hang_up() {
  ++hang_ups_;
  if (peer_) peer_->close();
}

void DirectLink::give_up(const Peer* peer) {
  if (peer != peer_.get() || peer_->closed()) return;
  why_ = "nothing is heard from the server at " + address_;
  log_warning(why_);
  silent_ = true;
  not_before_ = state_->env.clock.now() + kAgainAfterSilence;
  hang_up();
}

Task<void> DirectLink::run(std::shared_ptr<Peer> peer) { co_await peer->run(); }

Task<void> DirectLink::watch(std::shared_ptr<Peer> peer) {
  while (!peer->closed()) {
    const Instant looked = state_->env.clock.now();
    const uint64_t received = peer->received_bytes();
    auto pause = sleep_for(state_->env, kLookEvery);
    co_await pause;
    // Bytes, but no answer: a long one is coming, or the other end tells that a long call is.
    if (heard_ <= looked && peer->received_bytes() != received) {
      heard_ = state_->env.clock.now();
      peer->renew_calls();
    }
    if (asked_ > 0 && state_->env.clock.now() - heard_ >= kSilence) give_up(peer.get());
  }
}

Task<Result<std::shared_ptr<Peer>>> DirectLink::connected(wire::Endpoint other) {
  struct Turn {
    Semaphore* semaphore;
    ~Turn() { semaphore->release(1); }
  };
  if (peer_ && !peer_->closed() && address_ == other.address()) co_return peer_;
  co_await connecting_.acquire(1);
  Turn turn{&connecting_};
  if (peer_ && !peer_->closed() && address_ == other.address()) co_return peer_;
  if (address_ == other.address() && state_->env.clock.now() < not_before_) co_return fail(Code::kUnavailable, why_);
  const Address address = other.address();
  const std::string name = other.server();
  const Instant began = state_->env.clock.now();
  auto connected = co_await connect(std::move(other));
  const bool was_silent = silent_ && address_ == address;
  address_ = address;
  silent_ = !connected && state_->env.clock.now() - began >= kPartnerTimeout / 2;
  if (!connected) {
    why_ = state_->options.name + " cannot reach " + name + " at " + address + ": " + connected.error().message;
    if (!was_silent || !silent_) log_warning(why_);
    not_before_ = state_->env.clock.now() + kPartnerAgainAfter;
    co_return fail(Code::kUnavailable, why_);
  }
  log_info("connected to " + name + " at " + address);
  co_return peer_;
}

Task<Status> DirectLink::connect(wire::Endpoint other) {
  if (peer_) peer_->close();
  if (other.address().empty()) co_return fail(Code::kUnavailable, "its address is not known");
  CO_ASSIGN_OR_RETURN(auto connection, co_await state_->env.net.connect(other.address(), kPartnerTimeout));
  const PeerIdentity& identity = connection->identity();
  if (!identity.may_be(PeerIdentity::Role::kStorageServer, other.server()) || !identity.has_one_of(other.keys())) {
    co_return fail(Code::kUnavailable, "another server answers there");
  }
  auto peer = std::make_shared<Peer>(state_->env, std::move(connection), nullptr, PeerOptions{.observer = state_->observer, .compresses = state_->options.compress != false});
  tasks_.spawn(run(peer));
  wire::HelloRequest hello;
  hello.set_protocol_version(kProtocolVersion);
  hello.set_role(lent_ ? wire::HelloRequest::CLIENT : wire::HelloRequest::STORAGE_SERVER);
  hello.set_name(state_->options.name);
  hello.set_cluster_id(state_->cluster_id);
  auto greeted = co_await understudy::call<wire::HelloReply>(peer.get(), wire::HELLO, hello, kPartnerTimeout);
  if (!greeted) {
    peer->close();
    co_return std::unexpected(greeted.error());
  }
  if (greeted->name() != other.server()) {
    peer->close();
    co_return fail(Code::kUnavailable, printable(greeted->name()) + " answers there");
  }
  tasks_.spawn(watch(peer));
  peer_ = std::move(peer);
  co_return Status{};
}

Status check_partner(const ServerState& state, const Peer& peer, const std::string& name) {
  if (state.partner.empty() || name != state.partner) {
    return fail(Code::kDenied, printable(name) + " is not the other half of this server's pair");
  }
  const PeerIdentity& identity = peer.identity();
  if (!identity.may_be(PeerIdentity::Role::kStorageServer, name) || !identity.has_one_of(state.partner_keys)) {
    return fail(Code::kDenied, printable(name) + " has not proven to be that server");
  }
  return {};
}

}  // namespace understudy
