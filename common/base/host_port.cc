#include "common/base/host_port.h"

#include <algorithm>

namespace understudy {

std::optional<HostPort> split_address(const std::string& address) {
  HostPort result;
  auto colon = address.rfind(':');
  if (colon == std::string::npos) return std::nullopt;
  result.host = address.substr(0, colon);
  result.port = address.substr(colon + 1);
  if (result.host.size() >= 2 && result.host.front() == '[' && result.host.back() == ']') {
    result.host = result.host.substr(1, result.host.size() - 2);
  } else if (result.host.find(':') != std::string::npos) {
    return std::nullopt;
  }
  bool digits =
      !result.port.empty() && result.port.size() <= 5 &&
      std::all_of(result.port.begin(), result.port.end(), [](char c) { return c >= '0' && c <= '9'; });
  if (result.host.empty() || !digits || std::stoi(result.port) > 65535) return std::nullopt;
  return result;
}

Error not_an_address(const std::string& address) {
  return Error{Code::kInvalid, address + ": not an address: want host:port or [v6-address]:port"};
}

Result<std::string> parse_advertise(const std::string& text) {
  if (text.empty() || split_address(text)) return text;
  const bool is_port = text.find_first_not_of("0123456789") == std::string::npos;
  if (!is_port && split_address(text + ":0")) return text + ":0";
  return fail(Code::kInvalid, "--advertise " + not_an_address(text).message);
}

std::string advertised_address(const std::string& advertise, const std::string& listening) {
  if (advertise.empty()) return listening;
  if (!advertise.ends_with(":0")) return advertise;
  return advertise.substr(0, advertise.size() - 1) + listening.substr(listening.rfind(':') + 1);
}

}  // namespace understudy
