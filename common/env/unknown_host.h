// Of a dial that has failed: no host has that name. It may be mistyped, or have gone with its machine.
#pragma once

#include "common/base/result.h"

namespace understudy {

inline bool is_unknown_host(const Error& error) {
  return error.code == Code::kInvalid && error.message.starts_with("cannot connect to ");
}

}  // namespace understudy
