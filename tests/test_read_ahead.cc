// Chunks on their way before they are asked for: each is read once, however requests cut it, and what nobody comes
// for is let go of.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "ss/store/read_ahead.h"
#include "tests/co_assert.h"
#include "tests/sim/sim_world.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr uint32_t kChunk = 300'000;
constexpr uint32_t kRequest = 1 << 20;
constexpr FileId kFile{7};
constexpr Version kVersion{Epoch{1}, 1};

ChunkRefInfo chunk_of(uint64_t index) {
  ChunkRefInfo ref;
  std::memcpy(ref.hash.bytes.data(), &index, sizeof index);
  ref.size = kChunk;
  return ref;
}

// Where chunks come from: each takes a while.
struct Log {
  Env& env;
  std::vector<uint64_t> read;  // Which ones, in order.
  uint64_t past_cache = 0;
  uint64_t fails = UINT64_MAX;

  Task<Result<Bytes>> chunk(ChunkRefInfo ref, Through through) {
    uint64_t index = 0;
    std::memcpy(&index, ref.hash.bytes.data(), sizeof index);
    read.push_back(index);
    past_cache += through == Through::kPastCache;
    auto pause = sleep_for(env, 1ms);
    co_await pause;
    if (index == fails) co_return fail(Code::kCorrupt, "damaged");
    co_return Bytes(kChunk, static_cast<char>(index));
  }
};

// As the engine reads: [begin, end) of a file of so many chunks.
Task<Status> read_range(ReadAhead* ahead, uint64_t begin, uint64_t end, uint64_t chunks) {
  end = std::min(end, chunks * kChunk);
  const auto advice = ahead->reading(kFile, kVersion, begin, end, chunks * kChunk);
  for (uint64_t i = begin / kChunk; i * kChunk < advice.upto; ++i) ahead->begin(kFile, chunk_of(i), advice.through, i * kChunk < end);
  for (uint64_t i = begin / kChunk; i * kChunk < end; ++i) {
    CO_ASSIGN_OR_RETURN(auto bytes, co_await ahead->take(kFile, chunk_of(i), advice.through, (i + 1) * kChunk <= end));
    EXPECT_TRUE(*bytes == Bytes(kChunk, static_cast<char>(i)));
  }
  co_return Status{};
}

Task<void> stream(ReadAhead* ahead, uint64_t chunks) {
  for (uint64_t at = 0; at < chunks * kChunk; at += kRequest) CO_ASSERT_OK(co_await read_range(ahead, at, at + kRequest, chunks));
}

class ReadAheadTest : public testing::Test {
 protected:
  void run(std::function<Task<void>(Env&, ReadAhead*, Log*)> story) {
    sim::SimWorld world(1);
    bool ended = false;
    world.start(world.host("ss1"), "server", [&](Env& env) { return tell(env, story, &ended); });
    world.run_for(1h);
    EXPECT_TRUE(ended);
  }
  static Task<void> tell(Env& env, std::function<Task<void>(Env&, ReadAhead*, Log*)> story, bool* ended) {
    Log log{env, {}};
    ReadAhead ahead(env, [at = &log](FileId, ChunkRefInfo ref, Through through) { return at->chunk(ref, through); });
    auto told = story(env, &ahead, &log);
    co_await told;
    *ended = true;
  }
};

Task<void> each_chunk_once(Env& env, ReadAhead* ahead, Log* log) {
  const Instant began = env.clock.now();
  co_await stream(ahead, 100);
  EXPECT_EQ(log->read.size(), 100u);
  EXPECT_TRUE(std::ranges::is_sorted(log->read));
  EXPECT_EQ(ahead->held_bytes(), 0u);
  EXPECT_LT(env.clock.now() - began, 40ms);  // One by one they take 100.
}
TEST_F(ReadAheadTest, EachChunkIsReadOnceAndAhead) { run(each_chunk_once); }

Task<void> big_past_cache(Env& env, ReadAhead* ahead, Log* log) {
  const uint64_t big = ReadAhead::kPastCacheMin / kChunk + 10;
  co_await stream(ahead, big);
  EXPECT_EQ(log->past_cache, big);
  co_await stream(ahead, big);  // Whoever reads it again may do so once more.
  EXPECT_EQ(log->past_cache, big);
  EXPECT_EQ(log->read.size(), 2 * big);
}
TEST_F(ReadAheadTest, TheFirstReadingOfABigFileIsPastTheCache) { run(big_past_cache); }

constexpr uint64_t kLarge = 2 * ReadAhead::kPastCacheMin;

Task<void> ranges(Env&, ReadAhead* ahead, Log*) {
  const auto through = [&](uint64_t bytes) { return ahead->reading(kFile, kVersion, kRequest, kRequest + bytes, kLarge).through; };
  EXPECT_EQ(through(4096), Through::kCache);
  for (uint64_t asked = 0; asked < kLarge; asked += kRequest) EXPECT_EQ(through(kRequest), Through::kPastCache);
  EXPECT_EQ(through(kRequest), Through::kCache);
  co_return;
}
TEST_F(ReadAheadTest, RangesOfABigFileComeIntoTheCache) { run(ranges); }

Task<void> others_between(Env& env, ReadAhead* ahead, Log*) {
  EXPECT_EQ(ahead->reading(kFile, kVersion, 0, kRequest, kLarge).through, Through::kPastCache);
  co_await sleep_for(env, 1s);
  for (uint64_t other = 100; other < 1100; ++other) ahead->reading(FileId{other}, kVersion, 0, kRequest, 2 * kRequest);
  EXPECT_EQ(ahead->reading(kFile, kVersion, 0, kRequest, kLarge).through, Through::kCache);
}
TEST_F(ReadAheadTest, SmallerFilesDoNotMakeItForgetABigOne) { run(others_between); }

Task<void> left_alone(Env& env, ReadAhead* ahead, Log* log) {
  constexpr uint64_t kChunks = 8000;
  for (uint64_t at = 0; at < 2000; at += 40) {
    // One alone is no stream yet; the second one is.
    CO_ASSERT_OK(co_await read_range(ahead, at * kRequest, at * kRequest + kChunk, kChunks));
    CO_ASSERT_OK(co_await read_range(ahead, at * kRequest + kChunk, (at + 1) * kRequest, kChunks));
  }
  EXPECT_GT(ahead->held_bytes(), ReadAhead::kHeldBytesMax / 2);
  EXPECT_LE(ahead->held_bytes(), ReadAhead::kHeldBytesMax + kChunk);
  auto pause = sleep_for(env, 3 * ReadAhead::kIdle);
  co_await pause;
  EXPECT_EQ(ahead->held_bytes(), 0u);
}
TEST_F(ReadAheadTest, WhatNobodyComesForIsBoundedAndLetGo) { run(left_alone); }

Task<void> damage(Env& env, ReadAhead* ahead, Log* log) {
  log->fails = 5;
  auto first = co_await read_range(ahead, 0, kRequest, 100);
  EXPECT_TRUE(first);
  auto second = co_await read_range(ahead, kRequest, 2 * kRequest, 100);
  CO_ASSERT(!second);
  EXPECT_EQ(second.error().message, "damaged");
  log->fails = UINT64_MAX;  // It was repaired.
  CO_ASSERT_OK(co_await read_range(ahead, kRequest, 2 * kRequest, 100));
}
TEST_F(ReadAheadTest, WhatFailedIsTriedAnew) { run(damage); }

Task<void> after_scattered_reads(Env& env, ReadAhead* ahead, Log* log) {
  for (uint64_t i = 0; i < 60; ++i) CO_ASSERT_OK(co_await ahead->take(FileId{8}, chunk_of(i), Through::kCache, false));
  co_await sleep_for(env, ReadAhead::kRestIdle);
  log->read.clear();
  for (uint64_t at = 0; at < 3 * kChunk; at += 4096) CO_ASSERT_OK(co_await read_range(ahead, at, at + 4096, 3));
  EXPECT_EQ(log->read.size(), 3u);
}

TEST_F(ReadAheadTest, WhatOthersLeftUnreadMakesRoom) { run(after_scattered_reads); }

}  // namespace
}  // namespace understudy
