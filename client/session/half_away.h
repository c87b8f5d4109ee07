// Refusals of one file that needs the half that is away. They are UNAVAILABLE, but its pair serves the
// others.
#pragma once

#include <string_view>

#include "common/base/result.h"

namespace understudy::client {

// The acting primary lacks the version that was asked for.
inline constexpr std::string_view kVersionAway =
    "that version is not here, and may be on the half that is away";
// It has none at all.
inline constexpr std::string_view kComeBackWithIt = " that is away; they come back with it";
// Its copy is damaged.
inline constexpr std::string_view kMayBeWholeAway = ", and the other half, which may have it whole, is away";

// Whether the next file of that pair would be refused alike.
inline bool nobody_answered(const Error& error) {
  const std::string_view text = error.message;
  return error.code == Code::kUnavailable && !text.ends_with(kVersionAway) &&
         !text.ends_with(kComeBackWithIt) && !text.contains(kMayBeWholeAway);
}

}  // namespace understudy::client
