// Contents for tests: the same for a seed, and not the same for two.
#pragma once

#include "common/base/types.h"

namespace understudy {

// As a photo is: nothing makes them shorter.
Bytes some_bytes(uint64_t seed, size_t size);
// Words, which compression makes less than half as long.
Bytes some_text(uint64_t seed, size_t size);

}  // namespace understudy
