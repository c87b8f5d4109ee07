// A packed segment: what compaction left of one or several neighbouring segments,
// as one file, written once. docs/disk.md has the grammar.
//
//   packed := header record* table
//   header := magic format reserved store_id base_lsn end_lsn packed_at table_at saved checksum    96 bytes
//   table  := (lsn offset)* checksum
//
// A record keeps its position (Lsn) although others around it went, so nothing that
// names a position changes. Its bytes are those of a plain segment's record; it may
// have lost part of its payload, never its position. Records stand in order of
// position; the table says where about every sixteenth KiB of them stands.
//
// In format 2 bodies are compressed where that pays. Positions go on counting their full size, and readers get
// them as they were appended.
//
// It stands for the positions [base_lsn, end_lsn), under a name that says so, and was
// synced before it got that name: so there is no torn tail, and whatever in it does not
// fit its checksum is damage. packed_at: the log's durable end when it was decided what stays.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/paced_writes.h"
#include "common/env/task.h"
#include "common/segment_log/log_format.h"

namespace understudy {

inline constexpr std::string_view kPackedMagic = "USEGPAK\n";
inline constexpr uint32_t kPackedFormat = 1;
inline constexpr uint32_t kCompressedFormat = 2;
inline constexpr uint32_t kPackedHeaderSize = 96;
inline constexpr uint64_t kPackedTableSizeMax = 256 << 20;

struct PackedHeader {
  StoreId store_id;
  Lsn base = kNoLsn;
  Lsn end = kNoLsn;
  Lsn packed_at = kNoLsn;
  uint64_t table_at = 0;
  bool compressed = false;
  uint64_t saved_bytes = 0;  // By that.

  uint32_t format() const { return compressed ? kCompressedFormat : kPackedFormat; }
};

struct PackedTable {
  struct Mark {
    Lsn lsn = kNoLsn;
    uint64_t offset = 0;
  };
  PackedHeader header;
  std::vector<Mark> marks;  // Ascending; the first record has one.
  bool recovered = false;  // Header or table are damaged, and this is what the records say (packed_recovery.h).

  struct Block {
    uint64_t begin = 0;
    uint64_t end = 0;
    bool exact = false;  // The record begins at `begin`.
  };
  // The bytes in which the record at `lsn` stands, if it is there; nothing if it cannot be.
  std::optional<Block> block_of(Lsn lsn) const;
  // Where to begin reading for the records from `lsn` on.
  uint64_t offset_before(Lsn lsn) const;
  // The first mark behind that place of the file, or one for the end of the records.
  Mark mark_behind(uint64_t offset) const;
  // A record begins there that reaches up to the next mark, if the table can tell.
  bool has_large_record_at(uint64_t offset) const;
};

// CORRUPT: no packed segment, or damaged. INVALID: a newer format.
Result<PackedHeader> decode_packed_header(BytesView bytes);

// The same errors. `path` is for them.
Task<Result<std::shared_ptr<const PackedTable>>> load_packed(std::shared_ptr<File> file, std::string path);

// Builds the file front to back. Only finish() makes it one.
class PackedWriter {
 public:
  PackedWriter(Env& env, std::shared_ptr<File> file, PackedHeader header);

  // In order of position. INTERNAL: the one before takes more than its place.
  // `compressed`: if not empty, what its body was just decompressed from.
  Task<Status> add(LogRecord record, Bytes compressed = {});
  // What is damaged from that position on, as it stands: it stays known to be so.
  Task<Status> add_damaged(Lsn from, Bytes bytes);
  // Everything is durable when it returns.
  Task<Status> finish();
  // Once it is finished.
  uint64_t size() const { return offset_ + pending_.size(); }

 private:
  struct Added {
    LogRecord record;
    uint32_t full_size = 0;  // As in RecordHeader.
    void compress();
  };
  Task<void> place_added();
  void place(const Added& added);
  Task<Status> flush();

  Env& env_;
  std::shared_ptr<File> file_;
  PacedWrites writes_{env_};
  PackedHeader header_;
  std::vector<PackedTable::Mark> marks_;
  uint64_t offset_ = kPackedHeaderSize;
  Bytes pending_;  // Stands at offset_.
  std::vector<Added> added_;  // Behind it; a worker compresses many at a time.
  uint64_t added_bytes_ = 0;
  bool marked_behind_large_ = true;
  Lsn position_ = kNoLsn;  // No record stands before it any more.
};

// "0000000000000000-0000000004000000.pack"
std::string packed_name(Lsn base, Lsn end);
struct PackedRange {
  Lsn base = kNoLsn;
  Lsn end = kNoLsn;
};
std::optional<PackedRange> parse_packed_name(std::string_view name);

}  // namespace understudy
