// A whole cluster on this machine, in one folder: `understudy up` and `down`, and how
// a client with the same --data finds it. Blocking; used before or without a loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/local/up_options.h"
#include "common/base/result.h"
#include "common/env/env.h"

namespace understudy::client {

// $XDG_DATA_HOME/understudy or ~/.local/share/understudy.
std::string default_data_folder();

// Of the name node that last wrote a join token, as one that leads does for each new authority.
std::string folder_of_last_leader(const std::string& data);

// From DIR/cluster.json. NOT_FOUND if there is no cluster.
Result<std::vector<Address>> read_name_nodes(const std::string& data);

// For a client that reaches no name node: what to do, if the cluster in that folder has none running. Else empty.
std::string why_unreached(const std::string& data);

struct StartedCluster {
  std::vector<Address> name_nodes;
  std::vector<std::string> started;  // By name; those that were running already are not in it.
  std::string not_taken;             // Options for name nodes that run already,
  std::vector<std::string> ran;      // and those.
  std::vector<std::string> left_out;  // Lines among the kept options that are none.
};
// Starts what is not running, and writes DIR/cluster.json. A server that ends at once is an error with its own last
// words; the others that have run before are started all the same.
// `wait_for_names` returns when the name nodes at these addresses serve, or gives up.
using WaitForNames = std::function<void(const std::vector<Address>&, const std::vector<std::string>& started)>;
Result<StartedCluster> start_cluster(const UpOptions& options, const WaitForNames& wait_for_names);

// Of the first `asked` pairs, how many have not retired. A server may learn of that only at its start.
uint32_t pairs_in_service(const std::string& data, uint32_t asked);

// Whether a name node has accepted all storage servers among `started`. One that has ended is an error with its last words.
Result<bool> have_registered(const std::string& data, const std::vector<std::string>& started);

// Stops what is running; the names of what it stopped. A server that takes longer than `patience` is ended as it stands.
Result<std::vector<std::string>> stop_cluster(const std::string& data, Duration patience);

// By the numbers of their folders. One that was taken out leaves a gap.
using NameNodePlaces = std::map<uint32_t, Address>;
// DIR/cluster.json, by which clients find the cluster. `ca`: whom to believe, where the folder does not tell.
Status write_description(const std::string& data, const NameNodePlaces& name_nodes, const std::vector<std::string>& storage_servers,
                         const std::string& ca = {});

}  // namespace understudy::client
