// DELETE and MOVE of several names: one call for some hundred of them.
#pragma once

#include "client/commands/commands.h"

namespace understudy::client {

// All are looked up first, and nothing changes unless each is there: words of a name that lacks its quotes
// are not to be taken for files. From then on one name's trouble ends nothing.
Task<Status> delete_many(Shell* shell, Command command);
Task<Status> move_many(Shell* shell, Command command);

// What the command says of each name. `to` counts where the reply has no path.
void tell_deleted(Shell* shell, const std::string& path);
void tell_moved(Shell* shell, const std::string& from, std::string to, const wire::ChangeReply& reply);

}  // namespace understudy::client
