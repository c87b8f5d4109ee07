// The prompt: line editing, history and completion. libedit lives here alone, on a
// thread of its own, because it blocks; the loop only ever waits for its events.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy::client {

class LineEditor {
 public:
  // `history_file`: empty for none. `is_secret` says which lines stay out of the history; the editor's thread calls it.
  LineEditor(Env& env, std::string history_file, bool (*is_secret)(std::string_view line));
  ~LineEditor();
  LineEditor(const LineEditor&) = delete;
  LineEditor& operator=(const LineEditor&) = delete;

  struct Event {
    enum class Kind : uint8_t { kLine, kInterrupted, kEnd, kComplete };
    Kind kind = Kind::kEnd;
    std::string text;  // The line; for kComplete what stands before the cursor.
  };

  // Asks for a line, and waits for the next event of it.
  Task<Event> read(std::string prompt);
  // The answer to kComplete. Then the next event.
  struct Replacement {
    size_t begin = std::string::npos;  // Of what stands before the cursor, from this byte on,
    std::string text;                  // this stands there instead.
    std::vector<std::string> choices;  // Shown where nothing more can be said.
  };
  Task<Event> complete(Replacement replacement);

 private:
  struct Thread;
  Task<Event> next_event();

  Env& env_;
  std::shared_ptr<Thread> thread_;
};

}  // namespace understudy::client
