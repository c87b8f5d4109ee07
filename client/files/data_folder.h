// Whether a local folder is where servers keep their data.
#pragma once

#include <string>

#include "common/env/env.h"

namespace understudy::client {

// Of a server that runs or ran here, or of a whole local cluster. It has keys and passwords in it, and
// changes with whatever is stored: no tree takes it along, and none replaces it.
bool is_data_folder(Disk& disk, const std::string& folder);

// A file system's `lost+found`: it is not the user's, who may not read it.
bool is_disks_own(Env& env, const std::string& folder);

}  // namespace understudy::client
