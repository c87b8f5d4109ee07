#include "client/shell/shell.h"

#include <algorithm>
#include <cctype>

#include "client/shell/options.h"
#include "client/terminal/line_editor.h"
#include "common/env/sync.h"

namespace understudy::client {
namespace {

constexpr uint32_t kChoicesMax = 500;  // That TAB shows.
constexpr auto kCompletedWithin = std::chrono::seconds(3);

// A WRITE whose lines follow it, although it was refused.
bool opens_edit_lines(const std::vector<Word>& words) {
  const CommandSpec* spec = find_command(words.front().text);
  if (spec == nullptr || spec->id != CommandId::kWrite) return false;
  return std::ranges::none_of(words, [](const Word& word) { return word.text.starts_with("--edit"); });
}

// What is not there may be there under the name that was meant.
Error with_hint(Error error, const std::vector<Word>& words) {
  if (error.code == Code::kNotFound || error.code == Code::kInvalid) error.message += pasted_hint(words);
  return error;
}

// A line that is no command may have nothing else to be found by.
Refusal in_line(Refusal refusal, uint64_t line) {
  refusal.error.message += " (line " + std::to_string(line) + ")";
  return refusal;
}

}  // namespace

int exit_status(const Error& error) { return error.code == Code::kUnavailable ? 3 : 1; }

Shell::Shell(Env& env, Session* session, Output* output) : env(env), session(*session), out(*output), input(env, output->console()) {
  session->on_note([this](std::string text) {
    if (text != last_note_) out.note(text);
    last_note_ = std::move(text);
  });
}

// What stands behind a command counts for it alone.
class Shell::ForThisCommand {
 public:
  ForThisCommand(Shell* shell, const Command& command)
      : shell_(shell), json_(shell->out.json()), quiet_(shell->out.quiet()), session_(shell->session.options()) {
    shell->last_note_.clear();
    if (shell->mode == Mode::kInteractive || shell->out.console().on_terminal(Console::Stream::kError))
      shell->session.on_wait([shell](std::string what) { shell->out.note("waiting: " + what); });
    if (command.program.empty()) return;
    auto options = parse_options(command.program);
    if (!options) {
      refused_ = std::unexpected(std::move(options).error().error);
      return;
    }
    const bool whole = !options->name_nodes.empty() || !options->data.empty() || !options->user.empty() || !options->ca.empty() ||
                       options->trust_first || !options->insecure.empty() || options->keep_going;
    if (whole) {
      refused_ = fail(Code::kInvalid, command.program.front() + " counts for the whole program: give it when that is started");
      return;
    }
    auto given = [&command](std::string_view name) {
      return std::ranges::any_of(command.program, [name](const std::string& word) { return word.starts_with(name); });
    };
    shell->out.set(json_ || options->json, quiet_ || options->quiet);
    shell->session.prefer(given("--read-from") ? options->read_from : session_.read_from, given("--durability") ? options->sync : session_.sync,
                          given("--timeout") ? options->timeout : session_.timeout);
  }
  ForThisCommand(const ForThisCommand&) = delete;
  ~ForThisCommand() {
    shell_->out.flush();
    shell_->out.set(json_, quiet_);
    shell_->session.prefer(session_.read_from, session_.sync, session_.timeout);
  }
  const Status& refused() const { return refused_; }

 private:
  Shell* shell_;
  bool json_;
  bool quiet_;
  SessionOptions session_;
  Status refused_;
};

static bool asks_for_json(const Command& command) { return std::ranges::count(command.program, "--json") > 0; }

static bool is_local_path(const Command& command, size_t argument) {
  const bool is_last = argument + 1 == command.arguments.size();
  switch (command.spec->id) {
    case CommandId::kPut: return !is_last;
    case CommandId::kGet: return is_last;
    case CommandId::kSync: return is_last == command.has("--back");
    default: return false;
  }
}

Task<Status> Shell::run_command(Command command) {
  const ForThisCommand options(this, command);
  CO_RETURN_IF_ERROR(options.refused());
  for (const size_t i : command.at_home) {
    if (is_local_path(command, i)) command.arguments[i] = typed_path(command.arguments[i]);
  }
  if (needs_storage_server(command.spec->id)) session.expect_server();
  auto running = function_of(command.spec->id)(this, std::move(command));
  co_return co_await running;
}

Task<int> Shell::run_one(std::vector<Word> words) {
  mode = Mode::kOneShot;
  auto command = parse_command(words);
  if (!command) {
    out.error(command.error().error);
    co_return command.error().usage ? kExitUsage : exit_status(command.error().error);
  }
  auto running = run_command(*std::move(command));
  Status status = co_await running;
  out.flush();
  if (status) co_return kExitDone;
  out.error(with_hint(status.error(), words));
  co_return exit_status(status.error());
}

Task<int> Shell::run_script(bool keep_going) {
  mode = Mode::kScript;
  int first_failure = kExitDone;
  while (!exiting && (keep_going || first_failure == kExitDone)) {
    auto reading = input.next_line();
    auto line = co_await reading;
    if (line && !*line) break;
    Refusal refusal;
    bool refused = true;
    bool as_json = false;
    if (!line) {
      refusal.error = std::move(line).error();
    } else if (auto words = split_line(**line); !words) {
      refusal = in_line(std::move(words).error(), input.lines_taken());
    } else if (words->empty()) {
      continue;
    } else if (auto command = parse_command(*words); !command) {
      refusal = in_line(std::move(command).error(), input.lines_taken());
      if (opens_edit_lines(*words)) {
        auto skipping = skip_edit_lines();
        co_await skipping;
      }
    } else {
      as_json = asks_for_json(*command);
      auto running = run_command(*std::move(command));
      Status status = co_await running;
      refused = !status;
      if (refused) refusal.error = with_hint(std::move(status).error(), *words);
    }
    out.flush();
    // What follows may count on results that are lost.
    if (!refused && first_failure == kExitDone && !out.console().output_state()) first_failure = 1;
    if (!refused) continue;
    out.error(refusal.error, as_json);
    if (first_failure == kExitDone) first_failure = refusal.usage ? kExitUsage : exit_status(refusal.error);
    // Input that cannot be read does not become readable.
    if (!line) break;
  }
  co_return first_failure;
}

Task<void> Shell::skip_edit_lines() {
  for (;;) {
    auto reading = input.next_line();
    auto line = co_await reading;
    if (!line || !*line) co_return;
    auto edit = parse_edit_line(**line);
    if (edit && (edit->kind == EditLine::Kind::kCommit || edit->kind == EditLine::Kind::kAbort)) co_return;
  }
}

Task<Result<std::optional<std::string>>> Shell::next_line(std::string prompt) {
  if (mode != Mode::kInteractive) {
    auto reading = input.next_line();
    co_return co_await reading;
  }
  auto reading = editor_->read(std::move(prompt));
  auto event = co_await reading;
  while (event.kind == LineEditor::Event::Kind::kComplete) {
    auto completing = editor_->complete({.text = "\t"});
    event = co_await completing;
  }
  if (event.kind == LineEditor::Event::Kind::kLine) co_return std::optional(event.text);
  co_return std::optional<std::string>();
}

// ---- At the prompt -------------------------------------------------------------------

// A command that ^C cancels by destroying it where it waits.
struct Shell::Running {
  explicit Running(Env& env) : changed(env.executor), tasks(env.executor) {}
  Notifier changed;
  std::optional<Status> status;
  bool interrupted = false;
  TaskGroup tasks;  // Last: its tasks use the rest.
};

Task<void> Shell::run_into(Running* running, Command command) {
  auto task = run_command(std::move(command));
  running->status.emplace(co_await task);
  running->changed.notify_all();
}

Task<void> Shell::watch_interrupt(Running* running, std::function<Future<int>()> interrupted) {
  auto signal = interrupted();
  co_await signal;
  running->interrupted = true;
  running->changed.notify_all();
}

Task<Status> Shell::run_interruptible(Command command, std::function<Future<int>()> interrupted) {
  Running running(env);
  running.tasks.spawn(run_into(&running, std::move(command)));
  running.tasks.spawn(watch_interrupt(&running, std::move(interrupted)));
  while (!running.status && !running.interrupted) {
    auto changed = running.changed.wait();
    co_await changed;
  }
  if (running.status) co_return *std::move(running.status);
  running.tasks.cancel();
  out.note("\ninterrupted; a change that was under way may have happened");
  co_await session.remove_unwritten_names();
  session.drop_unsent();
  co_return Status{};
}

Task<void> Shell::find_completion_into(std::string line, std::optional<Completion>* into, Notifier* done) {
  into->emplace(co_await find_completion(std::move(line)));
  done->notify_all();
}

// No key is read meanwhile, not even ^C.
Task<Completion> Shell::complete(std::string line) {
  std::optional<Completion> found;
  Notifier done(env.executor);
  TaskGroup looking(env.executor);
  looking.spawn(find_completion_into(line, &found, &done));
  for (const Instant end = env.clock.now() + kCompletedWithin; !found && env.clock.now() < end;)
    co_await wait_until(env, &done, end);
  co_return found ? *std::move(found) : complete_word(line, {});
}

Task<Completion> Shell::find_completion(std::string line) {
  const OpenWord open = open_word(line);
  const std::string& word = open.text;
  std::vector<Candidate> found;
  auto words = split_line(line.substr(0, open.begin));
  if (!words) co_return complete_word(line, found);
  ArgumentKind kind = ArgumentKind::kCommand;
  if (!words->empty()) {
    const CommandSpec* spec = find_command(words->front().text);
    if (spec == nullptr || spec->kinds.empty()) co_return complete_word(line, found);
    size_t argument = std::ranges::count_if(*words, [](const Word& w) { return w.quoted || !w.text.starts_with('-'); }) - 1;
    kind = spec->kinds[std::min(argument, spec->kinds.size() - 1)];
  }
  size_t slash = word.rfind('/');
  std::string typed_folder = slash == word.npos ? "" : word.substr(0, slash + 1);
  std::string start = word.substr(typed_folder.size());
  auto offer = [&](const std::string& name, bool is_folder) {
    if (name.starts_with(start)) found.push_back({typed_folder + name + (is_folder ? "/" : ""), !is_folder});
  };
  if (kind == ArgumentKind::kCommand) {
    std::string upper = word;
    for (char& c : upper) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    for (const CommandSpec& spec : command_table()) {
      if (spec.name.starts_with(upper)) found.push_back({std::string(spec.name)});
    }
  } else if (kind == ArgumentKind::kLocalPath) {
    auto names = env.disk.list(typed_folder.empty() ? "." : typed_path(typed_folder));
    for (size_t i = 0; names && i < names->size(); ++i) {
      if (!(*names)[i].starts_with(start)) continue;
      if (found.size() == kChoicesMax) {
        found.push_back({word + "…", false});
        break;
      }
      auto info = env.disk.info(typed_path(typed_folder) + (*names)[i]);
      offer((*names)[i], info && info->kind == FileInfo::Kind::kFolder);
    }
  } else if (kind == ArgumentKind::kPath || kind == ArgumentKind::kFolder) {
    auto folder_path = path(typed_folder.empty() ? "." : typed_folder);
    if (!folder_path) co_return complete_word(line, found);
    auto offer_fitting = [&](const std::string& name, wire::NodeKind is) {
      if (is == wire::KIND_FOLDER || kind == ArgumentKind::kPath) offer(name, is == wire::KIND_FOLDER);
    };
    // The pages begin behind what is typed, which may be a whole name.
    if (auto typed = path(word); typed && !start.empty() && start != "." && start != "..") {
      auto looking = session.look_up(*typed, false);
      if (const auto there = co_await looking) offer_fitting(start, there->kind());
    }
    wire::ListFolderRequest request;
    request.set_path(*folder_path);
    request.set_after(start);
    request.set_limit(kChoicesMax);
    // Folders may stand behind many files. Whoever types waits a second for them.
    const Instant end = env.clock.now() + std::chrono::seconds(1);
    bool more = false;
    do {
      auto page = co_await session.ask<wire::EntriesReply>(wire::LIST_FOLDER, request.SerializeAsString());
      if (!page) break;
      for (const wire::Entry& entry : page->entries()) offer_fitting(entry.name(), entry.kind());
      more = page->more() && !page->entries().empty() && page->entries().rbegin()->name().starts_with(start);
      if (more) request.set_after(page->entries().rbegin()->name());
    } while (more && found.size() < kChoicesMax && env.clock.now() < end);
    // What those on the pages have in common, the next ones may lack.
    if (more && !found.empty()) found.push_back({word + "…", false});
  }
  co_return complete_word(line, found);
}

Task<int> Shell::run_interactive(LineEditor* editor, std::function<Future<int>()> interrupted) {
  mode = Mode::kInteractive;
  editor_ = editor;
  out.note("understudy: HELP lists the commands, TAB completes, EXIT leaves");
  while (!exiting) {
    auto reading = editor->read(printable(folder) + "> ");
    auto event = co_await reading;
    while (event.kind == LineEditor::Event::Kind::kComplete) {
      auto looking = complete(std::move(event.text));
      Completion found = co_await looking;
      auto completing = editor->complete({found.begin, std::move(found.text), std::move(found.choices)});
      event = co_await completing;
    }
    if (event.kind == LineEditor::Event::Kind::kEnd) {
      out.note("");
      break;
    }
    if (event.kind == LineEditor::Event::Kind::kInterrupted) continue;
    auto words = split_line(event.text);
    if (!words) {
      out.error(words.error().error);
      continue;
    }
    if (words->empty()) continue;
    auto command = parse_command(*words);
    if (!command) {
      out.error(command.error().error);
      continue;
    }
    const bool as_json = asks_for_json(*command);
    auto running = run_interruptible(*std::move(command), interrupted);
    Status status = co_await running;
    out.flush();
    if (!status) out.error(with_hint(std::move(status).error(), *words), as_json);
  }
  co_return kExitDone;
}

}  // namespace understudy::client
