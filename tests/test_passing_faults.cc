// Disks that cannot read for a while, and then can again: what is kept, and what is given up.
#include <gmock/gmock.h>

#include "nm/catalogue/catalogue.h"
#include "ss/storage_server.h"
#include "ss/store/check.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

using testing::HasSubstr;

const std::vector<std::string> kServer = {"--scrub-interval", "24h"};

class PassingFaults : public OnePair {
 protected:
  void SetUp() override { start(kServer); }
  SimDisk& disk(const std::string& host) { return world_.host(host).disk; }
  void put_files(const std::string& name) {
    for (const size_t size : {900, 40'000, 900'000}) {
      const std::string path = "/" + name + std::to_string(size);
      files_[path] = some_bytes(files_.size(), size);
      put(path, files_[path]);
    }
  }
  // The moves of a retirement add some 2 MB to a log. What was spoilt before is to stay most of it, or the
  // disk only has bad blocks.
  uint64_t fill_logs() {
    for (int n = 0; n < 4; ++n) put("/filler", some_bytes(100 + n, 1'000'000));
    perform("WAIT");
    return 4'000'000;
  }
  void end(const std::string& host) {
    world_.kill(*world_.find_process(host));
    world_.run_for(5s);
  }
  void fail_reads(const std::string& host) {
    for (auto& [name, inode] : disk(host).find("/data/segments")->entries)
      EXPECT_TRUE(disk(host).spoil("/data/segments/" + name, 0, inode->content.size()));
  }
  void read_again(const std::string& host) {
    for (auto& [name, inode] : disk(host).find("/data/segments")->entries) inode->bad_blocks.clear();
  }
  void run_for(Duration time) { world_.run_for(time); }
  void write_alone_and_end(Duration after) {
    put_files("old");
    perform("WAIT");
    end("ss1_backup");
    put_files("new");
    run_for(after);
    end("ss1");
  }
  void begin_to_retire() {
    for (const char* half : {"ss2", "ss2_backup"}) cluster_.start(half, kServer);
    run_for(5s);
    perform("RETIRE ss1");
  }
  bool retires_within(Duration time) {
    return world_.run_until([&] { return cluster_.catalogue()->pair("ss1") == nullptr; }, time);
  }
  std::string answer_to(const std::string& line) {
    const CommandRun& run = cluster_.client("admin").begin(line);
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 1min));
    return run.output();
  }
  void forget_index() {
    for (const char* part : {"", "-wal", "-shm"})
      (void)disk("ss1").remove("/data/index.db" + std::string(part));
  }
  uint64_t damaged() {
    uint64_t all = 0;
    const auto status = cluster_.status();
    for (const auto& half : status->pairs(0).members()) all += half.scrub().damaged();
    return all;
  }
  void end_and_check(const std::string& host) {
    end(host);
    SimProcess& process = world_.start(world_.host(host), "check");
    std::string said;
    const auto checked = world_.await(
        process, check_store(process.env(), "/data", [&](std::string line) { said += line + "\n"; }));
    EXPECT_EQ(checked.value().damages, 0u) << said;
  }
  void expect_all_on_both() {
    perform("WAIT");
    EXPECT_EQ(damaged(), 0u);
    for (const char* gone : {"ss1", "ss1_backup"}) {
      end(gone);
      for (const auto& [path, content] : files_) {
        const Bytes got = read("alice", path);
        EXPECT_TRUE(got == content) << path << " without " << gone << ": " << got.substr(0, 20);
      }
      cluster_.start(gone, kServer);
      world_.run_for(20s);
    }
  }

  std::map<std::string, Bytes> files_;
};

// Whether the partner is back before the disk, and the server is started again.
class PassingFaultsAtAStart : public PassingFaults,
                              public testing::WithParamInterface<std::tuple<bool, bool>> {};

TEST_P(PassingFaultsAtAStart, TheOnlyCopiesStay) {
  const auto [partner_first, again] = GetParam();
  write_alone_and_end(5s);
  fail_reads("ss1");
  cluster_.start("ss1", kServer);
  if (partner_first) cluster_.start("ss1_backup", kServer);
  run_for(200s);
  if (again) end("ss1");
  read_again("ss1");
  if (again) cluster_.start("ss1", kServer);
  run_for(70s);
  if (!partner_first) cluster_.start("ss1_backup", kServer);
  run_for(200s);
  expect_all_on_both();
}

INSTANTIATE_TEST_SUITE_P(All, PassingFaultsAtAStart, testing::Combine(testing::Bool(), testing::Bool()));

TEST_F(PassingFaults, AStartWaitsForWhatTheIndexHasNotSeen) {
  write_alone_and_end(0s);
  forget_index();
  fail_reads("ss1");
  for (const char* half : {"ss1", "ss1_backup"}) cluster_.start(half, kServer);
  run_for(40s);
  read_again("ss1");
  run_for(20s);
  expect_all_on_both();
}

// Of a plain segment, and of one that was written anew.
class TooLate : public PassingFaults, public testing::WithParamInterface<bool> {};

TEST_P(TooLate, WhatAStartWentOnWithoutDoesNotComeBackWithAnIndex) {
  write_alone_and_end(0s);
  if (GetParam()) {
    ASSERT_TRUE(disk("ss1").spoil("/data/segments/0000000000000000.log", 0, 1));
    for (const char* half : {"ss1", "ss1_backup"}) cluster_.start(half, kServer);
    run_for(120s);
    ASSERT_TRUE(disk("ss1").find("/data/segments")->entries.begin()->first.ends_with(".pack"));
    for (const char* half : {"ss1_backup", "ss1"}) end(half);
  }
  forget_index();
  const auto& [name, inode] = *disk("ss1").find("/data/segments")->entries.begin();
  const size_t at = inode->content.find(files_["/new40000"].substr(20'000, 32));
  ASSERT_TRUE(disk("ss1").spoil("/data/segments/" + name, at, at + 1));
  cluster_.start("ss1", kServer);
  run_for(60s);
  read_again("ss1");
  run_for(70s);
  cluster_.start("ss1_backup", kServer);
  run_for(130s);
  EXPECT_EQ(damaged(), 0u);
  end_and_check("ss1");
  size_t copies = 0;
  for (const auto& [file, kept] : disk("ss1").find("/data/segments")->entries)
    copies += kept->content.contains(files_["/new40000"]);
  EXPECT_LE(copies, GetParam() ? 1u : 0u);
}

INSTANTIATE_TEST_SUITE_P(PackedOrNot, TooLate, testing::Bool());

TEST_F(PassingFaults, ALogThatLostItsEndKeepsItsIndex) {
  put_files("old");
  perform("WAIT");
  world_.run_for(5s);
  end("ss1");
  const auto& [name, inode] = *disk("ss1").find("/data/segments")->entries.begin();
  disk("ss1").put("/data/segments/" + name, inode->content.substr(0, 500'000));
  cluster_.start("ss1", kServer);
  world_.run_for(3min);
  ASSERT_FALSE(cluster_.result("ss1"));
  expect_all_on_both();
}

TEST_F(PassingFaults, AReturningHalfIsGivenTimeForWhatOnlyItHas) {
  world_.net().set_link("ss1", "nm", {.bytes_per_second = 20'000});
  put("/big", files_["/big"] = some_bytes(1, 900'000));
  run_for(2s);
  end("ss1");
  world_.net().clear_link("ss1", "nm");
  run_for(10s);
  ASSERT_TRUE(disk("ss1").spoil("/data/segments/0000000000000000.log", 100'000, 800'000));
  cluster_.start("ss1", kServer);
  run_for(15s);
  read_again("ss1");
  run_for(70s);
  expect_all_on_both();
}

// The checkpoint that the acting primary cannot read is no change of the file.
TEST_F(PassingFaults, TheActingPrimaryIsGivenTimeForWhatHappenedMeanwhile) {
  put("/a", "one");
  perform("WAIT");
  world_.net().set_link("ss1", "nm", {.bytes_per_second = 20'000});
  put("/a", files_["/a"] = some_bytes(1, 900'000));
  end("ss1");
  world_.net().clear_link("ss1", "nm");
  run_for(10s);
  perform("CHECKPOINT /a named");
  // So that its record is not in memory any more.
  end("ss1_backup");
  cluster_.start("ss1_backup", kServer);
  run_for(5s);
  fail_reads("ss1_backup");
  cluster_.start("ss1", kServer);
  run_for(15s);
  read_again("ss1_backup");
  run_for(70s);
  expect_all_on_both();
}

class FailedForAMoment : public PassingFaults, public testing::WithParamInterface<int> {};

// It is back before its return has noticed, and gets only names until it is compared anew.
TEST_P(FailedForAMoment, WhileItIsFilled) {
  end("ss1_backup");
  for (int n = 0; n < 20; ++n) put("/f" + std::to_string(n), some_bytes(n, 900'000));
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 100'000});
  run_for(GetParam() * 50ms);
  cluster_.start("ss1_backup", kServer);
  run_for(2s);
  world_.pause(*world_.find_process("ss1_backup"));
  world_.net().clear_link("nm", "ss1_backup");
  ASSERT_TRUE(world_.run_until([this] { return cluster_.catalogue()->server("ss1_backup")->failed; }, 10s));
  world_.resume(*world_.find_process("ss1_backup"));
  EXPECT_TRUE(world_.run_until([this] { return cluster_.catalogue()->server("ss1_backup")->in_sync; }, 60s));
  EXPECT_EQ(cluster_.server("ss1_backup")->state()->store->file_count(), 20u) << "in sync without them";
}

INSTANTIATE_TEST_SUITE_P(Offsets, FailedForAMoment, testing::Range(0, 4));

TEST_F(PassingFaults, OnBothHalves) {
  put_files("old");
  put_files("new");
  perform("WAIT");
  world_.run_for(5s);
  // Neither reads the first big file, and each can repair another one from the other.
  for (const auto& [half, at] : {std::pair("ss1", 1'000'000), std::pair("ss1_backup", 960'000)}) {
    const std::string segment = "/data/segments/" + disk(half).find("/data/segments")->entries.begin()->first;
    ASSERT_TRUE(disk(half).spoil(segment, 100'000, 800'000) && disk(half).spoil(segment, at, at + 1));
  }
  EXPECT_TRUE(read("alice", "/new900000") == files_["/new900000"]);
  EXPECT_TRUE(read("backup-bob", "/new40000") == files_["/new40000"]);
  run_for(70s);
  for (const char* half : {"ss1_backup", "ss1"}) read_again(half);
  run_for(70s);
  expect_all_on_both();
}

class GivenUp : public PassingFaults {
 protected:
  void SetUp() override {
    start(kServer, {"--hint-bytes", "0"});
    put_files("old");
    perform("WAIT");
    end("ss1_backup");
    put_files("new");
    world_.run_for(5s);
    end("ss1");
    cluster_.start("ss1", kServer);
    world_.run_for(5s);
    fail_reads("ss1");
    cluster_.start("ss1_backup", kServer);
    run_for(200s);
    perform("WAIT");
  }
};

TEST_F(GivenUp, ContentsComeWhenTheyCanBeRead) {
  read_again("ss1");
  run_for(130s);
  expect_all_on_both();
}

TEST_F(GivenUp, TheyCountAsDamageUntilTheyHaveCome) {
  const auto lacking = [&] { return cluster_.status()->pairs(0).members(1).scrub().damaged(); };
  EXPECT_EQ(lacking(), 3u);
  world_.power_cut(world_.host("ss1_backup"));
  cluster_.start("ss1_backup", kServer);
  run_for(20s);
  EXPECT_EQ(lacking(), 3u);
  read_again("ss1");
  put("/new900", files_["/new900"] = "healed");
  run_for(5s);
  EXPECT_EQ(lacking(), 2u);
  run_for(130s);
  expect_all_on_both();
  EXPECT_EQ(Bytes(disk("ss1_backup").find("/data/damage")->content), "");
}

TEST_F(GivenUp, TheScrubberFindsThemToo) {
  end("ss1_backup");
  ASSERT_TRUE(disk("ss1_backup").remove("/data/damage"));
  read_again("ss1");
  cluster_.start("ss1_backup", {"--scrub-interval", "10s"});
  run_for(130s);
  expect_all_on_both();
}

class GivenUpAndPast : public GivenUp {
 protected:
  void SetUp() override {
    GivenUp::SetUp();
    perform("PROMOTE ss1");
    put("/new900", "newer");
    put("/new40000", "newer");
    perform("DELETE /new900000");
  }
  void expect_the_past() {
    for (const char* line : {"UNDO /new900", "UNDO /new40000", "UNDELETE /new900000"}) perform(line);
    for (const auto& [path, content] : files_) EXPECT_TRUE(read("alice", path) == content) << path;
  }
};

TEST_F(GivenUpAndPast, AMoveWaitsForThem) {
  perform("DRAIN ss1");
  begin_to_retire();
  EXPECT_FALSE(retires_within(3min));
  read_again("ss1");
  EXPECT_TRUE(retires_within(3min));
  expect_the_past();
}

TEST_F(GivenUpAndPast, AnUndeleteThatComesTooEarlyLosesNothing) {
  perform("DRAIN ss1");
  const CommandRun& early = cluster_.client("alice").begin("UNDELETE /new900000");
  ASSERT_TRUE(world_.run_until([&] { return early.ended(); }, 60s));
  EXPECT_TRUE(early.output().contains("UNDELETE it again")) << early.output();
  read_again("ss1");
  run_for(130s);
  expect_the_past();
}

TEST_F(PassingFaults, RetentionKeepsTheRecordOfAContentThatMayYetCome) {
  for (const int version : {1, 2, 3}) put("/a", some_bytes(version, 300'000));
  perform("WAIT");
  end("ss1_backup");
  perform("REPLACE ss1_backup");
  fail_reads("ss1");
  cluster_.start("ss1_backup", {"--data", "/anew"});
  run_for(30min);
  end("ss1_backup");
  cluster_.start("ss1_backup", {"--data", "/anew"});
  run_for(1min);
  read_again("ss1");
  run_for(130s);
  end("ss1");
  perform("UNDO /a");
  EXPECT_TRUE(read("alice", "/a") == some_bytes(2, 300'000));
}

TEST_F(GivenUpAndPast, APurgedFileDoesNotComeBack) {
  perform("PURGE");
  run_for(5s);
  const FileStore* store = cluster_.server("ss1_backup")->state()->store;
  const uint64_t before = number(store->durable_lsn());
  read_again("ss1");
  run_for(130s);
  EXPECT_NEAR(static_cast<double>(number(store->durable_lsn()) - before), 45'000, 5'000);
}

// The power goes at the n-th write or sync after the first of them has reached the log; 0: before.
class GivenUpAndPastPower : public GivenUpAndPast, public testing::WithParamInterface<int> {};

TEST_P(GivenUpAndPastPower, TheyComeAllTheSame) {
  run_for(70s);
  const FileStore* store = cluster_.server("ss1_backup")->state()->store;
  const Lsn before = store->durable_lsn();
  read_again("ss1");
  if (GetParam() == 0) {
    world_.power_cut(world_.host("ss1_backup"));
  } else {
    ASSERT_TRUE(world_.run_until([&] { return store->durable_lsn() > before; }, 130s));
    disk("ss1_backup").cut_power_at(GetParam());
    ASSERT_TRUE(world_.run_until([&] { return !world_.host("ss1_backup").powered; }, 1s));
  }
  cluster_.start("ss1_backup", kServer);
  run_for(130s);
  EXPECT_EQ(Bytes(disk("ss1_backup").find("/data/damage")->content), "");
  end("ss1");
  expect_the_past();
  end_and_check("ss1_backup");
}

INSTANTIATE_TEST_SUITE_P(Places, GivenUpAndPastPower, testing::Range(0, 7));

// Each half has deleted the file by itself, and the one that does not act alone has its newest version.
class DeletedApart : public PassingFaults {
 protected:
  void SetUp() override {
    start(kServer, {"--hint-bytes", "0"});
    put("/a", "one");
    const uint64_t filled = fill_logs();
    end("ss1");
    put("/a", files_["/a"] = some_bytes(1, 900'000));
    perform("DELETE /a");
    end("ss1_backup");
    for (const char* half : {"ss1", "ss1_backup"}) {
      cluster_.start(half, kServer);
      run_for(20s);
    }
    ASSERT_TRUE(disk("ss1_backup").spoil("/data/segments/0000000000000000.log", 0, filled + 890'000));
    begin_to_retire();
  }
};

TEST_F(DeletedApart, AMoveWaitsForTheOtherHalfsDisk) {
  EXPECT_FALSE(retires_within(3min));
  read_again("ss1_backup");
  EXPECT_TRUE(retires_within(3min));
  perform("UNDELETE /a");
  EXPECT_TRUE(read("alice", "/a") == files_["/a"]);
}

TEST_F(DeletedApart, ButNotForEver) { EXPECT_TRUE(retires_within(70min)); }

// Whether the half that lacks the contents acts.
class GivenUpAndMoved : public GivenUp, public testing::WithParamInterface<bool> {
 protected:
  void retire() {
    if (GetParam()) perform("PROMOTE ss1");
    begin_to_retire();
  }
};

TEST_P(GivenUpAndMoved, TheMoveWaitsForTheDisk) {
  retire();
  EXPECT_FALSE(retires_within(3min));
  read_again("ss1");
  EXPECT_TRUE(retires_within(3min));
  for (const auto& [path, content] : files_) EXPECT_TRUE(read("alice", path) == content) << path;
}

TEST_P(GivenUpAndMoved, ButNotForEver) {
  retire();
  EXPECT_TRUE(retires_within(70min));
}

INSTANTIATE_TEST_SUITE_P(Both, GivenUpAndMoved, testing::Bool());

// Several of them in one partition.
TEST_F(PassingFaults, StatusSaysThatAMoveWaitsForSmallFilesOnADisk) {
  perform("SETPLACE / ss1");
  for (int n = 0; n < 100; ++n) put("/f" + std::to_string(n), some_bytes(n, 9000));
  put("/last", some_bytes(0, 60'000));
  end("ss1_backup");
  for (const char* line : {"REPLACE ss1_backup", "SETPLACE / any"}) perform(line);
  end("ss1");
  cluster_.start("ss1", kServer);
  run_for(5s);
  ASSERT_TRUE(disk("ss1").spoil("/data/segments/0000000000000000.log", 0, 940'000));
  begin_to_retire();
  run_for(10s);
  const std::string status = perform("STATUS");
  EXPECT_TRUE(status.contains("check the cable") && !status.contains("cannot be copied")) << status;
}

TEST_F(PassingFaults, ANewDiskWaitsForCheckpointsAndDeletedFiles) {
  put_files("a");
  put_files("b");
  for (const char* line : {"CHECKPOINT /a900000 keep", "DELETE /b900000"}) perform(line);
  put("/a900000", "newer");
  perform("WAIT");
  end("ss1_backup");
  perform("REPLACE ss1_backup");
  fail_reads("ss1");
  cluster_.start("ss1_backup", {"--data", "/anew"});
  run_for(2min);
  read_again("ss1");
  run_for(3min);
  end("ss1");
  for (const char* line : {"REVERT /a900000 keep", "UNDELETE /b900000"}) perform(line);
  for (const auto& [path, content] : files_) EXPECT_TRUE(read("alice", path) == content) << path;
}

class OneBadPlace : public PassingFaults {
 protected:
  void SetUp() override {
    PassingFaults::SetUp();
    put_files("a");
    perform("CHECKPOINT /a900000 keep");
    perform("WAIT");
    ASSERT_TRUE(disk("ss1").spoil("/data/segments/0000000000000000.log", 500'000, 500'001));
  }
};

TEST_F(OneBadPlace, IsNotWaitedFor) {
  end("ss1_backup");
  perform("REPLACE ss1_backup");
  cluster_.start("ss1_backup", {"--data", "/anew"});
  perform("WAIT 50s");
}

TEST_F(OneBadPlace, AMoveWaitsForThePartnersDisk) {
  // All but its end, which is written to.
  ASSERT_TRUE(disk("ss1_backup").spoil("/data/segments/0000000000000000.log", 0, 900'000 + fill_logs()));
  begin_to_retire();
  EXPECT_FALSE(retires_within(3min));
  read_again("ss1_backup");
  EXPECT_TRUE(retires_within(3min));
  EXPECT_TRUE(read("alice", "/a900000") == files_["/a900000"]);
}

TEST_F(OneBadPlace, AMoveWaitsForAPartnerThatIsOutOfMemory) {
  disk("ss1_backup").bad_block_code = Code::kInternal;
  ASSERT_TRUE(disk("ss1_backup").spoil("/data/segments/0000000000000000.log", 0, 900'000));
  begin_to_retire();
  EXPECT_FALSE(retires_within(3min));
  read_again("ss1_backup");
  EXPECT_TRUE(retires_within(3min));
  EXPECT_TRUE(read("alice", "/a900000") == files_["/a900000"]);
}

TEST_F(PassingFaults, TheOnlyWholeCopyIsNotReplacedUnasked) {
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 1'000'000});
  disk("alice").put("/f", some_bytes(1, 4'000'000));
  perform("PUT /f /f");
  fail_reads("ss1");
  perform("WAIT 30s");
  end("ss1");
  const CommandRun& replace = cluster_.client("alice").begin("REPLACE ss1");
  run_for(1s);
  EXPECT_TRUE(replace.output().contains("may have the only whole copy")) << replace.output();
}

class NotRescued : public PassingFaults {
 protected:
  void SetUp() override {
    PassingFaults::SetUp();
    write_alone_and_end(1s);
    cluster_.start("ss1_backup", kServer);
    run_for(5s);
    perform("PROMOTE ss1 --force");
    fail_reads("ss1");
    cluster_.start("ss1", kServer);
    run_for(2min);
  }
  void expect_all_on_the_backup() {
    run_for(3min);
    end("ss1");
    perform("REPLACE ss1");
    for (const auto& [path, content] : files_) EXPECT_TRUE(read("alice", path) == content) << path;
  }
};

TEST_F(NotRescued, ComesWhenTheDiskReads) {
  read_again("ss1");
  expect_all_on_the_backup();
}

TEST_F(NotRescued, AlsoUnderANameNodeThatNeverHeardOfTheDamage) {
  end("nm");
  read_again("ss1");
  run_for(3min);
  cluster_.start("nm");
  expect_all_on_the_backup();
}

TEST_F(NotRescued, IsNotHeldAgainstADiskThatCameJustLongEnough) {
  end("ss1");
  read_again("ss1");
  cluster_.start("ss1", kServer);
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->server("ss1")->in_sync; }, 1min));
  end("ss1");
  perform("REPLACE ss1");
  for (const auto& [path, content] : files_) EXPECT_TRUE(read("alice", path) == content) << path;
}

TEST_F(PassingFaults, WhatEachHalfDeletedByItselfIsNotReplacedUnasked) {
  put("/f", "old");
  perform("WAIT");
  world_.net().set_link("nm", "ss1_backup", {.bytes_per_second = 200'000});
  const Bytes content = some_bytes(1, 900'000);
  put("/f", content);
  run_for(100ms);
  perform("DELETE /f");
  end("ss1");
  world_.net().clear_link("nm", "ss1_backup");
  run_for(10s);
  const auto come_and_go = [&](const std::string& line) {
    cluster_.start("ss1", kServer);
    run_for(20s);
    perform(line);
    perform("WAIT");
    ASSERT_TRUE(cluster_.stop("ss1"));
    run_for(5s);
  };
  come_and_go("STATUS");
  EXPECT_THAT(answer_to("REPLACE ss1"), HasSubstr("1 deleted file (/f)"));
  come_and_go("UNDELETE /f");
  perform("REPLACE ss1");
  EXPECT_TRUE(read("bob", "/f") == content);
}

TEST_F(NotRescued, IsNotReplacedUnasked) {
  end("ss1");
  EXPECT_THAT(answer_to("REPLACE ss1"), HasSubstr("its disk alone has versions of 3 files"));
  perform("REPLACE ss1 --force");
  EXPECT_THAT(perform("EVENTS"), testing::ContainsRegex("lost: /new900: version [0-9.]+ was set aside"));
}

// Beside ss1, which is dead, only promised hints have /f.
class OnlyHinted : public PassingFaults {
 protected:
  void SetUp() override {
    PassingFaults::SetUp();
    perform("SETDURABILITY / sync");
    put("/f", "old");
    end("ss1_backup");
    put("/f", content_);
  }
  void end_and_spoil_a_chunk() {
    end("ss1");
    const auto& [name, inode] = *disk("nm").find("/data/hints/promised")->entries.begin();
    const size_t at = inode->content.find(content_.substr(400'000, 32));
    ASSERT_TRUE(disk("nm").spoil("/data/hints/promised/" + name, at, at + 1));
    hints_ = inode;
  }
  const Bytes content_ = some_bytes(1, 900'000);
  InodeRef hints_;
};

TEST_F(OnlyHinted, WholeOnesLetTheDiskGo) {
  end("ss1");
  perform("REPLACE ss1");
}

TEST_F(OnlyHinted, OneWithADamagedChunkIsNoCopy) {
  end_and_spoil_a_chunk();
  EXPECT_THAT(answer_to("REPLACE ss1"), HasSubstr("alone has the newest version of 1 file (/f)"));
}

TEST_F(OnlyHinted, NorOfADeletedFile) {
  perform("DELETE /f");
  end_and_spoil_a_chunk();
  EXPECT_THAT(answer_to("REPLACE ss1"), HasSubstr("1 deleted file (/f)"));
}

TEST_F(OnlyHinted, NorIsOneThatAForcedHalfWentPast) {
  end_and_spoil_a_chunk();
  cluster_.start("ss1_backup", kServer);
  run_for(5s);
  perform("PROMOTE ss1 --force");
  hints_->bad_blocks.clear();
  run_for(5s);
  EXPECT_THAT(answer_to("REPLACE ss1"), HasSubstr("alone has the newest version of 1 file (/f)"));
}

TEST_F(GivenUp, OfDeletedFilesTheyCountUntilThePurge) {
  for (const auto& [path, content] : files_) perform("DELETE " + path);
  run_for(5s);
  end("ss1");
  EXPECT_THAT(answer_to("REPLACE ss1"), HasSubstr("may have the only whole copy"));
  end("ss1_backup");
  cluster_.start("ss1_backup", kServer);
  run_for(20s);
  EXPECT_GT(damaged(), 0u);
  perform("PURGE -a");
  run_for(70s);
  EXPECT_EQ(damaged(), 0u);
}

// At the n-th write or sync after the first of them has reached the backup's log.
class GivenUpPower : public GivenUp, public testing::WithParamInterface<int> {};

TEST_P(GivenUpPower, MayGoWhileTheyCome) {
  const FileStore* store = cluster_.server("ss1_backup")->state()->store;
  const Lsn before = store->durable_lsn();
  read_again("ss1");
  ASSERT_TRUE(world_.run_until([&] { return store->durable_lsn() > before; }, 130s));
  disk("ss1_backup").cut_power_at(GetParam());
  ASSERT_TRUE(world_.run_until([&] { return !world_.host("ss1_backup").powered; }, 100ms));
  cluster_.start("ss1_backup", {"--scrub-interval", "10s"});
  run_for(130s);
  expect_all_on_both();
}

INSTANTIATE_TEST_SUITE_P(Places, GivenUpPower, testing::Range(1, 9));

TEST_F(GivenUp, AfterAnHourTheRestOfTheSegmentIsRepaired) {
  const auto has_bad_blocks = [&] {
    return std::ranges::any_of(disk("ss1").find("/data/segments")->entries,
                               [](const auto& entry) { return !entry.second->bad_blocks.empty(); });
  };
  EXPECT_TRUE(read("alice", "/old900000") == files_["/old900000"]);
  run_for(50min);
  EXPECT_TRUE(has_bad_blocks());
  run_for(12min);
  EXPECT_FALSE(has_bad_blocks());
  end("ss1_backup");
  EXPECT_TRUE(read("alice", "/old900000") == files_["/old900000"]);
}

TEST_F(PassingFaults, WhatWasGivenUpCountsUntilItIsWrittenAgain) {
  write_alone_and_end(5s);
  cluster_.start("ss1", kServer);
  run_for(5s);
  fail_reads("ss1");
  cluster_.start("ss1_backup", kServer);
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->server("ss1_backup")->in_sync; }, 2min));
  end("ss1");
  EXPECT_EQ(damaged(), 3u);
  EXPECT_THAT(answer_to("REPLACE ss1"), HasSubstr("may have the only whole copy"));

  perform("REPLACE ss1 --force");
  disk("ss1").replace();
  cluster_.start("ss1", kServer);
  run_for(3min);
  EXPECT_EQ(damaged(), 6u);
  EXPECT_TRUE(perform("EVENTS").contains("ss1, /new900: neither half has the content"));
  // This disk has nothing that the other lacks.
  end("ss1_backup");
  perform("REPLACE ss1_backup");
  disk("ss1_backup").replace();
  cluster_.start("ss1_backup", kServer);
  run_for(20s);
  put_files("new");
  run_for(3s);
  expect_all_on_both();
}

}  // namespace
}  // namespace understudy::sim
