// What stays in a name node's folder when another one begins there and joins: nobody else has it.
#pragma once

#include <string_view>

namespace understudy {

inline bool outlasts_name_node(std::string_view name) {
  const std::string_view unrotated = name.substr(0, name.find('.'));
  return unrotated == "audit" || unrotated == "log" || name == "backups" || name == "lost+found";
}

}  // namespace understudy
