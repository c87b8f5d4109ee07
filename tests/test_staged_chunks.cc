// The chunks of an upload come in any order, and some of them twice.
#include <gtest/gtest.h>

#include "ss/core/staged_chunks.h"

namespace understudy {
namespace {

ChunkRefInfo of_size(uint32_t size) { return {.size = size}; }

TEST(StagedChunks, AGapHoldsBackWhatStandsBehindIt) {
  StagedChunks staged;
  for (const uint32_t index : {3, 0, 2}) EXPECT_FALSE(staged.put(index, of_size(index + 1)));
  EXPECT_EQ(staged.first(), ChunkRefs{of_size(1)});
  EXPECT_TRUE(staged.has(2) && !staged.has(1));
  EXPECT_EQ(staged.bytes_before(1), 1u);
  staged.put(1, of_size(2));
  EXPECT_EQ(staged.first(), (ChunkRefs{of_size(1), of_size(2), of_size(3), of_size(4)}));
  EXPECT_EQ(staged.bytes_before(3), 6u);
}

TEST(StagedChunks, OneThatComesAgainReplacesTheFirst) {
  StagedChunks staged;
  for (const uint32_t index : {0, 5}) {
    staged.put(index, of_size(10));
    EXPECT_EQ(staged.put(index, of_size(3)), of_size(10));
  }
  EXPECT_EQ(staged.count(), 2u);
  EXPECT_EQ(staged.bytes(), 6u);
}

TEST(StagedChunks, ACutTakesAllFromItsPlaceOn) {
  StagedChunks staged;
  for (const uint32_t index : {0, 1, 2, 7}) staged.put(index, of_size(index + 1));
  EXPECT_EQ(staged.cut(2), (ChunkRefs{of_size(3), of_size(8)}));
  EXPECT_EQ(staged.bytes(), 3u);
  EXPECT_EQ(staged.cut(0).size(), 2u);
  EXPECT_EQ(staged.count() + staged.bytes(), 0u);
}

}  // namespace
}  // namespace understudy
