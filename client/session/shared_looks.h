// Each call that waits for a storage server asks the name node from time to time whether another one serves.
// Where many wait for the same server, a few ask for all. Pure.
#pragma once

#include <map>
#include <string>

#include "common/base/types.h"

namespace understudy::client {

class SharedLooks {
 public:
  static constexpr Duration kEvery = std::chrono::milliseconds(200);

  // `own`: when that call began, or looked last. Its file may have gone elsewhere alone.
  bool is_to_look(const std::string& server, Instant own, Instant now) {
    Looks& looks = looks_[server];
    if (now >= looks.since + kEvery) {
      looks.since = now;
      looks.count = 0;
    }
    return ++looks.count <= kForAll || own <= looks.moved_at || now >= own + kOwnEvery;
  }
  // Now all that wait there look for themselves.
  void found_moved(const std::string& server, Instant now) { looks_[server].moved_at = now; }

 private:
  static constexpr int kForAll = 4;
  static constexpr Duration kOwnEvery = std::chrono::seconds(5);

  struct Looks {
    Instant since{};
    int count = 0;
    Instant moved_at = Instant::min();
  };
  std::map<std::string, Looks> looks_;
};

}  // namespace understudy::client
