#include "common/base/letters.h"

#include <clocale>
#include <cwctype>

#include "common/base/utf8.h"

namespace understudy {

char32_t folded_letter(uint32_t character) {
  if (character < 0x80) return character >= 'A' && character <= 'Z' ? character + 32 : character;
  static const locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  // By way of the capital, which a Greek sigma has one of for its two small forms.
  return unicode == nullptr ? character : towlower_l(towupper_l(character, unicode), unicode);
}

std::u32string folded_letters(std::string_view text) {
  std::u32string all;
  all.reserve(text.size());
  while (!text.empty()) all.push_back(folded_letter(take_character(text)));
  return all;
}

}  // namespace understudy
