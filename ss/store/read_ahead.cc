#include "ss/store/read_ahead.h"

#include <algorithm>

namespace understudy {
namespace {

constexpr size_t kStreamsMax = 256;
// As far ahead as so many requests.
constexpr uint64_t kAheadOfRequest = 4;
// Requests of one reader that has several under way need not come in order.
constexpr uint64_t kDisorder = 16 << 20;
// Of a request. Who asks for less is likely to come back to that chunk.
constexpr uint64_t kStreamedBytesMin = 128 << 10;

}  // namespace

ReadAhead::Advice ReadAhead::reading(FileId file, Version version, uint64_t begin, uint64_t end, uint64_t file_size) {
  if (begin == 0 && end == file_size) return {.upto = end};
  const bool is_large = file_size > kPastCacheMin;
  auto& streams = is_large ? large_streams_ : other_streams_;
  const std::pair key{file, version};
  auto found = streams.find(key);
  const bool known = found != streams.end();
  if (!known) {
    if (streams.size() >= kStreamsMax) {
      streams.erase(std::ranges::min_element(streams, {}, [](const auto& entry) { return entry.second.used; }));
    }
    found = streams.try_emplace(key).first;
    found->second.times = begin == 0 ? 0 : 1;
  }
  Stream& stream = found->second;
  if (begin == 0) ++stream.times;
  // The first request elsewhere may be the only one.
  const bool in_order = begin == 0 || (known && begin <= stream.next + kDisorder && end + kDisorder >= stream.next);
  stream.next = in_order && begin > 0 ? std::max(stream.next, end) : end;
  stream.used = env_.clock.now();
  Advice advice;
  advice.upto = in_order ? std::min(file_size, end + std::min(kAheadBytes, kAheadOfRequest * (end - begin))) : end;
  const bool is_first = stream.times <= 1 && stream.asked_bytes < file_size;
  stream.asked_bytes += end - begin;
  if (is_large && is_first && end - begin >= kStreamedBytesMin) advice.through = Through::kPastCache;
  return advice;
}

void ReadAhead::begin(FileId file, ChunkRefInfo chunk, Through through, bool needed) {
  const Key key{file, chunk.hash};
  if (slots_.contains(key) || (!make_room(chunk.size) && !needed)) return;
  auto slot = std::make_shared<Slot>(env_.executor);
  slot->size = chunk.size;
  slot->used = env_.clock.now();
  held_bytes_ += slot->size;
  slots_.emplace(key, slot);
  tasks_.spawn(fetch(file, chunk, through, std::move(slot)));
  if (!std::exchange(forgetting_, true)) tasks_.spawn(forget_idle());
}

Task<void> ReadAhead::fetch(FileId file, ChunkRefInfo chunk, Through through, std::shared_ptr<Slot> slot) {
  auto reading = read_(file, chunk, through);
  auto bytes = co_await reading;
  if (bytes)
    slot->bytes = std::make_shared<Bytes>(*std::move(bytes));
  else
    slot->bytes = std::unexpected(std::move(bytes).error());
  slot->came.notify_all();
}

Task<Result<std::shared_ptr<Bytes>>> ReadAhead::take(FileId file, ChunkRefInfo chunk, Through through, bool to_its_end) {
  ++(slots_.contains({file, chunk.hash}) ? counts_.hits : counts_.misses);
  begin(file, chunk, through, /*needed=*/true);
  auto slot = slots_.at({file, chunk.hash});
  while (!slot->bytes) {
    auto came = slot->came.wait();
    co_await came;
  }
  slot->used = env_.clock.now();
  slot->taken = true;
  auto held = slots_.find({file, chunk.hash});
  // What failed is tried anew by whoever asks next.
  const bool keep = !to_its_end && *slot->bytes && held_bytes_ <= kHeldBytesMax;
  if (held != slots_.end() && held->second == slot && !keep) drop(held);
  co_return *slot->bytes;
}

void ReadAhead::drop(std::map<Key, std::shared_ptr<Slot>>::iterator slot) {
  held_bytes_ -= slot->second->size;
  slots_.erase(slot);
}

bool ReadAhead::make_room(uint64_t bytes) {
  if (held_bytes_ + bytes <= kHeldBytesMax) return true;
  const Instant now = env_.clock.now();
  if (now < next_sweep_) return false;
  next_sweep_ = now + kRestIdle / 4;
  for (auto at = slots_.begin(); at != slots_.end();) {
    auto slot = at++;
    if (slot->second->taken && slot->second->used + kRestIdle <= now) drop(slot);
  }
  return held_bytes_ + bytes <= kHeldBytesMax;
}

// What a reader left behind when it went away.
Task<void> ReadAhead::forget_idle() {
  while (!slots_.empty()) {
    auto pause = sleep_for(env_, kIdle);
    co_await pause;
    for (auto at = slots_.begin(); at != slots_.end();) {
      auto slot = at++;
      if (slot->second->bytes && slot->second->used + kIdle <= env_.clock.now()) drop(slot);
    }
  }
  forgetting_ = false;
}

}  // namespace understudy
