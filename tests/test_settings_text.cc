// Files of settings as people write and save them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/settings_text.h"

namespace understudy {
namespace {

using testing::HasSubstr;

const std::vector<KnownSetting> kKnown = {
    {"listen"}, {"durability"}, {"heartbeat-interval"}, {"data"}, {"insecure", true}};

std::string read(std::string_view text) {
  auto settings = parse_settings(text, "nm.conf", kKnown);
  if (!settings) return settings.error().message;
  std::string all;
  for (const Setting& setting : *settings) all += setting.name + "=" + setting.value + "|";
  return all;
}

TEST(SettingsText, TakesWhatPeopleWrite) {
  EXPECT_EQ(read("listen=127.0.0.1:7400\ndurability=sync\n"), "listen=127.0.0.1:7400|durability=sync|");
  EXPECT_EQ(read("\xef\xbb\xbflisten = [::1]:7400\r\n\r\n  # ours\r\n; too\r\nDurability: sync"),
            "listen=[::1]:7400|durability=sync|");
  EXPECT_EQ(read("--heartbeat_interval: 1s   # fast\ndata = \"/srv/a # b\"\n"),
            "heartbeat-interval=1s|data=/srv/a # b|");
  EXPECT_EQ(read("data=/srv/a#b\ninsecure\n"), "data=/srv/a#b|insecure=true|");
  EXPECT_EQ(read("# ours\rdurability=sync\r"), "durability=sync|");
  EXPECT_THAT(read("\r\n\r\ncolour=red"), HasSubstr("line 3"));
  EXPECT_EQ(read("[DEFAULT]\ndurability=[\"sync\"]\nlisten = [ '[::1]:1', b:2, ]\ndata=[::1]"),
            "durability=sync|listen=[::1]:1,b:2|data=[::1]|");
  EXPECT_EQ(read("data=[ -e f ] || tell [us]"), "data=[ -e f ] || tell [us]|");
  EXPECT_EQ(read(R"(data="/my tools/tell" "a file")"), R"(data="/my tools/tell" "a file"|)");
  EXPECT_EQ(read(R"(data="echo "a b" \"c\" > f")"), R"(data=echo "a b" \"c\" > f|)");
  EXPECT_EQ(read(""), "");
}

TEST(SettingsText, ListsMayHaveBlanks) {
  EXPECT_THAT(split_list(" a:1, b:2 ,,\tc:3,"), testing::ElementsAre("a:1", "b:2", "c:3"));
  EXPECT_THAT(split_list(" "), testing::IsEmpty());
}

TEST(SettingsText, NamesLineAndCauseOfWhatItDoesNotKnow) {
  EXPECT_EQ(read("\ndurabilty=sync\n"), "nm.conf, line 2: durabilty: no such setting; durability is one");
  EXPECT_EQ(read("colour=red"), "nm.conf, line 1: colour: no such setting");
  EXPECT_THAT(read("[server]\nlisten=a:1"), HasSubstr("line 1: [server]: there are no sections"));
  EXPECT_EQ(read("listen"), "nm.conf, line 1: listen: has no value; write listen=value");
  EXPECT_THAT(read("listen on port 7400"), HasSubstr("is no setting"));
  EXPECT_THAT(read("listen=a:1\nLISTEN=b:1"), HasSubstr("line 2: listen: stands in line 1 already"));
  EXPECT_THAT(read(std::string_view("\xff\xfel\0i\0", 6)), HasSubstr("UTF-16"));
  EXPECT_THAT(read(std::string_view("l\0i\0s\0", 6)), HasSubstr("UTF-16"));
}

}  // namespace
}  // namespace understudy
