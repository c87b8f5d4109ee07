// UNDELETE: one file or removed folder, or with -r all that was deleted below a folder.
#include <fmt/format.h>

#include <map>
#include <set>
#include <span>

#include "client/commands/listing.h"
#include "client/commands/tree.h"
#include "common/base/amounts.h"
#include "common/wire/identity.pb.h"
#include "common/wire/trees.pb.h"

namespace understudy::client {
namespace {

constexpr uint32_t kDeletedListedAtOnce = 1000;
constexpr uint64_t kUndeletedAtOnce = 256;
constexpr size_t kLookedUpAtOnce = 128;
constexpr int kLinksOnTheWayMax = 16;

Task<Result<wire::ChangeReply>> undelete_one(Session* session, std::string path) {
  wire::UndeleteRequest request;
  request.set_path(std::move(path));
  if (session->options().sync) request.set_durability(wire::DURABILITY_SYNC);
  co_return co_await session->change(wire::UNDELETE, request);
}

class TreeReturn {
 public:
  TreeReturn(Shell* shell, const std::string& typed, bool dry_run)
      : shell_(shell), tree_(shell, "UNDELETE -r " + printable(typed)) {
    tree_.dry_run = dry_run;
  }
  // Of what was deleted from `since_us` on. No link leads to `top`.
  Task<Status> run(std::string top, int64_t since_us);

 private:
  struct Entry {
    bool is_folder = false;
    uint64_t files = 0;
    uint64_t bytes = 0;
    int64_t deleted_us = 0;
    std::string only_for;  // Its owner, if the user can by no means bring it back.
    uint64_t id = 0;
  };
  struct Earlier {
    uint64_t count = 0;
    Entry all;
  };
  using Deleted = const std::pair<const std::string, Entry>*;

  Task<Status> until_deletions_ended();
  Task<Status> list(int64_t since_us);
  Task<void> look_ahead(std::span<const Deleted> some);
  Task<void> foresee(std::vector<std::string> paths);
  Task<void> begin_to_bring(std::span<const Deleted> some);
  void add(const wire::DeletedFile& deleted);
  void tell_earlier();
  Status may_bring(const std::string& path, const Entry& entry) const;
  Task<void> make_places(std::set<std::string> folders);
  void note_place(const std::string& folder, const Status& usable);
  std::string came_above(const std::string& path) const;
  Task<Status> bring(std::string path, Entry entry);
  Status stays(const std::string& what, const Entry& entry);
  Status report();

  Shell* shell_;
  wire::WhoAmIReply me_;
  std::string top_;
  std::string removed_above_;               // A removed folder that `top_` may have been in.
  std::map<std::string, Entry> last_;       // What was deleted last under each path.
  std::map<std::string, Earlier> earlier_;  // What was deleted there before, if a folder is among them.
  std::map<std::string, bool> places_{{"/", true}};  // Folders, and whether anything can come back into them.
  std::map<std::string, int64_t> staying_;  // Removed folders that do not come back, and when they went.
  std::set<std::string> came_;              // Those that did.
  std::set<std::string> files_to_come_;     // Of a dry run.
  std::map<std::string, Result<wire::Location>> ahead_;  // What look_ahead() has found.
  uint64_t stay_ = 0;                                    // Files.
  Tree tree_;                                            // Last: its tasks use the rest.
};

// Those of a command that was broken off go on.
Task<Status> TreeReturn::until_deletions_ended() {
  wire::ListDeletedRequest request;
  request.set_all(true);
  request.set_limit(1);
  request.set_deleting_in(top_);
  // One whose pair is away is not to hold up all others.
  const Duration limit = tree_.dry_run
                             ? Duration{}
                             : std::min<Duration>(shell_->session.options().timeout, std::chrono::seconds(5));
  Patience patience(shell_->session.awake(), limit, printable(top_), false);
  do {
    auto asking =
        shell_->session.ask<wire::ListDeletedReply>(wire::LIST_DELETED, request.SerializeAsString());
    CO_ASSIGN_OR_RETURN(const auto reply, co_await asking);
    if (!reply.deleting()) co_return Status{};
  } while (co_await patience.again("files in it are being deleted"));
  shell_->out.urgent_note("note: files in " + printable_whole(top_) +
                          " are still being deleted; UNDELETE -r again when that has ended");
  co_return Status{};
}

Task<Status> TreeReturn::list(int64_t since_us) {
  wire::ListDeletedRequest request;
  request.set_all(true);
  request.set_limit(kDeletedListedAtOnce);
  request.set_around(top_);
  while (true) {
    auto asking =
        shell_->session.ask<wire::ListDeletedReply>(wire::LIST_DELETED, request.SerializeAsString());
    CO_ASSIGN_OR_RETURN(const auto reply, co_await asking);
    for (const auto& one : reply.files()) {  // Newest first.
      if (one.deleted_us() < since_us) co_return Status{};
      request.set_after_us(one.deleted_us());
      request.set_after_id(one.object_id());
      add(one);
    }
    if (!reply.more() || reply.files().empty()) co_return Status{};
  }
}

void TreeReturn::add(const wire::DeletedFile& deleted) {
  const std::string& path = deleted.path();
  const bool is_folder = deleted.kind() == wire::KIND_FOLDER;
  if (is_folder && last_.empty() && removed_above_.empty() && top_.starts_with(path + "/"))
    removed_above_ = path;
  if (path != top_ && !path.starts_with(join_remote(top_, ""))) return;
  const bool may = me_.administrator() || deleted.owner() == me_.user() || deleted.deleted_by() == me_.user();
  const Entry entry{is_folder,
                    is_folder ? deleted.files() : 1,
                    deleted.size_bytes(),
                    deleted.deleted_us(),
                    may ? "" : deleted.owner(),
                    deleted.object_id()};
  const auto [later, fresh] = last_.try_emplace(path, entry);
  if (!fresh && may && !later->second.only_for.empty()) {
    later->second = entry;  // Somebody else's hides nothing.
    return;
  }
  // Programs save a file by deleting it and making it anew.
  if (fresh || !(is_folder || later->second.is_folder)) return;
  Earlier& earlier = earlier_[path];
  ++earlier.count;
  earlier.all.files += entry.files;
  earlier.all.is_folder = earlier.all.is_folder || (is_folder && entry.files > 0);
}

// One line for each path: a folder that a nightly SYNC makes and removes has many.
void TreeReturn::tell_earlier() {
  for (const auto& [path, earlier] : earlier_) {
    const std::string more = earlier.count > 1 ? fmt::format(" (and {} before it)", earlier.count - 1) : "";
    tree_.check(path, stays("an earlier " + printable_whole(path) + more, earlier.all));
  }
}

// Its name is another entry's. Of a file that is as a rule its newer self; of a folder, files are missing.
Status TreeReturn::stays(const std::string& what, const Entry& entry) {
  stay_ += entry.files;
  const std::string why =
      "stays deleted, because the name is taken; MOVE what has it away, and UNDELETE again";
  if (entry.is_folder && entry.files > 0)
    return fail(Code::kExists, fmt::format("{}: with {} in it, {}", what, counted(entry.files, "file"), why));
  shell_->out.urgent_note("note: " + what + " " + why);
  return {};
}

// Before a folder is made for it, which would be this user's.
Status TreeReturn::may_bring(const std::string& path, const Entry& entry) const {
  if (!entry.only_for.empty())
    return fail(Code::kDenied, fmt::format("{}: it was {}'s, who may bring it back", printable_whole(path),
                                           printable(entry.only_for)));
  // What was deleted in a folder before that went is to follow it, and not to go into its namesake.
  for (std::string above = folder_of(path); above != "/"; above = folder_of(above)) {
    if (const auto went = staying_.find(above); went != staying_.end() && went->second >= entry.deleted_us)
      return fail(Code::kExists,
                  printable_whole(path) + ": stays deleted, like its folder " + printable_whole(above));
  }
  return {};
}

void TreeReturn::note_place(const std::string& folder, const Status& usable) {
  tree_.check(folder, usable);
  places_[folder] = usable.has_value();
}

// They are equally deep. Nothing goes through a link, to where others may read it. A folder that was removed
// when it was empty is made anew.
Task<void> TreeReturn::make_places(std::set<std::string> folders) {
  std::erase_if(folders, [this](const std::string& folder) { return places_.contains(folder); });
  if (folders.empty()) co_return;
  std::set<std::string> above;
  for (const std::string& folder : folders) above.insert(folder_of(folder));
  co_await make_places(std::move(above));
  wire::ChangeNamesRequest missing;
  for (const std::string& folder : folders) {
    const auto& there = ahead_.at(folder);
    if (!places_[folder_of(folder)]) {
      places_[folder] = false;
    } else if (there ? there->kind() != wire::KIND_FOLDER : files_to_come_.contains(folder)) {
      note_place(folder,
                 fail(Code::kNotFolder,
                      printable_whole(folder) +
                          ": is no folder any more, so what was deleted in it stays so; MOVE it away"));
    } else if (!there && there.error().code != Code::kNotFound) {
      note_place(folder, std::unexpected(there.error()));
    } else if (there || tree_.dry_run) {
      note_place(folder, {});
    } else {
      wire::CreateFolderRequest* request = missing.add_changes()->mutable_create_folder();
      request->set_path(folder);
      request->set_exist_ok(true);
    }
  }
  if (missing.changes().empty() || tree_.stopped) co_return;
  const auto made = co_await shell_->session.change_names(missing);
  for (size_t i = 0; i < made.size(); ++i) {
    const std::string& folder = missing.changes(static_cast<int>(i)).create_folder().path();
    note_place(folder, made[i] ? Status() : std::unexpected(made[i].error()));
    if (made[i])
      shell_->out.urgent_note("note: " + printable_whole(folder) +
                              " is made anew, as yours and without an access list");
  }
}

// The nearest removed folder that has come back; empty: none.
std::string TreeReturn::came_above(const std::string& path) const {
  for (std::string above = folder_of(path); above != "/"; above = folder_of(above)) {
    if (came_.contains(above)) return above;
  }
  return "";
}

Task<Status> TreeReturn::bring(std::string path, Entry entry) {
  Result<wire::ChangeReply> back;
  if (!tree_.dry_run) {
    back = co_await undelete_one(&shell_->session, path);
  } else if (const auto& there = ahead_.at(path); there && !there->pending()) {
    back = fail(Code::kExists, "");
  }
  if (entry.is_folder && !back) staying_[path] = entry.deleted_us;
  if (entry.is_folder && back) came_.insert(path);
  if (!back && back.error().code == Code::kExists) {
    const std::string older = came_above(path);
    if (older.empty() || last_.at(older).deleted_us >= entry.deleted_us)
      co_return stays(printable_whole(path), entry);
    stay_ += entry.files;
    co_return fail(Code::kExists, fmt::format("{}: stays deleted, and is newer than the one that came back "
                                              "with {}; MOVE that away, and UNDELETE again",
                                              printable_whole(path), printable_whole(older)));
  }
  if (!back) stay_ += entry.files;
  CO_RETURN_IF_ERROR(back);
  if (tree_.dry_run) tree_.would("undelete", path);
  if (tree_.dry_run && !entry.is_folder) files_to_come_.insert(path);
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

// All that make_places() asks of them, and bring() in a dry run.
Task<void> TreeReturn::look_ahead(std::span<const Deleted> some) {
  std::set<std::string> wanted;
  for (const Deleted one : some) {
    if (tree_.dry_run) wanted.insert(one->first);
    std::string above = folder_of(one->first);
    while (!places_.contains(above) && wanted.insert(above).second) above = folder_of(above);
  }
  ahead_.clear();
  for (auto next = wanted.begin(); next != wanted.end();) {
    std::vector<std::string> paths;
    while (next != wanted.end() && paths.size() < kLookedUpAtOnce) paths.push_back(*next++);
    auto found = co_await look_up_all(&shell_->session, &shell_->env.executor, paths, /*follow_link=*/false);
    for (size_t i = 0; i < paths.size(); ++i) {
      if (!found[i] && Tree::ends_all(found[i].error()))
        co_return tree_.check(paths[i], std::unexpected(found[i].error()));
      ahead_.emplace(paths[i], std::move(found[i]));
    }
    if (tree_.dry_run) co_await foresee(std::move(paths));
  }
}

// What would stand at those paths by now, having come back with a folder.
Task<void> TreeReturn::foresee(std::vector<std::string> paths) {
  std::erase_if(paths, [this](const std::string& path) { return came_above(path).empty(); });
  if (paths.empty()) co_return;
  wire::ListDeletedRequest request;
  request.set_all(true);
  request.set_limit(1);
  for (const std::string& path : paths) {
    const std::string folder = came_above(path);
    wire::PathInRemoved* wanted = request.add_look_for();
    wanted->set_folder_id(last_.at(folder).id);
    wanted->set_path(path.substr(folder.size()));
  }
  auto asking = shell_->session.ask<wire::ListDeletedReply>(wire::LIST_DELETED, request.SerializeAsString());
  const auto reply = co_await asking;
  if (!reply) co_return tree_.check(paths.front(), std::unexpected(reply.error()));
  // An older name node tells nothing.
  for (size_t i = 0; i < paths.size() && i < static_cast<size_t>(reply->found_size()); ++i) {
    wire::Location there;
    there.set_kind(reply->found(static_cast<int>(i)));
    if (there.kind() != wire::KIND_NONE) ahead_.at(paths[i]) = std::move(there);
  }
}

// They are equally deep.
Task<void> TreeReturn::begin_to_bring(std::span<const Deleted> some) {
  co_await look_ahead(some);
  if (tree_.stopped) co_return;
  std::set<std::string> folders;
  for (const Deleted one : some) {
    if (may_bring(one->first, one->second)) folders.insert(folder_of(one->first));
  }
  co_await make_places(std::move(folders));
  for (size_t i = 0; i < some.size() && !tree_.stopped; ++i) {
    const auto& [path, entry] = *some[i];
    const Status may = may_bring(path, entry);
    tree_.check(path, may);
    if (!may && entry.is_folder) staying_[path] = entry.deleted_us;
    if (!may || !places_[folder_of(path)]) {
      stay_ += entry.files;
    } else if (tree_.dry_run) {
      tree_.check(path, co_await bring(path, entry));
    } else {
      co_await tree_.spawn(path, bring(path, entry), Tree::kRoom / kUndeletedAtOnce);
    }
  }
}

Status TreeReturn::report() {
  std::string text = fmt::format("{} in {}: {}, {}, {}", tree_.dry_run ? "would bring back" : "brought back",
                                 printable(top_), counted(tree_.files, "file"),
                                 counted(tree_.folders, "folder"), format_size(tree_.bytes));
  if (stay_ > 0 && !tree_.stopped) text += "; still deleted: " + counted(stay_, "file");
  Json object;
  object.text("path", top_)
      .count("files", tree_.files)
      .count("folders", tree_.folders)
      .count("bytes", tree_.bytes);
  object.count("still_deleted", stay_)
      .count("outdated", tree_.outdated)
      .count("failed", tree_.failures.size());
  if (tree_.stopped) {
    shell_->out.note("note: so far " + text);
  } else {
    shell_->out.done(text, object);
  }
  return tree_.tell_failures();
}

Task<Status> TreeReturn::run(std::string top, int64_t since_us) {
  top_ = std::move(top);
  CO_ASSIGN_OR_RETURN(me_, co_await shell_->session.ask<wire::WhoAmIReply>(wire::WHO_AM_I, {}));
  CO_RETURN_IF_ERROR(co_await until_deletions_ended());
  CO_RETURN_IF_ERROR(co_await list(since_us));
  tell_earlier();
  const auto there = co_await shell_->session.look_up(top_, false);
  if (!there && there.error().code != Code::kNotFound) co_return std::unexpected(there.error());
  if (!there && !removed_above_.empty()) {
    const bool is_made_anew = (co_await shell_->session.look_up(removed_above_, false)).has_value();
    co_return fail(Code::kNotFound,
                   fmt::format("{}: {}{} was removed with all that was in it; {}", printable(top_),
                               is_made_anew ? "an earlier " : "", printable(removed_above_),
                               is_made_anew ? "UNDELETE without -r brings this part of it back"
                                            : "UNDELETE -r that folder"));
  }
  if (!removed_above_.empty()) {
    shell_->out.urgent_note("note: what went with an earlier " + printable_whole(removed_above_) +
                            " stays deleted; MOVE the new one away, and UNDELETE -r that folder");
  }
  if (last_.empty()) {
    co_return fail(
        Code::kNotFound,
        fmt::format("{}: nothing that was deleted under that path{} is kept; VIEW -a --deleted lists what is",
                    printable(top_), since_us > 0 ? " in that time" : ""));
  }
  // Level by level: what was deleted before its folder needs that folder.
  std::map<ptrdiff_t, std::vector<Deleted>> by_depth;
  for (const auto& one : last_) by_depth[std::ranges::count(one.first, '/')].push_back(&one);
  for (const auto& [depth, level] : by_depth) {
    for (size_t at = 0; at < level.size() && !tree_.stopped; at += kLookedUpAtOnce)
      co_await begin_to_bring(std::span(level).subspan(at, std::min(kLookedUpAtOnce, level.size() - at)));
    co_await tree_.finish();
  }
  co_return report();
}

// What was deleted is kept under its real path, to which the typed one may lead through links.
Task<Result<std::string>> real_path(Session* session, std::string path, int* links) {
  if (path == "/") co_return path;
  CO_ASSIGN_OR_RETURN(const std::string above, co_await real_path(session, folder_of(path), links));
  path = join_remote(above, std::string(last_name(path)));
  const auto there = co_await session->look_up(path, false);
  if (!there && there.error().code != Code::kNotFound) co_return std::unexpected(there.error());
  if (!there || there->kind() != wire::KIND_LINK) co_return path;
  if (++*links > kLinksOnTheWayMax)
    co_return fail(Code::kInvalid, printable(path) + ": too many links, one may lead back to itself");
  CO_ASSIGN_OR_RETURN(std::string target, resolve_path(above, there->name().link_target()));
  co_return co_await real_path(session, std::move(target), links);
}

Task<Status> undelete_tree(Shell* shell, std::string path, Command command) {
  int64_t since_us = 0;
  if (const auto since = command.value("--since")) {
    CO_ASSIGN_OR_RETURN(const Duration ago, parse_time("--since", *since));
    if (since->back() >= '0' && since->back() <= '9')
      co_return fail(Code::kInvalid, "--since " + printable(*since) + " has no unit; say 10s, 10m, 2h or 1d");
    since_us = shell->env.clock.wall().time_since_epoch().count() -
               std::chrono::duration_cast<std::chrono::microseconds>(ago).count();
  }
  int links = 0;
  CO_ASSIGN_OR_RETURN(std::string top, co_await real_path(&shell->session, path, &links));
  TreeReturn all(shell, path, command.has("--dry-run"));
  co_return co_await all.run(std::move(top), since_us);
}

}  // namespace

Task<Status> run_undelete(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  if (command.has("-r")) co_return co_await undelete_tree(shell, std::move(path), std::move(command));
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
