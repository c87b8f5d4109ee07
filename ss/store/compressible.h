// Which closed segment is packed for no other reason than that its contents get shorter by it. Each is looked
// at once, in the order of the log, by a sample; the log remembers how far that has come.
#pragma once

#include <optional>

#include "ss/core/compaction.h"
#include "ss/store/core.h"

namespace understudy {

// Nothing: none for now. `core` outlives the task.
Task<Result<std::optional<SegmentRun>>> next_compressible(StoreCore* core, CompactionFacts facts);

}  // namespace understudy
