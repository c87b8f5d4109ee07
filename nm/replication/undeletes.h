// The name node's own requests around a file that comes back at its acting primary.
#pragma once

#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

// A DELETE was begun while `done` was carried out, and answered with the tombstone that was there: what came
// back behind that one is nobody's, and goes again. All pointers outlive it.
Task<void> remove_again(Catalogue* catalogue, ServerLinks* links, Proposer* proposer,
                        wire::UndeleteFileRequest done);

// `acting` stands at a tombstone, and the version that brought the file back is lost or on the other half
// only: the file comes back once more. Its version; none: it has no name any more, or no content there. An
// error: try again later.
Task<Result<Version>> undelete_again(Catalogue* catalogue, ServerLinks* links, Proposer* proposer,
                                     std::string acting, FileId file);

struct BackAgain {
  Version version;
  bool is_older = false;  // Than the lost one, by size or time.
};
// The same where the newest version is lost. It waits for the announcement, which would end a mark
// of that loss.
Task<Result<BackAgain>> undelete_what_is_left(Env& env, Catalogue* catalogue, ServerLinks* links,
                                              Proposer* proposer, std::string acting, FileId file);

}  // namespace understudy
