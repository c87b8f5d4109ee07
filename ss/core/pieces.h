// How the chunks that an edit touches are cut again (docs/decisions/0036-edits.md). Pure.
#pragma once

#include <cstdint>
#include <vector>

namespace understudy {

// The sizes of the pieces for so many bytes, in which somebody has written up to `written_end`. The one
// around that place is small, so that the next edit near it costs little. The others are large, so that they
// are few.
std::vector<uint32_t> piece_sizes(uint64_t size_bytes, uint64_t written_end);

}  // namespace understudy
