// What differs where systemd has started this process, as by the units of packaging/systemd.
#pragma once

#include <string>
#include <vector>

namespace understudy {

bool is_service();
// Those that are emptied of this service's files when it stops.
std::vector<std::string> private_folders();
// Where a path leads. Its end need not exist.
std::string behind_links(const std::string& path);

}  // namespace understudy
