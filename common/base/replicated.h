// How much of a server's log the other half has, by file: one that the other half does not take is not to
// hold up the retention of all others.
#pragma once

#include <algorithm>
#include <map>

#include "common/base/types.h"

namespace understudy {

struct Replicated {
  Lsn all{};                       // Of every file; kNoLsn: not known.
  Lsn others{};                    // Of every file that is not named here,
  std::map<FileId, Lsn> behind{};  // and of those.
  bool other_is_new = false;       // It lost what it had.
  bool is_filling = false;         // This one is yet to get some of what the other has.
  bool acts = false;               // This one is the acting primary.

  Lsn of(FileId file) const {
    const auto named = behind.find(file);
    return named != behind.end() ? named->second : std::max(all, others);
  }
  bool operator==(const Replicated&) const = default;
};

}  // namespace understudy
