// What commands share that carry whole trees: many files at once, what was moved, and what could not be.
#pragma once

#include <fmt/format.h>

#include <set>

#include "client/commands/away_pairs.h"
#include "client/commands/commands.h"
#include "client/commands/doubts.h"
#include "client/commands/foreseen.h"
#include "client/files/disk_traits.h"
#include "client/files/local_calls.h"
#include "client/files/source_tree.h"
#include "client/session/half_away.h"
#include "client/session/patience.h"
#include "common/env/folder.h"
#include "common/env/line_window.h"
#include "common/env/sync.h"
#include "common/wire/convert.h"

namespace understudy::client {

inline std::string join_remote(const std::string& folder, const std::string& name) {
  return folder == "/" ? "/" + name : folder + "/" + name;
}

// Tasks at once, counts, and failures. One entry's own trouble ends nothing: the others go on, and what was
// left out is listed at the end.
struct Tree {
  // What a task takes of the room for those at once: what it may hold in memory, about.
  static constexpr uint64_t kSmall = 4, kLarge = 64, kRoom = 1024;
  static uint64_t weight(uint64_t size_bytes) { return size_bytes < (1 << 20) ? 16 : kLarge; }
  // Of a file that travels whole: four long ones fill any line, and each holds some 25 MB.
  static uint64_t weight_of_new(uint64_t size_bytes) {
    return std::max(weight(size_bytes), std::min(size_bytes >> 16, kRoom / 4));
  }
  // Each read counts alike. A long line needs many under way, and a narrow one or a slow disk few.
  static constexpr uint64_t kRead = 4096;
  static constexpr LineBudget kReads{256 * kRead, 64 * kRead, kRoom* kRead, std::chrono::milliseconds(400)};
  // Of files, each perhaps with the one that it replaces. The rest of what may be open is for folders and
  // connections.
  static uint64_t open_max(Env& env) { return std::clamp<uint64_t>(folders_of(env).open_max() / 8, 1, 64); }

  Tree(Shell* shell, std::string what)
      : shell(shell),
        slots(shell->env.executor, kRoom),
        open_files(shell->env.executor, open_max(shell->env)),
        reads(shell->env, kReads),
        bar(shell->out, std::move(what), 0),
        disks(shell->env),
        local_calls(shell->env),
        tasks(shell->env.executor) {}

  // `path`: of the entry that it is about, for whoever reads that it failed.
  Task<void> spawn(std::string path, Task<Status> work, uint64_t weight = kLarge) {
    auto slot = slots.acquire(weight);
    co_await slot;
    tasks.spawn(run(std::move(path), std::move(work), weight));
  }
  // The same of work that reads a file of the store, whose first MiB is asked for at once.
  Task<void> spawn_read(std::string path, Task<Status> work, uint64_t size_bytes) {
    const uint64_t weight = std::min(1 + (size_bytes >> 14), kLarge);
    co_await slots.acquire(weight);
    auto share = co_await reads.take(kRead);
    if (weight == kLarge) share->went_unused();  // Its time says how large it is.
    tasks.spawn(run(std::move(path), std::move(work), weight, std::move(share)));
  }
  // Until what was spawned has ended.
  Task<void> finish() {
    auto ended = tasks.join();
    co_await ended;
  }
  // Nobody there, nobody known, no room, another tree by now: the next entry would meet the same.
  static bool ends_all(const Error& error) {
    return nobody_answered(error) || error.code == Code::kUnauthenticated || error.code == Code::kNoSpace ||
           error.message.ends_with(kNotAsListed);
  }
  // Notes what went wrong with an entry.
  void check(const std::string& path, const Status& status) {
    if (status) return;
    const Error& error = status.error();
    // Perhaps by where it is on the other side.
    const std::string name =
        (path.find('/') == path.npos ? "" : "/") + printable_whole(last_name(path)) + ": ";
    const bool named = error.message.contains(name) || error.message.ends_with(kNotAsListed);
    Error told{error.code, named ? error.message : printable_whole(path) + ": " + error.message};
    if (error.code == Code::kNoSpace && goes_on_when_full) {
      if (!full) full = std::move(told);
      ++without_room;
    } else if (!ends_all(error)) {
      failures.push_back(std::move(told));
    } else if (!stopped) {
      stopped = std::move(told);
    }
  }
  // The same where no content is missing for it: a mode or time was not set, or the disk takes no links.
  void check_harmless(const std::string& path, const Status& status) {
    const size_t before = failures.size();
    check(path, status);
    without_harm += failures.size() - before;
  }
  // When all else is done: files that were left out for their pair, or for a half of it, end the command as a
  // timeout does. So nothing is deleted that may be one of them under its old name.
  void stop_for_away_pairs() {
    const std::string what = away.what_is_left_out();
    const auto waiting = std::ranges::count(failures, Code::kUnavailable, &Error::code);
    if ((what.empty() && waiting == 0) || stopped) return;
    const std::string why = what.empty() ? counted(waiting, "file") + " left out, as listed"
                                         : what + " left out, because no server acts there";
    stopped = {Code::kUnavailable, why + "; the other files are done: see STATUS, and try again"};
  }
  // When the deletions are done too.
  void stop_if_full() {
    if (!full || stopped) return;
    stopped = {Code::kNoSpace, fmt::format("{}; {} left out for that, {} deleted", full->message,
                                           counted(without_room, "name"), counted(removed, "name"))};
  }
  void moved(uint64_t size_bytes) {
    ++files;
    bytes += size_bytes;
    bar.show(bytes, shell->env.clock.now());
  }
  // Is there already: not carried again.
  void unchanged_file(uint64_t size_bytes) {
    ++files;
    ++unchanged;
    bytes += size_bytes;
  }
  // It was there when its folder was listed, and is not now: the copy is as whole as what it is a copy of.
  void vanished(const std::string& path) {
    shell->out.note("note: " + printable_whole(path) + " vanished meanwhile");
    ++gone;
  }
  // OK if the error is that a local file or folder is not there any more.
  Status unless_vanished_here(const std::string& local, Status status) {
    auto is_gone = [](Code code) { return code == Code::kNotFound || code == Code::kNotFolder; };
    if (status || !is_gone(status.error().code)) return status;
    if (auto there = shell->env.disk.info(local); there || !is_gone(there.error().code)) return status;
    vanished(local);
    return {};
  }
  // One for all its files, so that they can be compared together.
  const std::optional<HashKey>& hash_key() {
    if (!hash_key_) hash_key_ = HashKey::draw(shell->env.random);
    return hash_key_;
  }
  // In place of doing it.
  void would(std::string_view what, const std::string& path) { would_if(true, foreseen.add(what, path)); }
  void would_if(bool needed, Foreseen::Line* line) {
    const bool shown = needed && !would_be_renamed.contains(line->path);
    would_do += shown;
    foreseen.decide(line, shown);
  }
  // In place of the deletion, and of the copy if nothing else differs.
  void would_rename(const std::string& from, const std::string& to, bool is_all) {
    if (shell->out.json()) {
      shell->out.object(Json().text("path", to).text("would", "rename").text("from", from));
    } else {
      shell->out.line("rename " + printable_whole(from) + " to " + printable_whole(to));
    }
    would_be_renamed.insert(from);
    if (is_all) would_be_renamed.insert(to);
    ++would_do;
  }
  // The last word: what was done, and what was not.
  Status report(std::string_view what, const std::string& path) {
    Json object;
    object.text("path", path).count("files", files).count("folders", folders).count("links", links);
    object.count("bytes", bytes)
        .count("failed", failures.size())
        .count("unchanged", unchanged)
        .count("removed", removed)
        .count("vanished", gone)
        .count("renamed", renamed)
        .count("outdated", outdated + lost + spared);
    if (rearranged) object.truth("rearranged", true);
    if (deletions_wait) object.truth("held_back", true);
    const bool nothing = files + folders + links + would_do == 0;
    if (!stopped && !(nothing && failures.size() == 1)) {
      std::string text = fmt::format("{} {}: {}, {}, {}, {}", what, printable(path), counted(files, "file"),
                                     counted(folders, "folder"), counted(links, "link"), format_size(bytes));
      if (unchanged > 0) text += fmt::format("; {} unchanged", counted(unchanged, "file"));
      if (renamed > 0) text += fmt::format("; {} renamed", counted(renamed, "file"));
      if (removed > 0) text += fmt::format("; {} deleted", counted(removed, "name"));
      if (gone > 0) text += fmt::format("; {} vanished meanwhile", counted(gone, "name"));
      if (dry_run)
        text = fmt::format("{} {}: {} to make, nothing is changed", what, printable(path),
                           counted(would_do, "change"));
      shell->out.done(text, object);
    }
    return tell_failures();
  }
  Status tell_failures() {
    if (!stopped && !held_back && failures.size() == 1) return std::unexpected(failures[0]);
    for (const Error& error : failures) shell->out.error(error);
    if (stopped) return std::unexpected(of_all(*stopped));
    if (held_back) return std::unexpected(*held_back);
    if (failures.empty()) return {};
    const size_t restless = std::ranges::count_if(
        failures, [](const Error& error) { return error.message.ends_with(kStoredAsReadLast); });
    std::string what;
    if (restless < failures.size())
      what = counted(failures.size() - restless, "name") + (dry_run ? " would be left out" : " left out");
    if (restless > 0) what += (what.empty() ? "" : ", ") + counted(restless, "file") + " stored amid changes";
    return fail(failures.back().code, what + (dry_run ? ", as listed" : ", as listed; all else is done"));
  }

  Shell* shell;
  Semaphore slots;
  Semaphore open_files;  // Local ones.
  LineWindow reads;
  ProgressBar bar;
  LocalDisks disks;
  LocalCalls local_calls;
  Foreseen foreseen{&shell->out};
  std::optional<SourceTree> source;  // On the way into the store.
  AwayPairs away;
  Doubts doubts;
  bool has_settled = false;        // It has waited for those that end soon.
  std::vector<Error> failures;     // Of single entries.
  std::optional<Error> stopped;    // What ends it all.
  std::optional<Error> held_back;  // Why nothing was deleted, though all else is done.
  size_t without_harm = 0;         // Of the failures, those that leave no content out: see check_harmless().
  std::vector<std::string> folders_spared;  // Local ones that stand where a file or link belongs.
  std::set<std::string> saved_meanwhile;    // Local files, at paths that a renamed one was to get.
  uint64_t files = 0, folders = 0, links = 0, bytes = 0;
  uint64_t unchanged = 0;  // Of the files.
  uint64_t outdated = 0;   // Of the files: their newest version is missing,
  uint64_t lost = 0;       // or is lost;
  uint64_t spared = 0;     // or may be lost, and the local file stays.
  std::multimap<uint64_t, std::optional<FileTime>> lost_versions;  // Their sizes and times.
  uint64_t removed = 0, renamed = 0, would_do = 0, gone = 0;
  bool rearranged = false;      // In the store, while it was read.
  bool met_others = false;      // Files that have got the name of a listed one since.
  bool deletions_wait = false;  // For a later run, with or without an error.
  bool dry_run = false;
  bool would_delete = false;  // Something local.
  // Nothing more is sent once a disk is full, but the walk goes on to what it deletes: that makes room.
  bool goes_on_when_full = false;
  std::optional<Error> full;
  uint64_t without_room = 0;
  std::set<std::string> would_be_renamed;  // Old and new paths.
  TaskGroup tasks;                         // Last: its tasks use the rest.

 private:
  // What a refusal says of its own request is not so of those before it.
  static Error of_all(Error error) {
    for (const std::string_view advice : {kNothingWasChanged, kMayYetHappen}) {
      if (!error.message.ends_with(advice)) continue;
      error.message.resize(error.message.size() - advice.size());
      error.message += "; a part of the tree may be done: run the command again";
    }
    return error;
  }
  Task<void> run(std::string path, Task<Status> work, uint64_t weight,
                 std::unique_ptr<LineWindow::Share> share = nullptr) {
    Status status = co_await work;
    check(path, status);
    share.reset();
    slots.release(weight);
  }

  std::optional<HashKey> hash_key_;
};

struct FolderPair {
  std::string local;
  std::string remote;
  Attributes attributes;
  uint64_t id = 0;  // In the store.
};

// By every byte, and those bits of the mode (sync.cc).
Task<Result<bool>> same_content(Tree* tree, std::string local, std::string path, ListedFile listed,
                                uint32_t mode_bits);

}  // namespace understudy::client
