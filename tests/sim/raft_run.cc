#include "tests/sim/raft_run.h"

#include <fmt/format.h>

#include <algorithm>

namespace understudy::raft {
namespace {

using std::chrono::milliseconds;

struct Random {
  uint64_t state;
  uint64_t next() {
    uint64_t mixed = (state += 0x9e3779b97f4a7c15u);
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9u;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebu;
    return mixed ^ (mixed >> 31);
  }
  uint64_t below(uint64_t end) { return next() % end; }
  uint64_t from(uint64_t first, uint64_t last) { return first + below(last - first + 1); }
  // So many times in 100,000.
  bool chance(uint64_t of_100000) { return below(100'000) < of_100000; }
  template <class T>
  T one_of(std::initializer_list<T> of) {
    return of.begin()[below(of.size())];
  }
};

class Run {
 public:
  Run(uint64_t seed, size_t voters, bool grows) : random_{seed * 0x51ed2701}, grows_(grows) {
    Settings settings;
    settings.snapshot_entries = random_.one_of<uint64_t>({5, 30, 200, 10'000});
    settings.trailing_entries = random_.one_of<uint64_t>({0, 3, 50, 1'000});
    settings.message_entries = random_.one_of<uint64_t>({1, 3, 1'000});
    settings.fetching_bytes = random_.one_of<uint64_t>({0, 1 << 20});
    settings.election = milliseconds(random_.one_of<uint64_t>({60, 150, 400}));
    settings.heartbeat = settings.election / 4;
    settings.slice_entries = random_.one_of<uint64_t>({1, 8});
    settings.applying_bytes = random_.one_of<uint64_t>({2'000, 1 << 20});
    settings.unapplied_bytes = random_.one_of<uint64_t>({20'000, 64 << 20});
    group_.slow = {random_.from(1, 3), random_.from(1, 9)};
    group_.settings_ = settings;
    group_.seed = seed;
    loss_ = random_.one_of<uint64_t>({0, 1'000, 20'000});
    repeats_ = random_.one_of<uint64_t>({0, 1'000, 20'000});
    arrives_ = random_.one_of<uint64_t>({5'000, 30'000, 90'000});
    disk_ = random_.one_of<uint64_t>({3'000, 30'000, 90'000});
    writes_ = random_.one_of<uint64_t>({1'000, 20'000, 60'000});
    faults_ = random_.one_of<uint64_t>({50, 300, 1'500});
    flips_ = random_.one_of<uint64_t>({0, 100, 400});
    std::vector<MemberId> ids;
    for (next_id_ = 1; next_id_ <= voters; ++next_id_) ids.push_back(next_id_);
    group_.found(ids);
  }

  RaftRunResult run() {
    const uint64_t length = random_.from(1'000, 12'000);
    for (uint64_t i = 0; i < length && group_.problems.empty(); ++i) {
      step();
      if (random_.chance(faults_)) fault();
      if (random_.chance(flips_)) part();
      if (grows_ && random_.chance(300)) change();
    }
    heal();
    for (uint64_t i = 0; i < 20'000 && group_.problems.empty() && !agree(); ++i) step();
    if (group_.problems.empty() && !agree()) group_.problem("they do not agree in the end:" + describe());
    for (auto& [id, host] : group_.hosts) result_.reads += host.reads_answered;
    result_.problems = std::move(group_.problems);
    result_.committed = group_.committed.size() - 1;
    result_.terms = group_.leaders.size();
    return std::move(result_);
  }

 private:
  bool runs(MemberId id) { return group_.is_up(id) && !(hung_[id] > group_.now); }
  bool is_cut(MemberId from, MemberId to) {
    return cuts_.contains({from, to}) || cuts_.contains({from, kNobody}) || cuts_.contains({kNobody, to});
  }

  void step() {
    group_.now += milliseconds(1);
    for (size_t left = group_.network.size(); left > 0; --left) {
      if (!random_.chance(arrives_)) continue;
      size_t at = random_.below(group_.network.size());
      const Message& message = group_.network[at];
      const MemberId to = message.to;
      if (is_cut(message.from, to) || random_.chance(loss_) || !group_.is_up(to)) {
        group_.network.erase(group_.network.begin() + static_cast<long>(at));
        continue;
      }
      if (!runs(to)) continue;
      if (random_.chance(repeats_)) group_.network.push_back(Message(message));
      group_.deliver(at);
      ++result_.steps;
    }
    for (auto& [id, host] : group_.hosts) {
      if (!runs(id)) continue;
      ++result_.steps;
      if (host.raft->deadline() <= group_.now) group_.timer(id);
      if (host.saving && random_.chance(disk_)) group_.end_save(id);
      if (!host.writing.empty() && !full_.contains(id) && random_.chance(disk_))
        group_.end_write(id, random_.from(1, host.writing.size()));
      if (host.resting && random_.chance(disk_)) group_.end_rest(id);
      if (host.taking && random_.chance(disk_ / 10))
        group_.end_take(id, random_.chance(90'000) && !full_.contains(id));
      if (host.fetching_from != kNobody && random_.chance(3'000)) copy(id);
      if (group_.can_install(id) && random_.chance(disk_ / 10))
        group_.end_install(id), ++result_.installations;
      const bool busy = host.raft->last_index() > host.raft->applied_index() + 100;
      if (!busy && random_.chance(writes_)) group_.submit(id, random_.from(1, 100), random_.from(1, 3));
      if (random_.chance(2'000)) group_.read(id);
    }
  }

  void copy(MemberId id) {
    RaftHost& host = group_.hosts[id];
    if (!host.copy && runs(host.fetching_from) && !is_cut(host.fetching_from, id))
      return group_.begin_copy(id);
    group_.end_copy(id);
  }

  MemberId anybody() {
    auto at = group_.hosts.begin();
    std::advance(at, random_.below(group_.hosts.size()));
    return at->first;
  }

  void fault() {
    MemberId id = random_.chance(50'000) && group_.leader() != kNobody ? group_.leader() : anybody();
    switch (random_.below(10)) {
      case 0:
      case 1:
        if (group_.is_up(id)) group_.crash(id, random_.next() >> 8);
        break;
      case 2:
        for (auto& [each, host] : group_.hosts) {
          if (group_.is_up(each)) group_.crash(each, random_.next() >> 8);
        }
        [[fallthrough]];
      case 3:
        for (auto& [each, host] : group_.hosts) {
          if (!group_.is_up(each)) group_.start(each);
        }
        break;
      case 4: cuts_.insert({id, kNobody}); break;  // It hears and is not heard,
      case 5: cuts_.insert({kNobody, id}); break;  // or the other way.
      case 6: cuts_.insert({id, anybody()}); break;
      case 7: cuts_.clear(); break;
      case 8: hung_[id] = group_.now + milliseconds(random_.from(50, 3'000)); break;
      case 9:
        if (!full_.insert(id).second) full_.erase(id);
        if (group_.is_up(id))
          group_.at(id).room(full_.contains(id) ? raft::Room::kLow : raft::Room::kEnough), group_.carry(id);
        break;
    }
  }

  // The group falls into two, whoever led on either side: one leader after another has entries that few got.
  void part() {
    cuts_.clear();
    if (random_.chance(20'000)) return;
    std::set<MemberId> here;
    for (auto& [id, host] : group_.hosts) {
      if (random_.chance(50'000)) here.insert(id);
    }
    if (random_.chance(50'000) && group_.leader() != kNobody) here = {group_.leader(), anybody()};
    for (auto& [from, one] : group_.hosts) {
      for (auto& [to, other] : group_.hosts) {
        if (here.contains(from) != here.contains(to)) cuts_.insert({from, to});
      }
    }
  }

  void change() {
    const MemberId leader = group_.leader();
    if (leader == kNobody || !runs(leader)) return;
    Raft& raft = group_.at(leader);
    const Membership membership = raft.membership();
    const Member& member = membership[random_.below(membership.size())];
    bool changed = false;
    switch (random_.below(6)) {
      case 0:
        if (membership.size() >= 6) break;
        group_.join(next_id_);
        changed = raft.change({.id = next_id_,
                               .role = random_.one_of({Role::kStandby, Role::kSpare}),
                               .address = "new"})
                      .has_value();
        ++next_id_;
        break;
      case 1:
      case 2:
        changed = raft.change({.id = member.id, .role = Role::kVoter, .address = member.address}).has_value();
        break;
      case 3:
        if (voters(membership) > 1)
          changed =
              raft.change({.id = member.id, .role = Role::kStandby, .address = member.address}).has_value();
        break;
      case 4:
        if (voters(membership) > 1 || member.role != Role::kVoter)
          changed = raft.remove(member.id).has_value();
        break;
      case 5: (void)raft.transfer(member.id, group_.now); break;
    }
    result_.membership_changes += changed;
    group_.carry(leader);
  }

  static size_t voters(const Membership& membership) {
    return static_cast<size_t>(std::ranges::count(membership, Role::kVoter, &Member::role));
  }

  void heal() {
    cuts_.clear();
    hung_.clear();
    loss_ = repeats_ = writes_ = 0;
    arrives_ = disk_ = 50'000;
    for (auto& [id, host] : group_.hosts) {
      if (!group_.is_up(id)) group_.start(id);
      if (full_.contains(id)) group_.at(id).room(raft::Room::kEnough), group_.carry(id);
    }
    full_.clear();
  }

  // There is a leader, whoever belongs to it has all that it has, and something new was done.
  bool agree() {
    const MemberId leader = group_.leader();
    if (leader == kNobody) return false;
    Raft& raft = group_.at(leader);
    if (last_done_ == 0) {
      if (group_.submit(leader)) last_done_ = group_.submitted;
      return false;
    }
    if (raft.applied_index() < raft.last_index() || raft.applied_index() + 1 < group_.committed.size())
      return false;
    for (auto& [id, host] : group_.hosts) {
      const Member* member = find(raft.membership(), id);
      if (member == nullptr) {
        // Who was a member hears that it is none any more.
        if (find(host.raft->membership(), id) && !host.removed) return false;
      } else if (member->role != Role::kSpare && host.raft->applied_index() != raft.applied_index()) {
        return false;
      }
    }
    return true;
  }

  std::string describe() {
    std::string text;
    for (auto& [id, host] : group_.hosts) text += "\n" + host.raft->describe();
    return text;
  }

  Random random_;
  bool grows_;
  RaftGroup group_;
  RaftRunResult result_;
  MemberId next_id_ = 1;
  uint64_t last_done_ = 0;
  uint64_t loss_ = 0, repeats_ = 0, arrives_ = 0, disk_ = 0, writes_ = 0, faults_ = 0, flips_ = 0;
  std::set<std::pair<MemberId, MemberId>> cuts_;
  std::map<MemberId, Instant> hung_;
  std::set<MemberId> full_;
};

}  // namespace

RaftRunResult run_raft_group(uint64_t seed, size_t voters, bool grows) {
  return Run(seed, voters, grows).run();
}

}  // namespace understudy::raft
