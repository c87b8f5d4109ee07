#include "common/wire/answer_room.h"

#include "common/env/wait_until.h"
#include "common/wire/peer_crowd.h"

namespace understudy {

class AnswerRoom::Waiting {
 public:
  Waiting(Peer* peer, uint64_t held_bytes)
      : peer_(peer),
        bytes_(kBytes + held_bytes),
        place_(peer->without_room_.insert(peer->without_room_.end(), peer->taken_requests_)) {
    peer_->count(peer_->handled_bytes_, bytes_);
  }
  Waiting(const Waiting&) = delete;
  ~Waiting() {
    peer_->uncount(peer_->handled_bytes_, bytes_);
    peer_->without_room_.erase(place_);
    peer_->room_given_.notify_all();
  }

 private:
  static constexpr uint64_t kBytes = 2 << 10;  // Of its coroutines, about.

  Peer* peer_;
  uint64_t bytes_;
  std::list<uint64_t>::iterator place_;
};

AnswerRoom::~AnswerRoom() {
  if (!held_) return;
  peer_->promised_bytes_ -= bytes_;
  if (PeerCrowd* crowd = peer_->options_.crowd) crowd->release_answers(bytes_);
  // Its own answer may have to wait for one that waits for this room.
  if (!peer_->without_room_.empty()) peer_->handled_.notify_all();
}

bool AnswerRoom::is_within_share() const {
  const PeerCrowd* crowd = peer_->options_.crowd;
  const uint64_t own = peer_->all_answer_bytes();
  return crowd == nullptr || own == 0 || own + bytes_ <= crowd->share_of_answers();
}

bool AnswerRoom::crowd_has_room() const {
  const PeerCrowd* crowd = peer_->options_.crowd;
  return crowd == nullptr || crowd->takes_answers() ||
         peer_->all_answer_bytes() + bytes_ <= PeerCrowd::kShortAnswers;
}

bool AnswerRoom::hold_if_room() {
  if (!is_within_share() || !crowd_has_room()) return false;
  held_ = true;
  peer_->promised_bytes_ += bytes_;
  if (PeerCrowd* crowd = peer_->options_.crowd) crowd->hold_answers(bytes_);
  return true;
}

bool AnswerRoom::try_take() { return peer_ == nullptr || (peer_->without_room_.empty() && hold_if_room()); }

Task<Status> AnswerRoom::take(uint64_t held_bytes) {
  const Waiting waiting(peer_, held_bytes);
  co_await peer_->room_turn_.acquire(1);
  const SemaphoreTurn turn(&peer_->room_turn_);
  co_await wait_for_room();
  if (!held_) co_return fail(Code::kUnavailable, "the connection is gone");
  co_return Status{};
}

// Only who has nothing on its way makes others go.
Task<void> AnswerRoom::wait_for_room() {
  Env& env = peer_->env_;
  Instant patience = env.clock.now() + PeerCrowd::kStuckFor;
  while (!peer_->closed() && !hold_if_room()) {
    if (peer_->all_answer_bytes() > 0) {
      auto changed = peer_->handled_.wait();
      co_await changed;
    } else if (env.clock.now() < patience) {
      co_await wait_until(env, {&peer_->options_.crowd->answers_released()}, patience);
      continue;
    } else {
      while (!crowd_has_room() && peer_->options_.crowd->close_stuck_reader()) continue;
    }
    patience = env.clock.now() + PeerCrowd::kStuckFor;
  }
}

}  // namespace understudy
