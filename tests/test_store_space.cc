// A store's space: what retention takes, what comes back of deleted files, and what
// compaction gives back, with the power going and calls failing at every point of it.
#include "common/base/disk_marks.h"
#include "common/segment_log/log_format.h"
#include "ss/core/purge.h"
#include "tests/away_partner.h"
#include "tests/sim/statement_count.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Lsn kAll{UINT64_MAX};

class StoreSpaceTest : public testing::Test {
 protected:
  void open(Retention retention) {
    ss_.options.segment_size = 256 << 10;
    ASSERT_TRUE(ss_.open());
    retain(retention);
  }
  void retain(Retention retention) {
    ss_->set_retention(retention);
    ss_->set_trim_limits({.all = kAll}, kAll);
  }
  uint64_t stored() {
    world_.run_for(2s);
    return ss_->space().stored();
  }
  // The same index from the log alone.
  void expect_rebuilt() {
    ASSERT_TRUE(ss_.reopen());
    const std::string before = ss_.dump();
    ASSERT_TRUE(ss_.rebuild());
    EXPECT_EQ(ss_.dump(), before);
  }
  // All that the first segment has.
  std::vector<wire::TrimRecord> trims() {
    const Bytes log = *ss_.disk().peek("/data/segments/0000000000000000.log");
    std::vector<wire::TrimRecord> all;
    RecordHeader header;
    for (uint64_t at = kSegmentHeaderSize; at + kRecordHeaderSize <= log.size(); at += record_size(header.payload_size())) {
      if (!decode_record_header(BytesView(log).substr(at, kRecordHeaderSize), Lsn{at}, header)) break;
      if (RecordType{header.type} != RecordType::kTrim) continue;
      CHECK(all.emplace_back().ParseFromString(log.substr(at + kRecordHeaderSize, header.head_size)));
    }
    return all;
  }
  uint64_t entries(uint64_t file) {
    const std::string history = ss_.history(file);
    return 1 + static_cast<uint64_t>(std::ranges::count(history, ','));
  }

  sim::SimWorld world_{1};
  StoreOnHost ss_{world_, "ss1"};
};

TEST_F(StoreSpaceTest, AFileOverwrittenManyTimesStaysSmall) {
  open({.versions = 5});
  for (uint64_t n = 1; n <= 600; ++n) {
    ASSERT_EQ(ss_.put(1, some_bytes(n, 10'000), n), "3." + std::to_string(n));
    if (n == 300) EXPECT_EQ(ss_.checkpoint(1, "mark"), "3.300");
    if (n == 300) ++n;
  }
  world_.run_for(10s);
  EXPECT_EQ(ss_.history(1).substr(0, 60), "put 3.600, put 3.599, put 3.598, put 3.597, put 3.596, put 3");
  EXPECT_LE(entries(1), 8u);
  EXPECT_EQ(ss_.get(1), some_bytes(600, 10'000));
  EXPECT_EQ(ss_.get(1, {Epoch{3}, 300}), some_bytes(300, 10'000));
  EXPECT_EQ(ss_.get(1, {Epoch{3}, 100}), "NOT_FOUND");
  EXPECT_LT(stored(), 1500'000u);  // Of 6 MB, with an unfinished segment and a record for each request.
  // A request is answered as it was, although its version is gone.
  EXPECT_EQ(ss_.put(1, "again", 17), "3.17");
  EXPECT_EQ(ss_.revert(1, "mark"), "3.601");
  EXPECT_EQ(ss_.get(1), some_bytes(300, 10'000));
  expect_rebuilt();
  EXPECT_EQ(ss_.get(1), some_bytes(300, 10'000));
  EXPECT_EQ(ss_.tags(1), "mark 3.300");
  // The records go too, when nobody repeats their requests any more.
  retain({.versions = 5});
  world_.run_for(40min);
  EXPECT_LT(stored(), 400'000u);
  EXPECT_LT(ss_.engine().index().totals().versions, 20u);
  expect_rebuilt();
  EXPECT_EQ(ss_.tags(1), "mark 3.300");
}

TEST_F(StoreSpaceTest, ContentThatLooksLikeAListOfChunksHidesNone) {
  open({.versions = 1});
  ChunkRefs chunks;
  Bytes content;
  for (uint64_t n = 0; n < 2 * kTopListMax; ++n) {
    content += some_bytes(n, 100);
    chunks.push_back(ss_.await(ss_->stage(FileId{1}, some_bytes(n, 100))).value());
  }
  ASSERT_TRUE(ss_.await(ss_->commit(ss_.change(1), chunks, /*append=*/false)));
  ss_->unpin(FileId{1}, chunks);
  ASSERT_EQ(ss_.checkpoint(1, "kept"), "3.1");
  ASSERT_EQ(ss_.upload(1, "a chunk to be freed"), "3.3");
  ASSERT_EQ(ss_.put(1, "between"), "3.4");
  ASSERT_EQ(ss_.upload(1, build_list({{}}, chunks).lists[0].bytes), "3.5");
  world_.run_for(10s);
  ASSERT_EQ(ss_.get(1, {Epoch{3}, 3}), "NOT_FOUND");
  EXPECT_TRUE(ss_.get(1, {Epoch{3}, 1}) == content);
}

// That a version's content was taken makes the record of an empty one longer.
TEST_F(StoreSpaceTest, SmallVersionsThatAreTrimmedHideNobody) {
  ss_.options.segment_size = 16 << 10;
  open({.versions = 1});
  for (uint64_t n = 1; n <= 200; ++n) {
    const uint64_t file = 1 + n % 3;
    ASSERT_FALSE(ss_.put(file, some_bytes(n, n / 3 % 12), n).empty());
    if (n % 10 < 3) ASSERT_FALSE(ss_.checkpoint(file, "at" + std::to_string(n)).empty());
    ASSERT_FALSE(ss_.put(9, some_bytes(n, 5'000)).empty());  // What makes packing worth it.
  }
  const uint64_t before = ss_->space().stored();
  world_.run_for(20s);
  EXPECT_LT(ss_->space().stored(), before / 2);
  const std::string tags = ss_.tags(2), past = ss_.history(2);
  expect_rebuilt();
  EXPECT_EQ(ss_.tags(2), tags);
  EXPECT_EQ(ss_.history(2), past);
}

TEST_F(StoreSpaceTest, ManyOldCheckpointsDoNotMakeALineDearer) {
  sim::instructions_run();  // Before the index is opened.
  open({.versions = 3});
  const auto cost_of_lines = [&](uint64_t file) {
    const uint64_t before = sim::instructions_run();
    for (int n = 0; n < 10; ++n, world_.run_for(1100ms)) EXPECT_FALSE(ss_.put(file, "x").empty());
    return sim::instructions_run() - before;
  };
  for (const auto [file, checkpoints] : {std::pair{1, 500}, {2, 2500}}) {
    for (int n = 0; n < checkpoints; ++n) {
      ASSERT_FALSE(ss_.put(file, "x").empty());
      ASSERT_FALSE(ss_.checkpoint(file, std::to_string(n)).empty());
    }
    cost_of_lines(file);
  }
  EXPECT_LT(cost_of_lines(2), cost_of_lines(1) * 3 / 2);
}

// However many versions a file has, what is behind the last that stays is found, and the chunks that none names.
TEST_F(StoreSpaceTest, AFileOfVeryManyVersionsGivesItsChunksBack) {
  open({.versions = 20'050});
  ASSERT_EQ(ss_.upload(1, some_bytes(1, 3 << 20)), "3.1");
  for (uint64_t n = 2; n <= 20'100; ++n) ASSERT_EQ(ss_.put(1, "x"), "3." + std::to_string(n));
  EXPECT_FALSE(ss_.engine().index().chunks_of(FileId{1}, {}, 1)->empty());
  retain({.versions = 20'050});
  // It is written to all the time.
  for (uint64_t n = 20'101; n <= 20'400; ++n) {
    ASSERT_EQ(ss_.put(1, "x"), "3." + std::to_string(n));
    world_.run_for(100ms);
  }
  EXPECT_EQ(ss_.get(1, {Epoch{3}, 1}), "NOT_FOUND");
  EXPECT_EQ(ss_.get(1, {Epoch{3}, 400}), "x");
  EXPECT_TRUE(ss_.engine().index().chunks_of(FileId{1}, {}, 1)->empty());
}

// Each begins while the others wait for the disk, so that something of file 1 is always on its way.
struct BusyWriters {
  StoreOnHost* ss;
  size_t bytes;
  bool append = false;
  bool stop = false;
  int writing = 0;
  uint64_t done = 0;
  uint64_t failed = 0;
  Duration longest{};

  void start() {
    ss->disk().set_latency({100us, 100us}, {10ms, 10ms}, {100us, 100us});
    for (int i = 0; i < 4; ++i) ss->spawn(write(i * 3ms));
  }
  void finish(sim::SimWorld& world) {
    stop = true;
    EXPECT_TRUE(world.run_until([this] { return writing == 0; }, 1s));
    EXPECT_EQ(failed, 0u);
    EXPECT_LT(longest, 150ms);
  }
  Task<void> write(Duration rest) {
    ++writing;
    Env& env = ss->process().env();
    while (!stop) {
      auto pause = sleep_for(env, rest);
      co_await pause;
      const Instant began = env.clock.now();
      Bytes content = some_bytes(env.random.next(), bytes);
      auto change = append ? (*ss)->append(ss->change(1), content) : (*ss)->put(ss->change(1), content);
      ++(co_await change ? done : failed);
      longest = std::max(longest, env.clock.now() - began);
    }
    --writing;
  }
};

TEST_F(StoreSpaceTest, AFileThatNeverRestsLosesItsOldVersions) {
  open({.versions = 5});
  BusyWriters writers{.ss = &ss_, .bytes = 4000};
  writers.start();
  world_.run_for(30s);
  EXPECT_GT(writers.done, 4000u);
  EXPECT_LT(ss_->space().stored(), writers.done * writers.bytes / 3);
  EXPECT_TRUE(ss_.get(1, {Epoch{3}, writers.done - 1000}) == "NOT_FOUND");
  writers.finish(world_);
  EXPECT_EQ(ss_.get(1, {Epoch{3}, writers.done - 5}).size(), writers.bytes);
  expect_rebuilt();
}

// Each append writes the last chunks anew.
// The other half has all of it, or nothing.
class BusyFile : public StoreSpaceTest, public testing::WithParamInterface<Lsn> {};

TEST_P(BusyFile, AWriteCostsTheSameBehindALongPast) {
  sim::instructions_run();  // Before the index is opened.
  open({.versions = 5});
  ss_->set_trim_limits({.all = GetParam()}, kAll);
  auto cost_behind = [&](int versions) {
    for (int n = 0; n < versions; ++n) ss_.put(1, "x");
    world_.run_for(10s);
    const uint64_t before = sim::instructions_run();
    for (int n = 0; n < 5; ++n) {
      ss_.put(1, "y");
      world_.run_for(2s);
    }
    return sim::instructions_run() - before;
  };
  const uint64_t at_first = cost_behind(1'100);
  EXPECT_LT(cost_behind(4'000), 2 * at_first);
  ss_->set_trim_limits({.all = kAll}, kAll);
  world_.run_for(10s);
  EXPECT_LE(entries(1), 7u);
}

INSTANTIATE_TEST_SUITE_P(Replicated, BusyFile, testing::Values(kAll, kNoLsn));

TEST_F(StoreSpaceTest, AFileThatNeverRestsLosesItsOldChunks) {
  open({.versions = 5});
  const Bytes first = some_bytes(1, 100'000);
  ASSERT_EQ(ss_.put(1, first), "3.1");
  BusyWriters writers{.ss = &ss_, .bytes = 100, .append = true};
  writers.start();
  world_.run_for(30s);
  EXPECT_GT(writers.done, 2000u);
  EXPECT_LT(ss_.engine().index().chunks_of(FileId{1}, {}, 100'000)->size(), writers.done / 3);
  writers.finish(world_);
  const Bytes all = ss_.get(1);
  EXPECT_EQ(all.size(), first.size() + writers.done * writers.bytes);
  EXPECT_TRUE(all.starts_with(first));
  expect_rebuilt();
  EXPECT_TRUE(ss_.get(1) == all);
}

TEST_F(StoreSpaceTest, WritersWhoLeaveNoQuietMomentWaitForOne) {
  open({.versions = 5});
  BusyWriters writers{.ss = &ss_, .bytes = kInlineSizeMax + 1};
  writers.start();
  world_.run_for(6s);
  EXPECT_GT(writers.done, 500u);
  EXPECT_LT(ss_.engine().index().chunks_of(FileId{1}, {}, 100'000)->size(), writers.done / 2);
  writers.finish(world_);
  for (uint64_t n = writers.done - 5; n <= writers.done; ++n) EXPECT_EQ(ss_.get(1, {Epoch{3}, n}).size(), writers.bytes);
}

TEST_F(StoreSpaceTest, AnOverwriteDoesNotReadThePastOfItsFile) {
  open({.versions = 100});
  for (uint64_t n = 1; n <= 60; ++n) ASSERT_EQ(ss_.put(1, some_bytes(n, 70'000)), "3." + std::to_string(n));
  world_.run_for(5s);
  ASSERT_TRUE(ss_.reopen());
  retain({.versions = 100});
  ss_.disk().set_latency({1ms, 1ms}, {1ms, 1ms}, /*read=*/{1s, 1s});
  ASSERT_EQ(ss_.put(1, some_bytes(61, 70'000)), "3.61");
  ASSERT_FALSE(ss_.engine().index().staged().empty());
  EXPECT_TRUE(world_.run_until([&] { return ss_.engine().index().staged().empty(); }, 10s));
}

TEST_F(StoreSpaceTest, AnUploadKeepsOnlyItsOwnChunks) {
  open({.versions = 1});
  const Bytes known = some_bytes(1, 100'000), fresh = some_bytes(2, 100'000);
  ASSERT_EQ(ss_.upload(1, known), "3.1");
  ChunkRefs staged;
  for (const Bytes& chunk : {known, fresh}) staged.push_back(ss_.await(ss_->stage(FileId{1}, chunk)).value());
  for (uint64_t n = 3; n < 20; ++n) ss_.upload(1, some_bytes(n, 100'000));
  world_.run_for(5s);
  EXPECT_EQ(ss_.engine().index().chunks_of(FileId{1}, {}, 100)->size(), 4u);
  ASSERT_TRUE(ss_.await(ss_->commit(ss_.change(1), staged, /*append=*/false)));
  ss_->unpin(FileId{1}, staged);
  expect_rebuilt();
  EXPECT_TRUE(ss_.get(1) == known + fresh);
}

// What was planned for a deleted file would take the past of the one that comes back.
TEST_F(StoreSpaceTest, AFileThatComesBackWhileItIsLookedAtKeepsItsPast) {
  open({.deleted = 2s});
  for (uint64_t n = 1; n <= 3; ++n) ss_.put(1, std::to_string(n));
  ASSERT_EQ(ss_.remove(1), "3.4");
  ss_.disk().set_latency({100us, 100us}, {5s, 5s}, {100us, 100us});
  ASSERT_EQ(ss_.undelete(1), "3.5");
  world_.run_for(20s);
  EXPECT_EQ(ss_.get(1, {Epoch{3}, 2}), "2");
}

TEST_F(StoreSpaceTest, EventsTellOfCompactionSeldom) {
  AwayPartner listener;
  open({.versions = 1});
  ss_->set_partner(&listener);
  auto overwrite = [this] {
    for (int n = 0; n < 20; ++n) ASSERT_EQ(ss_.upload(1, some_bytes(n, 300'000)).substr(0, 2), "3.");
    world_.run_for(20s);
  };
  overwrite();
  ASSERT_EQ(listener.told.size(), 1u);
  EXPECT_EQ(listener.told[0].substr(0, 11), "compacted: ");
  overwrite();
  EXPECT_EQ(listener.told.size(), 1u);
  world_.run_for(10min);
  ASSERT_EQ(listener.told.size(), 2u);
  const uint64_t told = std::stoull(listener.told[0].substr(11)) + std::stoull(listener.told[1].substr(11));
  EXPECT_GT(told, 5u);
  EXPECT_LE(told, ss_->space().compacted() >> 20);
  ss_->set_partner(nullptr);
}

// Killed before the index was told of it, it is packed once more; and then no more.
TEST_F(StoreSpaceTest, WhatIsPackedIsNotPackedAgainAtEachStart) {
  open({.versions = 1});
  for (int n = 0; n < 20; ++n) ASSERT_EQ(ss_.upload(1, some_bytes(n, 300'000)).substr(0, 2), "3.");
  auto packed = [this] {
    uint64_t files = 0;
    for (auto& [name, inode] : ss_.disk().find("/data/segments")->entries) files += name.ends_with(".pack");
    return files > 0;
  };
  ASSERT_TRUE(world_.run_until(packed, 20s));
  world_.run_until([&] { return ss_->space().reclaimable() == 0; }, 20s);
  world_.run_for(5s);
  EXPECT_FALSE(ss_.engine().index().dirty());
  for (int start = 0; start < 3; ++start) {
    ASSERT_TRUE(ss_.reopen());
    world_.run_for(20s);
  }
  EXPECT_EQ(ss_->space().compacted(), 0u);
}

// What others are does not have to be read for each that is packed.
TEST_F(StoreSpaceTest, PackingCostsTheSameBesideManySegments) {
  constexpr uint64_t kSegments = 200;
  ss_.options.segment_size = 64 << 10;
  ss_.options.compaction_bytes_per_second = 0;
  ASSERT_TRUE(ss_.open());
  for (uint64_t n = 1; n <= kSegments; ++n) {
    ss_.put(n, some_bytes(n, 25'000));
    ss_.put(1000 + n, some_bytes(1000 + n, 38'000));
  }
  for (uint64_t n = 1; n <= kSegments; ++n) ss_.remove(1000 + n);
  const uint64_t before = ss_.disk().calls(sim::DiskCall::kRead);
  retain({.deleted = 0s});
  world_.run_for(60s);
  EXPECT_GT(ss_->space().compacted(), kSegments * 30'000);
  EXPECT_LT(ss_.disk().calls(sim::DiskCall::kRead) - before, kSegments * 20);
  expect_rebuilt();
}

TEST_F(StoreSpaceTest, UndoEndsWhereRetentionDoes) {
  open({.versions = 2});
  for (int n = 1; n <= 20; ++n) ss_.put(1, std::to_string(n));
  world_.run_for(30min);
  EXPECT_EQ(ss_.history(1), "put 3.20, put 3.19, put 3.18");
  EXPECT_EQ(ss_.undo(1), "3.21");
  EXPECT_EQ(ss_.undo(1), "3.22");
  EXPECT_EQ(ss_.get(1), "18");
  EXPECT_EQ(ss_.undo(1), "CONFLICT");
}

TEST_F(StoreSpaceTest, WhatTheOtherHalfMayLackStays) {
  open({.versions = 1});
  ss_->set_trim_limits({.all = kNoLsn}, kNoLsn);
  for (int n = 1; n <= 20; ++n) ss_.put(1, std::to_string(n));
  world_.run_for(33min);  // Between two passes.
  EXPECT_EQ(entries(1), 20u);
  EXPECT_GT(ss_->space().unreplicated(), 0u);
  ss_->set_trim_limits({.all = kAll}, kAll);
  world_.run_for(5s);
  EXPECT_EQ(ss_->space().unreplicated(), 0u);
  world_.run_for(30min);
  EXPECT_EQ(entries(1), 2u);
}

TEST_F(StoreSpaceTest, HistoryFindsWhatIsKeptBehindThousandsThatAreNot) {
  sim::statements_run();  // Counts from here on.
  open({.versions = 1});
  for (int n = 1; n <= 4200; ++n) {
    if (n == 3 || n == 2049) {
      ss_.checkpoint(1, std::to_string(n));
    } else {
      ss_.put(1, "x", static_cast<uint64_t>(n));
    }
  }
  world_.run_for(11min);
  const uint64_t before = sim::statements_run();
  EXPECT_EQ(ss_.history(1), "put 3.4200, put 3.4199, put 3.2048 [2049], put 3.2 [3]");
  EXPECT_LT(sim::statements_run() - before, 100u);
}

TEST_F(StoreSpaceTest, WhatIsPurgedSoonCountsAsHeldNoMore) {
  open({.deleted = 24h});
  for (const uint64_t file : {1, 2}) {
    ss_.put(file, "content");
    ss_.remove(file);
  }
  world_.run_for(11min);
  EXPECT_EQ(ss_->space().deleted_files(), 2u);
  Change purge = ss_.change(1);
  purge.attributes.modified = FileTime{kPurgedUs};
  ASSERT_TRUE(ss_.await(ss_->remove(std::move(purge))));
  world_.run_for(5s);
  EXPECT_EQ(ss_->space().deleted_files(), 1u);
}

TEST_F(StoreSpaceTest, ADeletedFileComesBackUntilItsTimeIsOver) {
  open({.deleted = 1h});
  const Bytes big = some_bytes(1, 3'000'000);
  EXPECT_EQ(ss_.upload(1, big), "3.1");
  ss_.put(2, "small");
  ss_.remove(1);
  ss_.remove(2);
  world_.run_for(20min);
  EXPECT_EQ(ss_.undelete(1), "3.3");
  EXPECT_EQ(ss_.undelete(1), "3.3");  // It is there.
  EXPECT_EQ(ss_.get(1), big);
  EXPECT_EQ(ss_.get(2), "NOT_FOUND");
  EXPECT_GT(stored(), 3'000'000u);
  EXPECT_EQ(ss_->space().deleted_files(), 1u);
  ss_.remove(1);
  world_.run_for(2h);
  EXPECT_EQ(ss_.undelete(1), "NOT_FOUND");
  EXPECT_EQ(ss_.undelete(2), "NOT_FOUND");
  EXPECT_LT(stored(), 600'000u);
  expect_rebuilt();
  EXPECT_EQ(ss_.get(1), "NOT_FOUND");
}

// Twenty thousand files that came and went leave their tombstones, and nothing waits for its turn.
TEST_F(StoreSpaceTest, WhatIsFreedKeepsPaceWithWhatIsDeleted) {
  open({.deleted = 1s});
  uint64_t file = 0, most = 0;
  for (int round = 0; round < 20; ++round) {
    for (int n = 0; n < 500; ++n) {
      ++file;
      ASSERT_EQ(ss_.put(file, some_bytes(file, 4'000)), "3.1");
      ASSERT_EQ(ss_.remove(file), "3.2");
    }
    world_.run_for(200ms);
    most = std::max(most, ss_->space().stored());
  }
  EXPECT_LT(most, 20'000'000u);  // Of 43 MB.
  EXPECT_LT(stored(), 9'000'000u);
}

// Files in chunks too, whose chunks nobody names any more.
TEST_F(StoreSpaceTest, ChunksOfManyDeletedFilesGoAtOnce) {
  open({.deleted = 1s});
  for (uint64_t file = 1; file <= 600; ++file) ASSERT_EQ(ss_.put(file, some_bytes(file, 70'000)), "3.1");
  for (uint64_t file = 1; file <= 600; ++file) ASSERT_EQ(ss_.remove(file), "3.2");
  world_.run_for(5s);
  EXPECT_LT(stored(), 1'500'000u);
  EXPECT_TRUE(ss_.engine().index().staged().empty());
  expect_rebuilt();
}

// What is dead is said to be so, also where the log is still written to; and it comes back from there, too, when nobody writes.
TEST_F(StoreSpaceTest, WhatIsToBeGivenBackIsCounted) {
  ss_.options.segment_size = 64 << 20;
  ss_.options.compaction_bytes_per_second = 1;
  ASSERT_TRUE(ss_.open());
  for (uint64_t file = 1; file <= 5000; ++file) {
    ASSERT_EQ(ss_.put(file, some_bytes(file, 8'000)), "3.1");
    ASSERT_EQ(ss_.remove(file), "3.2");
  }
  retain({.deleted = 0s});
  world_.run_for(10s);
  EXPECT_GT(ss_->space().reclaimable(), ss_->space().stored() * 4 / 5);
  ss_.options.compaction_bytes_per_second = 0;
  ASSERT_TRUE(ss_.reopen());
  retain({.deleted = 0s});
  world_.run_for(10s);
  EXPECT_LT(stored(), 4'000'000u);
  EXPECT_EQ(ss_->space().reclaimable(), 0u);
}

TEST_F(StoreSpaceTest, ADeletionByAClockThatWasAheadHoldsUpNoOther) {
  open({.deleted = 1h});
  ss_.host().clock.jump_wall(24h);
  ss_.put(1, some_bytes(1, 60'000));
  ss_.remove(1);
  ss_.host().clock.jump_wall(-24h);
  ss_.put(2, some_bytes(2, 60'000));
  ss_.remove(2);
  world_.run_for(65min);
  EXPECT_EQ(ss_.undelete(2), "NOT_FOUND");
  EXPECT_EQ(ss_.undelete(1), "3.3");
  ss_.remove(1);
  world_.run_for(26h);
  EXPECT_EQ(ss_.undelete(1), "NOT_FOUND");
}

TEST_F(StoreSpaceTest, ADeletionOfYearsAheadGoesWhenTheServerHasRunForItsTime) {
  open({.deleted = 1h});
  ss_.host().clock.jump_wall(3650 * 24h);
  ss_.put(1, some_bytes(1, 60'000));
  ss_.put(2, some_bytes(2, 60'000));
  ss_.remove(1);
  ss_.remove(2);
  ss_.kill();
  ss_.host().clock.jump_wall(-3650 * 24h);
  open({.deleted = 1h});
  world_.run_for(55min);
  EXPECT_EQ(ss_.undelete(1), "3.3");
  world_.run_for(30min);
  EXPECT_EQ(ss_.undelete(2), "NOT_FOUND");
}

TEST_F(StoreSpaceTest, ADeletionThatTheNameNodeHasNotHeardOfTakesNothing) {
  open({.deleted = 0s});
  ss_.put(1, "one");
  ss_->set_trim_limits({.all = kNoLsn}, kNoLsn);
  ss_.remove(1);
  world_.run_for(1h);
  EXPECT_EQ(ss_.undelete(1), "3.3");
  EXPECT_EQ(ss_.get(1), "one");
}

TEST_F(StoreSpaceTest, ChunksOfUploadsThatCameToNothingGo) {
  open({});
  const Bytes big = some_bytes(1, 2'000'000);
  EXPECT_EQ(ss_.upload(1, big), "3.1");
  for (uint64_t n = 0; n < 4; ++n) {
    auto chunk = ss_.await(ss_->stage(FileId{1}, some_bytes(10 + n, 1 << 20)));
    ASSERT_TRUE(chunk);
    if (n < 2) ss_->unpin(FileId{1}, {*chunk});
  }
  world_.run_for(1h);
  EXPECT_GT(stored(), 6'000'000u);  // Somebody may yet commit it.
  ASSERT_TRUE(ss_.reopen());        // Not any more.
  retain({});
  ss_->set_trim_limits({.all = kAll, .acts = true}, kAll);
  world_.run_for(1h);
  EXPECT_LT(stored(), 2'800'000u);
  EXPECT_EQ(ss_.get(1), big);
  expect_rebuilt();
  EXPECT_EQ(ss_.upload(1, some_bytes(10, 1 << 20)), "3.2");
  EXPECT_EQ(ss_.get(1), some_bytes(10, 1 << 20));
}

// Nobody can repair it here. The best one to be packed is the damaged one, and the one beside it has its turn.
TEST_F(StoreSpaceTest, ADamagedSegmentHoldsUpNoOther) {
  open({.versions = 1});
  ss_.put(50, "stays in the first");
  for (int n = 0; n < 4; ++n) ss_.put(1, some_bytes(n, 60'000));
  for (int n = 0; n < 3; ++n) ss_.put(2, some_bytes(10 + n, 60'000));
  ss_.put(51, some_bytes(51, 20'000));
  ss_.put(2, some_bytes(20, 60'000));
  for (uint64_t file : {1, 2}) {
    for (int n = 0; n < 2; ++n) ss_.put(file, some_bytes(30 + n, 60'000));
  }
  const std::string first = "/data/segments/0000000000000000.log";
  const size_t at = ss_.disk().peek(first)->find("stays in the first");
  ASSERT_NE(at, Bytes::npos);
  ASSERT_TRUE(ss_.disk().flip_bit(first, at));
  world_.run_for(3min);
  EXPECT_GT(ss_->space().compacted(), 100'000u);
  EXPECT_TRUE(ss_.disk().peek(first)) << "what is damaged stays as it is";
  EXPECT_EQ(ss_.get(51), some_bytes(51, 20'000));
  EXPECT_EQ(ss_.get(1), some_bytes(31, 60'000));
}

// What a record names goes through the index in one go: each names little, and the next one waits for it.
TEST_F(StoreSpaceTest, MuchIsTrimmedInSmallSteps) {
  ss_.options.segment_size = 64 << 20;
  ASSERT_TRUE(ss_.open());
  for (uint64_t n = 1; n <= 700; ++n) ss_.put(1, std::to_string(n));
  ChunkRefs chunks;
  for (int i = 0; i < 2500; ++i) chunks.push_back(ss_.await(ss_->stage(FileId{2}, "chunk " + std::to_string(i))).value());
  ss_.await(ss_->commit(ss_.change(2), chunks, false)).value();
  ss_->unpin(FileId{2}, chunks);
  ss_.remove(2);
  retain({.versions = 2, .deleted = 0s});
  world_.run_for(30s);
  EXPECT_EQ(entries(1), 3u);
  EXPECT_EQ(ss_.get(1), "700");
  int versions = 0, chunks_freed = 0;
  for (const auto& trim : trims()) {
    EXPECT_LE(trim.versions_size(), 256);
    EXPECT_LE(trim.chunks_size(), 1000);
    versions += trim.versions_size();
    chunks_freed += trim.chunks_size();
  }
  EXPECT_GE(versions, 697);
  EXPECT_GE(chunks_freed, 2500);
  expect_rebuilt();
}

// What nothing needs becomes a gap, however long: the log is whole again for whoever reads it.
TEST_F(StoreSpaceTest, MuchDamageThatNothingNeedsIsMended) {
  ss_.options.segment_size = 64 << 20;
  ASSERT_TRUE(ss_.open());
  ss_.put(1, "before");
  ss_.upload(2, some_bytes(2, 20 << 20));
  ss_.put(3, "behind");
  ss_.remove(2);
  retain({.deleted = 0s});
  world_.run_for(5s);
  const std::string log = "/data/segments/0000000000000000.log";
  for (uint64_t at = 1 << 19; at < 20 << 20; at += 1 << 19) ASSERT_TRUE(ss_.disk().flip_bit(log, at));
  ss_.spawn(ss_->scrub({.bytes_per_second = 64 << 20}));
  world_.run_until([&] { return ss_->scrub_status().last_end_us() != 0; }, 1h);
  EXPECT_EQ(ss_->scrub_status().damaged(), 0u);
  ASSERT_TRUE(ss_.await(ss_->close()));
  ASSERT_TRUE(ss_.rebuild());
  EXPECT_FALSE(ss_->damaged_at_start());
  EXPECT_EQ(ss_.get(1), "before");
  EXPECT_EQ(ss_.get(2), "NOT_FOUND");
  EXPECT_EQ(ss_.get(3), "behind");
}

TEST_F(StoreSpaceTest, ATrimThatStoodBehindOtherDamageIsSaidAgain) {
  ss_.options.segment_size = 64 << 20;
  ASSERT_TRUE(ss_.open());
  retain({.deleted = 0s});
  const std::string log = "/data/segments/0000000000000000.log";
  for (const uint64_t file : {1, 2}) {
    ss_.upload(file, some_bytes(file, 100'000));
    ss_.remove(file);
    world_.run_for(10s);
  }
  ASSERT_EQ(trims().back().file_id(), 2u);
  ss_.put(3, "behind");
  const Bytes bytes = *ss_.disk().peek(log);
  for (const size_t at : {size_t{5000}, bytes.rfind(trims().back().SerializeAsString())}) ASSERT_TRUE(ss_.disk().flip_bit(log, at));
  ss_.spawn(ss_->scrub({.bytes_per_second = 64 << 20}));
  world_.run_until([&] { return ss_->scrub_status().last_end_us() != 0; }, 1h);
  EXPECT_EQ(ss_->scrub_status().damaged(), 0u);
  expect_rebuilt();
}

TEST_F(StoreSpaceTest, WhoReadsAVersionPieceByPieceComesToItsEnd) {
  open({.versions = 1});
  const Bytes big = some_bytes(1, 3'000'000);
  ss_.upload(1, big);
  Bytes got = *ss_.await(ss_->read(FileId{1}, {Epoch{3}, 1}, 0, 1 << 20));
  for (int n = 0; n < 20; ++n) ss_.put(1, std::to_string(n));
  while (got.size() < big.size()) {
    world_.run_for(60s);
    got += *ss_.await(ss_->read(FileId{1}, {Epoch{3}, 1}, got.size(), 500'000));
  }
  EXPECT_EQ(got, big);
  world_.run_for(2min + 5s);
  EXPECT_TRUE(ss_.get(1, {Epoch{3}, 1}) == "NOT_FOUND");
  world_.run_for(1h);
  EXPECT_LT(stored(), 600'000u);
}

enum class Way : uint8_t { kSmallPut, kPut, kUpload };

Task<void> write_until_full(StoreOnHost* ss, Way way, uint64_t* files, int* ended) {
  for (bool fits = true; fits;) {
    const uint64_t file = ++*files;
    Bytes bytes = some_bytes(file, way == Way::kSmallPut ? kInlineSizeMax : kChunkSizeMax);
    if (way == Way::kUpload) {
      fits = (co_await (*ss)->stage(FileId{file}, std::move(bytes))).has_value();
    } else {
      fits = (co_await (*ss)->put(ss->change(file), std::move(bytes))).has_value();
    }
  }
  ++*ended;
}

class ManyWriters : public StoreSpaceTest, public testing::WithParamInterface<Way> {};

// Each of them sees room when it comes.
TEST_P(ManyWriters, LeaveTheLastOfTheDiskFree) {
  ss_.disk().set_quota(40 << 20);
  ASSERT_TRUE(ss_.open());
  const int writers = GetParam() == Way::kSmallPut ? 300 : 30;
  uint64_t files = 0;
  int ended = 0;
  for (int i = 0; i < writers; ++i) ss_.spawn(write_until_full(&ss_, GetParam(), &files, &ended));
  ASSERT_TRUE(world_.run_until([&] { return ended == writers; }, 1min));
  world_.run_for(1s);
  const uint64_t free_bytes = ss_.disk().space().free_bytes;
  EXPECT_LT(free_bytes, kContentLeavesFree);
  EXPECT_GT(free_bytes, kContentLeavesFree - 2 * kChunkSizeMax);
}

INSTANTIATE_TEST_SUITE_P(Ways, ManyWriters, testing::Values(Way::kSmallPut, Way::kPut, Way::kUpload));

TEST_F(StoreSpaceTest, AFullDiskGetsRoomByDeleting) {
  ss_.disk().set_quota(60 << 20);
  ss_.options.segment_size = 4 << 20;
  ASSERT_TRUE(ss_.open());
  retain({.deleted = 0s});
  uint64_t files = 0;
  while (ss_.upload(1 + files, some_bytes(files, 1 << 20)) == "3.1") ++files;
  ASSERT_GT(files, 30u);
  for (uint64_t n = 1; n <= files; n += 2) ASSERT_EQ(ss_.remove(n).substr(0, 2), "3.");
  world_.run_for(1min);
  EXPECT_EQ(ss_.upload(1000, some_bytes(1000, 10 << 20)), "3.1");
  for (uint64_t n = 2; n <= files; n += 2) ASSERT_EQ(ss_.get(n), some_bytes(n - 1, 1 << 20));
}

// A commit that the full disk refused may have been of what compaction took off alone: nothing is left to do again then,
// and nobody feeds the index, because changes are refused.
TEST_F(StoreSpaceTest, AnIndexThatWasFullComesBackAlthoughNothingWaitsInIt) {
  open({.versions = 1});
  for (uint64_t n = 1; n <= 30; ++n) ASSERT_EQ(ss_.put(1, some_bytes(n, 10'000)), "3." + std::to_string(n));
  world_.run_for(1500ms);  // Retention comes by, and packing does not yet.
  ASSERT_TRUE(ss_.await(ss_->close()));
  ASSERT_TRUE(ss_.disk().remove("/data/index.db-wal"));  // All is in the database; the next commit needs room for a new one.
  ASSERT_TRUE(ss_.reopen());
  world_.run_for(1s);
  ASSERT_TRUE(world_.run_until([&] { return ss_.engine().index().dirty(); }, 10s)) << "a segment is packed";
  ss_.disk().set_quota(1000);
  world_.run_for(1s);
  EXPECT_EQ(ss_.put(1, "refused"), "NO_SPACE");
  ss_.disk().set_quota(std::nullopt);
  world_.run_for(1s);
  EXPECT_EQ(ss_.put(1, "taken"), "3.31");
}

// ---- The power, and failing calls, at every point.

struct Seen {
  std::map<uint64_t, std::string> contents;  // As acknowledged.
  std::optional<std::pair<uint64_t, std::string>> under_way;
};

// Overwrites, named versions, undoing, deleting, coming back, big and small, while
// retention and compaction go on all the time.
void live(sim::SimWorld& world, StoreOnHost& ss, Seen& seen) {
  bool over = false;
  std::vector<Bytes> second;  // The contents of file 2.
  auto change = [&](uint64_t file, Bytes content, auto act) {
    if (!ss.alive() || over) return;
    seen.under_way = {file, content};
    const std::string told = act();
    // Nobody knows what became of it.
    over = !ss.alive() || (!told.starts_with("3.") && told != "NO_SPACE" && told != "NOT_FOUND" && told != "CONFLICT");
    if (over) return;
    if (told.starts_with("3.")) seen.contents[file] = content;
    if (told.starts_with("3.") && file == 2) second.push_back(content);
    seen.under_way.reset();
  };
  ss->set_retention({.versions = 2, .deleted = 3s});
  ss->set_trim_limits({.all = kAll}, kAll);
  for (uint64_t round = 0; round < 6 && ss.alive() && !over; ++round) {
    for (uint64_t n = 0; n < 6; ++n) {
      const Bytes content = some_bytes(round * 100 + n, 9'000);
      change(1, content, [&] { return ss.put(1, content); });
    }
    if (round == 1 && ss.alive() && !over) ss.checkpoint(1, "mark");
    const Bytes big = some_bytes(round, 90'000);
    change(2, big, [&] { return ss.put(2, big); });
    if (round == 2 && second.size() > 1) change(2, second[second.size() - 2], [&] { return ss.undo(2); });
    change(10 + round, big, [&] { return ss.put(10 + round, big); });
    if (round > 1) change(8 + round, "NOT_FOUND", [&] { return ss.remove(8 + round); });
    if (round > 3) change(8 + round, some_bytes(round - 2, 90'000), [&] { return ss.undelete(8 + round); });
    if (ss.alive()) world.run_for(1500ms);
  }
  if (ss.alive()) world.run_for(3s);
}

void check(sim::SimWorld& world, StoreOnHost& ss, Seen& seen) {
  auto opened = ss.reopen();
  ASSERT_TRUE(opened) << opened.error().to_string();
  for (const auto& [file, content] : seen.contents) {
    const Bytes now = ss.get(file);
    const bool fine = now == content || (seen.under_way && seen.under_way->first == file && now == seen.under_way->second);
    ASSERT_TRUE(fine) << "file " << file << ": " << now.size() << " bytes " << now.substr(0, 20);
  }
  if (ss.tags(1) == "mark 3.12") ASSERT_EQ(ss.get(1, {Epoch{3}, 12}), some_bytes(105, 9'000));
  const std::string before = ss.dump();
  ASSERT_TRUE(ss.rebuild());
  ASSERT_EQ(ss.dump(), before);
  ASSERT_EQ(ss.put(99, "after").substr(0, 2), "3.");
  ss->set_retention({.versions = 2, .deleted = 3s});
  ss->set_trim_limits({.all = kAll}, kAll);
  world.run_for(3s);
  ASSERT_TRUE(ss.alive());
  for (const auto& [file, content] : seen.contents) {
    if (!seen.under_way || seen.under_way->first != file) ASSERT_EQ(ss.get(file), content) << file;
  }
}

TEST(StoreSpacePowerTest, CutAtEveryWriteAndSync) {
  uint64_t n = 1, compacted = 0;
  for (;; ++n) {
    SCOPED_TRACE("cut " + std::to_string(n));
    sim::SimWorld world(n);
    StoreOnHost ss(world, "ss1");
    ss.options.segment_size = 64 << 10;
    Seen seen;
    ss.disk().cut_power_at(n);
    if (ss.open()) live(world, ss, seen);
    if (ss.alive()) {
      compacted = ss->space().compacted();
      break;
    }
    world.power_on(ss.host());
    ASSERT_NO_FATAL_FAILURE(check(world, ss, seen));
  }
  EXPECT_GT(n, 150u);
  EXPECT_GT(compacted, 200'000u);
}

class StoreSpaceErrorTest : public testing::TestWithParam<Code> {};

// `make sweep` takes every call.
TEST_P(StoreSpaceErrorTest, EveryCallFailsOnce) {
  const char* asked = std::getenv("SWEEP_STEP");
  const int step = std::clamp(asked ? std::atoi(asked) : 5, 1, 5);
  uint64_t n = 1;
  for (;; n += step) {
    SCOPED_TRACE("call " + std::to_string(n));
    sim::SimWorld world(n);
    StoreOnHost ss(world, "ss1");
    ss.options.segment_size = 64 << 10;
    Seen seen;
    ss.disk().fail_any_call(n, GetParam());
    if (ss.open()) live(world, ss, seen);
    if (ss.disk().failure_pending()) break;
    ASSERT_NO_FATAL_FAILURE(check(world, ss, seen));
  }
  EXPECT_GT(n, 200u);
}

INSTANTIATE_TEST_SUITE_P(Codes, StoreSpaceErrorTest, testing::Values(Code::kInternal, Code::kNoSpace),
                         [](const auto& code) { return std::string(code_name(code.param)); });

}  // namespace
}  // namespace understudy
