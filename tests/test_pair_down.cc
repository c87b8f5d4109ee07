// Commands beside a pair of which no half can act: they wait for it only where its answer could matter.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;
using testing::Not;

class PairDown : public OnePair {
 protected:
  void SetUp() override {
    start();
    ASSERT_TRUE(cluster_.add_users({"bob"}));
    perform("CREATEFOLDER /d");
    put("/d/f", "Some words.");
    perform("WAIT");
  }
  // From the name node only: clients still reach it.
  void cut_off(const std::string& half) { world_.net().partition("nm", half); }
  void cut_off_both(Duration since) {
    cut_off("ss1");
    cut_off("ss1_backup");
    world_.run_for(since);
  }
  // Names without a content, as a PUT leaves them that finds no server.
  void leave_pending(int names) {
    SimClient& alice = cluster_.client("alice");
    for (int n = 0; n < names; ++n) {
      wire::LocateRequest request;
      request.set_path(fmt::format("/d/new{:02}", n));
      request.set_create(wire::LocateRequest::IF_MISSING);
      *request.mutable_request() = alice.session().next_request();
      auto asking = alice.session().ask<wire::LocateReply>(wire::LOCATE, request.SerializeAsString());
      ASSERT_TRUE(alice.await(std::move(asking), 10s).value());
    }
  }
  struct Ran {
    int status = 0;
    std::string output;
    Duration took{};
  };
  Ran run(const std::string& line, const std::string& user = "alice") {
    const Instant began = world_.now();
    CommandRun& command = cluster_.client(user).begin(line);
    command.end_input();
    CHECK(world_.run_until([&] { return command.ended(); }, 10min));
    return {command.status(), command.output(), world_.now() - began};
  }
};

TEST_F(PairDown, ListingsDoNotWaitForIt) {
  leave_pending(1);
  EXPECT_EQ(perform("VIEWFOLDER /d"), "f\n");
  cut_off_both(10s);
  for (const char* line : {"VIEWFOLDER /d", "VIEW", "SEARCH new"}) {
    const Ran listing = run(line);
    EXPECT_LT(listing.took, 1s) << line;
    EXPECT_THAT(listing.output, HasSubstr("new00\nnote: 1 file on ss1 may never have been written")) << line;
  }
  world_.net().heal_all();
  world_.run_for(30s);
  EXPECT_EQ(perform("VIEWFOLDER /d"), "f\n");
}

TEST_F(PairDown, ANameThatARefusedPutHasLeftMakesWay) {
  perform("DELETE /d/f");
  perform("ADDACCESS -W /d bob");
  cut_off_both(10s);
  SimClient& writer = cluster_.client("bob");
  CommandRun& put = writer.begin("PUT - /d/f");
  put.type("Others.");
  put.end_input();
  ASSERT_TRUE(world_.run_until([&] { return put.ended(); }, 2min));
  ASSERT_EQ(put.status(), 3) << put.output();
  world_.kill(writer.process());
  world_.net().heal_all();
  world_.run_for(30s);
  EXPECT_EQ(run("UNDELETE /d/f", "admin").output, "brought /d/f back\n");
  EXPECT_EQ(read("alice", "/d/f"), "Some words.");
}

TEST_F(PairDown, ALongListingShowsWhatNobodyTells) {
  for (const char* half : {"ss1", "ss1_backup"}) world_.power_cut(world_.host(half));
  world_.run_for(10s);
  const Ran listing = run("VIEW -l");
  EXPECT_LT(listing.took, 1s);
  EXPECT_THAT(listing.output, HasSubstr("alice     /d/f\nnote: of 1 file on ss1 no server told"));
  EXPECT_THAT(run("READ /d/f").output, HasSubstr("/d/f: pair ss1 has no acting primary: "));
  EXPECT_THAT(perform("STATUS"), HasSubstr("writes wait, reads may wait or be old\n"));
  EXPECT_THAT(perform("STATUS"), Not(HasSubstr("0 files")));
}

TEST_F(PairDown, AHalfThatIsLeftIsAskedAboutItsFiles) {
  cut_off("ss1_backup");
  world_.run_for(10s);
  leave_pending(1);
  put("/d/lacked", "which the other half lacks");
  perform("STATUS");
  world_.power_cut(world_.host("ss1"));
  world_.net().heal_all();
  world_.run_for(20s);
  const Ran listing = run("VIEW -l /d");
  EXPECT_LT(listing.took, 1s);
  EXPECT_THAT(listing.output, HasSubstr("        2          11  "));
  EXPECT_THAT(listing.output, HasSubstr("/d/new00\nnote: of 2 files on ss1 no server told"));
}

TEST_F(PairDown, ANameThatTheAbsentHalfMayHaveWrittenComesWithANote) {
  leave_pending(2);
  world_.power_cut(world_.host("ss1"));
  world_.run_for(10s);
  EXPECT_THAT(run("VIEWFOLDER /d").output,
              HasSubstr("new01\nnote: 2 files on ss1 may never have been written"));
}

TEST_F(PairDown, OneThatHasJustGoneIsWaitedForOnce) {
  leave_pending(40);
  for (const char* half : {"ss1", "ss1_backup"}) world_.power_cut(world_.host(half));
  const Ran listing = run("VIEWFOLDER /d");
  EXPECT_GT(listing.took, 20s);
  EXPECT_LT(listing.took, 45s);
  EXPECT_THAT(listing.output, HasSubstr("note: 40 files on ss1"));
}

TEST_F(PairDown, AFailoverIsWaitedFor) {
  leave_pending(1);
  world_.power_cut(world_.host("ss1"));
  world_.run_for(1s);
  EXPECT_GT(run("VIEWFOLDER /d").took, 1s);
}

// A half that was only cut off goes on under its epoch, and a sentence stays open when its capability has
// expired.
TEST_F(PairDown, TakingAccessAwayWaitsForIt) {
  perform("ADDACCESS -W /d bob");
  CommandRun& writing = cluster_.client("bob").begin("WRITE /d/f 0");
  writing.type("0 More\n");
  world_.run_for(1s);
  cut_off_both(7min);
  const Ran taken = run("REMACCESS /d bob");
  EXPECT_EQ(taken.status, 3);
  EXPECT_THAT(taken.output, HasSubstr("could not be told"));
  writing.end_input();
}

TEST_F(PairDown, OfSeveralGivesOnlyTheFirstWaits) {
  for (const char* line : {"CREATE /a", "CREATE /b"}) perform(line);
  cut_off_both(10s);
  const Ran first = run("GIVE /a bob"), second = run("GIVE /b bob");
  EXPECT_GT(first.took, 2s);
  EXPECT_LT(second.took, 1s);
  EXPECT_THAT(second.output, HasSubstr("could not be told"));
}

}  // namespace
}  // namespace understudy::sim
