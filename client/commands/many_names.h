// Commands of several names. DELETE and MOVE make one call for some hundred of them.
#pragma once

#include "client/commands/commands.h"

namespace understudy::client {

// All are looked up first, and nothing changes unless each is there: words of a name that lacks its quotes
// are not to be taken for files. From then on one name's trouble ends nothing.
Task<Status> delete_many(Shell* shell, Command command);
Task<Status> move_many(Shell* shell, Command command);
// many_files.cc
Task<Status> put_many(Shell* shell, Command command);
Task<Status> get_many(Shell* shell, Command command);

std::unexpected<Error> refuse_all(Error error);
// The id of the folder that the last argument names.
Task<Result<uint64_t>> find_folder(Shell* shell, std::string path, std::string what_is_done);
// The last word. `advice`: for a command that was broken off.
struct Tree;
Status tell_what_is_left(Tree* tree, std::string_view advice);

// What the command says of each name. `to` counts where the reply has no path.
void tell_deleted(Shell* shell, const std::string& path);
void tell_moved(Shell* shell, const std::string& from, std::string to, const wire::ChangeReply& reply);

}  // namespace understudy::client
