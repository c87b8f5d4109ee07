// The segment files of one folder, plain and packed, by base position, with the
// recently used ones open.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/segment_log/packed_segment.h"

namespace understudy {

// A segment for reading: goes on as it was opened, whatever becomes of its name.
struct OpenSegment {
  std::shared_ptr<File> file;
  std::shared_ptr<const PackedTable> packed;  // Null: a plain one.
  std::string path;
};

// Of what stays open. To open a packed segment costs several times as much as to read a small record of it.
struct OpenLimits {
  size_t files = 64;                // Each may take two descriptors.
  uint64_t table_bytes = 32 << 20;  // A table has up to a thousandth of its file's size.
};

class SegmentFiles {
 public:
  SegmentFiles(Env& env, std::string folder, OpenLimits limits) : env_(env), folder_(std::move(folder)), limits_(limits) {}

  // From now on a packed segment whose header or table is damaged is read by what its records
  // say. (Else it is CORRUPT.)
  void recover_as(StoreId store_id) { recover_as_ = std::move(store_id); }
  // Those of which that was so, until they are packed anew; only of what was opened.
  const std::set<Lsn>& recovered() const { return recovered_; }
  // So is a plain one whose header cannot be read.
  void note_damaged_frame(Lsn base) { recovered_.insert(base); }
  void note_mended_frame(Lsn base) { recovered_.erase(base); }

  // Looks what is in the folder, which is made if it is not there, and takes away what a
  // packing that was cut short left behind. CORRUPT: a packed segment is damaged, or
  // what should follow it is not there.
  Task<Status> scan();
  // A plain one; the same file as long as somebody holds it.
  Result<std::shared_ptr<File>> open(Lsn base);
  // Also where it may not be written, as on a disk that has turned read-only.
  Result<std::shared_ptr<File>> open_to_read(Lsn base);
  Task<Result<OpenSegment>> open_any(Lsn base);
  // An empty file, in the place of a torn one if there is one; counts only after keep().
  Result<std::shared_ptr<File>> create(Lsn base);
  // The created file is part of the log from now on: its name is made durable.
  Task<Status> keep(Lsn base, std::shared_ptr<File> file);
  // Durable when it returns.
  Status remove(Lsn base);
  // All that end at `lsn` or before, the oldest first and each durably, away from the ready loop. One call at a time.
  Task<Status> remove_before(Lsn lsn);
  // A file that becomes a packed segment by put_packed(); empty.
  Result<std::shared_ptr<File>> create_packing();
  Status drop_packing();
  // What create_packing() gave, whole and synced, takes the place of the segments in
  // [base, end). After an error either stands there, with the same meaning.
  Task<Status> put_packed(Lsn base, Lsn end);

  // A table that was made from the records lacks those that the disk could not read then. Its segment is opened anew
  // by the next reader, if that was some seconds ago.
  void doubt_table(Lsn base);
  // As SegmentLog has it.
  Status check_opens(Lsn base) const;
  // CORRUPT: somebody else has removed or replaced one. Each call looks at the last one, and at a few others in turn.
  Status look_for_gone();

  bool empty() const { return segments_.empty(); }
  Lsn first() const { return segments_.begin()->first; }
  Lsn last() const { return segments_.rbegin()->first; }
  // The segment that `lsn` lies in; the first one if it is older than all.
  Lsn containing(Lsn lsn) const;
  // Bases from `from` on.
  std::vector<Lsn> bases_from(Lsn from) const;

  // Where the segment ends, if another one follows or it is packed.
  std::optional<Lsn> end_of(Lsn base) const;
  bool is_packed(Lsn base) const;
  // Of a packed one: what it takes on the disk.
  Result<uint64_t> packed_bytes(Lsn base);
  // What all but the last one take. Each heartbeat asks, and a terabyte has 16,000.
  Result<uint64_t> closed_bytes();

  const std::string& folder() const { return folder_; }
  // Of the file that holds the segment now; of a plain one if there is none.
  std::string path(Lsn base) const;

 private:
  struct Segment {
    Instant opened{};            // Of an open packed one.
    std::shared_ptr<File> file;  // Null: closed.
    bool read_only = false;      // Of an open plain one.
    std::list<Lsn>::iterator use;  // Of an open one.
    std::optional<Lsn> packed_end;
    std::shared_ptr<const PackedTable> packed;  // Of an open packed one.
    uint64_t bytes = 0;                         // Of a packed one; 0: not asked yet.
  };
  // It closes the least recently used ones, as far as they are too many.
  void hold(Lsn base, std::shared_ptr<File> file, std::shared_ptr<const PackedTable> packed);
  void close(Segment& segment);
  void note_use(const Segment& segment) { uses_.splice(uses_.end(), uses_, segment.use); }
  void forget(Lsn from, Lsn to);
  Status check_there(Lsn base) const;
  std::string packing_path() const { return folder_ + "/packing.new"; }

  Env& env_;
  std::string folder_;
  OpenLimits limits_;
  std::map<Lsn, Segment> segments_;
  std::list<Lsn> uses_;  // The open ones, the most recently used last.
  uint64_t table_bytes_ = 0;
  uint64_t packings_ = 0;
  struct Counted {
    Lsn first = kNoLsn;
    Lsn upto = kNoLsn;
    uint64_t packings = 0;
    uint64_t bytes = 0;
  };
  Counted counted_;  // By closed_bytes().
  std::string leaving_;  // No part of the log any more, and perhaps still on the disk: the next one must not go before it.
  Lsn looked_upto_ = kNoLsn;
  StoreId recover_as_;
  std::set<Lsn> recovered_;
};

}  // namespace understudy
