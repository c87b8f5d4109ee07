// WRITE as many people do at once, on a whole cluster of the simulator: nothing that was
// answered is lost or there twice, whatever dies meanwhile.
#include <gtest/gtest.h>

#include <set>

#include "client/session/sentence_edit.h"
#include "ss/storage_server.h"
#include "tests/sim/cluster.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;
using client::SentenceEdit;

class SentenceEditTest : public testing::Test {
 protected:
  void SetUp() override {
    for (const char* name : {"nm", "ss1", "ss1_backup"}) cluster_.start(name);
    ASSERT_TRUE(world_.run_until([&] { return in_sync(); }, 1min));
  }
  bool in_sync() {
    auto status = cluster_.status();
    if (!status || status->pairs_size() == 0 || !status->pairs(0).serving()) return false;
    int members = 0;
    for (const auto& member : status->pairs(0).members()) members += member.in_sync();
    return members == 2;
  }
  void put(Bytes content) {
    auto done = user("owner").await(user("owner").session().put("/doc", std::move(content), {}), 1min);
    ASSERT_TRUE(done && *done);
  }
  Bytes read() {
    auto answer = user("owner").await(user("owner").session().read("/doc", {.length = 1 << 20}), 2min);
    return answer && *answer ? (*answer)->bytes : "(not read)";
  }
  SimClient& user(const std::string& name) { return cluster_.client(name); }

  // One writer's whole WRITE: a word of its own in front of its sentence, and one behind the first.
  struct Writer {
    uint64_t sentence = 0;
    std::string word;
    Status status = fail(Code::kUnavailable, "not ended");
    uint64_t epoch = 0;  // That it was answered under.
    bool ended = false;
  };
  static Task<void> write(Env& env, client::Session* session, Writer* writer, Duration think) {
    SentenceEdit edit(session, "/doc", writer->sentence, [](std::string) {});
    TaskGroup keeping(env.executor);
    auto writing = write_lines(env, &edit, &keeping, writer, think);
    writer->status = co_await writing;
    writer->ended = true;
  }
  static Task<Status> write_lines(Env& env, SentenceEdit* edit, TaskGroup* keeping, Writer* writer, Duration think) {
    auto opening = edit->open();
    CO_RETURN_IF_ERROR(co_await opening);
    keeping->spawn(edit->keep());
    for (std::string end : {"a", "b."}) {
      auto thinking = sleep_for(env, think);
      co_await thinking;
      auto inserting = edit->insert({end == "a" ? 0u : 1u, writer->word + end});
      CO_RETURN_IF_ERROR(co_await inserting);
    }
    auto thinking = sleep_for(env, think);
    co_await thinking;
    auto committing = edit->commit();
    CO_ASSIGN_OR_RETURN(auto committed, co_await committing);
    writer->epoch = committed.version().epoch();
    co_return Status{};
  }
  void begin(Writer* writer, Duration think) {
    SimClient& who = user("writer" + std::to_string(writer->sentence));
    who.spawn(write(who.env(), &who.session(), writer, think));
  }

  static constexpr int kWriters = 50;
  std::string sentence(int i) const {
    return "Sentence " + std::to_string(i) + std::string(padding_, 'x') + (i % 3 == 0 ? "... " : i % 3 == 1 ? "?!\r\n\t" : ".\n\n ");
  }
  // Every other line ends its own sentence in the middle: the numbers of all behind it move.
  void check_text(const std::vector<Writer>& writers) {
    std::string expected;
    for (const Writer& writer : writers) {
      ASSERT_TRUE(writer.status) << writer.word << writer.status.error().to_string();
      expected += writer.word + "a " + writer.word + "b. " + sentence(static_cast<int>(writer.sentence));
    }
    EXPECT_EQ(read(), expected);
  }
  // What ss1 answered right before it died may be on its disk only (asynchronous durability): then it is set aside.
  // All that was answered behind that is there, once, and nothing else has changed.
  void check_text_without(const std::vector<Writer>& writers, const std::set<uint64_t>& maybe_absent) {
    const std::string text = read();
    std::string expected;
    for (const Writer& writer : writers) {
      ASSERT_TRUE(writer.status) << writer.word << writer.status.error().to_string();
      const std::string words = writer.word + "a " + writer.word + "b. ";
      if (!maybe_absent.contains(writer.sentence) || text.find(words) != text.npos) expected += words;
      expected += sentence(static_cast<int>(writer.sentence));
    }
    EXPECT_EQ(text, expected);
  }
  std::vector<Writer> fifty() {
    std::string text;
    for (int i = 0; i < kWriters; ++i) text += sentence(i);
    put(text);
    std::vector<Writer> writers;
    for (int i = 0; i < kWriters; ++i) writers.push_back({.sentence = static_cast<uint64_t>(i), .word = "w" + std::to_string(i)});
    return writers;
  }
  bool run(std::vector<Writer>& writers) {
    return world_.run_until([&] { return std::ranges::all_of(writers, [](const Writer& w) { return w.ended; }); }, 3min);
  }

  size_t padding_ = 0;  // Of each sentence.
  SimWorld world_{7};
  Cluster cluster_{world_};
};

TEST_F(SentenceEditTest, FiftyWritersOfOneFileLoseNothing) {
  auto writers = fifty();
  for (auto& writer : writers) begin(&writer, 20ms);
  ASSERT_TRUE(run(writers));
  check_text(writers);
  EXPECT_TRUE(cluster_.server("ss1")->state()->edits.is_at_rest());
}

TEST_F(SentenceEditTest, FiftyWritersShareSyncs) {
  SimDisk& disk = world_.host("ss1").disk;
  disk.set_latency({50us, 50us}, {20ms, 20ms}, {50us, 50us});
  for (const size_t padding : {0, 5000}) {
    padding_ = padding;
    auto writers = fifty();
    const uint64_t syncs = disk.calls(DiskCall::kSync);
    for (auto& writer : writers) begin(&writer, 200ms);
    ASSERT_TRUE(run(writers));
    EXPECT_LT(disk.calls(DiskCall::kSync) - syncs, 20u) << padding;
    check_text(writers);
  }
}

// The first round cuts the text into so many pieces that it gets lists.
TEST_F(SentenceEditTest, FiftySyncWritersOfALongTextShareTripsToAFarHalf) {
  constexpr Duration kTrip = 60ms;
  std::vector<Writer> writers = fifty();
  Bytes text;
  for (const Writer& writer : writers) {
    for (const char byte : some_bytes(writer.sentence, 200'000)) text += static_cast<char>('a' + (byte & 15));
    text += ". ";
  }
  for (int i = 0; i < 2 * kWriters; ++i) cluster_.ask_for_sync("writer" + std::to_string(i));
  world_.host("owner").disk.put("/text", text);
  const CommandRun& storing = user("owner").begin("PUT /text /doc");
  ASSERT_TRUE(world_.run_until([&] { return storing.ended(); }, 1min));
  ASSERT_EQ(storing.status(), 0);
  auto all_write = [&] {
    const Instant began = world_.now();
    for (Writer& writer : writers) {
      writer.ended = false;
      begin(&writer, 1s);
    }
    EXPECT_TRUE(run(writers));
    for (const Writer& writer : writers) EXPECT_TRUE(writer.status);
    return world_.now() - began - 3s;
  };
  all_write();
  for (const char* host : {"nm", "ss1"}) world_.net().set_link(host, "ss1_backup", {.latency_min = kTrip / 2, .latency_max = kTrip / 2});
  for (Writer& writer : writers) writer.sentence = 2 * writer.sentence + 1;  // Each has put one in front.
  EXPECT_LT(all_write() / kTrip, 40) << "a simulated connection carries 512 KiB in one";
}

// Those behind a refused version have gone onto it, or are about to.
TEST_F(SentenceEditTest, OfFiftyWritersThoseWhomTheDiskRefusesChangeNothing) {
  SimDisk& disk = world_.host("ss1").disk;
  disk.set_latency({200us, 2ms}, {1ms, 3ms}, {50us, 1ms});
  int rounds_with_refusals = 0;
  for (uint64_t write = 1; write <= 4; ++write) {
    padding_ = write % 2 * 5000;
    auto writers = fifty();
    world_.run_for(1min);
    for (auto& writer : writers) begin(&writer, 1s + 100us * writer.sentence);
    world_.run_for(2900ms);
    disk.fail_call(DiskCall::kWrite, write, Code::kNoSpace);
    ASSERT_TRUE(run(writers));
    ASSERT_FALSE(disk.failure_pending());
    std::string expected;
    int refused = 0;
    for (const Writer& writer : writers) {
      if (writer.status) expected += writer.word + "a " + writer.word + "b. ";
      else EXPECT_EQ(writer.status.error().code, Code::kNoSpace) << writer.status.error().to_string();
      refused += !writer.status;
      expected += sentence(static_cast<int>(writer.sentence));
    }
    ASSERT_TRUE(read() == expected) << write;
    rounds_with_refusals += refused > 0;
    EXPECT_LT(refused, kWriters) << write;
    world_.run_for(1min);
    EXPECT_TRUE(cluster_.server("ss1")->state()->edits.is_at_rest());
  }
  EXPECT_GE(rounds_with_refusals, 3) << "a write that also prepares its segment is tried again without that";
}

TEST_F(SentenceEditTest, FiftyWritersGoOnBehindAFailover) {
  // At any time of their writing: while they open, type, or wait for the answer to ETIRW.
  for (Duration until_kill : {3ms, 45ms, 62ms, 64ms, 70ms}) {
    SCOPED_TRACE(until_kill.count());
    padding_ = padding_ == 0 ? 5000 : 0;
    auto writers = fifty();
    const uint64_t epoch = cluster_.status()->pairs(0).epoch();
    for (auto& writer : writers) begin(&writer, 20ms);
    world_.run_for(until_kill);
    world_.kill(*world_.find_process("ss1"));
    ASSERT_TRUE(run(writers));
    std::set<uint64_t> early;
    for (const auto& writer : writers) {
      if (writer.epoch <= epoch) early.insert(writer.sentence);
    }
    check_text_without(writers, early);
    cluster_.start("ss1");
    ASSERT_TRUE(world_.run_until([&] { return in_sync() && cluster_.status()->pairs(0).acting_primary() == "ss1"; }, 2min));
    world_.run_for(1s);
  }
}

// Their commits wait for each other, so most of them are still waiting when the sentences are given up.
TEST_F(SentenceEditTest, FiftyWritersGoOnBehindAHandOver) {
  auto writers = fifty();
  world_.host("ss1").disk.set_latency({50us, 50us}, {20ms, 20ms}, {50us, 50us});
  for (auto& writer : writers) begin(&writer, 20ms);
  ASSERT_TRUE(world_.run_until([&] { return std::ranges::any_of(writers, &Writer::ended); }, 1min));
  ASSERT_TRUE(cluster_.stop("ss1"));
  ASSERT_TRUE(run(writers));
  check_text(writers);
}

TEST_F(SentenceEditTest, AWriterGoesOnThoughRetentionHasTakenTheVersionThatWasOpened) {
  put("One here. Two here.\r\nThree here.");
  Writer first{.sentence = 0, .word = "x"};
  begin(&first, 1ms);
  world_.run_for(20min);
  std::vector<Writer> slow = {{.sentence = 2, .word = "w"}, {.sentence = 4, .word = "end"}};
  for (Writer& writer : slow) begin(&writer, 2min);
  world_.run_for(1s);
  std::string front = "xa xb. ";
  for (int n = 0; n < 150; ++n, front += "xa xb. ") {
    first.ended = false;
    begin(&first, 1ms);
    ASSERT_TRUE(world_.run_until([&] { return first.ended; }, 1min));
  }
  world_.run_for(3min);
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(5min);
  for (const Writer& writer : slow) ASSERT_TRUE(writer.status) << writer.status.error().to_string();
  EXPECT_EQ(read(), front + "One here. wa wb. Two here.\r\nThree here. enda endb.");
}

TEST_F(SentenceEditTest, AStoppedWriterLosesTheSentenceAndTakesItAgain) {
  put("One here. Two here.");
  Writer writer{.sentence = 1, .word = "w"};
  begin(&writer, 60s);
  world_.run_for(1s);
  world_.pause(user("writer1").process());
  EXPECT_FALSE(cluster_.server("ss1")->state()->edits.none());
  world_.run_for(25s);
  EXPECT_TRUE(cluster_.server("ss1")->state()->edits.none()) << "nobody can hold a sentence without a sign of life";
  world_.resume(user("writer1").process());
  ASSERT_TRUE(world_.run_until([&] { return writer.ended; }, 10min));
  EXPECT_TRUE(writer.status);
  EXPECT_EQ(read(), "One here. wa wb. Two here.");
}

TEST_F(SentenceEditTest, AStreamGoesOnFromTheOtherHalf) {
  // Three pieces, of which the last two are read when ss1 is no more.
  Bytes content;
  for (int i = 0; content.size() < 3'000'000; ++i) content += Bytes(50'000, static_cast<char>('a' + i % 26)) + (i % 2 == 0 ? " \t\n" : "  ");
  world_.host("owner").disk.put("local", content);
  CommandRun& put = user("owner").begin("PUT local /long");
  ASSERT_TRUE(world_.run_until([&] { return put.ended() && in_sync(); }, 1min)) << put.output();
  CommandRun& wait = user("owner").begin("WAIT");
  ASSERT_TRUE(world_.run_until([&] { return wait.ended(); }, 1min));
  const auto began = world_.now();
  CommandRun& stream = user("owner").begin("STREAM /long");
  world_.run_for(1s);
  EXPECT_LT(stream.output().size(), 600'000u) << "ten words a second";
  EXPECT_GT(stream.output().size(), 400'000u);
  world_.kill(*world_.find_process("ss1"));
  ASSERT_TRUE(world_.run_until([&] { return stream.ended(); }, 1min));
  EXPECT_TRUE(stream.output() == content) << stream.output().size() << " of " << content.size();
  EXPECT_GT(world_.now() - began, 5s);
}

}  // namespace
}  // namespace understudy::sim
