// UNDELETE: one file or removed folder, or with -r all that was deleted below a folder.
#include <fmt/format.h>

#include <map>

#include "client/commands/tree.h"
#include "common/base/amounts.h"

namespace understudy::client {
namespace {

constexpr uint32_t kDeletedListedAtOnce = 1000;
constexpr int kLinksOnTheWayMax = 16;

Task<Result<wire::ChangeReply>> undelete_one(Session* session, std::string path) {
  wire::UndeleteRequest request;
  request.set_path(std::move(path));
  if (session->options().sync) request.set_durability(wire::DURABILITY_SYNC);
  co_return co_await session->change(wire::UNDELETE, request);
}

class TreeReturn {
 public:
  TreeReturn(Shell* shell, std::string top, bool dry_run)
      : shell_(shell), top_(std::move(top)), tree_(shell, "UNDELETE -r " + printable(top_)) {
    tree_.dry_run = dry_run;
  }
  // Of what was deleted from `since_us` on.
  Task<Status> run(int64_t since_us);

 private:
  struct Entry {
    bool is_folder = false;
    uint64_t files = 0;
    uint64_t bytes = 0;
  };
  Task<Status> list(int64_t since_us);
  Task<Status> bring(std::string path, Entry entry);
  Status report();

  Shell* shell_;
  const std::string top_;
  std::map<std::string, Entry> last_;  // Deleted under each path; a folder stands before what is below it.
  uint64_t taken_ = 0;
  Tree tree_;  // Last: its tasks use the rest.
};

Task<Status> TreeReturn::list(int64_t since_us) {
  const std::string below = join_remote(top_, "");
  wire::ListDeletedRequest request;
  request.set_all(true);
  request.set_limit(kDeletedListedAtOnce);
  while (true) {
    auto asking =
        shell_->session.ask<wire::ListDeletedReply>(wire::LIST_DELETED, request.SerializeAsString());
    CO_ASSIGN_OR_RETURN(const auto reply, co_await asking);
    for (const auto& one : reply.files()) {  // Newest first.
      if (one.deleted_us() < since_us) co_return Status{};
      request.set_after_us(one.deleted_us());
      request.set_after_id(one.object_id());
      const bool is_folder = one.kind() == wire::KIND_FOLDER;
      if (one.path() == top_ || one.path().starts_with(below))
        last_.try_emplace(one.path(), is_folder, is_folder ? one.files() : 1, one.size_bytes());
    }
    if (!reply.more() || reply.files().empty()) co_return Status{};
  }
}

Task<Status> TreeReturn::bring(std::string path, Entry entry) {
  Result<wire::ChangeReply> back;
  if (!tree_.dry_run) {
    back = co_await undelete_one(&shell_->session, path);
  } else if (const auto there = co_await shell_->session.look_up(path, false); there && !there->pending()) {
    back = fail(Code::kExists, "");
  }
  if (!back && back.error().code == Code::kExists) {
    shell_->out.note("note: " + printable_whole(path) + " stays deleted: the name is taken");
    ++taken_;
    co_return Status{};
  }
  CO_RETURN_IF_ERROR(back);
  if (tree_.dry_run) tree_.would("undelete", path);
  if (!back->text().empty()) {
    shell_->out.urgent_note("note: " + printable_whole(path) + ": " + back->text());
    ++tree_.outdated;
  }
  tree_.folders += entry.is_folder;
  tree_.files += entry.files;
  tree_.bytes += entry.bytes;
  tree_.bar.show(tree_.bytes, shell_->env.clock.now());
  co_return Status{};
}

Status TreeReturn::report() {
  std::string text = fmt::format("{} {}: {}, {}", tree_.dry_run ? "would bring back in" : "brought back in",
                                 printable(top_), counted(tree_.files, "file"), format_size(tree_.bytes));
  if (tree_.folders > 0) text += ", with " + counted(tree_.folders, "removed folder");
  if (taken_ > 0) text += fmt::format("; {} taken", counted(taken_, "name"));
  Json object;
  object.text("path", top_)
      .count("files", tree_.files)
      .count("folders", tree_.folders)
      .count("bytes", tree_.bytes);
  object.count("taken", taken_).count("outdated", tree_.outdated).count("failed", tree_.failures.size());
  if (!tree_.stopped) shell_->out.done(text, object);
  return tree_.tell_failures();
}

Task<Status> TreeReturn::run(int64_t since_us) {
  CO_RETURN_IF_ERROR(co_await list(since_us));
  if (last_.empty()) {
    co_return fail(Code::kNotFound,
                   fmt::format("{}: nothing that was deleted there{} is kept; VIEW --deleted lists what is",
                               printable(top_), since_us > 0 ? " in that time" : ""));
  }
  // Level by level: what was deleted before its folder needs that folder.
  std::multimap<ptrdiff_t, const std::pair<const std::string, Entry>*> by_depth;
  for (const auto& one : last_) by_depth.emplace(std::ranges::count(one.first, '/'), &one);
  for (auto at = by_depth.begin(); at != by_depth.end() && !tree_.stopped; ++at) {
    if (at != by_depth.begin() && std::prev(at)->first != at->first) co_await tree_.finish();
    const auto& [path, entry] = *at->second;
    co_await tree_.spawn(path, bring(path, entry), tree_.dry_run ? Tree::kRoom : Tree::kSmall);
  }
  co_await tree_.finish();
  co_return report();
}

// What was deleted is kept under its real path, to which the typed one may lead through links.
Task<Result<std::string>> real_path(Session* session, std::string path, int* links) {
  if (path == "/") co_return path;
  CO_ASSIGN_OR_RETURN(const std::string above, co_await real_path(session, folder_of(path), links));
  path = join_remote(above, std::string(last_name(path)));
  const auto there = co_await session->look_up(path, false);
  if (!there && there.error().code != Code::kNotFound) co_return std::unexpected(there.error());
  if (!there || there->kind() == wire::KIND_FOLDER) co_return path;
  if (there->kind() != wire::KIND_LINK)
    co_return fail(Code::kNotFolder, printable(path) + " is no folder; use UNDELETE without -r");
  if (++*links > kLinksOnTheWayMax)
    co_return fail(Code::kInvalid, printable(path) + ": too many links, one may lead back to itself");
  CO_ASSIGN_OR_RETURN(std::string target, resolve_path(above, there->name().link_target()));
  co_return co_await real_path(session, std::move(target), links);
}

}  // namespace

Task<Status> run_undelete(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  if (command.has("-r")) {
    int64_t since_us = 0;
    if (const auto since = command.value("--since")) {
      CO_ASSIGN_OR_RETURN(const Duration ago, parse_time("--since", *since));
      since_us = shell->env.clock.wall().time_since_epoch().count() -
                 std::chrono::duration_cast<std::chrono::microseconds>(ago).count();
    }
    int links = 0;
    CO_ASSIGN_OR_RETURN(std::string top, co_await real_path(&shell->session, std::move(path), &links));
    TreeReturn all(shell, std::move(top), command.has("--dry-run"));
    co_return co_await all.run(since_us);
  }
  if (!command.options.empty())
    co_return fail(Code::kInvalid,
                   command.options[0].first + " is for all that was deleted in a folder; use it with -r");
  CO_ASSIGN_OR_RETURN(const wire::ChangeReply reply, co_await undelete_one(&shell->session, path));
  std::string line = "brought " + printable(path) + " back";
  if (reply.durability() == "sync" && !reply.second_holder().empty())
    line += ", also on " + reply.second_holder();
  if (!reply.text().empty()) line += "; " + reply.text();
  shell->out.done(line, Json()
                            .text("path", path)
                            .text("version", version_text(reply.version()))
                            .text("durability", reply.durability())
                            .text("second_holder", reply.second_holder())
                            .text("note", reply.text()));
  co_return Status{};
}

}  // namespace understudy::client
