// What SEARCH finds: names that have a text in them, in any letter case, or that fit a pattern as shells have
// them. Pure.
#pragma once

#include <string>
#include <string_view>

namespace understudy {

class NameMatch {
 public:
  // With * or ? in it, it is a pattern for the whole name: any characters, any one character.
  explicit NameMatch(std::string_view wanted);
  bool operator()(std::string_view name) const;

 private:
  std::string as_typed_;
  std::u32string folded_;  // No star follows another.
  bool pattern_ = false;
};

}  // namespace understudy
