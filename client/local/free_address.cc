#include "client/local/free_address.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

namespace understudy::client {

bool can_listen_on(const Address& address) {
  const size_t colon = address.rfind(':');
  if (colon == Address::npos) return false;
  const std::string host = address.starts_with('[') ? address.substr(1, colon - 2) : address.substr(0, colon);
  const addrinfo wanted{.ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), address.c_str() + colon + 1, &wanted, &found) != 0) return false;
  const int probe = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int yes = 1;
  const bool free = probe >= 0 && setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
                    bind(probe, found->ai_addr, found->ai_addrlen) == 0;
  if (probe >= 0) close(probe);
  freeaddrinfo(found);
  return free;
}

}  // namespace understudy::client
