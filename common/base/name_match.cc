#include "common/base/name_match.h"

#include <algorithm>
#include <cstdint>

#include "common/base/path.h"
#include "common/base/utf8.h"

namespace understudy {
namespace {

// Small letters, in scripts that have them: Latin, Greek, Cyrillic.
char32_t small(uint32_t c) {
  if ((c >= 'A' && c <= 'Z') || (c >= 0xc0 && c <= 0xde && c != 0xd7) || (c >= 0x391 && c <= 0x3a9) ||
      (c >= 0x410 && c <= 0x42f))
    return c + 32;
  if (c >= 0x400 && c <= 0x40f) return c + 80;
  const bool even_is_capital = (c >= 0x100 && c <= 0x137 && c != 0x130) || (c >= 0x14a && c <= 0x177) ||
                               (c >= 0x460 && c <= 0x481) || (c >= 0x48a && c <= 0x4bf);
  const bool odd_is_capital = (c >= 0x139 && c <= 0x148) || (c >= 0x179 && c <= 0x17e);
  if ((even_is_capital && c % 2 == 0) || (odd_is_capital && c % 2 == 1)) return c + 1;
  return c;
}

std::u32string folded(std::string_view text) {
  std::u32string all;
  all.reserve(text.size());
  while (!text.empty()) all.push_back(small(take_character(text)));
  return all;
}

bool fits(std::u32string_view name, std::u32string_view pattern) {
  size_t n = 0, p = 0;
  size_t star = pattern.npos, tried = 0;
  while (n < name.size()) {
    if (p < pattern.size() && (pattern[p] == U'?' || pattern[p] == name[n]) && pattern[p] != U'*') {
      ++n, ++p;
    } else if (p < pattern.size() && pattern[p] == U'*') {
      star = p++;
      tried = n;
    } else if (star != pattern.npos) {
      p = star + 1;
      n = ++tried;
    } else {
      return false;
    }
  }
  while (p < pattern.size() && pattern[p] == U'*') ++p;
  return p == pattern.size();
}

}  // namespace

NameMatch::NameMatch(std::string_view wanted) : as_typed_(wanted.substr(0, kNameSizeMax + 1)) {
  // What is too long for any name stays so when it is cut there.
  while (!wanted.empty() && folded_.size() <= 2 * (kNameSizeMax + 1)) {
    folded_.push_back(small(take_character(wanted)));
    if (folded_.back() == U'*') wanted.remove_prefix(std::min(wanted.find_first_not_of('*'), wanted.size()));
  }
  pattern_ = folded_.find_first_of(U"*?") != folded_.npos;
}

bool NameMatch::operator()(std::string_view name) const {
  if (name.contains(as_typed_)) return true;
  const std::u32string small_letters = folded(name);
  return pattern_ ? fits(small_letters, folded_) : small_letters.contains(folded_);
}

}  // namespace understudy
