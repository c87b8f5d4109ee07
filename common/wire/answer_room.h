// Room for a long answer, which a handler takes before it makes one. A connection that reads slowly thus
// holds little of what all have together (peer_crowd.h). Requests are taken meanwhile, before their
// capabilities expire. But no answer overtakes one that waits for room: its client would take that for lost.
#pragma once

#include "common/wire/peer.h"

namespace understudy {

class AnswerRoom {
 public:
  // `peer` outlives it. Without one, or without a crowd, there is always room.
  AnswerRoom(Peer* peer, uint64_t bytes) : peer_(peer), bytes_(bytes) {}
  AnswerRoom(const AnswerRoom&) = delete;
  // The answer counts by itself once its handler has returned.
  ~AnswerRoom();

  bool try_take();
  // UNAVAILABLE: the connection is gone. `held_bytes`: what its handler holds meanwhile, beyond the request.
  Task<Status> take(uint64_t held_bytes = 0);

 private:
  class Waiting;

  bool is_within_share() const;
  bool crowd_has_room() const;
  bool hold_if_room();
  Task<void> wait_for_room();

  Peer* peer_;
  uint64_t bytes_;
  bool held_ = false;
};

}  // namespace understudy
