#include "common/base/path.h"

#include <algorithm>
#include <cstdint>

#include "common/base/utf8.h"

namespace understudy {
namespace {

bool is_control(uint32_t character) { return character < 0x20 || (character >= 0x7f && character < 0xa0); }

bool is_plain_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= 0x20 && c < 0x7f; });
}

// What would turn the order of a line's characters round, or break the line: names may have it, and lines show it as it is.
bool turns_line(uint32_t character) {
  return (character >= 0x2028 && character <= 0x202e) || (character >= 0x2066 && character <= 0x2069);
}

// Calls `visit` with each part between slashes; empty parts are skipped.
template <class Visit>
Status for_each_part(std::string_view path, Visit visit) {
  while (!path.empty()) {
    size_t slash = path.find('/');
    auto part = path.substr(0, slash);
    path.remove_prefix(slash == std::string_view::npos ? path.size() : slash + 1);
    if (!part.empty()) RETURN_IF_ERROR(visit(part));
  }
  return {};
}

}  // namespace

Status check_name(std::string_view name) {
  if (name.empty()) return fail(Code::kInvalid, "a name cannot be empty");
  if (name == "." || name == "..") return fail(Code::kInvalid, "'" + std::string(name) + "' is no name");
  if (name.size() > kNameSizeMax) {
    return fail(Code::kInvalid, printable(name) + ": a name has at most 255 bytes, this one has " +
                                    std::to_string(name.size()));
  }
  if (is_plain_ascii(name) && !name.contains('/')) return {};
  auto rest = name;
  while (!rest.empty()) {
    uint32_t character = take_character(rest);
    if (character == kNoCharacter) return fail(Code::kInvalid, printable(name) + ": a name must be valid UTF-8");
    if (character == '/') return fail(Code::kInvalid, printable(name) + ": a name cannot contain '/'");
    if (is_control(character)) {
      return fail(Code::kInvalid, printable(name) + ": a name cannot contain control characters");
    }
  }
  return {};
}

Result<std::vector<std::string>> split_path(std::string_view absolute) {
  if (absolute.size() > kPathSizeMax) {
    return fail(Code::kInvalid, "a path has at most " + std::to_string(kPathSizeMax) + " bytes");
  }
  if (absolute.empty() || absolute.front() != '/') {
    return fail(Code::kInvalid, printable(absolute) + ": not an absolute path");
  }
  std::vector<std::string> names;
  names.reserve(static_cast<size_t>(std::ranges::count(absolute, '/')));
  RETURN_IF_ERROR(for_each_part(absolute, [&](std::string_view part) -> Status {
    RETURN_IF_ERROR(check_name(part));
    names.emplace_back(part);
    return {};
  }));
  return names;
}

std::string join_path(const std::vector<std::string>& names) {
  if (names.empty()) return "/";
  std::string path;
  for (const auto& name : names) path.append("/").append(name);
  return path;
}

Result<std::string> resolve_path(std::string_view folder, std::string_view path) {
  if (path.empty()) return fail(Code::kInvalid, "a path cannot be empty");
  std::vector<std::string> names;
  if (path.front() != '/') {
    ASSIGN_OR_RETURN(names, split_path(folder));
  }
  RETURN_IF_ERROR(for_each_part(path, [&](std::string_view part) -> Status {
    if (part == ".") return {};
    if (part == "..") {
      if (!names.empty()) names.pop_back();
      return {};
    }
    RETURN_IF_ERROR(check_name(part));
    names.emplace_back(part);
    return {};
  }));
  auto resolved = join_path(names);
  if (resolved.size() > kPathSizeMax) {
    return fail(Code::kInvalid, "a path has at most " + std::to_string(kPathSizeMax) + " bytes");
  }
  return resolved;
}

bool is_valid_utf8(std::string_view text) {
  while (!text.empty()) {
    if (take_character(text) == kNoCharacter) return false;
  }
  return true;
}

namespace {

std::string printable_up_to(std::string_view text, size_t shown_max) {
  constexpr char kDigits[] = "0123456789abcdef";
  if (text.size() <= shown_max && is_plain_ascii(text)) return std::string(text);
  std::string shown;
  auto rest = text;
  while (!rest.empty()) {
    if (shown.size() >= shown_max) return shown + "...";
    auto before = rest;
    uint32_t character = take_character(rest);
    auto bytes = before.substr(0, before.size() - rest.size());
    if (character != kNoCharacter && !is_control(character) && !turns_line(character)) {
      shown.append(bytes);
      continue;
    }
    for (char byte : bytes) {
      shown.append("\\x");
      shown.push_back(kDigits[static_cast<uint8_t>(byte) >> 4]);
      shown.push_back(kDigits[byte & 15]);
    }
  }
  return shown;
}

}  // namespace

std::string printable(std::string_view text) { return printable_up_to(text, 80); }

std::string printable_whole(std::string_view text) { return printable_up_to(text, text.npos); }

}  // namespace understudy
