// WRITE ... ETIRW, the editing of one sentence; LOCKS, who edits which; STREAM.
#include <ranges>

#include "client/commands/commands.h"
#include "client/session/sentence_edit.h"
#include "common/base/amounts.h"
#include "common/base/chunk_hash.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

// An edit line as it would be typed again: <word index> <content>.
std::string edit_line_text(const SentenceEdit::Line& line) {
  std::string text = std::to_string(line.word) + " ";
  for (char c : line.content) {
    switch (c) {
      case '\n': text += "\\n"; break;
      case '\t': text += "\\t"; break;
      case '\\': text += "\\\\"; break;
      default: text += c;
    }
  }
  return text;
}

// What an edit that is over had taken in, and the line that it failed at: nobody types it twice.
void show_kept(Shell* shell, const SentenceEdit& edit, std::vector<SentenceEdit::Line> not_taken) {
  std::vector<SentenceEdit::Line> all = edit.lines();
  all.insert(all.end(), not_taken.begin(), not_taken.end());
  if (all.empty()) return;
  std::string text = "what you typed:\n";
  for (const auto& line : all) text += edit_line_text(line) + "\n";
  shell->out.console().write(Console::Stream::kError, text);
}

// Puts in what was typed, and leaves there what was not taken. At a prompt it takes one line, and shows the text.
Task<Status> apply(Shell* shell, SentenceEdit* edit, std::vector<SentenceEdit::Line>* typed) {
  const size_t before = edit->lines().size();
  Status status;
  if (shell->mode == Shell::Mode::kInteractive && !typed->empty()) {
    auto inserting = edit->insert(typed->front());
    CO_ASSIGN_OR_RETURN(const auto reply, co_await inserting);
    shell->out.note("  " + reply.text());
  } else {
    auto inserting = edit->insert_all(*typed);
    status = co_await inserting;
  }
  typed->erase(typed->begin(), typed->begin() + static_cast<ptrdiff_t>(edit->lines().size() - before));
  co_return status;
}

Task<Status> commit(Shell* shell, SentenceEdit* edit, std::string path, uint64_t sentence) {
  const bool typed = !edit->lines().empty();
  auto committing = edit->commit();
  CO_ASSIGN_OR_RETURN(auto reply, co_await committing);
  const std::string which = "sentence " + std::to_string(sentence) + " of " + printable(path) + ", version ";
  shell->out.done((typed ? "wrote " : "nothing was typed, nothing is changed: ") + which + version_text(reply.version()) + also_on(reply),
                  version_object(path, reply).count("sentence", sentence));
  co_return Status{};
}

// How the reading of a session's lines stands.
struct Reading {
  bool ended = false;      // Its ETIRW or ABORT, or the end of the input, was read.
  bool at_prompt = false;
};

constexpr const char* kPrompt = "edit> ";

// Of ETIRW or ABORT.
Task<Status> end_edit(Shell* shell, SentenceEdit* edit, std::string path, uint64_t sentence, EditLine::Kind how) {
  if (how == EditLine::Kind::kCommit) {
    auto committing = commit(shell, edit, std::move(path), sentence);
    const Status status = co_await committing;
    if (!status) show_kept(shell, *edit, {});
    co_return status;
  }
  auto aborting = edit->abort();
  CO_RETURN_IF_ERROR(co_await aborting);
  shell->out.note("dropped the changes of sentence " + std::to_string(sentence));
  co_return Status{};
}

// The lines of a session. Those that have come together go to the server together.
Task<Status> edit_by_lines(Shell* shell, SentenceEdit* edit, std::string path, uint64_t sentence, Reading* lines) {
  bool interactive = shell->mode == Shell::Mode::kInteractive;
  const bool by_hand = !interactive && shell->out.console().on_terminal(Console::Stream::kInput);
  if (interactive || by_hand) shell->out.note("  " + edit->opened().text());
  if (by_hand) shell->out.note("type <word index> <content> lines, then ETIRW; a refused line drops them all");
  TaskGroup keeping(shell->env.executor);
  keeping.spawn(edit->keep());
  for (std::vector<SentenceEdit::Line> typed;;) {
    lines->at_prompt = interactive;
    auto reading = shell->next_line(kPrompt);
    CO_ASSIGN_OR_RETURN(auto text, co_await reading);
    lines->at_prompt = false;
    if (!text) {
      lines->ended = true;
      co_return fail(Code::kInvalid, "the input ended before ETIRW; nothing was changed");
    }
    auto line = parse_edit_line(*text);
    if (line && line->kind == EditLine::Kind::kInsert) typed.push_back({line->word, std::move(line->content)});
    lines->ended = line && (line->kind == EditLine::Kind::kCommit || line->kind == EditLine::Kind::kAbort);
    if (line && !lines->ended && !interactive && shell->input.has_line()) continue;
    auto applying = apply(shell, edit, &typed);
    Status status = co_await applying;
    if (status && lines->ended) co_return co_await end_edit(shell, edit, std::move(path), sentence, line->kind);
    if (status && !line) status = std::unexpected(std::move(line).error());
    if (status) continue;
    if (edit->lost()) show_kept(shell, *edit, typed);
    // At a prompt a refused line is only said; the edit goes on unless it is lost.
    if (!interactive || edit->lost()) co_return status;
    shell->out.error(status.error());
    typed.clear();
  }
}

Task<Status> edit_by_options(Shell* shell, SentenceEdit* edit, std::string path, uint64_t sentence,
                             std::vector<EditLine> lines) {
  std::vector<SentenceEdit::Line> typed;
  typed.reserve(lines.size());
  for (EditLine& line : lines) typed.push_back({line.word, std::move(line.content)});
  while (!typed.empty()) {
    auto applying = apply(shell, edit, &typed);
    CO_RETURN_IF_ERROR(co_await applying);
  }
  auto committing = commit(shell, edit, std::move(path), sentence);
  co_return co_await committing;
}

Task<Status> write_sentence(Shell* shell, Command command, Reading* reading) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  CO_ASSIGN_OR_RETURN(uint64_t sentence, parse_count(command.arguments[1], "a sentence"));
  std::vector<EditLine> lines;
  for (const std::string& text : command.values("--edit")) {
    CO_ASSIGN_OR_RETURN(EditLine line, parse_edit_line(text));
    if (line.kind != EditLine::Kind::kInsert) {
      co_return fail(Code::kInvalid, "--edit takes '<word index> <content>'; the commit comes by itself");
    }
    lines.push_back(std::move(line));
  }
  SentenceEdit edit(&shell->session, path, sentence, [shell, reading](std::string told) {
    if (!reading->at_prompt) return shell->out.note(told);
    // What was typed behind the prompt so far stays the line editor's, unseen.
    shell->out.console().write(Console::Stream::kError, "\n" + told + "\n" + kPrompt);
  }, command.value("--encoding").value_or(""));
  auto opening = edit.open();
  CO_RETURN_IF_ERROR(co_await opening);
  auto editing = lines.empty() ? edit_by_lines(shell, &edit, path, sentence, reading)
                               : edit_by_options(shell, &edit, path, sentence, std::move(lines));
  Status status = co_await editing;
  if (!status) {
    // What failed leaves no lock behind.
    auto aborting = edit.abort();
    static_cast<void>(co_await aborting);
  }
  co_return status;
}

// On the command line nobody reads on behind ETIRW. Only what has come already is looked at, so it never waits.
void tell_of_unused_lines(Shell* shell) {
  for (const auto text : std::views::split(shell->input.ahead(), '\n')) {
    if (const auto line = parse_edit_line(std::string_view(text)); line && line->kind == EditLine::Kind::kNothing) continue;
    shell->out.urgent_note("note: this WRITE did not use the lines behind its end; for several edits, give understudy a script");
    return;
  }
}

void show_lock(Shell* shell, const wire::OpenSentence& open) {
  if (shell->out.json()) {
    Json object;
    object.text("path", open.path()).count("sentence", open.sentence()).text("user", open.user());
    object.time("since", open.since_us());
    shell->out.object(object);
    return;
  }
  int64_t now_us = shell->env.clock.wall().time_since_epoch().count();
  shell->out.line(printable(open.path()) + "  sentence " + std::to_string(open.sentence()) + "  " +
                  printable(open.user()) + "  since " + format_time(open.since_us()) + " (" +
                  format_age(std::max<int64_t>(0, now_us - open.since_us()) / 1000) + ")");
}

// Up to the end of the next word behind `at`, blanks before it included; a word that is
// longer than this goes in pieces.
constexpr size_t kStreamedAtOnce = 64 << 10;

size_t end_of_word(BytesView text, size_t at) {
  auto blank = [&](size_t i) { return text[i] == ' ' || (text[i] >= '\t' && text[i] <= '\r'); };
  size_t end = at;
  while (end < text.size() && blank(end)) ++end;
  while (end < text.size() && !blank(end) && end - at < kStreamedAtOnce) ++end;
  return end;
}

}  // namespace

Task<Status> run_write(Shell* shell, Command command) {
  bool by_lines = !command.has("--edit");
  Reading reading;
  auto writing = write_sentence(shell, std::move(command), &reading);
  Status status = co_await writing;
  if (by_lines && !reading.ended && shell->mode == Shell::Mode::kScript) {
    auto skipping = shell->skip_edit_lines();
    co_await skipping;
  }
  if (reading.ended && shell->mode == Shell::Mode::kOneShot) tell_of_unused_lines(shell);
  co_return status;
}

Task<Status> run_locks(Shell* shell, Command command) {
  const bool breaks = command.has("--break");
  if (command.arguments.size() != (breaks ? 2 : std::min<size_t>(command.arguments.size(), 1))) {
    co_return fail(Code::kInvalid, breaks ? "LOCKS --break needs a file and a sentence, as LOCKS lists them"
                                          : "LOCKS takes one file, or none for all; --break takes a sentence too");
  }
  wire::LocksRequest request;
  if (!command.arguments.empty()) {
    CO_ASSIGN_OR_RETURN(*request.mutable_path(), shell->path(command.arguments[0]));
  }
  if (breaks) {
    CO_ASSIGN_OR_RETURN(uint64_t sentence, parse_count(command.arguments[1], "a sentence"));
    request.set_sentence(sentence);
    request.set_break_lock(true);
  }
  auto asking = shell->session.ask<wire::LocksReply>(wire::LOCKS, request.SerializeAsString());
  CO_ASSIGN_OR_RETURN(auto reply, co_await asking);
  if (breaks) {
    Json object;
    object.text("path", request.path()).count("sentence", request.sentence());
    shell->out.done("broke the lock of sentence " + std::to_string(request.sentence()) + " of " +
                        printable(request.path()) + "; what was being written there is dropped",
                    object);
    co_return Status{};
  }
  for (const auto& open : reply.locks()) show_lock(shell, open);
  for (const auto& pair : reply.unanswered()) shell->out.note("note: " + pair + " could not be asked");
  if (!reply.unanswered().empty()) {
    co_return fail(Code::kUnavailable, reply.locks().empty() ? "nobody knows now whether a sentence is open; try again"
                                                             : "nobody knows now whether more sentences are open; try again");
  }
  if (reply.locks().empty() && !shell->out.json()) shell->out.note("no sentence is open");
  co_return Status{};
}

// Once read, a piece needs no server; behind it the same version is read on from whichever half has it.
Task<Status> run_stream(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  shell->out.flush();
  OutputSink sink(shell->env, shell->out.console());
  ReadWant want{.length = static_cast<uint32_t>(kChunkSizeMax)};
  Bytes text;
  size_t at = 0;
  bool first = true, last = false;
  std::optional<ReadAnswer> begun;
  TaskGroup keeping(shell->env.executor);
  for (;;) {
    size_t end = end_of_word(text, at);
    if (end == text.size() && !last) {
      text.erase(0, at);
      at = 0;
      auto reading = shell->session.read(path, want);
      auto read = co_await reading;
      // Half of one version is not followed by half of another.
      if (!read && read.error().code == Code::kNotFound && want.version) {
        co_return fail(Code::kUnavailable, printable(path) + ": the version that is streamed, " + want.version.to_string() +
                                               ", is gone, or only on a server that is away now; STREAM again for what is served meanwhile");
      }
      CO_ASSIGN_OR_RETURN(ReadAnswer answer, std::move(read));
      text += answer.bytes;
      want.offset += answer.bytes.size();
      want.version = answer.version;
      want.file = answer.file;
      last = answer.bytes.empty() || want.offset >= answer.size_bytes;
      answer.bytes.clear();
      if (!begun && !last) keeping.spawn(shell->session.keep_pinned(path, want, answer.server));
      if (!begun) begun = std::move(answer);
      continue;
    }
    if (end == at) break;
    if (!first) {
      auto pause = sleep_for(shell->env, 100ms);
      co_await pause;
    }
    first = false;
    auto writing = sink.write(text.substr(at, end - at));
    CO_RETURN_IF_ERROR(co_await writing);
    at = end;
  }
  end_line(shell, sink);
  note_whose(shell, *begun);
  co_return Status{};
}

}  // namespace understudy::client
