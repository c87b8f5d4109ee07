// Addresses as people give them. Nothing is resolved here.
#pragma once

#include <optional>
#include <string>

#include "common/base/result.h"

namespace understudy {

struct HostPort {
  std::string host;  // Without brackets.
  std::string port;
};
std::optional<HostPort> split_address(const std::string& address);
Error not_an_address(const std::string& address);

// The value of --advertise, with port 0 where it has none. Empty stays so.
Result<std::string> parse_advertise(const std::string& text);
// What that leaves open is taken from where the server listens.
std::string advertised_address(const std::string& advertise, const std::string& listening);

}  // namespace understudy
