#include "tests/sim/cluster.h"

#include "common/base/log.h"
#include "common/tls/certificates.h"
#include "common/tls/tls_net.h"
#include "nm/catalogue/catalogue.h"
#include "nm/name_node.h"
#include "ss/links/enrollment.h"
#include "ss/storage_server.h"
#include "tests/sim/script.h"
#include "tests/sim/sim_certificates.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr char kNameNode[] = "nm";
constexpr char kNameNodePort[] = ":7400";
constexpr char kObserver[] = "observer";
constexpr char kAdmin[] = "admin";

bool is_name_node(const std::string& name) {
  return name.starts_with(kNameNode) && name.find_first_not_of("0123456789", 2) == name.npos;
}

// "--data DIR" and the like.
class Arguments {
 public:
  static Result<Arguments> parse(const std::vector<std::string>& words, const std::vector<std::string>& known) {
    Arguments arguments;
    for (size_t i = 0; i < words.size(); i += 2) {
      if (std::ranges::find(known, words[i]) == known.end() || i + 1 == words.size()) {
        return fail(Code::kInvalid, words[i] + ": not an option here, or without its value");
      }
      arguments.values_[words[i]] = words[i + 1];
    }
    return arguments;
  }
  std::string text(const std::string& option, std::string otherwise) const {
    auto at = values_.find(option);
    return at == values_.end() ? std::move(otherwise) : at->second;
  }

 private:
  std::map<std::string, std::string> values_;
};

std::vector<std::string> names_of(const std::string& text) {
  std::vector<std::string> names;
  for (size_t at = 0; at < text.size();) {
    size_t comma = std::min(text.find(',', at), text.size());
    names.push_back(text.substr(at, comma - at));
    at = comma + 1;
  }
  return names;
}

Result<NameNodeOptions> name_node_options(const std::string& name, const std::vector<std::string>& words) {
  ASSIGN_OR_RETURN(Arguments arguments,
                   Arguments::parse(words, {"--data", "--heartbeat-interval", "--heartbeat-misses", "--edit-idle-limit",
                                            "--rebuild-from-servers", "--rebuild-without", "--compare-interval",
                                            "--retain-versions",
                                            "--retain-age", "--retain-deleted", "--durability", "--replication-path",
                                            "--hints", "--hint-interval", "--hint-ttl", "--hint-bytes", "--session-life",
                                            "--capability-life", "--key-life", "--log-segment-size", "--snapshot-entries", "--scrub-interval", "--resync-rate", "--move-rate", "--balance-sample", "--compress", "--reserve", "--join", "--alone", "--clients",
                                            "--certificate-lifetime"}));
  NameNodeOptions options;
  options.folder = arguments.text("--data", "/data");
  options.listen = name + kNameNodePort;
  for (const std::string& other : names_of(arguments.text("--join", name == kNameNode ? "" : kNameNode))) {
    options.join.push_back(other + kNameNodePort);
  }
  options.names_at_once = 2;  // So that the few folders of a story come in parts too.
  options.alone = arguments.text("--alone", "no") == "yes";
  ASSIGN_OR_RETURN(options.compare_interval, parse_duration(arguments.text("--compare-interval", "10m")));
  options.rebuild_from = names_of(arguments.text("--rebuild-from-servers", ""));
  options.rebuild_without = names_of(arguments.text("--rebuild-without", ""));
  ASSIGN_OR_RETURN(options.monitor.heartbeat_interval, parse_duration(arguments.text("--heartbeat-interval", "1s")));
  ASSIGN_OR_RETURN(options.edit_idle_limit, parse_duration(arguments.text("--edit-idle-limit", "10m")));
  int misses = std::atoi(arguments.text("--heartbeat-misses", "3").c_str());
  options.monitor.failure_timeout = options.monitor.heartbeat_interval * misses;
  options.retention.versions = std::strtoull(arguments.text("--retain-versions", "100").c_str(), nullptr, 10);
  ASSIGN_OR_RETURN(Duration age, parse_duration(arguments.text("--retain-age", "1000000h")));
  ASSIGN_OR_RETURN(Duration deleted, parse_duration(arguments.text("--retain-deleted", "168h")));
  options.retention.age = std::chrono::duration_cast<std::chrono::milliseconds>(age);
  options.retention.deleted = std::chrono::duration_cast<std::chrono::milliseconds>(deleted);
  // Of bytes a second here; the program takes MiB.
  options.resync_bytes_per_s = std::strtoull(arguments.text("--resync-rate", "0").c_str(), nullptr, 10);
  options.compress = arguments.text("--compress", "on") != "off";
  options.move_bytes_per_s = std::strtoull(arguments.text("--move-rate", "0").c_str(), nullptr, 10);
  options.balance_sample = std::strtoull(arguments.text("--balance-sample", "2000000").c_str(), nullptr, 10);
  auto& durability = options.durability;
  durability.sync = arguments.text("--durability", "async") == "sync";
  durability.direct = arguments.text("--replication-path", "relay") == "direct";
  durability.hints = arguments.text("--hints", "on") == "on";
  ASSIGN_OR_RETURN(durability.hint_interval, parse_duration(arguments.text("--hint-interval", "30s")));
  ASSIGN_OR_RETURN(durability.hint_ttl, parse_duration(arguments.text("--hint-ttl", "24h")));
  durability.hint_bytes_max = std::strtoull(arguments.text("--hint-bytes", "1073741824").c_str(), nullptr, 10);
  auto scrub_interval = parse_duration(arguments.text("--scrub-interval", "24h"));
  if (!scrub_interval) return std::unexpected(scrub_interval.error());
  options.scrub.interval = *scrub_interval;
  options.log_segment_size = std::strtoull(arguments.text("--log-segment-size", "16777216").c_str(), nullptr, 10);
  options.snapshot_entries = std::strtoull(arguments.text("--snapshot-entries", "10000").c_str(), nullptr, 10);
  options.clients_max = std::strtoull(arguments.text("--clients", "8000").c_str(), nullptr, 10);
  options.reserve_bytes = std::strtoull(arguments.text("--reserve", "0").c_str(), nullptr, 10);
  options.identity.password_cost = {.log2_n = 4, .r = 1, .p = 1};
  options.identity.first_password = Cluster::password_of(kAdmin);
  ASSIGN_OR_RETURN(options.identity.session_life, parse_duration(arguments.text("--session-life", "12h")));
  ASSIGN_OR_RETURN(options.identity.capability_life, parse_duration(arguments.text("--capability-life", "60s")));
  ASSIGN_OR_RETURN(options.certificate_lifetime, parse_duration(arguments.text("--certificate-lifetime", "720h")));
  ASSIGN_OR_RETURN(options.identity.key_life, parse_duration(arguments.text("--key-life", "24h")));
  return options;
}

Result<StorageServerOptions> storage_server_options(const std::string& name, const std::vector<std::string>& words,
                                                     std::vector<Address> name_nodes) {
  ASSIGN_OR_RETURN(Arguments arguments, Arguments::parse(words, {"--data", "--nm", "--backup-of", "--scrub-interval", "--scrub-rate", "--segment-size", "--checkpoint-records", "--reserve", "--compress", "--stop-timeout", "--clients"}));
  StorageServerOptions options;
  options.name = name;
  options.backup_of = arguments.text("--backup-of", "");
  options.folder = arguments.text("--data", "/data");
  options.name_nodes = std::move(name_nodes);
  if (const std::string only = arguments.text("--nm", ""); !only.empty()) options.name_nodes = {only + kNameNodePort};
  options.listen = name + ":0";
  if (const std::string compress = arguments.text("--compress", "auto"); compress != "auto") options.compress = compress == "on";
  ASSIGN_OR_RETURN(options.stop_limit, parse_duration(arguments.text("--stop-timeout", "10s")));
  options.segment_size = std::strtoull(arguments.text("--segment-size", "0").c_str(), nullptr, 10);
  options.clients_max = std::strtoull(arguments.text("--clients", "8000").c_str(), nullptr, 10);
  options.reserve_bytes = std::strtoull(arguments.text("--reserve", "0").c_str(), nullptr, 10);
  options.checkpoint_records = std::strtoull(arguments.text("--checkpoint-records", "10000").c_str(), nullptr, 10);
  if (const std::string rate = arguments.text("--scrub-rate", ""); !rate.empty()) options.scrub.bytes_per_second = std::stoull(rate);
  ASSIGN_OR_RETURN(options.scrub.interval, parse_duration(arguments.text("--scrub-interval", "24h")));
  return options;
}

class Answers : public RequestObserver {
 public:
  Answers(std::string server, const Cluster::AnswerWatch* watch) : server_(std::move(server)), watch_(watch) {}
  std::string describe(uint16_t, BytesView) override { return {}; }
  void answered(const Peer&, const HeardRequest& request, const Result<Reply>& result) override {
    if (result && *watch_) (*watch_)(server_, request.type, *result);
  }

 private:
  std::string server_;
  const Cluster::AnswerWatch* watch_;
};

template <class Server>
Task<void> ask_to_stop(Server* server) {
  server->stop();
  co_return;
}

}  // namespace

template <class Server>
class Cluster::Running {
 public:
  Running(std::map<std::string, Server*>* all, std::string name, Server* server)
      : all_(all), name_(std::move(name)), server_(server) {
    (*all_)[name_] = server_;
  }
  Running(const Running&) = delete;
  ~Running() {
    if (auto at = all_->find(name_); at != all_->end() && at->second == server_) all_->erase(at);
  }

 private:
  std::map<std::string, Server*>* all_;
  std::string name_;
  Server* server_;
};

Cluster::Cluster(SimWorld& world) : world_(world) {}

Cluster::~Cluster() {
  for (auto& process : world_.processes()) world_.kill(*process);
}

void Cluster::use_certificates() {
  certificates_ = std::make_unique<SimCertificates>(world_, [this] { return leader(); });
}

Result<SimMain> Cluster::program(const std::string& name, const std::vector<std::string>& arguments) {
  results_.erase(name);
  if (auto& host = world_.host(name); host.identity.role == PeerIdentity::Role::kNone && !started_.contains(name)) {
    host.act_as(is_name_node(name) ? PeerIdentity::Role::kNameNode : PeerIdentity::Role::kStorageServer, name == kNameNode ? "nm1" : name);
  }
  started_.insert(name);
  if (is_name_node(name)) {
    RETURN_IF_ERROR(name_node_options(name, arguments));
    // Users do not come back with a catalogue that is rebuilt.
    if (std::ranges::find(arguments, "--rebuild-from-servers") != arguments.end()) users_.clear();
    return SimMain([this, name, arguments](Env& env) { return run_name_node(env, this, name, arguments); });
  }
  RETURN_IF_ERROR(storage_server_options(name, arguments, name_node_addresses()));
  return SimMain([this, name, arguments](Env& env) { return run_storage_server(env, this, name, arguments); });
}

SimProcess& Cluster::start(const std::string& name, const std::vector<std::string>& arguments) {
  auto main = program(name, arguments);
  CHECK(main.has_value());
  return world_.start(world_.host(name), name, *std::move(main));
}

std::vector<Address> Cluster::name_node_addresses() const {
  std::vector<Address> addresses = {Address(kNameNode) + kNameNodePort};
  for (const std::string& name : started_) {
    if (is_name_node(name) && name != kNameNode) addresses.push_back(name + kNameNodePort);
  }
  return addresses;
}

Task<void> Cluster::run_name_node(Env& env, Cluster* cluster, std::string name, std::vector<std::string> arguments) {
  NameNodeOptions options = *name_node_options(name, arguments);
  TlsCredentials credentials;
  TlsNet tls(env, &credentials);
  Env secured = tls.env();
  if (cluster->certificates_) {
    options.tls = &tls;
    options.join_token_file = SimCertificates::kTokenFile;
    if (!options.join.empty()) co_await cluster->certificates_->bring_token(env, "name-node-token", name);
  }
  NameNode node(cluster->certificates_ ? secured : env, options);
  Running running(&cluster->name_nodes_, name, &node);
  Status ended = co_await node.run();
  if (!ended) log_error("has ended: " + ended.error().to_string());
  cluster->results_[name] = ended;
}

Task<void> Cluster::run_storage_server(Env& env, Cluster* cluster, std::string name,
                                       std::vector<std::string> arguments) {
  Answers answers(name, &cluster->watch_);
  StorageServerOptions options = *storage_server_options(name, arguments, cluster->name_node_addresses());
  TlsCredentials credentials;
  TlsNet tls(env, &credentials);
  Env secured = tls.env();
  Enrollment enrollment(env, {name, options.folder, options.name_nodes, SimCertificates::kTokenFile}, &tls);
  if (cluster->certificates_) {
    options.enrollment = &enrollment;
    // Who has joined keeps its first token: a fresh one would hide that it is locked out.
    if (!cluster->world_.host(name).disk.peek(options.folder + "/server.pem").value_or("").contains(kPemCertificate))
      co_await cluster->certificates_->bring_token(env, "join-token", name);
  }
  StorageServer server(cluster->certificates_ ? secured : env, options);
  if (cluster->watch_) server.set_observer(&answers);
  Running running(&cluster->servers_, name, &server);
  co_await server.run();
  cluster->results_[name] = server.result();
}

Status Cluster::stop(const std::string& name) {
  SimProcess* process = world_.find_process(name);
  if (process == nullptr || !process->alive()) return fail(Code::kNotFound, name + " does not run");
  if (auto node = name_nodes_.find(name); node != name_nodes_.end()) {
    process->spawn(ask_to_stop(node->second));
  } else if (auto server = servers_.find(name); server != servers_.end()) {
    process->spawn(ask_to_stop(server->second));
  }
  return {};
}

std::optional<Status> Cluster::result(const std::string& name) const {
  auto at = results_.find(name);
  return at == results_.end() ? std::nullopt : std::optional<Status>(at->second);
}

StorageServer* Cluster::server(const std::string& name) const {
  auto at = servers_.find(name);
  return at == servers_.end() ? nullptr : at->second;
}

std::string Cluster::leader() const {
  for (const auto& [name, node] : name_nodes_) {
    if (node->leads()) return name;
  }
  return {};
}

const Catalogue* Cluster::catalogue() const {
  // One that is paused still takes itself for the leader.
  const Catalogue* newest = nullptr;
  for (const auto& [name, node] : name_nodes_) {
    const Catalogue* one = node->leads() ? node->catalogue() : nullptr;
    if (one != nullptr && (newest == nullptr || one->applied_index() > newest->applied_index())) newest = one;
  }
  if (newest != nullptr) return newest;
  auto at = name_nodes_.find(kNameNode);
  return at == name_nodes_.end() ? nullptr : at->second->catalogue();
}

Status Cluster::add_users(const std::vector<std::string>& names, bool administrators) {
  SimClient& asking = observer();
  for (const std::string& name : names) {
    wire::AddUserRequest request;
    request.set_name(name);
    request.set_password(password_of(name));
    request.set_administrator(administrators);
    auto added = asking.await(asking.session().change(wire::ADD_USER, request), 10s);
    if (!added) return fail(Code::kUnavailable, "no answer");
    RETURN_IF_ERROR(*added);
    users_.insert(name);
  }
  return {};
}

SimClient& Cluster::client(const std::string& name) {
  bool plain = name == kObserver || name == kAdmin || users_.contains(name) || unregistered_.contains(name);
  if (!plain && !add_users({name}, true)) unregistered_.insert(name);
  if (!clients_.contains(name)) {
    std::string user = users_.contains(name) ? name : kAdmin;
    client::SessionOptions options{.name_nodes = name_node_addresses(), .user = user, .password = password_of(user)};
    if (name == kObserver) options.timeout = 1s;
    if (name.starts_with("hasty-")) options.timeout = 5s;
    options.sync = name.starts_with("sync-") || sync_clients_.contains(name);
    if (name.starts_with("any-")) options.read_from = client::ReadFrom::kAny;  // --read-from
    if (name.starts_with("backup-")) options.read_from = client::ReadFrom::kBackup;
    clients_[name] = std::make_unique<SimClient>(world_, name, std::move(options), certificates_ ? certificates_->of_clients() : nullptr);
  }
  return *clients_[name];
}

SimClient& Cluster::observer() { return client(kObserver); }

std::optional<wire::StatusReply> Cluster::status() {
  SimClient& asking = observer();
  auto answer = asking.await(asking.session().ask<wire::StatusReply>(wire::STATUS, {}), 5s);
  if (!answer || !*answer) return std::nullopt;
  return **std::move(answer);
}

std::vector<wire::Event> Cluster::events() {
  SimClient& asking = observer();
  std::vector<wire::Event> events;
  wire::EventsRequest request;
  while (true) {
    auto page = asking.await(asking.session().ask<wire::EventsReply>(wire::EVENTS, request.SerializeAsString()), 5s);
    if (!page || !*page) return events;
    for (auto& event : *(*page)->mutable_events()) {
      request.set_after(event.id());
      events.push_back(std::move(event));
    }
    if (!(*page)->more()) return events;
  }
}

std::optional<wire::DigestReply> Cluster::digest(const std::string& name) {
  StorageServer* running = server(name);
  SimProcess* process = world_.find_process(name);
  if (running == nullptr || running->state() == nullptr || process == nullptr) return std::nullopt;
  auto digest = world_.try_await(*process, running->state()->store->digest({}), 10s);
  if (!digest || !*digest) return std::nullopt;
  return **std::move(digest);
}

}  // namespace understudy::sim
