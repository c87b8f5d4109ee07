// The options of `understudy up`. Those for the name nodes count for every later start too: a cluster that
// was made to write on two machines must not cease to because its name node was killed. They are kept as one
// name=value a line, as --config has them.
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "common/base/result.h"

namespace understudy::client {

// A name node's options, "--durability" to "sync".
using OptionValues = std::map<std::string, std::string>;

struct UpOptions {
  std::string data;
  uint32_t pairs = 1;
  uint32_t name_nodes = 0;         // 0: as many as there are, and at least one.
  std::string insecure;            // "--insecure" or "--insecure=force", passed on to every server.
  std::string compress;            // Passed on to the storage servers that are started.
  OptionValues name_node_options;  // Passed on, and kept in DIR for later starts.
};
// Arguments behind `up`. INVALID.
Result<UpOptions> parse_up(std::vector<std::string> arguments, std::string data);

// `left_out` gets the lines that are no options.
OptionValues kept_options(const std::filesystem::path& data, std::vector<std::string>* left_out);
Status keep_options(const std::filesystem::path& data, const OptionValues& options);
// Some are of one start only.
bool is_kept(const std::string& option);
// For the name node of that number.
std::vector<std::string> arguments_of(OptionValues options, uint32_t number);

std::filesystem::path absolute_folder(const std::string& data);

}  // namespace understudy::client
