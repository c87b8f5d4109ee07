// Whether the hints have room for a sync change, and for the earlier versions that the other half lacks. A
// version that is appended without that room holds up its file.
#include <algorithm>

#include "common/env/aside.h"
#include "ss/links/sync_writes.h"

namespace understudy {
namespace {

constexpr uint64_t kShortPast = 16;  // To add so many versions up costs less than to ask.
// A body or a sentence, and the chunks around it that are written again.
constexpr uint64_t kSmallChangeBytesMax = uint64_t{4} * kChunkSizeMax;
// Not longer: a half can be replaced, and then lacks all again.
constexpr Duration kHintedBelievedFor = std::chrono::milliseconds(500);
constexpr size_t kHintedRememberedMax = 4096;
constexpr uint64_t kNeverFits = UINT64_MAX / 2;

uint64_t hint_bytes(const LineSize& size) { return size.bytes + size.versions * kHintRecordBytes; }

ChunkRefs also_among(ChunkRefs chunks, ChunkRefs others) {
  std::ranges::sort(others, {}, &ChunkRefInfo::hash);
  std::erase_if(chunks, [&](const ChunkRefInfo& one) {
    return !std::ranges::binary_search(others, one.hash, {}, &ChunkRefInfo::hash);
  });
  return chunks;
}

}  // namespace

Status SyncWrites::check_room(const Change& change, uint64_t own_bytes, uint64_t bytes_with_past) const {
  const Status room = holders_->room_for(std::max(own_bytes, bytes_with_past));
  // A repeat gets its answer.
  if (room || store_->answered(change.file, change.request)) return {};
  // An UNDELETE is the name node's to end: it is to know that nothing will come of it now.
  return fail(change.kind == wire::CHANGE_UNDELETE ? Code::kNoSpace : Code::kStaleEpoch,
              room.error().message +
                  (holders_->room_for(own_bytes) ? ", with the earlier versions that it lacks" : ""));
}

void SyncWrites::note_hinted(FileId file, Version version) {
  if (hinted_.size() >= kHintedRememberedMax) hinted_.clear();
  hinted_[file] = {version, env_.clock.now()};
}

Version SyncWrites::hinted_lately(FileId file) const {
  const auto at = hinted_.find(file);
  return at != hinted_.end() && env_.clock.now() < at->second.second + kHintedBelievedFor ? at->second.first
                                                                                          : Version{};
}

// With `next`, if there is one. 0 if the other half lacks none, or as soon as it is plain that they fit.
Task<Result<uint64_t>> SyncWrites::past_bytes(FileId file, const ChunkRefs* next_outliving, Version next_of) {
  const uint64_t spare = next_outliving == nullptr ? kSmallChangeBytesMax : 0;
  auto fits = [this, spare](const LineSize& size) { return holders_->room_for(hint_bytes(size) + spare); };
  const LineSizing newest{.after = hinted_lately(file), .versions_max = kShortPast, .next = next_outliving};
  CO_ASSIGN_OR_RETURN(LineSize size, co_await store_->line_size(file, newest));
  if (size.versions == 0 || (size.versions < kShortPast && fits(size))) co_return 0;
  const auto held = co_await holders_->held(file);
  if (!held) co_return 0;
  // With more versions it does not fit, whatever they hold.
  LineSizing lacking{.after = held->upto,
                     .versions_max = held->room_bytes / kHintRecordBytes + 1,
                     .bytes_max = held->room_bytes,
                     .next = next_outliving};
  CO_ASSIGN_OR_RETURN(size, co_await store_->line_size(file, lacking));
  const auto is_cut_short = [&] { return hint_bytes(size) > held->room_bytes; };
  if (size.versions == 0 || (!is_cut_short() && fits(size))) co_return 0;
  ChunkRefs of_held;
  if (next_of > held->upto) {
    // Its other chunks come with the versions up to it.
    if (held->upto)
      of_held =
          also_among(*next_outliving, (co_await store_->chunks(file, held->upto)).value_or(ChunkRefs()));
    lacking.next = &of_held;
  }
  lacking.exact_below = held->room_bytes;
  CO_ASSIGN_OR_RETURN(size, co_await store_->line_size(file, lacking));
  co_return is_cut_short() ? kNeverFits : hint_bytes(size);
}

Task<Status> SyncWrites::weigh_past(FileId file) {
  if (holders_->is_other_half()) co_return Status{};
  CO_ASSIGN_OR_RETURN(const uint64_t bytes, co_await past_bytes(file, nullptr, {}));
  if (const auto at = files_.find(file); at != files_.end()) at->second.past_bytes = bytes;
  co_return Status{};
}

Status SyncWrites::room_for(const Change& change, uint64_t new_bytes) const {
  if (!change.sync || change.weighed) return {};
  const auto at = files_.find(change.file);
  return check_room(change, new_bytes, new_bytes + (at == files_.end() ? 0 : at->second.past_bytes));
}

Task<Status> SyncWrites::check_fits(Change change, const ChunkRefs* outliving, Version of) {
  if (!change.sync || holders_->is_other_half()) co_return Status{};
  uint64_t own_bytes = 0;
  for (const ChunkRefInfo& chunk : *outliving) own_bytes += chunk.size;
  if (!holders_->room_for(own_bytes)) {
    auto newest = co_await store_->chunks(change.file, {});
    own_bytes = co_await bytes_added(env_, *outliving, std::move(newest).value_or(ChunkRefs()));
  }
  CO_ASSIGN_OR_RETURN(const uint64_t with_past, co_await past_bytes(change.file, outliving, of));
  co_return check_room(change, own_bytes, with_past);
}

Task<Status> SyncWrites::check_fits_again(Change change, Version content) {
  if (holders_->is_other_half()) co_return Status{};
  CO_ASSIGN_OR_RETURN(const ChunkRefs chunks, co_await store_->chunks(change.file, content));
  co_return co_await check_fits(std::move(change), &chunks, content);
}

}  // namespace understudy
