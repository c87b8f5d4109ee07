// Sets versions of one file aside at a half, outside a comparison. EVENTS names them first: once they are set
// aside, nobody who comes behind a power cut finds anything to tell.
#pragma once

#include <map>
#include <string>

#include "nm/servers/server_calls.h"

namespace understudy {

class Proposer;

// The versions of `done` that `listed` does not name.
wire::SetAsideDone unlisted(const wire::SetAsideDone& done, const wire::SetAsideDone& listed);

class AsideTeller {
 public:
  // All pointers outlive it.
  AsideTeller(Catalogue* catalogue, Proposer* proposer, ServerLinks* links)
      : catalogue_(catalogue), proposer_(proposer), links_(links) {}

  // All behind `keep`, if `head` is still the newest there.
  Task<Status> set_aside(std::string target, FileId file, Version keep, Version head, Fates fates);

 private:
  Task<Result<wire::SetAsideDone>> list(std::string target, FileId file, Version keep, Version head);
  Task<Status> tell(std::string target, wire::SetAsideDone versions, const Fates* fates);

  Catalogue* catalogue_;
  Proposer* proposer_;
  ServerLinks* links_;
  // Named, and not set aside yet. A half that refuses is asked several times a second.
  std::map<std::pair<std::string, FileId>, wire::SetAsideDone> told_;
};

}  // namespace understudy
