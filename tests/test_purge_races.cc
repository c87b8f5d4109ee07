// PURGE beside an UNDELETE of the same file: one of them wins, wholly.
#include <gmock/gmock.h>

#include "ss/core/purge.h"
#include "tests/one_pair_fixture.h"
#include "tests/store_fixture.h"

namespace understudy::sim {
namespace {

class PurgeRaces : public OnePair {
 protected:
  // True: the file has come back. `purge_lead`: by so much PURGE begins earlier.
  bool race(const std::string& path, Duration purge_lead) {
    const bool purge_first = purge_lead >= Duration::zero();
    CommandRun& first = cluster_.client("bob").begin(purge_first ? "PURGE -a" : "UNDELETE " + path);
    world_.run_for(std::chrono::abs(purge_lead));
    CommandRun& second = cluster_.client("alice").begin(purge_first ? "UNDELETE " + path : "PURGE -a");
    EXPECT_TRUE(world_.run_until([&] { return first.ended() && second.ended(); }, 60s));
    EXPECT_EQ((purge_first ? first : second).status(), 0);
    return (purge_first ? second : first).status() == 0;
  }

  void at_every_offset() {
    for (const char* host : {"nm", "ss1"})
      world_.host(host).disk.set_latency({1us, 2us}, {3ms, 5ms}, {1us, 2us});
    read("bob", "/");  // Logged in.
    uint64_t back = 0, gone = 0;
    for (Duration lead = -12ms; lead <= 12ms; lead += 250us) {
      const std::string path = "/f" + std::to_string(back + gone);
      SCOPED_TRACE(path);
      put(path, "content");
      share(path);
      perform("DELETE " + path);
      perform("WAIT");
      const bool came_back = race(path, lead);
      ++(came_back ? back : gone);
      perform("WAIT");
      ASSERT_EQ(read("alice", path), came_back ? "content" : "NOT_FOUND");
      ASSERT_THAT(perform("VIEW -a --deleted"), testing::Not(testing::HasSubstr(path)));
      const auto primary = cluster_.digest("ss1"), backup = cluster_.digest("ss1_backup");
      ASSERT_EQ(primary->files(), back);
      ASSERT_TRUE(std::ranges::equal(primary->partitions(), backup->partitions()));
    }
    EXPECT_GT(back, 10u);
    EXPECT_GT(gone, 10u);
  }

  void share(const std::string& path) {
    for (const std::string& user : readers_) perform("ADDACCESS -R " + path + " " + user);
  }

  std::vector<std::string> readers_;
};

TEST_F(PurgeRaces, WhatCameBackStays) {
  start();
  at_every_offset();
}

TEST_F(PurgeRaces, AlsoWithAnAccessListThatVersionsCarryInPart) {
  start();
  for (uint32_t n = 0; n <= kNameRecordListMax; ++n) readers_.push_back("reader" + std::to_string(n));
  ASSERT_TRUE(cluster_.add_users(readers_));
  at_every_offset();
}

// The acting primary alone, with a purge that the name node decided on at index 7 of its log.
class PurgeAtTheStore : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(store_.open());
    store_.put(1, "content");
    ASSERT_EQ(store_.remove(1), "3.2");
  }
  std::string purge() {
    Change change = store_.change(1);
    change.attributes.modified = FileTime{kPurgedUs};
    change.deleted_at_index = 7;
    return StoreOnHost::told(store_.await(store_->remove(std::move(change))));
  }
  static Task<void> bring_back(FileStore* store, Change change) {
    change.name.set_meta_version(8);
    EXPECT_TRUE(co_await store->undelete(std::move(change)));
  }

  SimWorld world_{1};
  StoreOnHost store_{world_, "ss1"};
};

TEST_F(PurgeAtTheStore, WhatWasPurgedDoesNotComeBack) {
  EXPECT_EQ(purge(), "3.3");
  EXPECT_EQ(store_.undelete(1), "NOT_FOUND");
}

TEST_F(PurgeAtTheStore, WhatHasComeBackStays) {
  store_.spawn(bring_back(store_.operator->(), store_.change(1)));
  world_.run_for(1s);
  EXPECT_EQ(purge(), "CONFLICT");
  EXPECT_EQ(store_.get(1), "content");
}

TEST_F(PurgeAtTheStore, AlsoWhileItsReturnIsBeingSynced) {
  store_.disk().set_latency({1us, 2us}, {500ms, 600ms}, {1us, 2us});
  store_.spawn(bring_back(store_.operator->(), store_.change(1)));
  world_.run_for(100ms);
  EXPECT_EQ(purge(), "CONFLICT");
  world_.run_for(2s);
  EXPECT_EQ(store_.get(1), "content");
}

}  // namespace
}  // namespace understudy::sim
