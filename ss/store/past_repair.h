// The past of files where a part of the log was lost of which the index had not been told: nobody here knows
// which versions stood there. What goes onto them does: a version whose parent is not here had one that
// retention took, or the log lost. The other half tells, and has what was lost. It goes to the end of the
// log, and into its place in the line.
#pragma once

#include "ss/store/lost_chunks.h"
#include "ss/store/repair.h"

namespace understudy {

class PastRepair {
 public:
  PastRepair(StoreCore& core, Repair& repair, LostChunks& lost_chunks)
      : core_(core), env_(core.env()), repair_(repair), lost_chunks_(lost_chunks) {}
  // Until the past is whole.
  Task<void> keep();

 private:
  Task<Status> bring_lost_past();
  Task<Status> set_aside_before(FileId file, Version version);
  Task<Result<uint64_t>> bring_past_before(VersionRow row);
  Task<Result<bool>> bring_old_version(wire::VersionRecord about);

  StoreCore& core_;
  Env& env_;
  Repair& repair_;
  LostChunks& lost_chunks_;
};

}  // namespace understudy
