// What differs where systemd has started this process, as by the units of packaging/systemd.
#pragma once

#include <string>
#include <vector>

namespace understudy {

bool is_service();
// Those that only this service sees, and that go with all in them when it stops.
std::vector<std::string> private_folders();

}  // namespace understudy
