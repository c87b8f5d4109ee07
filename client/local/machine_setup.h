// `understudy setup` and `understudy join`: this machine's part of a cluster as services that begin with it.
// Blocking; as root.
//
//   /etc/understudy/nm.conf, SERVER.conf    options of the servers; one that is there is left as it is
//   /etc/understudy/cluster.json            where the cluster is and whom to believe, for all clients
//   /var/lib/understudy/nm1, SERVER         data folders, of the user understudy
//
// systemd starts the units of the package; where it does not run, the same commands are started here and now,
// as the same user.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/shell/grammar.h"
#include "common/env/env.h"

namespace understudy::client {

inline constexpr char kDataFolder[] = "/var/lib/understudy";

struct MachineSetUp {
  std::string text;                  // For people.
  std::vector<std::string> started;  // Servers.
  Address name_node;
  std::string join;  // The command for the second machine; empty behind a join.
};
// The words of the command line from `setup` or `join` on. --root DIR: everything under DIR, as whoever asks,
// for trying it out.
std::expected<MachineSetUp, Refusal> set_up_machine(const std::vector<std::string>& words);

// The one that this machine was set up for, as far as its files may be read.
struct MachineCluster {
  std::string data;  // Its folder, if this user may look into it: root.
  std::vector<Address> name_nodes;
  std::string ca;  // Empty: the folder has it.
};
std::optional<MachineCluster> cluster_of_machine();

}  // namespace understudy::client
