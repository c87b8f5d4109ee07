// Who gets a file's gate, with whom, and in which order.
#include <gtest/gtest.h>

#include <map>
#include <memory>

#include "ss/store/file_gates.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;
using enum FileGates::Party;

constexpr FileId kFile{7};

class FileGatesTest : public testing::Test {
 protected:
  void SetUp() override {
    env_ = &world_.start(world_.host("ss1"), "gates", stay).env();
    gates_ = std::make_unique<FileGates>(env_->executor);
  }
  void TearDown() override {
    callers_.clear();
    holds_.clear();
    EXPECT_EQ(gates_->open(), 0u);
  }
  static Task<void> stay(Env& env) { co_await sleep_for(env, 24h); }

  void come(char who, FileGates::Party party, FileId file = kFile) {
    callers_[who] = std::make_unique<TaskGroup>(env_->executor);
    callers_[who]->spawn(enter(gates_.get(), file, party, who, &holds_));
    world_.run_for(1ms);
  }
  static Task<void> enter(FileGates* gates, FileId file, FileGates::Party party, char who,
                          std::map<char, FileGates::Hold>* holds) {
    FileGates::Hold hold = co_await gates->enter(file, party);
    holds->emplace(who, std::move(hold));
  }
  std::string inside() {
    world_.run_for(1ms);
    std::string all;
    for (const auto& [who, hold] : holds_) all += who;
    return all;
  }
  // "ab c": those who are inside together, until nobody waits.
  std::string turns() {
    std::string all;
    for (std::string some; !(some = inside()).empty(); holds_.clear()) all += (all.empty() ? "" : " ") + some;
    return all;
  }

  SimWorld world_{1};
  Env* env_ = nullptr;
  std::unique_ptr<FileGates> gates_;
  std::map<char, FileGates::Hold> holds_;
  std::map<char, std::unique_ptr<TaskGroup>> callers_;
};

TEST_F(FileGatesTest, ThoseOfOnePartyShareItInTheOrderInWhichTheyCame) {
  char who = 'a';
  for (const auto party : {kSharing, kSharing, kAlone, kAlone, kSharing, kSharing, kCommits, kSharing})
    come(who++, party);
  come('z', kAlone, FileId{8});
  EXPECT_EQ(turns(), "abz c d ef g h");
}

TEST_F(FileGatesTest, OpeningsAndCommitsPassEachOtherAndNobodyElse) {
  char who = 'a';
  for (const auto party : {kCommits, kOpenings, kCommits, kOpenings, kCommits, kAlone, kOpenings, kCommits})
    come(who++, party);
  EXPECT_EQ(turns(), "a bd ce f g h");
}

TEST_F(FileGatesTest, NobodyJoinsThoseInsideWhileAnotherWaits) {
  FileGates::Hold first, second;
  ASSERT_TRUE(gates_->try_share(kFile, first));
  come('a', kOpenings);
  EXPECT_FALSE(gates_->try_share(kFile, second));
  first = {};
  EXPECT_EQ(turns(), "a");
}

TEST_F(FileGatesTest, WhoGivesUpWaitingHoldsUpNobody) {
  come('a', kSharing);
  come('b', kAlone);
  come('c', kSharing);
  EXPECT_EQ(inside(), "a");
  callers_.erase('b');
  EXPECT_EQ(turns(), "ac");
}

TEST_F(FileGatesTest, WhoIsCancelledJustAsItsTurnComesPassesItOn) {
  for (const char who : {'a', 'b', 'c'}) come(who, kAlone);
  holds_.clear();
  callers_.erase('b');
  EXPECT_EQ(turns(), "c");
}

}  // namespace
}  // namespace understudy::sim
