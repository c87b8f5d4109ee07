// A data folder that was just copied or moved here may be in the page cache only. A server that acknowledged
// something on top of it would lose both to a power cut.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace understudy {

// Syncs what was lately changed in it, if it has the file `mark`. Fails only where the disk does: whatever
// else is wrong, the start tells. Call it before SQLite opens anything there, whose locks a close would end.
Status sync_copied_folder(const std::string& folder, std::string_view mark);

}  // namespace understudy
