// Tells people of events that matter: --notify COMMAND runs it with the event as one line of JSON on its
// standard input. One at a time, as often as NoticePlan lets it; whatever the command does, the name node
// goes on.
//
// DATA/notified has the number of the last event that was looked at, and the notices that wait or are being
// told. So they are told after a restart, whoever leads then.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/core/notice_plan.h"

namespace understudy {

class Messenger {
 public:
  // Runs the command to its end. It bounds the time itself.
  using Run = std::function<Task<Status>(std::string line)>;

  Messenger(Env& env, std::string folder, Run run)
      : env_(env), folder_(std::move(folder)), run_(std::move(run)), changed_(env.executor) {}

  // Reads DATA/notified; nothing: there is none.
  Task<std::optional<uint64_t>> last_seen();
  void heard(const wire::Event& event);
  // Until destroyed.
  Task<void> run();

 private:
  std::string untold() const;
  Task<void> keep_noted();
  Task<void> tell(NoticePlan::Notice notice);

  Env& env_;
  std::string folder_;
  Run run_;
  NoticePlan plan_;
  uint64_t seen_ = 0;
  std::string noted_;
  std::optional<NoticePlan::Notice> telling_;
  std::set<std::string> stopped_;   // Servers that have left, and of which nothing was told since.
  std::set<std::string> troubled_;  // Something was told of them, and no `in-sync` since.
  Notifier changed_;
};

}  // namespace understudy
