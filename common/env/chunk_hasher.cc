#include "common/env/chunk_hasher.h"

#include "common/base/checksum.h"
#include "common/base/chunk_cutter.h"
#include "common/base/sha256_lanes.h"

namespace understudy {
namespace {

constexpr size_t kHashedOnTheLoopMax = 64 << 10;

}  // namespace

// Shared with a worker, so that whoever waits may be cancelled.
struct ChunkHasher::Batch {
  struct Content {
    Bytes bytes;
    bool whole = false;
    std::vector<HashedChunk> chunks;
  };
  std::vector<Content> contents;
  size_t expected_chunks = 0;

  void run() {
    std::vector<BytesView> pieces;
    for (Content& content : contents) {
      for (BytesView rest = content.bytes; !rest.empty(); rest.remove_prefix(pieces.back().size())) {
        pieces.push_back(rest.substr(0, content.whole ? rest.size() : cut_chunk(rest)));
        content.chunks.emplace_back();
      }
    }
    const std::vector<ChunkHash> hashes = chunk_hashes(pieces);
    size_t index = 0;
    for (Content& content : contents) {
      for (HashedChunk& chunk : content.chunks) {
        chunk.hash = hashes[index];
        chunk.checksum = checksum(pieces[index]);
        chunk.bytes = content.chunks.size() == 1 ? std::move(content.bytes) : Bytes(pieces[index]);
        ++index;
      }
    }
  }
};

Future<std::vector<HashedChunk>> ChunkHasher::hash(Bytes content, bool whole) {
  auto answer = add(std::move(content), whole);
  if (at_work_ == 0 && waiting_) hand_over();
  return answer;
}

Task<std::vector<HashedChunk>> ChunkHasher::hash_each(std::vector<Bytes> chunks) {
  std::vector<Future<std::vector<HashedChunk>>> answers;
  answers.reserve(chunks.size());
  for (Bytes& chunk : chunks) answers.push_back(add(std::move(chunk), /*whole=*/true));
  if (at_work_ == 0 && waiting_) hand_over();
  std::vector<HashedChunk> all;
  for (auto& answer : answers) {
    auto one = co_await answer;
    all.push_back(std::move(one[0]));
  }
  co_return all;
}

Future<std::vector<HashedChunk>> ChunkHasher::add(Bytes content, bool whole) {
  if (content.size() <= kHashedOnTheLoopMax) {
    Batch here;
    here.contents.push_back({std::move(content), whole});
    here.run();
    return ready_future(env_.executor, std::move(here.contents[0].chunks));
  }
  if (!waiting_) waiting_ = std::make_shared<Batch>();
  waiting_->expected_chunks += whole ? 1 : 1 + content.size() / kChunkSizeWanted;
  waiting_->contents.push_back({std::move(content), whole});
  auto answer = answers_.emplace_back(env_.executor).future();
  if (waiting_->expected_chunks >= lanes_) hand_over();
  return answer;
}

void ChunkHasher::hand_over() {
  ++at_work_;
  workers_.spawn(work_on(std::exchange(waiting_, nullptr), std::exchange(answers_, {})));
}

Task<void> ChunkHasher::work_on(std::shared_ptr<Batch> batch, Answers answers) {
  auto worked = env_.workers.run([batch] { batch->run(); });
  co_await worked;
  for (size_t i = 0; i < answers.size(); ++i) answers[i].set(std::move(batch->contents[i].chunks));
  if (--at_work_ == 0 && waiting_) hand_over();
}

}  // namespace understudy
