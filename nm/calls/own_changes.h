// Changes that users have asked for, and that the catalogue does not show yet. Who breaks one off and does
// something else with that path means the second to come second, so it waits for the first. Nobody waits for
// another user.
#pragma once

#include <map>
#include <string>

#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/progress.h"

namespace understudy {

class OwnChanges {
  using Numbers = std::multimap<std::string, uint64_t, std::less<>>;

 public:
  explicit OwnChanges(Env& env) : env_(env), ended_(env.executor) {}

  // As long as this lives.
  class Change {
   public:
    Change(OwnChanges* all, const std::string& user, const std::string& path);
    Change(const Change&) = delete;
    ~Change();
    // Until those have ended that were there before it.
    Task<void> turn(Progress progress) {
      return all_->until_none(at_->first, at_->second, std::move(progress));
    }

   private:
    OwnChanges* all_;
    Numbers::iterator at_;
  };

  bool has_at_or_above(const std::string& user, const std::string& path) const;
  // Of that path, above it or below it.
  bool has(const std::string& user, const std::string& path) const;
  // Until those of them have ended that are under way now.
  Task<void> ended(const std::string& user, const std::string& path, Progress progress);

 private:
  bool has_around(std::string_view key, uint64_t before) const;
  bool has_any(std::string_view key, uint64_t before) const;
  Task<void> until_none(std::string key, uint64_t before, Progress progress);

  Env& env_;
  Numbers under_way_;
  uint64_t next_ = 0;
  Notifier ended_;
};

}  // namespace understudy
