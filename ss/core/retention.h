// What retention takes of one file's past. Pure: facts and a clock reading in, the
// versions that go out.
//
// A trimmed version loses its content; its record stays for a while, so that the request
// that made it still gets its first answer, and then goes too. The head always stays,
// as does what a checkpoint names, the file's first record (it says when the file was
// made), what the other half may lack, and what somebody reads.
#pragma once

#include <vector>

#include "common/base/retention.h"
#include "common/base/types.h"

namespace understudy {

// The record of a version whose content has gone stays so long, to answer a repeat of its request.
inline constexpr std::chrono::minutes kRecordsKept{15};

inline constexpr int64_t kDueNow = INT64_MIN, kNeverDue = INT64_MAX;

struct PastVersion {
  Version version;
  Lsn end{};             // Of its record.
  int64_t time_us = 0;
  uint64_t bytes = 0;    // That it adds to its parent's, about.
  bool first = false;    // Has no parent.
  bool checkpoint = false;
  bool named = false;    // By a checkpoint, or is one.
  bool trimmed = false;  // Its content went before.
  bool owed = false;     // Or has yet to come from the other half.
  bool being_read = false;
  bool carries_name = false;  // The file's name is read from its record.
};

struct RetentionFacts {
  Retention retention;
  int64_t now_us = 0;
  bool deleted = false;    // The head is a tombstone.
  // Only what ends at or below this position may go: the other half has it too.
  Lsn replicated{};
};

// Why content that retention would take is still there, and what it keeps on purpose. Bytes, about.
struct HeldBytes {
  uint64_t past = 0;
  uint64_t named = 0;
  uint64_t unreplicated = 0;
  uint64_t read = 0;
  uint64_t deleted = 0;
  HeldBytes& operator+=(const HeldBytes& other);
};

struct RetentionPlan {
  struct Step {
    size_t index = 0;   // Into the line.
    bool gone = false;  // The record goes too.
  };
  std::vector<Step> steps;  // Newest first.
  HeldBytes held;           // When these are done.
  // Before this time no further step comes of the same line, whoever reads it and whatever the other half gets.
  int64_t due_us = kNeverDue;
};

// What choose_trims() carries from one part of a long line to the next, older one.
struct RetentionPassed {
  bool begun = false;       // The head was looked at.
  bool expired = false;     // Deleted for longer than retention.deleted: all of it goes.
  bool met_common = false;  // A version that both halves have was met. The newest such stays: a divergence goes back to it.
  uint64_t older = 0;       // Unnamed ones that count against retention.versions.
  int64_t replaced_us = 0;  // When the version was replaced by the one after it.
  PastVersion last;
};

// Whether the time is over in which a file that was deleted then can come back.
bool is_expired(int64_t deleted_us, const RetentionFacts& facts);

// `line`: newest first, without what was set aside. A long one may come in parts, the newest part first, with the same `passed`.
RetentionPlan choose_trims(const std::vector<PastVersion>& line, const RetentionFacts& facts, RetentionPassed* passed = nullptr);

// How often the files are to be looked through: a part of the shortest time that is set.
Duration retention_pass(const Retention& retention);
// The least pause after a pass through so many versions. Deleted files have a queue of their own, and the pass only finds
// what that has left: however short their time is, it keeps no store busy.
Duration rest_after_pass(const Retention& retention, uint64_t versions);

}  // namespace understudy
