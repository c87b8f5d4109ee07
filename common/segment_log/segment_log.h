// An append-only log in segment files, made durable by group commit: the truth of
// a storage server, and under the name node's Raft log.
//
// Positions (Lsn) are byte positions in everything ever appended; they stay what they are
// when compaction takes records out (packed_segment.h). The caller holds
// a lock on the folder. See log_writer.h for what an append promises and how a full
// or failing disk is met.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "common/segment_log/log_sample.h"
#include "common/segment_log/log_writer.h"

namespace understudy {

class LogReader;

// kForCopy is past the cache too, and takes turns with the reads of users.
enum class Through : uint8_t { kCache, kPastCache, kForCopy };

struct SegmentLogOptions {
  std::string folder;
  StoreId store_id;
  uint64_t segment_size = 64 << 20;  // A larger record gets a segment of its own.
  uint64_t free_bytes_min = 0;
  uint64_t write_ahead_min = LogWriterOptions().write_ahead_min;
  uint64_t direct_body_min = LogWriterOptions().direct_body_min;
  uint64_t prepared_bytes = LogWriterOptions().prepared_bytes;
  // Called at opening for what is damaged in the middle: the replay goes on behind it. Without
  // this such a log is refused.
  std::function<void(Lsn from, Lsn to)> damaged = {};
  // So is then what the disk cannot read at the very end, or is not there although it was durable; something else is to
  // tell whether it counted.
  bool may_lose_end = false;
  // The replay tries blocks again that the disk cannot read, for so long in all.
  Duration patience{};
  OpenLimits open = {};
  // What read() answers where somebody has taken the record's file away.
  Code missing_file = Code::kNotFound;
};

// A segment behind which another one follows: it does not change any more, but by pack().
struct ClosedSegment {
  Lsn base = kNoLsn;
  Lsn end = kNoLsn;
  uint64_t bytes = 0;  // On the disk.
  bool packed = false;
};

struct PackOptions {
  // What becomes of a record: true: it stays, with the payload that it has on return; an
  // error ends the packing and leaves all as it was.
  std::function<Result<bool>(LogRecord& record)> stays;
  uint64_t bytes_per_second = 0;  // Read; 0: no limit.
  bool compress = false;          // Bodies, where it pays.
};

class SegmentLog {
 public:
  using Done = LogWriter::Done;
  // A failure ends the opening with that error.
  using Replay = std::function<Status(LogRecord record)>;

  // Replays, in order, the valid records from `from` on: kNoLsn (all there are) or a
  // position that was durable. Cuts off a torn tail, and writes and syncs again
  // what may not have reached the disk, before anything counts. CORRUPT: damage
  // before the tail (file and offset named), another store's segment, a newer
  // format, or a log that begins behind or ends before `from`.
  static Task<Result<std::unique_ptr<SegmentLog>>> open(Env& env, SegmentLogOptions options, Lsn from,
                                                        Replay replay);

  // The position is given at once and is provisional until `done` was called with ok.
  // Head and body together are at most kRecordPayloadMax.
  Lsn append(LogEntry entry, Done done) { return writer_.append(std::move(entry), std::move(done)); }
  // The same, without a callback; await durable(end()) or the like.
  Lsn append(LogEntry entry) { return writer_.append(std::move(entry), nullptr); }
  // Set when all below `position` is durable, or with the error when it will not be.
  Future<Status> durable(Lsn position) { return writer_.durable(position); }
  // Everything appended so far.
  Future<Status> flush() { return writer_.durable(writer_.end()); }
  // Before so many bytes are appended. It bounds memory, and the wait of small records.
  Task<void> room_for(uint64_t bytes) { return writer_.room_for(bytes); }

  // For every second or so: appends to a file that has lost its name succeed, and are gone with the process.
  Status look_for_gone() { return files_->look_for_gone(); }

  Lsn begin() const { return Lsn{number(files_->first()) + kSegmentHeaderSize}; }
  Lsn durable_end() const { return writer_.durable_end(); }
  Lsn end() const { return writer_.end(); }

  // A durable record; CORRUPT if its bytes or position are wrong. `size_hint`: its
  // payload size as far as the caller knows; a good one saves a read. kPastCache: of a stream that nobody
  // reads again soon; what is in the page cache is taken from there all the same.
  Task<Result<LogRecord>> read(Lsn lsn, uint32_t size_hint = 4096, Through through = Through::kCache);
  // The `bytes` before `end` are about to be read, in any order.
  void will_read(Lsn end, uint64_t bytes);

  // Every durable record from `from` (a record's position, or kNoLsn) up to `upto` (exclusive).
  Task<Status> scan(Lsn from, Lsn upto, Replay replay);

  // In order. The segment that is being written is not among them.
  Result<std::vector<ClosedSegment>> closed_segments() const;
  // CORRUPT: its name is there, but it cannot be opened as a file: it is another user's, say, or a link to a disk that is away.
  Status check_opens(Lsn base) const { return files_->check_opens(base); }
  // The file of that plain, closed one ends before the next one begins.
  bool is_cut_short(Lsn base) const;
  // Writes what stays of the closed segments in [base, end) into one packed segment, and
  // puts that in their place: durable before anything goes, whole after a crash at any
  // point. Readers are not disturbed. Returns the bytes that it takes now. NO_SPACE,
  // CORRUPT and the like change nothing.
  Task<Result<uint64_t>> pack(Lsn base, Lsn end, PackOptions options);
  // Of the segment in which `lsn` stands; of a plain one an empty one, which was packed at kNoLsn.
  Task<Result<PackedHeader>> packed_header(Lsn lsn);
  // Of so many pieces from all over a segment's file.
  Task<Result<LogSample>> sample(Lsn base, uint32_t pieces, uint32_t piece_size);
  // The next append begins another segment.
  void close_last_segment() { writer_.close_segment(); }
  // Bytes of all segment files.
  Result<uint64_t> stored_bytes() const;
  // For verifying: the segments from the one on in which `from` lies, and a cursor over one of them,
  // from `from` if that lies in it, up to `upto`, which is durable.
  std::vector<Lsn> segment_bases(Lsn from) const { return files_->bases_from(files_->containing(from)); }
  // It reads the disk, not what the page cache may still have. CORRUPT: a packed segment's header or table is damaged,
  // and it is among damaged_frames(). NOT_FOUND: no segment begins there any more.
  Task<Result<std::unique_ptr<LogReader>>> open_segment(Lsn base, Lsn from, Lsn upto);
  // Whether the header of a plain segment is whole, on the disk; true of a packed one.
  Task<Result<bool>> header_is_whole(Lsn base);
  // A cursor over a packed segment whose frame is damaged.
  Task<Result<std::unique_ptr<LogReader>>> open_without_frame(Lsn base);
  // What the disk cannot read now it may read later, but not once the segment was written anew without it. kSpare: CONFLICT,
  // and nothing changes, unless all of that comes back or is unneeded.
  enum class Unreadable : uint8_t { kSpare, kGiveUp };
  // Writes what frames the records anew, durably: the header, and of a packed segment the table too.
  Task<Status> mend_frame(Lsn base, Unreadable unreadable = Unreadable::kSpare);
  // Segments whose frame was found damaged when they were opened.
  const std::set<Lsn>& damaged_frames() const { return files_->recovered(); }
  // The last one then, if the disk could not read all of it.
  std::optional<Lsn> unreadable_at_start() const { return unreadable_at_start_; }
  // Whether the disk fails all over the segment of that position, and not only at some bad blocks.
  Task<bool> fails_widely(Lsn lsn);
  // Puts whole records (encode_record) into the place of damaged ones, durably. All lie in the segment of `in_segment`.
  // A packed one forgets what else stands in `unneeded`. Where the disk could not read, the segment is written anew
  // elsewhere. UNAVAILABLE: it is the last one; the next append begins another.
  using Stretches = std::map<Lsn, Lsn>;  // [first, second); no two overlap.
  Task<Status> put_back(Lsn in_segment, Stretches unneeded, std::map<Lsn, Bytes> records, Unreadable unreadable = Unreadable::kSpare);
  Lsn end_of_segment(Lsn base) const { return files_->end_of(base).value_or(durable_end()); }
  Lsn segment_of(Lsn lsn) const { return files_->containing(lsn); }
  bool is_packed(Lsn lsn) const { return files_->is_packed(files_->containing(lsn)); }

  // Unlinks the segments that lie wholly below `lsn`; never the last.
  Task<Status> trim_before(Lsn lsn);
  // Waits for what is under way, then cuts everything from `lsn` (a record's position) on, durably.
  Task<Status> truncate_from(Lsn lsn);

  // Set once the log failed for good: the process should end.
  const std::optional<Error>& failure() const { return writer_.failure(); }
  Future<Unit> failed() { return writer_.failed(); }

 private:
  SegmentLog(Env& env, SegmentLogOptions options, std::unique_ptr<SegmentFiles> files, Lsn end);
  Task<Result<uint64_t>> write_packed(Lsn base, Lsn end, PackOptions options);
  Task<Status> write_and_sync(std::shared_ptr<File> file, std::vector<std::pair<uint64_t, Bytes>> writes);
  Task<Status> write_mended(Lsn base, Stretches unneeded, std::map<Lsn, Bytes> records, Unreadable unreadable);
  Task<Status> mend_elsewhere(Lsn base, Stretches unneeded, std::map<Lsn, Bytes> records, Unreadable unreadable);
  // Whether the disk can read the blocks in which [from, to) lies.
  Task<Result<bool>> is_readable(std::shared_ptr<File> file, uint64_t from, uint64_t to);

  Env& env_;
  SegmentLogOptions options_;
  std::unique_ptr<SegmentFiles> files_;
  std::optional<Lsn> unreadable_at_start_;
  LogWriter writer_;
  Semaphore packing_;  // One packing or trimming at a time, by whomever.
  uint32_t mendings_ = 0;  // That have or want it. A packing keeps no rate in front of them.
};

// One line of text for each record of a segment file, for `understudy inspect`.
// `describe` puts a payload into words.
Task<Status> describe_segment(Env& env, std::string path,
                              std::function<std::string(const LogRecord&)> describe,
                              std::function<void(std::string line)> print);

}  // namespace understudy
