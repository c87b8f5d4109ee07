// What the bare store (bare.cc) and its clients (load.cc) share: frames over TLS on loopback.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>

[[noreturn]] inline void give_up(const std::string& why) {
  std::fprintf(stderr, "error: %s\n", why.c_str());
  std::exit(1);
}

namespace bare {

// Stands before each request's bytes. The answer is one byte.
struct Head {
  uint32_t size = 0;
  uint32_t on_both = 0;  // Else it is answered when the first copy is durable.
};

inline sockaddr_in loopback(int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

inline SSL_CTX* new_context() {
  SSL_CTX* context = SSL_CTX_new(TLS_method());
  SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_read_ahead(context, 1);
  return context;
}

// A connection that blocks. Certificates are not checked: that costs nothing once it stands.
class Connection {
 public:
  Connection(SSL_CTX* context, int socket) : socket_(socket), tls_(SSL_new(context)) {
    const int on = 1;
    setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(socket_, IPPROTO_TCP, TCP_CONGESTION, "reno", 4);  // No pacing.
    SSL_set_fd(tls_, socket_);
  }
  explicit Connection(int port) : Connection(client_context(), ::socket(AF_INET, SOCK_STREAM, 0)) {
    const sockaddr_in address = loopback(port);
    if (connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        SSL_connect(tls_) != 1)
      give_up("no bare store answers");
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() {
    SSL_free(tls_);
    close(socket_);
  }

  int socket() const { return socket_; }
  bool accept() { return SSL_accept(tls_) == 1; }
  bool send(const void* bytes, size_t size) { return SSL_write(tls_, bytes, static_cast<int>(size)) > 0; }
  bool receive(void* bytes, size_t size) {
    for (size_t at = 0, more = 0; at < size; at += more) {
      if (SSL_read_ex(tls_, static_cast<char*>(bytes) + at, size - at, &more) != 1) return false;
    }
    return true;
  }
  bool has_more() const { return SSL_has_pending(tls_) == 1; }

 private:
  static SSL_CTX* client_context() {
    static SSL_CTX* context = new_context();
    return context;
  }
  int socket_;
  SSL* tls_;
};

}  // namespace bare
