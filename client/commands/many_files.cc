// PUT and GET of several files: each as by a command of its own, side by side.
#include <map>

#include "client/commands/listing.h"
#include "client/commands/many_names.h"
#include "client/commands/tree.h"
#include "client/files/namesakes.h"

namespace understudy::client {
namespace {

struct GivenFile {
  std::string local, remote;
  uint64_t weight = Tree::kLarge;
  std::string pair{};  // Empty: the store has no such file.
};

class ManyFiles {
 public:
  using Carry = Task<Status> (*)(Shell* shell, GivenFile file, Progress progress);

  ManyFiles(Shell* shell, std::string what, Carry carry) : carry_(carry), tree_(shell, std::move(what)) {}

  Task<Status> run(std::vector<GivenFile> files) {
    for (const GivenFile& file : files) {
      if (tree_.stopped) break;
      co_await tree_.spawn(file.remote, carry_one(file), file.weight);
    }
    co_await tree_.finish();
    if (away_ && !tree_.stopped)
      tree_.stopped = {away_->code, tree_.away.what_is_left_out() + " left; " + away_->message};
    co_return tell_what_is_left(&tree_, "repeat the command");
  }

 private:
  // A pair that is away holds up only its own files.
  Task<Status> carry_one(GivenFile file) {
    co_await tree_.open_files.acquire(1);
    const SemaphoreTurn turn(&tree_.open_files);
    if (tree_.stopped || tree_.away.leaves_out(file.pair)) co_return Status{};
    auto carrying = carry_(tree_.shell, file, [this, told = uint64_t{0}](uint64_t done) mutable {
      if (done > told) tree_.bytes += done - std::exchange(told, done);
      tree_.bar.show(tree_.bytes, tree_.shell->env.clock.now());
    });
    Status done = co_await carrying;
    if (done || file.pair.empty() || !nobody_answered(done.error())) co_return done;
    tree_.away.give_up(file.pair);
    tree_.away.leaves_out(file.pair);
    away_ = std::move(done).error();
    co_return Status{};
  }

  Carry carry_;
  std::optional<Error> away_;  // Why a pair was given up.
  Tree tree_;                  // Last: its tasks use the rest.
};

Task<Status> put_given(Shell* shell, GivenFile file, Progress progress) {
  UploadOptions options{.looks_first = true};
  options.progress = std::move(progress);
  bool changed = false;
  auto putting = put_local_file(shell, file.local, file.remote, options, /*of_tree=*/nullptr, &changed);
  CO_ASSIGN_OR_RETURN(const auto reply, co_await putting);
  shell->out.done(done_line("put", file.remote, reply), version_object(file.remote, reply));
  co_return changed ? changed_meanwhile(file.local) : Status{};
}

Task<Status> get_given(Shell* shell, GivenFile file, Progress progress) {
  DownloadOptions options;
  options.progress = std::move(progress);
  const auto expected = shell->session.expect_at(file.remote, std::move(file.pair));
  co_return co_await get_file(shell, std::move(file.remote), std::move(file.local), std::move(options));
}

using ByName = std::map<std::string, std::string>;

std::unexpected<Error> same_name(std::string_view one, std::string_view other) {
  return fail(Code::kInvalid, printable(one) + " and " + printable(other) + " would become one file");
}

// A path that is given twice counts once.
Result<ByName> by_last_names(const std::vector<std::string>& paths) {
  ByName all;
  for (const std::string& path : paths) {
    const std::string& first = all.emplace(last_name(path), path).first->second;
    if (first != path) return same_name(first, path);
  }
  return all;
}

Result<std::vector<GivenFile>> find_local(Env& env, const std::vector<std::string>& locals,
                                          const std::string& into) {
  ASSIGN_OR_RETURN(const ByName all, by_last_names(locals));
  std::vector<GivenFile> files;
  for (const auto& [name, local] : all) {
    if (local == "-")
      return fail(Code::kInvalid, "standard input has no name to take into a folder; PUT - f");
    ASSIGN_OR_RETURN(const auto source, FileSource::open(env, local));
    ASSIGN_OR_RETURN(std::string remote, resolve_path(into, name));
    files.push_back({local, std::move(remote), Tree::weight(source->info().size_bytes)});
  }
  return files;
}

// Gives the first reason why one is no file of the store, if there is any.
Task<Status> find_pairs(Shell* shell, std::vector<GivenFile>* files) {
  std::vector<std::string> paths;
  for (const GivenFile& file : *files) paths.push_back(file.remote);
  const auto found = co_await look_up_all(&shell->session, &shell->env.executor, paths, /*follow_link=*/true);
  Status all;
  for (size_t i = 0; i < paths.size(); ++i) {
    if (found[i] && found[i]->kind() == wire::KIND_FILE) {
      (*files)[i].pair = found[i]->pair();
    } else if (all) {
      all = found[i] ? fail(Code::kIsFolder, printable(paths[i]) + ": is a folder, which GET -r fetches")
                     : std::unexpected(found[i].error());
    }
  }
  co_return all;
}

// Some disks take two names for one, if they differ only in case.
Status check_each_has_a_place(Env& env, const std::string& local, const ByName& all) {
  ASSIGN_OR_RETURN(const auto folder, folders_of(env).open_folder(join_local(local, ".")));
  std::vector<std::string_view> names;
  for (const auto& [name, path] : all) names.push_back(name);
  const auto twins = Namesakes(env, folder.get(), DiskTraits{}, /*may_try=*/true).without_place(names);
  if (twins.empty()) return {};
  return same_name(all.at(twins.begin()->second), all.at(twins.begin()->first));
}

}  // namespace

Task<Status> put_many(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(const std::string into, shell->path(command.arguments.back()));
  command.arguments.pop_back();
  auto files = find_local(shell->env, command.arguments, into);
  if (!files) co_return refuse_all(files.error());
  CO_RETURN_IF_ERROR(co_await find_folder(shell, into, "PUT only puts"));
  static_cast<void>(co_await find_pairs(shell, &*files));  // They need not be there.
  ManyFiles putting(shell, "PUT " + printable(into), put_given);
  co_return co_await putting.run(*std::move(files));
}

Task<Status> get_many(Shell* shell, Command command) {
  const std::string local = command.arguments.back();
  command.arguments.pop_back();
  for (std::string& path : command.arguments) {
    CO_ASSIGN_OR_RETURN(path, shell->path(path));
  }
  const auto all = by_last_names(command.arguments);
  if (!all) co_return refuse_all(all.error());
  std::vector<GivenFile> files;
  for (const auto& [name, path] : *all) files.push_back({join_local(local, name), path});
  if (const Status found = co_await find_pairs(shell, &files); !found) co_return refuse_all(found.error());
  CO_ASSIGN_OR_RETURN(const bool is_folder, is_local_folder(shell->env, local));
  if (!is_folder || local == "-") {
    co_return refuse_all(
        {Code::kNotFolder,
         printable(local) + ": is no local folder, and this form of GET only fetches into one"});
  }
  if (const Status fit = check_each_has_a_place(shell->env, local, *all); !fit)
    co_return refuse_all(fit.error());
  ManyFiles getting(shell, "GET " + printable(local), get_given);
  co_return co_await getting.run(std::move(files));
}

}  // namespace understudy::client
