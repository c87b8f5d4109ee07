// A WRITE of many lines that come together, as from a script.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "client/session/sentence_edit.h"
#include "common/base/edit_lines.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;

class EditLines : public OnePair {
 protected:
  void SetUp() override {
    start();
    put("/doc", "End.");
  }
  // Each puts its word behind that of the line before.
  static std::string lines(int from, int to, const std::string& tail = "") {
    std::string all;
    for (int n = from; n < to; ++n) all += fmt::format("{} w{}{}\n", n, n, tail);
    return all;
  }
  static std::string text(int words, const std::string& tail = "") {
    std::string all;
    for (int n = 0; n < words; ++n) all += fmt::format("w{}{} ", n, tail);
    return all + "End.";
  }
  CommandRun& begin(const std::string& typed) {
    CommandRun& run = cluster_.client("alice").begin("WRITE /doc 0");
    run.type(typed);
    return run;
  }
  const CommandRun& write(const std::string& typed) {
    CommandRun& run = begin(typed);
    CHECK(world_.run_until([&] { return run.ended(); }, 60s));
    return run;
  }
};

TEST_F(EditLines, TheyTravelTogetherAndNoTextComesBack) {
  const std::string typed = lines(0, 2000);
  perform("WAIT");
  const uint64_t before = world_.net().bytes_delivered();
  EXPECT_EQ(write(typed + "ETIRW\n").status(), 0);
  EXPECT_LT(world_.net().bytes_delivered() - before, 3 * typed.size());
  EXPECT_EQ(answers_[wire::EDIT_INSERT], (2000 + kEditLinesMax - 1) / kEditLinesMax);
  EXPECT_EQ(read("alice", "/doc"), text(2000));
}

TEST_F(EditLines, LongOnesKeepToTheBoundOfARequest) {
  const std::string tail(30'000, 'x');
  EXPECT_EQ(write(lines(0, 9, tail) + "ETIRW\n").status(), 0);
  EXPECT_EQ(read("alice", "/doc"), text(9, tail));
}

TEST_F(EditLines, TheFirstThatIsRefusedEndsTheEdit) {
  const CommandRun& run = write(lines(0, 300) + "999 far\n888 further\nno index\nETIRW\n");
  EXPECT_EQ(run.status(), 1);
  EXPECT_EQ(run.output(), "error: OUT_OF_RANGE: word 999: the sentence has 301 words; use 0 to 301\n");
  EXPECT_EQ(read("alice", "/doc"), "End.");
  EXPECT_THAT(write(lines(0, 3) + "999 far\nABORT\n").output(), HasSubstr("OUT_OF_RANGE"));
  EXPECT_THAT(write(lines(0, 3) + "no index\nETIRW\n").output(), HasSubstr("INVALID"));
  EXPECT_EQ(read("alice", "/doc"), "End.");
}

TEST_F(EditLines, AfterARefusedOneTheyTravelTogetherAgain) {
  SimClient& alice = cluster_.client("alice");
  client::SentenceEdit edit(&alice.session(), "/doc", 0, [](const std::string&) {});
  ASSERT_TRUE(alice.await(edit.open(), 10s).value());
  EXPECT_FALSE(alice.await(edit.insert_all({{0, "a"}, {99, "far"}}), 10s).value());
  answers_.clear();
  EXPECT_TRUE(alice.await(edit.insert_all({{1, "b"}, {2, "c"}, {3, "d"}}), 10s).value());
  EXPECT_EQ(answers_[wire::EDIT_INSERT], 1);
}

TEST_F(EditLines, NoneWaitsForTheNextToArrive) {
  CommandRun& run = begin("0 a\n99 b\n1 half a li");
  world_.run_for(1s);
  EXPECT_EQ(answers_[wire::EDIT_INSERT], 1);
  EXPECT_EQ(perform("LOCKS"), "no sentence is open\n");
  run.end_input();
}

TEST_F(EditLines, TheNextServerGetsThemTogetherToo) {
  perform("WAIT");
  CommandRun& run = begin(lines(0, 600));
  world_.run_for(1s);
  world_.power_cut(world_.host("ss1"));
  run.type(lines(600, 700) + "ETIRW\n");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 60s));
  EXPECT_EQ(run.status(), 0) << run.output();
  EXPECT_EQ(read("alice", "/doc"), text(700));
  EXPECT_EQ(answers_[wire::EDIT_INSERT], 3 + 3 + 1);
}

TEST_F(EditLines, ALostEditShowsEachOnce) {
  CommandRun& run = begin(lines(0, 3));
  world_.run_for(1s);
  perform("LOCKS --break /doc 0");
  run.type(lines(3, 6) + "ETIRW\n");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 60s));
  EXPECT_THAT(run.output(), HasSubstr("what you typed:\n" + lines(0, 6) + "error: "));
}

TEST_F(EditLines, AServerKeepsToTheBounds) {
  SimClient& alice = cluster_.client("alice");
  const auto edit = alice.await(alice.session().edit_open("/doc", 0, std::nullopt), 10s).value().value();
  const auto send = [&](size_t more_lines, size_t size) {
    wire::EditLines more;
    for (size_t n = 0; n < more_lines; ++n) more.add_lines()->set_content(Bytes(size, 'x'));
    wire::EditInsertRequest request;
    request.set_content("first");
    request.set_more(more.SerializeAsString());
    return alice.await(alice.session().edit_insert(edit, std::move(request)), 10s).value().result;
  };
  EXPECT_EQ(send(2, kMoreEditLinesBytesMax / 2).error().code, Code::kInvalid);
  wire::EditInsertReply reply;
  ASSERT_TRUE(reply.ParseFromString(send(1000, 1).value().message));
  EXPECT_EQ(reply.more_taken(), kEditLinesMax - 1);
  EXPECT_EQ(reply.words(), kEditLinesMax + 1);
}

}  // namespace
}  // namespace understudy::sim
