// Zstandard, where it pays (docs/decisions/0027-compression.md). Any thread may call these.
#pragma once

#include <optional>

#include "common/base/types.h"

namespace understudy {

// kQuick: somebody waits for it.
enum class Effort : bool { kQuick, kThorough };

// Nothing where less than an eighth would be saved. Of long bytes a sample tells, so a photo costs little.
std::optional<Bytes> compress(BytesView bytes, Effort effort);

// Nothing unless they begin with one whole frame that holds at most `size_max` bytes; no more is allocated.
// What stands behind that frame is not looked at.
std::optional<Bytes> decompress(BytesView compressed, size_t size_max);

}  // namespace understudy
