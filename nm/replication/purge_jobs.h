// Purges that a half has missed, and that cannot reach it as its partner's tombstones.
#pragma once

#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/types.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;

// Its file was deleted by this catalogue, and has been purged or has expired since.
bool is_purge(Catalogue& catalogue, const Job& job);

// Ends when `half` keeps nothing of such files. It needs no lease for that, and the jobs stay. Both pointers
// outlive it.
Task<Status> drop_purged(Env& env, Catalogue* catalogue, ServerLinks* links, std::string half);

}  // namespace understudy
