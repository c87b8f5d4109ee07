#include "client/shell/manual.h"

#include <algorithm>

#include "client/shell/grammar.h"
#include "client/shell/options.h"
#include "common/base/letters.h"
#include "common/base/man_page.h"

namespace understudy::client {
namespace {

// In single quotes of a shell, `quote` standing for one of them.
std::string in_quotes(std::string_view text, std::string_view quote = "'\\''") {
  std::string result = "'";
  for (char c : text) {
    if (c == '\'') {
      result += quote;
    } else {
      result += c;
    }
  }
  return result + "'";
}

std::string names_of(std::span<const OptionSpec> options, bool with_value_only = false) {
  std::string names;
  for (const OptionSpec& option : options) {
    if (with_value_only && option.value.empty()) continue;
    names += (names.empty() ? "" : with_value_only ? "|" : " ") + std::string(option.name);
  }
  return names;
}

// Which of a command's arguments are local files, counted from 1: "1 2".
std::string local_files(const CommandSpec& command) {
  std::string places;
  for (size_t i = 0; i < command.kinds.size(); ++i) {
    if (command.kinds[i] == ArgumentKind::kLocalPath)
      places += (places.empty() ? "" : " ") + std::to_string(i + 1);
  }
  return places;
}

std::string bash_completion() {
  std::string commands, acts, options, files;
  for (const CommandSpec& command : command_table()) {
    commands += (commands.empty() ? "" : " ") + std::string(command.name);
    if (!command.options.empty())
      options += "    " + std::string(command.name) + ") options='" + names_of(command.options) + "' ;;\n";
    if (std::string places = local_files(command); !places.empty())
      files += "    " + std::string(command.name) + ") files=' " + places + " ' ;;\n";
  }
  for (const MachineAct& act : machine_acts()) acts += (acts.empty() ? "" : " ") + std::string(act.name);
  return "# understudy completion bash wrote this.\n"
         "_understudy() {\n"
         "  local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD-1]} commands='" +
         commands +
         "'\n"
         "  local command= place=0 options= files= i\n"
         "  COMPREPLY=()\n"
         "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
         "    if [ -n \"$command\" ]; then\n"
         "      [[ ${COMP_WORDS[i]} == -?* ]] || place=$((place + 1))\n"
         "      continue\n"
         "    fi\n"
         "    case ${COMP_WORDS[i]} in\n"
         "      " +
         names_of(global_options(), true) +
         ") i=$((i + 1)) ;;\n"
         "      -*) ;;\n"
         "      *) command=${COMP_WORDS[i]} ;;\n"
         "    esac\n"
         "  done\n"
         "  if [ -z \"$command\" ]; then\n"
         "    case $before in\n"
         "      --data) COMPREPLY=($(compgen -d -- \"$word\")); return ;;\n"
         "      --ca) COMPREPLY=($(compgen -f -- \"$word\")); return ;;\n"
         "      " +
         names_of(global_options(), true) +
         ") return ;;\n"
         "    esac\n"
         "    case $word in\n"
         "      -*) COMPREPLY=($(compgen -W '" +
         names_of(global_options()) +
         "' -- \"$word\")) ;;\n"
         "      [a-z]*) COMPREPLY=($(compgen -W \"" +
         acts +
         " ${commands,,}\" -- \"$word\")) ;;\n"
         "      *) COMPREPLY=($(compgen -W \"" +
         acts +
         " $commands\" -- \"$word\")) ;;\n"
         "    esac\n"
         "    return\n"
         "  fi\n"
         "  case ${command^^} in\n" +
         options +
         "  esac\n"
         "  case ${command^^} in\n" +
         files +
         "    HELP) COMPREPLY=($(compgen -W \"$commands\" -- \"${word^^}\")); return ;;\n"
         "    INSPECT) files=' 1 ' ;;\n"
         "    COMPLETION) COMPREPLY=($(compgen -W 'bash zsh fish' -- \"$word\")); return ;;\n"
         "  esac\n"
         "  if [[ $word == -* ]]; then\n"
         "    COMPREPLY=($(compgen -W \"$options\" -- \"$word\"))\n"
         "  elif [[ $files == *\" $((place + 1)) \"* ]]; then\n"
         "    compopt -o filenames 2>/dev/null\n"
         "    COMPREPLY=($(compgen -f -- \"$word\"))\n"
         "  fi\n"
         "}\n"
         "complete -F _understudy understudy\n";
}

// As _arguments wants a description: brackets and colons mean something to it.
std::string for_zsh(std::string_view text) {
  std::string escaped;
  for (char c : text) {
    if (c == '[' || c == ']' || c == ':' || c == '\\') escaped += '\\';
    escaped += c;
  }
  return escaped;
}

std::string zsh_option(const OptionSpec& option) {
  const bool file = option.name == "--data" || option.name == "--ca";
  return in_quotes(std::string(option.name) + "[" + for_zsh(option.help) + "]" +
                   (option.value.empty() ? "" : ":" + for_zsh(option.value) + ":" + (file ? "_files" : " ")));
}

std::string zsh_completion() {
  std::string text =
      "#compdef understudy\n"
      "# understudy completion zsh wrote this.\n"
      "_understudy() {\n"
      "  local state line\n"
      "  local -a commands\n"
      "  commands=(\n";
  for (const MachineAct& act : machine_acts())
    text += "    " + in_quotes(std::string(act.name) + ":" + for_zsh(act.help)) + "\n";
  for (const CommandSpec& command : command_table())
    text += "    " + in_quotes(std::string(command.name) + ":" + for_zsh(command.help)) + "\n";
  text += "  )\n  _arguments -C \\\n";
  for (const OptionSpec& option : global_options()) text += "    " + zsh_option(option) + " \\\n";
  text +=
      "    '1:command:->command' '*::argument:->argument'\n"
      "  case $state in\n"
      "    command) _describe -t commands command commands -M 'm:{a-zA-Z}={A-Za-z}' ;;\n"
      "    argument)\n"
      "      case ${(U)words[1]} in\n";
  for (const CommandSpec& command : command_table()) {
    std::string arguments;
    for (const OptionSpec& option : command.options) arguments += " " + zsh_option(option);
    for (size_t i = 0; i < command.kinds.size(); ++i) {
      const bool local = command.kinds[i] == ArgumentKind::kLocalPath;
      arguments += " '" + std::to_string(i + 1) + (local ? ":local file:_files'" : ":argument: '");
    }
    if (!arguments.empty())
      text += "        " + std::string(command.name) + ") _arguments" + arguments + " ;;\n";
  }
  return text +
         "        INSPECT) _files ;;\n"
         "        COMPLETION) _values shell bash zsh fish ;;\n"
         "      esac ;;\n"
         "  esac\n"
         "}\n"
         "_understudy \"$@\"\n";
}

std::string fish_option(const OptionSpec& option) {
  const bool is_long = option.name.starts_with("--");
  return std::string(is_long ? " -l " : " -s ") + std::string(option.name.substr(is_long ? 2 : 1)) +
         (option.value.empty()                               ? ""
          : option.name == "--data" || option.name == "--ca" ? " -r -F"
                                                             : " -x") +
         " -d " + in_quotes(option.help, "\\'");
}

std::string fish_completion() {
  std::string text = "# understudy completion fish wrote this.\ncomplete -c understudy -f\n";
  for (const OptionSpec& option : global_options())
    text += "complete -c understudy -n __fish_use_subcommand" + fish_option(option) + "\n";
  for (const MachineAct& act : machine_acts()) {
    text += "complete -c understudy -n __fish_use_subcommand -a " + std::string(act.name) + " -d " +
            in_quotes(act.help, "\\'") + "\n";
  }
  for (const CommandSpec& command : command_table()) {
    text += "complete -c understudy -n __fish_use_subcommand -a " + std::string(command.name) + " -d " +
            in_quotes(command.help, "\\'") + "\n";
    const std::string here = "complete -c understudy -n '__fish_seen_subcommand_from " +
                             std::string(command.name) + " " + small_letters(command.name) + "'";
    for (const OptionSpec& option : command.options) text += here + fish_option(option) + "\n";
    if (!local_files(command).empty()) text += here + " -F\n";
  }
  return text +
         "complete -c understudy -n '__fish_seen_subcommand_from inspect' -F\n"
         "complete -c understudy -n '__fish_seen_subcommand_from completion' -a 'bash zsh fish'\n";
}

}  // namespace

std::string manual_page() {
  ManPage page("understudy", 1, "stores files on two machines, and runs a cluster that does");
  page.section("SYNOPSIS")
      .text(
          "understudy [options] COMMAND arguments...   one command\n"
          "understudy [options]   a shell, or a script on standard input");
  page.text("understudy up|down|setup|join|inspect|completion|manual ...");
  page.section("OPTIONS");
  for (const OptionSpec& option : global_options()) page.item(option.name, option.value, option.help);
  page.section("ON THIS MACHINE");
  for (const MachineAct& act : machine_acts()) page.item(act.usage, "", act.help);
  page.section("COMMANDS").text("In any case; HELP has the same list.");
  for (const CommandSpec& command : command_table()) {
    page.item(command.usage, "", command.help);
    if (command.options.empty()) continue;
    page.begin_inner();
    for (const OptionSpec& option : command.options) page.item(option.name, option.value, option.help);
    page.end_inner();
  }
  page.section("EXIT STATUS");
  page.item("0", "", "It was carried out.");
  page.item("1", "",
            "It was refused and changed nothing, or was done in part, and the lines say what is missing.");
  page.item("2", "", "The command line is wrong.");
  page.item(
      "3", "",
      "A server was not reached in time, or nobody knows whether the change was made; the line says which.");
  page.section("SEE ALSO").text("understudy-nm(8), understudy-ss(8); /usr/share/doc/understudy/commands.md");
  return page.str();
}

Result<std::string> completion_script(std::string_view shell) {
  if (shell == "bash") return bash_completion();
  if (shell == "zsh") return zsh_completion();
  if (shell == "fish") return fish_completion();
  return fail(Code::kInvalid, use_of("completion"));
}

}  // namespace understudy::client
