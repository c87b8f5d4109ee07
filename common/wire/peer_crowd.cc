#include "common/wire/peer_crowd.h"

#include <algorithm>
#include <vector>

#include "common/base/log.h"
#include "common/env/wait_until.h"
#include "common/wire/peer.h"

namespace understudy {
namespace {

constexpr Duration kLookEvery = std::chrono::milliseconds(500);
// What is beyond it is kept for one answer of each further connection.
constexpr uint64_t kAnswersShared = PeerCrowd::kAnswersMax / 2;
constexpr size_t kPlacesOfServers = 64;
constexpr uint64_t kShareMin = 1 << 20;
constexpr uint64_t kForShortRequests = 16 << 20;

}  // namespace

PeerCrowd::PeerCrowd(Env& env, size_t peers_max) : env_(env), peers_max_(peers_max), released_(env.executor), answers_released_(env.executor) {}

PeerCrowd::~PeerCrowd() {
  if (timer_) env_.clock.cancel(*timer_);
}

Status PeerCrowd::admit_client() const {
  const size_t clients_max = peers_max_ - std::min(kPlacesOfServers, peers_max_ / 8);
  if (peers_.size() <= clients_max) return {};
  return fail(Code::kUnavailable, "the server has " + std::to_string(clients_max) +
                                      " connections, and " + std::string(kTakesNoMoreClients));
}

bool PeerCrowd::logs_refusal() {
  if (admit_client()) return true;
  if (env_.clock.now() < quiet_until_) return false;
  quiet_until_ = env_.clock.now() + std::chrono::minutes(1);
  return true;
}

void PeerCrowd::left(Peer* peer) { peers_.erase(peer); }

void PeerCrowd::close_all() {
  std::vector<Peer*> peers(peers_.begin(), peers_.end());
  std::ranges::sort(peers, {}, &Peer::address);  // The simulator repeats itself.
  for (Peer* peer : peers) peer->close();
}

size_t PeerCrowd::unanswered() const {
  size_t count = 0;
  for (const Peer* peer : peers_) {
    if (!peer->closed()) count += peer->handled_requests() + (peer->answers_wait() ? 1 : 0);
  }
  return count;
}

void PeerCrowd::release(uint64_t bytes) {
  CHECK(bytes <= bytes_);
  bool was_full = full();
  bytes_ -= bytes;
  if (takes_no_more_ || (was_full && !full())) released_.notify_all();
}

void PeerCrowd::release_answers(uint64_t bytes) {
  CHECK(bytes <= answer_bytes_);
  const bool took = takes_answers();
  answer_bytes_ -= bytes;
  if (!took && takes_answers()) answers_released_.notify_all();
}

uint64_t PeerCrowd::share_of_answers() const {
  return std::max(kShareMin, kAnswersShared - std::min(kAnswersShared, answer_bytes_));
}

Task<void> PeerCrowd::room(Peer* peer, Notifier* holds_less) {
  while (full() && !peer->closed()) {
    if (holds_less != nullptr && peer->held_bytes() == 0 && bytes_ < kBytesMax + kForShortRequests) break;
    if (!timer_) timer_ = env_.clock.schedule(env_.clock.now() + kLookEvery, [this] { close_stuck(); });
    std::vector<Notifier*> changes = {&released_};
    if (holds_less != nullptr) changes.push_back(holds_less);
    co_await wait_until(env_, std::move(changes), env_.clock.now() + kLookEvery);
  }
}

void PeerCrowd::close_stuck() {
  timer_.reset();
  if (!full()) return;
  close_longest_stuck(/*only_readers=*/false);
  // Everybody who waits looks again, and sets the timer again.
  released_.notify_all();
}

bool PeerCrowd::close_longest_stuck(bool only_readers) {
  Instant now = env_.clock.now();
  Peer* longest = nullptr;
  for (Peer* peer : peers_) {
    if (peer->closed() || now - peer->moved_at() < kStuckFor) continue;
    // Requests that are being handled go on without their connection, and would be sent again.
    if (!peer->answers_wait() && (only_readers || !peer->owes_a_frame())) continue;
    bool before = !longest || peer->moved_at() < longest->moved_at() ||
                  (peer->moved_at() == longest->moved_at() && peer->address() < longest->address());
    if (before) longest = peer;
  }
  if (longest) {
    log_warning(longest->address() + ": stuck with " + std::to_string(longest->held_bytes() >> 10) +
                " KiB while memory is short; connection closed");
    longest->close();
  }
  return longest != nullptr;
}

}  // namespace understudy
