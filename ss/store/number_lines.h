// The lines of the small files `scrub` and `damage`: a name and a decimal number.
#pragma once

#include <charconv>
#include <string_view>

#include "common/base/types.h"

namespace understudy {

// Takes such a line off the front of `text`.
inline bool take_number(BytesView& text, std::string_view name, uint64_t& value) {
  if (!text.starts_with(name)) return false;
  text.remove_prefix(name.size());
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end == text.data() + text.size() || *end != '\n') return false;
  text.remove_prefix(static_cast<size_t>(end - text.data()) + 1);
  return true;
}

}  // namespace understudy
