#include "common/base/settings_text.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <ranges>
#include <utility>

#include "common/base/path.h"

namespace understudy {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
constexpr std::string_view kBlanks = " \t\r\v\f";

std::string_view trimmed(std::string_view text) {
  size_t begin = text.find_first_not_of(kBlanks);
  if (begin == text.npos) return {};
  return text.substr(begin, text.find_last_not_of(kBlanks) - begin + 1);
}

// A comment begins a line, or stands behind a blank.
std::string_view without_comment(std::string_view line) {
  char quote = 0;
  for (size_t i = 0; i < line.size(); ++i) {
    const bool apart = i == 0 || kBlanks.contains(line[i - 1]);
    if (quote != 0) {
      if (line[i] == quote) quote = 0;
    } else if ((line[i] == '"' || line[i] == '\'') && (apart || line[i - 1] == '=' || line[i - 1] == ':')) {
      quote = line[i];
    } else if ((line[i] == '#' || line[i] == ';') && apart) {
      return line.substr(0, i);
    }
  }
  return line;
}

std::string_view unquoted(std::string_view value) {
  if (value.size() < 2 || (value.front() != '"' && value.front() != '\'') || value.back() != value.front())
    return value;
  // `"/my tools/tell" "a file"` is a command whose first word ends there.
  const size_t closed = value.find(value.front(), 1);
  const bool ends_a_word = closed > 1 && closed + 1 < value.size() && kBlanks.contains(value[closed + 1]) &&
                           !kBlanks.contains(value[closed - 1]) && value[closed - 1] != '\\';
  return ends_a_word ? value : value.substr(1, value.size() - 2);
}

// `["a", "b"]` is `a,b`. `[::1]` is an address, and `[ -e f ] || tell [us]` a command.
std::string plain_value(std::string_view value) {
  const bool address = std::ranges::count(value, ':') > 1 && value.find_first_of(",\"'") == value.npos &&
                       !value.starts_with("[[");
  const bool command = value.contains("] ");
  if (command || !value.starts_with('[') || !value.ends_with(']') || address)
    return std::string(unquoted(value));
  std::string all;
  for (value = value.substr(1, value.size() - 2); !trimmed(value).empty();) {
    const size_t end = std::min(value.find(','), value.size());
    all += (all.empty() ? "" : ",") + std::string(unquoted(trimmed(value.substr(0, end))));
    value.remove_prefix(std::min(end + 1, value.size()));
  }
  return all;
}

std::string plain_name(std::string_view name) {
  std::string plain(name.substr(std::min(name.find_first_not_of('-'), name.size())));
  for (char& c : plain) c = c == '_' ? '-' : c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return plain;
}

// How many letters to add, drop or change; a neighbour in the wrong order counts as two.
size_t letters_between(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), size_t{0});
  for (size_t i = 0; i < a.size(); ++i) {
    size_t diagonal = std::exchange(row[0], i + 1);
    for (size_t j = 0; j < b.size(); ++j) {
      size_t changed = diagonal + (a[i] != b[j]);
      diagonal = row[j + 1];
      row[j + 1] = std::min({changed, row[j] + 1, diagonal + 1});
    }
  }
  return row.back();
}

}  // namespace

std::vector<std::string> split_list(std::string_view list) {
  std::vector<std::string> items;
  for (const auto part : std::views::split(list, ',')) {
    if (const auto item = trimmed(std::string_view(part)); !item.empty()) items.emplace_back(item);
  }
  return items;
}

std::vector<Setting> parse_plain_settings(std::string_view text, std::vector<std::string>* left_out) {
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  std::vector<Setting> settings;
  for (const auto part : std::views::split(text, '\n')) {
    const std::string_view line = trimmed(std::string_view(part));
    const size_t separator = line.find('=');
    if (line.empty() || line.starts_with('#')) continue;
    if (separator == line.npos) {
      if (left_out != nullptr) left_out->emplace_back(line);
      continue;
    }
    const std::string_view name = trimmed(line.substr(0, separator));
    settings.push_back({plain_name(name), std::string(trimmed(line.substr(separator + 1)))});
  }
  return settings;
}

std::string nearest_word(std::string_view word, const std::vector<std::string>& known) {
  constexpr size_t kWordMax = 64;
  std::string nearest;
  size_t least = std::min<size_t>(3, word.size() / 2) + 1;
  if (word.size() > kWordMax) return nearest;
  for (const std::string& candidate : known) {
    size_t distance = letters_between(word, candidate);
    if (distance < least) {
      least = distance;
      nearest = candidate;
    }
  }
  return nearest;
}

Result<std::vector<Setting>> parse_settings(std::string_view text, const std::string& file,
                                            const std::vector<KnownSetting>& known) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") || text.substr(0, 64).contains('\0')) {
    return fail(Code::kInvalid, file + ": is UTF-16 text, or none at all; save it as UTF-8");
  }
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  std::vector<Setting> settings;
  std::map<std::string, size_t> line_of;
  size_t number = 0;
  while (!text.empty()) {
    const size_t end = std::min(text.find_first_of("\r\n"), text.size());
    const std::string_view line = trimmed(without_comment(text.substr(0, end)));
    text.remove_prefix(std::min(end + (text.substr(end).starts_with("\r\n") ? 2 : 1), text.size()));
    const std::string at = file + ", line " + std::to_string(++number) + ": ";
    if (line.empty() || plain_name(line) == "[default]") continue;
    if (line.front() == '[')
      return fail(Code::kInvalid, at + printable(line) + ": there are no sections; remove the line");
    const size_t separator = line.find_first_of("=:");
    const std::string_view written = trimmed(line.substr(0, separator));
    const std::string name = plain_name(written);
    auto setting = std::ranges::find(known, name, &KnownSetting::name);
    if (setting == known.end() && written.contains(' '))
      return fail(Code::kInvalid, at + printable(line) + ": is no setting; write name=value");
    if (setting == known.end()) {
      std::vector<std::string> names;
      for (const KnownSetting& other : known) names.push_back(other.name);
      const std::string near = nearest_word(name, names);
      return fail(Code::kInvalid, at + printable(written) + ": no such setting" +
                                      (near.empty() ? "" : "; " + near + " is one"));
    }
    if (separator == line.npos && !setting->alone)
      return fail(Code::kInvalid, at + name + ": has no value; write " + name + "=value");
    if (auto [first, fresh] = line_of.emplace(name, number); !fresh) {
      return fail(Code::kInvalid,
                  at + name + ": stands in line " + std::to_string(first->second) + " already");
    }
    settings.push_back(
        {name, separator == line.npos ? "true" : plain_value(trimmed(line.substr(separator + 1)))});
  }
  return settings;
}

std::string find_setting(std::string_view text, const std::string& name) {
  while (!text.empty()) {
    const size_t end = std::min(text.find_first_of("\r\n"), text.size());
    const auto found = parse_settings(text.substr(0, end), "", {{name}});
    if (found && !found->empty()) return found->front().value;
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return "";
}

std::optional<bool> parse_switch(std::string_view value) {
  std::string word(value);
  for (char& c : word) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  if (word == "false" || word == "no" || word == "off" || word == "0") return false;
  if (word == "true" || word == "yes" || word == "on" || word == "1" || word.empty()) return true;
  return std::nullopt;
}

}  // namespace understudy
