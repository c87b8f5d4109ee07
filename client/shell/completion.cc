#include "client/shell/completion.h"

#include <algorithm>
#include <utility>

#include "common/base/path.h"
#include "common/base/utf8.h"

namespace understudy::client {
namespace {

// A word in quotes, which stay open unless it `ends`.
std::string put_in_line(const std::string& word, bool ends) {
  if (word.starts_with("~/"))
    return "~/" + put_in_line(word.substr(2), ends);  // In quotes it is no home folder.
  const bool plain =
      word.find_first_of(" \t'\"") == word.npos && !word.starts_with('#') && !word.starts_with('-');
  if (plain) return word + (ends ? " " : "");
  const char quote = word.contains('\'') ? '"' : '\'';
  std::string text(1, quote);
  for (char c : word) {
    if (quote == '"' && (c == '"' || c == '\\')) text += '\\';
    text += c;
  }
  if (ends) text.append(1, quote).append(" ");
  return text;
}

std::string common_beginning(const std::vector<Candidate>& candidates) {
  std::string_view same = candidates.front().text;
  for (const Candidate& candidate : candidates) {
    const auto [ours, theirs] = std::ranges::mismatch(same, candidate.text);
    same = same.substr(0, static_cast<size_t>(ours - same.begin()));
  }
  // Whole characters only.
  size_t whole = 0;
  for (std::string_view rest = same; !rest.empty();) {
    if (take_character(rest) == kNoCharacter) break;
    whole = same.size() - rest.size();
  }
  return std::string(same.substr(0, whole));
}

}  // namespace

OpenWord open_word(std::string_view line) {
  OpenWord word;
  char quote = 0;
  bool inside = false;
  for (size_t i = 0; i < line.size(); ++i) {
    const char c = line[i];
    if (quote == 0 && (c == ' ' || c == '\t')) {
      inside = false;
      word = {i + 1, ""};
      continue;
    }
    if (!std::exchange(inside, true)) word = {i, ""};
    if (quote == 0 && (c == '\'' || c == '"')) {
      quote = c;
    } else if (c == quote) {
      quote = 0;
    } else if (quote == '"' && c == '\\' && i + 1 < line.size()) {
      word.text += line[++i];
    } else {
      word.text += c;
    }
  }
  return word;
}

Completion complete_word(std::string_view line, const std::vector<Candidate>& candidates) {
  const OpenWord word = open_word(line);
  Completion completion{.begin = word.begin, .text = std::string(line.substr(word.begin)), .choices = {}};
  if (candidates.empty()) return completion;
  // The line editor would drop, or act on, what cannot be shown.
  if (candidates.size() == 1 && printable_whole(candidates.front().text) == candidates.front().text) {
    completion.text = put_in_line(candidates.front().text, candidates.front().ends);
    return completion;
  }
  const std::string same = common_beginning(candidates);
  if (same.size() > word.text.size() && printable_whole(same) == same)
    completion.text = put_in_line(same, false);
  for (const Candidate& candidate : candidates) completion.choices.push_back(printable_whole(candidate.text));
  return completion;
}

}  // namespace understudy::client
