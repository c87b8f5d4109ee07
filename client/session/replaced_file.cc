#include "client/session/replaced_file.h"

#include <bit>
#include <cstring>

#include "common/base/zeros.h"

namespace understudy::client {
namespace {

// How far beyond its expected place a chunk is searched for: so far, and further the longer nothing is found.
// A file with few changes is thus read once, and the line is not idle while one with many is searched.
constexpr uint64_t kAhead = 4 << 20;
constexpr uint64_t kAheadPerMissed = 8;

uint64_t key_of(const ChunkHash& hash) {
  uint64_t key = 0;
  std::memcpy(&key, hash.bytes.data(), sizeof key);
  return key;
}

}  // namespace

ReplacedFile::ReplacedFile(Env& env, ChunkHasher* hasher, Source* source, uint64_t size_bytes,
                           uint64_t new_size_bytes)
    : env_(env),
      hasher_(hasher),
      source_(source),
      size_bytes_(size_bytes),
      new_size_bytes_(new_size_bytes),
      shrunk_(std::min(size_bytes - std::min(size_bytes, new_size_bytes), kAheadPerMissed * new_size_bytes)) {
}

Task<std::optional<Bytes>> ReplacedFile::next(HashedRange chunk, std::span<const HashedRange> behind) {
  while (!ahead_.empty() && ahead_.front().offset < expected_) ahead_.pop_front();
  if (!ahead_.empty() && ahead_.front().offset != expected_) ahead_.clear();
  // The further, the longer all has been where it was expected.
  if (ahead_.empty() && !names_zero_chunk(chunk) && found_ > 1 && !behind.empty())
    co_await look_ahead(chunk, behind.first(std::min<size_t>(found_, behind.size())));
  std::optional<Bytes> bytes;
  // Chunks that APPEND made are found in no other way. Ever more seldom, for a file that is all new.
  if (missed_ == 0 || std::has_single_bit(missed_) || !ahead_.empty())
    bytes = co_await take(expected_, chunk);
  if (!bytes && chunk.size < new_size_bytes_) {
    const auto place =
        co_await search(chunk.hash, furthest_ + shrunk_ + kAhead + kAheadPerMissed * missed_bytes_);
    if (place) bytes = co_await take(*place, chunk);
    if (bytes) expected_ = *place;
  }
  if (bytes) places_.try_emplace(key_of(chunk.hash), expected_);
  expected_ += chunk.size;
  furthest_ = std::max(furthest_ + chunk.size, expected_);
  found_ = bytes ? found_ + 1 : 0;
  missed_ = bytes ? 0 : missed_ + 1;
  missed_bytes_ = bytes ? 0 : missed_bytes_ + chunk.size;
  co_return bytes;
}

Task<void> ReplacedFile::look_ahead(HashedRange chunk, std::span<const HashedRange> behind) {
  std::vector<Bytes> pieces;
  for (uint64_t at = expected_; at + chunk.size <= size_bytes_ && at - expected_ < kAhead;
       behind = behind.subspan(1)) {
    auto bytes = co_await source_->read(at, chunk.size);
    if (!bytes || bytes->size() != chunk.size) break;
    pieces.push_back(*std::move(bytes));
    at += chunk.size;
    if (behind.empty() || names_zero_chunk(behind.front())) break;
    chunk = behind.front();
  }
  uint64_t at = expected_;
  auto all = co_await hasher_->hash_each(std::move(pieces));
  for (HashedChunk& hashed : all) {
    const uint64_t offset = std::exchange(at, at + hashed.bytes.size());
    ahead_.push_back({offset, std::move(hashed.bytes), hashed.hash});
  }
}

Task<std::optional<Bytes>> ReplacedFile::take(uint64_t offset, HashedRange chunk) {
  if (!ahead_.empty() && ahead_.front().offset == offset && ahead_.front().bytes.size() == chunk.size) {
    Piece piece = std::move(ahead_.front());
    ahead_.pop_front();
    if (piece.hash != chunk.hash) co_return std::nullopt;
    co_return std::move(piece.bytes);
  }
  if (offset + chunk.size > size_bytes_) co_return std::nullopt;
  if (names_zero_chunk(chunk) && source_->hole_at(offset) >= chunk.size) co_return Bytes();
  auto bytes = co_await source_->read(offset, chunk.size);
  if (!bytes || bytes->size() != chunk.size) co_return std::nullopt;
  if (names_zero_chunk(chunk)) co_return is_zero_chunk(*bytes) ? std::optional(Bytes()) : std::nullopt;
  auto hashing = hasher_->hash(*std::move(bytes), /*whole=*/true);
  auto hashed = co_await hashing;
  if (hashed[0].hash != chunk.hash) co_return std::nullopt;
  co_return std::move(hashed[0].bytes);
}

Task<std::optional<uint64_t>> ReplacedFile::search(ChunkHash hash, uint64_t upto) {
  if (!cutting_ || (missed_ == 0 && cut_to_ < expected_)) {
    cut_to_ = expected_;
    cutting_.emplace(env_, source_, cut_to_, kChunkSizeMax);
  }
  while (!places_.contains(key_of(hash)) && cut_to_ < std::min(upto, size_bytes_)) {
    auto chunks = co_await cutting_->next();
    if (!chunks || chunks->empty()) {
      cut_to_ = size_bytes_;
      break;
    }
    const auto hashed = co_await hasher_->hash_each(*std::move(chunks));
    for (const HashedChunk& chunk : hashed)
      places_.try_emplace(key_of(chunk.hash), std::exchange(cut_to_, cut_to_ + chunk.bytes.size()));
  }
  const auto found = places_.find(key_of(hash));
  if (found == places_.end()) co_return std::nullopt;
  co_return found->second;
}

}  // namespace understudy::client
