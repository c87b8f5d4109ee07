// When links last led a client to a file. Storage servers know of no link in a path, so the name node answers
// a link's removal or change only once no client goes by what it said before. Pure.
#pragma once

#include <unordered_map>
#include <utility>

#include "common/base/location_life.h"

namespace understudy {

class FollowedLinks {
 public:
  // A client's clock may be 5 % slower.
  static constexpr Duration kInUseFor = kLocationLife * 106 / 100;

  // The leader before this one may have followed any link until `began`.
  explicit FollowedLinks(Instant began) : began_(began), turned_(began) {}

  void followed(FileId link, Instant now) {
    if (now >= turned_ + kInUseFor) {
      older_ = std::exchange(newer_, {});
      turned_ = now;
    }
    newer_[link] = now;
  }

  Instant in_use_until(FileId link) const {
    for (const auto* times : {&newer_, &older_}) {
      if (const auto last = times->find(link); last != times->end()) return last->second + kInUseFor;
    }
    return began_ + kInUseFor;
  }

 private:
  Instant began_;
  Instant turned_;
  // Since and before `turned_`. Never iterated.
  std::unordered_map<FileId, Instant> newer_;
  std::unordered_map<FileId, Instant> older_;
};

}  // namespace understudy
