// What a node is called that has had to give its name to another one.
#pragma once

#include <fmt/format.h>

#include <string>

#include "common/base/path.h"
#include "nm/catalogue/types.h"

namespace understudy {

// Without its old name where both would be too long for any path to lead there.
inline std::string recovered_name(const Node& node) {
  const std::string suffix = fmt::format(" (recovered {:016x})", number(node.id));
  return check_name(node.name + suffix) ? node.name + suffix : suffix.substr(1);
}

}  // namespace understudy
