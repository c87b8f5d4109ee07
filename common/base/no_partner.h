// How the name node's refusal ends when a storage server asks for its partner, and its pair has one server
// only. Nothing comes of waiting then.
#pragma once

#include <string_view>

namespace understudy {

inline constexpr std::string_view kHasNoPartner = " has no partner";
// And one whose partner is away.
inline constexpr std::string_view kIsNotConnected = " is not connected";

}  // namespace understudy
