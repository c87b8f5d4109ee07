#include "client/session/chunked_source.h"

#include "common/base/chunk_cutter.h"

namespace understudy::client {

// Shared with the worker, so that whoever waits may be cancelled.
struct ChunkedSource::Cutting {
  Bytes rest;  // Stands before the part; afterwards: what may go on behind.
  Bytes part;
  bool to_the_end = false;
  std::vector<Bytes> chunks;

  void run() {
    size_t at = 0;
    if (part.size() > kChunkSizeMax) {
      at = cut_across();
    } else {
      part.insert(0, rest);
    }
    while (at < part.size()) {
      const BytesView left = BytesView(part).substr(at);
      const size_t size = cut_chunk(left);
      // Only a cut before the end does not depend on what comes next.
      if (size == left.size() && size < kChunkSizeMax && !to_the_end) break;
      chunks.emplace_back(left.substr(0, size));
      at += size;
    }
    rest = part.substr(at);
    part = {};
  }

  // The chunks that begin before the part; returns where the last of them ends in it. (To put all together would
  // be to copy all.)
  size_t cut_across() {
    Bytes both = rest;
    both.append(part, 0, kChunkSizeMax);
    size_t at = 0;
    while (at < rest.size()) {
      const BytesView left = BytesView(both).substr(at);
      chunks.emplace_back(left.substr(0, cut_chunk(left)));
      at += chunks.back().size();
    }
    return at - rest.size();
  }
};

Task<Status> ChunkedSource::read_part() {
  auto reading = source_->read(read_to_, part_size_);
  CO_ASSIGN_OR_RETURN(part_, co_await reading);
  read_to_ += part_.size();
  at_end_ = part_.size() < part_size_;
  co_return Status{};
}

void ChunkedSource::begin_cut(Bytes rest) {
  cutting_ = std::make_shared<Cutting>();
  cutting_->rest = std::move(rest);
  cutting_->part = std::exchange(part_, {});
  cutting_->to_the_end = at_end_;
  cut_ = env_.workers.run([cutting = cutting_] { cutting->run(); });
}

Task<Result<std::vector<Bytes>>> ChunkedSource::next() {
  if (!std::exchange(began_, true)) {
    CO_RETURN_IF_ERROR(co_await read_part());
    begin_cut({});
  }
  if (!cutting_) co_return std::vector<Bytes>();
  const bool last = at_end_;
  if (!last) CO_RETURN_IF_ERROR(co_await read_part());
  co_await *cut_;
  auto done = std::exchange(cutting_, nullptr);
  // The next ones are cut while the caller sends these.
  if (!last) begin_cut(std::move(done->rest));
  for (const Bytes& chunk : done->chunks) given_to_ += chunk.size();
  co_return std::move(done->chunks);
}

uint64_t ChunkedSource::pass_hole() {
  if (!cutting_) return 0;
  const uint64_t chunks = source_->hole_at(given_to_) / kChunkSizeMax;
  if (given_to_ + chunks * kChunkSizeMax < read_to_) return 0;  // What was read ahead is worth more.
  read_to_ = given_to_ += chunks * kChunkSizeMax;
  cutting_.reset();
  began_ = false;
  return chunks;
}

}  // namespace understudy::client
