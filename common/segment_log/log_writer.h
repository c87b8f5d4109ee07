// Group commit: appends get their positions at once and wait in memory; one write
// with one fdatasync at a time takes all that came meanwhile to the disk. Of a stream, what comes
// next is written while the disk syncs what came before, two writes at a time so that it never waits for
// us; it counts only behind a sync of its own. Long runs of large bodies go past the page cache. On a slow disk
// a sync may wait a moment for records that are about to come (gathering.h).
//
// Behind small records zeros are written in the same write, and the next ones go in their place: a sync that
// makes no file longer costs the file system no entry in its journal. They are no record, and whoever opens the
// log cuts them off like a torn tail. A segment behind which another one follows has none.
//
// A position is provisional until it is durable. When the disk is full, everything
// that is not durable is refused with NO_SPACE, nothing of it stays in the file, and
// the positions are given out again; the next append tries anew. Any other failure
// to write or sync is final: what was under way fails with UNAVAILABLE "outcome
// unknown", as does everything after it, and the process should end (failure()).
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/segment_log/bulk_limit.h"
#include "common/segment_log/segment_files.h"

namespace understudy {

class Gathering;

struct LogEntry {
  uint32_t type = 0;
  Bytes head;
  Bytes body;
  std::optional<uint64_t> body_checksum;  // checksum(body), if a worker computed it already.
  std::shared_ptr<const Bytes> shared_body;  // In place of `body`, where the appender keeps it too.
};

struct LogWriterOptions {
  StoreId store_id;
  uint64_t segment_size = 64 << 20;
  // Appends are refused while the disk has less than this left, what its reserve holds included; of a small
  // reserve a quarter is enough.
  uint64_t free_bytes_min = 0;
  // During the sync of a batch of at least this size, as much that waits is written ahead.
  uint64_t write_ahead_min = 1 << 20;
  // Where bodies of at least this size make up most of a write of a few of them, it goes past the page cache.
  uint64_t direct_body_min = 64 << 10;
  // So many zeros behind small records, where the disk has plenty of room; 0: none.
  uint64_t prepared_bytes = 256 << 10;
};

class LogWriter {
 public:
  // Called once, in the order of positions, when the append is durable or refused.
  // It may append; it must not destroy the log.
  using Done = std::move_only_function<void(const Status&)>;

  // Goes on at `end` in the last of `files`, which must be synced up to there.
  LogWriter(Env& env, SegmentFiles* files, LogWriterOptions options, Lsn end);
  ~LogWriter();

  Lsn append(LogEntry entry, Done done);
  // Set when all below `position` is durable, or will not be.
  Future<Status> durable(Lsn position);

  Lsn end() const { return end_; }  // Where the next append goes, about.
  Lsn durable_end() const { return durable_; }
  uint64_t buffered_bytes() const { return number(end_) - number(durable_); }
  // Before so many bytes are appended: waits while much waits for the disk (bulk_limit.h). A few go ahead of many.
  Task<void> room_for(uint64_t bytes);

  // Nothing is appended to the last segment any more: the next append begins another one.
  void close_segment() { closed_ = files_->last(); }
  // A sync elsewhere in these files failed: nothing is known of what was written.
  void give_up(const Error& error);
  const std::optional<Error>& failure() const { return failure_; }
  Future<Unit> failed() { return failed_.future(); }

  // Waits until all is durable, then holds writing until the hold is gone.
  class Hold {
   public:
    explicit Hold(LogWriter* writer) : writer_(writer) {}
    Hold(Hold&& other) noexcept : writer_(std::exchange(other.writer_, nullptr)) {}
    Hold& operator=(Hold&&) = delete;
    ~Hold();

   private:
    LogWriter* writer_;
  };
  Task<Hold> hold();
  // Under a hold, with nothing appended meanwhile: the log now ends at `end`.
  void set_end(Lsn end);
  bool idle() const { return pending_.empty() && writing_.empty() && ahead_.empty(); }

 private:
  struct Pending {
    RecordHeader header;
    uint64_t payload_checksum = 0;
    bool starts_segment = false;
    Bytes head;
    Bytes body;
    std::shared_ptr<const Bytes> shared_body;  // Only such as are copied when they are written.
    Done done;
  };
  Task<void> run();
  Duration gather_for();
  void take_batch();
  void take(std::deque<Pending>* to, uint64_t bytes_max);
  // Of these records those from `from` on.
  std::vector<Bytes> encode(std::deque<Pending>* records, size_t from);
  // Writes them to `offset` of the file, and so many zeros behind them.
  Future<Status> put(std::shared_ptr<File> file, uint64_t offset, std::deque<Pending>* records, size_t from, Sync sync, uint64_t zeros = 0);
  Status has_space(uint64_t bytes);
  // How many zeros go behind the batch.
  uint64_t zeros_behind(Lsn base);
  // Another segment is to follow the last one.
  Task<Status> end_segment();
  Task<Status> write_batch();
  Task<void> await_sync(Future<Status> sync);
  // One write of records that wait behind the batch under way, without a sync.
  struct AheadWrite {
    size_t records = 0;
    std::optional<Status> ended;
  };
  Task<void> write_ahead(std::shared_ptr<File> file, Lsn base);
  void begin_ahead(std::shared_ptr<File> file, Lsn base);
  Task<void> await_ahead(std::shared_ptr<AheadWrite> ahead, Future<Status> write);
  size_t ahead_under_way() const;
  const Error* ahead_error() const;
  Task<Status> drop_ahead(std::shared_ptr<File> file, Lsn base);
  // Takes what may stand from `at` on out of the file, durably, and returns `why`. Where that fails nobody
  // knows what stands there, and it is final.
  Task<Status> cut(std::shared_ptr<File> file, Lsn base, Lsn at, Error why);
  void commit_batch();
  void refuse_all(Error error);
  void wake_waiters(const Status& status, Lsn upto);

  Env& env_;
  SegmentFiles* files_;
  LogWriterOptions options_;
  Lsn end_;
  Lsn durable_;
  Lsn end_base_;                 // The segment that end_ lies in.
  Lsn prepared_;                 // The last segment's file may have zeros up to here.
  std::optional<Lsn> unprepared_;  // This segment gets none any more: there was no space for them.
  std::optional<Lsn> closed_;
  // Appended records, in order of position: writing_, ahead_, pending_.
  std::deque<Pending> writing_;  // The batch that is being written and synced.
  size_t written_ = 0;           // So many of writing_ are in the file already: they were written ahead.
  std::deque<Pending> ahead_;    // In the file or on the way there while writing_ is synced; not synced themselves.
  std::deque<Pending> pending_;  // In memory only.
  std::optional<Status> synced_;  // How the batch under way ended.
  std::deque<std::shared_ptr<AheadWrite>> ahead_writes_;  // Of ahead_, in order.
  Status ahead_status_;
  std::multimap<Lsn, Promise<Status>> waiters_;
  std::optional<Error> failure_;
  Promise<Unit> failed_;
  bool held_ = false;
  std::unique_ptr<Gathering> gathering_;
  BulkLimit bulk_limit_;
  bool bulk_came_ = false;  // Since the last batch ended.
  Notifier work_;      // Something to write, or the hold ended.
  Notifier progress_;  // A batch ended.
  TaskGroup tasks_;
};

}  // namespace understudy
