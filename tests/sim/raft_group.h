// Members of one Raft group, their disks and what is between them, for tests of nm/core/raft. Nothing happens
// by itself: whoever drives it says which message arrives, which write ends and whose power goes. What may
// never be is checked all the while.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "nm/core/raft/raft.h"

namespace understudy::raft {

// What a state machine holds: equal digests are equal histories.
struct Database {
  uint64_t index = 0;
  uint64_t digest = 0;
  bool operator==(const Database&) const = default;
};

struct RaftDisk {
  Vote vote;
  Snapshot snapshot;
  std::vector<Entry> log;
  Database database;
};

struct RaftHost {
  struct Copy {
    Snapshot snapshot;
    Database database;
  };
  struct Read {
    uint64_t ticket;
    uint64_t index_min;
  };

  RaftDisk disk;
  std::optional<Raft> raft;  // None: it is down.
  Database database;
  std::optional<Vote> saving;
  std::deque<Write> writing;
  std::optional<TakeSnapshot> taking;
  MemberId fetching_from = kNobody;
  int fetches = 0;
  std::optional<Copy> copy;  // On its way here,
  bool installing = false;   // or being put into the place of the database.
  bool resting = false;
  bool removed = false;
  std::deque<Read> reads;
  uint64_t reads_answered = 0;
  std::map<uint64_t, std::pair<uint64_t, uint64_t>>
      waiting;              // By index: term and digest of what was submitted here.
  std::set<uint64_t> done;  // Digests of what was submitted here and applied.
  uint64_t checked = 0;     // Its commit index, as far as it was looked at.
};

class RaftGroup {
 public:
  explicit RaftGroup(Settings settings = {}) : settings_(settings) {}

  // The first member of a group, or one that joins.
  void found(MemberId id);
  // A group that begins with these voters.
  void found(const std::vector<MemberId>& ids);
  void join(MemberId id) { start(id); }

  void start(MemberId id);
  // What was under way is lost, but for as much of it as `luck` (any number) says.
  void crash(MemberId id, uint64_t luck = 0);

  // Each of these ends with carry().
  void deliver(size_t message);  // The n-th of `network`; it is taken out.
  void timer(MemberId id);
  void end_save(MemberId id);
  void end_write(MemberId id, size_t writes = 1);
  void end_rest(MemberId id);
  void end_take(MemberId id, bool ok = true);
  void begin_copy(MemberId id);   // Of the catalogue that it wants to fetch.
  void end_copy(MemberId id);     // The copy is there; or it failed, if it never began.
  void end_install(MemberId id);  // Only if can_install().
  bool can_install(MemberId id) {
    return hosts[id].installing && !hosts[id].taking && hosts[id].writing.empty();
  }
  // One thing that the disk is busy with; false: it rests.
  bool end_disk_step(MemberId id);
  bool submit(MemberId id, size_t bytes = 8, size_t commands = 1);
  bool read(MemberId id);
  void carry(MemberId id);

  // All that is under way ends, and all messages arrive, in order, until nothing is left. No timer.
  void settle();
  // The same, with timers, for as long.
  void pass(Duration time);
  // `id` stands for election, and everything settles.
  void elect(MemberId id);
  // Until it is elected, and no further: what it sends then is on its way.
  void lead(MemberId id);

  Raft& at(MemberId id) { return *hosts[id].raft; }
  bool is_up(MemberId id) { return hosts[id].raft.has_value(); }
  // Who leads in the highest term, or nobody.
  MemberId leader();
  void problem(std::string text);

  Settings settings_;
  Instant now{std::chrono::seconds(1000)};
  std::map<MemberId, RaftHost> hosts;
  std::vector<Message> network;
  std::set<MemberId> cut_off;  // Nothing that they send, or are sent, arrives.
  std::set<MemberId> slow;     // Their rests end by end_rest() only.
  uint64_t seed = 1;
  uint64_t submitted = 0;

  // What was true once stays true.
  struct Committed {
    uint64_t term = 0;
    uint64_t digest = 0;    // Of the entry.
    uint64_t database = 0;  // Of the state behind it; 0: nobody applied it yet.
  };
  std::vector<Committed> committed{1};                        // By index.
  std::map<uint64_t, MemberId> leaders;                       // By term.
  std::map<std::pair<uint64_t, uint64_t>, uint64_t> entries;  // By index and term.
  std::set<uint64_t> never_done;                              // Submitted, and said to have no effect.
  std::vector<std::string> problems;

 private:
  void write(RaftDisk& disk, const std::vector<Entry>& entries, size_t count);
  void check_message(MemberId id, const Message& message);
  void check_committed(MemberId id);
  void apply(MemberId id, const Entry& entry);
};

uint64_t digest_of(const Entry& entry);

}  // namespace understudy::raft
