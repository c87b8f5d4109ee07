// Whether a file goes on from a version that a session saw before a failover.
#pragma once

#include "ss/store/file_store.h"

namespace understudy {

// Whether the newest version goes back to `version`, or to what came back of it. What retention has forgotten
// is taken to be there.
Task<Result<bool>> goes_back_to(FileStore* store_outliving, FileId file, Version version);

}  // namespace understudy
