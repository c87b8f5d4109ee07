// What a name node that goes on alone is to leave of its log. Nobody is left to tell it what was committed.
//
// A leader that is cut off takes requests for a moment longer. If the others went on without them, one of
// those could remove a folder that has been in use since. The storage servers know of every change of names
// that did happen, so it costs little to leave the last ones. They do not know of promised hints.
#pragma once

#include <cstdint>

#include "nm/core/raft/log.h"

namespace understudy {

// The first entry behind `applied` that a user asked for in the last moments, and that no promised hint
// follows. Beyond the log if there is none.
uint64_t first_in_doubt(const raft::Log& log, uint64_t applied);

}  // namespace understudy
