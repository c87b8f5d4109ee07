// Inside the index only: the rows of `changes` as values, and what their flags mean.
#pragma once

#include "ss/index/index_db.h"

namespace understudy {

inline constexpr uint64_t kOriginated = 1;
inline constexpr uint64_t kAside = 2;
inline constexpr uint64_t kRescued = 4;   // Set aside, and came back as a newer version.
inline constexpr uint64_t kTrimmed = 8;
inline constexpr uint64_t kSync = 16;     // Its writer was promised two machines.
inline constexpr uint64_t kMoreFollow = 32;  // It came back, and a newer one was yet to.
inline constexpr uint64_t kBeforeMissingDiffers = 64;  // From kMoreFollow, which else tells both.

// The same in SQL, where & binds tighter than =. Its partial indexes need the literal text, such as "flags & 8".
#define IN_LINE "c.flags & 2 = 0"      // Not kAside.
#define NOT_RESCUED "c.flags & 4 = 0"  // Not kRescued.
#define OWN_IN_LINE "c.flags & 3 = 1"  // kOriginated, and not kAside.
#define OWN_SYNC_IN_LINE "c.flags & 19 = 17"  // And kSync.
static_assert(kOriginated == 1 && kAside == 2 && kRescued == 4 && kTrimmed == 8 && kSync == 16);
static_assert(wire::CHANGE_DELETE == 5 && wire::KIND_NONE == 0);  // "kind = 5", "kind = 0".

#define CHANGE_COLUMNS                                                                            \
  "c.lsn, c.end_lsn, c.file_id, c.epoch, c.counter, c.parent_epoch, c.parent_counter, c.client, " \
  "c.sequence, "                                                                                  \
  "c.kind, c.flags, c.size, c.new_bytes, c.user, c.time_us, c.mode, c.modified_us, c.meta_version"
inline constexpr int kChangeColumns = 18;

inline VersionRow change_of(const SqliteStatement& row, int at = 0) {
  VersionRow change;
  change.lsn = Lsn{row.column_uint64(at)};
  change.end = Lsn{row.column_uint64(at + 1)};
  change.file = FileId{row.column_uint64(at + 2)};
  change.version = {Epoch{row.column_uint64(at + 3)}, row.column_uint64(at + 4)};
  change.parent = {Epoch{row.column_uint64(at + 5)}, row.column_uint64(at + 6)};
  change.request = {row.column_uint64(at + 7), row.column_uint64(at + 8)};
  change.kind = static_cast<uint32_t>(row.column_uint64(at + 9));
  const uint64_t flags = row.column_uint64(at + 10);
  change.originated = flags & kOriginated;
  change.aside = flags & kAside;
  change.rescued = flags & kRescued;
  change.sync = flags & kSync;
  change.more_follow = flags & kMoreFollow;
  change.before_missing = change.more_follow != ((flags & kBeforeMissingDiffers) != 0);
  change.trimmed = flags & kTrimmed;
  change.size_bytes = row.column_uint64(at + 11);
  change.new_bytes = row.column_uint64(at + 12);
  change.user = row.column_bytes(at + 13);
  change.time_us = static_cast<int64_t>(row.column_uint64(at + 14));
  change.mode_and_ns = row.column_uint64(at + 15);
  change.modified_us = static_cast<int64_t>(row.column_uint64(at + 16));
  change.meta_version = row.column_uint64(at + 17);
  return change;
}

// As change_of() will give it.
inline VersionRow as_in_table(VersionRow row) {
  row.rescued = false;
  row.given_up = false;
  row.arriving = 0;
  row.tag.clear();
  row.target = {};
  row.place = {};
  return row;
}

inline ObjectRow object_of(const SqliteStatement& row) {
  ObjectRow object;
  object.id = FileId{row.column_uint64(0)};
  object.kind = static_cast<uint32_t>(row.column_uint64(1));
  object.meta_version = row.column_uint64(2);
  object.name_lsn = Lsn{row.column_uint64(3)};
  object.created_us = static_cast<int64_t>(row.column_uint64(4));
  object.versions = row.column_uint64(5);
  if (!row.column_is_null(6)) object.head = change_of(row, 6);
  return object;
}

#define OBJECT_COLUMNS "o.id, o.kind, o.meta_version, o.name_lsn, o.created_us, o.versions, " CHANGE_COLUMNS
#define OBJECT_SELECT "SELECT " OBJECT_COLUMNS " FROM objects o LEFT JOIN changes c ON c.lsn = o.head_lsn "

}  // namespace understudy
