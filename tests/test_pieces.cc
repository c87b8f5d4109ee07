// How the chunks that an edit touches are cut again.
#include <gtest/gtest.h>

#include "ss/core/pieces.h"

namespace understudy {
namespace {

TEST(Pieces, TheOneThatWasWrittenInIsSmallAndNoneIsTiny) {
  for (const uint64_t size : {12'289, 16'384, 20'000, 65'537, 300'000, 2 << 20}) {
    for (uint64_t place = 0; place <= size; place += place + 1021 > size ? 1 : 1021) {
      uint64_t at = 0;
      for (const uint32_t piece : piece_sizes(size, place)) {
        const bool is_written = at <= place && place <= at + piece;
        ASSERT_GE(piece, 4096u) << size << " at " << place;
        ASSERT_LE(piece, is_written ? 16u << 10 : 64u << 10) << size << " at " << place;
        at += piece;
      }
      ASSERT_EQ(at, size) << place;
    }
  }
}

TEST(Pieces, ASmallOneStaysWholeAndALargeOneBecomesFew) {
  EXPECT_EQ(piece_sizes(12 << 10, 6000), std::vector<uint32_t>{12 << 10});
  EXPECT_EQ(piece_sizes(1 << 20, 500'000).size(), 18u);
}

}  // namespace
}  // namespace understudy
