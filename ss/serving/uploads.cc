#include "ss/serving/uploads.h"

#include <algorithm>

#include "common/env/aside.h"

namespace understudy {
namespace {

// A client whose source pauses stages a chunk again every minute.
constexpr Duration kLately = std::chrono::minutes(2);
constexpr Duration kStragglersFor = std::chrono::seconds(1);

}  // namespace

Uploads::Uploads(Env& env, FileStore* store, Duration idle_limit)
    : env_(env), store_(store), idle_limit_(idle_limit), unpinning_(env.executor) {}

void Uploads::unpin(FileId file, ChunkRefs chunks) {
  if (chunks.size() > kChunksInTurn) return unpinning_.spawn(unpin_in_turns(file, std::move(chunks)));
  if (!chunks.empty()) store_->unpin(file, chunks);
}

Task<void> Uploads::unpin_in_turns(FileId file, ChunkRefs chunks) {
  while (!chunks.empty()) {
    const size_t left = chunks.size() - std::min<size_t>(chunks.size(), kChunksInTurn);
    store_->unpin(file, ChunkRefs(chunks.begin() + static_cast<ptrdiff_t>(left), chunks.end()));
    chunks.resize(left);
    co_await yield_now(env_);
  }
}

Status Uploads::check(FileId file, uint64_t upload, uint64_t index) {
  if (index >= kIndexMax) return fail(Code::kInvalid, "an upload cannot have so many chunks");
  if (!uploads_.contains({file, upload}) && uploads_.size() >= kUploadsMax) {
    return fail(Code::kUnavailable, "too many uploads are under way; try again later");
  }
  return {};
}

uint64_t Uploads::add(FileId file, uint64_t upload, uint64_t index, ChunkRefInfo chunk) {
  auto& entry = uploads_[{file, upload}];
  entry.last_used = env_.clock.now();
  if (entry.chunks.count() == 0) entry.began = entry.last_used;
  if (const auto before = entry.chunks.put(index, chunk)) store_->unpin(file, {*before});
  return entry.chunks.count();
}

Result<Uploads::Taken> Uploads::take(FileId file, uint64_t upload, uint64_t chunk_count,
                                     uint64_t size_bytes) {
  const auto at = uploads_.find({file, upload});
  StagedChunks none;
  StagedChunks& staged = at == uploads_.end() ? none : at->second.chunks;
  if (at != uploads_.end()) at->second.last_used = env_.clock.now();
  if (staged.first().size() < chunk_count) {
    return fail(Code::kNotFound, "chunk " + std::to_string(staged.first().size()) + " of the upload is not staged");
  }
  if (staged.bytes_before(chunk_count) != size_bytes) return fail(Code::kInvalid, "the upload's chunks do not add up to its size");
  unpin(file, staged.cut(chunk_count));
  Taken taken(this, file, upload, std::move(staged));
  if (at != uploads_.end()) uploads_.erase(at);
  return taken;
}

bool Uploads::is_long(const Upload& upload) const {
  constexpr uint64_t kLongBytes = 8 << 20;  // Less is sent again, also where it came from a pipe.
  return upload.chunks.bytes() >= kLongBytes && env_.clock.now() - upload.last_used <= kLately;
}

bool Uploads::has_long_one(uint32_t partition) const {
  return std::ranges::any_of(uploads_, [&](const auto& one) { return partition_of(one.first.first) == partition && is_long(one.second); });
}

std::optional<Instant> Uploads::oldest_long_one() const {
  std::optional<Instant> oldest;
  for (const auto& [key, upload] : uploads_) {
    if ((!oldest || upload.began < *oldest) && is_long(upload)) oldest = upload.began;
  }
  return oldest;
}

void Uploads::did_not_fit(FileId file, uint64_t upload, std::optional<uint64_t> index) {
  const auto at = uploads_.find({file, upload});
  if (at == uploads_.end()) return;
  at->second.given_up |= !index || !at->second.chunks.has(*index);
  at->second.last_used = env_.clock.now();
}

void Uploads::give_up(FileId file) {
  for (auto at = uploads_.lower_bound({file, 0}); at != uploads_.end() && at->first.first == file; ++at)
    at->second.given_up = true;
}

void Uploads::excuse_silence() {
  if (!uploads_.empty()) excused_until_ = env_.clock.now() + kLately;
}

void Uploads::expire(Instant now) {
  if (uploads_.empty()) return;
  // Those that are coming in may well need as much again.
  uint64_t coming = 0;
  for (const auto& [key, upload] : uploads_) coming += now - upload.last_used <= kStragglersFor ? upload.chunks.bytes() : 0;
  const bool room_is_wanted = store_->room_bytes() <= coming;
  for (auto at = uploads_.begin(); at != uploads_.end();) {
    Duration limit = now < excused_until_ ? Duration::max() : idle_limit_;
    if (room_is_wanted) limit = std::min(limit, kLately);
    if (at->second.given_up) limit = kStragglersFor;
    if (now - at->second.last_used < limit) {
      ++at;
      continue;
    }
    unpin(at->first.first, at->second.chunks.cut(0));
    at = uploads_.erase(at);
  }
}

Uploads::Taken::Taken(Taken&& other) noexcept
    : uploads_(std::exchange(other.uploads_, nullptr)),
      file_(other.file_),
      upload_(other.upload_),
      chunks_(std::move(other.chunks_)) {}

Uploads::Taken::~Taken() {
  if (uploads_) uploads_->unpin(file_, chunks_.cut(0));
}

// What was staged again meanwhile is the same.
void Uploads::Taken::put_back() {
  Uploads* uploads = std::exchange(uploads_, nullptr);
  if (chunks_.count() == 0) return;
  Upload& entry = uploads->uploads_[{file_, upload_}];
  entry.began = entry.last_used = uploads->env_.clock.now();
  uploads->unpin(file_, std::exchange(entry.chunks, std::move(chunks_)).cut(0));
}

}  // namespace understudy
