// The pushes of SyncWrites: which versions leave when, and what their answers mean.
#include <algorithm>
#include <span>
#include <tuple>
#include <utility>

#include "common/env/env_util.h"
#include "common/wire/convert.h"
#include "ss/core/ahead_window.h"
#include "ss/core/epoch_fence.h"
#include "ss/links/sync_writes.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr size_t kFilesInPush = 256;
constexpr uint64_t kFullPushBytes = 512 << 10;
constexpr uint64_t kEnclosedInSmallPush = kFullPushBytes / 2;  // Others still find room beside it.
constexpr ptrdiff_t kSinglesFirst = 4;  // In each push, ahead of trees: half of it at most.
constexpr size_t kBigPushesAtOnce = 4;  // Whatever their sizes.
constexpr uint64_t kPassingPart = 8;    // Beyond those, one goes that is at most such a part of the smallest.
constexpr Duration kRetryMin = 10ms;
constexpr Duration kRetryMax = 200ms;
// For what the hints refuse and nobody waits for: the other half may be away for days.
constexpr Duration kRestMax = 1min;
constexpr size_t kHeldRememberedMax = 1 << 16;

// Whether it may be of an upload whose new chunks are on the other half already.
bool may_have_gone_ahead(const wire::VersionRecord& version) {
  const bool is_long =
      version.list_level() > 0 || static_cast<uint64_t>(version.chunks_size()) > AheadWindow::kFirstChunk;
  return version.kind() == wire::CHANGE_PUT && is_long;
}

}  // namespace

Task<void> SyncWrites::run() {
  tasks_.spawn(look_at_limits());
  for (bool took = false;;) {
    auto work = work_.wait();
    Epoch epoch = fence_->serving();
    const bool rest = std::exchange(took, false);
    if (epoch != kNoEpoch) {
      if (!passing_) {
        std::vector<Pushed> singles;
        for (const FileId file : due_to_pass()) singles.push_back(take(file));
        if (!singles.empty()) begin_push(Push::kPassing, std::move(singles));
      }
      if (small_pushes_ == 0 || (pushed_in_ == epoch && (fits_a_full_push() || turn_beside(0)))) {
        std::vector<Pushed> batch = take_small(rest);
        took = !batch.empty();
        pushed_in_ = epoch;
        if (took) begin_push(Push::kSmall, std::move(batch));
      }
      while (auto file = take_big()) begin_push(Push::kBig, {take(*file)});
    }
    if (!took) co_await work;
  }
}

void SyncWrites::begin_push(Push::Kind kind, std::vector<Pushed> files) {
  const bool single =
      std::ranges::none_of(files, [this](const Pushed& one) { return files_.at(one.file).of_many; });
  small_pushes_ += kind == Push::kSmall;
  tree_pushes_ += !single;
  passing_ |= kind == Push::kPassing;
  Push push{fence_->serving(), round_, kind, single, std::move(files)};
  tasks_.spawn(kind == Push::kBig ? push_big(std::move(push)) : run_push(std::move(push)));
}

// None if they fill a push: then they need the line as much as the tree does.
std::vector<FileId> SyncWrites::due_to_pass() const {
  std::vector<FileId> due;
  if (tree_pushes_ == 0 || !holders_->lets_singles_pass()) return due;
  const Instant now = env_.clock.now();
  uint64_t bytes = 0;
  for (const auto& [id, file] : files_) {
    if (file.of_many || file.big || file.pushes > 0 || !file.is_due(now)) continue;
    due.push_back(id);
    bytes += std::min(file.size_bytes, kInlineSizeMax);
  }
  if (due.size() >= kFilesInPush || bytes >= kFullPushBytes) due.clear();
  return due;
}

bool SyncWrites::File::is_due(Instant now) const {
  const bool may_follow = sent && wanted > sent && !out_of_step && !big;
  return (pushes == 0 || may_follow) && wanted > held && now >= not_before;
}
bool SyncWrites::File::has_failed() const { return retry > kRetryMin; }

SyncWrites::Pushed SyncWrites::take(FileId id) {
  File& file = files_.at(id);
  const bool follows = file.pushes++ > 0;
  const Version sent = std::exchange(file.sent, {});
  if (!follows) file.out_of_step = false;
  return {.file = id, .onto = follows ? sent : file.from, .follows = follows};
}

// Those that have waited longest first: announcements go in the order of the log, and wait for them.
// `rest`: of what a push has just been taken from.
std::vector<SyncWrites::Pushed> SyncWrites::take_small(bool rest) {
  std::vector<std::tuple<Lsn, FileId, File*>> due;
  const Instant now = env_.clock.now();
  const std::vector<FileId> passing = due_to_pass();
  for (auto& [id, file] : files_) {
    if (!file.big && file.is_due(now) && !std::ranges::binary_search(passing, id))
      due.emplace_back(file.wanted_at, id, &file);
  }
  std::ranges::sort(due);
  auto front = due.begin();
  for (auto at = front; at != due.end() && front - due.begin() < kSinglesFirst; ++at) {
    if (!std::get<File*>(*at)->of_many) std::rotate(front++, at, at + 1);
  }
  size_t count = 0;
  uint64_t bytes = 0;
  auto is_full = [&] { return count == kFilesInPush || bytes >= kFullPushBytes; };
  while (count < due.size() && !is_full())
    bytes += std::min(std::get<File*>(due[count++])->size_bytes, kInlineSizeMax);
  backlog_ = is_full() || (backlog_ && small_pushes_ > 0);
  std::vector<Pushed> batch;
  if (count == 0) return batch;
  if (small_pushes_ > 0 && !(fits_a_full_push() && (is_full() || rest))) {
    const auto turn = turn_beside(bytes);
    if (!turn) return batch;
    if (*turn > now) {
      if (std::exchange(paced_until_, *turn) != *turn) tasks_.spawn(wake_after(*turn - now));
      return batch;
    }
  }
  for (const auto& [at, id, file] : std::span(due).first(count)) batch.push_back(take(id));
  return batch;
}

bool SyncWrites::fits_a_full_push() const { return small_pushes_ < budget_.bytes / kFullPushBytes; }

// Of a push that is not full. Beside a tree single writes go with that; hints that are under way together are
// not weighed together.
std::optional<Instant> SyncWrites::turn_beside(uint64_t bytes) const {
  if (backlog_ || !holders_->is_other_half()) return std::nullopt;
  return pace_.next(small_pushes_, bytes);
}

std::optional<FileId> SyncWrites::take_big() {
  // Hints that are under way together are not weighed together.
  const uint64_t budget =
      holders_->is_other_half() ? big_budget_.bytes : std::min(big_budget_.bytes, kPushBytes);
  const bool full = big_pushes_.size() >= kBigPushesAtOnce && big_bytes_ >= budget;
  const uint64_t bytes_max = full ? *big_pushes_.begin() / kPassingPart : UINT64_MAX;
  if (bytes_max < kInlineSizeMax) return std::nullopt;
  Instant now = env_.clock.now();
  std::optional<FileId> oldest;
  for (const auto& [id, file] : files_) {
    if (file.big && file.push_bytes <= bytes_max && file.is_due(now) &&
        (!oldest || file.wanted_at < files_.at(*oldest).wanted_at))
      oldest = id;
  }
  return oldest;
}

Task<void> SyncWrites::run_push(Push push) {
  SecondHolders::Load loaded = co_await load(&push);
  if (!loaded.versions.empty()) co_await send(&push, std::move(loaded));
  for (const Pushed& one : push.files) {
    if (push.round != round_) break;
    File& file = files_.at(one.file);
    --file.pushes;
    file.changed.notify_all();
    close_if_settled(one.file);
  }
  small_pushes_ -= push.kind == Push::kSmall;
  tree_pushes_ -= !push.single;
  if (push.kind == Push::kPassing) passing_ = false;
  work_.notify_all();
}

Task<void> SyncWrites::push_big(Push push) {
  const FileId file = push.files.front().file;
  const uint64_t size = files_.at(file).push_bytes;
  const Instant began = env_.clock.now();
  const auto counted = big_pushes_.insert(size);
  big_bytes_ += size;
  co_await run_push(std::move(push));
  const bool failed = files_.contains(file) && files_.at(file).has_failed();
  big_budget_.carried(size, env_.clock.now() - began, !failed && big_bytes_ >= big_budget_.bytes / 2);
  big_pushes_.erase(counted);
  big_bytes_ -= size;
  work_.notify_all();
}

bool SyncWrites::brings(FileId file, Version version) const {
  return holders_->is_other_half() && held(file, version) == Held::kNotYet && !files_.at(file).has_failed();
}

void SyncWrites::chunk_leaves(FileId file, uint64_t bytes) {
  auto at = files_.find(file);
  if (at == files_.end() || at->second.bytes_to_send < bytes) return;
  at->second.bytes_to_send -= bytes;
  sent_at_ = at->second.sent_at = env_.clock.now();
}

// Tried again, a little later each time, until the file is deleted.
void SyncWrites::put_off(FileId id, const std::string& why) {
  why_ = why;
  auto at = files_.find(id);
  if (at == files_.end()) return;
  File& file = at->second;
  file.from = file.held;
  file.out_of_step = true;
  file.lacks = Lacks::kUnknown;
  if (is_deleted(id)) return file.give_up();
  const Duration longest = holders_->is_other_half() ? kRetryMax : kRestMax;
  const Duration pause = std::min(file.retry, longest);
  file.not_before = env_.clock.now() + pause;
  tasks_.spawn(wake_after(pause));
  file.retry = std::min(pause * 2, longest);
}

void SyncWrites::hurry(File* file) {
  file->retry = std::min(file->retry, kRetryMax);
  if (file->not_before <= env_.clock.now() + kRetryMax) return;
  file->not_before = env_.clock.now();
  work_.notify_all();
}

void SyncWrites::wake() {
  for (auto& [id, file] : files_) hurry(&file);
  work_.notify_all();
}

Task<void> SyncWrites::wake_after(Duration delay) {
  auto pause = sleep_for(env_, delay);
  co_await pause;
  work_.notify_all();
}

// About. Of a file that has only grown it is what was added.
uint64_t SyncWrites::bytes_to_push(const wire::FetchedFile& file) const {
  uint64_t bytes = file.versions().rbegin()->size_bytes();
  auto appends = [](const wire::VersionRecord& version) { return version.kind() == wire::CHANGE_APPEND; };
  if (std::ranges::all_of(file.versions(), appends)) {
    const auto before = store_->info(FileId{file.file_id()}, from_wire(file.versions(0).parent()));
    if (before) bytes -= std::min(bytes, before->size_bytes);
  }
  return std::max(bytes, kInlineSizeMax);
}

// Of a version that was fetched without its content. Retention takes only what both halves have had.
void SyncWrites::note_if_lost(FileId file, Version version) {
  const auto at = files_.find(file);
  const auto content = kept_content(file, version);
  if (at != files_.end() && (!content || *content)) at->second.lost.insert(version);
}

// Adds its new chunks, if they are few enough for that push.
Task<bool> SyncWrites::enclose(const Push* push, const wire::FetchedFile* fetched,
                               SecondHolders::Load* load) {
  const Lacks lacks = files_.at(FileId{fetched->file_id()}).lacks;
  if (!holders_->is_other_half() || lacks == Lacks::kUnknown) co_return false;
  const uint64_t taken = load->enclosed ? load->enclosed->ByteSizeLong() : 0;
  const uint64_t as_inline = kInlineSizeMax * static_cast<uint64_t>(fetched->versions_size());
  const auto left_of = [taken](uint64_t bytes) { return bytes - std::min(taken, bytes); };
  const uint64_t room = push->kind == Push::kBig       ? enclosed_.bytes()
                        : push->kind == Push::kPassing ? left_of(EnclosedRoom::kBytesInPushMax)
                                                       : std::min(as_inline, left_of(kEnclosedInSmallPush));
  const bool went_ahead = std::ranges::any_of(fetched->versions(), may_have_gone_ahead);
  std::optional<wire::Enclosure> chunks(std::in_place);
  if (lacks == Lacks::kNewChunks) chunks = co_await store_->enclose(fetched, went_ahead ? 0 : room);
  if (!chunks) co_return false;
  if (!load->enclosed) load->enclosed.emplace();
  for (auto& chunk : *chunks->mutable_chunks()) *load->enclosed->add_chunks() = std::move(chunk);
  co_return true;
}

// Notes in the push which versions of each file it has; of some files none. Nothing once all were forgotten.
Task<SecondHolders::Load> SyncWrites::load(Push* push) {
  SecondHolders::Load load;
  if (push->round != round_) co_return load;
  wire::FetchRequest fetch;
  // Files of which the second holder lacks many versions add more than was thought.
  fetch.set_bytes_max(
      push->kind == Push::kBig ? kPushBytes : std::max(backlog_ ? 0 : budget_.bytes, kFullPushBytes * 3 / 2));
  for (const Pushed& one : push->files) {
    auto* item = fetch.add_items();
    item->set_file_id(number(one.file));
    *item->mutable_from() = to_wire(one.onto);
    *item->mutable_to() = to_wire(files_.at(one.file).wanted);
  }
  auto fetched = co_await store_->fetch(std::move(fetch));
  if (push->round != round_) co_return load;
  if (!fetched || fetched->files_size() != static_cast<int>(push->files.size())) {
    for (const Pushed& one : push->files) put_off(one.file, fetched ? "" : fetched.error().message);
    co_return load;
  }
  for (size_t i = 0; i < push->files.size(); ++i) {
    Pushed& one = push->files[i];
    wire::FetchedFile& file = *fetched->mutable_files(static_cast<int>(i));
    if (file.versions_size() == 0) {
      // Behind the bytes of the others; or what the second holder has is not in this line.
      if (file.outcome() != wire::FetchedFile::NOT_YET)
        put_off(one.file, "the second holder has other versions of a file");
      // Or retention took what these go onto: from the oldest that is left, and the answer says what is
      // there.
      if (file.outcome() == wire::FetchedFile::GONE) files_.at(one.file).from = {};
      continue;
    }
    if (std::ranges::any_of(file.versions(), is_big)) {
      const bool enclosed = co_await enclose(push, &file, &load);
      if (push->round != round_) co_return SecondHolders::Load();
      if (!enclosed && push->kind != Push::kBig) {
        files_.at(one.file).big = true;
        files_.at(one.file).push_bytes = bytes_to_push(file);
        continue;
      }
    }
    one.first = load.versions.size();
    for (auto& version : *file.mutable_versions()) {
      if (version.trimmed()) note_if_lost(one.file, from_wire(version.version()));
      one.versions.emplace_back(from_wire(version.version()), version.kind() == wire::CHANGE_CHECKPOINT);
      load.versions.push_back(std::move(version));
    }
  }
  co_return load;
}

Task<void> SyncWrites::send(Push* push, SecondHolders::Load load) {
  const size_t count = load.versions.size();
  const uint64_t enclosed_bytes = load.enclosed ? load.enclosed->ByteSizeLong() : 0;
  if (push->kind == Push::kBig && load.enclosed && !enclosed_.begin(enclosed_bytes)) load.enclosed.reset();
  const bool enclosed = load.enclosed.has_value();
  for (int i = 0; enclosed && i < load.enclosed->chunks_size(); ++i) {
    const wire::EnclosedChunk& chunk = load.enclosed->chunks(i);
    chunk_leaves(FileId{chunk.file_id()}, chunk.content().size() + chunk.patched().chunk().size());
  }
  uint64_t bytes = enclosed_bytes;
  for (const auto& version : load.versions) bytes += version.ByteSizeLong();
  const Instant sent = env_.clock.now();
  if (push->kind == Push::kSmall) {
    for (const Pushed& one : push->files) {
      if (!one.versions.empty() && holders_->is_other_half())
        files_.at(one.file).sent = one.versions.back().first;
    }
    pace_.left(sent, bytes);
    work_.notify_all();
  }
  load.single = push->single;
  auto answer = co_await holders_->hold(push->epoch, std::move(load));
  const Duration took = env_.clock.now() - sent;
  if (push->kind == Push::kSmall) {
    budget_.carried(bytes, took, answer && backlog_);
    if (answer) small_push_held_at_ = sent + took;
    pace_.ended(sent + took, bytes, answer && answer->other_half ? std::optional(took) : std::nullopt);
  } else if (push->kind == Push::kBig && enclosed) {
    enclosed_.ended(enclosed_bytes, answer.has_value(), took);
  }
  if (fence_->serving() != push->epoch || push->round != round_) co_return;
  if (answer && answer->outcomes.size() != count)
    answer = fail(Code::kInternal, "an answer with other versions");
  for (const Pushed& one : push->files) {
    if (one.versions.empty()) continue;
    if (answer) {
      take_answer(one, *answer, enclosed);
    } else {
      put_off(one.file, answer.error().message);
    }
  }
}

void SyncWrites::take_answer(const Pushed& pushed, const SecondHolders::Answer& answer, bool enclosed) {
  File& file = files_.at(pushed.file);
  // Else a checkpoint could count as held before the content that readers are to get.
  if (pushed.follows && (file.out_of_step || file.from != pushed.onto)) {
    file.out_of_step = true;
    return;
  }
  // The name node keeps no hint of a file that it has removed, and confirms it all the same.
  if (!answer.other_half && is_deleted(pushed.file)) return file.give_up();
  for (size_t i = 0; i < pushed.versions.size(); ++i) {
    const wire::ApplyOutcome& outcome = answer.outcomes[pushed.first + i];
    if (outcome.outcome() == wire::ApplyOutcome::NOT_ON_HEAD) {
      // It lacks some before: those go first.
      Version head = from_wire(outcome.head());
      if (head == file.from) return put_off(pushed.file, outcome.text());
      file.from = head;
      file.out_of_step = true;
      file.lacks = Lacks::kUnknown;
      return;
    }
    if (outcome.outcome() == wire::ApplyOutcome::CHUNK_MISSING && enclosed) {
      file.out_of_step = true;
      file.lacks = Lacks::kUnknown;
      return;
    }
    if (!is_taken(outcome)) return put_off(pushed.file, outcome.text());
    const auto& [version, checkpoint] = pushed.versions[i];
    // A job may have brought it first.
    if (outcome.outcome() == wire::ApplyOutcome::APPLIED || version > file.held)
      sent_at_ = file.sent_at = env_.clock.now();
    file.from = version;
    if (version <= file.held) continue;
    file.held = version;
    file.holder = answer.holder;
    file.hinted = !answer.other_half;
    if (!checkpoint) file.readable = std::max(file.readable, version);
    if (answer.other_half) {
      if (held_by_other_.size() >= kHeldRememberedMax) held_by_other_.clear();
      held_by_other_[pushed.file] = {version, answer.holder_lsn};
    } else {
      held_by_other_.erase(pushed.file);
      note_hinted(pushed.file, version);
    }
  }
  file.retry = kRetryMin;
  file.big = false;
  file.lacks = Lacks::kNewChunks;
  file.wanted_at = store_->durable_lsn();
}

}  // namespace understudy
