#include "ss/store/chunk_freer.h"

#include <algorithm>
#include <functional>

#include "common/env/aside.h"
#include "ss/core/compaction.h"
#include "ss/core/purge.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr size_t kRowsAtOnce = 1000;  // Of the index, in a row.
constexpr size_t kRowsAtFirst = 8;    // Of a file that is appended to, few versions are new.
constexpr uint32_t kChunksLikeAVersion = 64;
// They take some statements of the index, in one go, when the record is durable.
constexpr int kChunksInRecord = 1000;
// A walk is made again only after this many times as long as it took.
constexpr int kRestAfterWalk = 20;
constexpr Duration kRestWorthKeeping = 1s;
constexpr size_t kManyVersions = 5000;  // Of which it takes its time in any case.
constexpr Duration kRestMin = 5s;
constexpr Duration kRestAfterDamage = 1min;  // As often as a repair is tried.
// Changes in flight at the end of the walk are waited for.
constexpr int kSyncsWaitedFor = 50;
constexpr size_t kReadWhileHeld = 256;  // Versions.

}  // namespace

void ChunkFreer::keep_unfinished() {
  for (const auto& [file, from] : core_.index().staged()) unfinished_.insert(file);
}

void ChunkFreer::give_up_unfinished_if_due(bool awaits_partner) {
  if (unfinished_.empty()) return;
  const Instant now = env_.clock.now();
  if (awaits_partner || unfinished_until_ == Instant{}) unfinished_until_ = now + ChunkPins::kKeptFor;
  const auto space = env_.disk.space(core_.options().folder);
  const bool room_is_wanted = !core_.has_room() || (space && runs_full(space->free_bytes, space->total_bytes));
  if (room_is_wanted || now >= unfinished_until_) unfinished_.clear();
}

void ChunkFreer::note_version(const VersionRow& version) {
  if (version.file == walk_.file && version.size_bytes > 0) walk_.fresh.push_back(version.lsn);
}

void ChunkFreer::note_chunk(const ChunkRow& chunk) {
  if (chunk.file == walk_.file && !walk_.fresh_chunks_from) walk_.fresh_chunks_from = chunk.lsn;
}

void ChunkFreer::note_list(FileId file, ChunkRefs named, uint32_t level) {
  if (file == walk_.file) walk_.fresh_lists.emplace_back(std::move(named), level);
}

void ChunkFreer::note_trim(FileId file) {
  unfinished_.erase(file);
  if (unreadable_.contains(file)) not_before_.erase(file);
  if (core_.pins().holds(file)) trimmed_while_pinned_.insert(file);
}

// Pins of durable chunks are those of an upload or a copy. Beside one, a look is worth it only if versions have
// gone: the file may be huge.
bool ChunkFreer::is_to_be_left(FileId file) const {
  const Lsn durable = core_.log().durable_end();
  if (core_.failure()) return true;
  if (!core_.pins().holds(file, durable)) return false;
  return !trimmed_while_pinned_.contains(file) || core_.pins().may_need_others(file, durable);
}

bool ChunkFreer::is_in_flight(FileId file) const {
  return core_.is_open(file) || core_.is_appending_beside(file) || core_.is_trimming(file);
}

// True: nothing of the file is on its way, and all that its versions name is noted.
Task<Result<bool>> ChunkFreer::quiet_moment(FileId file) {
  struct LetIn {
    ChunkFreer* freer;
    ~LetIn() {
      freer->held_back_ = kNoFile;
      freer->let_in_.notify_all();
    }
  } at_the_end{this};
  // Most of what came meanwhile is read while nobody waits.
  for (size_t before = SIZE_MAX; walk_.unread() > kReadWhileHeld;) {
    if (walk_.unread() >= std::exchange(before, walk_.unread())) co_return false;
    CO_RETURN_IF_ERROR(co_await note_named_in_new(walk_.unread()));
  }
  if (is_to_be_left(file)) co_return false;
  held_back_ = file;
  for (int syncs = 0; syncs < kSyncsWaitedFor && walk_.unread() <= 2 * kReadWhileHeld; ++syncs) {
    CO_RETURN_IF_ERROR(co_await note_named_in_new(walk_.unread()));
    if (!is_in_flight(file) && walk_.unread() == 0) co_return true;
    auto flush = core_.log().flush();
    CO_RETURN_IF_ERROR(co_await flush);
  }
  co_return false;
}

Task<Status> ChunkFreer::free_chunks(FileId file, std::vector<Future<Status>>* under_way) {
  if (unfinished_.contains(file)) {
    CO_ASSIGN_OR_RETURN(const auto head, core_.index().head(file));
    if (!head || !head->deleted() || head->time_us != kPurgedUs) co_return Status{};
    unfinished_.erase(file);
  }
  if (auto at = not_before_.find(file); at != not_before_.end()) {
    if (env_.clock.now() < at->second) co_return Status{};
    not_before_.erase(at);
  }
  const Status freed = co_await look_and_free(file, under_way);
  if (freed || freed.error().code != Code::kCorrupt) {
    unreadable_.erase(file);
    co_return freed;
  }
  not_before_[file] = env_.clock.now() + kRestAfterDamage;
  co_return unreadable_.insert(file).second ? freed : Status{};
}

Task<Status> ChunkFreer::look_and_free(FileId file, std::vector<Future<Status>>* under_way) {
  if (core_.is_trimming(file) || is_to_be_left(file)) co_return Status{};
  struct OneWalk {
    Walk* walk;
    Workers* workers;
    OneWalk(Walk* w, Workers* aside, FileId file) : walk(w), workers(aside) { *walk = {.file = file}; }
    OneWalk(const OneWalk&) = delete;
    ~OneWalk() {
      // Even to free millions takes its time.
      if (walk->named.size() > kChunksInTurn) (void)workers->run([named = std::move(walk->named)]() mutable { named.clear(); });
      *walk = {};
    }
  } one(&walk_, &env_.workers, file);
  if (core_.pins().may_need_others(file)) {
    // A list chunk that came before the walk is to be in the index: it has to go before what it names.
    auto flush = core_.log().flush();
    CO_RETURN_IF_ERROR(co_await flush);
  }
  const Instant began = env_.clock.now();
  Lsn from = staged_from(file);
  CO_ASSIGN_OR_RETURN(auto unnamed, co_await unnamed_chunks(file, from));
  if (!unnamed.empty() && from != kNoLsn) {
    // An older version may name one that was damaged, and stored anew.
    from = kNoLsn;
    CO_ASSIGN_OR_RETURN(unnamed, co_await unnamed_chunks(file, from));
  }
  const Instant now = env_.clock.now();
  const Duration rest =
      std::max<Duration>(kRestAfterWalk * (now - began), walk_.versions >= kManyVersions ? kRestMin : 0s);
  if (rest >= kRestWorthKeeping) not_before_[file] = now + rest;
  const bool none = unnamed.empty();
  if (none) trimmed_while_pinned_.erase(file);
  if (none && (is_in_flight(file) || core_.pins().holds(file))) co_return Status{};
  for (size_t at = 0;;) {
    CO_ASSIGN_OR_RETURN(const bool quiet, co_await quiet_moment(file));
    // From here to the append nothing waits.
    if (!quiet || core_.pins().may_need_others(file) || core_.failure()) co_return Status{};
    if (none && (core_.pins().holds(file) || staged_from(file) < from)) co_return Status{};
    if (none) co_return core_.index().end_staged(file, walk_.fresh_chunks_from);
    wire::TrimRecord record;
    record.set_file_id(number(file));
    for (; at < unnamed.size() && record.chunks_size() < kChunksInRecord; ++at) {
      const ChunkRow& chunk = unnamed[at];
      if (is_needed(file, chunk.hash)) continue;  // Named meanwhile, or pinned.
      auto* freed = record.add_chunks();
      freed->set_hash(chunk.hash.bytes.data(), chunk.hash.bytes.size());
      freed->set_lsn(number(chunk.lsn));
      freed->set_size(chunk.size);
      core_.begin_freeing(file, chunk.hash);
    }
    if (at == unnamed.size()) trimmed_while_pinned_.erase(file);
    if (record.chunks_size() == 0) co_return Status{};
    auto done = core_.append_trim(std::move(record));
    if (at == unnamed.size()) {
      under_way->push_back(std::move(done));
      co_return Status{};
    }
    CO_RETURN_IF_ERROR(co_await done);
  }
}

bool ChunkFreer::is_needed(FileId file, const ChunkHash& hash) const {
  return walk_.named.contains(hash) || core_.pins().find(file, hash);
}

Lsn ChunkFreer::staged_from(FileId file) const {
  const auto& staged = core_.index().staged();
  const auto found = staged.find(file);
  return found == staged.end() ? kNoLsn : found->second;
}

// From the newest version back to the first that stands before that position.
Task<Status> ChunkFreer::note_named_in_file(FileId file, Lsn from) {
  size_t at_once = kRowsAtFirst;
  for (Version below;; at_once = std::min(4 * at_once, kRowsAtOnce)) {
    CO_ASSIGN_OR_RETURN(auto rows, core_.index().versions_of(file, below, at_once));
    if (rows.empty()) co_return Status{};
    below = rows.back().version;
    for (const VersionRow& row : rows) {
      if (row.lsn < from) co_return Status{};
      if (row.trimmed || row.size_bytes == 0) continue;
      ++walk_.versions;
      CO_RETURN_IF_ERROR(co_await note_named_in_version(row.lsn));
    }
    if (!turns_.is_over(static_cast<uint32_t>(rows.size()))) continue;
    auto turn = turns_.others();
    co_await turn;
  }
}

Task<Status> ChunkFreer::note_named_in_new(size_t at_most) {
  for (; at_most > 0 && walk_.unread() > 0; --at_most) {
    if (walk_.fresh_lists.empty()) {
      const Lsn lsn = walk_.fresh.front();
      walk_.fresh.pop_front();
      CO_RETURN_IF_ERROR(co_await note_named_in_version(lsn));
    } else {
      auto [named, level] = std::move(walk_.fresh_lists.front());
      walk_.fresh_lists.pop_front();
      CO_RETURN_IF_ERROR(co_await note_named(walk_.file, std::move(named), level));
    }
  }
  co_return Status{};
}

// What the version at that place names, list chunks too.
Task<Status> ChunkFreer::note_named_in_version(Lsn lsn) {
  CO_ASSIGN_OR_RETURN(StoredVersionRef version, co_await contents_.load(lsn, 0));
  // The versions of a log differ only at their ends.
  const ChunkRefs before = std::exchange(walk_.last_top, version->top());
  ChunkRefs others(std::ranges::mismatch(walk_.last_top, before).in1, walk_.last_top.end());
  co_return co_await note_named(version->file(), std::move(others), version->list_level());
}

// These, and all under them.
Task<Status> ChunkFreer::note_named(FileId file, ChunkRefs entries, uint32_t level) {
  uint32_t looked_at = kChunksLikeAVersion;
  for (;; --level) {
    ChunkRefs below;
    looked_at += static_cast<uint32_t>(std::min<size_t>(entries.size(), kChunksInTurn));
    Turns turns(env_, kChunksInTurn);
    for (const auto& ref : entries) {
      if (turns.is_over(level == 0 ? 1 : kListSizeMin)) co_await turns.others();
      walk_.named.insert(ref.hash);
      if (level == 0 || !walk_.lists_read.insert(ref.hash).second) continue;
      CO_ASSIGN_OR_RETURN(ChunkRefs more, co_await contents_.read_list(file, ref, level - 1));
      below.insert(below.end(), more.begin(), more.end());
    }
    if (level == 0) break;
    entries = std::move(below);
  }
  if (!turns_.is_over(looked_at)) co_return Status{};
  auto turn = turns_.others();
  co_await turn;
  co_return Status{};
}

// A list chunk comes before what it names: that is older, unless it was damaged and stored anew.
Task<Result<std::vector<ChunkRow>>> ChunkFreer::unnamed_chunks(FileId file, Lsn from) {
  CO_RETURN_IF_ERROR(co_await note_named_in_file(file, from));
  std::vector<ChunkRow> unnamed;
  for (std::optional<ChunkHash> after;;) {
    CO_ASSIGN_OR_RETURN(auto rows, core_.index().chunks_of(file, after, kRowsAtOnce));
    if (rows.empty()) break;
    after = rows.back().hash;
    for (const ChunkRow& row : rows) {
      if (row.lsn >= from && !walk_.named.contains(row.hash)) unnamed.push_back(row);
    }
    auto turn = yield_now(env_);
    co_await turn;
  }
  const auto rows = std::make_shared<std::vector<ChunkRow>>(std::move(unnamed));
  co_await aside_if_long(env_, rows->size(), [rows] {
    std::ranges::sort(*rows, std::greater(), [](const ChunkRow& row) { return std::pair(may_be_list(row.size), row.lsn); });
  });
  co_return std::move(*rows);
}

}  // namespace understudy
