// A file of settings, one `name=value` a line, as people write and save them: `name: value` and blanks around
// either, any letter case, `_` for `-`, a leading `--`, quotes around a value, comments behind `#` or `;`,
// a list in brackets, a line `[default]`, CRLF, a byte-order mark. What is not understood is an error that
// names the line, never left out.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace understudy {

struct Setting {
  std::string name;  // As in `known`.
  std::string value;
};

struct KnownSetting {
  std::string name;
  bool alone = false;  // May stand without a value, and is `true` then.
};

// `file` stands in errors. INVALID: the text is UTF-16, a line is no setting, a name is not one of `known`
// (then the nearest one is named) or comes twice.
Result<std::vector<Setting>> parse_settings(std::string_view text, const std::string& file,
                                            const std::vector<KnownSetting>& known);

// One value of such a file, whatever else it has; empty: none.
std::string find_setting(std::string_view text, const std::string& name);

// The value of a setting that may stand alone; nothing: it says neither yes nor no.
std::optional<bool> parse_switch(std::string_view value);

// Of a file that a program wrote, and somebody may have edited: a value is the rest of its line, with all
// quotes and `#`. A line without `=` is somebody's note, and goes to `left_out`, if there is one.
std::vector<Setting> parse_plain_settings(std::string_view text,
                                          std::vector<std::string>* left_out = nullptr);

// "a, b" as a and b.
std::vector<std::string> split_list(std::string_view list);

// The one of `known` that was probably meant; empty if none is near.
std::string nearest_word(std::string_view word, const std::vector<std::string>& known);

}  // namespace understudy
