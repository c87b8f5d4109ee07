// Changes that users have asked for, and that the catalogue does not show yet. Who breaks one off and does
// something else with that path means the second to come second, so it waits for the first. Nobody waits for
// another user.
#pragma once

#include <map>
#include <string>

#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy {

class OwnChanges {
  using Numbers = std::multimap<std::string, uint64_t, std::less<>>;

 public:
  explicit OwnChanges(Executor& executor) : ended_(executor) {}

  // As long as this lives.
  class Change {
   public:
    Change(OwnChanges* all, const std::string& user, const std::string& path);
    Change(const Change&) = delete;
    ~Change();
    // Until those have ended that were there before it.
    Task<void> turn() { return all_->until_none(at_->first, at_->second); }

   private:
    OwnChanges* all_;
    Numbers::iterator at_;
  };

  bool empty() const { return under_way_.empty(); }
  // Until those have ended that are under way now: of that path, above it or below it.
  Task<void> ended(const std::string& user, const std::string& path);

 private:
  bool has_any(std::string_view key, uint64_t before) const;
  Task<void> until_none(std::string key, uint64_t before);

  Numbers under_way_;
  uint64_t next_ = 0;
  Notifier ended_;
};

}  // namespace understudy
