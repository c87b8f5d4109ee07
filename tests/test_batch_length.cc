#include <gtest/gtest.h>

#include "nm/core/batch_length.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

TEST(BatchLength, GrowsWhileFullBatchesMostlyWaitForTheLine) {
  BatchLength length;
  length.carried(255, 50ms, 40ms);
  length.carried(256, 10ms, 200us);
  EXPECT_EQ(length.jobs_max(), 256u);
  for (int n = 0; n < 5; ++n) length.carried(length.jobs_max(), 100ms, 40ms);
  EXPECT_EQ(length.jobs_max(), 1024u);
}

TEST(BatchLength, ShrinksWhenLongBatchesAreSlow) {
  BatchLength length;
  length.carried(256, 50ms, 40ms);
  length.carried(1, 10s, 40ms);
  EXPECT_EQ(length.jobs_max(), 512u) << "that was a big file";
  for (int n = 0; n < 5; ++n) length.carried(512, 1s, 40ms);
  EXPECT_EQ(length.jobs_max(), 256u);
}

}  // namespace
}  // namespace understudy
