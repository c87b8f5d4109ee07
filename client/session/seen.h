// Which versions this session wrote or saw: it is given nothing older, and nothing that was changed without
// them, unless it is told (docs/consistency.md, promise 5).
//
// After a failover the file may go on from before what a session saw. The newest version has a greater number
// then and lacks it all the same, so a greater number is not enough: the acting primary is asked.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <unordered_map>

#include "client/session/links.h"
#include "client/session/locations.h"
#include "common/wire/convert.h"
#include "common/wire/understudy.pb.h"

namespace understudy::client {

// For the end of a refusal.
inline std::string lost_words(Version saw) {
  return "; version " + saw.to_string() + ", which you saw, was lost with a disk";
}

class Seen {
 public:
  // All outlive it. `note` hears what the user is to be told.
  Seen(Env& env, Locations* locations, Links* links, std::function<void(std::string)> note)
      : env_(env), locations_(locations), links_(links), note_(std::move(note)) {}

  // The newest of a file; none: it saw none.
  Version newest(uint64_t file_id) const;

  // What was answered about the newest version of a file. Every such answer has to come by here.
  struct Answer {
    std::string path;
    uint64_t file_id = 0;
    uint64_t epoch = 0;  // Under which it was given.
    Version version;     // None: it does not say.
    Version parent;      // Of a change; none: it does not say.
    std::string
        now;  // What the user is given, in words: "this is version 9.1"; empty: by version and parent.
    bool certain = true;            // By the acting primary.
    bool backup_preferred = false;  // So the session may never get an answer that is certain.
    Version
        missing{};  // Newer than what it shows or builds on. The user is told, also without having seen it.
  };
  // Tells the user of what the session saw and the answer lacks.
  Task<void> answered(Answer answer);
  // What this session saw of the file is forgotten if it will never be the newest again: it went with a disk
  // that was given up, or stands beside an older one. Of the second the user is told here.
  enum class Forgotten : uint8_t { kNo, kLost, kBeside };
  Task<Forgotten> forget_if_gone(std::string path, uint64_t file_id);

 private:
  struct File {
    Version newest;
    uint64_t in_line_under = 0;  // The epoch whose acting primary said that `newest` is in its line.
    Version unsure;              // It was seen, and nobody has said yet whether the file goes on from it.
  };
  Task<std::optional<bool>> lacks(std::string path, uint64_t file_id, Version version);
  Task<void> tell(Answer answer, Version missed);

  Env& env_;
  Locations* locations_;
  Links* links_;
  std::function<void(std::string)> note_;
  std::unordered_map<uint64_t, File> files_;
  Instant ask_for_backup_at_{};  // Who reads from the backup is not to wait for a silent primary each time.
};

}  // namespace understudy::client
