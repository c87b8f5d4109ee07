// What a name node that goes on alone is to leave out of its log. Nobody is left to tell it what was
// committed.
//
// A leader that is cut off takes requests for a moment longer. If the others went on without them, one of
// those could remove a folder that has been in use since. The storage servers know of every change of names
// that did happen, so it costs little to leave the last ones out. They do not know of promised hints.
#pragma once

#include <cstdint>
#include <set>

#include "nm/core/raft/log.h"

namespace understudy {

// Of the entries behind `applied`: what users asked for in the last moments. New names stay if a promised
// hint follows, which may need them. But none stays behind an entry that is left out: it could get another
// id.
std::set<uint64_t> entries_in_doubt(const raft::Log& log, uint64_t applied);

}  // namespace understudy
