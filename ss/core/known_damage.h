// Stretches of a log that were found damaged and are not repaired. No two overlap.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "common/base/types.h"

namespace understudy {

class KnownDamage {
 public:
  struct Stretch {
    Lsn to{};
    std::string why;  // It is not repaired, as was told last; empty: nobody has tried yet.
  };

  // In place of what was known of these positions.
  void note(Lsn from, Lsn to, std::string why);
  // What reaches beyond these positions stays known.
  void forget(Lsn from, Lsn to);

  bool contains(Lsn lsn) const;
  // Whether that reason stands for a stretch that has some of these positions.
  bool was_told(Lsn from, Lsn to, const std::string& why) const;
  // By their first positions.
  const std::map<Lsn, Stretch>& stretches() const { return stretches_; }

 private:
  std::map<Lsn, Stretch>::const_iterator first_behind(Lsn lsn) const;

  std::map<Lsn, Stretch> stretches_;
};

}  // namespace understudy
