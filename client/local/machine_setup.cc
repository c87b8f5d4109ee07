#include "client/local/machine_setup.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <pwd.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <thread>

#include "client/local/file_text.h"
#include "client/local/local_cluster.h"
#include "client/local/one_server.h"
#include "client/shell/options.h"
#include "common/base/amounts.h"
#include "common/base/path.h"
#include "common/tls/certificates.h"
#include "common/tls/join_token.h"

extern char** environ;

namespace understudy::client {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

constexpr char kUser[] = "understudy";
constexpr char kConfigFolder[] = "/etc/understudy";
constexpr auto kStartedWithin = 60s;
constexpr auto kTokenWithin = 3s;
constexpr uint64_t kPort = 7400;
constexpr uint64_t kMetricsBehind = 10;  // A server's metrics are on its port and so much.
constexpr char kHeading[] =
    "# One option a line, as --help lists them; # begins a comment. Restart the server after a change.\n";

struct Wanted {
  bool join = false;
  std::string root;  // Empty: /.
  std::string address;
  std::optional<uint64_t> port;
  std::string name;
  Address name_node;
  std::string token;
};

std::unexpected<Refusal> refused(Error error, bool usage = false) {
  return std::unexpected(Refusal{std::move(error), usage});
}

std::expected<Wanted, Refusal> parse(const std::vector<std::string>& words) {
  Wanted wanted;
  wanted.join = words[0] != "setup";
  const std::string use = use_of(wanted.join ? "join" : "setup");
  std::vector<std::string> plain;
  for (size_t i = 1; i < words.size(); ++i) {
    if (!words[i].starts_with("--")) {
      plain.push_back(words[i]);
      continue;
    }
    if (i + 1 == words.size()) return refused({Code::kInvalid, words[i] + " needs a value; " + use}, true);
    const std::string& value = words[i + 1];
    if (words[i] == "--root") {
      wanted.root = fs::absolute(value).string();
    } else if (words[i] == "--address" && !wanted.join) {
      wanted.address = value;
    } else if (words[i] == "--name") {
      wanted.name = value;
    } else if (words[i] == "--port") {
      auto port = parse_count(value, "--port");
      if (!port || *port > 65000)
        return refused({Code::kInvalid, "--port " + value + ": is 0 to 65000"}, true);
      wanted.port = *port;
    } else {
      return refused({Code::kInvalid, "unknown option " + words[i] + "; " + use}, true);
    }
    ++i;
  }
  if (plain.size() != (wanted.join ? 2 : 0)) return refused({Code::kInvalid, use}, true);
  if (wanted.name.empty()) wanted.name = wanted.join ? "ss1_backup" : "ss1";
  if (!is_server_name(wanted.name) || wanted.name.starts_with("nm")) {
    return refused({Code::kInvalid, "--name " + wanted.name +
                                        ": a storage server is called ss1, or ss1_backup for its understudy"},
                   true);
  }
  if (!wanted.join) return wanted;
  wanted.name_node = plain[0];
  wanted.token = plain[1];
  if (wanted.name_node.rfind(':') == std::string::npos)
    return refused({Code::kInvalid, wanted.name_node + ": the name node is HOST:PORT"}, true);
  if (auto token = parse_join_token(wanted.token); !token) return refused(token.error(), true);
  return wanted;
}

// The first address of this machine that others may reach; empty: it has none.
std::string own_address() {
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) != 0) return {};
  std::string found;
  for (const ifaddrs* one = all; one != nullptr && found.empty(); one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET ||
        (one->ifa_flags & IFF_LOOPBACK) != 0 || (one->ifa_flags & IFF_UP) == 0)
      continue;
    char text[INET_ADDRSTRLEN];
    if (inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(one->ifa_addr)->sin_addr, text,
                  sizeof text) != nullptr)
      found = text;
  }
  freeifaddrs(all);
  return found;
}

// Or empty, as a power cut could leave the settings of older programs.
bool is_missing(const fs::path& file) {
  std::error_code error;
  return !fs::exists(file) || fs::is_empty(file, error);
}

class Machine {
 public:
  explicit Machine(std::string root) : root_(std::move(root)) {}

  fs::path config() const { return root_ + kConfigFolder; }
  fs::path data() const { return root_ + kDataFolder; }
  bool has_systemd() const { return root_.empty() && fs::exists("/run/systemd/system"); }

  // Folders, and who the servers are.
  Status prepare() {
    if (root_.empty()) {
      if (geteuid() != 0)
        return fail(Code::kDenied,
                    "this needs root: services, their user and their folders are made; put sudo in front");
      const passwd* user = getpwnam(kUser);
      if (user == nullptr) {
        return fail(Code::kNotFound, std::string("there is no user ") + kUser +
                                         ", whom the package understudy-server makes; install it, or "
                                         "say: useradd --system --home-dir /var/lib/understudy understudy");
      }
      owner_ = *user;
    }
    for (const fs::path& folder : {config(), data()}) {
      std::error_code error;
      fs::create_directories(folder, error);
      if (error) return fail(Code::kDenied, folder.string() + ": " + error.message());
    }
    return own(data(), 0750);
  }

  Status write(const fs::path& path, const std::string& text, mode_t mode = 0644) {
    std::error_code error;
    const fs::path behind_links = fs::canonical(path, error);
    return replace_text(error ? path : behind_links, text, mode);
  }
  // What only the servers may read.
  Status write_secret(const fs::path& path, const std::string& text) {
    RETURN_IF_ERROR(write(path, text, 0600));
    return own(path, 0600);
  }
  // Where it listens, once it does. `settings` are its own from now on, unless it has some, or does not
  // start.
  Result<Address> start(const std::string& name, const fs::path& config_file, const std::string& settings,
                        const std::string& unit) {
    const bool is_new = is_missing(config_file);
    if (is_new) RETURN_IF_ERROR(write(config_file, settings));
    auto address = has_systemd() ? start_unit(name, unit) : start_here(name, config_file);
    std::error_code error;
    if (!address && is_new) {
      // One that waits to join would keep its folder from the next try.
      if (!has_systemd()) stop(name, unit);
      fs::remove(config_file, error);
    }
    if (!address && !is_new) address.error().message += "; its settings are those of " + config_file.string();
    return address;
  }
  void stop(const std::string& name, const std::string& unit) {
    if (has_systemd()) {
      (void)systemctl({"--quiet", "stop", unit});
    } else {
      stop_server((data() / name).string(), name, kStartedWithin);
    }
  }

 private:
  Result<Address> start_here(const std::string& name, const fs::path& config_file) {
    const fs::path folder = data() / name;
    if (auto address = address_of_running(folder.string(), name)) return *std::move(address);
    std::error_code error;
    fs::create_directories(folder, error);
    if (!error) RETURN_IF_ERROR(own(folder, 0700));
    std::vector<std::string> arguments = {"--config", config_file.string()};
    if (!name.starts_with("nm")) arguments.insert(arguments.end(), {"--name", name});
    return start_server(folder.string(), name, std::move(arguments), owner_ ? kUser : "");
  }

  Result<Address> start_unit(const std::string& name, const std::string& unit) {
    const fs::path note = data() / name / "address";
    if (!systemctl({"--quiet", "is-active", unit})) {
      std::error_code error;
      fs::remove(note, error);
    }
    if (systemctl({"--quiet", "is-failed", unit})) (void)systemctl({"--quiet", "reset-failed", unit});
    const bool was_enabled = systemctl({"--quiet", "is-enabled", unit}).has_value();
    RETURN_IF_ERROR(systemctl({"--quiet", "--now", "enable", unit}));
    for (StartPatience patience(data() / name); patience.lasts();) {
      if (auto address = address_of_running((data() / name).string(), name)) return *std::move(address);
      if (!systemctl({"--quiet", "is-active", unit})) break;
      std::this_thread::sleep_for(50ms);
    }
    // The journal has only why a server has ended.
    const bool waits = systemctl({"--quiet", "is-active", unit}).has_value();
    if (!was_enabled) (void)systemctl({"--quiet", "--now", "disable", unit});
    return fail(Code::kUnavailable, unit + " does not start; see: " +
                                        (waits ? (data() / name / "log").string() : "journalctl -u " + unit));
  }

  Status own(const fs::path& path, mode_t mode) {
    if (chmod(path.c_str(), mode) == 0 &&
        (!owner_ || chown(path.c_str(), owner_->pw_uid, owner_->pw_gid) == 0))
      return {};
    return fail(Code::kDenied, path.string() + ": " + std::strerror(errno));
  }

  Status systemctl(std::vector<std::string> words) {
    words.insert(words.begin(), "systemctl");
    std::vector<char*> arguments;
    for (std::string& word : words) arguments.push_back(word.data());
    arguments.push_back(nullptr);
    pid_t pid = 0;
    int status = 0;
    if (posix_spawnp(&pid, "systemctl", nullptr, nullptr, arguments.data(), environ) == 0 &&
        waitpid(pid, &status, 0) == pid && status == 0)
      return {};
    return fail(Code::kUnavailable, "systemctl " + words[words.size() - 2] + " " + words.back() + " failed");
  }

  std::string root_;
  std::optional<passwd> owner_;
};

std::string port_after(const Address& address, uint64_t more) {
  const uint64_t port = std::strtoull(address.c_str() + address.rfind(':') + 1, nullptr, 10);
  return std::to_string(port + more);
}

std::string metrics_line(uint64_t port) {
  return "# For Prometheus; to be read from other machines it needs another address, and the line "
         "metrics-public.\nmetrics=127.0.0.1:" +
         std::to_string(port == 0 ? 0 : port + kMetricsBehind) + "\n";
}

// Who joins by that token believes the cluster that it names.
std::string ca_word(const std::string& token) {
  auto parsed = parse_join_token(token);
  return parsed ? fingerprint_text(parsed->authority) : "";
}

Status check_not_joined(const Machine& machine) {
  const auto joined = read_name_nodes(machine.config().string());
  std::error_code error;
  const auto is_token = [](const fs::directory_entry& entry) { return entry.path().extension() == ".token"; };
  if (!joined || std::ranges::none_of(fs::directory_iterator(machine.config(), error), is_token)) return {};
  return fail(Code::kConflict, "this machine has joined the cluster at " + printable(joined->front()) +
                                   "; to begin another one here, remove " +
                                   (machine.config() / "cluster.json").string());
}

// A server is known by the address that it comes from, so one on this machine dials that too.
Address as_others_dial(const Address& name_node) {
  const std::string own = name_node.starts_with("0.0.0.0:") ? own_address() : "";
  return own.empty() ? name_node : own + ":" + port_after(name_node, 0);
}

// The authority that signs, as that name node knows it.
std::string ca_of_name_node(const fs::path& folder) {
  const auto believed = parse_pem_certificates(text_of(folder / "ca.pem"));
  if (!believed || believed->empty()) return "";
  const auto signer = read_certificate(believed->front());
  return signer ? fingerprint_text(signer->key) : "";
}

// Empty: it is out of date. Only a name node that leads renews its token.
std::string fresh_token(const fs::path& file) {
  const auto end = std::chrono::steady_clock::now() + kTokenWithin;
  for (; std::chrono::steady_clock::now() < end; std::this_thread::sleep_for(20ms)) {
    std::string token = first_line_of(file);
    const auto parsed = parse_join_token(token);
    const std::string ca = ca_of_name_node(file.parent_path());
    if (parsed && parsed->expires > std::chrono::system_clock::now() && (ca.empty() || ca == ca_word(token)))
      return token;
  }
  return "";
}

// For the partner of `server`.
std::string join_line(const Address& name_node, const std::string& token, const std::string& server) {
  const std::string partner =
      server.ends_with("_backup") ? server.substr(0, server.rfind('_')) : server + "_backup";
  return "sudo understudy join " + name_node + " " + token + (server == "ss1" ? "" : " --name " + partner);
}

Result<MachineSetUp> set_up(const Wanted& wanted) {
  Machine machine(wanted.root);
  RETURN_IF_ERROR(machine.prepare());
  std::string host = wanted.address;
  if (host.empty()) host = own_address();
  const bool alone = host.empty();
  if (alone) host = "127.0.0.1";
  const uint64_t port = wanted.port.value_or(kPort);
  const fs::path name_node_file = machine.config() / "nm.conf";
  const bool is_new = is_missing(name_node_file);
  if (is_new) RETURN_IF_ERROR(check_not_joined(machine));
  auto name_node_text = [&](const Address& listen) {
    return std::string(kHeading) + "listen=" + listen + "\n" + metrics_line(port) +
           "# Written means on one machine (async) or on two (sync), where no folder says "
           "otherwise.\n#durability=async\n"
           "# A command that is run for each event that matters, with the event as JSON to read.\n#notify=\n";
  };
  const std::string listen = host + ":" + std::to_string(port);
  ASSIGN_OR_RETURN(Address name_node,
                   machine.start("nm1", name_node_file, name_node_text(listen), "understudy-nm.service"));
  // A port that the kernel chose is kept.
  if (is_new && name_node != listen)
    RETURN_IF_ERROR(machine.write(name_node_file, name_node_text(name_node)));
  const fs::path token_file = machine.data() / "nm1" / "join-token";
  if (is_missing(token_file))
    return fail(Code::kUnavailable, token_file.string() + " is not there; see the name node's log beside it");

  const fs::path server_file = machine.config() / (wanted.name + ".conf");
  const std::string server_port = port == 0 ? "0" : port_after(wanted.port ? listen : name_node, 1);
  const std::string settings = std::string(kHeading) + "nm=" + as_others_dial(name_node) +
                               "\njoin-token=" + token_file.string() + "\nlisten=" + host + ":" +
                               server_port + "\n" + metrics_line(port == 0 ? 0 : port + 1);
  RETURN_IF_ERROR(
      machine.start(wanted.name, server_file, settings, "understudy-ss@" + wanted.name + ".service"));
  RETURN_IF_ERROR(write_description(machine.data().string(), {{1, name_node}}, {wanted.name}));
  const std::string token = fresh_token(token_file);
  const std::string ca = token.empty() ? ca_of_name_node(token_file.parent_path()) : ca_word(token);
  RETURN_IF_ERROR(write_description(machine.config().string(), {{1, name_node}}, {wanted.name}, ca));

  MachineSetUp done{.started = {"nm1", wanted.name}, .name_node = name_node};
  if (!token.empty()) done.join = join_line(as_others_dial(name_node), token, wanted.name);
  done.text = "nm1 and " + wanted.name + " run, and begin with this machine" +
              (machine.has_systemd() ? "" : " once systemd runs here") + "; settings are in " +
              machine.config().string() + "\n";
  const bool other_host = !wanted.address.empty() && !text_of(name_node_file).contains(host + ":");
  const bool other_port = wanted.port && port != 0 && port_after(name_node, 0) != std::to_string(port);
  if (!is_new && (other_host || other_port))
    done.text +=
        "nm1 keeps the address " + name_node + " of the earlier set-up; only its settings change that\n";
  if (alone)
    done.text +=
        "this machine has no address but its own: change that in those settings when others are to join\n";
  done.text += "the password of admin is in " + (machine.data() / "nm1" / "admin-credentials").string();
  done.text += token.empty() ? "\nits join token is out of date; for a line by which machines join, say "
                               "NAMENODES --lead nm1, and this again"
                             : "\non the second machine, within a day (the token is secret):";
  return done;
}

// An earlier `join` may have left settings that name another name node.
Status meet_earlier_join(Machine& machine, const Wanted& wanted, const fs::path& server_file,
                         const fs::path& token_file, const std::string& unit) {
  std::string settings = text_of(server_file);
  const size_t line = settings.find("\nnm=");
  if (line == settings.npos) return {};
  const size_t begin = line + 4, size = settings.find('\n', begin) - begin;
  const std::string earlier = settings.substr(begin, size);
  if (("," + earlier + ",").contains("," + wanted.name_node + ",")) return {};
  if (!text_of(machine.data() / wanted.name / "server.pem").contains(kPemCertificate)) {
    machine.stop(wanted.name, unit);
    return machine.write(server_file, settings.replace(begin, size, wanted.name_node));
  }
  if (ca_word(first_line_of(token_file)) == ca_word(wanted.token)) return {};
  return fail(Code::kConflict, wanted.name + " belongs to the cluster at " + printable(earlier) +
                                   "; give another --name, or change " + server_file.string() +
                                   " if that name node has moved");
}

// Of a machine's cluster.json; empty if it names none.
std::string ca_in(const std::string& description) {
  constexpr std::string_view kField = "\"ca\":\"";
  const size_t at = description.find(kField);
  if (at == std::string::npos) return "";
  return description.substr(at + kField.size(),
                            description.find('"', at + kField.size()) - at - kField.size());
}

// The authority that signed a storage server's certificate; it comes second in the file.
std::string ca_of_server(const fs::path& folder) {
  const auto certificates = parse_pem_certificates(text_of(folder / "server.pem"));
  if (!certificates || certificates->size() < 2) return "";
  const auto facts = read_certificate((*certificates)[1]);
  return facts ? fingerprint_text(facts->key) : "";
}

// For the machine's clients. A later `join` brings them a new authority only if the server has it too: the
// line may be an old one. Gives a line for the operator, or none.
Result<std::string> describe_joined(Machine& machine, const Wanted& wanted) {
  const fs::path file = machine.config() / "cluster.json";
  const std::string ca = ca_word(wanted.token);
  if (is_missing(file)) {
    RETURN_IF_ERROR(write_description(machine.config().string(), {{1, wanted.name_node}}, {wanted.name}, ca));
    return "";
  }
  std::string description = text_of(file);
  const std::string before = ca_in(description);
  if (before.empty() || before == ca) return "";
  if (!description.contains('"' + wanted.name_node + '"'))
    return "\nthis machine's clients stay with the cluster that " + file.string() +
           " names; for this one they need --nm and --ca";
  if (ca != ca_of_server(machine.data() / wanted.name))
    return "\nthis machine's clients keep their authority: " + wanted.name + " does not have the token's";
  RETURN_IF_ERROR(machine.write(file, description.replace(description.find(before), before.size(), ca)));
  return "\nthis machine's clients believe the authority " + ca + " from now on";
}

// A server that runs reads no token, so it would not tell that this one is of no use.
Status check_running_server(const Machine& machine, const Wanted& wanted, const fs::path& token_file) {
  const fs::path folder = machine.data() / wanted.name;
  const std::string own = ca_of_server(folder), ca = ca_word(wanted.token);
  if (own.empty() || own == ca || ca == ca_word(first_line_of(token_file))) return {};
  if (!address_of_running(folder.string(), wanted.name)) return {};
  return fail(
      Code::kConflict,
      wanted.name +
          " runs under another authority than the token's, and this machine's clients keep their authority; "
          "unless the line is an old one, stop that server and try again");
}

Result<MachineSetUp> join(const Wanted& wanted) {
  Machine machine(wanted.root);
  RETURN_IF_ERROR(machine.prepare());
  const fs::path token_file = machine.config() / (wanted.name + ".token");
  const fs::path server_file = machine.config() / (wanted.name + ".conf");
  const std::string unit = "understudy-ss@" + wanted.name + ".service";
  RETURN_IF_ERROR(meet_earlier_join(machine, wanted, server_file, token_file, unit));
  RETURN_IF_ERROR(check_running_server(machine, wanted, token_file));
  RETURN_IF_ERROR(machine.write_secret(token_file, wanted.token + "\n"));
  const uint64_t port = wanted.port.value_or(kPort + 1);
  // On all addresses: the name node sees by which one others reach it.
  const std::string everywhere = wanted.name_node.starts_with('[') ? "[::]:" : "0.0.0.0:";
  const std::string settings = std::string(kHeading) + "nm=" + wanted.name_node +
                               "\njoin-token=" + token_file.string() + "\nlisten=" + everywhere +
                               std::to_string(port) + "\n" + metrics_line(port);
  auto started = machine.start(wanted.name, server_file, settings, unit);
  if (!started) {
    std::error_code error;
    if (!fs::exists(server_file)) fs::remove(token_file, error);
    return std::unexpected(std::move(started).error());
  }
  ASSIGN_OR_RETURN(const std::string of_clients, describe_joined(machine, wanted));
  MachineSetUp done{.started = {wanted.name}, .name_node = wanted.name_node};
  done.text =
      wanted.name + " runs, and gets all that its partner has; STATUS tells when that is done" + of_clients;
  if (!text_of(server_file).contains(wanted.name_node))
    done.text +=
        "\nit keeps the name node's earlier address; if that has changed, correct " + server_file.string();
  return done;
}

}  // namespace

std::expected<MachineSetUp, Refusal> set_up_machine(const std::vector<std::string>& words) {
  auto wanted = parse(words);
  if (!wanted) return std::unexpected(wanted.error());
  umask(022);  // Every user is to find the cluster.
  auto done = wanted->join ? join(*wanted) : set_up(*wanted);
  if (!done) return refused(done.error());
  return *std::move(done);
}

std::optional<MachineCluster> cluster_of_machine() {
  if (access((std::string(kDataFolder) + "/nm1/ca.pem").c_str(), R_OK) == 0) {
    if (auto nodes = read_name_nodes(kDataFolder)) return MachineCluster{kDataFolder, *std::move(nodes), ""};
  }
  auto nodes = read_name_nodes(kConfigFolder);
  if (!nodes) return std::nullopt;
  std::string ca = ca_in(text_of(std::string(kConfigFolder) + "/cluster.json"));
  if (ca.empty()) return std::nullopt;
  return MachineCluster{"", *std::move(nodes), std::move(ca)};
}

}  // namespace understudy::client
