// A job does not carry versions that a push is bringing. It asks again until the push has ended.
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
