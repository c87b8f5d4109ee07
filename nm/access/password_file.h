// A new password from whoever has the name node's folder, when nobody who may set one can log in any more.
//
// `understudy-nm --set-password USER` leaves a file there, readable by its owner alone: the user and the
// password's hash. The name node takes it in, when it starts or while it runs, through its log like any other
// change, and leaves an answer.
#pragma once

#include <functional>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"

namespace understudy {

// Leaves it there and waits for the answer as long as a name node has the folder. The text says what came of
// it.
Task<Result<std::string>> leave_password(Env& env, std::string folder, std::string user,
                                         std::string password);

using TellServers = std::function<Task<Result<wire::ChangeReply>>(wire::CommandOutcome)>;
// The name node's side: does nothing if no such file is there. `tell_servers` is awaited before the answer.
Task<void> take_password(Env& env, std::string folder, Proposer* proposer, TellServers tell_servers);
// That of one who follows. Left there, it would undo a later password whenever this one came to lead.
Task<void> refuse_password(Env& env, std::string folder, std::string leader);

}  // namespace understudy
