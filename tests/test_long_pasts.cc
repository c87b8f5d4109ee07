// A file got thousands of versions while one half was away: they travel some at a time, as hints and in a
// rescue.
#include "nm/catalogue/catalogue.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class LongPasts : public SlowLines {
 protected:
  static constexpr size_t kFirstBytes = 100'000;
  static constexpr int kLines = 2'400;

  static Bytes line(int n) { return fmt::format("{:19}\n", n); }
  static Task<void> append_lines(client::Session* session, std::string path, int* next, int end, int* done) {
    while (*next < end) {
      const auto appended = co_await session->append(path, line((*next)++));
      EXPECT_TRUE(appended);
      ++*done;
    }
  }
  void append(const std::string& user, int lines) {
    SimClient& client = cluster_.client(user);
    const int end = next_ + lines;
    for (int n = 0; n < 32; ++n) client.spawn(append_lines(&client.session(), path_, &next_, end, &done_));
    ASSERT_TRUE(world_.run_until([&] { return done_ == end; }, 10min));
  }
  void lose_the_backup() {
    world_.host("alice").disk.put("/log", some_bytes(1, kFirstBytes));
    end(begin("PUT /log " + path_));
    end(begin("WAIT"));
    kill("ss1_backup");
  }
  void kill(const std::string& server) {
    world_.kill(*world_.find_process(server));
    world_.run_for(5s);
  }
  void fail_over_without_the_appends() {
    kill("ss1");
    cluster_.start("ss1_backup");
    world_.run_for(5s);
    end(cluster_.client("admin").begin("PROMOTE ss1 --force"));
  }
  void expect_all_lines(const std::string& options = "") {
    const CommandRun& reading = begin("READ " + path_ + options);
    end(reading);
    const Bytes log = reading.output();
    ASSERT_EQ(log.size(), kFirstBytes + done_ * line(0).size());
    std::set<Bytes> lines;
    for (size_t at = kFirstBytes; at < log.size(); at += line(0).size())
      lines.insert(log.substr(at, line(0).size()));
    EXPECT_EQ(lines.size(), static_cast<size_t>(done_));
  }
  wire::MemberStatus backup() { return cluster_.status()->pairs(0).members(1); }

  std::string path_ = "/log";
  int next_ = 0, done_ = 0;
};

TEST_F(LongPasts, HintsAreHandedOffInRowsAndEndedInParts) {
  lose_the_backup();
  append("sync-sam", kLines);
  EXPECT_LT(answers_[wire::FETCH], kLines / 2u);
  answers_.clear();
  world_.net().set_link("nm", "ss1_backup", {.latency_min = 5ms, .latency_max = 5ms});
  cluster_.start("ss1_backup");
  std::set<uint64_t> hints_left;
  for (const Instant end = world_.now() + 1min; !backup().in_sync() && world_.now() < end;
       world_.run_for(10ms))
    hints_left.insert(backup().hints());
  EXPECT_TRUE(std::ranges::any_of(hints_left, [](uint64_t left) { return left > 0 && left < kLines; }));
  EXPECT_LT(answers_[wire::MISSING_CHUNKS], kLines / 10u);
  EXPECT_EQ(answers_[wire::FETCH], 0u);
  kill("ss1");
  expect_all_lines();
}

TEST_F(LongPasts, HintsAloneRestoreAHalf) {
  lose_the_backup();
  append("sync-sam", kLines);
  kill("ss1");
  cluster_.start("ss1_backup");
  world_.run_for(10s);
  EXPECT_TRUE(backup().in_sync());
  expect_all_lines();
}

TEST_F(LongPasts, ARescueFetchesManyAtOnce) {
  lose_the_backup();
  append("bob", 300);
  fail_over_without_the_appends();
  answers_.clear();
  cluster_.start("ss1");
  world_.run_for(10s);
  EXPECT_LT(answers_[wire::FETCH] + answers_[wire::MISSING_CHUNKS], 60u);
  expect_all_lines();
}

// Each is named by an event that has its long path, and together they are more than a command may
// have.
TEST_F(LongPasts, ThoseOfAFileThatWentOnAreKeptBesideAndNamed) {
  path_.clear();
  for (int n = 0; n < 30; ++n) end(begin("CREATEFOLDER " + (path_ += "/" + std::string(250, 'd'))));
  path_ += "/log";
  lose_the_backup();
  append("bob", 1'500);
  fail_over_without_the_appends();
  end(begin("PUT /log " + path_));
  answers_.clear();
  cluster_.start("ss1");
  world_.run_for(20s);
  EXPECT_LT(answers_[wire::KEEP_ASIDE], 100u);
  const auto events = cluster_.events();
  ASSERT_EQ(std::ranges::count(events, "divergent", &wire::Event::kind), 1'500);
  Version newest;
  for (const auto& event : events)
    newest = std::max(newest, event.kind() == "divergent" ? from_wire(event.version()) : Version{});
  kill("ss1");
  expect_all_lines(" --version " + newest.to_string());
}

Task<void> keep_overwriting_in_sync(Env* env, client::Session* session, Duration* longest) {
  for (uint64_t n = 0;; ++n) {
    const Instant began = env->clock.now();
    EXPECT_TRUE(co_await session->put("/busy", some_bytes(n, 50'000), {}));
    *longest = std::max(*longest, env->clock.now() - began);
    co_await sleep_for(*env, 100ms);
  }
}

// What they write during the copy takes the line longer than they are ever made to wait.
TEST_F(LongPasts, SyncWritersHardlyWaitAtTheEndOfALongReturn) {
  kill("ss1_backup");
  SimClient& sam = cluster_.client("sync-sam");
  Duration longest{};
  sam.spawn(keep_overwriting_in_sync(&sam.env(), &sam.session(), &longest));
  world_.run_for(1min);
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 1'500'000});
  longest = {};
  cluster_.start("ss1_backup");
  world_.run_for(1min);
  EXPECT_TRUE(backup().in_sync());
  EXPECT_LT(longest, 1s);
}

}  // namespace
}  // namespace understudy::sim
