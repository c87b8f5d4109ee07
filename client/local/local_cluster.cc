#include "client/local/local_cluster.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <thread>

#include "client/local/file_text.h"
#include "client/local/free_address.h"
#include "client/shell/grammar.h"
#include "client/shell/options.h"
#include "client/shell/shell.h"
#include "common/base/amounts.h"
#include "common/base/json.h"
#include "common/base/settings_text.h"
#include "common/tls/certificates.h"
#include "common/uv/typed_path.h"

extern char** environ;

namespace understudy::client {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

constexpr auto kStartLimit = 60s;  // Without progress.
constexpr auto kSecondSignalLimit = 5s;
constexpr auto kFolderLimit = 5s;
constexpr auto kElectionLimit = 3s;
constexpr std::string_view kOptionsFile = "name-node-options";
constexpr std::string_view kMetricsPublic = "--metrics-public";
constexpr std::string_view kNameNodeProgram = "understudy-nm";
constexpr std::string_view kStorageProgram = "understudy-ss";
constexpr std::string_view kBackupEnding = "_backup";
constexpr std::string_view kEndedWords = " ended at once: ";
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

std::string last_line(std::string text) {
  while (!text.empty() && text.back() == '\n') text.pop_back();
  size_t newline = text.rfind('\n');
  return newline == text.npos ? text : text.substr(newline + 1);
}

Error ended_at_once(const fs::path& folder, const std::string& name) {
  std::error_code error;
  const std::string words = last_line(text_of(folder / "stderr"));
  if (words.empty() && fs::space(folder, error).available == 0) {
    return {Code::kNoSpace, name + " cannot start: no space left in " + folder.string() + "; make room"};
  }
  return {Code::kUnavailable, name + std::string(kEndedWords) + (words.empty() ? "see " + (folder / "log").string() : words)};
}

std::string_view program_of(const std::string& server) {
  return server.starts_with("nm") ? kNameNodeProgram : kStorageProgram;
}

// A pid may have gone to another process meanwhile, so the program and its --data must be the right ones.
bool is_server_of(pid_t pid, const fs::path& folder, std::string_view program) {
  if (pid <= 0) return false;
  std::error_code error;
  std::string process = "/proc/" + std::to_string(pid);
  std::string name = fs::read_symlink(process + "/exe", error).filename().string();
  if (error) return false;
  const std::string arguments = text_of(process + "/cmdline"), data = '\0' + folder.string() + '\0';
  if (name == program || name == std::string(program) + " (deleted)") return arguments.contains(data);
  // An emulator, or the like, runs it.
  return arguments.contains('/' + std::string(program) + '\0' + "--data" + data);
}

// The server of that data folder, if it runs and has said so.
std::optional<pid_t> running_server(const fs::path& folder, std::string_view program) {
  const pid_t pid = std::atoi(text_of(folder / "pid").c_str());
  return is_server_of(pid, folder, program) ? std::optional(pid) : std::nullopt;
}

// Also one that start_server began and that has no `pid` file: it still waits to join, or its disk is full.
std::optional<pid_t> find_server(const fs::path& folder, std::string_view program) {
  if (auto pid = running_server(folder, program)) return pid;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator("/proc", error)) {
    const pid_t pid = std::atoi(entry.path().filename().c_str());
    if (is_server_of(pid, folder, program) && fs::equivalent(entry.path() / "fd/2", folder / "stderr", error)) return pid;
  }
  return std::nullopt;
}

Result<pid_t> spawn_detached(const std::vector<std::string>& arguments, const fs::path& words) {
  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  posix_spawn_file_actions_init(&actions);
  posix_spawnattr_init(&attributes);
  posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_addopen(&actions, 1, words.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0644);
  posix_spawn_file_actions_adddup2(&actions, 1, 2);
  // A session of its own: the terminal's ^C and hang-up are not for it.
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
  std::vector<char*> words_of_command;
  for (const std::string& argument : arguments) words_of_command.push_back(const_cast<char*>(argument.c_str()));
  words_of_command.push_back(nullptr);
  // Passwords are the client's.
  std::vector<char*> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view text = *variable;
    if (!text.starts_with("UNDERSTUDY_PASSWORD=") && !text.starts_with("UNDERSTUDY_NEW_PASSWORD=")) environment.push_back(*variable);
  }
  environment.push_back(nullptr);
  pid_t pid = 0;
  int error = posix_spawn(&pid, arguments[0].c_str(), &actions, &attributes, words_of_command.data(), environment.data());
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  if (error != 0) {
    return fail(Code::kUnavailable, arguments[0] + " cannot be started in " + words.parent_path().string() + ": " + std::strerror(error));
  }
  return pid;
}

// A server that was just killed holds its folder until its process is gone altogether.
Status wait_for_folder(const fs::path& folder) {
  auto limit = std::chrono::steady_clock::now() + kFolderLimit;
  for (;;) {
    int file = open((folder / "lock").c_str(), O_RDWR | O_CLOEXEC);
    if (file < 0) return {};  // There is none yet, or the server says what is wrong.
    bool free = flock(file, LOCK_EX | LOCK_NB) == 0;
    close(file);
    if (free) return {};
    if (std::chrono::steady_clock::now() > limit) {
      return fail(Code::kLocked, folder.string() + ": another process has this folder; if that is a server which is still starting or stopping, try again soon");
    }
    std::this_thread::sleep_for(5ms);
  }
}

}  // namespace

std::optional<Address> address_of_running(const std::string& folder, const std::string& name) {
  if (!running_server(folder, program_of(name))) return std::nullopt;
  Address address = first_line_of(fs::path(folder) / "address");
  if (address.empty()) return std::nullopt;  // It is starting, or stopping.
  return address;
}

// An index that is built anew takes about a minute for each million files. Any start takes dozens of syncs.
bool StartPatience::lasts() {
  std::error_code error;
  auto written = fs::file_time_type::min();
  for (const char* part : {".", "index.db-wal", "catalogue.db-wal", "raft", "hints"})
    written = std::max(written, fs::last_write_time(folder_ / part, error));
  const auto now = std::chrono::steady_clock::now();
  if (std::exchange(written_, written) != written) end_ = now + kStartLimit;
  return now < end_;
}

Result<Address> start_server(const std::string& data, const std::string& name, std::vector<std::string> arguments, const std::string& as_user) {
  const fs::path folder = data;
  std::error_code error;
  const bool is_new = fs::create_directories(folder, error);
  if (error) {
    bool denied = error == std::errc::permission_denied;
    return fail(denied ? Code::kDenied : Code::kInvalid, folder.string() + ": " + error.message());
  }
  if (access(folder.c_str(), W_OK) != 0) {
    return fail(Code::kDenied, folder.string() + ": " + std::strerror(errno));
  }
  RETURN_IF_ERROR(wait_for_folder(folder));
  fs::remove(folder / "address", error);
  fs::remove(folder / "registered", error);
  std::string program = (fs::read_symlink("/proc/self/exe").parent_path() / program_of(name)).string();
  arguments.insert(arguments.begin(), {program, "--data", folder.string()});
  if (!as_user.empty()) arguments.insert(arguments.begin(), {"/usr/bin/setpriv", "--reuid=" + as_user, "--regid=" + as_user, "--init-groups"});
  auto pid = spawn_detached(arguments, folder / "stderr");
  if (!pid) return std::unexpected(std::move(pid).error());
  for (StartPatience patience(data); patience.lasts();) {
    std::string address = text_of(folder / "address");
    if (address.ends_with('\n')) return address.substr(0, address.find('\n'));
    int status = 0;
    if (waitpid(*pid, &status, WNOHANG) == *pid) {
      Error why = ended_at_once(folder, name);
      if (!WIFEXITED(status) || WEXITSTATUS(status) != kExitUsage) return std::unexpected(std::move(why));
      if (is_new && fs::remove(folder / "stderr", error)) fs::remove(folder, error);
      return fail(Code::kInvalid, why.message);
    }
    std::this_thread::sleep_for(5ms);
  }
  return fail(Code::kUnavailable, name + " does not listen; see " + (folder / "log").string());
}

bool is_wrong_option(const Error& error) { return error.code == Code::kInvalid && error.message.contains(kEndedWords); }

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

// ---- The name node's options ---------------------------------------------------------
// What `up` was told counts for every later start too: a cluster that was made to write on two machines must not
// cease to because its name node was killed. One name=value a line, as --config has them.

OptionValues kept_options(const fs::path& data, std::vector<std::string>* left_out) {
  OptionValues options;
  for (Setting& setting : parse_plain_settings(text_of(data / kOptionsFile), left_out)) options["--" + setting.name] = std::move(setting.value);
  return options;
}

// These are of one start only.
bool is_kept(const std::string& option) { return option != "--listen" && !option.starts_with("--rebuild-"); }

// Port 0 stays the kernel's choice.
Address ports_above(const Address& address, uint32_t by) {
  const size_t digits = address.rfind(':') + 1;
  const uint64_t port = parse_count(address.substr(digits), "a port").value_or(0);
  return port == 0 ? address : address.substr(0, digits) + std::to_string(port + by);
}

// For the name node of that number.
std::vector<std::string> arguments_of(OptionValues options, uint32_t number) {
  if (number > 1) std::erase_if(options, [](const auto& option) { return !is_kept(option.first); });
  if (number > 1 && options.contains("--config")) {
    const Address metrics = find_setting(text_of(options["--config"]), "metrics");
    if (!metrics.empty()) options.emplace("--metrics", metrics);
  }
  std::vector<std::string> arguments;
  for (const auto& [name, value] : options) {
    if (name == kMetricsPublic) {
      arguments.push_back(value == name ? name : name + "=" + value);
    } else {
      arguments.insert(arguments.end(), {name, name == "--metrics" && number > 1 ? ports_above(value, number - 1) : value});
    }
  }
  return arguments;
}

Status keep_options(const fs::path& data, const OptionValues& options) {
  std::string text;
  for (const auto& [name, value] : options) {
    if (is_kept(name)) text += name.substr(2) + "=" + value + "\n";
  }
  return replace_text(data / kOptionsFile, text);
}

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

fs::path absolute_folder(const std::string& data) {
  std::error_code error;
  fs::path folder = fs::weakly_canonical(fs::absolute(data), error);
  return error ? fs::absolute(data) : folder;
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

Result<UpOptions> parse_up(std::vector<std::string> arguments, std::string data) {
  UpOptions options{.data = std::move(data)};
  for (size_t i = 0; i < arguments.size(); ++i) {
    if (const std::string flag(kMetricsPublic); arguments[i] == flag || arguments[i].starts_with(flag + "=")) {
      const auto on = parse_switch(arguments[i].substr(std::min(flag.size() + 1, arguments[i].size())));
      if (!on || arguments[i].ends_with('=')) return fail(Code::kInvalid, flag + " takes true or false, or stands alone");
      options.name_node_options[flag] = *on ? flag : "false";  // As older programs keep it.
      continue;
    }
    if (const size_t equals = arguments[i].find('='); equals != std::string::npos && arguments[i] != "--insecure=force") {
      arguments.insert(arguments.begin() + static_cast<ptrdiff_t>(i) + 1, arguments[i].substr(equals + 1));
      arguments[i].resize(equals);
    }
    const std::string& name = arguments[i];
    if (name == "--insecure" || name == "--insecure=force") {
      options.insecure = name;
      continue;
    }
    if (name == "--alone" || name == "--set-password") {
      return fail(Code::kInvalid, name + " is for one name node: understudy-nm --data DIR/nm1 " + name + ", or with the folder of another");
    }
    if (!name.starts_with("--") || i + 1 == arguments.size()) {
      return fail(Code::kInvalid, use_of("up"));
    }
    const std::string& value = arguments[++i];
    if (value.empty() && (name == "--data" || name == "--config")) {
      return fail(Code::kInvalid, name == "--data" ? kEmptyData : "--config is empty; give a file");
    }
    if (name != "--data" && value.contains('\n')) return fail(Code::kInvalid, name + " is kept as one line; put several into a script");
    if (name == "--data") {
      options.data = typed_path(value);
    } else if (name == "--compress") {
      if (value != "on" && value != "off" && value != "auto") return fail(Code::kInvalid, "--compress takes on, off or auto");
      options.compress = value;
    } else if (name == "--pairs" || name == "--name-nodes") {
      ASSIGN_OR_RETURN(uint64_t count, parse_count(value, name));
      if (name == "--name-nodes" && count != 1 && count != 3 && count != 5) {
        return fail(Code::kInvalid, "--name-nodes takes 1, 3 or 5: a majority of them has to be there, so an even number is no safer");
      }
      if (count < 1 || count > 64) return fail(Code::kInvalid, name + " takes 1 to 64");
      (name == "--pairs" ? options.pairs : options.name_nodes) = static_cast<uint32_t>(count);
    } else {
      options.name_node_options[name] = name == "--config" ? absolute_folder(typed_path(value)).string() : value;
    }
  }
  return options;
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

enum class Further : bool { kAll, kMembers };

// nm2 and on, beside the first one. Tells where they are.
Result<NameNodePlaces> start_further_name_nodes(const fs::path& data, const UpOptions& options, const OptionValues& wanted, Further which,
                                                StartedCluster* cluster) {
  const NameNodePlaces known = described_name_nodes(data);
  NameNodePlaces places;
  uint32_t count = std::max(options.name_nodes, 1u);
  for (const std::string& folder : server_folders(data)) {
    if (folder.starts_with("nm")) count = std::max(count, static_cast<uint32_t>(std::atoi(folder.c_str() + 2)));
  }
  for (uint32_t number = 2; number <= count; ++number) {
    const std::string name = "nm" + std::to_string(number);
    const fs::path folder = data / name;
    std::error_code error;
    if (which == Further::kMembers && (has_file(folder, "removed") || !has_file(folder, "catalogue.db"))) continue;
    if (has_file(folder, "removed") || (!known.empty() && !known.contains(number) && !has_file(data, name))) {
      if (number > options.name_nodes) continue;
      fs::remove_all(folder, error);
    }
    if (running_server(folder, kNameNodeProgram)) {
      cluster->name_nodes.push_back(places[number] = first_line_of(folder / "address"));
      continue;
    }
    std::vector<std::string> arguments = arguments_of(wanted, number);
    // A member tells the others of a new address. An empty folder takes the place of the one that had the old address.
    RETURN_IF_ERROR(wait_for_folder(folder));
    const bool stays = known.contains(number) && (!has_file(folder, "catalogue.db") || can_listen_on(known.at(number)));
    arguments.insert(arguments.end(), {"--join", join_addresses(cluster->name_nodes), "--listen", stays ? known.at(number) : "127.0.0.1:0"});
    if (options.insecure.empty()) {
      arguments.insert(arguments.end(), {"--join-token", newest_token(data, "name-node-token").string()});
    } else {
      arguments.push_back(options.insecure);
    }
    ASSIGN_OR_RETURN(Address address, start_server(folder.string(), name, std::move(arguments)));
    cluster->name_nodes.push_back(places[number] = std::move(address));
    cluster->started.push_back(name);
  }
  return places;
}

Status start_storage_servers(const fs::path& data, const UpOptions& options, const std::vector<std::string>& names, StartedCluster* cluster) {
  const std::string name_nodes = join_addresses(cluster->name_nodes);
  for (const std::string& name : names) {
    if (running_server(data / name, kStorageProgram) || has_retired(data / name)) continue;
    std::vector<std::string> arguments = {"--name", name, "--nm", name_nodes};
    if (!options.compress.empty()) arguments.insert(arguments.end(), {"--compress", options.compress});
    if (options.insecure.empty()) {
      arguments.insert(arguments.end(), {"--join-token", newest_token(data, "join-token").string()});
    } else {
      arguments.push_back(options.insecure);
    }
    const auto started = start_server((data / name).string(), name, std::move(arguments));
    if (!started && has_retired(data / name)) continue;
    RETURN_IF_ERROR(started);
    cluster->started.push_back(name);
  }
  return {};
}

}  // namespace

std::string folder_of_last_leader(const std::string& data) { return newest_token(data, "join-token").parent_path().string(); }

Result<StartedCluster> start_cluster(const UpOptions& options, const WaitForNames& wait_for_names) {
  fs::path data = absolute_folder(options.data);
  StartedCluster cluster;
  std::vector<std::string> names = storage_servers(options.pairs);
  // Those of an earlier, larger start belong to the cluster too, also a half whose disk is gone.
  for (const std::string& name : server_folders(data)) {
    if (!is_storage_folder(data, name) || has_retired(data / name)) continue;
    const std::string home = name.substr(0, name.size() - (name.ends_with(kBackupEnding) ? kBackupEnding.size() : 0));
    for (const std::string& half : {home, home + std::string(kBackupEnding)}) {
      if (!contains(names, half)) names.push_back(half);
    }
  }
  bool some_run = std::ranges::any_of(names, [&](const std::string& name) {
    return running_server(data / name, kStorageProgram).has_value();
  });
  fs::path name_node = data / "nm1";
  const bool had_catalogue = has_file(name_node, "catalogue.db");
  const bool alone = std::ranges::none_of(server_folders(data), [&](const std::string& name) {
    return name != "nm1" && has_file(data / name, "catalogue.db");
  });
  auto known = read_name_nodes(data.string());
  const bool rebuilds = options.name_node_options.contains("--rebuild-from-servers");
  const OptionValues kept = kept_options(data, &cluster.left_out);
  OptionValues wanted = kept;
  for (const auto& [name, value] : options.name_node_options) wanted[name] = value;
  if (running_server(name_node, kNameNodeProgram)) {
    for (const auto& [name, value] : options.name_node_options) {
      if (auto has = kept.find(name); !is_kept(name) || (has != kept.end() && has->second == value)) continue;
      cluster.not_taken += (cluster.not_taken.empty() ? "" : " ") + name + " " + value;
    }
    cluster.name_nodes = {first_line_of(name_node / "address")};
  } else {
    // Taken out, or its disk was lost, while others went on: it joins those.
    std::string others;
    std::error_code error;
    const bool removed = fs::exists(name_node / "removed", error);
    if ((removed || !had_catalogue) && !(rebuilds && alone) && known && known->size() > 1) {
      const auto started = fs::file_time_type::clock::now();
      cluster.name_nodes = {known->front()};
      RETURN_IF_ERROR(start_further_name_nodes(data, options, wanted, Further::kMembers, &cluster));
      const bool token_due = !cluster.started.empty() || (cluster.name_nodes.size() > 1 && !fs::exists(newest_token(data, "name-node-token"), error));
      if (token_due && options.insecure.empty()) wait_for_token(data, started);
      if (removed) {
        fs::rename(name_node / "admin-credentials", data / "admin-credentials", error);  // No other name node has it.
        fs::remove_all(name_node, error);
      }
      others = join_addresses(std::span(cluster.name_nodes.size() > 1 ? cluster.name_nodes : *known).subspan(1));
    }
    auto start_at = [&](const Address& address) {
      std::vector<std::string> arguments = arguments_of(wanted, 1);
      if (!others.empty()) arguments.insert(arguments.end(), {"--join", others});
      if (!others.empty() && options.insecure.empty()) {
        arguments.insert(arguments.end(), {"--join-token", newest_token(data, "name-node-token").string()});
      }
      if (!options.insecure.empty()) arguments.push_back(options.insecure);
      if (!wanted.contains("--listen")) arguments.insert(arguments.end(), {"--listen", address});
      return start_server(name_node.string(), "nm1", std::move(arguments));
    };
    // Clients, and storage servers that still run, know it by its old address. One that is ending may still hold it.
    if (known && fs::exists(name_node)) RETURN_IF_ERROR(wait_for_folder(name_node));
    const Address at = known && (some_run || can_listen_on(known->front())) ? known->front() : "127.0.0.1:0";
    auto address = start_at(at);
    // It gets a whole catalogue from the others.
    if (!address && address.error().message.contains("CORRUPT") && others.empty() && !alone && known) {
      cluster.name_nodes = {known->front()};
      RETURN_IF_ERROR(start_further_name_nodes(data, options, wanted, Further::kMembers, &cluster));
      if (!cluster.started.empty()) address = start_at(at);
    }
    if (!address && known && some_run && !wanted.contains("--listen") && !can_listen_on(known->front())) {
      address.error().message += "; free that address, or let all begin at a new one: understudy down, then up";
    }
    if (!address) return std::unexpected(std::move(address).error());
    if (wanted != kept) RETURN_IF_ERROR(keep_options(data, wanted));
    cluster.name_nodes = {*address};
    cluster.started.push_back("nm1");
  }
  // A name node that is rebuilt, or on a copy of its folder, lets nobody join until the storage servers of before have made it whole.
  std::vector<std::string> of_before;
  std::ranges::copy_if(names, std::back_inserter(of_before), [&](const std::string& name) {
    return has_file(data / name, options.insecure.empty() ? "server.pem" : "store");
  });
  if ((had_catalogue || rebuilds) && alone && !of_before.empty() && (of_before.size() < names.size() || options.name_nodes > 1)) {
    RETURN_IF_ERROR(start_storage_servers(data, options, of_before, &cluster));
    wait_for_names(cluster.name_nodes, cluster.started);
  }
  ASSIGN_OR_RETURN(NameNodePlaces described, start_further_name_nodes(data, options, wanted, Further::kAll, &cluster));
  described[1] = cluster.name_nodes.front();
  // A last name node whose folder is gone may still be a member: a new one takes its place only at its address.
  for (const auto& [number, address] : described_name_nodes(data)) {
    if (!alone && !has_file(data, "nm" + std::to_string(number))) described.emplace(number, address);
  }
  RETURN_IF_ERROR(write_description(data.string(), described, names));
  RETURN_IF_ERROR(start_storage_servers(data, options, names, &cluster));
  return cluster;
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
    if (program_of(name) != kStorageProgram) continue;
    if (find_server(folder, kStorageProgram)) {
      all = all && has_file(folder, "registered");
    } else if (!has_retired(folder)) {
      return std::unexpected(ended_at_once(folder, name));
    }
  }
  return all;
}

bool stop_server(const std::string& folder, const std::string& name, Duration patience) {
  auto pid = find_server(folder, program_of(name));
  if (!pid) return false;
  // The second signal ends it at once: what it acknowledged is on its disk. The last one is for a process that hangs.
  std::vector<int> signals = {SIGKILL, SIGTERM, SIGTERM};
  auto limit = std::chrono::steady_clock::now();
  while (is_server_of(*pid, folder, program_of(name))) {
    if (!signals.empty() && std::chrono::steady_clock::now() >= limit) {
      kill(*pid, signals.back());
      signals.pop_back();
      limit += signals.size() == 2 ? patience : Duration(kSecondSignalLimit);
    }
    std::this_thread::sleep_for(5ms);
  }
  // Its threads may hold the folder a moment longer.
  (void)wait_for_folder(folder);
  return true;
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
