// Lists of chunks in chunks, and where bytes are cut into chunks.
#include "common/base/chunk_list.h"

#include <gmock/gmock.h>

#include <map>
#include <random>
#include <set>

#include "common/base/chunk_cutter.h"
#include "common/base/zeros.h"
#include "tests/sim/sim_world.h"

namespace understudy {
namespace {

Bytes random_bytes(uint64_t seed, size_t size) {
  sim::SimRandom random(seed);
  Bytes bytes(size, '\0');
  for (char& c : bytes) c = static_cast<char>(random.next());
  return bytes;
}

ChunkRefs some_refs(size_t count, size_t first = 0) {
  ChunkRefs refs;
  for (size_t i = first; i < first + count; ++i) refs.push_back({chunk_hash(std::to_string(i)), 1000, 0});
  return refs;
}

// A place for list chunks, as a store is.
class ChunkList : public ::testing::Test {
 protected:
  BuiltList build(const ChunkRefs& all) { return keep(build_list({{}}, all)); }
  BuiltList keep(BuiltList built) {
    fresh_ = 0;
    for (const auto& list : built.lists) fresh_ += lists_.try_emplace(list.ref.hash, list.bytes).second;
    return built;
  }
  ChunkRefs walk(const ChunkRefs& entries, uint32_t level) {
    if (level == 0) return entries;
    ChunkRefs all;
    for (const auto& entry : entries) {
      auto below = parse_list(lists_.at(entry.hash), level - 1);
      EXPECT_TRUE(below);
      uint64_t span = 0;
      for (const auto& one : *below) span += one.file_bytes();
      EXPECT_EQ(span, entry.span);
      for (const auto& one : walk(*below, level - 1)) all.push_back(one);
    }
    return all;
  }
  std::vector<ChunkRefs> spine(const BuiltList& built) {
    std::vector<ChunkRefs> spine{built.top};
    for (uint32_t level = built.level; level > 0; --level) {
      spine.insert(spine.begin(), *parse_list(lists_.at(spine[0].back().hash), level - 1));
    }
    return spine;
  }
  std::map<ChunkHash, Bytes> lists_;
  size_t fresh_ = 0;
};

TEST_F(ChunkList, AnyLengthComesBackAndTheTopIsShort) {
  for (size_t count : {0, 1, 128, 129, 5000, 200'000}) {
    ChunkRefs all = some_refs(count);
    BuiltList built = build(all);
    EXPECT_LE(built.top.size(), kTopListMax);
    EXPECT_EQ(built.level, count <= 128 ? 0u : count <= 5000 ? 1u : 2u);
    EXPECT_TRUE(walk(built.top, built.level) == all) << count;
  }
}

TEST_F(ChunkList, AppendingWritesOneListALevelAndEqualsBuildingAnew) {
  ChunkRefs all = some_refs(20'000);
  BuiltList built = build(all);
  for (size_t more = 0; more < 300; ++more) {
    ChunkRefs added = some_refs(1, 20'000 + more);
    all.push_back(added[0]);
    built = keep(build_list(spine(built), added));
    EXPECT_LE(fresh_, 2 * built.level);
  }
  EXPECT_TRUE(walk(built.top, built.level) == all);
  EXPECT_TRUE(build(all).top == built.top);
}

TEST_F(ChunkList, AnInsertionInTheMiddleSharesTheRest) {
  ChunkRefs all = some_refs(20'000);
  build(all);
  all.insert(all.begin() + 7'777, {chunk_hash("new"), 5, 0});
  BuiltList built = build(all);
  EXPECT_LE(fresh_, 8u);
  EXPECT_TRUE(walk(built.top, built.level) == all);
}

// Each time one chunk becomes three, as an edit cuts it.
TEST_F(ChunkList, ListsThatAreRebuiltAgainAndAgainStayShortAndFew) {
  ChunkRefs all = some_refs(1);
  BuiltList built = build(all);
  sim::SimRandom random(1);
  for (size_t n = 0; n < 6000; ++n) {
    std::vector<ListRest> rests;
    size_t index = 0;
    ChunkRefs entries = built.top;
    for (uint32_t level = built.level;; --level) {
      const auto at = entries.begin() + static_cast<ptrdiff_t>(random.next() % entries.size());
      rests.insert(rests.begin(), {{entries.begin(), at}, {at + 1, entries.end()}});
      for (const ChunkRefInfo& before : rests[0].before) index += before.file_bytes() / 1000;
      if (level == 0) break;
      entries = *parse_list(lists_.at(at->hash), level - 1);
      ASSERT_GE(entries.size(), 32u);
      ASSERT_LE(entries.size(), 64u);
    }
    const ChunkRefs pieces = some_refs(3, 1 + 3 * n);
    all.insert(all.erase(all.begin() + static_cast<ptrdiff_t>(index)), pieces.begin(), pieces.end());
    built = keep(rebuild_list(rests, pieces));
    ASSERT_LE(built.top.size(), kTopListMax);
    ASSERT_LE(fresh_, 2 * built.level + 1);
  }
  EXPECT_EQ(built.level, 2u);
  EXPECT_TRUE(walk(built.top, built.level) == all);
}

TEST_F(ChunkList, NoListIsRefused) {
  Bytes good = build(some_refs(200)).lists[0].bytes;
  EXPECT_TRUE(parse_list(good, 0));
  EXPECT_FALSE(parse_list(good, 1));
  for (size_t size = 0; size < good.size(); ++size) {
    if ((size - 8) % 44 != 0 || size <= 8) EXPECT_FALSE(parse_list(BytesView(good).substr(0, size), 0)) << size;
  }
  EXPECT_FALSE(parse_list(good + Bytes(44 * 300, 'x'), 0));
}

std::set<ChunkHash> cut_all(BytesView bytes) {
  std::set<ChunkHash> hashes;
  while (!bytes.empty()) {
    size_t size = cut_chunk(bytes.substr(0, kChunkSizeMax));
    EXPECT_GT(size, 0u);
    EXPECT_LE(size, kChunkSizeMax);
    if (size < bytes.size()) EXPECT_GE(size, kChunkSizeMin);
    hashes.insert(chunk_hash(bytes.substr(0, size)));
    bytes.remove_prefix(size);
  }
  return hashes;
}

TEST(ChunkCutter, AnInsertionMovesTheCutsNearItOnly) {
  Bytes content = random_bytes(1, 16 << 20);
  auto before = cut_all(content);
  content.insert(5'000'000, "a few bytes more");
  size_t fresh = 0;
  for (const auto& hash : cut_all(content)) fresh += !before.contains(hash);
  EXPECT_LE(fresh, 2u);
  EXPECT_GE(before.size(), 30u);
}

// Which way of looking finds a cut depends on how much stands behind it; the cut does not.
TEST(ChunkCutter, WhatStandsBehindACutDoesNotMoveIt) {
  const Bytes content = random_bytes(2, 24 << 20);
  for (BytesView rest = content; rest.size() > kChunkSizeMax + 10'000;) {
    const size_t cut = cut_chunk(rest);
    for (size_t more : {1, 2, 63, 64, 65, 1024, 2047, 2048, 2049, 10'000}) {
      EXPECT_EQ(cut_chunk(rest.substr(0, cut + more)), cut) << "with " << more << " behind";
    }
    rest.remove_prefix(cut);
  }
}

// Pieces of data between runs of zeros of any length.
Bytes thin_image(uint64_t seed, int pieces) {
  std::mt19937_64 random(seed);
  Bytes image;
  for (int n = 0; n < pieces; ++n) {
    image += random_bytes(random(), 1 + random() % (n % 4 == 0 ? 600'000 : 5000));
    image.append(random() % (n % 3 == 0 ? 3 << 20 : 400'000), '\0');
  }
  return image;
}

TEST(ChunkCutter, LongRunsOfZerosGetChunksOfTheirOwn) {
  const Bytes image = thin_image(3, 300);
  const Bytes run(kZerosRunMin, '\0');
  size_t zero_chunks = 0;
  for (BytesView rest = image; rest.size() > kChunkSizeMax;) {
    const BytesView chunk = rest.substr(0, cut_chunk(rest));
    ASSERT_FALSE(chunk.empty());
    rest.remove_prefix(chunk.size());
    zero_chunks += is_zero_chunk(chunk);
    if (is_zero_chunk(chunk)) continue;
    EXPECT_LT(chunk.find_first_not_of('\0'), kZerosStep);
    EXPECT_EQ(memmem(chunk.data(), chunk.size(), run.data(), run.size()), nullptr);
  }
  EXPECT_GT(zero_chunks, 200u);
}

// A source is cut part by part, and takes a cut before the end of a part for final.
TEST(ChunkCutter, ZerosThatAreYetToComeMoveNoCut) {
  Bytes image = thin_image(4, 60);
  // The first of some zeros has a cut.
  for (uint64_t seed = 0;; ++seed) {
    const Bytes data = random_bytes(seed, kChunkSizeMax);
    const size_t cut = cut_chunk(data);
    if (cut == data.size() || data[cut - 1] != '\0') continue;
    image.insert(0, data.substr(0, cut) + Bytes(kChunkSizeMax, '\0'));
    break;
  }
  for (BytesView rest = image; rest.size() > kChunkSizeMax;) {
    const size_t cut = cut_chunk(rest);
    for (size_t more : {1u, 64u, 65u, kZerosStep, kZerosRunMin - 1, kZerosRunMin, kChunkSizeMax}) {
      const BytesView part = rest.substr(0, cut + more);
      EXPECT_THAT(cut_chunk(part), testing::AnyOf(cut, part.size())) << "with " << more << " behind";
    }
    rest.remove_prefix(cut);
  }
}

TEST(ChunkCutter, SmallAndMonotonousRuns) {
  EXPECT_EQ(cut_chunk(""), 0u);
  EXPECT_EQ(cut_chunk("x"), 1u);
  EXPECT_EQ(cut_chunk(Bytes(kChunkSizeMin, 'x')), kChunkSizeMin);
  EXPECT_LE(cut_chunk(Bytes(3 << 20, '\0')), kChunkSizeMax);
}

}  // namespace
}  // namespace understudy
