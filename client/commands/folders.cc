// CREATEFOLDER, DELETEFOLDER, MOVE, VIEWFOLDER, VIEW, SEARCH, CD, PWD.
#include <fmt/format.h>

#include <functional>
#include <set>

#include "client/commands/away_pairs.h"
#include "client/commands/commands.h"
#include "client/commands/many_names.h"
#include "client/session/half_away.h"
#include "common/env/sync.h"

namespace understudy::client {
namespace {

constexpr uint32_t kRemovedAtOnce = 1000;
constexpr size_t kStatsAtOnce = 16;

Json entry_object(const wire::Entry& entry, std::string_view name_field) {
  Json object;
  object.text(name_field, entry.name()).text("kind", kind_name(entry.kind())).text("owner", entry.owner());
  object.time("created", entry.created_us()).time("modified", attributes_of(entry).modified);
  if (entry.kind() == wire::KIND_FILE) {
    object.count("size_bytes", entry.size_bytes()).text("version", version_text(entry.announced()));
  }
  if (entry.kind() == wire::KIND_LINK) object.text("target", entry.link_target());
  return object;
}

std::string entry_line(const wire::Entry& entry) {
  std::string line = printable_whole(entry.name());
  if (entry.kind() == wire::KIND_FOLDER) line += "/";
  if (entry.kind() == wire::KIND_LINK) line += " -> " + printable_whole(entry.link_target());
  return line;
}

void show(Shell* shell, const wire::Entry& entry, std::string_view name_field) {
  if (shell->out.json()) {
    shell->out.object(entry_object(entry, name_field));
  } else {
    shell->out.line(entry_line(entry));
  }
}

// An entry, and what its server has said of it.
struct Listed {
  explicit Listed(wire::Entry listed) : entry(std::move(listed)) {
    if (entry.has_stat()) stat.emplace(entry.stat());
  }
  // The name node knows no version of it, and neither does its server: it is no file yet.
  bool is_unborn() const { return entry.pending() && stat && !*stat && stat->error().code == Code::kNotFound; }
  wire::Entry entry;
  std::optional<Result<wire::StatReply>> stat;
};

// Asks the servers about the files of a listing. A pair is waited for once, and not at all if it is known to be down.
class StatAsker {
 public:
  enum class Of : bool { kPending, kAllWithWords };
  // `folder`: of names that are no whole paths.
  StatAsker(Shell* shell, Of of, const std::string& folder)
      : session_(&shell->session), env_(shell->env), of_(of), before_(folder.empty() || folder == "/" ? folder : folder + "/") {}

  // Without what is no file yet.
  Task<std::vector<Listed>> ask(const wire::EntriesReply* outliving) {
    std::vector<Listed> page(outliving->entries().begin(), outliving->entries().end());
    Semaphore slots(env_.executor, kStatsAtOnce);
    TaskGroup tasks(env_.executor);
    for (Listed& listed : page) {
      const bool wanted = listed.entry.kind() == wire::KIND_FILE && (listed.entry.pending() || of_ == Of::kAllWithWords);
      // For VIEW -l the name node has asked about most of them already, all at once.
      if (!wanted || listed.stat || listed.entry.unreadable()) continue;
      auto slot = slots.acquire(1);
      co_await slot;
      tasks.spawn(ask_one(&listed, &slots));
    }
    auto ended = tasks.join();
    co_await ended;
    std::erase_if(page, std::mem_fn(&Listed::is_unborn));
    co_return page;
  }
  // As AwayPairs::what_is_left_out().
  std::string unanswered() const { return untold_.what_is_left_out(); }

 private:
  Task<void> ask_one(Listed* listed, Semaphore* slots) {
    const SemaphoreTurn turn(slots);
    const std::string& pair = listed->entry.pair();
    if (!listed->entry.pair_is_down() && !silent_.contains(pair)) {
      listed->stat.emplace(co_await session_->stat(before_ + listed->entry.name(), of_ == Of::kAllWithWords));
      if (*listed->stat || listed->stat->error().code != Code::kUnavailable || pair.empty()) co_return;
      if (nobody_answered(listed->stat->error())) silent_.insert(pair);
    }
    untold_.give_up(pair);
    untold_.leaves_out(pair);
  }

  Session* session_;
  Env& env_;
  Of of_;
  std::string before_;
  std::set<std::string> silent_;
  AwayPairs untold_;
};

// The folder that the command is limited to by that argument; empty: none.
Result<std::string> folder_given(Shell* shell, const Command& command, size_t argument) {
  if (argument >= command.arguments.size()) return "";
  ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[argument]));
  return path == "/" ? "" : path;
}

std::string in_folder(const std::string& given) { return given.empty() ? "" : " in " + printable(given); }

template <class Request>
Task<Result<wire::EntriesReply>> next_page(Shell* shell, wire::MessageType type, Request request) {
  CO_ASSIGN_OR_RETURN(auto page, co_await shell->session.ask<wire::EntriesReply>(type, request.SerializeAsString()));
  if constexpr (requires { request.within(); }) {
    if (!request.within().empty() && page.within().empty())
      co_return fail(Code::kInvalid, "the name node is too old to look into one folder only; upgrade it, or leave the folder out");
  }
  co_return page;
}

// Every page of a question; `Request` has after and limit. nothing: what is said when there is nothing.
template <class Request>
Task<Status> show_pages(Shell* shell, wire::MessageType type, Request request, std::string_view name_field,
                        std::string folder, std::string nothing) {
  request.set_limit(kRemovedAtOnce);
  bool any = false;
  StatAsker asker(shell, StatAsker::Of::kPending, folder);
  for (bool more = true; more;) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await next_page(shell, type, request));
    auto asking = asker.ask(&page);
    std::vector<Listed> all = co_await asking;
    for (auto& [entry, stat] : all) {
      if (stat && *stat) {
        entry.set_size_bytes((*stat)->size_bytes());
        *entry.mutable_announced() = (*stat)->version();
      }
      show(shell, entry, name_field);
    }
    any = any || !all.empty();
    more = page.more() && shell->out.flush();
    request.set_after(page.next_after());
  }
  if (const std::string what = asker.unanswered(); !what.empty())
    shell->out.note("note: " + what + " may never have been written, and no server can tell now; see STATUS");
  if (!any && !shell->out.json()) shell->out.note(nothing);
  co_return Status{};
}

std::string long_line(std::string_view words, std::string_view characters, std::string_view accessed,
                      std::string_view owner, std::string_view path) {
  return fmt::format("{:>9} {:>11}  {:<19}  {:<8}  {}", words, characters, accessed, owner, path);
}

void show_long(Shell* shell, const Listed& file) {
  const wire::StatReply* stat = file.stat && file.stat->has_value() ? &**file.stat : nullptr;
  if (shell->out.json()) {
    // The name node may not have heard yet of the version that was counted.
    wire::Entry entry = file.entry;
    if (stat && from_wire(stat->version()) >= from_wire(entry.announced())) {
      entry.set_size_bytes(stat->size_bytes());
      *entry.mutable_announced() = stat->version();
      put_attributes(entry, attributes_of(*stat));
    }
    Json object = entry_object(entry, "path");
    if (stat) {
      object.count("words", stat->words()).count("characters", stat->characters());
      object.time("accessed", stat->accessed_us()).text("accessed_by", stat->accessed_by());
    }
    shell->out.object(object);
  } else {
    shell->out.line(long_line(stat ? std::to_string(stat->words()) : "?",
                              stat ? std::to_string(stat->characters()) : "?",
                              stat ? format_time(stat->accessed_us()) : "?", file.entry.owner(),
                              entry_line(file.entry)));
  }
}

}  // namespace

Task<Status> run_create_folder(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  wire::CreateFolderRequest request;
  request.set_path(path);
  request.set_parents(command.has("-p"));
  request.set_exist_ok(command.has("-p"));
  auto creating = shell->session.change(wire::CREATE_FOLDER, request);
  if (auto made = co_await creating; !made) {
    if (made.error().code != Code::kExists || !command.has("-p")) co_return std::unexpected(std::move(made).error());
    // A link to a folder will do.
    const auto there = co_await shell->session.look_up(path, true);
    if (!there || there->kind() != wire::KIND_FOLDER) co_return std::unexpected(std::move(made).error());
  }
  shell->out.done("created folder " + printable(path), Json().text("path", path));
  co_return Status{};
}

Task<Status> run_delete_folder(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  wire::RemoveRequest request;
  request.set_path(path);
  request.set_folder(true);
  request.set_recursive(command.has("-r"));
  auto removing = shell->session.change(wire::REMOVE, request);
  CO_RETURN_IF_ERROR(co_await removing);
  shell->out.done("deleted folder " + printable(path), Json().text("path", path));
  co_return Status{};
}

Task<Status> run_move(Shell* shell, Command command) {
  if (command.arguments.size() > 2 || command.has("--skip-missing")) co_return co_await move_many(shell, std::move(command));
  CO_ASSIGN_OR_RETURN(std::string from, shell->path(command.arguments[0]));
  CO_ASSIGN_OR_RETURN(std::string to, shell->path(command.arguments[1]));
  if (const auto meant = co_await check_folder_if_meant(shell, command.arguments[1]); !meant && meant.error().code != Code::kNotFolder) {
    if (meant.error().code != Code::kNotFound) co_return std::unexpected(meant.error());
    // A folder's new name may end in a slash.
    CO_ASSIGN_OR_RETURN(const wire::Location moved, co_await shell->session.look_up(from, false));
    if (moved.kind() != wire::KIND_FOLDER) co_return std::unexpected(meant.error());
  }
  wire::MoveRequest request;
  request.set_from(from);
  request.set_to(to);
  auto moving = shell->session.change(wire::MOVE, request);
  CO_ASSIGN_OR_RETURN(auto reply, co_await moving);
  tell_moved(shell, from, std::move(to), reply);
  co_return Status{};
}

Task<Status> run_view_folder(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments.empty() ? "." : command.arguments[0]));
  wire::ListFolderRequest request;
  request.set_path(path);
  auto showing = show_pages(shell, wire::LIST_FOLDER, request, "name", path, printable(path) + " is empty");
  co_return co_await showing;
}

Task<Status> run_view(Shell* shell, Command command) {
  if (command.has("--deleted")) {
    if (command.has("-l")) co_return fail(Code::kInvalid, "VIEW -l is of files that are there; leave -l or --deleted out");
    auto viewing = view_deleted(shell, command.has("-a"));
    co_return co_await viewing;
  }
  wire::ViewRequest request;
  request.set_all(command.has("-a"));
  CO_ASSIGN_OR_RETURN(*request.mutable_within(), folder_given(shell, command, 0));
  request.set_limit(kRemovedAtOnce);
  if (!command.has("-l")) {
    const std::string in = in_folder(request.within());
    auto showing = show_pages(shell, wire::VIEW, request, "path", "", request.all() ? "there are no files" + in : "you have no files" + in + "; VIEW -a shows everybody's");
    co_return co_await showing;
  }
  request.set_with_stat(true);
  StatAsker asker(shell, StatAsker::Of::kAllWithWords, "");
  for (bool more = true; more;) {
    CO_ASSIGN_OR_RETURN(auto page, co_await next_page(shell, wire::VIEW, request));
    if (!shell->out.json() && request.after().empty()) shell->out.line(long_line("words", "characters", "last access", "owner", "path"));
    more = page.more();
    request.set_after(page.next_after());
    auto asking = asker.ask(&page);
    const std::vector<Listed> files = co_await asking;
    for (const Listed& file : files) show_long(shell, file);
    if (!shell->out.flush()) break;
  }
  if (const std::string what = asker.unanswered(); !what.empty())
    shell->out.note("note: of " + what + " no server told the words and the last access; see STATUS");
  co_return Status{};
}

Task<Status> run_search(Shell* shell, Command command) {
  wire::SearchRequest request;
  request.set_text(command.arguments[0]);
  CO_ASSIGN_OR_RETURN(*request.mutable_within(), folder_given(shell, command, 1));
  auto showing = show_pages(shell, wire::SEARCH, request, "path", "", "no name" + in_folder(request.within()) + " fits " + printable(request.text()));
  co_return co_await showing;
}

Task<Status> run_cd(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments.empty() ? "/" : command.arguments[0]));
  wire::ListFolderRequest request;
  request.set_path(path);
  request.set_limit(1);
  // The name node says NOT_FOUND and NOT_FOLDER.
  auto asking = shell->session.ask<wire::EntriesReply>(wire::LIST_FOLDER, request.SerializeAsString());
  CO_RETURN_IF_ERROR(co_await asking);
  shell->folder = path;
  co_return Status{};
}

Task<Status> run_pwd(Shell* shell, Command command) {
  if (shell->out.json()) {
    shell->out.object(Json().text("path", shell->folder));
  } else {
    shell->out.line(printable_whole(shell->folder));
  }
  co_return Status{};
}

}  // namespace understudy::client
