#include "client/local/local_cluster.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <ranges>
#include <thread>

#include "client/local/file_text.h"
#include "client/local/free_address.h"
#include "client/local/one_server.h"
#include "client/shell/options.h"
#include "client/shell/shell.h"
#include "common/base/json.h"
#include "common/base/name_node_files.h"
#include "common/base/path.h"
#include "common/tls/certificates.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

constexpr auto kElectionLimit = 3s;
constexpr std::string_view kBackupEnding = "_backup";
constexpr std::string_view kRetiredWords = "has retired with its pair";

bool contains(const std::vector<std::string>& names, std::string_view name) {
  return std::ranges::find(names, name) != names.end();
}

bool has_file(const fs::path& folder, std::string_view name) {
  std::error_code error;
  return fs::exists(folder / name, error);
}

// The cluster let that server go (RETIRE): it ended with such words.
bool has_retired(const fs::path& folder) { return text_of(folder / "stderr").contains(kRetiredWords); }

}  // namespace

Status write_description(const std::string& folder, const NameNodePlaces& name_nodes, const std::vector<std::string>& storage_servers,
                         const std::string& ca) {
  const fs::path data = folder;
  std::vector<Json> nodes;
  for (const auto& [number, address] : name_nodes) nodes.push_back(Json().text("name", "nm" + std::to_string(number)).text("address", address));
  Json description;
  description.count("format", 1).list("name_nodes", nodes).texts("storage_servers", storage_servers);
  if (!ca.empty()) description.text("ca", ca);
  const std::string text = description.str() + "\n";
  return text_of(data / "cluster.json") == text ? Status() : replace_text(data / "cluster.json", text);
}

namespace {

// The storage servers' names in DIR, pair by pair.
std::vector<std::string> storage_servers(uint32_t pairs) {
  std::vector<std::string> names;
  for (uint32_t i = 1; i <= pairs; ++i) {
    names.push_back("ss" + std::to_string(i));
    names.push_back("ss" + std::to_string(i) + "_backup");
  }
  return names;
}

std::vector<std::string> server_folders(const fs::path& data) {
  std::vector<std::string> names;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(data, error)) {
    std::string name = entry.path().filename().string();
    if (name.starts_with("nm") || name.starts_with("ss")) names.push_back(name);
  }
  std::ranges::sort(names);
  return names;
}

// Not `ssh-keys`, nor `ss1.old`. A name that `up` does not give counts if a server has run under it.
bool is_storage_folder(const fs::path& data, const std::string& name) {
  if (!name.starts_with("ss")) return false;
  const size_t end = std::min(name.find_first_not_of("0123456789", 2), name.size());
  if (end > 2 && (end == name.size() || name.substr(end) == kBackupEnding)) return true;
  if (!has_file(data / name, "store")) return false;
  const auto certificates = parse_pem_certificates(text_of(data / name / "server.pem"));
  if (!certificates || certificates->empty()) return end == 2 || !has_file(data, name.substr(0, end));
  const auto facts = read_certificate(certificates->front());
  return !facts || facts->name == name;
}

// From DIR/cluster.json. One without such a name as `up` gives has the next number.
NameNodePlaces described_name_nodes(const fs::path& data) {
  constexpr std::string_view kName = "\"name\":\"nm", kAddress = "\"address\":\"";
  const std::string text = text_of(data / "cluster.json");
  NameNodePlaces places;
  uint32_t number = 0;
  for (size_t from = 0, at = 0; (at = text.find(kAddress, from)) != text.npos; from = at) {
    const size_t name = text.find(kName, from);
    const int named = name < at && number > 0 ? std::atoi(text.c_str() + name + kName.size()) : 0;
    number = std::max(number + 1, static_cast<uint32_t>(std::max(named, 0)));
    at += kAddress.size();
    places[number] = text.substr(at, text.find('"', at) - at);
  }
  return places;
}

}  // namespace

std::string default_data_folder() {
  if (const char* data_home = std::getenv("XDG_DATA_HOME"); data_home && *data_home) {
    return std::string(data_home) + "/understudy";
  }
  const char* home = std::getenv("HOME");
  return std::string(home ? home : "/root") + "/.local/share/understudy";
}

std::string why_unreached(const std::string& data) {
  const NameNodePlaces places = described_name_nodes(data);
  for (const auto& [number, address] : places) {
    const fs::path folder = fs::path(data) / ("nm" + std::to_string(number));
    // Another user's process may not be looked at.
    const pid_t pid = std::atoi(text_of(folder / "pid").c_str());
    if (!has_file(folder, "lock") || (pid > 0 && (kill(pid, 0) == 0 || errno != ESRCH))) return "";
  }
  return places.empty() ? "" : "none is running (understudy up --data " + data + " starts the cluster)";
}

Result<std::vector<Address>> read_name_nodes(const std::string& data) {
  std::vector<Address> addresses;
  for (auto& [number, address] : described_name_nodes(data)) addresses.push_back(std::move(address));
  if (addresses.empty()) {
    return fail(Code::kNotFound, "no cluster in " + data + "; start one with understudy up --data " + data +
                                     ", or give --nm HOST:PORT");
  }
  return addresses;
}

namespace {

// The token file of that name that was written last: only the name node that leads keeps its own fresh.
fs::path newest_token(const fs::path& data, const std::string& name) {
  fs::path newest = data / "nm1" / name;
  std::error_code error;
  auto written = fs::last_write_time(newest, error);
  for (const std::string& folder : server_folders(data)) {
    const fs::path file = data / folder / name;
    std::error_code missing;
    const auto time = fs::last_write_time(file, missing);
    if (!folder.starts_with("nm") || missing || (!error && time <= written)) continue;
    newest = file, written = time, error.clear();
  }
  return newest;
}

// Name nodes that have just been started: whoever comes to lead writes one, unless it has one that is good.
void wait_for_token(const fs::path& data, fs::file_time_type started) {
  for (const auto began = std::chrono::steady_clock::now();; std::this_thread::sleep_for(5ms)) {
    std::error_code missing;
    const auto written = fs::last_write_time(newest_token(data, "name-node-token"), missing);
    if (!missing && written >= started) return;
    if (std::chrono::steady_clock::now() > began + (missing ? kStartLimit : kElectionLimit)) return;
  }
}

// Makes way for a new name node. The folder itself stays: it may be a link, or a disk.
Status clear_name_node(const fs::path& folder) {
  std::error_code error;
  if (!has_file(folder, "removed")) return {};
  std::vector<fs::path> going;
  for (const auto& entry : fs::directory_iterator(folder, error)) {
    const std::string name = entry.path().filename().string();
    if (name == "removed" || outlasts_name_node(name)) continue;
    if (!goes_with_name_node(name)) {
      return fail(Code::kConflict, printable(entry.path().string()) + " is no name node's; move it away, so that a new one can begin in that folder");
    }
    going.push_back(entry.path());
  }
  if (const std::string password = text_of(folder / "admin-credentials"); !password.empty()) {
    RETURN_IF_ERROR(replace_text(folder.parent_path() / "admin-credentials", password, 0600));  // No other name node has it.
  }
  going.push_back(folder / "removed");  // Last: whoever is cut short here begins again.
  for (const fs::path& path : going) {
    if (!error) fs::remove_all(path, error);
  }
  if (error) return fail(Code::kDenied, folder.string() + " cannot be emptied for a new name node: " + error.message());
  return {};
}

// The storage servers of an earlier, larger start belong to the cluster too, also a half whose disk is gone.
std::vector<std::string> all_storage_servers(const fs::path& data, uint32_t pairs) {
  std::vector<std::string> names = storage_servers(pairs);
  for (const std::string& name : server_folders(data)) {
    if (!is_storage_folder(data, name) || has_retired(data / name)) continue;
    const std::string home = name.substr(0, name.size() - (name.ends_with(kBackupEnding) ? kBackupEnding.size() : 0));
    for (const std::string& half : {home, home + std::string(kBackupEnding)}) {
      if (!contains(names, half)) names.push_back(half);
    }
  }
  return names;
}

// One `up`. A server that cannot start keeps no other down that has run before; a new one might wait for it.
class ClusterStart {
 public:
  explicit ClusterStart(const UpOptions& options)
      : options_(options), data_(absolute_folder(options.data)), names_(all_storage_servers(data_, options.pairs)),
        known_(described_name_nodes(data_)), kept_(kept_options(data_, &cluster_.left_out)), wanted_(kept_),
        rebuilds_(options.name_node_options.contains("--rebuild-from-servers")) {
    for (const auto& [name, value] : options.name_node_options) wanted_[name] = value;
    for (const std::string& name : server_folders(data_)) {
      if (name != "nm1" && has_file(data_ / name, "catalogue.db")) alone_ = false;
      if (name.starts_with("nm") && is_running(data_ / name, name)) cluster_.ran.push_back(name);
    }
    for (const auto& [name, value] : options.name_node_options) {
      const auto has = kept_.find(name);
      if (cluster_.ran.empty() || !is_kept(name) || (has != kept_.end() && has->second == value)) continue;
      cluster_.not_taken += (cluster_.not_taken.empty() ? "" : " ") + name + " " + value;
    }
  }

  Result<StartedCluster> run(const WaitForNames& wait_for_names) {
    const bool had_catalogue = has_file(data_ / "nm1", "catalogue.db");
    const bool got_options = !known_.empty() && has_new_options();
    auto first = first_name_node(had_catalogue);
    // The cause may be an option that it was given just now.
    if (!first && (alone_ || known_.empty() || got_options || is_wrong_option(first.error()))) return std::unexpected(error_.value_or(first.error()));
    if (!first) failed("nm1", first.error());
    cluster_.name_nodes = {first ? *first : known_.begin()->second};
    // A name node that is rebuilt, or on a copy of its folder, lets nobody join until the storage servers of before have made it whole.
    std::vector<std::string> of_before;
    std::ranges::copy_if(names_, std::back_inserter(of_before), [this](const std::string& name) { return has_joined(name); });
    if ((had_catalogue || rebuilds_) && alone_ && !of_before.empty() && (of_before.size() < names_.size() || options_.name_nodes > 1)) {
      start_storage_servers(of_before);
      if (!error_) wait_for_names(cluster_.name_nodes, cluster_.started);
    }
    NameNodePlaces described = start_further_name_nodes(Further::kAll);
    described[1] = cluster_.name_nodes.front();
    // A last name node whose folder is gone may still be a member: a new one takes its place only at its address.
    for (const auto& [number, address] : known_) {
      if (!alone_ && !has_file(data_, "nm" + std::to_string(number))) described.emplace(number, address);
    }
    RETURN_IF_ERROR(write_description(data_.string(), described, names_));
    start_storage_servers(names_);
    if (!error_) return cluster_;
    for (size_t i = 1; i < failed_.size(); ++i) error_->message += "; nor does " + failed_[i] + " start";
    for (size_t i = 0; i < cluster_.started.size(); ++i) error_->message += (i == 0 ? "; started " : ", ") + cluster_.started[i];
    return std::unexpected(*error_);
  }

 private:
  enum class Further : bool { kAll, kMembers };

  void failed(const std::string& name, const Error& error) {
    if (!error_) error_ = error;
    failed_.push_back(name);
  }

  // --listen is not kept, and some give it each time.
  bool has_new_options() const {
    const auto port_of = [](const Address& address) { return address.substr(address.rfind(':') + 1); };
    OptionValues given = wanted_;
    if (given.contains("--listen") && port_of(given["--listen"]) == port_of(known_.begin()->second)) given.erase("--listen");
    return given != kept_;
  }

  bool has_joined(const std::string& storage_server) const {
    return has_file(data_ / storage_server, options_.insecure.empty() ? "server.pem" : "store");
  }

  void add_way_in(std::vector<std::string>* arguments, const std::string& token) const {
    if (options_.insecure.empty()) {
      arguments->insert(arguments->end(), {"--join-token", newest_token(data_, token).string()});
    } else {
      arguments->push_back(options_.insecure);
    }
  }

  // Options are kept once a name node has taken them, unless another has failed by then.
  Result<Address> start_name_node(const std::string& name, std::vector<std::string> arguments) {
    ASSIGN_OR_RETURN(Address address, start_server((data_ / name).string(), name, std::move(arguments)));
    cluster_.started.push_back(name);
    if (wanted_ == kept_ || error_) return address;
    RETURN_IF_ERROR(keep_options(data_, wanted_));
    kept_ = wanted_;
    return address;
  }

  // Where the other members are, once they run.
  std::vector<Address> start_members() {
    cluster_.name_nodes = {known_.begin()->second};
    start_further_name_nodes(Further::kMembers);
    return {cluster_.name_nodes.begin() + 1, cluster_.name_nodes.end()};
  }

  // For nm1 that was taken out, or whose disk was lost, while others went on: whom it joins.
  Result<std::string> make_way_for_first() {
    const auto began = fs::file_time_type::clock::now();
    std::vector<Address> others = start_members();
    if (error_) return fail(Code::kUnavailable, "nm1 cannot join");
    std::error_code error;
    const bool token_due = !cluster_.started.empty() || (!others.empty() && !fs::exists(newest_token(data_, "name-node-token"), error));
    if (token_due && options_.insecure.empty()) wait_for_token(data_, began);
    RETURN_IF_ERROR(clear_name_node(data_ / "nm1"));
    if (others.empty()) std::ranges::copy(known_ | std::views::values | std::views::drop(1), std::back_inserter(others));
    return join_addresses(others);
  }

  Result<Address> first_name_node(bool had_catalogue) {
    const fs::path folder = data_ / "nm1";
    if (is_running(folder, "nm1")) return first_line_of(folder / "address");
    const bool some_run = std::ranges::any_of(names_, [this](const std::string& name) { return is_running(data_ / name, name); });
    std::vector<std::string> arguments = arguments_of(wanted_, 1);
    const bool joins = (has_file(folder, "removed") || !had_catalogue) && !(rebuilds_ && alone_) && known_.size() > 1;
    if (joins) {
      ASSIGN_OR_RETURN(const std::string others, make_way_for_first());
      arguments.insert(arguments.end(), {"--join", others});
    }
    if (joins || !options_.insecure.empty()) add_way_in(&arguments, "name-node-token");
    // Clients, and storage servers that still run, know it by its old address. One that is ending may still hold it.
    const Address old = known_.empty() ? "" : known_.begin()->second;
    if (!old.empty() && fs::exists(folder)) RETURN_IF_ERROR(wait_for_folder(folder));
    const bool chooses = !wanted_.contains("--listen");
    if (chooses) arguments.insert(arguments.end(), {"--listen", !old.empty() && (some_run || can_listen_on(old)) ? old : "127.0.0.1:0"});
    auto address = start_name_node("nm1", arguments);
    // It gets a whole catalogue from the others.
    if (!address && address.error().message.contains("CORRUPT") && !joins && !alone_ && !old.empty()) {
      start_members();
      if (!cluster_.started.empty()) address = start_name_node("nm1", arguments);
    }
    if (!address && !old.empty() && some_run && chooses && !can_listen_on(old)) {
      address.error().message += "; free that address, or let all begin at a new one: understudy down, then up";
    }
    return address;
  }

  Result<Address> further_name_node(uint32_t number) {
    const std::string name = "nm" + std::to_string(number);
    const fs::path folder = data_ / name;
    if (is_running(folder, name) && !has_file(folder, "removed")) return first_line_of(folder / "address");
    RETURN_IF_ERROR(wait_for_folder(folder));
    RETURN_IF_ERROR(clear_name_node(folder));
    std::vector<std::string> arguments = arguments_of(wanted_, number);
    // A member tells the others of a new address. An empty folder takes the place of the one that had the old address.
    const bool stays = known_.contains(number) && (!has_file(folder, "catalogue.db") || can_listen_on(known_.at(number)));
    arguments.insert(arguments.end(), {"--join", join_addresses(cluster_.name_nodes), "--listen", stays ? known_.at(number) : "127.0.0.1:0"});
    add_way_in(&arguments, "name-node-token");
    return start_name_node(name, std::move(arguments));
  }

  // nm2 and on, beside the first one. Tells where they are, and where those were that do not start.
  NameNodePlaces start_further_name_nodes(Further which) {
    NameNodePlaces places;
    uint32_t count = std::max(options_.name_nodes, 1u);
    for (const std::string& folder : server_folders(data_)) {
      if (folder.starts_with("nm")) count = std::max(count, static_cast<uint32_t>(std::atoi(folder.c_str() + 2)));
    }
    for (uint32_t number = 2; number <= count; ++number) {
      const std::string name = "nm" + std::to_string(number);
      const fs::path folder = data_ / name;
      const bool is_member = has_file(folder, "catalogue.db") && !has_file(folder, "removed");
      const bool has_left = has_file(folder, "removed") || (!known_.empty() && !known_.contains(number) && !has_file(data_, name));
      if ((which == Further::kMembers && !is_member) || (has_left && number > options_.name_nodes)) continue;
      if (known_.contains(number)) places[number] = known_.at(number);
      if (contains(failed_, name) || (error_ && !is_member)) continue;
      if (const auto address = further_name_node(number)) {
        cluster_.name_nodes.push_back(places[number] = *address);
      } else {
        failed(name, address.error());
      }
    }
    return places;
  }

  void start_storage_servers(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
      const fs::path folder = data_ / name;
      if (is_running(folder, name) || has_retired(folder) || contains(failed_, name) || (error_ && !has_joined(name))) continue;
      std::vector<std::string> arguments = {"--name", name, "--nm", join_addresses(cluster_.name_nodes)};
      if (!options_.compress.empty()) arguments.insert(arguments.end(), {"--compress", options_.compress});
      add_way_in(&arguments, "join-token");
      if (const auto address = start_server(folder.string(), name, std::move(arguments))) {
        cluster_.started.push_back(name);
      } else if (!has_retired(folder)) {
        failed(name, address.error());
      }
    }
  }

  const UpOptions& options_;
  const fs::path data_;
  const std::vector<std::string> names_;  // Of the storage servers.
  const NameNodePlaces known_;
  StartedCluster cluster_;
  OptionValues kept_;
  OptionValues wanted_;
  const bool rebuilds_;
  bool alone_ = true;  // No name node but nm1 has a catalogue.
  std::optional<Error> error_;  // Of the first that failed.
  std::vector<std::string> failed_;
};

}  // namespace

std::string folder_of_last_leader(const std::string& data) { return newest_token(data, "join-token").parent_path().string(); }

Result<StartedCluster> start_cluster(const UpOptions& options, const WaitForNames& wait_for_names) {
  return ClusterStart(options).run(wait_for_names);
}

uint32_t pairs_in_service(const std::string& data, uint32_t asked) {
  uint32_t pairs = 0;
  for (uint32_t i = 1; i <= asked; ++i) pairs += !has_retired(absolute_folder(data) / ("ss" + std::to_string(i)));
  return pairs;
}

Result<bool> have_registered(const std::string& data, const std::vector<std::string>& started) {
  bool all = true;
  for (const std::string& name : started) {
    const fs::path folder = absolute_folder(data) / name;
    if (name.starts_with("nm")) continue;
    if (has_process(folder, name)) {
      all = all && has_file(folder, "registered");
    } else if (!has_retired(folder)) {
      return std::unexpected(ended_at_once(folder, name));
    }
  }
  return all;
}

Result<std::vector<std::string>> stop_cluster(const std::string& folder, Duration patience) {
  fs::path data = absolute_folder(folder);
  std::vector<std::string> stopped;
  std::vector<std::string> names = server_folders(data);
  if (names.empty()) return fail(Code::kNotFound, "no cluster in " + folder);
  // Storage servers first: they give their leases back to the name node. A home
  // primary stops last of its pair, so that nothing changes hands on the way.
  std::ranges::sort(names, {}, [](const std::string& name) {
    return std::pair(name.starts_with("nm") ? 2 : name.ends_with(kBackupEnding) ? 0 : 1, name);
  });
  for (const std::string& name : names) {
    // Whose server it is: root's, say, after a `sudo make run`.
    if (access((data / name / "pid").c_str(), R_OK) != 0 && errno == EACCES) {
      return fail(Code::kDenied, (data / name).string() + " is another user's; stop it as that one");
    }
    if (stop_server((data / name).string(), name, patience)) stopped.push_back(name);
  }
  return stopped;
}

}  // namespace understudy::client
