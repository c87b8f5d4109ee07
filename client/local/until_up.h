// What `understudy up` waits for once it has started the servers, and what it says if that does not come.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/session/session.h"

namespace understudy::client {

struct Awaited {
  std::string data;                  // The local cluster's folder.
  std::vector<std::string> started;  // Its servers that were just started.
  std::optional<uint32_t> pairs;     // Nothing: only until the name node has accepted a storage server.
};

// Until every pair serves and both of its halves are there. Who cannot log in waits until the storage servers
// have registered. UNAVAILABLE, with what is missing.
Task<Status> wait_until_up(Env& env, Session* session, Awaited awaited, Duration timeout);

}  // namespace understudy::client
