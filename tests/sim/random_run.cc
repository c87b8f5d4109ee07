#include "tests/sim/random_run.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <memory>

#include "common/wire/trees.pb.h"
#include "nm/catalogue/catalogue.h"
#include "ss/storage_server.h"
#include "ss/links/sync_writes.h"
#include "tests/sim/cluster.h"
#include "tests/sim/log_watch.h"
#include "tests/sim/run_clients.h"
#include "tests/sim/run_faults.h"
#include "tests/sim/run_survey.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration kSlice = 2ms;
constexpr Duration kHealLimit = 120s;
constexpr size_t kSocketsMax = 600;
constexpr size_t kSocketsPerClientMax = 60;
// By then whatever somebody gave up is dropped: open sentences, uploads, names without a version.
constexpr Duration kRest = 12min;
// What stands in one hint may be over the budget: who takes it looks at the budget before.
constexpr uint64_t kHintBytesOver = 4 << 20;

bool printing() {
  static const bool print = std::getenv("RUN_LOG") != nullptr || std::getenv("SIM_LOG") != nullptr;
  return print;
}

class Run {
 public:
  explicit Run(const RunScript& script)
      : scene_(script.scene), pairs_(pair_names(scene_)), world_(scene_.seed), cluster_(world_) {
    record_.now = [this] { return world_.now(); };
    if (printing()) {
      record_.tell = [this](const std::string& who, const std::string& what) {
        std::fprintf(stderr, "%12.6f %-12s %s\n", seconds(), who.c_str(), what.c_str());
      };
    }
    steps_.resize(scene_.clients);
    std::vector<Step> faults;
    for (const Step& step : script.steps) {
      if (step.client < 0) {
        faults.push_back(step);
      } else if (static_cast<size_t>(step.client) < steps_.size()) {
        steps_[static_cast<size_t>(step.client)].push_back(step);
      }
    }
    Setting& setting = record_.history.setting;
    setting.sync = scene_.durability == "sync";
    for (size_t i = 0; i < scene_.clients; ++i) {
      if (i < scene_.sync_clients) setting.sync_sessions.insert(i);
      if (is_guest(scene_, i)) setting.guests.insert(i);
    }
    setting.calm = std::ranges::all_of(faults, [](const Step& step) { return is_planned_move(step.words[0]); });
    if (scene_.one_machine) {
      for (const std::string& name : server_names(scene_)) world_.host(name, "machine");
    }
    faults_.emplace(cluster_, scene_, &record_, std::move(faults));
    cluster_.watch_answers([this](const std::string& server, uint16_t type, const Reply& reply) { answered(server, type, reply); });
  }

  RunReport play() {
    if (set_the_scene()) {
      go_through_faults();
      heal_and_check();
    }
    RunReport report;
    report.violations = record_.violations.all();
    const History& history = record_.history;
    report.acknowledged = history.writes(Op::Outcome::kDone);
    report.refused = history.writes(Op::Outcome::kRefused);
    report.unknown = history.writes(Op::Outcome::kUnknown);
    report.reads = history.count(Op::Kind::kRead, Op::Outcome::kDone);
    report.epochs = watch_.holders().size();
    for (auto& event : final_.events) {
      report.promotions += event.kind() == "promoted";
      report.set_aside += event.kind() == "divergent" || event.kind() == "rescued";
    }
    report.faults = faults_->counts();
    report.trace_hash = world_.trace_hash();
    report.simulated = world_.now() - begun_;
    return report;
  }

 private:
  double seconds() const {
    return std::chrono::duration<double>(world_.now().time_since_epoch() - std::chrono::hours(1)).count();
  }
  void violated(const std::string& rule, const std::string& what) { record_.violations.add(rule, what); }
  SimClient& client(size_t number) { return cluster_.client("client" + std::to_string(number)); }

  bool set_the_scene() {
    begun_ = world_.now();
    faults_->start_all();
    bool ready = until_in_sync(30s);
    for (size_t i = 0; ready && i < scene_.clients; ++i) {
      const std::string name = "client" + std::to_string(i);
      if (i < scene_.sync_clients) cluster_.ask_for_sync(name);
      if (is_guest(scene_, i)) ready = cluster_.add_users({name}).has_value();
      SimClient& at = client(i);
      clients_.push_back(std::make_unique<RunClient>(at.env(), &at.session(), &record_, i));
      if (!is_guest(scene_, i)) ready = ready && at.await(clients_.back()->prepare(), 60s).value_or(false);
    }
    if (!ready) violated("ends", "the cluster did not begin");
    return ready;
  }

  void go_through_faults() {
    for (size_t i = 0; i < clients_.size(); ++i) client(i).spawn(clients_[i]->run(steps_[i]));
    Instant end = world_.now() + scene_.faulty_for;
    while (world_.now() < end && record_.violations.none()) {
      faults_->pass();
      world_.run_for(kSlice);
      look();
    }
  }

  void heal_and_check() {
    record_.stopping = true;
    faults_->heal();
    if (!until_clients_ended()) return violated("ends", "a client does not end in the healed cluster");
    if (!until_in_sync(scene_.resync_rate == 0 ? kHealLimit : 100 * kHealLimit)) return violated("ends", "the halves are not in sync " + status_text());
    auto moved = [&] { return cluster_.catalogue() != nullptr && cluster_.catalogue()->moves().empty(); };
    if (!world_.run_until(moved, kHealLimit)) return violated("ends", "a partition does not come to where it is to be " + status_text());
    if (!wait_for_all()) return violated("ends", "WAIT does not end " + status_text());
    if (!read_everything()) return violated("ends", "a READ in the healed cluster does not end");
    world_.run_for(kRest);
    look();
    check_left_behind();
    final_ = survey(cluster_, pairs_, scene_.retain, &record_.violations);
    final_.holders = watch_.holders();
    for (const auto& [id, pair] : cluster_.catalogue()->pairs()) {
      for (const PartitionPlace& place : cluster_.catalogue()->places().places_of(id)) {
        if (place.left != 0) final_.moved.insert(place.partition);
      }
    }
    for (const auto& half : final_.halves) {
      for (const auto& [id, file] : half.files) {
        if (auto node = node_of(id)) {
          final_.names[id] = node->meta_version;
          if (file.head > node->announced && !file.deleted)
            violated("listed", node->name + ": " + half.server + " has " + file.head.to_string() + ", the catalogue " + node->announced.to_string());
          if (!file.deleted && file.size_bytes && *file.size_bytes != node->size_bytes && !cluster_.catalogue()->lost().contains(id)) {
            violated("listed", node->name + ": " + half.server + " has " + std::to_string(*file.size_bytes) + " bytes in " + file.head.to_string() +
                                   ", the catalogue " + std::to_string(node->size_bytes) + " in " + node->announced.to_string());
          }
          if (node->kind == NodeKind::kFile && pair_of(id) != half.pair) {
            violated("left-behind", half.server + ": a file that moved away, " + node->name);
          }
        } else {
          final_.removed_names.insert(id);
        }
      }
    }
    check_answers(record_.history, final_, &record_.violations);
    check_state(record_.history, final_, &record_.violations);
  }

  bool until_clients_ended() {
    auto ended = [&] { return std::ranges::all_of(clients_, [](auto& client) { return client->ended(); }); };
    return world_.run_until(ended, kHealLimit);
  }

  // Every path that somebody asked about, by whoever did.
  bool read_everything() {
    std::vector<std::set<std::string>> paths(clients_.size());
    for (const Op& op : record_.history.ops()) {
      if (op.kind == Op::Kind::kMakeFolder || op.kind == Op::Kind::kRemoveFolder || op.kind == Op::Kind::kDurability) continue;
      paths[op.session].insert(op.path);
      if (!op.to.empty()) paths[op.session].insert(op.to);
    }
    for (size_t i = 0; i < clients_.size(); ++i) {
      client(i).spawn(clients_[i]->read_all({paths[i].begin(), paths[i].end()}));
    }
    world_.run_for(1ms);
    return until_clients_ended();
  }

  std::optional<EpochWatch::Half> half(const std::string& name) {
    StorageServer* server = cluster_.server(name);
    if (server == nullptr || server->state() == nullptr) return std::nullopt;
    Instant local = world_.find_process(name)->env().clock.now();
    const EpochFence& fence = server->state()->fence;
    return EpochWatch::Half{name, name.substr(0, name.find('_')), fence.serving(), fence.lease_live(local)};
  }

  // Only whoever acts acknowledges changes, and says of a read that it is the newest.
  void answered(const std::string& server, uint16_t type, const Reply& reply) {
    static const std::set<uint16_t> kChanges = {wire::PUT,  wire::APPEND, wire::COMMIT,      wire::EDIT_COMMIT,
                                                wire::UNDO, wire::REVERT, wire::DELETE_FILE, wire::CHECKPOINT};
    const auto is_newest = [](const Bytes& message) {
      wire::ReadReply read;
      return read.ParseFromString(message) && read.linearizable();
    };
    wire::ReadFilesReply reads;
    const bool newest = type == wire::READ_FILES && reads.ParseFromString(reply.message)
                            ? std::ranges::any_of(reads.files(), is_newest, &wire::ReadFilesReply::File::read)
                            : type == wire::READ && is_newest(reply.message);
    wire::PutFilesReply put;
    const bool acknowledges = type == wire::PUT_FILES && put.ParseFromString(reply.message) &&
                              std::ranges::any_of(put.files(), [](const auto& file) { return file.code() == 0; });
    if (!newest && !acknowledges && !kChanges.contains(type)) return;
    const std::string pair = server.substr(0, server.find('_'));
    auto own = half(server), other = half(server == pair ? pair + "_backup" : pair);
    if (own && other) EpochWatch::answers(*own, *other, &record_.violations);
  }

  void look() {
    std::vector<EpochWatch::Half> halves;
    for (const std::string& pair : pairs_) {
      for (const std::string& name : {pair, pair + "_backup"}) {
        if (auto one = half(name)) halves.push_back(*one);
      }
    }
    for (const std::string& name : watch_.look(halves, &record_.violations)) check_begin(name);
    if (std::string wrong = logs_.look(cluster_); !wrong.empty()) violated("log", wrong);
    if (++looks_ % 16 == 0) look_at_queues();
  }

  void look_at_queues() {
    if (world_.net().open_sockets() > kSocketsMax * scene_.name_nodes + kSocketsPerClientMax * scene_.name_nodes * scene_.clients) {
      violated("bounded", "more connections than anybody needs");
    }
    const uint64_t files = record_.history.ops().size() + 100;  // Nobody made more names than that.
    for (const std::string& name : server_names(scene_)) {
      StorageServer* server = name.starts_with("nm") ? nullptr : cluster_.server(name);
      if (server == nullptr || server->state() == nullptr) continue;
      const ServerState& state = *server->state();
      if (state.sync_writes != nullptr && state.sync_writes->waiting() > files) violated("bounded", name + ": sync writes that wait");
      if (state.uploads.size() > files) violated("bounded", name + ": uploads");
    }
    const Catalogue* catalogue = cluster_.catalogue();
    if (catalogue == nullptr) return;
    if (catalogue->all_hints().bytes > scene_.hint_bytes + kHintBytesOver) violated("bounded", "hints of more bytes than may be");
    for (const std::string& name : server_names(scene_)) {
      const Server* server = catalogue->server(name);
      if (server == nullptr) continue;
      if (const_cast<Catalogue*>(catalogue)->lag(server->id).jobs > files) violated("bounded", name + ": more jobs than files");
    }
  }

  // Its new epoch begins with all that was acknowledged as durable on two machines.
  void check_begin(const std::string& name) {
    FileStore* store = cluster_.server(name)->state()->store;
    const Epoch epoch = cluster_.server(name)->state()->fence.serving();
    // Between two leaders there may be only an old catalogue, in which files have not moved yet.
    if (cluster_.catalogue() != nullptr && cluster_.catalogue()->applied_index() < number(epoch)) return;
    const std::string pair = name.substr(0, name.find('_'));
    std::map<FileId, Version> newest;
    std::map<FileId, std::set<Version>> made;
    for (const Op& op : record_.history.ops()) {
      newest[op.file] = std::max(newest[op.file], op.version);
      if (makes_version(op.kind)) made[op.file].insert(op.version);
    }
    for (const Op& op : record_.history.ops()) {
      // Of what is older, a new disk gets only what retention keeps, and one that rotted may lack some (EVENTS tells it).
      const bool may_lack = scene_.retain < Scene().retain || world_.now() < record_.history.unreadable_until ||
                            std::ranges::count(record_.history.losses, name, &Loss::server) > 0;
      if (may_lack && op.version != newest[op.file]) continue;
      const auto& all = made[op.file];
      // With its tombstone an UNDELETE is two versions, whose numbers no client is told.
      const auto undeletes = scene_.retain >= Scene().retain ? 0 : std::ranges::count_if(record_.history.ops(), [&](const Op& later) {
        return later.kind == Op::Kind::kUndelete && later.outcome == Op::Outcome::kDone && later.path == op.path && later.begun > op.begun;
      });
      if (std::distance(all.upper_bound(op.version), all.end()) + 2 * undeletes >= static_cast<ptrdiff_t>(scene_.retain)) continue;
      if (!op.sync || op.outcome != Op::Outcome::kDone || !makes_version(op.kind) || pair_of(op.file) != pair) continue;
      // A server that was paused may begin an epoch that is over. It gets no lease for it.
      if (op.version.epoch > epoch) continue;
      if (!store->info(op.file, op.version)) violated("begins", to_string(op) + ": " + name + " begins an epoch without it");
      auto aside = store->divergent(op.file);
      if (std::ranges::find(aside, op.version) != aside.end()) {
        violated("begins", to_string(op) + ": " + name + " begins an epoch with it set aside");
      }
    }
  }

  std::optional<Node> node_of(FileId id) const {
    const Catalogue* catalogue = cluster_.catalogue();
    return catalogue == nullptr ? std::nullopt : const_cast<Catalogue*>(catalogue)->node(id);
  }

  std::string pair_of(FileId file) const {
    auto node = node_of(file);
    const Pair* pair = node ? cluster_.catalogue()->pair(node->pair) : nullptr;
    return pair == nullptr ? "" : pair->name;
  }

  void check_left_behind() {
    for (const std::string& name : server_names(scene_)) {
      StorageServer* server = name.starts_with("nm") ? nullptr : cluster_.server(name);
      if (server == nullptr || server->state() == nullptr) continue;
      const ServerState& state = *server->state();
      if (!state.edits.is_at_rest()) violated("left-behind", name + ": an editing session");
      if (state.gates.open() != 0) violated("left-behind", name + ": " + std::to_string(state.gates.open()) + " file gates");
      if (state.partitions.fence().holds_any()) violated("left-behind", name + ": a partition is held up");
      if (state.applies != 0) violated("left-behind", name + ": an APPLY under way");
      if (state.uploads.size() != 0) violated("left-behind", name + ": " + std::to_string(state.uploads.size()) + " uploads");
      if (state.sync_writes != nullptr && state.sync_writes->waiting() != 0) violated("left-behind", name + ": sync writes that wait");
    }
    Catalogue* catalogue = const_cast<Catalogue*>(cluster_.catalogue());
    if (catalogue == nullptr) return violated("ends", "the name node does not run");
    for (const std::string& name : server_names(scene_)) {
      const Server* server = catalogue->server(name);
      if (server == nullptr) continue;
      if (catalogue->hint_totals(server->id).hints != 0) violated("left-behind", name + ": hints are kept for it");
      if (catalogue->lag(server->id).jobs != 0) violated("left-behind", name + ": jobs wait for it");
    }
    if (!catalogue->unsettled_files(NodeState::kDeleting, 1).empty()) violated("left-behind", "a file that is half deleted");
    if (!catalogue->unsettled_files(NodeState::kUndeleting, 1).empty()) violated("left-behind", "a file that is half brought back");
    if (!catalogue->trash(1).empty()) violated("left-behind", "a folder that is half removed");
  }

  bool until_in_sync(Duration limit) {
    Instant end = world_.now() + limit;
    while (world_.now() < end) {
      if (all_in_sync(cluster_.status())) return true;
      world_.run_for(50ms);
      faults_->keep_lost_ones_running();
    }
    return false;
  }

  bool all_in_sync(const std::optional<wire::StatusReply>& status) const {
    if (!status || static_cast<size_t>(status->pairs_size()) != pairs_.size()) return false;
    // In the beginning further name nodes join under the first faults.
    auto votes = [](const auto& node) { return node.votes() && node.silent_ms() >= 0 && node.silent_ms() < 1000; };
    if (record_.stopping && std::ranges::count_if(status->name_nodes(), votes) != scene_.name_nodes) return false;
    return std::ranges::all_of(status->pairs(), [](const wire::PairStatus& pair) {
      // An operator may have wished for the other one.
      const std::string& wanted = pair.preferred().empty() ? pair.pair() : pair.preferred();
      return pair.members_size() == 2 && pair.serving() && pair.acting_primary() == wanted &&
             std::ranges::all_of(pair.members(), [](auto& half) { return half.in_sync() && half.jobs() == 0; });
    });
  }

  // What was brought back may not even be announced yet.
  bool wait_for_all() {
    SimClient& at = client(0);
    wire::WaitRequest request;
    request.set_wait_ms(10'000);
    auto reply = at.await(at.session().ask<wire::WaitReply>(wire::WAIT, request.SerializeAsString(), 10s), 60s);
    return reply && *reply && (*reply)->done();
  }

  std::string status_text() {
    auto status = cluster_.status();
    std::string text = status ? status->ShortDebugString() : "(the name node does not answer)";
    for (const std::string& name : server_names(scene_)) {
      auto result = cluster_.result(name);
      if (result && !*result) text += "; " + name + " ended with " + result->error().to_string();
    }
    return text;
  }

  const Scene scene_;
  const std::vector<std::string> pairs_;
  RunRecord record_;
  SimWorld world_;
  Cluster cluster_;
  std::vector<std::vector<Step>> steps_;
  std::vector<std::unique_ptr<RunClient>> clients_;
  std::optional<RunFaults> faults_;
  EpochWatch watch_;
  LogWatch logs_;
  FinalState final_;
  uint64_t looks_ = 0;
  Instant begun_{};
};

}  // namespace

uint64_t RunReport::fault_count() const {
  uint64_t count = 0;
  for (const auto& [kind, times] : faults) count += times;
  return count;
}

std::string RunReport::to_string() const {
  std::string text = std::to_string(acknowledged) + " acknowledged, " + std::to_string(refused) + " refused, " +
                     std::to_string(unknown) + " unknown, " + std::to_string(reads) + " reads, " +
                     std::to_string(fault_count()) + " faults, " + std::to_string(epochs) + " epochs, " +
                     std::to_string(promotions) + " promotions, " + std::to_string(set_aside) + " set aside";
  for (auto& violation : violations) text += "\n  " + violation;
  return text;
}

RunReport play(const RunScript& script) { return Run(script).play(); }

}  // namespace understudy::sim
