// Peer: requests and answers, both ways, over one connection.
//
// Many requests at once; answers may overtake. All frames written while the ready
// queue drains leave in one write. The first frame each way is the Hello (type 1) or
// its answer, under narrow limits; nothing behind it is looked at before the handler
// accepted it, and a refused Hello ends the connection once the refusal was sent.
//
// A Peer must outlive run(), and must not be destroyed from within one of its own
// handlers (whatever handle() awaits, and closed()). Elsewhere, destroying cancels its
// handlers and breaks the connection; calls under way answer UNAVAILABLE.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>

#include "common/env/attempt.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/answer_flow.h"
#include "common/wire/busy_line.h"
#include "common/wire/callers.h"
#include "common/wire/frame.h"

namespace understudy {

class Peer;
class PeerCrowd;

struct Reply {
  Bytes message;
  Bytes body;
  bool holds_no_secret = false;  // Its message may be compressed, although others of its type may not.
};

class PeerHandler {
 public:
  virtual ~PeerHandler() = default;
  // One request; the answer of a one-way message is dropped. Runs up to its first wait
  // before the next frame is looked at, so that requests start in the order they came.
  virtual Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes message, Bytes body) = 0;
  // The connection is gone; once, from run(). Handlers may still be running.
  virtual void closed(Peer* peer) {}
};

struct HeardRequest {
  uint16_t type = 0;
  size_t body_bytes = 0;
  std::string what;    // As describe() had it.
  std::string caller;  // As in Callers::since().
  Duration took{};
};

// Hears of every request that was answered, the refused ones too (common/wire/audit.h).
class RequestObserver {
 public:
  virtual ~RequestObserver() = default;
  // In words, before the message is handed on.
  virtual std::string describe(uint16_t type, BytesView message) = 0;
  virtual void answered(const Peer& peer, const HeardRequest& request, const Result<Reply>& result) = 0;
  // Where calls of that type to the other end are counted; nullptr: nowhere.
  virtual Attempts* calls(uint16_t type) { return nullptr; }
};

struct PeerOptions {
  FrameLimits limits = kFrameLimits;
  // While requests of so many bytes are being handled, answers not yet sent included,
  // nothing more is read, not even answers: a handler that calls back over its own
  // connection must stay far below.
  uint64_t handled_bytes_max = 64 << 20;
  uint32_t handled_requests_max = 4096;
  bool hello = true;
  PeerCrowd* crowd = nullptr;  // Of a connection that a server accepted.
  RequestObserver* observer = nullptr;  // Outlives it.
  bool compresses = false;  // Contents, if the other end does too and is not reached over loopback.
  bool allows_for_line = false;  // A call's time is over only when flow() says so.
};

class Peer {
 public:
  static constexpr uint16_t kHelloType = 1;

  // `handler` outlives the Peer; nullptr refuses every request.
  Peer(Env& env, std::unique_ptr<Connection> connection, PeerHandler* handler, PeerOptions options = {});
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;
  ~Peer();

  // Reads until the connection ends, and closes. Call it once; without it no call is answered.
  Task<void> run();

  // Sent at once. What the other side answered, an error as an error; UNAVAILABLE when
  // the connection is lost or nothing came within `timeout` (a late answer is dropped):
  // then the outcome is unknown. A timeout of ten seconds or more begins anew while a frame is slowly coming in.
  enum class Timeout : uint8_t { kRenewable, kFirm };
  Future<Result<Reply>> call(uint16_t type, Bytes message, Bytes body, Duration timeout, Timeout kind = Timeout::kRenewable);
  // The calls under way have their whole time again; with allows_for_line only long ones (answer_flow.h).
  void renew_calls();
  // Only those of ten seconds or more: who gave a short time has somebody waiting.
  void renew_long_calls();
  // A further connection to the same server, for side calls (docs/decisions/0037). It is closed with this one, when
  // another takes its place, and when a call of ten seconds or more gets no answer over it.
  void set_side(const std::shared_ptr<Peer>& side);
  bool has_side() const;
  // That one, if a call of so many bytes is likely to be answered sooner there; else nullptr. It keeps no order with
  // this connection's calls.
  Peer* side_for(size_t bytes) const;
  // Contents have gone over it lately, in either direction.
  bool is_busy() const { return line_.is_busy(env_.clock.now()); }
  // No answer.
  void notify(uint16_t type, Bytes message, Bytes body = {});

  // Breaks the connection; what was not yet sent is lost. Handlers run on, unheard.
  void close();
  // Until all that was written is with the kernel, or the connection is gone.
  Task<void> flush();
  // Until no handler runs.
  Task<void> join_handlers();

  bool closed() const { return closed_; }
  bool backs_off() const { return !closed_ && connection_->backs_off(); }
  uint64_t received_bytes() const { return received_bytes_; }
  // From now on the other end gets a PROGRESS now and then while a frame of its takes long to come.
  void tell_of_slow_frames() { tells_of_slow_frames_ = true; }
  const Address& address() const { return address_; }
  // Of all calls that were answered; zero before the first.
  Duration shortest_trip() const { return shortest_trip_.value_or(Duration{}); }
  // Hears nothing without `allows_for_line`.
  const AnswerFlow& flow() const { return flow_; }
  // Who the other end has proven to be.
  const PeerIdentity& identity() const { return connection_->identity(); }
  // The user who asks, each time that the handler finds it out.
  void set_caller(std::string_view user) { callers_.name(user); }
  // Is not counted any more.
  void leave_crowd();
  const PeerCrowd* crowd() const { return options_.crowd; }
  // In memory for this connection, as its crowd counts it; when it last moved on.
  uint64_t held_bytes() const { return handled_bytes_ + answer_bytes_ + answer_bytes_writing_ + expected_bytes_; }
  Instant moved_at() const { return moved_at_; }
  bool has_calls() const { return !calls_.empty(); }
  size_t handled_requests() const { return handled_requests_; }
  bool owes_a_frame() const { return expected_bytes_ > 0; }
  bool answers_wait() const { return answer_bytes_ + answer_bytes_writing_ > 0; }

 private:
  friend class AnswerRoom;

  struct Call {
    Promise<Result<Reply>> promise;
    TimerId timer;
    AnswerFlow::Asked asked;
    Duration timeout;
    Timeout kind;
    size_t bytes;
    std::optional<Attempt> attempt = std::nullopt;
  };

  void time_is_over(uint64_t id);
  Task<void> write_loop();
  Task<Status> take_frames();
  Task<Status> greet(Frame frame);
  Task<Result<Reply>> handle(uint16_t type, Bytes message, Bytes body);
  Task<void> serve(Frame frame);
  Task<void> keep_order(uint64_t nth_request, uint64_t answer_bytes);
  void answered(Frame frame);
  void send(Frame frame);
  void note_size(const Frame& frame);
  void send_answer(uint16_t type, uint64_t request_id, Result<Reply> reply);
  void fail_calls(const Error& error);
  Task<void> expect_long_frame();
  void look_at_half_frame();
  void renew(uint64_t id, Call* call);
  void count(uint64_t& held, uint64_t bytes);
  void uncount(uint64_t& held, uint64_t bytes);
  void uncount_answers(uint64_t& held);
  uint64_t all_answer_bytes() const { return promised_bytes_ + answer_bytes_ + answer_bytes_writing_; }
  bool full() const;
  std::optional<Error> oversized(size_t message_size, size_t body_size) const;

  Env& env_;
  std::unique_ptr<Connection> connection_;
  PeerHandler* handler_;
  PeerOptions options_;
  Address address_;
  Callers callers_;
  FrameDecoder decoder_;
  FrameWriter outgoing_;
  bool writing_ = false;
  bool greeted_;
  bool compressing_ = false;  // Both ends have offered it.
  bool closed_ = false;
  std::optional<Error> lost_;  // Why, where that is known.
  uint64_t next_request_ = 1;
  std::map<uint64_t, Call> calls_;
  uint64_t handled_bytes_ = 0;  // Of requests, until they are answered.
  uint64_t answer_bytes_ = 0;   // In outgoing_.
  uint64_t answer_bytes_writing_ = 0;
  uint64_t promised_bytes_ = 0;  // Of answers that have room, and are being made.
  uint64_t taken_requests_ = 0;
  std::list<uint64_t> without_room_;  // Of each answer that waits for room: taken_requests_ when it began to.
  uint32_t handled_requests_ = 0;
  uint64_t expected_bytes_ = 0;  // Of a long frame that is coming.
  uint64_t received_bytes_ = 0;
  bool tells_of_slow_frames_ = false;
  std::optional<Instant> half_frame_at_;  // When the frame that is coming began, or was last found slow.
  Instant moved_at_{};
  BusyLine line_;
  std::weak_ptr<Peer> side_;
  bool is_side_ = false;
  AnswerFlow flow_;
  std::optional<Duration> shortest_trip_;
  std::optional<TimerId> frame_timer_;  // Until the Hello is there; later, until a frame that has begun is whole.
  Notifier to_write_;
  Notifier written_;
  Notifier handled_;
  Notifier room_given_;
  Semaphore room_turn_;
  TaskGroup handlers_;  // These two last: their tasks use what is above.
  TaskGroup writer_;
};

}  // namespace understudy
