// How old something is that bears a time, for what is thrown away because of its age.
//
// When the wall clock jumps by more than a day, nobody knows which of the two was right. So the clock of
// before runs on beside the new one, and an age is read from the slowest clock that can have given that time:
// neither a boot months ahead nor the end of one in 1970 makes anything old. More than a day between two runs
// of a server looks the same, and does not count either. Only the last few clocks are kept, so things do get
// old on a machine that seldom runs.
//
// They are noted in the file `clocks`. An older note only makes things stay longer.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy {

class AgeClock {
 public:
  // The clock that gives things their times, in microseconds since 1970. None: it cannot be read just now.
  using Stamps = std::function<std::optional<int64_t>()>;

  // `database`: a file of SQLite in `folder`, not opened yet. Without a note it tells when the server ran
  // last. `stamps`: in place of the wall clock.
  AgeClock(Env& env, const std::string& folder, const std::string& database, Stamps stamps = {});

  // Reads the note, and writes it anew. Before the database is opened; once is enough.
  Task<void> open();
  // Keeps the note fresh, until destroyed.
  Task<void> keep();

  // So much of what lies between that time and the wall clock does not count. Never more than for an earlier
  // time.
  int64_t jumped_since_us(int64_t stamp_us);

 private:
  struct Former {
    int64_t last_us = 0;    // What it showed when it jumped.
    int64_t behind_us = 0;  // The wall clock is so much ahead of it.
  };

  void look();
  void take_note(std::string_view text);
  Task<void> write_note();

  Env& env_;
  const std::string path_;
  Stamps stamps_;
  bool opened_ = false;
  bool looked_ = false;
  int64_t seen_us_ = 0;  // The wall clock,
  Instant seen_at_;      // at that moment.
  Instant note_due_{};
  std::vector<Former> formers_;  // The oldest first.
  Notifier jumped_;
};

}  // namespace understudy
