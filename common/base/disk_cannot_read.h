// How a storage server says that its disk cannot read at all, to its partner and to the name node. Such a
// disk may read again, so what it holds is waited for.
#pragma once

#include <string_view>

#include "common/base/result.h"

namespace understudy {

inline constexpr std::string_view kDiskCannotRead = "; its disk cannot read now, check the cable";

inline bool disk_cannot_read(const Error& error) { return error.message.contains(kDiskCannotRead); }

}  // namespace understudy
