// A whole cluster on this machine, in one folder: `understudy up` and `down`, and how
// a client with the same --data finds it. Blocking; used before or without a loop.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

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

// A name node's options, "--durability" to "sync".
using OptionValues = std::map<std::string, std::string>;

struct UpOptions {
  std::string data;
  uint32_t pairs = 1;
  uint32_t name_nodes = 0;                     // 0: as many as there are, and at least one.
  std::string insecure;                        // "--insecure" or "--insecure=force", passed on to every server.
  std::string compress;                        // Passed on to the storage servers that are started.
  OptionValues name_node_options;  // Passed on, and kept in DIR for later starts.
};
// Arguments behind `up`. INVALID.
Result<UpOptions> parse_up(std::vector<std::string> arguments, std::string data);

struct StartedCluster {
  std::vector<Address> name_nodes;
  std::vector<std::string> started;  // By name; those that were running already are not in it.
  std::string not_taken;             // Options for a name node that runs already.
  std::vector<std::string> left_out;  // Lines among the kept options that are none.
};
// Starts what is not running, and writes DIR/cluster.json. A server that ends at once
// is an error with its own last words. `wait_for_names` returns when the name nodes at these addresses serve, or gives up.
using WaitForNames = std::function<void(const std::vector<Address>&, const std::vector<std::string>& started)>;
Result<StartedCluster> start_cluster(const UpOptions& options, const WaitForNames& wait_for_names);

// Whether it has failed because a server refused its options.
bool is_wrong_option(const Error& error);

// Of the first `asked` pairs, how many have not retired. A server may learn of that only at its start.
uint32_t pairs_in_service(const std::string& data, uint32_t asked);

// Whether a name node has accepted all storage servers among `started`. One that has ended is an error with its last words.
Result<bool> have_registered(const std::string& data, const std::vector<std::string>& started);

// Stops what is running; the names of what it stopped. A server that takes longer than `patience` is ended as it stands.
Result<std::vector<std::string>> stop_cluster(const std::string& data, Duration patience);

// A server that is starting is waited for as long as it writes in its folder now and then.
class StartPatience {
 public:
  explicit StartPatience(std::filesystem::path folder) : folder_(std::move(folder)) {}
  bool lasts();

 private:
  std::filesystem::path folder_;
  std::optional<std::filesystem::file_time_type> written_;
  std::chrono::steady_clock::time_point end_;
};

// One server as a process of its own, as that user or as who asks; its address once it listens. A server that ends at once is an
// error with its own last words.
Result<Address> start_server(const std::string& folder, const std::string& name, std::vector<std::string> arguments,
                             const std::string& as_user = {});
// False: it did not run.
bool stop_server(const std::string& folder, const std::string& name, Duration patience);
// Where the server of that folder listens, if it runs.
std::optional<Address> address_of_running(const std::string& folder, const std::string& name);
// By the numbers of their folders. One that was taken out leaves a gap.
using NameNodePlaces = std::map<uint32_t, Address>;
// DIR/cluster.json, by which clients find the cluster. `ca`: whom to believe, where the folder does not tell.
Status write_description(const std::string& data, const NameNodePlaces& name_nodes, const std::vector<std::string>& storage_servers,
                         const std::string& ca = {});

}  // namespace understudy::client
