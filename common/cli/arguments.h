// A server's command line, as scripts give it whose variables may be empty. For mains: it throws, as CLI11
// does.
#pragma once

#include <CLI/CLI.hpp>
#include <algorithm>
#include <string>
#include <vector>

namespace understudy {

// By itself CLI11 takes "--switch=" for on, and the next argument for the value of "--option=".
inline void parse_arguments(CLI::App& app, int argc, char** argv) {
  std::vector<std::string> arguments;
  for (int i = 1; i < argc; ++i) {
    const std::string argument = argv[i];
    const std::string name = argument.substr(0, argument.find('='));
    const bool is_empty = name.starts_with("--") && name.size() + 1 == argument.size();
    const CLI::Option* option = is_empty ? app.get_option_no_throw(name) : nullptr;
    if (option != nullptr && option->get_expected_min() == 0)
      throw CLI::ValidationError(name, "nothing stands behind its '='; give it alone, or leave it out");
    arguments.push_back(option == nullptr ? argument : name);
    if (option != nullptr) arguments.emplace_back();
  }
  std::ranges::reverse(arguments);
  if (app.get_name().empty()) app.name(argv[0]);
  app.parse(std::move(arguments));
}

}  // namespace understudy
