// Which lines are logged, and who gets them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "common/base/log.h"

namespace understudy {
namespace {

void log_at_each_level() {
  log_debug("detail");
  log_info("news");
  log_warning("trouble");
  log_line(LogLevel::kInfo, "more news");
}

std::string on_standard_error() {
  testing::internal::CaptureStderr();
  log_at_each_level();
  log_flush();
  return testing::internal::GetCapturedStderr();
}

// One test: a log that was opened stays so for the process.
TEST(Log, LinesGoWhereTheyWereLastSent) {
  EXPECT_EQ(on_standard_error(), "trouble\n");
  log_off();
  EXPECT_EQ(on_standard_error(), "");

  const std::string path = testing::TempDir() + "log_test." + std::to_string(getpid());
  ASSERT_TRUE(log_open({.file = path, .level = LogLevel::kInfo, .json = true}));
  EXPECT_EQ(on_standard_error(), "");
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  std::filesystem::remove(path);
  EXPECT_THAT(text.str(), testing::HasSubstr(R"("level":"warning")"));
  EXPECT_THAT(text.str(), testing::HasSubstr(R"("message":"more news"})"));
  EXPECT_THAT(text.str(), testing::Not(testing::HasSubstr("detail")));
}

}  // namespace
}  // namespace understudy
