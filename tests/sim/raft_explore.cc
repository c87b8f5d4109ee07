#include "tests/sim/raft_explore.h"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>

namespace understudy::raft {
namespace {

std::string describe(const Message& message) {
  std::string text = fmt::format("{}>{} term {} ", message.from, message.to, message.term);
  if (const auto* vote = std::get_if<VoteRequest>(&message.body)) {
    text += fmt::format("{}vote? {}:{}", vote->pre ? "pre-" : "", vote->last_index, vote->last_term);
  } else if (const auto* granted = std::get_if<VoteAnswer>(&message.body)) {
    text += fmt::format("{}vote {}{}", granted->pre ? "pre-" : "", granted->granted,
                        granted->removed ? " removed" : "");
  } else if (const auto* append = std::get_if<Append>(&message.body)) {
    text += fmt::format("append behind {}:{} commit {}", append->previous_index, append->previous_term,
                        append->commit);
    for (const Entry& entry : append->entries) text += fmt::format(" {}:{}", entry.index, entry.term);
  } else if (const auto* answer = std::get_if<AppendAnswer>(&message.body)) {
    text += fmt::format("has {}", answer->match);
    if (answer->refused)
      text += fmt::format(" not {}, perhaps {}:{}", answer->previous_index, answer->hint_index,
                          answer->hint_term);
    if (answer->fetching) text += " fetching";
  } else if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) {
    text += fmt::format("offer behind {}", offer->log_begins_behind);
  } else {
    text += "lead!";
  }
  return text;
}

uint64_t mix_state(uint64_t digest, uint64_t value) {
  digest = (digest ^ value) * 0x9e3779b97f4a7c15u;
  return digest ^ (digest >> 32);
}

struct Digest {
  uint64_t value = 1;
  template <class... Values>
  void add(Values... values) {
    ((value = mix_state(value, static_cast<uint64_t>(values))), ...);
  }
};

uint64_t digest_of(const Message& message) {
  Digest digest;
  digest.add(message.from, message.to, message.term, message.body.index());
  if (const auto* vote = std::get_if<VoteRequest>(&message.body))
    digest.add(vote->pre, vote->last_index, vote->last_term);
  if (const auto* vote = std::get_if<VoteAnswer>(&message.body))
    digest.add(vote->pre, vote->granted, vote->removed);
  if (const auto* append = std::get_if<Append>(&message.body)) {
    digest.add(append->previous_index, append->previous_term, append->commit);
    for (const Entry& entry : append->entries) digest.add(entry.index, entry.term);
  }
  if (const auto* answer = std::get_if<AppendAnswer>(&message.body)) {
    digest.add(answer->match, answer->refused, answer->previous_index, answer->hint_index, answer->hint_term,
               answer->fetching, static_cast<int>(answer->room));
  }
  if (const auto* offer = std::get_if<SnapshotOffer>(&message.body)) digest.add(offer->log_begins_behind);
  return digest.value;
}

// Goes through one group, depth first: each step is taken back behind what follows it.
class Explorer {
 public:
  Explorer(const RaftGroup& start, const RaftExploration& limits, bool tells)
      : group_(start), left_(limits), tells_(tells) {
    for (auto& [id, host] : group_.hosts) {
      clocks_[id] = group_.now;
      digests_[id] = digest_of_host(id);
    }
    for (const Message& message : group_.network) messages_.push_back(digest_of(message));
  }

  RaftExplored explore() {
    visit();
    return std::move(result_);
  }

 private:
  void visit() {
    if (!group_.problems.empty()) {
      result_.problems = group_.problems;
      std::string path = "by:";
      for (const std::string& step : path_) path += "\n  " + step;
      result_.problems.push_back(path);
      return;
    }
    if (left_.depth == 0) return;
    auto [known, fresh] = seen_.try_emplace(key(), left_.depth);
    if (!fresh && known->second >= left_.depth) return;
    known->second = left_.depth;
    if (fresh) ++result_.states;
    go_on();
  }

  // `act` changes the member `at` and what is common to all.
  template <class Name, class Act>
  void step(MemberId at, Name name, Act act) {
    if (!result_.problems.empty()) return;
    const RaftExploration left = left_;
    const Instant clock = clocks_[at];
    const uint64_t digest = digests_[at], submitted = group_.submitted;
    const std::vector<uint64_t> messages = messages_;
    const std::vector<Message> network = group_.network;
    const auto committed = group_.committed;
    const auto leaders = group_.leaders;
    const auto entries = group_.entries;
    const auto never_done = group_.never_done;
    const RaftHost host = group_.hosts[at];

    if (tells_) path_.push_back(name());
    --left_.depth;
    group_.now = clock;
    act();
    while (!left_.disk_steps && group_.end_disk_step(at)) {
    }
    digests_[at] = digest_of_host(at);
    for (size_t i = messages_.size(); i < group_.network.size(); ++i)
      messages_.push_back(digest_of(group_.network[i]));
    visit();
    if (tells_) path_.pop_back();

    left_ = left;
    clocks_[at] = clock;
    digests_[at] = digest;
    group_.submitted = submitted;
    messages_ = messages;
    group_.network = network;
    group_.committed = committed;
    group_.leaders = leaders;
    group_.entries = entries;
    group_.never_done = never_done;
    group_.hosts[at] = host;
  }

  void deliver(size_t i) {
    messages_.erase(messages_.begin() + static_cast<long>(i));
    group_.deliver(i);
  }

  void go_on() {
    for (size_t i = 0; i < group_.network.size(); ++i) {
      const MemberId to = group_.network[i].to;
      auto name = [&] { return describe(group_.network[i]); };
      if (!group_.is_up(to) || std::find(messages_.begin(), messages_.begin() + static_cast<long>(i),
                                         messages_[i]) != messages_.begin() + static_cast<long>(i))
        continue;
      step(to, name, [&] { deliver(i); });
      if (left_.repeats == 0) continue;
      step(
          to, [&] { return name() + ", and will again"; },
          [&] {
            --left_.repeats;
            group_.network.push_back(Message(group_.network[i]));
            messages_.push_back(uint64_t{messages_[i]});
            deliver(i);
          });
    }
    for (const auto& [id, host] : group_.hosts) {
      if (host.raft) go_on_at(id, host);
    }
  }

  void go_on_at(MemberId id, const RaftHost& host) {
    auto named = [id](const char* what) { return [id, what] { return fmt::format("{}: {}", id, what); }; };
    if (left_.timers > 0 && host.raft->deadline() != Instant::max()) {
      step(id, named("timer"), [&] {
        --left_.timers;
        group_.now = clocks_[id] = std::max(clocks_[id], group_.at(id).deadline());
        group_.timer(id);
      });
    }
    if (left_.disk_steps && (host.saving || !host.writing.empty() || host.taking))
      step(id, named("disk"), [&] { group_.end_disk_step(id); });
    if (host.fetching_from != kNobody && group_.is_up(host.fetching_from)) {
      step(id, named("copy"), [&] {
        group_.begin_copy(id);
        group_.end_copy(id);
      });
    }
    if (group_.can_install(id)) step(id, named("install"), [&] { group_.end_install(id); });
    if (left_.crashes > 0) {
      auto crash = [&](uint64_t luck) {
        --left_.crashes;
        group_.crash(id, luck);
        group_.start(id);
      };
      step(id, named("power cut"), [&] { crash(0); });
      if (left_.disk_steps || host.installing)
        step(id, named("power cut, late"), [&] { crash(~uint64_t{0}); });
    }
    if (left_.snapshots > 0 && host.raft->applied_index() > host.disk.snapshot.index) {
      step(id, named("snapshot"), [&] {
        --left_.snapshots;
        group_.at(id).snapshot_soon();
        group_.carry(id);
      });
    }
    if (!host.raft->leads()) return;
    if (left_.submits > 0) step(id, named("submit"), [&] { --left_.submits, group_.submit(id); });
    if (left_.changes == 0) return;
    const Membership membership = host.raft->membership();
    for (const Member& member : membership) {
      const Member other{.id = member.id,
                         .role = member.role == Role::kVoter ? Role::kStandby : Role::kVoter,
                         .address = member.address};
      step(
          id,
          [&] {
            return fmt::format("{}: {} {}", id, other.id,
                               other.role == Role::kVoter ? "votes" : "votes no more");
          },
          [&] {
            --left_.changes;
            (void)group_.at(id).change(other);
            group_.carry(id);
          });
    }
  }

  uint64_t digest_of_host(MemberId id) {
    const RaftHost& host = group_.hosts[id];
    Digest digest;
    digest.add(host.disk.vote.term, host.disk.vote.voted_for, host.disk.snapshot.index,
               host.disk.database.index, host.fetching_from, host.installing,
               host.copy ? host.copy->snapshot.index : 0);
    for (const Entry& entry : host.disk.log) digest.add(entry.index, entry.term);
    if (!host.raft) return digest.value;
    digest.add(std::hash<std::string>()(host.raft->describe()));
    for (const auto& peer : host.raft->progress()) digest.add((clocks_[id] - peer.answered_at).count());
    return digest.value;
  }

  uint64_t key() const {
    Digest digest;
    digest.add(left_.timers, left_.crashes, left_.repeats, left_.submits, left_.changes, left_.snapshots);
    for (const auto& [id, host] : digests_) digest.add(host);
    uint64_t messages = 0;
    for (uint64_t message : messages_) messages += mix_state(message, 1);  // In whatever order.
    digest.add(messages);
    for (const auto& committed : group_.committed) digest.add(committed.term);
    for (const auto& [term, leader] : group_.leaders) digest.add(term, leader);
    return digest.value;
  }

  RaftGroup group_;
  RaftExploration left_;
  const bool tells_;
  std::map<MemberId, Instant> clocks_;  // A member's time goes on when its timer fires.
  std::map<MemberId, uint64_t> digests_;
  std::vector<uint64_t> messages_;  // Digests of the network's.
  std::unordered_map<uint64_t, int> seen_;
  std::vector<std::string> path_;
  RaftExplored result_;
};

}  // namespace

RaftExplored explore_raft_group(const RaftGroup& start, const RaftExploration& limits) {
  RaftExplored explored = Explorer(start, limits, false).explore();
  // The same once more, for the path to the problem.
  return explored.problems.empty() ? explored : Explorer(start, limits, true).explore();
}

}  // namespace understudy::raft
