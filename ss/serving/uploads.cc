#include "ss/serving/uploads.h"

#include <algorithm>

namespace understudy {
namespace {

// A client whose source pauses stages a chunk again every minute.
constexpr Duration kLately = std::chrono::minutes(2);
constexpr Duration kStragglersFor = std::chrono::seconds(1);

}  // namespace

Uploads::Uploads(Env& env, FileStore* store, Duration idle_limit)
    : env_(env), store_(store), idle_limit_(idle_limit) {}

void Uploads::unpin(FileId file, const std::map<uint64_t, ChunkRefInfo>& chunks) {
  ChunkRefs all;
  all.reserve(chunks.size());
  for (const auto& [index, chunk] : chunks) all.push_back(chunk);
  if (!all.empty()) store_->unpin(file, all);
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
  if (entry.chunks.empty()) entry.began = entry.last_used;
  auto [at, fresh] = entry.chunks.try_emplace(index, chunk);
  if (!fresh) {
    store_->unpin(file, {at->second});
    entry.bytes -= at->second.size;
    at->second = chunk;
  }
  entry.bytes += chunk.size;
  return entry.chunks.size();
}

Result<Uploads::Taken> Uploads::take(FileId file, uint64_t upload, uint64_t chunk_count,
                                     uint64_t size_bytes) {
  auto at = uploads_.find({file, upload});
  uint64_t next = 0, size = 0;
  if (at != uploads_.end()) {
    at->second.last_used = env_.clock.now();
    for (const auto& [index, chunk] : at->second.chunks) {
      if (index != next || next == chunk_count) break;
      ++next;
      size += chunk.size;
    }
  }
  if (next < chunk_count) {
    return fail(Code::kNotFound, "chunk " + std::to_string(next) + " of the upload is not staged");
  }
  if (size != size_bytes) return fail(Code::kInvalid, "the upload's chunks do not add up to its size");
  std::map<uint64_t, ChunkRefInfo> chunks;
  if (at != uploads_.end()) {
    auto beyond = at->second.chunks.lower_bound(chunk_count);
    std::map<uint64_t, ChunkRefInfo> unused(beyond, at->second.chunks.end());
    at->second.chunks.erase(beyond, at->second.chunks.end());
    unpin(file, unused);
    chunks = std::move(at->second.chunks);
    uploads_.erase(at);
  }
  return Taken(this, file, upload, std::move(chunks));
}

bool Uploads::is_long(const Upload& upload) const {
  constexpr uint64_t kLongBytes = 8 << 20;  // Less is sent again, also where it came from a pipe.
  return upload.bytes >= kLongBytes && env_.clock.now() - upload.last_used <= kLately;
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
  at->second.given_up |= !index || !at->second.chunks.contains(*index);
  at->second.last_used = env_.clock.now();
}

void Uploads::give_up(FileId file) {
  for (auto at = uploads_.lower_bound({file, 0}); at != uploads_.end() && at->first.first == file; ++at)
    at->second.given_up = true;
}

void Uploads::expire(Instant now) {
  if (uploads_.empty()) return;
  // Those that are coming in may well need as much again.
  uint64_t coming = 0;
  for (const auto& [key, upload] : uploads_) coming += now - upload.last_used <= kStragglersFor ? upload.bytes : 0;
  const bool room_is_wanted = store_->room_bytes() <= coming;
  for (auto at = uploads_.begin(); at != uploads_.end();) {
    Duration limit = idle_limit_;
    if (room_is_wanted) limit = std::min(limit, kLately);
    if (at->second.given_up) limit = kStragglersFor;
    if (now - at->second.last_used < limit) {
      ++at;
      continue;
    }
    unpin(at->first.first, at->second.chunks);
    at = uploads_.erase(at);
  }
}

Uploads::Taken::Taken(Taken&& other) noexcept
    : uploads_(std::exchange(other.uploads_, nullptr)),
      file_(other.file_),
      upload_(other.upload_),
      chunks_(std::move(other.chunks_)) {}

Uploads::Taken::~Taken() {
  if (uploads_) uploads_->unpin(file_, chunks_);
}

ChunkRefs Uploads::Taken::chunks() const {
  ChunkRefs all;
  all.reserve(chunks_.size());
  for (const auto& [index, chunk] : chunks_) all.push_back(chunk);
  return all;
}

void Uploads::Taken::put_back() {
  for (const auto& [index, chunk] : chunks_) uploads_->add(file_, upload_, index, chunk);
  uploads_ = nullptr;
}

}  // namespace understudy
