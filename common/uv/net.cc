// TCP by libuv: connections that combine their writes, listeners, connecting.
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <list>
#include <map>
#include <optional>

#include "common/base/host_port.h"
#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/uv/loop.h"
#include "common/uv/silent_peer.h"

namespace understudy {
namespace {

constexpr size_t kReadSizeMax = 256 << 10;    // One read() gives at most this much.
constexpr size_t kUnreadMax = 256 << 10;      // No more is taken from the kernel while so much waits.
constexpr size_t kWriteAtOnceBytes = 128 << 10;  // Not worth waiting for the end of the drain.
constexpr size_t kPiecesPerCall = 512;        // Below IOV_MAX.
constexpr int kBacklog = 512;

// A peer whose machine died is noticed after kSilentSeconds, by the kernel's probes where nothing is under way to it.
constexpr int kIdleSeconds = 10;
constexpr int kProbeSeconds = 3;
constexpr int kProbes = 4;
constexpr int kSilentSeconds = kIdleSeconds + kProbes * kProbeSeconds;
constexpr auto kLookEvery = std::chrono::seconds(5);

// A numeric host, without asking any resolver.
bool numeric(const HostPort& where, sockaddr_storage& to) {
  int port = std::stoi(where.port);
  return uv_ip4_addr(where.host.c_str(), port, reinterpret_cast<sockaddr_in*>(&to)) == 0 ||
         uv_ip6_addr(where.host.c_str(), port, reinterpret_cast<sockaddr_in6*>(&to)) == 0;
}

Address address_text(const sockaddr_storage& from) {
  char name[INET6_ADDRSTRLEN] = "?";
  if (from.ss_family == AF_INET6) {
    auto* v6 = reinterpret_cast<const sockaddr_in6*>(&from);
    uv_ip6_name(v6, name, sizeof name);
    return "[" + std::string(name) + "]:" + std::to_string(ntohs(v6->sin6_port));
  }
  auto* v4 = reinterpret_cast<const sockaddr_in*>(&from);
  uv_ip4_name(v4, name, sizeof name);
  return std::string(name) + ":" + std::to_string(ntohs(v4->sin_port));
}

// Within one machine nothing can be congested, and to pace packets there, as BBR does, only costs timers. Reno is in
// every kernel and allowed to everybody. A connection that began with pacing keeps it; one that is accepted gets what
// its listener has.
void spare_pacing(uv_tcp_t* tcp, const sockaddr_storage& address) {
  constexpr std::string_view kReno = "reno";
  uv_os_fd_t fd;
  if (!is_loopback(address_text(address)) || uv_fileno(reinterpret_cast<uv_handle_t*>(tcp), &fd) != 0) return;
  setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, kReno.data(), kReno.size());
}

// One for all connections of the process. A little is copied out, in its true size; much takes the buffer along.
class ReadBuffer {
 public:
  char* room() {
    bytes_.resize_and_overwrite(kReadSizeMax, [](char*, size_t) { return kReadSizeMax; });
    return bytes_.data();
  }
  Bytes take(size_t count) {
    if (count < kReadSizeMax / 4) return bytes_.substr(0, count);
    bytes_.resize(count);
    return std::exchange(bytes_, {});
  }

 private:
  Bytes bytes_;
};

// The socket of one connection. It lives until its Connection let it go and libuv closed it.
class Stream final : public HandleOwner, public Flushable {
 public:
  Stream(UvLoop& loop, ReadBuffer& buffer) : loop_(loop), buffer_(buffer) {
    CHECK(uv_tcp_init(loop.uv(), &tcp_) == 0);
    tcp_.data = static_cast<HandleOwner*>(this);
  }

  uv_tcp_t* tcp() { return &tcp_; }

  // What the kernel says of it, if something is under way that the other end has not confirmed.
  std::optional<tcp_info> while_unconfirmed() const {
    uv_os_fd_t fd;
    int unconfirmed = 0;
    if (uv_fileno(reinterpret_cast<const uv_handle_t*>(&tcp_), &fd) != 0 || ioctl(fd, SIOCOUTQ, &unconfirmed) != 0 || unconfirmed == 0)
      return std::nullopt;
    tcp_info info{};
    socklen_t size = sizeof info;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info : tcp_info{};
  }
  uv_stream_t* stream() { return reinterpret_cast<uv_stream_t*>(&tcp_); }
  const Address& peer() const { return peer_; }

  // Once it is connected.
  void open() {
    uv_tcp_nodelay(&tcp_, 1);
    uv_tcp_keepalive(&tcp_, 1, kIdleSeconds);
    uv_os_fd_t fd;
    if (uv_fileno(reinterpret_cast<uv_handle_t*>(&tcp_), &fd) == 0) {
      setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &kProbeSeconds, sizeof kProbeSeconds);
      setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &kProbes, sizeof kProbes);
      // Else the pause between resends doubles each time, and a line that was gone for 2 s keeps heartbeats back for 3.6.
      constexpr int kOn = 1;
      setsockopt(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &kOn, sizeof kOn);
    }
    sockaddr_storage name{};
    int size = sizeof name;
    if (uv_tcp_getpeername(&tcp_, reinterpret_cast<sockaddr*>(&name), &size) == 0) peer_ = address_text(name);
  }

  Future<Result<Bytes>> read() {
    Promise<Result<Bytes>> promise(loop_);
    if (!unread_.empty()) {
      Bytes bytes = std::move(unread_.front());
      unread_.pop_front();
      unread_bytes_ -= bytes.size();
      if (!broken_ && !ended_ && unread_bytes_ <= kUnreadMax / 2) start_reading();
      promise.set(std::move(bytes));
    } else if (broken_) {
      promise.set(std::unexpected(*broken_));
    } else if (ended_) {
      promise.set(Bytes());
    } else {
      // A waiter of before was destroyed, or else it learns here that it is one too many.
      if (reader_) reader_->try_set(fail(Code::kInternal, "two reads of one connection at once"));
      reader_.emplace(promise);
      start_reading();
    }
    return promise.future();
  }

  Future<Status> write(std::vector<Bytes> pieces) {
    Promise<Status> promise(loop_);
    if (broken_) {
      promise.set(std::unexpected(*broken_));
      return promise.future();
    }
    for (Bytes& piece : pieces) {
      if (piece.empty()) continue;
      written_end_ += piece.size();
      pieces_.push_back(std::move(piece));
    }
    writes_.push_back({written_end_, promise});
    if (!dirty_) {
      dirty_ = true;
      loop_.flush_later(this);
    }
    if (written_end_ - taken_ >= kWriteAtOnceBytes) send();
    return promise.future();
  }

  void flush() override {
    dirty_ = false;
    send();
  }

  // All that waits fails with `error`, and so does all that comes.
  void break_with(Error error) {
    if (broken_) return;
    broken_ = std::move(error);
    if (watching_) loop_.timers().cancel(*std::exchange(watching_, std::nullopt));
    uv_close(reinterpret_cast<uv_handle_t*>(&tcp_), [](uv_handle_t* handle) {
      auto* self = static_cast<Stream*>(static_cast<HandleOwner*>(handle->data));
      self->closed_ = true;
      self->delete_if_done();
    });
    for (Write& write : writes_) write.promise.try_set(std::unexpected(*broken_));
    writes_.clear();
    if (reader_) std::exchange(reader_, std::nullopt)->try_set(std::unexpected(*broken_));
  }

  void close() {
    unread_.clear();
    break_with({Code::kUnavailable, "connection with " + peer_ + " closed"});
  }

  // Nobody will touch it any more.
  void release() {
    close();
    released_ = true;
    delete_if_done();
  }

  void shutdown() override { break_with({Code::kUnavailable, "shutting down"}); }

 private:
  struct Write {
    uint64_t end;  // Counted in all bytes ever written here.
    Promise<Status> promise;
  };

  void delete_if_done() {
    // In `dirty_` state the loop still calls flush().
    if (closed_ && released_) {
      CHECK(!dirty_);
      delete this;
    }
  }

  void lost(int status) {
    break_with({Code::kUnavailable, "connection with " + peer_ + " lost: " + uv_words(status)});
  }

  void start_reading() {
    if (reading_) return;
    reading_ = true;
    auto allocate = [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
      auto* self = static_cast<Stream*>(static_cast<HandleOwner*>(handle->data));
      *buffer = uv_buf_init(self->buffer_.room(), kReadSizeMax);
    };
    auto arrived = [](uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) {
      static_cast<Stream*>(static_cast<HandleOwner*>(stream->data))->arrived(size, buffer->base);
    };
    int status = uv_read_start(stream(), allocate, arrived);
    if (status != 0) lost(status);
  }

  void stop_reading() {
    uv_read_stop(stream());
    reading_ = false;
  }

  void arrived(ssize_t size, const char* bytes) {
    if (size == 0) return;
    if (size == UV_EOF) {
      ended_ = true;
      stop_reading();
      if (reader_) std::exchange(reader_, std::nullopt)->try_set(Bytes());
      return;
    }
    if (size < 0) return lost(static_cast<int>(size));
    auto count = static_cast<size_t>(size);
    if (reader_) {
      std::exchange(reader_, std::nullopt)->try_set(buffer_.take(count));
      return;
    }
    if (!unread_.empty() && unread_.back().size() + count <= kReadSizeMax) {
      unread_.back().append(bytes, count);
    } else {
      unread_.push_back(buffer_.take(count));
    }
    unread_bytes_ += count;
    if (unread_bytes_ >= kUnreadMax) stop_reading();
  }

  // Hands the kernel what it takes at once, and the rest to libuv.
  void send() {
    while (!broken_ && !in_flight_ && !pieces_.empty()) {
      gather(kPiecesPerCall);
      size_t offered = 0;
      for (const uv_buf_t& buffer : buffers_) offered += buffer.len;
      int sent = uv_try_write(stream(), buffers_.data(), static_cast<unsigned>(buffers_.size()));
      if (sent < 0 && sent != UV_EAGAIN) return lost(sent);
      if (sent > 0) taken(static_cast<size_t>(sent));
      if (sent < 0 || static_cast<size_t>(sent) < offered) return send_later();
    }
  }

  void send_later() {
    gather(pieces_.size());
    in_flight_ = written_end_ - taken_;
    request_.data = this;
    // The pieces stay where they are: a deque does not move what it holds, and nothing
    // is taken off its front before the callback, which comes even when the handle closes.
    int status = uv_write(&request_, stream(), buffers_.data(), static_cast<unsigned>(buffers_.size()),
                          [](uv_write_t* request, int status) {
                            auto* self = static_cast<Stream*>(request->data);
                            uint64_t size = std::exchange(self->in_flight_, 0);
                            if (self->broken_) return;
                            if (status != 0) return self->lost(status);
                            self->taken(size);
                            self->send();
                          });
    if (status != 0) {
      in_flight_ = 0;
      lost(status);
    }
  }

  void gather(size_t pieces_max) {
    buffers_.clear();
    size_t offset = front_offset_;
    for (size_t i = 0; i < pieces_.size() && i < pieces_max; ++i) {
      buffers_.push_back(uv_buf_init(pieces_[i].data() + offset, static_cast<unsigned>(pieces_[i].size() - offset)));
      offset = 0;
    }
  }

  // While something is under way that the other end has not confirmed.
  void watch() {
    if (!watching_ && !broken_) watching_ = loop_.timers().add(boot_time() + kLookEvery, [this] { look(); });
  }

  void look() {
    watching_.reset();
    const auto info = while_unconfirmed();
    if (!info) return;
    if (is_gone(*info, kSilentSeconds)) return lost(UV_ETIMEDOUT);
    watch();
  }

  void taken(uint64_t size) {
    watch();
    taken_ += size;
    size += front_offset_;
    while (!pieces_.empty() && size >= pieces_.front().size()) {
      size -= pieces_.front().size();
      pieces_.pop_front();
    }
    front_offset_ = size;
    while (!writes_.empty() && writes_.front().end <= taken_) {
      writes_.front().promise.try_set({});
      writes_.pop_front();
    }
  }

  UvLoop& loop_;
  ReadBuffer& buffer_;
  uv_tcp_t tcp_;
  Address peer_ = "?";

  std::deque<Bytes> unread_;
  size_t unread_bytes_ = 0;
  std::optional<Promise<Result<Bytes>>> reader_;
  bool reading_ = false;
  bool ended_ = false;

  std::deque<Bytes> pieces_;  // Not yet taken by the kernel.
  size_t front_offset_ = 0;   // Of pieces_.front(), taken already.
  std::deque<Write> writes_;
  uint64_t written_end_ = 0;
  uint64_t taken_ = 0;
  uint64_t in_flight_ = 0;  // Bytes that libuv's write request covers.
  uv_write_t request_;
  std::vector<uv_buf_t> buffers_;
  bool dirty_ = false;

  std::optional<TimerId> watching_;
  std::optional<Error> broken_;
  bool closed_ = false;
  bool released_ = false;
};

class UvConnection final : public Connection {
 public:
  explicit UvConnection(Stream* stream) : stream_(stream) {}
  ~UvConnection() override { stream_->release(); }
  Future<Result<Bytes>> read() override { return stream_->read(); }
  Future<Status> write(std::vector<Bytes> pieces) override { return stream_->write(std::move(pieces)); }
  void close() override { stream_->close(); }
  void drop_unsent_at_end() override {
    constexpr linger kReset{.l_onoff = 1, .l_linger = 0};
    uv_os_fd_t fd;
    if (uv_fileno(reinterpret_cast<uv_handle_t*>(stream_->tcp()), &fd) == 0) setsockopt(fd, SOL_SOCKET, SO_LINGER, &kReset, sizeof kReset);
  }
  bool backs_off() const override {
    const auto info = stream_->while_unconfirmed();
    return info && is_gone(*info, /*silent_seconds=*/1);
  }
  Address peer() const override { return stream_->peer(); }
  // TCP proves nothing; common/tls does, over this.
  const PeerIdentity& identity() const override {
    static const PeerIdentity kNobody;
    return kNobody;
  }

 private:
  Stream* stream_;
};

// A listening socket, until its Listener let it go and libuv closed it. While nobody
// waits in accept(), callers stay in the kernel's backlog.
class Acceptor final : public HandleOwner {
 public:
  using Accepted = Result<std::unique_ptr<Connection>>;

  Acceptor(UvLoop& loop, ReadBuffer& buffer) : loop_(loop), buffer_(buffer) {
    CHECK(uv_tcp_init(loop.uv(), &tcp_) == 0);
    tcp_.data = static_cast<HandleOwner*>(this);
  }

  Status listen(const Address& address, const sockaddr_storage& where) {
    int status = uv_tcp_bind(&tcp_, reinterpret_cast<const sockaddr*>(&where), 0);
    if (status == 0) {
      spare_pacing(&tcp_, where);
      status = uv_listen(stream(), kBacklog, [](uv_stream_t* server, int status) {
        auto* self = static_cast<Acceptor*>(static_cast<HandleOwner*>(server->data));
        if (status != 0) return log_warning(self->local_ + ": cannot accept a connection: " + uv_words(status));
        self->waiting_callers_ = true;
        self->match();
      });
    }
    if (status != 0) return fail(Code::kUnavailable, "cannot listen on " + address + ": " + uv_words(status));
    sockaddr_storage name{};
    int size = sizeof name;
    CHECK(uv_tcp_getsockname(&tcp_, reinterpret_cast<sockaddr*>(&name), &size) == 0);
    local_ = address_text(name);
    return {};
  }

  Future<Accepted> accept() {
    Promise<Accepted> promise(loop_);
    if (broken_) {
      promise.set(std::unexpected(*broken_));
    } else {
      waiters_.push_back(promise);
      match();
    }
    return promise.future();
  }

  const Address& local() const { return local_; }

  void close() {
    if (broken_) return;
    broken_ = Error{Code::kUnavailable, "listener on " + local_ + " closed"};
    uv_close(reinterpret_cast<uv_handle_t*>(&tcp_), [](uv_handle_t* handle) {
      auto* self = static_cast<Acceptor*>(static_cast<HandleOwner*>(handle->data));
      self->closed_ = true;
      self->delete_if_done();
    });
    for (auto& waiter : waiters_) waiter.try_set(std::unexpected(*broken_));
    waiters_.clear();
  }

  void release() {
    close();
    released_ = true;
    delete_if_done();
  }

  void shutdown() override { close(); }

 private:
  uv_stream_t* stream() { return reinterpret_cast<uv_stream_t*>(&tcp_); }

  void delete_if_done() {
    if (closed_ && released_) delete this;
  }

  void match() {
    std::erase_if(waiters_, [](const auto& waiter) { return waiter.is_abandoned(); });
    while (waiting_callers_ && !waiters_.empty()) {
      auto* fresh = new Stream(loop_, buffer_);
      // libuv holds one accepted caller back, and reports the next only after it is fetched.
      waiting_callers_ = false;
      if (uv_accept(stream(), fresh->stream()) != 0) return fresh->release();
      fresh->open();
      auto waiter = std::move(waiters_.front());
      waiters_.pop_front();
      waiter.try_set(std::make_unique<UvConnection>(fresh));
    }
  }

  UvLoop& loop_;
  ReadBuffer& buffer_;
  uv_tcp_t tcp_;
  Address local_;
  bool waiting_callers_ = false;
  std::deque<Promise<Accepted>> waiters_;
  std::optional<Error> broken_;
  bool closed_ = false;
  bool released_ = false;
};

class UvListener final : public Listener {
 public:
  explicit UvListener(Acceptor* acceptor) : acceptor_(acceptor) {}
  ~UvListener() override { acceptor_->release(); }
  Future<Result<std::unique_ptr<Connection>>> accept() override { return acceptor_->accept(); }
  Address local() const override { return acceptor_->local(); }
  void close() override { acceptor_->close(); }

 private:
  Acceptor* acceptor_;
};

// What the last look-up of each name gave, however late.
using KnownHosts = std::map<Address, std::vector<sockaddr_storage>>;

// One connect: look the name up, try its addresses in turn, all within one timeout. One that is silent is
// waited for beside the next (RFC 8305). While no name server answers, the last known addresses are tried.
// Deletes itself once libuv holds no request of it.
class Connecting {
 public:
  using Connected = Result<std::unique_ptr<Connection>>;

  Connecting(UvLoop& loop, ReadBuffer& buffer, Clock& clock, std::shared_ptr<KnownHosts> known, Address address)
      : loop_(loop), buffer_(buffer), clock_(clock), known_(std::move(known)), address_(std::move(address)), promise_(loop) {}

  Future<Connected> start(const HostPort& where, Duration timeout) {
    auto future = promise_.future();
    timer_ = clock_.schedule(clock_.now() + timeout, [this] { timed_out(); });
    sockaddr_storage address{};
    if (numeric(where, address)) {
      candidates_.push_back(address);
      try_next();
    } else {
      look_up(where);
    }
    return future;
  }

 private:
  void look_up(const HostPort& where) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    look_up_.data = this;
    auto found = [](uv_getaddrinfo_t* request, int status, addrinfo* list) {
      auto* self = static_cast<Connecting*>(request->data);
      self->looking_up_ = false;
      if (status == 0 || status == UV_EAI_NONAME) self->known_->erase(self->address_);
      for (addrinfo* at = list; status == 0 && at; at = at->ai_next) {
        std::memcpy(&(*self->known_)[self->address_].emplace_back(), at->ai_addr, at->ai_addrlen);
      }
      uv_freeaddrinfo(list);
      if (status != 0) self->why_ = uv_words(status);
      self->no_such_host_ = status == UV_EAI_NONAME;
      self->take_known();
      self->try_next();
    };
    int status = uv_getaddrinfo(loop_.uv(), &look_up_, found, where.host.c_str(), where.port.c_str(), &hints);
    looking_up_ = status == 0;
    if (status != 0) why_ = uv_words(status);
    try_next();
  }

  void take_known() {
    const auto known = known_->find(address_);
    if (known == known_->end()) return;
    for (const sockaddr_storage& address : known->second) {
      const auto is_it = [&](const sockaddr_storage& one) { return std::memcmp(&one, &address, sizeof address) == 0; };
      if (std::ranges::none_of(candidates_, is_it)) candidates_.push_back(address);
    }
  }

  struct Attempt {
    Connecting* owner;
    Stream* stream;
    uv_connect_t request{};
  };

  void try_next() {
    constexpr auto kHeadStart = std::chrono::milliseconds(250);
    if (next_timer_) clock_.cancel(*std::exchange(next_timer_, std::nullopt));
    const bool goes_on = !ended_ && !loop_.shutting_down();
    while (goes_on && tried_ < candidates_.size()) {
      if (begin(candidates_[tried_++])) break;
    }
    if (goes_on && (looking_up_ || tried_ < candidates_.size())) {
      next_timer_ = clock_.schedule(clock_.now() + kHeadStart, [this] {
        next_timer_.reset();
        take_known();
        try_next();
      });
    }
    if (looking_up_ || !attempts_.empty()) return;
    const bool unknown = candidates_.empty() && no_such_host_;
    end(fail(unknown ? Code::kInvalid : Code::kUnavailable, "cannot connect to " + address_ + ": " + why_));
    delete this;
  }

  bool begin(const sockaddr_storage& to) {
    Attempt& attempt = attempts_.emplace_back(this, new Stream(loop_, buffer_));
    attempt.request.data = &attempt;
    if (int fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); fd >= 0) {
      CHECK(uv_tcp_open(attempt.stream->tcp(), fd) == 0);
      spare_pacing(attempt.stream->tcp(), to);
    }
    const int status = uv_tcp_connect(&attempt.request, attempt.stream->tcp(), reinterpret_cast<const sockaddr*>(&to),
                                      [](uv_connect_t* request, int status) {
                                        auto* ended = static_cast<Attempt*>(request->data);
                                        ended->owner->connected(ended, status);
                                      });
    if (status == 0) return true;
    why_ = uv_words(status);
    attempt.stream->release();
    attempts_.pop_back();
    return false;
  }

  void connected(const Attempt* attempt, int status) {
    Stream* stream = attempt->stream;
    attempts_.remove_if([attempt](const Attempt& one) { return &one == attempt; });
    if (status == 0 && !ended_) {
      stream->open();
      end(std::make_unique<UvConnection>(stream));
    } else {
      if (status != 0) why_ = uv_words(status);
      stream->release();
    }
    try_next();
  }

  void timed_out() {
    timer_.reset();
    const char* why = candidates_.empty() ? "its name was not looked up in time; look at this machine's DNS" : "no answer in time";
    end(fail(Code::kUnavailable, "cannot connect to " + address_ + ": " + why));
  }

  // The callbacks of what is still under way follow, with ECANCELED.
  void end(Connected result) {
    if (std::exchange(ended_, true)) return;
    for (auto* timer : {&timer_, &next_timer_}) {
      if (*timer) clock_.cancel(*std::exchange(*timer, std::nullopt));
    }
    promise_.try_set(std::move(result));
    for (Attempt& attempt : attempts_) attempt.stream->shutdown();
    if (looking_up_) uv_cancel(reinterpret_cast<uv_req_t*>(&look_up_));
  }

  UvLoop& loop_;
  ReadBuffer& buffer_;
  Clock& clock_;
  std::shared_ptr<KnownHosts> known_;
  Address address_;
  Promise<Connected> promise_;
  std::optional<TimerId> timer_, next_timer_;
  std::vector<sockaddr_storage> candidates_;
  size_t tried_ = 0;
  std::list<Attempt> attempts_;
  uv_getaddrinfo_t look_up_;
  bool looking_up_ = false;
  bool no_such_host_ = false;
  bool ended_ = false;
  std::string why_ = "no address";
};

class UvNet final : public Net {
 public:
  UvNet(UvLoop& loop, Clock& clock) : loop_(loop), clock_(clock) {}

  Future<Result<std::unique_ptr<Connection>>> connect(Address address, Duration timeout) override {
    auto where = split_address(address);
    if (!where || where->port == "0") {  // 0 is for listening: the system chooses.
      return ready_future<Result<std::unique_ptr<Connection>>>(loop_, std::unexpected(not_an_address(address)));
    }
    auto* connecting = new Connecting(loop_, buffer_, clock_, known_, std::move(address));
    return connecting->start(*where, timeout);
  }

  Result<std::unique_ptr<Listener>> listen(const Address& address) override {
    auto where = split_address(address);
    if (!where) return std::unexpected(not_an_address(address));
    sockaddr_storage name{};
    if (!numeric(*where, name)) {
      // Blocks, once, when a server starts.
      addrinfo hints{};
      hints.ai_socktype = SOCK_STREAM;
      hints.ai_flags = AI_PASSIVE;
      uv_getaddrinfo_t request;
      int status = uv_getaddrinfo(loop_.uv(), &request, nullptr, where->host.c_str(), where->port.c_str(), &hints);
      if (status != 0) return fail(Code::kUnavailable, "cannot listen on " + address + ": " + uv_words(status));
      std::memcpy(&name, request.addrinfo->ai_addr, request.addrinfo->ai_addrlen);
      uv_freeaddrinfo(request.addrinfo);
    }
    auto* acceptor = new Acceptor(loop_, buffer_);
    auto listener = std::make_unique<UvListener>(acceptor);
    RETURN_IF_ERROR(acceptor->listen(address, name));
    return listener;
  }

 private:
  UvLoop& loop_;
  Clock& clock_;
  ReadBuffer buffer_;
  std::shared_ptr<KnownHosts> known_ = std::make_shared<KnownHosts>();
};

}  // namespace

std::unique_ptr<Net> make_net(UvLoop& loop, Clock& clock) { return std::make_unique<UvNet>(loop, clock); }

}  // namespace understudy
