// Calls to whoever is acting primary of a file: found, asked again with the same request when another one
// acts, and never at a file that came in the place of the one that may have the change.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "client/session/awake.h"
#include "client/session/links.h"
#include "client/session/locations.h"
#include "client/session/patience.h"
#include "client/session/request_numbers.h"
#include "client/session/session_options.h"
#include "common/base/path.h"
#include "common/wire/understudy.pb.h"

namespace understudy::client {

// Of a version that was damaged before a second machine had it.
inline Error to_put_anew(Error lost, const std::string& path) {
  return {lost.code, lost.message + "; PUT " + printable(path) + " anew"};
}

class ActingPrimary {
 public:
  struct Call {
    std::string path;
    Locations::Create create = wire::LocateRequest::LOOK_UP;
    wire::MessageType type{};
    std::function<Bytes(const wire::Location&)> message;  // For the file at that location.
    Bytes body;
    bool change = false;
    // Begun before, together with others (put_files.h):
    uint64_t made = 0;     // the file whose name was made for it,
    uint64_t sent_to = 0;  // and the one that may have the change by now,
    Moment sent_at{};      // since then.
    uint64_t follows = 0;  // The file that had `path`: the call is for that one, wherever it is now.
    // The caller has sent the change before, and knows what that means. CONFLICT tells it that this server
    // lacks it.
    bool asks_whether_done = false;
  };
  struct Answer {
    Reply reply;
    wire::Location location;
  };

  // All outlive it.
  ActingPrimary(Awake* awake, const SessionOptions* options, Links* links, NameNodes* name_nodes,
                Locations* locations, RequestNumbers* numbers)
      : env_(awake->env()),
        awake_(awake),
        options_(options),
        links_(links),
        name_nodes_(name_nodes),
        locations_(locations),
        numbers_(numbers) {}

  Task<Result<Answer>> call(Call call);
  // The one at `location` only. Waits for its answer, however long it takes, but not for one
  // that is no acting primary any more: that is MOVED.
  Task<CallOutcome> call_at(std::string path, wire::Location location, uint16_t type, Bytes message,
                            Bytes body);
  // A name that was made for a content that was refused goes again, unless somebody else
  // gave it one meanwhile. It would go by itself, but late.
  Task<void> remove_unborn(uint64_t file_id);
  // Such names are remembered until their content is there, for when all that is under way is cancelled.
  void name_made(uint64_t file_id) { unwritten_.insert(file_id); }
  void written(uint64_t file_id) { unwritten_.erase(file_id); }
  Task<void> remove_unwritten();

  void share_attempts(Patience* patience, const wire::Location& location) {
    patience->shares(links_->attempts(), "writes at " + location.pair());
  }
  LineWindow* hashed_at(const wire::Location& location) {
    return links_->hashed_at(location.primary().server());
  }
  LineWindow* line_to(const wire::Location& location) { return links_->line_to(location.primary().server()); }

  // A writer may ask for more than the folder says, never for less.
  wire::Durability durability_for(const wire::Location& location) const {
    return options_->sync ? wire::DURABILITY_SYNC : location.durability();
  }
  // A request, for the file at a location.
  template <class Request>
  std::function<Bytes(const wire::Location&)> filled(Request request) {
    return [filled = std::move(request), this](const wire::Location& location) mutable {
      // Reads promise nothing.
      [[maybe_unused]] const wire::Durability durability = durability_for(location);
      if constexpr (requires { filled.set_durability(durability); }) filled.set_durability(durability);
      filled.set_file_id(location.file_id());
      filled.set_epoch(location.epoch());
      filled.set_capability(location.capability());
      return filled.SerializeAsString();
    };
  }

 private:
  // Both pointers outlive the task.
  Task<CallOutcome> call_at(const std::string* path, const wire::Location* location, uint16_t type,
                            Bytes message, Bytes body);

  Env& env_;
  Awake* awake_;
  const SessionOptions* options_;
  Links* links_;
  NameNodes* name_nodes_;
  Locations* locations_;
  RequestNumbers* numbers_;
  std::set<uint64_t> unwritten_;
};

}  // namespace understudy::client
