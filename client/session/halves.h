// Questions that change nothing, and that either half of a pair can answer: whichever has an answer first.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "client/session/awake.h"
#include "client/session/hedges.h"
#include "client/session/links.h"
#include "client/session/locations.h"
#include "client/session/seen.h"
#include "client/session/session_options.h"
#include "common/wire/understudy.pb.h"

namespace understudy::client {

class Halves {
 public:
  struct Question {
    wire::MessageType type{};
    // As one half is asked it. Epoch 0: as one that does not act.
    std::function<Bytes(const wire::Location&, uint64_t epoch)> message;
    bool of_version = false;  // Of one version, which may be on either half alone.
    bool by_name = false;     // As in Locations::find().
    Duration patience{};      // Until the other half is asked too.
    FileId file = kNoFile;    // That one, wherever it is by now.
  };
  struct Answer {
    Reply reply;
    wire::Location location;
    std::string server;  // Who answered.
    Version lost;        // As in ReadAnswer,
    Version beside;      // and this too.
  };

  // All outlive it.
  Halves(Awake* awake, const SessionOptions* options, Links* links, Locations* locations, Seen* seen)
      : env_(awake->env()),
        awake_(awake),
        options_(options),
        links_(links),
        locations_(locations),
        seen_(seen) {}

  // At the halves that there are by then, until one answers.
  Task<Result<Answer>> ask(std::string path, Question question);

 private:
  // At those that there are now; MOVED: there are others by then. `server` is who it was. `behind`: the
  // acting primary has nothing as new as what this session saw.
  Task<CallOutcome> ask_at(std::string path, wire::Location location, Question question, ReadFrom wanted,
                           std::string* server, bool* behind);
  // Whether a call that is overdue at `first` may go to the other half now. `hedge` counts it, if need be.
  bool may_hedge(const Address& first, Duration patience, std::optional<Hedges::One>* hedge);

  Env& env_;
  Awake* awake_;
  const SessionOptions* options_;
  Links* links_;
  Locations* locations_;
  Seen* seen_;
  std::map<Address, Hedges> hedges_;
};

}  // namespace understudy::client
