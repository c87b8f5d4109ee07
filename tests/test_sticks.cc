// Trees to and from a disk that ignores letter case, and keeps no modes or links.
#include <gmock/gmock.h>

#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

// Alice has an ordinary disk, and Bob the stick.
class StickTest : public SyncTest, public ::testing::WithParamInterface<FileSystem> {
 protected:
  void SetUp() override {
    SyncTest::SetUp();
    cluster_.client("bob");
    stick().be_a_stick(GetParam());
    ASSERT_TRUE(disk().remove("/in/link"));
  }
  SimDisk& stick() { return world_.host("bob").disk; }
  std::string bob(const std::string& line, int status = 0) {
    auto& command = run(line, "bob");
    EXPECT_EQ(command.status(), status) << line << ": " << command.output();
    return command.output();
  }
  std::vector<std::string> names(const std::string& folder) {
    return cluster_.client("bob").env().disk.list(folder).value();
  }
};

TEST_P(StickTest, OfTwoSpellingsOneIsLeftOutAndNothingIsDeleted) {
  for (const char* path : {"/in/README", "/in/readme", "/in/Été/one", "/in/été/two"}) file(path, path);
  does("PUT -r /in /t");
  for (const char* line :
       {"GET -r /t /s", "SYNC --back --delete /t /s", "SYNC --back --delete --dry-run /t /s"}) {
    const std::string said = bob(line, 1);
    EXPECT_THAT(said, HasSubstr("/s/readme: this disk takes it for README"));
    EXPECT_THAT(said, HasSubstr("/s/été: this disk takes it for Été"));
    EXPECT_THAT(said, Not(HasSubstr("delete /s")));
    EXPECT_EQ(stick().peek("/s/README"), "/in/README");
    EXPECT_THAT(names("/s"), ElementsAre("README", "a", "b", "sub", "Été"));
    EXPECT_THAT(names("/s/Été"), ElementsAre("one"));
  }
  ASSERT_TRUE(stick().remove("/s/b"));
  const std::string said = bob("SYNC --delete /s /t");
  EXPECT_THAT(said, HasSubstr("/t/readme stays"));
  EXPECT_THAT(said, HasSubstr("1 name deleted"));
  EXPECT_EQ(does("READ /t/readme"), "/in/readme");
  EXPECT_EQ(does("READ /t/été/two"), "/in/été/two");
  ASSERT_TRUE(stick().remove("/s/README"));
  EXPECT_THAT(bob("SYNC --delete /s /t"), Not(HasSubstr("deleted")));
}

TEST_P(StickTest, OneGetDoesNotFetchTwoSpellingsOntoEachOther) {
  for (const char* path : {"/in/README", "/in/readme"}) file(path, path);
  does("PUT -r /in /t");
  EXPECT_THAT(bob("GET /t/README /t/readme /s/", 1), HasSubstr("would become one file"));
  EXPECT_THAT(names("/s"), ElementsAre());
  does("GET /t/README /t/readme /s/");
}

TEST_P(StickTest, TheSpellingThatIsThereKeepsItsPlace) {
  does("PUT -r /in /t");
  bob("GET -r /t /s");
  file("/in/A", "another one");
  does("PUT -r /in /t");
  EXPECT_THAT(bob("GET -r /t /s", 1), HasSubstr("/s/A: this disk takes it for a"));
  EXPECT_EQ(stick().peek("/s/a"), "/in/a");
}

TEST_P(StickTest, AChangeOfCaseAloneIsCarriedOut) {
  does("PUT -r /in /t");
  bob("GET -r /t /s");
  ASSERT_TRUE(stick().rename("/s/a", "/s/between") && stick().rename("/s/between", "/s/A"));
  EXPECT_THAT(bob("SYNC --delete /s /t"), HasSubstr("1 name deleted"));
  EXPECT_EQ(does("READ /t/A"), "/in/a");
  does("MOVE /t/sub /t/SUB");
  bob("SYNC --back --delete /t /s");
  EXPECT_THAT(names("/s"), ElementsAre("A", "SUB", "b"));
  EXPECT_EQ(stick().peek("/s/SUB/c"), "/in/sub/c");
}

TEST_P(StickTest, AnOrdinaryDiskTakesBothSpellings) {
  for (const char* path : {"/in/A", "/in/SUB/c"}) file(path, path);
  does("PUT -r /in /t");
  for (int i = 0; i < 2; ++i)
    EXPECT_THAT(does("SYNC --back --delete /t /out"), HasSubstr("6 files, 4 folders"));
  EXPECT_THAT(disk().list("/out").value(), ElementsAre("A", "SUB", "a", "b", "sub"));
}

TEST_P(StickTest, ModesAndTimesThatItLosesAreNoChange) {
  const WallTime odd(1'700'000'001s);
  file("/in/large", Bytes(2 << 20, 'l'));
  for (const char* path : {"/in/a", "/in/large"}) ASSERT_TRUE(disk().set_attributes(path, 0600, odd));
  for (const char* path : {"/in", "/in/sub"}) ASSERT_TRUE(disk().set_attributes(path, 0700, odd));
  does("PUT -r /in /t");
  does("PUT /in/b /t/without-mode");
  bob("GET -r /t /s");
  for (const char* line :
       {"GET -r /t /s", "SYNC --back --checksum /t /s", "SYNC /s /t", "SYNC --checksum /s /t"})
    EXPECT_THAT(bob(line), HasSubstr("6 files unchanged")) << line;
  EXPECT_THAT(bob("SYNC --back --dry-run /t /s"), HasSubstr("0 changes"));
  EXPECT_THAT(names("/s"), ElementsAre("a", "b", "large", "sub", "without-mode"));

  stick().put("/s/a", "written on the stick");
  stick().put("/s/large", Bytes(3 << 20, 'L'));
  world_.run_for(3s);
  EXPECT_THAT(bob("SYNC /s /t"), HasSubstr("4 files unchanged"));
  does("GET -r /t /out");
  EXPECT_EQ(world_.host("alice").disk.peek("/out/a"), "written on the stick");
  for (const char* path : {"/out/a", "/out/large"}) EXPECT_EQ(disk().info(path)->mode, 0600) << path;
  for (const char* path : {"/out", "/out/sub"}) EXPECT_EQ(disk().info(path)->mode, 0700) << path;
}

TEST_P(StickTest, ALinkIsLeftOutAndStaysInTheStore) {
  ASSERT_TRUE(disk().make_link("a", "/in/link"));
  does("PUT -r /in /t");
  stick().put("/s/extra", "");
  const std::string said = bob("SYNC --back --delete /t /s", 1);
  EXPECT_THAT(said, HasSubstr("/s/link: this file system takes no links"));
  EXPECT_THAT(said, HasSubstr("1 name deleted"));
  EXPECT_THAT(bob("SYNC --delete /s /t"), HasSubstr("/t/link stays"));
  EXPECT_EQ(does("READ /t/link"), "/in/a");
}

INSTANTIATE_TEST_SUITE_P(Kinds, StickTest, ::testing::Values(FileSystem::kFat, FileSystem::kForeign));

}  // namespace
}  // namespace understudy::sim
