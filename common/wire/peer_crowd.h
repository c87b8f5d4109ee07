// All connections that a server accepted, and what they hold in memory together: requests being
// handled, answers not yet sent, long frames that are still coming. While that is too
// much only short requests are taken up; a connection that is stuck then (half a frame sent,
// answers not read) for some seconds is closed, whoever has been so for longest first.
// Answers that ask for room first (answer_room.h) leave a part of it to requests.
// One thread; outlives its peers.
#pragma once

#include <cstdint>
#include <set>

#include "common/env/env.h"
#include "common/env/sync.h"

namespace understudy {

class Peer;

// So ends the refusal of a client for which there is no place.
inline constexpr std::string_view kTakesNoMoreClients = "takes no more clients; end some, or look at its `ulimit -n`";

class PeerCrowd {
 public:
  static constexpr uint64_t kBytesMax = 80 << 20;
  static constexpr uint64_t kAnswersMax = 64 << 20;
  static constexpr uint64_t kShortAnswers = 64 << 10;  // So much of one connection's needs no room.
  static constexpr Duration kStuckFor = std::chrono::seconds(3);
  static constexpr Duration kHelloWithin = std::chrono::seconds(10);

  PeerCrowd(Env& env, size_t peers_max);
  ~PeerCrowd();
  PeerCrowd(const PeerCrowd&) = delete;
  PeerCrowd& operator=(const PeerCrowd&) = delete;

  // No further connection should be accepted.
  bool complete() const { return peers_.size() >= peers_max_; }
  // For one that has joined and turns out to be a client: the last places are kept for servers.
  Status admit_client() const;
  // False while clients are turned away, but once a minute: they keep asking.
  bool logs_refusal();
  size_t size() const { return peers_.size(); }
  bool full() const { return bytes_ >= kBytesMax; }

  // The server stops: what its peers ask from now on stays without an answer, until the connection ends and they ask
  // elsewhere, or again. What was asked before goes on.
  void take_no_more() { takes_no_more_ = true; }
  bool takes_no_more() const { return takes_no_more_; }
  // What was not sent yet never is.
  void close_all();
  // Requests that are not answered yet, and answers that are not sent.
  size_t unanswered() const;
  // Behind take_no_more(): they may have become fewer.
  Notifier& released() { return released_; }

  // For Peer.
  void joined(Peer* peer) { peers_.insert(peer); }
  void left(Peer* peer);
  void hold(uint64_t bytes) { bytes_ += bytes; }
  void release(uint64_t bytes);
  // Until there is room, or the peer was closed for being stuck itself.
  // `holds_less`: only for a short request that is here already, which passes if its peer holds nothing else.
  Task<void> room(Peer* peer, Notifier* holds_less);

  // For AnswerRoom. Answers count here from when they have room until they are sent.
  void hold_answers(uint64_t bytes) { answer_bytes_ += bytes; }
  void release_answers(uint64_t bytes);
  bool takes_answers() const { return answer_bytes_ < kAnswersMax; }
  Notifier& answers_released() { return answers_released_; }
  // How much one connection may have. The more all of them have, the less.
  uint64_t share_of_answers() const;
  // False: there is none.
  bool close_stuck_reader() { return close_longest_stuck(/*only_readers=*/true); }

 private:
  bool close_longest_stuck(bool only_readers);
  void close_stuck();

  Env& env_;
  size_t peers_max_;
  Instant quiet_until_{};
  std::set<Peer*> peers_;  // Which is closed first does not depend on the order.
  uint64_t bytes_ = 0;
  uint64_t answer_bytes_ = 0;
  bool takes_no_more_ = false;
  Notifier released_;
  Notifier answers_released_;
  std::optional<TimerId> timer_;
};

}  // namespace understudy
