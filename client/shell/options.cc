#include "client/shell/options.h"

#include <algorithm>
#include <cctype>
#include <functional>

#include "common/base/amounts.h"
#include "common/base/letters.h"
#include "common/base/path.h"
#include "common/base/settings_text.h"
#include "common/base/user_name.h"

namespace understudy::client {
namespace {

std::unexpected<Refusal> bad_option(std::string message) {
  return std::unexpected(Refusal{{Code::kInvalid, std::move(message)}, true});
}

constexpr OptionSpec kOptions[] = {
    {"--nm", "HOST:PORT[,...]", "the name node(s); or UNDERSTUDY_NM"},
    {"--data", "DIR", "a local cluster's folder; default $XDG_DATA_HOME/understudy"},
    {"--ca", "FILE|sha256:...", "whom to believe; or UNDERSTUDY_CA; a local cluster's folder has its own"},
    {"--trust-first", "", "believe and remember whoever answers at --nm"},
    {"--insecure", "", "plaintext, to this machine only (--insecure=force: to any)"},
    {"--user", "NAME", "who it is; the password is asked for, or in UNDERSTUDY_PASSWORD"},
    {"--json", "", "results as one JSON object a line"},
    {"--keep-going", "", "a script goes on after a failure"},
    {"--read-from", "primary|any|backup", "who answers reads"},
    {"--durability", "async|sync", "sync: written means on two machines; async never lowers what a folder says"},
    {"--timeout", "TIME", "how long without progress; default 30s"},
    {"-q", "", "no progress, and notes only of what is outdated or left out"},
    {"--help", "", "this"},
    {"--version", "", "the program's version"},
};

constexpr MachineAct kActs[] = {
    {"up", "up [--data DIR] [--pairs N] [--name-nodes N] [--compress on|off|auto] [options of understudy-nm]",
     "starts a whole cluster here; --insecure goes to all servers"},
    {"down", "down [--data DIR] [--stop-timeout TIME]", "stops it"},
    {"setup", "setup [--address HOST] [--port N] [--name ss1]", "as root: a name node and a storage server as services; says how the second machine joins"},
    {"join", "join HOST:PORT TOKEN [--name ss1_backup] [--port N]", "as root, on the second machine: the understudy of the first one's storage server"},
    {"inspect", "inspect FILE", "an on-disk file in words"},
    {"completion", "completion bash|zsh|fish", "what a shell needs to complete this program's command lines"},
    {"manual", "manual", "this as a man page"},
};

// Options that stand behind the command come before it: all is one command line.
std::expected<ClientOptions, Refusal> parse_again(const std::vector<std::string>& before, const std::vector<std::string>& command,
                                                  const Command& parsed) {
  std::vector<std::string> arguments(before.begin(), before.end());
  if (!arguments.empty() && arguments.back() == "--") arguments.pop_back();
  arguments.insert(arguments.end(), parsed.program.begin(), parsed.program.end());
  arguments.emplace_back("--");
  for (size_t i = 0; i < command.size(); ++i) {
    if (std::ranges::find(parsed.program_words, i) == parsed.program_words.end()) arguments.push_back(command[i]);
  }
  return parse_options(arguments);
}

// Makes two words of --name=value, and finds the options that an act leaves to the program.
Command split_act(std::vector<std::string>* words) {
  Command found;
  for (size_t i = 1; i < words->size(); ++i) {
    const std::string word = (*words)[i];
    const std::string name = word.substr(0, word.find('='));
    const bool is_flag = name == "--json" || name == "-q";
    if (!is_flag && (!name.starts_with("--") || name == "--insecure" || name == "--metrics-public")) continue;
    if (!is_flag && name != word) {
      (*words)[i] = name;
      words->insert(words->begin() + i + 1, word.substr(name.size() + 1));
    }
    const size_t first = i;
    if (!is_flag && ++i == words->size()) break;
    if (!is_flag && name != "--timeout") continue;
    for (size_t at = first; at <= i; ++at) {
      found.program.push_back((*words)[at]);
      found.program_words.push_back(at);
    }
  }
  return found;
}

}  // namespace

std::span<const OptionSpec> global_options() { return kOptions; }
std::span<const MachineAct> machine_acts() { return kActs; }

const MachineAct* find_machine_act(std::string_view name) {
  for (const MachineAct& act : kActs) {
    if (std::ranges::equal(name, act.name, [](char a, char b) { return std::tolower(static_cast<unsigned char>(a)) == b; })) return &act;
  }
  return nullptr;
}

std::string use_of(std::string_view act) { return "use: understudy " + std::string(find_machine_act(act)->usage); }

std::string join_addresses(std::span<const Address> addresses) {
  std::string list;
  for (const Address& address : addresses) list += (list.empty() ? "" : ",") + address;
  return list;
}

std::expected<ClientOptions, Refusal> parse_options(const std::vector<std::string>& arguments) {
  ClientOptions options;
  size_t at = 0;
  bool has_empty_data = false;  // As from a variable that is not set: it must not mean another cluster.
  for (; at < arguments.size() && arguments[at].starts_with('-'); ++at) {
    std::string name = arguments[at];
    if (name == "--") {
      ++at;
      break;
    }
    std::optional<std::string> value;
    size_t equals = name.find('=');
    if (equals != name.npos) {
      value = name.substr(equals + 1);
      name.resize(equals);
    }
    const OptionSpec* spec = nullptr;
    for (const OptionSpec& option : kOptions) {
      if (option.name == name) spec = &option;
    }
    if (spec == nullptr) return bad_option("unknown option " + printable(name) + "; see understudy --help");
    if (spec->value.empty() && value && name != "--insecure") return bad_option(name + " takes no value");
    if (!spec->value.empty() && !value) {
      if (at + 1 == arguments.size()) return bad_option(name + " needs " + std::string(spec->value));
      value = arguments[++at];
    }
    if (name == "--nm") {
      options.name_nodes = split_list(*value);
      if (options.name_nodes.empty()) return bad_option("--nm needs HOST:PORT");
    } else if (name == "--data") {
      options.data = *value;
      has_empty_data = value->empty();
    } else if (name == "--ca") {
      options.ca = *value;
    } else if (name == "--trust-first") {
      options.trust_first = true;
    } else if (name == "--insecure") {
      options.insecure = value.value_or("yes");
      if (value && *value != "force") return bad_option("--insecure takes nothing, or =force");
    } else if (name == "--user") {
      if (value->empty()) return bad_option("--user needs NAME");
      if (auto valid = check_user_name(*value); !valid) return bad_option("--user: " + valid.error().message);
      options.user = *value;
    } else if (name == "--json") {
      options.json = true;
    } else if (name == "--keep-going") {
      options.keep_going = true;
    } else if (name == "--read-from") {
      value = small_letters(*value);
      if (*value != "primary" && *value != "any" && *value != "backup") {
        return bad_option("--read-from takes primary, any or backup");
      }
      options.read_from = *value == "any"      ? ReadFrom::kAny
                          : *value == "backup" ? ReadFrom::kBackup
                                               : ReadFrom::kPrimary;
    } else if (name == "--durability") {
      const std::string durability = small_letters(*value);
      if (durability != "async" && durability != "sync") return bad_option("--durability takes async or sync");
      options.sync = durability == "sync";
    } else if (name == "--timeout") {
      auto timeout = parse_time(*value);
      if (!timeout) return std::unexpected(Refusal{std::move(timeout).error(), true});
      if (*timeout <= Duration::zero()) return bad_option("--timeout takes more than 0");
      options.timeout = *timeout;
    } else if (name == "-q") {
      options.quiet = true;
    } else if (name == "--help") {
      options.help = true;
    } else {
      options.version = true;
    }
  }
  if (has_empty_data && options.name_nodes.empty()) return bad_option(kEmptyData);
  options.command.assign(arguments.begin() + at, arguments.end());
  if (options.command.empty()) return options;
  if (const MachineAct* act = find_machine_act(options.command.front())) {
    options.help |= std::ranges::count(options.command, "--help") > 0;
    if (options.help) return options;
    options.command.front() = act->name;
    const Command found = split_act(&options.command);
    if (found.program.empty()) return options;
    return parse_again({arguments.begin(), arguments.begin() + at}, options.command, found);
  }
  std::vector<Word> words;
  for (const std::string& word : options.command) words.push_back({word, false});
  // What is wrong with the command itself is said where it is run.
  auto command = parse_command(words);
  if (!command || command->program.empty()) return options;
  return parse_again({arguments.begin(), arguments.begin() + at}, options.command, *command);
}

std::string options_help() {
  std::string text =
      "understudy [options] COMMAND arguments...   one command\n"
      "understudy [options]                        a shell, or a script on standard input\n"
      "\non this machine:\n";
  for (const MachineAct& act : kActs) {
    std::string usage = "  " + std::string(act.usage);
    constexpr size_t kColumn = 44;
    usage += usage.size() < kColumn ? std::string(kColumn - usage.size(), ' ') : "\n" + std::string(kColumn, ' ');
    text += usage + std::string(act.help) + "\n";
  }
  text += "\noptions, before the command or behind it:\n";
  for (const OptionSpec& option : kOptions) {
    std::string name = "  " + std::string(option.name) + " " + std::string(option.value);
    name.resize(std::max<size_t>(name.size() + 1, 34), ' ');
    text += name + std::string(option.help) + "\n";
  }
  return text + "\ncommands (in any case):\n" + help_text();
}

}  // namespace understudy::client
