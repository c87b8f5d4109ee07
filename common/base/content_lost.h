// How a storage server's refusal ends when no half has a version's content any more. Clients know it by that,
// and add no advice of their own.
#pragma once

#include <string_view>

namespace understudy {

inline constexpr std::string_view kContentLost =
    "was damaged before it was copied, and its content is lost; HISTORY lists what is left, UNDO goes back, "
    "PUT writes it anew";

}  // namespace understudy
