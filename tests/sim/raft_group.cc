#include "tests/sim/raft_group.h"

#include <fmt/format.h>

#include <algorithm>

namespace understudy::raft {
namespace {

uint64_t mix(uint64_t a, uint64_t b) {
  a = (a ^ (a >> 29) ^ b) * 0xbf58476d1ce4e5b9u;
  return (a ^ (a >> 32)) * 0x94d049bb133111ebu + b;
}

std::shared_ptr<const Bytes> command(uint64_t number, size_t size) {
  Bytes bytes = std::to_string(number);
  bytes.resize(std::max(bytes.size(), size), ' ');
  return std::make_shared<const Bytes>(std::move(bytes));
}

uint64_t last_index(const RaftDisk& disk) {
  return disk.log.empty() ? disk.snapshot.index : disk.log.back().index;
}

}  // namespace

uint64_t digest_of(const Entry& entry) {
  uint64_t digest = static_cast<uint64_t>(entry.kind) + 1;
  for (char c : *entry.bytes) digest = digest * 1099511628211u + static_cast<unsigned char>(c);
  return digest;
}

void RaftGroup::found(MemberId id) { found(std::vector<MemberId>{id}); }

void RaftGroup::found(const std::vector<MemberId>& ids) {
  Membership membership;
  for (MemberId id : ids)
    membership.push_back({.id = id, .role = Role::kVoter, .address = std::to_string(id)});
  Entry first{.index = 1,
              .term = 1,
              .kind = EntryKind::kMembership,
              .bytes = std::make_shared<const Bytes>(encode(membership))};
  for (MemberId id : ids) {
    hosts[id].disk.vote.term = 1;
    hosts[id].disk.log = {first};
  }
  for (MemberId id : ids) start(id);
}

void RaftGroup::start(MemberId id) {
  RaftHost& host = hosts[id];
  host.database = host.disk.database;
  host.raft.emplace(settings_,
                    Start{.id = id,
                          .vote = host.disk.vote,
                          .snapshot = host.disk.snapshot,
                          .applied = host.database.index,
                          .entries = host.disk.log,
                          .seed = ++seed},
                    now);
  carry(id);
}

void RaftGroup::crash(MemberId id, uint64_t luck) {
  RaftHost old = std::move(hosts[id]);
  RaftHost& host = hosts[id] = RaftHost{};
  host.disk = std::move(old.disk);
  host.done = std::move(old.done);
  if (old.saving && luck % 2 == 1) host.disk.vote = *old.saving;
  luck /= 2;
  for (const Write& writing : old.writing) {
    size_t count = std::min<size_t>(luck % (writing.entries.size() + 2), writing.entries.size());
    if (count > 0) write(host.disk, writing.entries, count);
    if (count < writing.entries.size()) break;
  }
  luck /= 2;
  if (old.installing && luck % 2 == 1 && old.writing.empty()) {
    host.disk.snapshot = old.copy->snapshot;
    host.disk.database = old.copy->database;
    host.disk.log.clear();
    return;
  }
  luck /= 2;
  // SQLite commits now and then by itself.
  uint64_t more = old.database.index - host.disk.database.index;
  if (more > 0) host.disk.database.index += luck % (more + 1);
  if (more > 0 && old.taking) host.disk.database.index = old.database.index;
  if (more > 0) host.disk.database.digest = committed[host.disk.database.index].database;
  if (old.taking && luck % 2 == 1) host.disk.snapshot = old.taking->snapshot;
}

void RaftGroup::write(RaftDisk& disk, const std::vector<Entry>& entries, size_t count) {
  const uint64_t first = entries[0].index;
  while (!disk.log.empty() && disk.log.back().index >= first) disk.log.pop_back();
  if (last_index(disk) + 1 != first)
    problem(fmt::format("a write leaves a gap: {} behind {}", first, last_index(disk)));
  disk.log.insert(disk.log.end(), entries.begin(), entries.begin() + static_cast<long>(count));
}

// ---- What may happen ----------------------------------------------------------------------

void RaftGroup::deliver(size_t message) {
  Message arrived = std::move(network[message]);
  network.erase(network.begin() + static_cast<long>(message));
  const MemberId to = arrived.to;
  if (!is_up(to)) return;
  at(to).received(std::move(arrived), now);
  carry(to);
}

void RaftGroup::timer(MemberId id) {
  at(id).timer(now);
  carry(id);
}

void RaftGroup::end_save(MemberId id) {
  RaftHost& host = hosts[id];
  host.disk.vote = *std::exchange(host.saving, std::nullopt);
  host.raft->saved(now);
  carry(id);
}

void RaftGroup::end_write(MemberId id, size_t writes) {
  RaftHost& host = hosts[id];
  uint64_t number = 0;
  for (; writes > 0; --writes) {
    number = host.writing.front().number;
    if (host.disk.vote.term < host.writing.front().entries.back().term)
      problem(fmt::format("{}: an entry before its term", id));
    write(host.disk, host.writing.front().entries, host.writing.front().entries.size());
    host.writing.pop_front();
  }
  host.raft->written(number, now);
  carry(id);
}

void RaftGroup::end_take(MemberId id, bool ok) {
  RaftHost& host = hosts[id];
  TakeSnapshot taken = *std::exchange(host.taking, std::nullopt);
  if (ok) {
    host.disk.database = host.database;
    host.disk.snapshot = taken.snapshot;
    std::erase_if(host.disk.log, [&](const Entry& entry) { return entry.index < taken.keep_from; });
  }
  host.raft->taken(ok);
  carry(id);
}

void RaftGroup::begin_copy(MemberId id) {
  RaftHost& host = hosts[id];
  RaftHost& from = hosts[host.fetching_from];
  if (!from.raft || from.installing) return;
  host.copy = {.snapshot = from.raft->snapshot_at(from.raft->applied_index()), .database = from.database};
}

void RaftGroup::end_copy(MemberId id) {
  RaftHost& host = hosts[id];
  host.fetching_from = kNobody;
  if (!host.copy) {
    host.raft->fetch_failed();
  } else if (host.raft->fetched(host.copy->snapshot)) {
    host.installing = true;
  } else {
    host.copy.reset();
  }
  carry(id);
}

void RaftGroup::end_install(MemberId id) {
  RaftHost& host = hosts[id];
  host.disk.snapshot = host.copy->snapshot;
  host.disk.log.clear();
  host.disk.database = host.database = host.copy->database;
  host.copy.reset();
  host.installing = false;
  host.waiting.clear();
  host.raft->installed(now);
  carry(id);
}

bool RaftGroup::end_disk_step(MemberId id) {
  RaftHost& host = hosts[id];
  if (!host.raft) return false;
  if (host.saving) return end_save(id), true;
  if (!host.writing.empty()) return end_write(id), true;
  if (host.taking) return end_take(id), true;
  return false;
}

void RaftGroup::settle() {
  for (bool busy = true; busy;) {
    busy = false;
    for (auto& [id, host] : hosts) {
      while (end_disk_step(id)) busy = true;
      if (host.raft && host.fetching_from != kNobody) {
        if (!host.copy) begin_copy(id);
        end_copy(id);
        busy = true;
      }
      if (can_install(id)) end_install(id), busy = true;
    }
    if (network.empty()) continue;
    deliver(0);
    busy = true;
  }
}

void RaftGroup::pass(Duration time) {
  for (Instant end = now + time; now < end;) {
    now += std::chrono::milliseconds(10);
    for (auto& [id, host] : hosts) {
      if (host.raft && host.raft->deadline() <= now) timer(id);
    }
    settle();
  }
}

void RaftGroup::elect(MemberId id) {
  now += 2 * settings_.election;  // Nobody hears a leader any more.
  timer(id);
  settle();
}

void RaftGroup::lead(MemberId id) {
  uint64_t term = 0;
  for (auto& [each, host] : hosts) term = std::max(term, host.raft ? host.raft->term() : 0);
  for (int steps = 0; at(id).leader() != id || at(id).term() <= term; ++steps) {
    if (steps == 1000) return problem(fmt::format("{} is not elected", id));
    if (network.empty()) {
      now += 2 * settings_.election;
      timer(id);
    } else {
      deliver(0);
    }
    for (auto& [each, host] : hosts) {
      while (end_disk_step(each)) {
      }
    }
  }
}

bool RaftGroup::submit(MemberId id, size_t bytes, size_t commands) {
  std::vector<std::shared_ptr<const Bytes>> batch;
  std::vector<uint64_t> digests;
  for (; commands > 0; --commands) {
    batch.push_back(command(++submitted, bytes));
    digests.push_back(digest_of({.bytes = batch.back()}));
  }
  auto place = at(id).submit(std::move(batch));
  if (!place) return false;
  for (size_t i = 0; i < digests.size(); ++i) hosts[id].waiting[place->index + i] = {place->term, digests[i]};
  carry(id);
  return true;
}

bool RaftGroup::read(MemberId id) {
  auto ticket = at(id).read(now);
  if (!ticket) return false;
  hosts[id].reads.push_back({*ticket, committed.size() - 1});
  carry(id);
  return true;
}

void RaftGroup::carry(MemberId id) {
  RaftHost& host = hosts[id];
  Effects effects = host.raft->effects();
  if (effects.save) {
    if (host.saving) problem(fmt::format("{}: two saves at once", id));
    host.saving = effects.save;
  }
  for (Write& write : effects.writes) {
    for (const Entry& entry : write.entries) {
      uint64_t digest = digest_of(entry);
      auto [known, fresh] = entries.try_emplace({entry.index, entry.term}, digest);
      if (!fresh && known->second != digest)
        problem(fmt::format("{}: two entries {} in term {}", id, entry.index, entry.term));
    }
    host.writing.push_back(std::move(write));
  }
  check_committed(id);
  for (const Entry& entry : effects.apply) apply(id, entry);
  for (Message& message : effects.messages) {
    check_message(id, message);
    if (cut_off.contains(id) || cut_off.contains(message.to)) continue;
    network.push_back(std::move(message));
  }
  while (!host.reads.empty() && host.reads.front().ticket <= effects.reads) {
    if (host.database.index < host.reads.front().index_min) {
      problem(fmt::format("{}: reads at {} what was at {} before", id, host.database.index,
                          host.reads.front().index_min));
    }
    ++host.reads_answered;
    host.reads.pop_front();
  }
  if (effects.leadership) {
    const Leadership& leadership = *effects.leadership;
    if (!leadership.leads) host.reads.clear();
    if (leadership.leader != kNobody) {
      MemberId leader = leaders.try_emplace(leadership.term, leadership.leader).first->second;
      if (leader != leadership.leader)
        problem(fmt::format("{}: {} and {} lead in term {}", id, leader, leadership.leader, leadership.term));
    }
    if (leadership.leader == id) {
      const Log& log = host.raft->log();
      for (uint64_t index = log.base_index() + 1; index < committed.size(); ++index) {
        if (index <= log.last_index() && log.term_at(index) == committed[index].term) continue;
        problem(fmt::format("{}: leads in term {} without entry {}", id, leadership.term, index));
        break;
      }
    }
  }
  if (effects.take) {
    if (host.taking || host.installing)
      problem(fmt::format("{}: a snapshot is to be taken while another one is under way", id));
    host.taking = effects.take;
  }
  if (effects.fetch_from != kNobody) {
    host.fetching_from = effects.fetch_from;
    ++host.fetches;
    host.copy.reset();
  }
  host.removed = host.removed || effects.removed;
  host.resting = host.resting || effects.rest;
  if (host.resting && !slow.contains(id)) end_rest(id);
}

void RaftGroup::end_rest(MemberId id) {
  hosts[id].resting = false;
  at(id).rested();
  carry(id);
}

// ---- What may never be ----------------------------------------------------------------------

void RaftGroup::problem(std::string text) {
  if (problems.size() < 5) problems.push_back(std::move(text));
}

void RaftGroup::check_message(MemberId id, const Message& message) {
  const RaftDisk& disk = hosts[id].disk;
  if (message.term > disk.vote.term)
    return problem(fmt::format("{}: speaks in term {} before that is durable", id, message.term));
  const auto* request = std::get_if<VoteRequest>(&message.body);
  const auto* vote = std::get_if<VoteAnswer>(&message.body);
  const auto* answer = std::get_if<AppendAnswer>(&message.body);
  const bool votes = (request && !request->pre) || (vote && vote->granted && !vote->pre);
  if (votes && disk.vote != Vote{message.term, request ? id : message.to})
    problem(fmt::format("{}: votes before that is durable", id));
  if (answer && answer->match > last_index(disk))
    problem(fmt::format("{}: has {} before that is durable", id, answer->match));
}

void RaftGroup::check_committed(MemberId id) {
  RaftHost& host = hosts[id];
  const Log& log = host.raft->log();
  for (host.checked = std::max(host.checked, log.base_index()); host.checked < host.raft->commit_index();) {
    const uint64_t index = ++host.checked;
    const Entry& entry = log.at(index);
    if (index == committed.size()) {
      committed.push_back({.term = entry.term, .digest = digest_of(entry), .database = 0});
      if (never_done.contains(committed.back().digest))
        problem(fmt::format("{}: commits at {} what had failed", id, index));
    } else if (index > committed.size()) {
      problem(fmt::format("{}: commits {} before {}", id, index, committed.size()));
    } else if (committed[index].term != entry.term || committed[index].digest != digest_of(entry)) {
      problem(fmt::format("{}: commits at {} another entry, of term {}, not {}", id, index, entry.term,
                          committed[index].term));
    }
  }
}

void RaftGroup::apply(MemberId id, const Entry& entry) {
  RaftHost& host = hosts[id];
  if (host.installing) problem(fmt::format("{}: applies while it installs", id));
  if (entry.index != host.database.index + 1)
    problem(fmt::format("{}: applies {} behind {}", id, entry.index, host.database.index));
  if (last_index(host.disk) < entry.index)
    problem(fmt::format("{}: applies {} before that is durable", id, entry.index));
  host.database = {entry.index, mix(host.database.digest, digest_of(entry))};
  if (entry.index >= committed.size()) return;
  Committed& known = committed[entry.index];
  if (known.database == 0) known.database = host.database.digest;
  if (known.database != host.database.digest)
    problem(fmt::format("{}: is in another state at {}", id, entry.index));
  auto at = host.waiting.find(entry.index);
  if (at == host.waiting.end()) return;
  auto [term, digest] = at->second;
  host.waiting.erase(at);
  if (term == entry.term) {
    host.done.insert(digest);
    if (digest != digest_of(entry)) problem(fmt::format("{}: {} is not what was submitted", id, entry.index));
    return;
  }
  never_done.insert(digest);
  for (const Committed& other : committed) {
    if (other.digest == digest)
      problem(fmt::format("{}: what was at {} counts and was said to have failed", id, entry.index));
  }
}

MemberId RaftGroup::leader() {
  MemberId leader = kNobody;
  for (auto& [id, host] : hosts) {
    if (host.raft && host.raft->leads() && (leader == kNobody || host.raft->term() > at(leader).term()))
      leader = id;
  }
  return leader;
}

}  // namespace understudy::raft
