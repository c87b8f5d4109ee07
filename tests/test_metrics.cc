// What is counted, how it is written down, and which events people hear of.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/metrics.h"
#include "nm/core/notice_plan.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

TEST(Metrics, AHistogramCountsUpwards) {
  Histogram took;
  for (Duration duration : {Duration(50us), Duration(100us), Duration(3ms), Duration(1h)}) took.add(duration);
  MetricsPage page;
  page.histogram("x_duration_seconds", "How long.");
  page.value({{"operation", "put"}}, took);
  EXPECT_THAT(page.text(),
              HasSubstr("understudy_x_duration_seconds_bucket{operation=\"put\",le=\"0.0001\"} 2\n"));
  EXPECT_THAT(page.text(),
              HasSubstr("understudy_x_duration_seconds_bucket{operation=\"put\",le=\"0.0025\"} 2\n"));
  EXPECT_THAT(page.text(),
              HasSubstr("understudy_x_duration_seconds_bucket{operation=\"put\",le=\"0.005\"} 3\n"));
  EXPECT_THAT(page.text(),
              HasSubstr("understudy_x_duration_seconds_bucket{operation=\"put\",le=\"+Inf\"} 4\n"));
  EXPECT_THAT(page.text(), HasSubstr("understudy_x_duration_seconds_sum{operation=\"put\"} 3600.00315\n"));
  EXPECT_THAT(page.text(), HasSubstr("understudy_x_duration_seconds_count{operation=\"put\"} 4\n"));
}

TEST(Metrics, LabelsAreEscaped) {
  MetricsPage page;
  page.gauge("x", "X.");
  page.value({{"server", "a\"b\\c\nd"}}, uint64_t{1});
  EXPECT_THAT(page.text(), HasSubstr("understudy_x{server=\"a\\\"b\\\\c\\nd\"} 1\n"));
}

TEST(NoticePlan, OfAFloodTheRestIsCounted) {
  EXPECT_TRUE(NoticePlan::matters("failed"));
  EXPECT_FALSE(NoticePlan::matters("registered"));
  NoticePlan plan;
  Instant now{1h};
  for (int i = 0; i < 100; ++i) plan.add(std::to_string(i));
  for (int i = 0; i < 9; ++i) EXPECT_EQ(plan.next(now)->left_out, 0u);
  auto last = plan.next(now);
  ASSERT_TRUE(last);
  EXPECT_EQ(last->text, "99");
  EXPECT_EQ(last->left_out, 90u);
  plan.add("later");
  EXPECT_FALSE(plan.next(now + 9min));
  EXPECT_EQ(plan.next_turn(), now + 10min);
  EXPECT_EQ(plan.next(now + 10min)->text, "later");
}

TEST(NoticePlan, AServerThatComesAndGoesHidesNoOther) {
  NoticePlan plan;
  for (int i = 0; i < 20; ++i) {
    for (const char* topic : {"failed a", "in-sync a"}) plan.add(topic, topic);
    if (i == 10) plan.add("failed b", "failed b");
  }
  const auto notices = plan.untold();
  EXPECT_EQ(std::ranges::count(notices, "failed b", &NoticePlan::Notice::text), 1);
  EXPECT_EQ(notices.back().text, "in-sync a");
  uint64_t counted = 0;
  for (const auto& notice : notices) counted += 1 + notice.left_out;
  EXPECT_EQ(counted, 41u);
}

}  // namespace
}  // namespace understudy
