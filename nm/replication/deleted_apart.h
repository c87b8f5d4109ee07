// Files that each half of a pair has deleted by itself. No comparison makes their lines equal, so the half
// that does not act may alone have versions for an UNDELETE. After an UNDELETE that lasts until its job is
// done.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/env/task.h"
#include "common/wire/commands.pb.h"
#include "nm/replication/version_pages.h"

namespace understudy {

class Catalogue;

using ListedFiles = std::map<uint64_t, wire::FileDigest>;

// The headers of those versions, parents first, in files that can still come back. All pointers outlive it.
Task<Result<VersionRecords>> deleted_apart(Catalogue* catalogue, ServerLinks* links,
                                           const ListedFiles* at_acting, std::string other,
                                           const ListedFiles* at_other);

// The events which say that they stand beside their files now.
wire::Command tell_deleted_apart(Catalogue& catalogue, const std::string& other,
                                 const VersionRecords& versions);

}  // namespace understudy
