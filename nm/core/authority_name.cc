#include "nm/core/authority_name.h"

#include <charconv>
#include <cstdint>
#include <optional>

namespace understudy {
namespace {

constexpr std::string_view kAuthority = "cluster authority ";
constexpr std::string_view kAfter = " after ";

struct Descent {
  std::string_view first;
  uint32_t rotations = 0;
};

std::optional<Descent> descent_of(std::string_view name) {
  if (!name.starts_with(kAuthority)) return std::nullopt;
  name.remove_prefix(kAuthority.size());
  const size_t blank = name.find(' ');
  if (blank == std::string_view::npos) return Descent{name, 0};
  uint32_t rotations = 0;
  const char* end = name.data() + name.size();
  const auto read = std::from_chars(name.data() + blank + 1, end, rotations);
  const std::string_view rest(read.ptr, end);
  if (read.ec != std::errc() || !rest.starts_with(kAfter)) return std::nullopt;
  return Descent{rest.substr(kAfter.size()), rotations};
}

}  // namespace

std::string authority_name(std::string_view mark, std::string_view replaced) {
  std::string name = std::string(kAuthority).append(mark);
  if (const auto before = descent_of(replaced))
    name.append(" " + std::to_string(before->rotations + 1)).append(kAfter).append(before->first);
  return name;
}

bool is_later_authority(std::string_view name, std::string_view than) {
  const auto one = descent_of(name), other = descent_of(than);
  return one && other && one->first == other->first && one->rotations > other->rotations;
}

}  // namespace understudy
