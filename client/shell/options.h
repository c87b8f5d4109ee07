// The program's options: before the command on the client's command line, or behind it.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "client/session/session.h"
#include "client/shell/grammar.h"

namespace understudy::client {

struct ClientOptions {
  std::vector<Address> name_nodes;  // From --nm, else empty.
  std::string data;                 // From --data, else empty.
  std::string user;                 // From --user, else empty: whoever logged in last.
  std::string ca;                   // From --ca: a file, or sha256: and a fingerprint.
  bool trust_first = false;
  std::string insecure;             // Empty, "yes" or "force".
  bool json = false;
  bool quiet = false;
  bool keep_going = false;
  bool help = false;
  bool version = false;
  ReadFrom read_from = ReadFrom::kPrimary;
  bool sync = false;
  Duration timeout = std::chrono::seconds(30);
  std::vector<std::string> command;  // What follows, as it stands.
};

std::expected<ClientOptions, Refusal> parse_options(const std::vector<std::string>& arguments);
std::string options_help();
// In the order of the help.
std::span<const OptionSpec> global_options();
// What is no command of the store but an act on this machine: up, down, ...
struct MachineAct {
  std::string_view name;
  std::string_view usage;
  std::string_view help;
};
std::span<const MachineAct> machine_acts();
// In any letter case; nullptr: it is none of them.
const MachineAct* find_machine_act(std::string_view name);
// What is said when one of them is given wrong arguments.
std::string use_of(std::string_view act);

inline constexpr char kEmptyData[] = "--data is empty; give a folder";

// "a:1,b:2"
std::string join_addresses(std::span<const Address> addresses);

}  // namespace understudy::client
