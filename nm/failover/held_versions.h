// What a half that is not in sync has confirmed of sync writes goes into the log before it is acknowledged,
// as a promised hint does. That half's jobs may wait for hours, and by them the name node tells what it
// lacks: to a hint, to REPLACE, and to an acting primary whose own log has lost something.
#pragma once

#include <string>

#include "common/env/task.h"
#include "common/wire/durability.pb.h"
#include "nm/catalogue/types.h"

namespace understudy {

class Announcements;
class Catalogue;
class Proposer;

struct HeldVersions {
  std::string source;
  std::string target;
  Incarnation incarnation = 0;  // Of the target, before it was asked.
  const wire::ApplyRequest* asked = nullptr;
  const wire::ReplicateReply* answer = nullptr;
};

// All pointers outlive it.
Task<Status> note_held(Catalogue* catalogue, Proposer* proposer, Announcements* announcements,
                       HeldVersions held);

}  // namespace understudy
