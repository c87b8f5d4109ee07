// A source is cut into the same chunks as its content would be in one piece, wherever its parts end.
#include <gtest/gtest.h>

#include "client/session/chunked_source.h"
#include "common/base/chunk_cutter.h"
#include "tests/co_assert.h"
#include "tests/sim/sim_world.h"

namespace understudy::client {
namespace {

Bytes random_bytes(uint64_t seed, size_t size) {
  Bytes bytes(size, '\0');
  sim::SimRandom random(seed);
  for (auto& byte : bytes) byte = static_cast<char>(random.next());
  return bytes;
}

class MemorySource final : public Source {
 public:
  explicit MemorySource(Bytes content) : content_(std::move(content)) {}
  Task<Result<Bytes>> read(uint64_t offset, uint32_t size) override {
    if (offset == fails_at) co_return fail(Code::kUnavailable, "gone");
    bytes_read += size;
    co_return content_.substr(offset, size);
  }
  uint64_t hole_at(uint64_t offset) const override { return std::min(content_.find_first_not_of('\0', offset), content_.size()) - offset; }
  uint64_t bytes_read = 0;
  uint64_t fails_at = UINT64_MAX;

 private:
  Bytes content_;
};

std::vector<Bytes> cut_whole(BytesView content) {
  std::vector<Bytes> chunks;
  while (!content.empty()) {
    chunks.emplace_back(content.substr(0, cut_chunk(content)));
    content.remove_prefix(chunks.back().size());
  }
  return chunks;
}

Task<void> read_all(Env& env, MemorySource* from, std::vector<Bytes>* chunks, Status* ended) {
  ChunkedSource source(env, from);
  while (true) {
    auto some = co_await source.next();
    if (!some) *ended = std::unexpected(some.error());
    if (!some || some->empty()) co_return;
    for (Bytes& chunk : *some) chunks->push_back(std::move(chunk));
    chunks->insert(chunks->end(), source.pass_hole(), Bytes(kChunkSizeMax, '\0'));
  }
}

std::vector<Bytes> chunks_of(MemorySource* source, Status* ended) {
  sim::SimWorld world(1);
  std::vector<Bytes> chunks;
  world.start(world.host("client"), "reader", [&](Env& env) { return read_all(env, source, &chunks, ended); });
  world.run_for(std::chrono::seconds(10));
  return chunks;
}

TEST(ChunkedSource, CutsAsTheWholeWouldBeCut) {
  std::vector<Bytes> contents{"", "x", Bytes(9 << 20, '\0'), random_bytes(1, 4 << 20), random_bytes(2, (4 << 20) + 1),
                              random_bytes(3, (8 << 20) + 100'000), random_bytes(4, 13'000'001)};
  contents.push_back(random_bytes(5, (4 << 20) - 300'000) + Bytes(2 << 20, 'x') + random_bytes(6, 3 << 20));
  for (const Bytes& content : contents) {
    MemorySource source(content);
    Status ended;
    EXPECT_TRUE(chunks_of(&source, &ended) == cut_whole(content)) << content.size();
    EXPECT_TRUE(ended);
  }
}

TEST(ChunkedSource, HolesAreNotReadAndCutLikeOtherZeros) {
  const Bytes data = random_bytes(8, 700'001), hole(40 << 20, '\0');
  for (const Bytes& content : {hole, hole + "x", data + hole + data, hole + data + hole + Bytes(77, '\0')}) {
    MemorySource source(content);
    Status ended;
    EXPECT_TRUE(chunks_of(&source, &ended) == cut_whole(content)) << content.size();
    EXPECT_LT(source.bytes_read, content.size() / 2);
  }
}

TEST(ChunkedSource, TellsWhatItCannotRead) {
  MemorySource source(random_bytes(7, 10 << 20));
  source.fails_at = 8 << 20;
  Status ended;
  EXPECT_LT(chunks_of(&source, &ended).size(), cut_whole(random_bytes(7, 10 << 20)).size());
  ASSERT_FALSE(ended);
  EXPECT_EQ(ended.error().message, "gone");
}

}  // namespace
}  // namespace understudy::client
