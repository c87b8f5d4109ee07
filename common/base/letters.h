// Letters in one case, whatever the locale. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace understudy {

// Of all scripts: equal for what differs only in case.
char32_t folded_letter(uint32_t character);
std::u32string folded_letters(std::string_view text);

// Of ASCII alone.
inline std::string small_letters(std::string_view text) {
  std::string small(text);
  for (char& c : small) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c + 32);
  }
  return small;
}

}  // namespace understudy
