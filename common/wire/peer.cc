#include "common/wire/peer.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/wire/frame_compression.h"
#include "common/wire/peer_crowd.h"
#include "common/wire/trees.pb.h"

namespace understudy {
namespace {

// Shorter frames come in one or two reads.
constexpr uint64_t kLongFrame = 256 << 10;
// About. A crowd sees by each such part that its reader gets on.
constexpr uint64_t kWrittenAtOnce = 512 << 10;
// A frame that has begun is to be whole by then: 1 MiB at 9 KiB/s is.
constexpr Duration kFrameWithin = std::chrono::minutes(2);
constexpr Duration kSlowFrame = std::chrono::milliseconds(500);
constexpr Duration kLongCall = std::chrono::seconds(10);
// How a TLS client begins, where it does not belong.
constexpr char kTlsHandshake = 22;
constexpr char kTlsMajor = 3;

}  // namespace

Peer::Peer(Env& env, std::unique_ptr<Connection> connection, PeerHandler* handler, PeerOptions options)
    : env_(env),
      connection_(std::move(connection)),
      handler_(handler),
      options_(options),
      address_(connection_->peer()),
      decoder_(options.hello ? kHelloLimits : options.limits),
      greeted_(!options.hello),
      to_write_(env.executor),
      written_(env.executor),
      handled_(env.executor),
      room_given_(env.executor),
      room_turn_(env.executor, 1),
      handlers_(env.executor),
      writer_(env.executor) {
  if (is_loopback(address_)) options_.compresses = false;
  writer_.spawn(write_loop());
  if (!options_.crowd) return;
  options_.crowd->joined(this);
  moved_at_ = env_.clock.now();
  frame_timer_ = env_.clock.schedule(moved_at_ + PeerCrowd::kHelloWithin, [this] {
    frame_timer_.reset();
    if (!greeted_) close();
  });
}

Peer::~Peer() {
  close();
  leave_crowd();
}

void Peer::leave_crowd() {
  if (!options_.crowd) return;
  options_.crowd->release(held_bytes());
  options_.crowd->release_answers(all_answer_bytes());
  options_.crowd->left(this);
  options_.crowd = nullptr;
}

void Peer::count(uint64_t& held, uint64_t bytes) {
  held += bytes;
  if (options_.crowd) options_.crowd->hold(bytes);
}

void Peer::uncount(uint64_t& held, uint64_t bytes) {
  held -= bytes;
  if (!options_.crowd) return;
  options_.crowd->release(bytes);
  moved_at_ = env_.clock.now();
}

void Peer::uncount_answers(uint64_t& held) {
  if (options_.crowd) options_.crowd->release_answers(held);
  uncount(held, held);
}

void Peer::close() {
  if (closed_) return;
  closed_ = true;
  if (frame_timer_) env_.clock.cancel(*frame_timer_);
  frame_timer_.reset();
  connection_->close();
  if (const auto side = side_.lock()) side->close();
  if (!lost_) lost_ = Error{Code::kUnavailable, "connection lost: " + address_};
  fail_calls(*lost_);
  outgoing_.take();
  uncount_answers(answer_bytes_);
  uncount_answers(answer_bytes_writing_);
  uncount(expected_bytes_, expected_bytes_);
  to_write_.notify_all();
  written_.notify_all();
  handled_.notify_all();
}

void Peer::fail_calls(const Error& error) {
  auto calls = std::exchange(calls_, {});
  for (auto& [id, call] : calls) {
    env_.clock.cancel(call.timer);
    call.promise.try_set(std::unexpected(error));
  }
}

std::optional<Error> Peer::oversized(size_t message_size, size_t body_size) const {
  const FrameLimits& limits = options_.limits;
  if (message_size <= limits.message_size_max && body_size <= limits.body_size_max) return std::nullopt;
  return Error{Code::kInvalid, fmt::format("too long for a frame: a message of {} and a body of {} bytes",
                                           message_size, body_size)};
}

Future<Result<Reply>> Peer::call(uint16_t type, Bytes message, Bytes body, Duration timeout, Timeout kind) {
  Promise<Result<Reply>> promise(env_.executor);
  auto error = oversized(message.size(), body.size());
  // The other end would only hang up on it.
  if (type == kHelloType && message.size() > kHelloLimits.message_size_max) {
    error = Error{Code::kInvalid, fmt::format("too long for the first message: a name and a token of {} bytes", message.size())};
  }
  if (error) {
    promise.set(std::unexpected(*std::move(error)));
  } else if (closed_) {
    promise.set(std::unexpected(*lost_));
  } else {
    uint64_t id = next_request_++;
    const Instant now = env_.clock.now();
    TimerId timer = env_.clock.schedule(now + timeout, [this, id] { time_is_over(id); });
    Call& call = calls_.try_emplace(id, promise, timer, flow_.ask(now, type == wire::READ || type == wire::READ_FILES), timeout, kind, message.size() + body.size()).first->second;
    if (Attempts* counts = options_.observer ? options_.observer->calls(type) : nullptr) call.attempt.emplace(env_, counts);
    send({FrameKind::kRequest, type, id, std::move(message), std::move(body)});
  }
  return promise.future();
}

void Peer::time_is_over(uint64_t id) {
  auto found = calls_.find(id);
  if (found == calls_.end()) return;
  Call& call = found->second;
  if (const Instant end = flow_.overdue_at(call.asked.at, call.timeout); options_.allows_for_line && end > env_.clock.now()) {
    call.timer = env_.clock.schedule(AnswerFlow::next_look(end, env_.clock.now(), call.timeout), [this, id] { time_is_over(id); });
    return;
  }
  if (call.attempt) call.attempt->set_end(Attempts::End::kTimedOut);
  call.promise.try_set(fail(Code::kUnavailable, "no answer in time from " + address_));
  // No heartbeat tells whether anything still passes here.
  const bool gives_up = is_side_ && call.timeout >= kLongCall;
  calls_.erase(found);
  if (gives_up) close();
}

void Peer::set_side(const std::shared_ptr<Peer>& side) {
  const auto before = std::exchange(side_, side).lock();
  if (before && before != side) before->close();
  side->is_side_ = true;
  if (closed_) side->close();
}

bool Peer::has_side() const {
  const auto side = side_.lock();
  return side && !side->closed_;
}

Peer* Peer::side_for(size_t bytes) const {
  if (!has_side() || !is_busy()) return nullptr;
  const auto side = side_.lock();
  uint64_t under_way = 0;
  for (const auto& [id, call] : side->calls_) under_way += call.bytes;
  return line_.has_side_room(env_.clock.now(), bytes, under_way) ? side.get() : nullptr;
}

void Peer::note_size(const Frame& frame) {
  const uint64_t bytes = frame.message.size() + frame.body.size();
  if (bytes >= BusyLine::kContentsBytes) line_.contents_went(env_.clock.now(), bytes);
}

void Peer::renew_calls() {
  if (options_.allows_for_line) return flow_.progressed(env_.clock.now());
  for (auto& [id, call] : calls_) renew(id, &call);
}

void Peer::renew(uint64_t id, Call* call) {
  if (call->kind == Timeout::kFirm) return;
  env_.clock.cancel(call->timer);
  call->timer = env_.clock.schedule(env_.clock.now() + call->timeout, [this, id] { time_is_over(id); });
}

void Peer::notify(uint16_t type, Bytes message, Bytes body) {
  CHECK(!oversized(message.size(), body.size()));
  send({FrameKind::kOneWay, type, 0, std::move(message), std::move(body)});
}

void Peer::send(Frame frame) {
  if (closed_) return;
  if (options_.compresses && frame.type == kHelloType && frame.kind != FrameKind::kError) offer_compression(frame.message);
  note_size(frame);
  if (compressing_) compress_frame(frame);
  outgoing_.add(std::move(frame));
  to_write_.notify_all();
}

Task<void> Peer::write_loop() {
  while (!closed_) {
    if (outgoing_.empty()) {
      // Woken behind all that is ready now, which may have more to send.
      auto more = to_write_.wait();
      co_await more;
      continue;
    }
    writing_ = true;
    const uint64_t before = outgoing_.size_bytes();
    auto pieces = outgoing_.take(options_.crowd ? kWrittenAtOnce : UINT64_MAX);
    // They were counted before they were compressed.
    answer_bytes_writing_ = answer_bytes_ - answer_bytes_ * outgoing_.size_bytes() / before;
    answer_bytes_ -= answer_bytes_writing_;
    auto status = co_await connection_->write(std::move(pieces));
    writing_ = false;
    uncount_answers(answer_bytes_writing_);
    if (!status) break;
    written_.notify_all();
    handled_.notify_all();
  }
  close();
}

Task<void> Peer::flush() {
  while (!closed_ && (writing_ || !outgoing_.empty())) {
    auto written = written_.wait();
    co_await written;
  }
}

Task<void> Peer::join_handlers() { return handlers_.join(); }

bool Peer::full() const {
  return handled_requests_ >= options_.handled_requests_max ||
         handled_bytes_ + answer_bytes_ + answer_bytes_writing_ >= options_.handled_bytes_max;
}

Task<void> Peer::run() {
  while (!closed_) {
    auto bytes = co_await connection_->read();
    if (!bytes) {
      if (!closed_) lost_ = bytes.error();
      break;
    }
    if (bytes->empty()) {
      if (!decoder_.idle()) log_warning(address_ + ": connection ended in the middle of a frame");
      break;
    }
    bool tls = !greeted_ && bytes->size() > 1 && (*bytes)[0] == kTlsHandshake && (*bytes)[1] == kTlsMajor;
    received_bytes_ += bytes->size();
    decoder_.feed(*std::move(bytes));
    auto status = co_await take_frames();
    if (!status) {
      if (tls && handler_) {
        // It knows a frame of ours when it sees one.
        send_answer(kHelloType, 0, fail(Code::kInvalid, "this port speaks plaintext"));
        co_await flush();
      }
      if (!closed_) log_warning(address_ + ": " + status.error().to_string() + "; connection closed");
      break;
    }
  }
  close();
  if (handler_) handler_->closed(this);
}

Task<Status> Peer::take_frames() {
  while (!closed_) {
    CO_ASSIGN_OR_RETURN(auto frame, decoder_.next());
    if (!frame) {
      if (options_.allows_for_line && decoder_.amid_answer()) flow_.part_came(env_.clock.now());
      if (!decoder_.idle()) look_at_half_frame();
      if (options_.crowd && expected_bytes_ == 0 && decoder_.expected_bytes() > kLongFrame) co_await expect_long_frame();
      // Half a frame holds memory and a place: whoever sends one a byte at a time has to make room. Its timer is the
      // Hello's, which is over.
      if (options_.crowd && greeted_ && !decoder_.idle() && !closed_ && !frame_timer_) {
        frame_timer_ = env_.clock.schedule(env_.clock.now() + kFrameWithin, [this] {
          frame_timer_.reset();
          if (closed_ || !options_.crowd) return;
          log_warning(address_ + ": half a frame, and no more of it in time; connection closed");
          close();
        });
      }
      break;
    }
    half_frame_at_.reset();
    if (greeted_ && frame_timer_) {
      env_.clock.cancel(*frame_timer_);
      frame_timer_.reset();
    }
    if (expected_bytes_ != 0) uncount(expected_bytes_, expected_bytes_);
    if (!greeted_) {
      CO_RETURN_IF_ERROR(co_await greet(*std::move(frame)));
    } else if (frame->kind == FrameKind::kResponse || frame->kind == FrameKind::kError) {
      CO_RETURN_IF_ERROR(decompress_frame(*frame, options_.limits));
      note_size(*frame);
      answered(*std::move(frame));
    } else {
      while (full() && !closed_) {
        auto changed = handled_.wait();
        co_await changed;
      }
      if (options_.crowd && options_.crowd->full())
        co_await options_.crowd->room(this, frame->message.size() + frame->body.size() <= kLongFrame ? &handled_ : nullptr);
      if (options_.crowd && options_.crowd->takes_no_more()) continue;
      // Only now: while it waited for room it took no more than was sent.
      CO_RETURN_IF_ERROR(decompress_frame(*frame, options_.limits));
      note_size(*frame);
      if (!closed_) handlers_.spawn(serve(*std::move(frame)));
    }
  }
  co_return Status();
}

void Peer::look_at_half_frame() {
  const Instant now = env_.clock.now();
  if (half_frame_at_ && now < *half_frame_at_ + kSlowFrame) return;
  if (!std::exchange(half_frame_at_, now)) return;
  if (tells_of_slow_frames_) notify(wire::PROGRESS, {});
  // It is their answer, or that stands behind it.
  if (!options_.allows_for_line) renew_long_calls();
}

void Peer::renew_long_calls() {
  for (auto& [id, call] : calls_) {
    if (call.timeout >= kLongCall) renew(id, &call);
  }
}

// Its header is here, most of it is not: it has its place before it comes.
Task<void> Peer::expect_long_frame() {
  co_await options_.crowd->room(this, nullptr);
  if (!closed_) count(expected_bytes_, decoder_.expected_bytes());
  moved_at_ = env_.clock.now();
}

// The first frame of all: a Hello to answer, or the answer to ours.
Task<Status> Peer::greet(Frame frame) {
  if (frame.type != kHelloType || frame.kind == FrameKind::kOneWay) {
    co_return fail(Code::kInvalid, fmt::format("a frame of type {} before the Hello", frame.type));
  }
  Result<Reply> reply = fail(Code::kInvalid, "nothing is asked for on this side");
  bool ours = frame.kind != FrameKind::kRequest;
  if (ours && !calls_.contains(frame.request_id)) co_return fail(Code::kInvalid, "an answer to nothing before the Hello");
  uint64_t id = frame.request_id;
  const bool both_compress = options_.compresses && offers_compression(frame.message);
  if (ours) {
    greeted_ = frame.kind == FrameKind::kResponse;
    answered(std::move(frame));
  } else {
    auto handled = handle(kHelloType, std::move(frame.message), {});
    reply = co_await handled;
    greeted_ = reply.has_value();
  }
  if (greeted_) {
    decoder_.set_limits(options_.limits);
    compressing_ = both_compress;
    if (options_.compresses) decoder_.take_compressed();
    if (frame_timer_) env_.clock.cancel(*frame_timer_);
    frame_timer_.reset();
  }
  if (ours || closed_) co_return Status();
  std::string refusal = greeted_ ? "" : reply.error().message;
  send_answer(kHelloType, id, std::move(reply));
  if (greeted_) co_return Status();
  const bool is_logged = !options_.crowd || options_.crowd->logs_refusal();
  co_await flush();
  if (!is_logged) close();
  co_return fail(Code::kInvalid, "Hello refused: " + refusal);
}

void Peer::answered(Frame frame) {
  auto node = calls_.extract(frame.request_id);
  if (options_.allows_for_line) flow_.answered(node ? node.mapped().asked : AnswerFlow::Asked{}, env_.clock.now());
  if (!node) return;  // Late: nobody waits any more.
  Call& call = node.mapped();
  shortest_trip_ = std::min(shortest_trip_.value_or(Duration::max()), env_.clock.now() - call.asked.at);
  env_.clock.cancel(call.timer);
  if (call.attempt) call.attempt->set_done(frame.kind != FrameKind::kError);
  if (frame.kind == FrameKind::kError) {
    call.promise.try_set(std::unexpected(decode_error(frame.message)));
  } else {
    call.promise.try_set(Reply{std::move(frame.message), std::move(frame.body)});
  }
}

Task<Result<Reply>> Peer::handle(uint16_t type, Bytes message, Bytes body) {
  if (!handler_) co_return fail(Code::kInvalid, "nothing is asked for on this side");
  if (!options_.observer) co_return co_await handler_->handle(this, type, std::move(message), std::move(body));
  // What was begun and is never answered, because the server stops, is heard of too.
  struct Heard {
    Heard(Peer* peer, uint16_t type, const Bytes& message, size_t body_bytes)
        : peer(peer), request{.type = type, .body_bytes = body_bytes, .what = peer->options_.observer->describe(type, message), .caller = {}},
          mark(peer->callers_.mark()), begun(peer->env_.clock.now()) {}
    Heard(const Heard&) = delete;
    ~Heard() {
      if (!told) tell(fail(Code::kUnavailable, "cut short; the outcome is not known"));
    }
    void tell(const Result<Reply>& reply) {
      told = true;
      request.caller = peer->callers_.since(mark);
      request.took = peer->env_.clock.now() - begun;
      peer->options_.observer->answered(*peer, request, reply);
    }
    Peer* peer;
    HeardRequest request;
    Callers::Mark mark;
    Instant begun;
    bool told = false;
  };
  Heard heard(this, type, message, body.size());
  auto reply = co_await handler_->handle(this, type, std::move(message), std::move(body));
  heard.tell(reply);
  co_return reply;
}

Task<void> Peer::serve(Frame frame) {
  uint64_t size = frame.message.size() + frame.body.size();
  count(handled_bytes_, size);
  ++handled_requests_;
  const uint64_t nth = ++taken_requests_;
  auto handled = handle(frame.type, std::move(frame.message), std::move(frame.body));
  Result<Reply> reply = co_await handled;
  if (!without_room_.empty()) co_await keep_order(nth, reply ? reply->message.size() + reply->body.size() : 0);
  uncount(handled_bytes_, size);
  --handled_requests_;
  if (frame.kind == FrameKind::kRequest) send_answer(frame.type, frame.request_id, std::move(reply));
  handled_.notify_all();
}

Task<void> Peer::keep_order(uint64_t nth_request, uint64_t answer_bytes) {
  count(handled_bytes_, answer_bytes);
  while (!without_room_.empty() && without_room_.front() < nth_request) {
    auto given = room_given_.wait();
    co_await given;
  }
  uncount(handled_bytes_, answer_bytes);
}

void Peer::send_answer(uint16_t type, uint64_t request_id, Result<Reply> reply) {
  if (reply) {
    if (auto error = oversized(reply->message.size(), reply->body.size())) reply = std::unexpected(*std::move(error));
  }
  if (closed_) return;
  Frame frame = reply ? Frame{FrameKind::kResponse, type, request_id, std::move(reply->message), std::move(reply->body), 0, reply->holds_no_secret}
                      : Frame{FrameKind::kError, type, request_id, encode_error(reply.error()), {}};
  const uint64_t bytes = kFrameHeaderSize + frame.message.size() + frame.body.size();
  count(answer_bytes_, bytes);
  if (options_.crowd) options_.crowd->hold_answers(bytes);
  send(std::move(frame));
}

}  // namespace understudy
