// Calls that wait for the same thing look from time to time whether it has happened. Where they are many, a
// few look for all. Pure.
#pragma once

#include <map>
#include <string>

#include "common/base/types.h"

namespace understudy::client {

class SharedLooks {
 public:
  // Each would like to look `every` so often. It does at least every `own_every`: its case may be another.
  SharedLooks(Duration every, Duration own_every) : every_(every), own_every_(own_every) {}

  Duration every() const { return every_; }
  // `own`: when that call began, or looked last.
  bool is_to_look(const std::string& awaited, Instant own, Instant now) {
    Looks& looks = looks_[awaited];
    if (now >= looks.since + every_) {
      looks.since = now;
      looks.count = 0;
    }
    return ++looks.count <= kForAll || own <= looks.changed_at || now >= own + own_every_;
  }
  // Now all that wait for it look for themselves.
  void changed(const std::string& awaited, Instant now) { looks_[awaited].changed_at = now; }

 private:
  static constexpr int kForAll = 4;

  struct Looks {
    Instant since{};
    int count = 0;
    Instant changed_at = Instant::min();
  };
  Duration every_;
  Duration own_every_;
  std::map<std::string, Looks> looks_;
};

}  // namespace understudy::client
