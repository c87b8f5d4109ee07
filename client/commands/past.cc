// HISTORY, UNDO, checkpoints: the past of a file.
#include <fmt/format.h>

#include <algorithm>

#include "client/commands/commands.h"

namespace understudy::client {
namespace {

std::string_view change_name(wire::ChangeKind kind) {
  switch (kind) {
    case wire::CHANGE_CREATE: return "create";
    case wire::CHANGE_PUT: return "put";
    case wire::CHANGE_APPEND: return "append";
    case wire::CHANGE_EDIT: return "write";
    case wire::CHANGE_DELETE: return "delete";
    case wire::CHANGE_UNDO: return "undo";
    case wire::CHANGE_REVERT: return "revert";
    case wire::CHANGE_UNDELETE: return "undelete";
    default: return "unknown";
  }
}

Json entry_object(const wire::HistoryEntry& entry) {
  Json object;
  object.text("version", version_text(entry.version())).time("time", entry.time_us()).text("user", entry.user());
  object.count("size_bytes", entry.size_bytes()).text("change", change_name(entry.kind()));
  object.text("content_of", version_text(entry.undo_target().counter() ? entry.undo_target() : entry.version()));
  object.texts("checkpoints", {entry.checkpoints().begin(), entry.checkpoints().end()});
  return object;
}

std::string entry_line(const wire::HistoryEntry& entry) {
  std::string line = fmt::format("{}  {}  {}  {} bytes  {}", version_text(entry.version()), format_time(entry.time_us()),
                                 printable(entry.user()), entry.size_bytes(), change_name(entry.kind()));
  if (entry.undo_target().counter() != 0) line += " back to " + version_text(entry.undo_target());
  for (const std::string& tag : entry.checkpoints()) line += "  [" + printable(tag) + "]";
  return line;
}

}  // namespace

Task<Status> run_history(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  Version before{};
  FileId file = kNoFile;
  for (bool more = true; more;) {
    auto asking = shell->session.history(path, before, &file);
    CO_ASSIGN_OR_RETURN(wire::HistoryReply reply, co_await asking);
    for (const auto& entry : reply.entries()) {
      if (shell->out.json())
        shell->out.object(entry_object(entry));
      else
        shell->out.line(entry_line(entry));
      before = from_wire(entry.version());
    }
    more = reply.more() && reply.entries_size() > 0;
  }
  co_return Status{};
}

Task<Status> run_undo(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  auto undoing = shell->session.undo(path);
  CO_ASSIGN_OR_RETURN(auto reply, co_await undoing);
  shell->out.done(done_line("undid the last change of", path, reply), version_object(path, reply));
  co_return Status{};
}

Task<Status> run_purge(Shell* shell, Command command) {
  uint64_t files = 0, bytes = 0, left = UINT64_MAX;
  int64_t before_us = 0;
  std::vector<std::string> waits_for, awaited;
  Instant moved = shell->env.clock.now();
  // Nobody waits long for what is being written in, or has no acting primary.
  while (left > 0 && shell->env.clock.now() - moved < shell->session.options().timeout) {
    wire::PurgeRequest request;
    *request.mutable_request() = shell->session.next_request();
    request.set_all(command.has("-a"));
    request.set_before_us(before_us);
    auto purging = shell->session.ask<wire::PurgeReply>(wire::PURGE, request.SerializeAsString());
    CO_ASSIGN_OR_RETURN(auto reply, co_await purging);
    if (reply.files() > 0 || reply.left() < left) moved = shell->env.clock.now();
    before_us = reply.before_us();
    files += reply.files();
    bytes += reply.bytes();
    left = reply.left();
    waits_for.assign(reply.unreachable().begin(), reply.unreachable().end());
    awaited.assign(reply.awaited().begin(), reply.awaited().end());
    if (!waits_for.empty() && reply.files() == 0 && shell->env.clock.now() - moved > std::chrono::seconds(2)) break;
  }
  for (const std::string& pair : waits_for) {
    if (left == 0) break;  // They are named for the awaited servers alone.
    shell->out.urgent_note("note: pair " + printable(pair) + " cannot purge now, so its deleted files are still kept; see STATUS, and PURGE again");
  }
  for (const std::string& server : awaited) {
    shell->out.urgent_note("note: what was deleted before the name node's restore is kept until " + printable(server) +
                    " has come or is replaced: it may know of an UNDELETE");
  }
  if (waits_for.empty() && left > 0) shell->out.note("note: some of it is in use, and goes behind that");
  shell->out.done(fmt::format("nothing {}that was deleted comes back; its space is being given back", waits_for.empty() ? "" : "else "),
                  Json().count("files", files).count("bytes", bytes).texts("pairs_left", waits_for).texts("awaited", awaited));
  co_return Status{};
}

// Deleted files and folders, newest first, with the time until which they can come back.
Task<Status> view_deleted(Shell* shell, bool all) {
  wire::ListDeletedRequest request;
  request.set_all(all);
  request.set_limit(1000);
  bool any = false;
  for (bool more = true; more;) {
    auto asking = shell->session.ask<wire::ListDeletedReply>(wire::LIST_DELETED, request.SerializeAsString());
    CO_ASSIGN_OR_RETURN(auto reply, co_await asking);
    for (const auto& file : reply.files()) {
      if (shell->out.json()) {
        Json object;
        object.text("path", file.path()).time("deleted", file.deleted_us()).text("deleted_by", file.deleted_by());
        object.text("owner", file.owner()).count("size_bytes", file.size_bytes()).time("until", file.until_us());
        object.text("kind", file.kind() == wire::KIND_FOLDER ? "folder" : "file");
        if (file.kind() == wire::KIND_FOLDER) object.count("files", file.files());
        shell->out.object(object);
      } else {
        const std::string in_it = file.kind() == wire::KIND_FOLDER ? "/  " + counted(file.files(), "file") + " in it" : "";
        shell->out.line(fmt::format("{}{}  {}  {} bytes  until {}", printable_whole(file.path()), in_it,
                                    format_time(file.deleted_us()), file.size_bytes(), format_time(file.until_us())));
      }
    }
    any = any || reply.files_size() > 0;
    more = reply.more() && reply.files_size() > 0;
    if (!more) break;
    request.set_after_us(reply.files(reply.files_size() - 1).deleted_us());
    request.set_after_id(reply.files(reply.files_size() - 1).object_id());
  }
  if (!any && !shell->out.json()) shell->out.note(all ? "nothing that was deleted can come back" : "nothing of yours that was deleted can come back");
  co_return Status{};
}

Task<Status> run_checkpoint(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  std::string tag = command.arguments[1];
  auto naming = shell->session.checkpoint(path, tag);
  CO_ASSIGN_OR_RETURN(auto reply, co_await naming);
  shell->out.done("checkpoint " + printable(tag) + " of " + printable(path) + ", version " + version_text(reply.version()) + also_on(reply),
                  version_object(path, reply).text("tag", tag));
  co_return Status{};
}

Task<Status> run_list_checkpoints(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  auto asking = shell->session.checkpoints(path, "");
  CO_ASSIGN_OR_RETURN(auto reply, co_await asking);
  for (const auto& checkpoint : reply.checkpoints()) {
    if (shell->out.json()) {
      Json object;
      object.text("tag", checkpoint.tag()).text("version", version_text(checkpoint.version()));
      object.time("time", checkpoint.time_us()).text("user", checkpoint.user()).count("size_bytes", checkpoint.size_bytes());
      shell->out.object(object);
    } else {
      shell->out.line(fmt::format("{}  {}  {}  {}  {} bytes", printable(checkpoint.tag()),
                                  version_text(checkpoint.version()), format_time(checkpoint.time_us()),
                                  printable(checkpoint.user()), checkpoint.size_bytes()));
    }
  }
  co_return Status{};
}

Task<Status> run_view_checkpoint(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  if (command.arguments[1].empty()) co_return fail(Code::kInvalid, "a tag is not empty");
  DownloadOptions options;
  auto asking = shell->session.checkpoints(path, command.arguments[1], &options.file);
  CO_ASSIGN_OR_RETURN(auto reply, co_await asking);
  if (reply.checkpoints().empty()) co_return fail(Code::kNotFound, printable(path) + ": no such checkpoint");
  options.version = from_wire(reply.checkpoints(0).version());
  shell->out.flush();
  OutputSink sink(shell->env, shell->out.console());
  auto reading = shell->session.download(path, options, &sink);
  CO_RETURN_IF_ERROR(co_await reading);
  end_line(shell, sink);
  co_return Status{};
}

Task<Status> run_revert(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  auto reverting = shell->session.revert(path, command.arguments[1]);
  CO_ASSIGN_OR_RETURN(auto reply, co_await reverting);
  shell->out.done(done_line("reverted", path, reply), version_object(path, reply));
  co_return Status{};
}

}  // namespace understudy::client
