// CREATE, READ, PUT, GET, APPEND, DELETE.
#include "client/commands/commands.h"
#include "client/commands/many_names.h"
#include "client/files/file_sink.h"
#include "client/files/input_source.h"
#include "client/files/source_tree.h"
#include "common/base/chunk_hash.h"

namespace understudy::client {
namespace {

// Times of files go in steps: of two writes within one the second does not show. So the last one is to be older than that.
constexpr Duration kTimeStep = std::chrono::milliseconds(20);
// A write sets the time when it begins. One of so much has ended before anybody has seen that.
constexpr uint64_t kWrittenAtOnceBytes = 256 << 10;

// Standard input that carries the commands carries no contents.
Status check_input_free(const Shell* shell, std::string_view command) {
  if (shell->mode == Shell::Mode::kOneShot) return {};
  return fail(Code::kInvalid, std::string(command) + " cannot read standard input here, the commands come from it; "
                                                     "use it one-shot, or name a file");
}

Status check_no_spool(const Command& command) {
  return command.has("--spool") ? fail(Code::kInvalid, "--spool keeps standard input; use it with -") : Status{};
}

Task<Result<wire::VersionReply>> upload_input(Shell* shell, std::optional<std::string> spool_folder, std::string path, UploadOptions options) {
  if (spool_folder == "") co_return fail(Code::kInvalid, "--spool needs a folder, or off");
  std::unique_ptr<Spool> spool;
  if (spool_folder != "off") {
    spool = std::make_unique<Spool>(shell->env, spool_folder.value_or(shell->spool_folder), [shell, named = spool_folder.has_value()](const std::string& why) {
      const std::string text = "note: no copy of standard input is kept (" + why + "), so a failover would end this upload; see --spool";
      named ? shell->out.urgent_note(text) : shell->out.note(text);
    });
    if (Status open = spool_folder ? spool->open() : Status{}; !open) co_return fail(open.error().code, "--spool: " + open.error().message);
  }
  InputSource source(&shell->input, std::move(spool));
  co_return co_await shell->session.upload(std::move(path), &source, std::move(options));
}

}  // namespace

std::string missing_words(const ReadAnswer& answer) {
  return "version " + answer.newer_away.to_string() + " is missing on " + answer.server + ", and comes back if the other half has it";
}

void note_whose(Shell* shell, const ReadAnswer& answer) {
  if (answer.lost) {
    shell->out.urgent_note("note: version " + answer.lost.to_string() + ", which you saw, was lost with a disk (EVENTS and INFO tell); this is version " +
                    answer.version.to_string());
  }
  if (answer.newer_waits) shell->out.note("note: a newer version waits for a second machine, and can be read as soon as it has one");
  if (answer.linearizable) {
    if (answer.newer_away) shell->out.urgent_note("note: this is version " + answer.version.to_string() + "; " + missing_words(answer));
    return;
  }
  const std::string text = "note: " + answer.server + " answered with version " + answer.version.to_string() + ", which may not be the newest";
  answer.outdated ? shell->out.urgent_note(text) : shell->out.note(text);
}

void end_line(Shell* shell, const OutputSink& sink) {
  if (shell->mode == Shell::Mode::kInteractive && !sink.at_line_start()) shell->out.line("");
}

Json version_object(const std::string& path, const wire::VersionReply& reply) {
  Json object;
  object.text("path", path).text("version", version_text(reply.version())).count("size_bytes", reply.size_bytes());
  object.text("durability", reply.durability()).text("second_holder", reply.second_holder());
  return object;
}

std::string also_on(const wire::VersionReply& reply) {
  return reply.durability() == "sync" ? ", also on " + reply.second_holder() : "";
}

std::string done_line(std::string_view what, const std::string& path, const wire::VersionReply& reply) {
  return std::string(what) + " " + printable(path) + ", version " + version_text(reply.version()) + ", " +
         format_size(reply.size_bytes()) + also_on(reply);
}

std::string version_text(const wire::VersionNumber& version) {
  return version.counter() == 0 ? "none" : from_wire(version).to_string();
}

std::string_view kind_name(wire::NodeKind kind) {
  switch (kind) {
    case wire::KIND_FOLDER: return "folder";
    case wire::KIND_LINK: return "link";
    default: return "file";
  }
}

Task<Result<bool>> check_folder_if_meant(Shell* shell, std::string typed) {
  if (!typed.ends_with('/')) co_return false;
  CO_ASSIGN_OR_RETURN(const std::string path, shell->path(typed));
  const auto there = co_await shell->session.look_up(path, true);
  if (!there && there.error().code == Code::kUnavailable) co_return std::unexpected(there.error());
  if (there && there->kind() != wire::KIND_FOLDER)
    co_return fail(Code::kNotFolder, printable(path) + " is no folder; leave the last slash out to name that file");
  if (there || there.error().code != Code::kNotFound) co_return there.has_value();
  co_return fail(Code::kNotFound, printable(path) + ": no such folder; CREATEFOLDER it, or leave the last slash out to name a file");
}

Task<Status> run_create(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  auto creating = shell->session.create(path);
  CO_ASSIGN_OR_RETURN(auto reply, co_await creating);
  shell->out.done("created " + printable(path) + also_on(reply), version_object(path, reply));
  co_return Status{};
}

Task<Status> run_read(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  DownloadOptions options;
  if (auto text = command.value("--version")) {
    CO_ASSIGN_OR_RETURN(options.version, parse_version(*text));
  }
  if (auto text = command.value("--range")) {
    CO_ASSIGN_OR_RETURN(ByteRange range, parse_range(*text));
    options.first = range.first;
    options.last = range.last;
  }
  shell->out.flush();
  OutputSink sink(shell->env, shell->out.console());
  auto reading = shell->session.download(path, options, &sink);
  CO_ASSIGN_OR_RETURN(ReadAnswer answer, co_await reading);
  end_line(shell, sink);
  if (!options.version) note_whose(shell, answer);
  co_return Status{};
}

Task<Status> run_put(Shell* shell, Command command) {
  std::string local = command.arguments[0];
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments.back()));
  if (local != "-" || command.has("-r")) CO_RETURN_IF_ERROR(check_no_spool(command));
  if (command.has("-r")) {
    auto putting = put_tree(shell, local, path, {.checksum = command.has("--checksum")});
    co_return co_await putting;
  }
  if (command.has("--checksum")) co_return fail(Code::kInvalid, "--checksum compares trees; use it with -r");
  if (command.arguments.size() > 2) co_return co_await put_many(shell, std::move(command));
  CO_ASSIGN_OR_RETURN(const bool is_folder, co_await check_folder_if_meant(shell, command.arguments[1]));
  ProgressBar bar(shell->out, "PUT " + printable(path), 0);
  UploadOptions options{.looks_first = true};
  options.progress = [&bar, shell](uint64_t done) { bar.show(done, shell->env.clock.now()); };
  bool changed = false;
  if (local == "-") {
    CO_RETURN_IF_ERROR(check_input_free(shell, "PUT -"));
  } else if (auto info = shell->env.disk.info(local)) {
    bar.set_total(info->size_bytes);
  }
  Result<wire::VersionReply> reply = fail(Code::kIsFolder, "");
  if (local == "-") {
    reply = co_await upload_input(shell, command.value("--spool"), path, options);
  } else if (!is_folder) {
    reply = co_await put_local_file(shell, local, path, options, /*of_tree=*/nullptr, &changed, /*is_written=*/true);
  }
  if (!reply && reply.error().code == Code::kIsFolder && local != "-") {
    // Into it, as MOVE does.
    CO_ASSIGN_OR_RETURN(path, resolve_path(path, last_name(local)));
    auto within = put_local_file(shell, local, path, options, /*of_tree=*/nullptr, &changed, /*is_written=*/true);
    reply = co_await within;
  }
  if (!reply) co_return std::unexpected(std::move(reply).error());
  shell->out.done(done_line("put", path, *reply), version_object(path, *reply));
  co_return changed ? changed_meanwhile(local) : Status{};
}

Status changed_meanwhile(const std::string& local) {
  return fail(Code::kConflict, printable_whole(local) + std::string(kStoredAsReadLast));
}

bool is_young(Env& env, const FileInfo& info) {
  const auto age = env.clock.wall() - info.modified;
  return age >= Duration(0) && age < kTimeStep;
}

Task<Result<wire::VersionReply>> put_local_file(Shell* shell, std::string local, std::string path, UploadOptions options,
                                                const SourceTree* of_tree, bool* changed, bool is_written) {
  auto open = [&] { return of_tree != nullptr ? of_tree->open_file(local) : FileSource::open(shell->env, local); };
  const std::optional<uint32_t> mode = options.attributes.mode;
  for (int left = 2;; --left) {
    CO_ASSIGN_OR_RETURN(auto source, open());
    bool rests = is_young(shell->env, source->info());
    if (rests && is_written && source->size_bytes() <= kWrittenAtOnceBytes) rests = !co_await source->until_writes_show(kTimeStep);
    if (rests) {
      auto rest = sleep_for(shell->env, kTimeStep);
      co_await rest;
      CO_ASSIGN_OR_RETURN(source, open());
    }
    if (of_tree != nullptr) options.attributes = {mode.value_or(source->info().mode), source->info().attributes().modified};
    if (left == 0) source->take_as_it_is();
    auto uploading = shell->session.upload(path, source.get(), options);
    auto reply = co_await uploading;
    *changed = source->changed();
    if (reply || !source->changed() || left == 0) co_return reply;
    auto pause = sleep_for(shell->env, std::chrono::milliseconds(100));
    co_await pause;
  }
}

Task<Status> run_get(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  std::string local = command.arguments[1];
  if (command.arguments.size() > 2) co_return co_await get_many(shell, std::move(command));
  if (command.has("-r")) {
    auto getting = get_tree(shell, path, local, {});
    co_return co_await getting;
  }
  ProgressBar bar(shell->out, "GET " + printable(path), 0);
  DownloadOptions options;
  options.size = [&bar](uint64_t size) { bar.set_total(size); };
  options.progress = [&bar, shell](uint64_t done) { bar.show(done, shell->env.clock.now()); };
  // Else a file that standard output goes to would be replaced.
  if (local == "-" || local == "/dev/stdout" || local == "/dev/fd/1" || local == "/proc/self/fd/1") {
    shell->out.flush();
    OutputSink sink(shell->env, shell->out.console());
    auto downloading = shell->session.download(path, options, &sink);
    CO_ASSIGN_OR_RETURN(ReadAnswer answer, co_await downloading);
    end_line(shell, sink);
    note_whose(shell, answer);
    co_return Status{};
  }
  CO_ASSIGN_OR_RETURN(const bool into, is_local_folder(shell->env, local));
  if (into) local = join_local(local, last_name(path));
  co_return co_await get_file(shell, std::move(path), std::move(local), std::move(options));
}

Result<bool> is_local_folder(Env& env, const std::string& local) {
  std::string named = local;
  auto info = behind_links(env, named, Follow::kOwn);
  if (!info && info.error().code == Code::kNotFound && local.ends_with('/')) {
    RETURN_IF_ERROR(env.disk.make_folder(local));
    info = behind_links(env, named, Follow::kOwn);
  }
  return info && info->kind == FileInfo::Kind::kFolder;
}

Task<Status> get_file(Shell* shell, std::string path, std::string local, DownloadOptions options) {
  LocalCalls calls(shell->env);
  CO_ASSIGN_OR_RETURN(auto sink, co_await FileSink::create(shell->env, &calls, local));
  auto downloading = shell->session.download(path, options, sink.get());
  CO_ASSIGN_OR_RETURN(ReadAnswer answer, co_await downloading);
  CO_RETURN_IF_ERROR(co_await sink->finish(answer.attributes));
  Json object;
  object.text("path", path).text("local", local).text("version", answer.version.to_string());
  object.count("size_bytes", answer.size_bytes).truth("linearizable", answer.linearizable);
  shell->out.done("got " + printable(path) + ", version " + answer.version.to_string() + ", " +
                      format_size(answer.size_bytes),
                  object);
  note_whose(shell, answer);
  co_return Status{};
}

Task<Status> run_append(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  Result<wire::VersionReply> reply;
  if (command.arguments.size() == 2 && command.arguments[1] == "-") {
    CO_RETURN_IF_ERROR(check_input_free(shell, "APPEND f -"));
    if (command.has("--encoding")) co_return fail(Code::kInvalid, "APPEND f - takes bytes as they are, in no encoding");
    UploadOptions options;
    options.append = true;
    auto appending = upload_input(shell, command.value("--spool"), path, options);
    reply = co_await appending;
  } else {
    CO_RETURN_IF_ERROR(check_no_spool(command));
    Bytes text;
    for (size_t i = 1; i < command.arguments.size(); ++i) text += (i > 1 ? " " : "") + command.arguments[i];
    if (text.size() > kChunkSizeMax) co_return fail(Code::kInvalid, "more than 1 MiB of text; use APPEND f -");
    if (command.arguments[1] == "-" && text.starts_with("- --")) {
      shell->out.urgent_note("note: standard input is not read: what follows the - is not all options, so it is appended as text");
    } else if (!command.option_in_text.empty()) {
      shell->out.urgent_note("note: " + printable(command.option_in_text) + " is appended as text; options, and --, go before the file");
    }
    const bool has_nul = text.contains('\0');
    auto appending = shell->session.append_text(path, std::move(text), command.value("--encoding").value_or(""));
    reply = co_await appending;
    if (reply && has_nul) shell->out.urgent_note("note: with that NUL the file may no longer count as a text; UNDO takes it back");
  }
  if (!reply) co_return std::unexpected(std::move(reply).error());
  shell->out.done(done_line("appended to", path, *reply), version_object(path, *reply));
  co_return Status{};
}

Task<Status> run_delete(Shell* shell, Command command) {
  if (command.arguments.size() > 1 || command.has("--skip-missing")) co_return co_await delete_many(shell, std::move(command));
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  wire::RemoveRequest request;
  request.set_path(path);
  auto removing = shell->session.change(wire::REMOVE, request);
  CO_RETURN_IF_ERROR(co_await removing);
  tell_deleted(shell, path);
  co_return Status{};
}

}  // namespace understudy::client
