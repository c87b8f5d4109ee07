// The least that a store with two durable copies and TLS has to do: it appends each request to a log, and
// answers. It has no names, users, checksums, index or audit trail, and nothing can be read from it. So it
// shows how fast any such store can be on this machine. bench/peers.sh compiles and starts it.
//
//   bare LOG PORT [PORT_OF_THE_SECOND]
//
// All that came in one turn shares one write, past the page cache, into blocks that were written before. The
// second copy is on its way meanwhile; if nobody waits for it, it goes with those of the next milliseconds.
#include "bare.h"

#include <fcntl.h>
#include <openssl/x509.h>
#include <sys/epoll.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstring>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

namespace bare {
namespace {

using Clock = std::chrono::steady_clock;
using Clients = std::vector<std::shared_ptr<Connection>>;

constexpr size_t kBlockBytes = 4096;
constexpr size_t kLogBytes = 64 << 20;  // It is written round and round.
constexpr size_t kGatheredBytesMax = 1 << 20;
constexpr auto kGatherFor = std::chrono::milliseconds(8);

class Log {
 public:
  explicit Log(const char* path) : file_(open(path, O_CREAT | O_WRONLY | O_DIRECT | O_DSYNC, 0600)) {
    append(std::string(kLogBytes, '\0'));
  }
  void append(const std::string& bytes) {
    const size_t size = (bytes.size() + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
    if (size > kLogBytes) give_up("more than the log holds came at once");
    if (end_ + size > kLogBytes) end_ = 0;
    std::memcpy(buffer_, bytes.data(), bytes.size());
    if (pwrite(file_, buffer_, size, static_cast<off_t>(end_)) != static_cast<ssize_t>(size))
      give_up(std::string("the log: ") + std::strerror(errno));
    end_ += size;
  }

 private:
  int file_;
  void* buffer_ = std::aligned_alloc(kBlockBytes, kLogBytes);
  size_t end_ = 0;
};

SSL_CTX* server_context() {
  EVP_PKEY* key = EVP_EC_gen("P-256");
  X509* certificate = X509_new();
  X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
  X509_gmtime_adj(X509_getm_notAfter(certificate), 0);
  X509_set_pubkey(certificate, key);
  X509_sign(certificate, key, EVP_sha256());
  SSL_CTX* context = new_context();
  if (SSL_CTX_use_cert_and_key(context, certificate, key, nullptr, 1) != 1) give_up("no certificate");
  return context;
}

void answer(const Clients& clients) {
  for (const auto& client : clients) client->send("+", 1);
}

class Server {
 public:
  Server(const char* log, int port, int second_port) : log_(log) {
    if (second_port != 0) {
      second_ = std::make_unique<Connection>(second_port);
      watch(second_->socket());
    }
    const sockaddr_in address = loopback(port);
    if (bind(listener_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        listen(listener_, SOMAXCONN) != 0)
      give_up(std::string("listening: ") + std::strerror(errno));
    watch(listener_);
  }

  void turn() {
    std::array<epoll_event, 256> ready{};
    const int patience = gathered_.empty() ? -1 : static_cast<int>(kGatherFor.count());
    const int count = epoll_wait(poll_, ready.data(), ready.size(), patience);
    for (int i = 0; i < count; ++i) take(ready[static_cast<size_t>(i)].data.fd);
    if (second_) pass_on();
    if (came_.empty()) return;
    log_.append(came_);
    came_.clear();
    answer(std::exchange(want_one_, {}));
  }

 private:
  void watch(int socket) const {
    epoll_event event{.events = EPOLLIN, .data = {.fd = socket}};
    epoll_ctl(poll_, EPOLL_CTL_ADD, socket, &event);
  }

  void take(int socket) {
    if (socket == listener_) return admit();
    if (second_ && socket == second_->socket()) return take_confirmations();
    take_requests(clients_[static_cast<size_t>(socket)]);
  }

  void take_requests(std::shared_ptr<Connection>& client) {
    do {
      Head head;
      const size_t at = came_.size();
      if (!client->receive(&head, sizeof head) || head.size > kLogBytes) return client.reset();
      came_.resize(at + head.size);
      if (!client->receive(came_.data() + at, head.size)) return client.reset();
      (head.on_both != 0 && second_ ? want_both_ : want_one_).push_back(client);
    } while (client->has_more());
  }

  void admit() {
    auto client = std::make_shared<Connection>(context_, accept(listener_, nullptr, nullptr));
    if (!client->accept()) return;
    const auto place = static_cast<size_t>(client->socket());
    clients_.resize(std::max(clients_.size(), place + 1));
    watch(client->socket());
    clients_[place] = std::move(client);
    if (clients_[place]->has_more()) take_requests(clients_[place]);
  }

  // The own copy is durable by now: it was written in the turn that sent the other.
  void take_confirmations() {
    do {
      char confirmed = 0;
      if (!second_->receive(&confirmed, 1)) give_up("the second copy's server is gone");
      answer(under_way_.front());
      under_way_.pop_front();
    } while (second_->has_more());
  }

  void pass_on() {
    if (gathered_.empty()) {
      if (came_.empty()) return;
      gathered_.resize(sizeof(Head));
      gathered_until_ = Clock::now() + kGatherFor;
    }
    gathered_ += came_;
    if (want_both_.empty() && gathered_.size() < kGatheredBytesMax && Clock::now() < gathered_until_) return;
    const Head head{.size = static_cast<uint32_t>(gathered_.size() - sizeof(Head))};
    std::memcpy(gathered_.data(), &head, sizeof head);
    second_->send(gathered_.data(), gathered_.size());
    gathered_.clear();
    under_way_.push_back(std::exchange(want_both_, {}));
  }

  Log log_;
  SSL_CTX* context_ = server_context();
  int poll_ = epoll_create1(0);
  int listener_ = socket(AF_INET, SOCK_STREAM, 0);
  std::unique_ptr<Connection> second_;
  Clients clients_;  // By socket.
  std::string came_, gathered_;
  Clock::time_point gathered_until_;
  Clients want_one_, want_both_;
  std::deque<Clients> under_way_;  // Who waits for each frame that the second has not confirmed.
};

}  // namespace
}  // namespace bare

int main(int argc, char** argv) {
  if (argc < 3) give_up("bare LOG PORT [PORT_OF_THE_SECOND]");
  std::signal(SIGPIPE, SIG_IGN);
  bare::Server server(argv[1], std::atoi(argv[2]), argc > 3 ? std::atoi(argv[3]) : 0);
  std::puts("listening");
  std::fflush(stdout);
  for (;;) server.turn();
}
