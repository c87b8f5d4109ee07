#include "client/shell/grammar.h"

#include <algorithm>
#include <cctype>
#include <charconv>

#include <fmt/format.h>

#include "client/shell/options.h"
#include "common/base/amounts.h"
#include "common/base/path.h"
#include "common/base/settings_text.h"

namespace understudy::client {
namespace {

bool is_separator(char c) { return c == ' ' || c == '\t'; }

std::unexpected<Refusal> bad_line(std::string message) {
  return std::unexpected(Refusal{{Code::kInvalid, std::move(message)}, true});
}

std::string_view without_line_end(std::string_view line) {
  if (line.ends_with('\n')) line.remove_suffix(1);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

std::string_view without_byte_order_mark(std::string_view line) {
  if (line.starts_with("\xef\xbb\xbf")) line.remove_prefix(3);
  return line;
}

std::string_view trimmed(std::string_view text) {
  while (!text.empty() && is_separator(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_separator(text.back())) text.remove_suffix(1);
  return text;
}

bool equals_in_any_case(std::string_view text, std::string_view capitals) {
  return std::ranges::equal(text, capitals, [](char a, char b) {
    return std::toupper(static_cast<unsigned char>(a)) == b;
  });
}

// Takes a double-quoted part off `rest`, whose opening quote is gone already.
std::expected<std::string, Refusal> take_double_quoted(std::string_view& rest) {
  std::string text;
  while (!rest.empty()) {
    char c = rest.front();
    rest.remove_prefix(1);
    if (c == '"') return text;
    if (c != '\\') {
      text.push_back(c);
      continue;
    }
    char escape = rest.empty() ? '\0' : rest.front();
    if (!rest.empty()) rest.remove_prefix(1);
    switch (escape) {
      case '"': text.push_back('"'); break;
      case '\\': text.push_back('\\'); break;
      case 'n': text.push_back('\n'); break;
      case 't': text.push_back('\t'); break;
      case 'x': {
        uint8_t byte = 0;
        auto digits = rest.substr(0, 2);
        auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), byte, 16);
        if (digits.size() != 2 || error != std::errc() || end != digits.data() + 2) {
          return bad_line("\\x needs two hexadecimal digits");
        }
        text.push_back(static_cast<char>(byte));
        rest.remove_prefix(2);
        break;
      }
      default: return bad_line("unknown escape in double quotes; use \\\" \\\\ \\n \\t \\xHH");
    }
  }
  return bad_line("a double quote is not closed");
}

const OptionSpec* find_option(const CommandSpec& command, std::string_view name) {
  for (const OptionSpec& option : command.options) {
    if (option.name == name) return &option;
  }
  return nullptr;
}

std::unexpected<Refusal> bad_usage(const CommandSpec& command, const std::string& what) {
  return bad_line(what + "; use: " + std::string(command.usage));
}

// The options that one word stands for: "-al" is "-a -l", "--range=1-2" has its value.
struct OptionWord {
  std::vector<const OptionSpec*> options;
  std::optional<std::string> value;
};

OptionWord match_option(const CommandSpec& command, std::string_view word) {
  OptionWord match;
  if (word.starts_with("--")) {
    size_t equals = word.find('=');
    if (const OptionSpec* option = find_option(command, word.substr(0, equals))) {
      match.options.push_back(option);
      if (equals != word.npos) match.value = word.substr(equals + 1);
    }
    return match;
  }
  for (char letter : word.substr(1)) {
    const OptionSpec* option = find_option(command, std::string("-") + letter);
    if (option == nullptr) return {};
    match.options.push_back(option);
  }
  return match;
}

}  // namespace

std::optional<std::string> Command::value(std::string_view option) const {
  for (auto at = options.rbegin(); at != options.rend(); ++at) {
    if (at->first == option) return at->second;
  }
  return std::nullopt;
}

std::vector<std::string> Command::values(std::string_view option) const {
  std::vector<std::string> all;
  for (const auto& [name, value] : options) {
    if (name == option) all.push_back(value);
  }
  return all;
}

// As many as an APPEND takes: in memory each costs forty times a letter.
constexpr size_t kWordsMax = 524'288;

std::expected<std::vector<Word>, Refusal> split_line(std::string_view line) {
  std::vector<Word> words;
  line = without_byte_order_mark(line);
  std::string_view rest = trimmed(without_line_end(line));
  if (rest.starts_with('#')) return words;
  while (!rest.empty()) {
    if (words.size() == kWordsMax) {
      return std::unexpected(Refusal{{Code::kInvalid, "a line of more than 524,288 words; use PUT, or APPEND f -"}, false});
    }
    Word word;
    word.at_home = rest.starts_with('~');
    while (!rest.empty() && !is_separator(rest.front())) {
      char c = rest.front();
      rest.remove_prefix(1);
      if (c == '\'') {
        size_t end = rest.find('\'');
        if (end == rest.npos) return bad_line("a single quote is not closed");
        word.text.append(rest.substr(0, end));
        word.quoted = true;
        rest.remove_prefix(end + 1);
      } else if (c == '"') {
        auto quoted = take_double_quoted(rest);
        if (!quoted) return std::unexpected(std::move(quoted).error());
        word.text.append(*quoted);
        word.quoted = true;
      } else {
        word.text.push_back(c);
      }
    }
    words.push_back(std::move(word));
    rest = trimmed(rest);
  }
  return words;
}

namespace {

// What people type for a command who come from elsewhere.
std::string_view known_as(std::string_view word) {
  struct Other {
    std::string_view name;
    std::string_view ours;
  };
  constexpr Other kOthers[] = {
      {"QUIT", "EXIT"}, {"BYE", "EXIT"}, {"Q", "EXIT"}, {"LS", "VIEWFOLDER"}, {"DIR", "VIEWFOLDER"}, {"LL", "VIEWFOLDER"}, {"CAT", "READ"},
      {"TYPE", "READ"}, {"MORE", "READ"}, {"LESS", "READ"}, {"RM", "DELETE"}, {"DEL", "DELETE"}, {"RMDIR", "DELETEFOLDER"},
      {"MKDIR", "CREATEFOLDER"}, {"MD", "CREATEFOLDER"}, {"MV", "MOVE"}, {"REN", "MOVE"}, {"RENAME", "MOVE"}, {"TOUCH", "CREATE"},
      {"FIND", "SEARCH"}, {"GREP", "SEARCH"}, {"CHMOD", "ADDACCESS"}, {"SHARE", "ADDACCESS"}, {"UNSHARE", "REMACCESS"}, {"CHOWN", "GIVE"},
      {"USERADD", "ADDUSER"}, {"USERDEL", "DELUSER"}, {"GROUPADD", "ADDGROUP"}, {"USERS", "LIST"}, {"EDIT", "WRITE"}, {"VI", "WRITE"},
      {"VIM", "WRITE"}, {"NANO", "WRITE"}, {"UPLOAD", "PUT"}, {"DOWNLOAD", "GET"}, {"RESTORE", "UNDELETE"}, {"RSYNC", "SYNC"},
      {"MAN", "HELP"}, {"?", "HELP"}, {"STAT", "INFO"}, {"LOG", "HISTORY"}};
  for (const Other& other : kOthers) {
    if (equals_in_any_case(word, other.name)) return other.ours;
  }
  return {};
}

std::unexpected<Refusal> no_command(const std::string& word) {
  const std::string shown = printable(word);
  if (equals_in_any_case(word, "ETIRW") || equals_in_any_case(word, "ABORT")) {
    return bad_line("no sentence is open: " + shown + " ends what WRITE f sentence begins");
  }
  if (find_machine_act(word) != nullptr) return bad_line(shown + " is for the command line: understudy " + shown);
  std::string name(known_as(word));
  if (name.empty()) {
    std::vector<std::string> names;
    for (const CommandSpec& spec : command_table()) names.emplace_back(spec.name);
    std::string capitals = word;
    for (char& c : capitals) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    name = nearest_word(capitals, names);
  }
  if (name.empty()) return bad_line(shown + " is no command; HELP lists them");
  return bad_line(fmt::format("{} is no command; {} is: {}", shown, name, find_command(name)->help));
}

const OptionSpec* find_program_option(std::string_view name) {
  for (const OptionSpec& option : global_options()) {
    if (option.name == name && name != "--version") return &option;
  }
  return nullptr;
}

// `APPEND f - -q` and `APPEND f -q -` read standard input, while `APPEND f - milk` adds an item to a list.
bool is_input_with_options(const CommandSpec& spec, const std::vector<Word>& words, size_t at) {
  bool input = false;
  for (const size_t first = at; at < words.size(); ++at) {
    if (words[at].text == "-" && (at == first || !words[at].quoted) && !std::exchange(input, true)) continue;
    if (words[at].quoted || words[at].text.size() < 2 || words[at].text[0] != '-') return false;
    const size_t equals = words[at].text.find('=');
    const OptionWord own = match_option(spec, words[at].text);
    const OptionSpec* option = !own.options.empty() ? own.options.front() : find_program_option(words[at].text.substr(0, equals));
    if (option == nullptr) return false;
    if (!option->value.empty() && equals == std::string::npos) ++at;
  }
  return input;
}

bool names_an_option(const CommandSpec& spec, const Word& word) {
  if (word.quoted || word.text.size() < 2 || word.text[0] != '-') return false;
  return !match_option(spec, word.text).options.empty() || find_program_option(word.text.substr(0, word.text.find('='))) != nullptr;
}

// Of the text that begins at `at`. A short one counts only at either end: `grep -q` is a part of many a line.
std::string option_in_text(const CommandSpec& spec, const std::vector<Word>& words, size_t at) {
  for (size_t i = at; i < words.size(); ++i) {
    const Word& word = words[i];
    if (i == at && word.text == "--" && !word.quoted) return word.text;
    const bool at_an_end = i == at || i + 1 == words.size();
    if ((at_an_end || word.text.starts_with("--")) && names_an_option(spec, word)) return word.text.substr(0, word.text.find('='));
  }
  return "";
}

// Whoever has mistyped an option before the - does not mean all that as text.
bool is_meant_as_input(const CommandSpec& spec, const std::vector<Word>& words, size_t at) {
  return at + 1 < words.size() && !words.back().quoted && words.back().text == "-" && names_an_option(spec, words[at]);
}

// Editors call their unsaved work #name#.
bool may_begin_comment(const Word& word) {
  const bool is_enclosed = word.text.ends_with('#') && word.text.find_first_not_of('#') != std::string::npos;
  return !word.quoted && word.text.starts_with('#') && !is_enclosed;
}

std::expected<Command, Refusal> parse_words(const std::vector<Word>& words) {
  Command command;
  command.spec = find_command(words.front().text);
  if (command.spec == nullptr) return no_command(words.front().text);
  const CommandSpec& spec = *command.spec;
  bool options_ended = false, reads_input = false;
  for (size_t i = 1; i < words.size(); ++i) {
    const Word& word = words[i];
    bool may_be_option = !options_ended && !word.quoted && word.text.size() > 1 && word.text[0] == '-';
    if (!may_be_option) {
      if (spec.text_last && command.arguments.empty() && !options_ended) {
        reads_input = is_input_with_options(spec, words, i + 1) || is_meant_as_input(spec, words, i + 1);
        options_ended = !reads_input;
        if (options_ended) command.option_in_text = option_in_text(spec, words, i + 1);
      }
      if (may_begin_comment(word) && i + 1 < words.size()) command.may_be_comments.push_back(word.text);
      if (word.at_home) command.at_home.insert(command.arguments.size());
      command.arguments.push_back(word.text);
      continue;
    }
    if (word.text == "--") {
      options_ended = true;
      continue;
    }
    OptionWord match = match_option(spec, word.text);
    const size_t equals = word.text.find('=');
    if (const OptionSpec* option = match.options.empty() ? find_program_option(word.text.substr(0, equals)) : nullptr) {
      if (option->name == "--help") return Command{.spec = find_command("HELP"), .arguments = {std::string(spec.name)}};
      command.program.push_back(word.text);
      command.program_words.push_back(i);
      if (option->value.empty() || equals != word.text.npos) continue;
      if (i + 1 == words.size()) return bad_usage(spec, std::string(option->name) + " needs " + std::string(option->value));
      command.program.push_back(words[++i].text);
      command.program_words.push_back(i);
      continue;
    }
    if (match.options.empty()) {
      return bad_usage(spec, std::string(spec.name) + " has no option " + printable(word.text));
    }
    for (const OptionSpec* option : match.options) {
      std::string name(option->name);
      std::string value;
      if (!option->value.empty() && !match.value) {
        if (i + 1 == words.size()) return bad_usage(spec, name + " needs " + std::string(option->value));
        value = words[++i].text;
      } else if (!option->value.empty()) {
        value = *match.value;
      } else if (match.value) {
        return bad_usage(spec, name + " takes no value");
      }
      command.options.emplace_back(std::move(name), std::move(value));
    }
  }
  size_t count = command.arguments.size();
  if (reads_input && count > 2)
    return bad_usage(spec, "only options stand between the file and the -; to append these words, quote them as one");
  if (count < spec.arguments_min) return bad_usage(spec, std::string(spec.name) + " needs more arguments");
  auto too_many = [count](uint8_t most) { return most != 255 && count > most; };
  if (too_many(spec.arguments_max)) return bad_usage(spec, std::string(spec.name) + " takes fewer arguments");
  for (const OptionSpec& option : spec.options) {
    if (too_many(option.arguments_max) && command.has(option.name))
      return bad_usage(spec, std::string(spec.name) + " " + std::string(option.name) + " takes fewer arguments");
  }
  // Names, tags and the like are text; content and local paths are any bytes, and remote paths are checked as such.
  auto is_text = [&spec](size_t argument) {
    if (spec.id == CommandId::kAppend) return false;
    ArgumentKind kind = spec.kinds.empty() ? ArgumentKind::kText : spec.kinds[std::min(argument, spec.kinds.size() - 1)];
    return kind == ArgumentKind::kText || kind == ArgumentKind::kServer;
  };
  const bool has_local_path = std::ranges::count(spec.kinds, ArgumentKind::kLocalPath) > 0;
  for (size_t i = 0; i < count; ++i) {
    if (has_local_path && command.arguments[i].contains('\0'))
      return std::unexpected(Refusal{{Code::kInvalid, printable(command.arguments[i]) + ": no path has a NUL"}, false});
    if (is_text(i) && !is_valid_utf8(command.arguments[i])) {
      return std::unexpected(Refusal{{Code::kInvalid, printable(command.arguments[i]) + " is not valid UTF-8"}, false});
    }
  }
  return command;
}

}  // namespace

std::string pasted_hint(const std::vector<Word>& words) {
  constexpr std::string_view kCurly[] = {"\u201c", "\u201d", "\u201e", "\u2018", "\u2019", "\u00ab", "\u00bb"};
  constexpr std::string_view kBlanks[] = {"\u00a0", "\u202f", "\u3000"};
  for (const Word& word : words) {
    if (word.quoted) continue;
    for (std::string_view blank : kBlanks) {
      if (word.text.contains(blank)) return "; a blank in it is a non-breaking one, as web pages have it: type a plain one";
    }
    for (std::string_view quote : kCurly) {
      if (word.text.starts_with(quote) || word.text.ends_with(quote)) return "; curly quotes are letters like others: type ' or \" instead";
    }
  }
  return {};
}

std::expected<Command, Refusal> parse_command(const std::vector<Word>& words) {
  auto command = parse_words(words);
  if (!command && command.error().usage) command.error().error.message += pasted_hint(words);
  return command;
}

Result<EditLine> parse_edit_line(std::string_view line) {
  line = without_line_end(without_byte_order_mark(line));
  std::string_view word = trimmed(line);
  if (word.empty() || word.front() == '#') return EditLine{};
  if (equals_in_any_case(word, "ETIRW")) return EditLine{.kind = EditLine::Kind::kCommit};
  if (equals_in_any_case(word, "ABORT")) return EditLine{.kind = EditLine::Kind::kAbort};
  while (is_separator(line.front())) line.remove_prefix(1);
  size_t digits = 0;
  while (digits < line.size() && std::isdigit(static_cast<unsigned char>(line[digits]))) ++digits;
  if (digits == 0 || digits + 1 >= line.size() || !is_separator(line[digits])) {
    return fail(Code::kInvalid, "'" + printable(word) + "' is no edit line: that is <word index> <content>; ETIRW commits, ABORT drops");
  }
  EditLine edit{.kind = EditLine::Kind::kInsert};
  auto [end, error] = std::from_chars(line.data(), line.data() + digits, edit.word);
  // An index that no number holds is out of every sentence's range.
  if (error != std::errc()) edit.word = UINT64_MAX;
  std::string_view content = line.substr(digits + 1);
  for (size_t i = 0; i < content.size(); ++i) {
    char next = content[i] == '\\' && i + 1 < content.size() ? content[i + 1] : '\0';
    if (next == 'n' || next == 't' || next == '\\') {
      edit.content.push_back(next == 'n' ? '\n' : next == 't' ? '\t' : '\\');
      ++i;
    } else {
      edit.content.push_back(content[i]);
    }
  }
  return edit;
}

Result<Version> parse_version(std::string_view text) {
  size_t dot = text.find('.');
  if (dot != text.npos) {
    auto epoch = parse_count(text.substr(0, dot), "epoch");
    auto counter = parse_count(text.substr(dot + 1), "counter");
    if (epoch && counter && *counter > 0) return Version{Epoch{*epoch}, *counter};
  }
  return fail(Code::kInvalid, printable(text) + " is no version; use epoch.counter as INFO prints it");
}

Result<ByteRange> parse_range(std::string_view text) {
  size_t dash = text.find('-');
  ByteRange range;
  bool good = dash != text.npos && text.size() > 1;
  if (good && dash > 0) {
    auto first = parse_count(text.substr(0, dash), "range");
    good = first.has_value();
    if (good) range.first = *first;
  }
  if (good && dash + 1 < text.size()) {
    auto last = parse_count(text.substr(dash + 1), "range");
    good = last.has_value();
    if (good) range.last = *last;
  }
  if (!good || (range.first && range.last && *range.first > *range.last)) {
    return fail(Code::kInvalid, printable(text) + " is no range; use A-B, A- or -B with A not above B");
  }
  return range;
}

bool may_hold_password(std::string_view line) {
  const std::string_view text = trimmed(line);
  const CommandSpec* spec = find_command(text.substr(0, text.find_first_of(" \t")));
  if (spec == nullptr || (spec->id != CommandId::kLogin && spec->id != CommandId::kAddUser && spec->id != CommandId::kPasswd)) return false;
  const auto words = split_line(line);
  return !words || !parse_command(*words);
}

}  // namespace understudy::client
