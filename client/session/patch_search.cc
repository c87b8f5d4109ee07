#include "client/session/patch_search.h"

#include <algorithm>

#include "common/base/chunk_cutter.h"

namespace understudy::client {
namespace {

constexpr uint32_t kPatchedMin = 8 << 10;  // Less travels sooner than it is asked about.
constexpr size_t kPlacesKept = 2048;       // More than chunks are under way at once.
constexpr int64_t kFar = kChunkSizeMax;    // Of one look far and wide.

uint64_t moved(uint64_t offset, std::pair<uint64_t, uint64_t> like) {
  return std::max(like.second + offset, like.first) - like.first;
}
bool is_near(uint64_t a, uint64_t b) { return std::max(a, b) - std::min(a, b) <= kBaseMargin / 2; }

Task<void> keep_better(Task<PatchSearch::Lead> looking, PatchSearch::Lead* best) {
  const PatchSearch::Lead lead = co_await looking;
  const bool final = best->final || lead.final;
  if (lead.copied > best->copied) *best = lead;
  best->final = final;
}

}  // namespace

PatchSearch::Lead::Lead(const CopiedRuns& runs, uint64_t base_offset) : copied(copied_bytes(runs)) {
  if (runs.empty()) return;
  // A short one may be a copy of something that stands everywhere.
  const CopiedRun& run = *std::ranges::max_element(runs, {}, &CopiedRun::size);
  at = run.at + run.size;
  old_at = base_offset + run.from + run.size;
}

void PatchSearch::set_sizes(uint64_t size, uint64_t old_size) {
  old_size_ = old_size;
  if (size > 0) places_.try_emplace(size, old_size);
}

void PatchSearch::found(uint64_t at, uint64_t old_at) {
  is_alike();
  has_found_ = true;
  places_[at] = old_at;
  if (places_.size() > kPlacesKept) places_.erase(std::next(places_.begin()));
}

uint64_t PatchSearch::expected(uint64_t offset) const {
  return moved(offset, *std::prev(places_.upper_bound(offset)));
}

// On both sides of the expected place, and where the chunk is if nothing has moved between it and the next
// place that was found, or the end.
std::vector<uint64_t> PatchSearch::far_places(uint64_t offset) const {
  const auto middle = static_cast<int64_t>(expected(offset));
  std::vector<int64_t> begins;
  // Where something was put in, the first chunks are all new. More often it would read much of a file that
  // is.
  if (luck_.missed() == 0 || luck_.missed() == 3)
    begins = {middle - 2 * kFar, middle - kFar, middle, middle + kFar};
  if (const auto behind = places_.upper_bound(offset); behind != places_.end()) {
    const auto place = static_cast<int64_t>(moved(offset, *behind));
    if (std::abs(place - middle) > (begins.empty() ? kBaseMargin : kFar)) begins.push_back(place - kFar / 4);
  }
  std::vector<uint64_t> places;
  for (const int64_t begin : begins) {
    if (begin + kFar > 0 && begin < static_cast<int64_t>(old_size_))
      places.push_back(static_cast<uint64_t>(std::max<int64_t>(begin, 0)));
  }
  return places;
}

Task<PatchSearch::Lead> PatchSearch::look_far(uint64_t offset, uint32_t size, const Look* look) {
  Lead best;
  TaskGroup looking(executor_);
  for (const uint64_t place : far_places(offset)) looking.spawn(keep_better((*look)(place, kFar), &best));
  co_await looking.join();
  if (best.copied > 0 && best.copied < good_bytes(size) && !best.final)
    co_await keep_better((*look)(best.place(), size), &best);
  co_return best;
}

Task<PatchSearch::Lead> PatchSearch::run(uint64_t offset, uint32_t size, Look look) {
  const bool was_out_of_luck = luck_.is_out();
  if (size < kPatchedMin || !luck_.tries()) co_return Lead();
  struct Searching {
    ~Searching() {
      all->searching_.erase(at);
      all->ended_.notify_all();
    }
    PatchSearch* all;
    std::multiset<uint64_t>::iterator at;
  } const searching{this, searching_.insert(offset)};
  const uint64_t place = expected(offset);
  Lead best = co_await look(place, size);
  if (!best.final && best.copied < good_bytes(size)) {
    // Those in front of it may find out where things have moved.
    while (best.copied == 0 && *searching_.begin() < offset) co_await ended_.wait();
    const uint64_t better = best.copied > 0 ? best.place() : expected(offset);
    if (!is_near(better, place)) co_await keep_better(look(better, size), &best);
  }
  const bool is_due = was_out_of_luck || !luck_.is_out();
  if (!best.final && best.copied == 0 && is_due && old_size_ > kFar)
    best = co_await look_far(offset, size, &look);
  if (best.copied > 0) {
    found(offset + best.at, best.old_at);
  } else {
    luck_.note(false);
  }
  co_return best;
}

}  // namespace understudy::client
