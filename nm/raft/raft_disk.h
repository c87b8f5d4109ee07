// What a member of the Raft group has on its disk: its log in a segment log, and two small files, one for its
// term and vote, one that says what the database has (the descriptor).
//
// One log record an entry: head {index, term, kind}, body the entry's bytes. A record whose index was there
// already replaces that entry and all behind it: so the log is cut without a record of its own, and entries
// that come back because the replacing ones were lost in a crash are ones that nobody was told of.
//
// The descriptor: index, term, membership, and the id of the database that holds everything up to that index,
// durably, before the descriptor is written. The log is replayed from where it says; the segments in front of
// that are unlinked.
//
// A full disk only delays: what was to be written is written once there is room. Any other failure goes to
// `fatal`, and the process has to start anew from what the disk has.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/log_once.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/segment_log/segment_log.h"
#include "nm/core/raft/raft.h"

namespace understudy {

struct RaftDiskOptions {
  std::string folder;
  raft::Member self;   // The only voter of a group that is made here.
  bool joins = false;  // Where there is nothing, no group is made: this member gets everything from others.
  bool had_others = false;     // Whatever the log says.
  std::string database_id;     // Empty: any.
  uint64_t applied_index = 0;  // The database has all up to here.
  uint64_t segment_size = 16 << 20;
  // Everything applied so far is durable in the database when it ends.
  std::function<Task<Status>()> make_durable;
  std::function<void(Error)> fatal;
};

class RaftDisk {
 public:
  struct Found {
    raft::Vote vote;
    raft::Snapshot snapshot;
    std::vector<raft::Entry> entries;
    std::string database_id;  // That the descriptor names; empty: there is none.

    // The newest, as far as the log could be read.
    raft::Membership membership() const;
    // That entry is the snapshot's last one, or stands behind it.
    bool has(uint64_t index, uint64_t term) const;
  };

  // What a log has, whichever database it belongs to. NOT_FOUND if there is none.
  static Task<Result<Found>> look(Env& env, RaftDiskOptions options);

  // In an empty folder, or in place of what is there but the term and vote: a log that begins behind
  // `snapshot`, durably.
  static Task<Status> begin_behind(Env& env, RaftDiskOptions options, raft::Snapshot snapshot);

  // Reads what is there, or makes a new group of one, durably. Where the log of a lone member is damaged and
  // the database has all that stood there, the log begins anew behind it. CORRUPT if it has not, or if the
  // descriptor names another database.
  static Task<Result<std::unique_ptr<RaftDisk>>> open(Env& env, RaftDiskOptions options, Found* found);
  ~RaftDisk();

  // One at a time.
  Task<Status> save(raft::Vote vote);
  // Writes reach the disk in the order in which they are given; `done` is called, with its number, when one
  // is durable.
  void write(raft::Write write);
  void on_written(std::function<void(uint64_t number)> done) { done_ = std::move(done); }
  // NO_SPACE and UNAVAILABLE: nothing changed. One at a time.
  Task<Status> take_snapshot(raft::TakeSnapshot take);

  // The disk is full, and something waits to be written.
  bool is_full() const { return refused_; }
  bool idle() const { return writes_.empty(); }
  SegmentLog& log() { return *log_; }
  // Nothing in front of it counts any more.
  Lsn replay_from() const { return replay_from_; }

 private:
  struct Position {
    Lsn lsn = kNoLsn;
    uint64_t index = 0;
  };

  RaftDisk(Env& env, RaftDiskOptions options);
  std::string term_path() const { return options_.folder + "/term"; }
  std::string snapshot_path() const { return options_.folder + "/snapshot"; }
  raft::Membership alone() const { return {options_.self}; }

  Task<Status> load(Found* found);
  Task<Status> read_term(Found* found);
  Task<Status> read_descriptor(Found* found);
  Task<Status> make_group(Found* found);
  Status replay(LogRecord record, Found* found);
  Task<Status> write_descriptor(raft::Snapshot snapshot, Lsn replay_from);

  Lsn append_record(const raft::Entry& entry, SegmentLog::Done done);
  void begin(const raft::Write& write);
  void ended(uint64_t number, const Status& status);
  Task<void> write_again();

  Env& env_;
  RaftDiskOptions options_;
  std::unique_ptr<SegmentLog> log_;
  StoreId store_id_;
  LogOnce snapshots_{"no snapshot"};
  Lsn replay_from_ = kNoLsn;
  std::deque<Position> positions_;  // Of each entry from replay_from_ on.
  std::deque<raft::Write> writes_;  // Not durable yet.
  std::function<void(uint64_t)> done_;
  bool refused_ = false;
  std::optional<Instant> full_since_;
  bool damaged_ = false;         // Opening found something in the log damaged.
  bool behind_damage_ = false;   // The next record is the first one behind that.
  uint64_t maybe_replaced_ = 0;  // An entry that the damage may have replaced.
  bool begins_anew_ = false;     // The log is to begin anew behind the damage.
  TaskGroup tasks_;
};

}  // namespace understudy
