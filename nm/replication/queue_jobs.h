// Jobs and events into the name node's log, some at a time: a million in one command would be more than the
// log takes, and hold everybody up.
#pragma once

#include <string>

#include "common/env/task.h"
#include "common/wire/commands.pb.h"
#include "nm/catalogue/proposer.h"

namespace understudy {

using NewJobs = google::protobuf::RepeatedPtrField<wire::NewJob>;

Task<Status> queue_jobs(Proposer* proposer, std::string target, NewJobs jobs);
// Of many events most go ahead of the command.
Task<Status> propose_with_events(Proposer* proposer, wire::Command command);

}  // namespace understudy
