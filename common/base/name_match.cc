#include "common/base/name_match.h"

#include <algorithm>
#include <cstdint>

#include "common/base/letters.h"
#include "common/base/path.h"
#include "common/base/utf8.h"

namespace understudy {
namespace {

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
    folded_.push_back(folded_letter(take_character(wanted)));
    if (folded_.back() == U'*') wanted.remove_prefix(std::min(wanted.find_first_not_of('*'), wanted.size()));
  }
  pattern_ = folded_.find_first_of(U"*?") != folded_.npos;
}

bool NameMatch::operator()(std::string_view name) const {
  if (name.contains(as_typed_)) return true;
  const std::u32string folded = folded_letters(name);
  return pattern_ ? fits(folded, folded_) : folded.contains(folded_);
}

}  // namespace understudy
