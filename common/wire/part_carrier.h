// Brings the many versions of one job to the other half in several parts at once. One after the other, each
// part would wait a round trip for the answer to the last.
//
// The versions of an epoch are numbered without gaps, so a part can be asked for before the one in front of
// it has come. Parts are applied in their order. Nothing is mended here: the first part that does not go as
// expected ends it all, and the next attempt of the job finds out why.
#pragma once

#include <algorithm>
#include <optional>

#include "common/env/line_window.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

// The two halves, however calls get there.
class PartEnds {
 public:
  virtual ~PartEnds() = default;
  virtual Task<Result<wire::FetchReply>> fetch(wire::FetchRequest request) = 0;
  // Adds the epoch and the pair. What is given first is applied first.
  virtual Task<Result<wire::ApplyReply>> apply(wire::ApplyRequest request) = 0;
  // False: nothing more is to be applied.
  virtual bool goes_on() const = 0;
};

// What a FETCH has left of one file.
struct RestInParts {
  wire::FetchRequest request;  // For all of it.
  uint64_t part_versions = 0;  // So many probably fit into an answer,
  uint64_t part_bytes = 0;     // and take about so much.
};

// Nothing: the answer has all, or versions of several files, or their chunks have to be carried.
std::optional<RestInParts> rest_in_parts(const wire::FetchRequest& asked, const wire::FetchReply& answer);

struct CarriedParts {
  Version upto;            // The target has this one. None: no part has arrived.
  wire::FetchedPart part;  // Of all that have arrived.
  uint64_t target_lsn = 0;
};

// Call it when the target has what that FETCH brought. It begins no part after two seconds, so that its
// caller can tell how far it has come. The pointers outlive it.
Task<CarriedParts> carry_parts(Env& env, PartEnds* ends, LineWindow* line, RestInParts rest);

// Makes `part` stand for `next` too, which follows it.
inline void add_part(wire::FetchedPart* part, const wire::FetchedPart& next) {
  part->set_bytes(part->bytes() + next.bytes());
  part->set_lsn(std::max(part->lsn(), next.lsn()));
}

}  // namespace understudy
