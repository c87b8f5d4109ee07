// A job leaves the versions that a sync write is bringing to that, and asks again until they are there.
#pragma once

#include <algorithm>

#include "common/base/types.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

inline constexpr Duration kPushedYet = std::chrono::milliseconds(50);

inline bool is_all_pushed(const wire::FetchReply& fetched) {
  return !fetched.files().empty() && std::ranges::all_of(fetched.files(), &wire::FetchedFile::pushed);
}

}  // namespace understudy
