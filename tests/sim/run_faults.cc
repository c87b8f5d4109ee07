#include "tests/sim/run_faults.h"

#include <algorithm>

#include "common/segment_log/log_format.h"
#include "common/wire/name_nodes.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/name_node.h"
#include "nm/raft/raft_node.h"
#include "ss/storage_server.h"
#include "tests/sim/run_survey.h"
#include "tests/sim/script.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

// Scripts are made by plan_run() or kept by us: a time that does not parse is our mistake.
Duration time_of(const std::string& text) {
  auto time = parse_duration(text);
  CHECK(time.has_value());
  return *time;
}

uint64_t number_in(const std::string& text) { return std::strtoull(text.c_str(), nullptr, 10); }

const DiskLatency kWrite{5us, 30us}, kSync{50us, 400us}, kRead{5us, 100us};

// Of each segment all, or a part that `place` chooses; not the block that is written to next.
void spoil_segments(SimDisk* disk, uint64_t place) {
  const auto folder = disk->find("/data/segments");
  for (const auto& [file, inode] : folder ? folder->entries : SimInode::Entries{}) {
    const uint64_t size = (inode->content.find_last_not_of('\0') + 1) / kDiskBlockSize * kDiskBlockSize;
    if (size == 0) continue;
    const uint64_t from = place % 3 == 0 ? 0 : place % size;
    disk->spoil("/data/segments/" + file, from, place % 3 == 2 ? from + 1 : size);
  }
}

void read_again(SimDisk* disk) {
  const auto folder = disk->find("/data/segments");
  for (const auto& [file, inode] : folder ? folder->entries : SimInode::Entries{}) inode->bad_blocks.clear();
}

}  // namespace

RunFaults::RunFaults(Cluster& cluster, const Scene& scene, RunRecord* record, std::vector<Step> steps)
    : cluster_(cluster), scene_(scene), record_(record), servers_(server_names(scene)), steps_(std::move(steps)) {
  set_name_node_arguments(render_duration(scene_.heartbeat));
  cluster_.world().net().record_streams();
  if (scene_.certificates > 0s) cluster_.use_certificates();
}

void RunFaults::set_name_node_arguments(const std::string& heartbeat) {
  name_node_arguments_ = {"--heartbeat-interval", heartbeat,   "--durability",    scene_.durability,
                          "--replication-path",   scene_.path, "--hint-interval", "1s",
                          "--hints", scene_.hints, "--hint-ttl", render_duration(scene_.hint_ttl),
                          "--hint-bytes", std::to_string(scene_.hint_bytes), "--resync-rate", std::to_string(scene_.resync_rate),
                          "--retain-versions", std::to_string(scene_.retain), "--edit-idle-limit", "20s"};
}

void RunFaults::start_all() {
  for (const std::string& name : servers_) start(name);
}

void RunFaults::tell(const std::string& what) { record_->tell("FAULT", what); }

void RunFaults::later(Duration after, std::function<void()> action) {
  repairs_.emplace(cluster_.world().now() + after, std::move(action));
}

SimProcess* RunFaults::running(const std::string& name) {
  SimProcess* process = cluster_.world().find_process(name);
  return process != nullptr && process->alive() ? process : nullptr;
}

void RunFaults::start(const std::string& name) {
  if (running(name) != nullptr) return;
  if (auto lost = lost_disks_.find(name); lost != lost_disks_.end() && !lost->second) return;
  tell("start " + name);
  cluster_.start(name, arguments_of(name));
}

RunFaults::Words RunFaults::arguments_of(const std::string& name) {
  if (!name.starts_with("nm")) return {};
  Words arguments = name_node_arguments_;
  if (scene_.certificates > 0s) arguments.insert(arguments.end(), {"--certificate-lifetime", render_duration(scene_.certificates)});
  if (scene_.name_nodes == 1) return arguments;
  // So that who was away for some seconds gets the whole catalogue.
  arguments.insert(arguments.end(), {"--snapshot-entries", "100"});
  std::string others;
  for (const std::string& other : servers_) {
    if (other.starts_with("nm") && other != name) others += other + ",";
  }
  if (name != "nm" || renewed_.contains(name)) arguments.insert(arguments.end(), {"--join", others});
  return arguments;
}

// A name node that is away during both steps is locked out, so the operator waits for those.
bool RunFaults::strike_authority(const Words& words) {
  if (words[0] != "authority" || (rotation_ != nullptr && !rotation_->ended())) return false;
  std::set<std::optional<Bytes>> stored;
  for (const std::string& name : servers_) {
    if (name.starts_with("nm")) stored.insert(host(name).disk.peek("/data/authority.pem", /*durable=*/true));
  }
  const bool finish = words[1] == "finish";
  if (finish && stored.size() > 1) return false;
  rotation_ = &cluster_.client("operator").begin(finish ? "ROTATEAUTHORITY --finish" : "ROTATEAUTHORITY");
  return true;
}

bool RunFaults::strike_group(const Words& words) {
  if (words[0] != "lead" && words[0] != "take-out") return false;
  SimClient& client = cluster_.client("operator");
  client.spawn(change_group(&client.session(), words));
  return true;
}

// Name nodes are numbered as they join, whatever their hosts are called.
Task<void> RunFaults::change_group(client::Session* session, Words words) {
  auto listing = session->ask<wire::ListNameNodesReply>(wire::LIST_NAME_NODES, {});
  auto listed = co_await listing;
  if (!listed) co_return;
  for (const auto& node : listed->name_nodes()) {
    if (!node.address().starts_with(words[1] + ":")) continue;
    wire::ChangeNameNodesRequest request;
    *request.mutable_request() = session->next_request();
    words[0] == "lead" ? request.set_lead(node.name()) : request.set_remove(node.name());
    auto changing = session->ask<wire::ChangeNameNodesReply>(wire::CHANGE_NAME_NODES, request.SerializeAsString());
    static_cast<void>(co_await changing);
  }
}

void RunFaults::renew_taken_out() {
  for (const std::string& name : servers_) {
    const auto ended = name.starts_with("nm") && running(name) == nullptr ? cluster_.result(name) : std::nullopt;
    if (!ended || *ended) continue;
    const std::string& why = ended->error().message;
    if (!why.contains("was taken out") && !(counts_.contains("catalogue-rot") && why.ends_with(kJoinAnew))) continue;
    host(name).disk.replace();
    renewed_.insert(name);
    ++counts_["joins-anew"];
    start(name);
  }
}

void RunFaults::start_later(const std::string& name, Duration after) {
  later(after, [this, name] { start(name); });
}

void RunFaults::pass() {
  Instant now = cluster_.world().now();
  if (!begun_) begun_ = now;
  renew_taken_out();
  while (!repairs_.empty() && repairs_.begin()->first <= now) {
    auto repair = repairs_.extract(repairs_.begin());
    repair.mapped()();
  }
  for (; next_ < steps_.size() && *begun_ + steps_[next_].time <= now; ++next_) {
    const Words& words = steps_[next_].words;
    std::string line;
    for (const std::string& word : words) line += (line.empty() ? "" : " ") + word;
    bool struck = strike(words);
    if (struck) note_silence(words);
    tell(line + (struck ? "" : " (not possible now)"));
    if (struck) ++counts_[words[0]];
  }
}

// A machine is lost, and its other half does not act yet: whatever strikes that one now leaves nobody who holds everything.
bool RunFaults::is_undecided() const {
  const Catalogue* catalogue = cluster_.catalogue();
  return std::ranges::any_of(lost_disks_, [&](auto& lost) {
    const Server* server = catalogue == nullptr ? nullptr : catalogue->server(lost.first);
    return !lost.second && (server == nullptr || catalogue->pair(server->pair)->acting == server->id);
  });
}

bool RunFaults::strike(const Words& words) {
  if (is_undecided()) return false;
  auto at = std::ranges::find(words, "for");
  Duration time = at == words.end() ? 1s : time_of(*(at + 1));
  return strike_process(words, time) || strike_net(words, time) || strike_disk(words, time) || strike_planned(words) ||
         strike_group(words) || strike_authority(words);
}

// Who is not heard may be taken for failed while the other half's machine is lost: then nobody holds everything,
// and an operator has to choose.
void RunFaults::note_silence(const Words& words) {
  static const std::set<std::string> kSilent = {"partition", "partition-one-way", "isolate", "pause", "clock-jump", "delay", "lossy", "narrow", "lag", "hanging-disk"};
  if (!kSilent.contains(words[0])) return;
  auto at = std::ranges::find(words, "for");
  Duration time = at == words.end() ? 0s : time_of(*(at + 1));
  silent_until_ = std::max(silent_until_, cluster_.world().now() + time + 4 * scene_.heartbeat);
}

bool RunFaults::strike_process(const Words& words, Duration time) {
  const std::string& verb = words[0];
  const std::string& name = words[1];
  SimWorld& world = cluster_.world();
  SimProcess* process = running(name);
  if (verb == "kill" && process != nullptr) {
    world.kill(*process);
    start_later(name, time);
  } else if (verb == "pause" && process != nullptr && process->running()) {
    world.pause(*process);
    later(time, [this, name, process] {
      tell("resume " + name);
      cluster_.world().resume(*process);
    });
  } else if (verb == "pause-at") {
    // With a write to its disk under way, which ends before it wakes.
    host(name).disk.strike_at(number_in(words[2]), [this, name, time] {
      SimProcess* writing = running(name);
      if (writing == nullptr || !writing->running()) return;
      tell("pause " + name);
      silent_until_ = std::max(silent_until_, cluster_.world().now() + time + 4 * scene_.heartbeat);
      cluster_.world().pause(*writing);
      later(time, [this, name, writing] {
        tell("resume " + name);
        cluster_.world().resume(*writing);
      });
    });
  } else if (verb == "stop" && cluster_.stop(name)) {
    start_later(name, time);
  } else if (verb == "restart-nm") {
    set_name_node_arguments(name);
    if (SimProcess* name_node = running("nm")) world.kill(*name_node);
    start_later("nm", time);
  } else if (verb == "clock-rate") {
    world.set_clock_rate(host(name), static_cast<int64_t>(number_in(words[2])));
  } else if (verb == "clock-jump") {
    world.jump_clock(host(name), time_of(words[2]));
  } else if (verb == "wall-jump") {
    Duration by = time_of(words[3]);
    host(name).clock.jump_wall(words[2] == "forth" ? by : -by);
  } else {
    return false;
  }
  return true;
}

bool RunFaults::strike_net(const Words& words, Duration time) {
  const std::string& verb = words[0];
  SimNet& net = cluster_.world().net();
  const std::string a = words[1], b = words.size() > 2 ? words[2] : "";
  if (verb == "partition" || verb == "partition-one-way") {
    verb == "partition" ? net.partition(a, b) : net.partition_one_way(a, b);
    later(time, [this, a, b] {
      tell("heal " + a + " " + b);
      cluster_.world().net().heal(a, b);
    });
  } else if (verb == "cut-clients") {
    // Everybody but them still hears it: "to", "from" or "both".
    for (uint32_t i = 0; i < scene_.clients; ++i) {
      const std::string client = "client" + std::to_string(i);
      if (b != "from") net.partition_one_way(client, a);
      if (b != "to") net.partition_one_way(a, client);
    }
    later(time, [this, a] {
      tell("heal clients " + a);
      for (uint32_t i = 0; i < scene_.clients; ++i) cluster_.world().net().heal("client" + std::to_string(i), a);
    });
  } else if (verb == "isolate") {
    net.isolate(a);
    later(time, [this, a] {
      tell("rejoin " + a);
      cluster_.world().net().rejoin(a);
    });
  } else if (verb == "reset") {
    net.cut(a, b);
  } else if (verb == "lag") {
    net.back_off(a, b, time, number_in(words[3]));
  } else if (verb == "lossy" || verb == "delay" || verb == "narrow") {
    LinkOptions link;
    if (verb == "lossy") {
      link.loss_percent = static_cast<uint32_t>(number_in(words[3]));
    } else if (verb == "narrow") {
      link.bytes_per_second = std::max<uint64_t>(number_in(words[3]), 1);
    } else {
      link.latency_min = time_of(words[3]) / 2;
      link.latency_max = time_of(words[3]);
    }
    net.set_link(a, b, link);
    later(time, [this, a, b] {
      tell("good link " + a + " " + b);
      cluster_.world().net().clear_link(a, b);
    });
  } else if (verb == "replay") {
    return replay(a, b);
  } else {
    return false;
  }
  return true;
}

bool RunFaults::strike_disk(const Words& words, Duration time) {
  const std::string& verb = words[0];
  const std::string name = words[1];
  SimDisk& disk = host(name).disk;
  if (verb == "power-cut") {
    cluster_.world().power_cut(host(name));
    for (const std::string& server : servers_) start_later(server, time);
  } else if (verb == "power-cut-at") {
    disk.cut_power_at(number_in(words[2]));
    for (const std::string& server : servers_) start_later(server, time);
  } else if (verb == "slow-disk") {
    disk.set_latency({20us, 2ms}, {1ms, 80ms}, {20us, 5ms});
    later(time, [this, name] { host(name).disk.set_latency(kWrite, kSync, kRead); });
  } else if (verb == "failing-sync" || verb == "failing-write") {
    disk.fail_call(verb == "failing-sync" ? DiskCall::kSync : DiskCall::kWrite, number_in(words[2]));
    start_later(name, time);
  } else if (verb == "full-disk") {
    disk.set_quota(0);
    later(time, [this, name] {
      tell("disk has room " + name);
      host(name).disk.set_quota(std::nullopt);
      // Who could not even begin is begun again.
      start_later(name, 200ms);
    });
  } else if (verb == "hanging-disk") {
    disk.set_latency(kWrite, {time, time}, kRead);
    later(500ms, [this, name] { host(name).disk.set_latency(kWrite, kSync, kRead); });
  } else if (verb == "unreadable") {
    spoil_segments(&disk, number_in(words[2]));
    record_->history.unreadable_until = Instant::max();
    later(time, [this, name] {
      tell("disk reads again " + name);
      read_again(&host(name).disk);
    });
    start_later(name, time);
  } else if (verb == "catalogue-rot") {
    const auto database = disk.peek("/data/catalogue.db", /*durable=*/true);
    if (!database || database->empty() || cluster_.leader().empty() ||
        cluster_.name_nodes().at(cluster_.leader())->log()->raft().membership().size() < 3)
      return false;
    // What a process has read stays in its memory.
    if (SimProcess* process = running(name)) cluster_.world().kill(*process);
    disk.flip_bit("/data/catalogue.db", number_in(words[2]) % database->size());
    start_later(name, time);
  } else if (verb == "copy-folder") {
    return disk.copy("/data", "/snapshot");
  } else if (verb == "put-back") {
    return put_back(name, time);
  } else if (verb == "bit-rot") {
    return rot(name, number_in(words[2]));
  } else if (verb == "lose-disk") {
    return lose_disk(name, time);
  } else {
    return false;
  }
  return true;
}

bool RunFaults::strike_planned(const Words& words) {
  if (!is_planned_move(words[0])) return false;
  SimClient& client = cluster_.client("operator");
  if (words[0] == "move-partition") {
    const std::string path = nth_file(number_in(words[1]));
    if (path.empty()) return false;
    client.spawn(move_partition(&client.session(), path, words[2]));
    return true;
  }
  client.spawn(move_primary(&client.session(), words));
  return true;
}

// Empty: there is none, or nobody can tell.
std::string RunFaults::nth_file(uint64_t n) {
  auto* catalogue = const_cast<Catalogue*>(cluster_.catalogue());
  if (catalogue == nullptr) return "";
  const auto files = catalogue->view("", 1000, "").found;
  return files.empty() ? "" : files[n % files.size()].path;
}

// What is on the other half too; nothing if that one does not run, or is not in sync.
std::optional<std::vector<std::pair<FileId, Version>>> RunFaults::held_by_other_half(const std::string& name) {
  const Catalogue* catalogue = cluster_.catalogue();
  const Server* server = catalogue == nullptr ? nullptr : catalogue->server(name);
  const Pair* pair = server == nullptr ? nullptr : catalogue->pair(server->pair);
  const Server* rest = pair == nullptr ? nullptr : catalogue->server(pair->home == server->id ? pair->backup : pair->home);
  if (rest == nullptr || !rest->in_sync || rest->failed || server->replaced) return std::nullopt;
  const std::string other = rest->name;
  StorageServer* storage = cluster_.server(other);
  SimProcess* process = running(other);
  if (storage == nullptr || storage->state() == nullptr || process == nullptr || !process->running()) return std::nullopt;
  return versions_on(cluster_, other);
}

// One bit of what a storage server has on its disk: at a place in all of its segments.
bool RunFaults::rot(const std::string& name, uint64_t place) {
  SimDisk& disk = host(name).disk;
  auto folder = disk.find("/data/segments");
  uint64_t size = 0;
  for (const auto& [file, inode] : folder ? folder->entries : SimInode::Entries{}) size += inode->durable.size();
  auto survived = size == 0 ? std::nullopt : held_by_other_half(name);
  if (!survived) return false;
  uint64_t at = place % size;
  for (const auto& [file, inode] : folder->entries) {
    if (at < inode->durable.size()) {
      record_->history.losses.push_back({.server = name, .at = cluster_.world().now(), .survived = *std::move(survived), .announced_gone = {}, .one_bit = true});
      return disk.flip_bit("/data/segments/" + file, at, static_cast<unsigned>(place % 8));
    }
    at -= inode->durable.size();
  }
  return false;
}

// While its partner acts and has all that it has, so that nothing may be lost.
bool RunFaults::put_back(const std::string& name, Duration time) {
  const auto held = held_by_other_half(name);
  const Catalogue* catalogue = cluster_.catalogue();
  // Of a half that was filled with names alone, only the next comparison notices an old copy.
  if (!held || held->empty() || catalogue == nullptr || cluster_.world().now() < silent_until_) return false;
  const auto [server, pair, partner, acting] = catalogue->half(name);
  if (acting != partner || !server->in_sync || running(name) == nullptr || !host(name).disk.find("/snapshot")) return false;
  cluster_.world().kill(*running(name));
  host(name).disk.copy("/snapshot", "/data");
  record_->history.copies_put_back = true;
  start_later(name, time);
  return true;
}

// A machine is lost for good while the other half has all that was announced: what it had not
// got yet is lost, and nothing else may be.
bool RunFaults::lose_disk(const std::string& name, Duration time) {
  if (!lost_disks_.empty() || cluster_.world().now() < silent_until_) return false;
  auto survived = held_by_other_half(name);
  if (!survived) return false;
  if (SimProcess* victim = running(name)) cluster_.world().kill(*victim);
  Loss loss{.server = name, .at = cluster_.world().now(), .survived = *std::move(survived), .announced_gone = {}};
  host(name).disk.replace();
  lost_disks_[name] = false;
  record_->history.losses.push_back(std::move(loss));
  later(time, [this, name] {
    SimClient& client = cluster_.client("operator");
    client.spawn(replace(&client.session(), name));
  });
  return true;
}

void RunFaults::note_given_up(const std::string& server) {
  auto* catalogue = const_cast<Catalogue*>(cluster_.catalogue());  // To look things up its database wants more.
  const Server* lost = catalogue == nullptr ? nullptr : catalogue->server(server);
  const Pair* pair = lost == nullptr ? nullptr : catalogue->pair(lost->pair);
  auto loss = std::ranges::find(record_->history.losses, server, &Loss::server);
  if (pair == nullptr || loss == record_->history.losses.end()) return;
  const ServerId other = pair->other_half(lost->id);
  StorageServer* partner = other == kNoServer ? nullptr : cluster_.server(catalogue->server(other)->name);
  for (const Job& job : catalogue->jobs(other, 0, UINT32_MAX)) {
    auto node = catalogue->node(job.object);
    const bool newest = node && job.to && node->announced == job.to && job.kind != JobKind::kDelete;
    // A sync write may have arrived while its job is still queued.
    if (job.to && partner != nullptr && partner->state() != nullptr && partner->state()->store->info(job.object, job.to)) continue;
    if (newest && catalogue->held_with_hints(other, job.object, false) < job.to) loss->announced_gone.push_back(job.object);
  }
}

Task<Status> RunFaults::say_replace(client::Session* session, std::string server) {
  wire::ReplaceRequest request;
  request.set_server(server);
  auto saying = session->change(wire::REPLACE, request);
  auto said = co_await saying;
  if (!said && said.error().code == Code::kConflict) {
    // It alone had what was announced: the operator gives that up, and each of those files has to be named.
    note_given_up(server);
    request.clear_request();
    request.set_force(true);
    auto insisting = session->change(wire::REPLACE, request);
    said = co_await insisting;
  }
  if (!said) co_return std::unexpected(said.error());
  lost_disks_[server] = true;
  start(server);
  co_return Status{};
}

Task<void> RunFaults::replace(client::Session* session, std::string server) {
  auto saying = say_replace(session, server);
  static_cast<void>(co_await saying);  // heal() sees to what failed.
}

// The bytes of an earlier connection once more, as a network may keep and repeat them.
bool RunFaults::replay(const std::string& client, const std::string& server) {
  auto recorded = cluster_.world().net().recorded(client, server);
  if (!recorded) return false;
  record_->history.refusals_are_open(number_in(client.substr(6)));
  SimClient& sender = cluster_.client(client);
  sender.spawn(send_again(sender.env(), recorded->first, recorded->second));
  return true;
}

Task<void> RunFaults::send_again(Env& env, Address address, Bytes bytes) {
  auto connecting = env.net.connect(address, 1s);
  auto connection = co_await connecting;
  if (!connection) co_return;
  std::vector<Bytes> pieces;
  pieces.push_back(std::move(bytes));
  auto writing = (*connection)->write(std::move(pieces));
  static_cast<void>(co_await writing);
  // Answers go nowhere.
  auto pause = sleep_for(env, 2s);
  co_await pause;
}

void RunFaults::keep_lost_ones_running() {
  renew_taken_out();
  for (const auto& [name, said] : lost_disks_) start(name);
}

void RunFaults::heal() {
  tell("everything heals");
  repairs_.clear();
  SimWorld& world = cluster_.world();
  world.net().heal_all();
  for (const std::string& a : servers_) {
    for (uint32_t i = 0; i < scene_.clients; ++i) world.net().clear_link("client" + std::to_string(i), a);
    for (const std::string& b : servers_) world.net().clear_link(a, b);
    host(a).disk.cut_power_at(0);
    host(a).disk.strike_at(0, nullptr);
    host(a).disk.set_quota(std::nullopt);
    host(a).disk.forget_failure();
    read_again(&host(a).disk);
    host(a).disk.set_latency(kWrite, kSync, kRead);
    world.set_clock_rate(host(a), 1'000'000);
    if (SimProcess* process = world.find_process(a)) world.resume(*process);
  }
  // Who was asked to stop does so first.
  world.run_for(counts_.contains("hanging-disk") ? 90s : 15s);
  for (const std::string& name : servers_) {
    if (name.starts_with("nm")) start(name);
  }
  for (const auto& [name, said] : std::map(lost_disks_)) {
    if (said) continue;
    SimClient& client = cluster_.client("operator");
    static_cast<void>(client.await(say_replace(&client.session(), name), 60s));
  }
  for (const std::string& name : servers_) start(name);
  for (const auto& [name, said] : lost_disks_) force_who_is_left(name);
  if (record_->history.unreadable_until == Instant{}) return;
  world.run_for(150s);  // Servers look once a minute.
  record_->history.unreadable_until = world.now();
}

// The other half may have been taken for failed just when the disk went. If it lacks something, it acts only by force.
void RunFaults::force_who_is_left(const std::string& lost) {
  wire::PromoteRequest request;
  auto one_is_in_sync = [&] {
    const Catalogue* catalogue = cluster_.catalogue();
    if (catalogue == nullptr) return false;
    const auto [server, pair, partner, acting] = catalogue->half(lost);
    if (pair == nullptr) return true;  // It has retired.
    request.set_pair(pair->name);
    return server->in_sync || partner->in_sync;
  };
  if (cluster_.world().run_until(one_is_in_sync, 30s)) return;
  tell("PROMOTE " + request.pair() + " --force");
  SimClient& client = cluster_.client("operator");
  auto forcing = client.session().ask<wire::PromoteReply>(wire::PROMOTE, request.SerializeAsString());
  static_cast<void>(client.await(std::move(forcing), 60s));
}

}  // namespace understudy::sim
