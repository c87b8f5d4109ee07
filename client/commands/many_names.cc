#include "client/commands/many_names.h"

#include <map>
#include <set>
#include <span>

#include "client/commands/listing.h"
#include "client/commands/name_changes.h"

namespace understudy::client {
namespace {

constexpr std::string_view kRepeatSkipping = "repeat the command with --skip-missing";

struct GivenName {
  std::string path;
  uint64_t id = 0, folder = 0;
  wire::NodeKind kind{};
  std::string pair;  // Of a file.
};

template <class T>
std::span<const T> batch_at(const std::vector<T>& all, size_t at) {
  return std::span(all).subspan(at, std::min<size_t>(NameChanges::kAtOnce, all.size() - at));
}

bool is_missing(const Error& error) {
  return error.code == Code::kNotFound || error.code == Code::kNotFolder;
}

// Each once. Links come last, the deepest first, since the paths of others may lead through them.
Task<Result<std::vector<GivenName>>> find_given(Shell* shell, Command command, bool skips_missing) {
  std::vector<std::string> paths = std::move(command.arguments);
  for (std::string& path : paths) {
    CO_ASSIGN_OR_RETURN(path, shell->path(path));
  }
  std::set<std::string> may_be_comments;
  for (const std::string& word : command.may_be_comments) {
    if (shell->mode != Shell::Mode::kOneShot) may_be_comments.insert(shell->path(word).value_or(""));
  }
  std::vector<GivenName> names, links;
  std::set<uint64_t> met;
  for (size_t at = 0; at < paths.size(); at += NameChanges::kAtOnce) {
    const auto some = batch_at(paths, at);
    auto looking =
        look_up_all(&shell->session, &shell->env.executor, {some.begin(), some.end()}, /*follow_link=*/false);
    const auto found = co_await looking;
    for (size_t i = 0; i < some.size(); ++i) {
      const auto& one = found[i];
      if (!one && is_missing(one.error()) && may_be_comments.contains(some[i])) {
        co_return refuse_all({Code::kNotFound, printable(last_name(some[i])) +
                                                   ": no such name, and a comment needs a line of its own"});
      }
      if (!one && skips_missing && is_missing(one.error())) continue;
      if (!one) co_return refuse_all(one.error());
      if (!met.insert(one->file_id()).second) continue;
      (one->kind() == wire::KIND_LINK ? links : names)
          .push_back({some[i], one->file_id(), one->name().folder_id(), one->kind(), one->pair()});
    }
  }
  std::ranges::sort(links, std::greater(),
                    [](const GivenName& link) { return std::ranges::count(link.path, '/'); });
  std::ranges::move(links, std::back_inserter(names));
  co_return names;
}

Task<void> delete_given(Tree* tree, std::vector<GivenName> names, bool skips_missing) {
  for (size_t at = 0; at < names.size() && !tree->stopped; at += NameChanges::kAtOnce) {
    const auto some = batch_at(names, at);
    wire::ChangeNamesRequest request;
    for (const GivenName& name : some) request.add_changes()->mutable_remove()->set_path(name.path);
    const auto done = co_await tree->shell->session.change_names(std::move(request));
    for (size_t i = 0; i < some.size(); ++i) {
      if (done[i]) {
        tell_deleted(tree->shell, some[i].path);
      } else if (!skips_missing || !is_missing(done[i].error())) {
        tree->check(some[i].path, std::unexpected(done[i].error()));
      }
    }
  }
}

// A pair that is away holds up only its own files.
Task<void> delete_of_pair(Tree* all, std::vector<GivenName> files, bool skips_missing) {
  const std::string pair = files.front().pair;
  Tree own(all->shell, "");
  co_await delete_given(&own, std::move(files), skips_missing);
  std::ranges::move(own.failures, std::back_inserter(all->failures));
  if (own.stopped && !all->stopped)
    all->stopped = {own.stopped->code, "files of pair " + pair + " are left; " + own.stopped->message};
}

Task<void> move_given(Tree* tree, std::vector<GivenName> names, std::string into) {
  for (size_t at = 0; at < names.size() && !tree->stopped; at += NameChanges::kAtOnce) {
    const auto some = batch_at(names, at);
    wire::ChangeNamesRequest request;
    for (const GivenName& name : some) {
      wire::MoveRequest* move = request.add_changes()->mutable_move();
      move->set_from(name.path);
      move->set_to(into);
      move->set_only_into(true);
    }
    const auto done = co_await tree->shell->session.change_names(std::move(request));
    for (size_t i = 0; i < some.size(); ++i) {
      const std::string& path = some[i].path;
      if (done[i]) {
        tell_moved(tree->shell, path, join_remote(into, std::string(last_name(path))), *done[i]);
      } else if (done[i].error().code == Code::kNotFolder) {
        tree->stopped = done[i].error();
      } else {
        tree->check(path, std::unexpected(done[i].error()));
      }
    }
  }
}

}  // namespace

std::unexpected<Error> refuse_all(Error error) {
  if (!error.message.ends_with(kNothingWasChanged)) error.message += "; nothing was changed";
  return std::unexpected(std::move(error));
}

Task<Result<uint64_t>> find_folder(Shell* shell, std::string path, std::string what_is_done) {
  const auto found = co_await shell->session.look_up(path, /*follow_link=*/true);
  if (!found && !is_missing(found.error())) co_return refuse_all(found.error());
  if (found && found->kind() == wire::KIND_FOLDER) co_return found->file_id();
  co_return refuse_all(
      {found ? Code::kNotFolder : found.error().code,
       fmt::format("{}: is no folder, and this form of {} into one", printable(path), what_is_done)});
}

Status tell_what_is_left(Tree* tree, std::string_view advice) {
  if (tree->stopped) {
    std::string& why = tree->stopped->message;
    for (const std::string_view of_one : {kNothingWasChanged, kMayYetHappen}) {
      if (why.ends_with(of_one)) why.resize(why.size() - of_one.size());
    }
    why += fmt::format("; some names may be done: {}", advice);
  }
  return tree->tell_failures();
}

void tell_deleted(Shell* shell, const std::string& path) {
  shell->out.done("deleted " + printable_whole(path), Json().text("path", path));
}

void tell_moved(Shell* shell, const std::string& from, std::string to, const wire::ChangeReply& reply) {
  if (!reply.path().empty()) to = reply.path();
  shell->out.done("moved " + printable_whole(from) + " to " + printable_whole(to) +
                      (reply.text().empty() ? "" : "; " + reply.text()),
                  Json().text("from", from).text("to", to));
}

Task<Status> delete_many(Shell* shell, Command command) {
  const bool skips = command.has("--skip-missing");
  CO_ASSIGN_OR_RETURN(auto names, co_await find_given(shell, std::move(command), skips));
  std::map<std::string, std::vector<GivenName>> of_pairs;
  std::vector<GivenName> links;
  for (GivenName& name : names) {
    if (name.kind == wire::KIND_FOLDER)
      co_return refuse_all(
          {Code::kIsFolder, printable(name.path) + ": is a folder, which DELETEFOLDER removes"});
    auto& its_like = name.kind == wire::KIND_LINK ? links : of_pairs[name.pair];
    its_like.push_back(std::move(name));
  }
  Tree tree(shell, "");
  for (auto& [pair, files] : of_pairs) tree.tasks.spawn(delete_of_pair(&tree, std::move(files), skips));
  co_await tree.finish();
  co_await delete_given(&tree, std::move(links), skips);
  co_return tell_what_is_left(&tree, kRepeatSkipping);
}

Task<Status> move_many(Shell* shell, Command command) {
  const bool skips = command.has("--skip-missing");
  CO_ASSIGN_OR_RETURN(const std::string into, shell->path(command.arguments.back()));
  command.arguments.pop_back();
  CO_ASSIGN_OR_RETURN(const uint64_t target, co_await find_folder(shell, into, "MOVE only moves"));
  CO_ASSIGN_OR_RETURN(auto names, co_await find_given(shell, std::move(command), skips));
  std::set<uint64_t> given;
  for (const GivenName& name : names) given.insert(name.id);
  if (given.contains(target) || std::ranges::find(names, into, &GivenName::path) != names.end())
    co_return refuse_all({Code::kInvalid, printable(into) + ": a folder cannot be moved into itself"});
  // Those go with their folders.
  std::erase_if(names, [&given](const GivenName& name) { return given.contains(name.folder); });
  Tree tree(shell, "");
  co_await move_given(&tree, std::move(names), into);
  co_return tell_what_is_left(&tree, kRepeatSkipping);
}

}  // namespace understudy::client
