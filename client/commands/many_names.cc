#include "client/commands/many_names.h"

#include <span>

#include "client/commands/listing.h"
#include "client/commands/name_changes.h"

namespace understudy::client {
namespace {

struct GivenName {
  std::string path;
  bool is_folder = false;
};

template <class T>
std::span<const T> batch_at(const std::vector<T>& all, size_t at) {
  return std::span(all).subspan(at, std::min<size_t>(NameChanges::kAtOnce, all.size() - at));
}

std::unexpected<Error> refuse_all(Error error) {
  if (!error.message.ends_with(kNothingWasChanged)) error.message += "; nothing was changed";
  return std::unexpected(std::move(error));
}

// Each once, in the order in which they were typed.
Task<Result<std::vector<GivenName>>> find_given(Shell* shell, std::vector<std::string> paths,
                                                bool skips_missing) {
  for (std::string& path : paths) {
    CO_ASSIGN_OR_RETURN(path, shell->path(path));
  }
  std::vector<GivenName> names;
  std::set<uint64_t> met;
  for (size_t at = 0; at < paths.size(); at += NameChanges::kAtOnce) {
    const auto some = batch_at(paths, at);
    auto looking =
        look_up_all(&shell->session, &shell->env.executor, {some.begin(), some.end()}, /*follow_link=*/false);
    const auto found = co_await looking;
    for (size_t i = 0; i < some.size(); ++i) {
      if (!found[i] && skips_missing && found[i].error().code == Code::kNotFound) continue;
      if (!found[i]) co_return refuse_all(found[i].error());
      if (met.insert(found[i]->file_id()).second)
        names.push_back({some[i], found[i]->kind() == wire::KIND_FOLDER});
    }
  }
  co_return names;
}

// Moves them `into` a folder; without one deletes them.
Task<Status> change_given(Shell* shell, std::vector<GivenName> names, std::optional<std::string> into,
                          bool skips_missing) {
  Tree tree(shell, "");
  for (size_t at = 0; at < names.size() && !tree.stopped; at += NameChanges::kAtOnce) {
    const auto some = batch_at(names, at);
    wire::ChangeNamesRequest request;
    for (const GivenName& name : some) {
      NameChanges::Change* change = request.add_changes();
      if (into) {
        change->mutable_move()->set_from(name.path);
        change->mutable_move()->set_to(*into);
      } else {
        change->mutable_remove()->set_path(name.path);
      }
    }
    const auto done = co_await shell->session.change_names(std::move(request));
    for (size_t i = 0; i < some.size(); ++i) {
      const std::string& path = some[i].path;
      if (done[i] && into) {
        tell_moved(shell, path, join_remote(*into, std::string(last_name(path))), done[i]->text());
      } else if (done[i]) {
        tell_deleted(shell, path);
      } else if (!skips_missing || done[i].error().code != Code::kNotFound) {
        tree.check(path, std::unexpected(done[i].error()));
      }
    }
  }
  if (tree.stopped) {
    std::string& why = tree.stopped->message;
    for (const std::string_view of_one : {kNothingWasChanged, kMayYetHappen, kNotAsListed}) {
      if (why.ends_with(of_one)) why.resize(why.size() - of_one.size());
    }
    why += "; some names may be done: repeat the command with --skip-missing";
  }
  co_return tree.tell_failures();
}

}  // namespace

void tell_deleted(Shell* shell, const std::string& path) {
  shell->out.done("deleted " + printable(path), Json().text("path", path));
}

void tell_moved(Shell* shell, const std::string& from, const std::string& to, const std::string& note) {
  shell->out.done("moved " + printable(from) + " to " + printable(to) + (note.empty() ? "" : "; " + note),
                  Json().text("from", from).text("to", to));
}

Task<Status> delete_many(Shell* shell, Command command) {
  const bool skips = command.has("--skip-missing");
  CO_ASSIGN_OR_RETURN(auto names, co_await find_given(shell, std::move(command.arguments), skips));
  if (const auto folder = std::ranges::find_if(names, &GivenName::is_folder); folder != names.end())
    co_return refuse_all(
        {Code::kIsFolder, printable(folder->path) + ": is a folder, which DELETEFOLDER removes"});
  co_return co_await change_given(shell, std::move(names), std::nullopt, skips);
}

Task<Status> move_many(Shell* shell, Command command) {
  const bool skips = command.has("--skip-missing");
  CO_ASSIGN_OR_RETURN(const std::string into, shell->path(command.arguments.back()));
  command.arguments.pop_back();
  // If that folder goes meanwhile, no file is to get its name.
  Session::InTree guard(&shell->session, into);
  const auto target = co_await shell->session.look_up(into, /*follow_link=*/true);
  if (!target && target.error().code != Code::kNotFound) co_return refuse_all(target.error());
  if (!target || target->kind() != wire::KIND_FOLDER) {
    co_return refuse_all({target ? Code::kNotFolder : Code::kNotFound,
                          printable(into) + ": is no folder, and this form of MOVE only moves into one"});
  }
  guard.set_id(target->file_id());
  CO_ASSIGN_OR_RETURN(auto names, co_await find_given(shell, std::move(command.arguments), skips));
  co_return co_await change_given(shell, std::move(names), into, skips);
}

}  // namespace understudy::client
