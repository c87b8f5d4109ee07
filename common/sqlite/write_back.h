// Brings what the page cache has of a long write-ahead log to the disk a little at a time, ahead of its sync.
// That one would hand the disk all of it at once, and other syncs would stand behind it.
#pragma once

#include <string>

#include "common/base/result.h"

namespace understudy {

// Blocks. A failure is that of a sync: the kernel tells of it once. Not for a database itself, whose locks
// end with any descriptor of it.
Status write_back_in_steps(const std::string& path);

}  // namespace understudy
