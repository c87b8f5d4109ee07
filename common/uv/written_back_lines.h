// A file of lines that sets out for the disk a MiB at a time. The kernel would hand the disk half a minute of
// them at once, and on a slow disk the log's syncs would stand behind that for seconds. It is no sync.
#pragma once

#include <memory>
#include <string>

#include "common/base/log.h"
#include "common/env/env.h"

namespace understudy {

// `lines` writes to `path`.
std::unique_ptr<LineSink> written_back(std::unique_ptr<LineSink> lines, std::string path, Workers* outliving);

}  // namespace understudy
