// A change inside a file costs about its own bytes, on each of its ways (docs/decisions/0039-patches.md).
#include <gtest/gtest.h>

#include "common/base/patch.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

constexpr size_t kMiB = 1 << 20;
constexpr uint64_t kLessThanAChunk = 100'000;

// By replication path.
class PatchedFiles : public SlowLines, public testing::WithParamInterface<std::string> {
 protected:
  PatchedFiles() : SlowLines(GetParam()) {
    cluster_.client("alice");
    write("/f", some_bytes(1, 12 * kMiB));
    put_tree();
  }
  void write(const std::string& name, Bytes content, Duration rests = 3s) {
    SimDisk& disk = world_.host("alice").disk;
    disk.put("/tree" + name, tree_[name] = std::move(content));
    disk.find("/tree" + name)->modified += 1s;
    world_.run_for(rests);
  }
  // Those of make_tree().
  void rewrite_documents(const std::function<void(Bytes&)>& how) {
    for (auto [name, content] : tree_) {
      if (name == "/f") continue;
      how(content);
      write(name, std::move(content), 0s);
    }
    world_.run_for(3s);
  }
  void change(const std::function<void(Bytes&)>& how, const std::string& name = "/f") {
    Bytes content = tree_[name];
    how(content);
    write(name, std::move(content));
  }
  void overwrite(size_t at) {
    change([at](Bytes& content) { content[at] ^= 1; });
  }
  // The bytes between all machines.
  uint64_t bytes_of(const std::vector<std::string>& lines) {
    answers_.clear();
    const uint64_t before = world_.net().bytes_delivered();
    for (const std::string& line : lines) end(begin(line));
    return world_.net().bytes_delivered() - before;
  }
  uint64_t sent() { return bytes_of({"SYNC /tree /t", "WAIT"}); }
  uint64_t fetched() {
    const uint64_t bytes = bytes_of({"GET -r /t /back"});
    for (const auto& [name, content] : tree_)
      EXPECT_TRUE(world_.host("alice").disk.peek("/back" + name) == content) << name;
    return bytes;
  }
  void expect_whole_on_backup() {
    for (const auto& [name, content] : tree_) (void)world_.host("alice").disk.remove("/back" + name);
    SlowLines::expect_whole_on_backup();
  }
  void rot(const std::string& half, size_t at) {
    SimDisk& disk = world_.host(half).disk;
    const std::string path = "/data/segments/" + disk.find("/data/segments")->entries.begin()->first;
    ASSERT_TRUE(disk.flip_bit(path, disk.peek(path)->find(tree_["/f"].substr(at, 32))));
  }
};

// The list of the first one's hint leaves out what its version before has.
TEST_P(PatchedFiles, HintsOfTwoFilesShareNoListOfChunks) {
  for (const char* name : {"/f", "/g"}) write(name, some_bytes(2, 48 * kMiB));
  sent();
  overwrite(0);
  sent();
  world_.kill(*world_.find_process("ss1_backup"));
  // In a short chunk, so that both go in one batch.
  BytesView rest = BytesView(tree_["/f"]).substr(cut_chunk(tree_["/f"]));
  while (cut_chunk(rest) > 300'000) rest.remove_prefix(cut_chunk(rest));
  overwrite(48 * kMiB - rest.size() + 100);
  write("/g", tree_["/f"]);
  for (const char* line : {"PUT /tree/f /t/f", "PUT /tree/g /t/g"}) end(begin(line));
  const ServerId backup = cluster_.catalogue()->server("ss1_backup")->id;
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->hint_totals(backup).hints == 2; }, 2min));
  world_.kill(*world_.find_process("ss1"));
  cluster_.start("ss1_backup");
  fetched();
}

TEST_P(PatchedFiles, OneChangeCostsFarLessThanAChunk) {
  fetched();
  const std::function<void(Bytes&)> changes[] = {
      [](Bytes& content) { content[5 * kMiB] ^= 1; },
      [](Bytes& content) { content.insert(2 * kMiB, "12345"); },
      [](Bytes& content) { content.erase(100, 7000); },
      [](Bytes& content) { content += "one more line\n"; },
      [](Bytes& content) { content.resize(content.size() - 999); },
  };
  for (const auto& how : changes) {
    change(how);
    EXPECT_LT(sent(), kLessThanAChunk) << &how - changes;
    EXPECT_LT(fetched(), kLessThanAChunk) << &how - changes;
  }
  expect_whole_on_backup();
}

// No chunk stays, and the last ones are further from their old places than a base reaches.
TEST_P(PatchedFiles, ADumpThatGrowsEverywhereIsFollowed) {
  write("/f", some_bytes(2, 40 * kMiB));
  sent();
  fetched();
  change([](Bytes& content) {
    Bytes longer;
    for (size_t at = 0; at < content.size(); at += 100'000)
      longer += content.substr(at, 100'000) + Bytes(1200, 'x');
    content = longer;
  });
  EXPECT_LT(sent(), 3 * 40 * kMiB / 12) << "it travels up to three times";
  EXPECT_LT(fetched(), 40 * kMiB / 10);
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, ThePlaceIsFoundAgainWhereNoChunkStays) {
  fetched();
  const auto everywhere = [](Bytes& content, size_t cut) {
    for (size_t at = 1000; at < content.size(); at += 100'000) content.replace(at, cut, "x");
  };
  const std::function<void(Bytes&)> changes[] = {
      [&](Bytes& content) { everywhere(content.erase(0, 700'000).append(1, 'y'), 0); },
      [&](Bytes& content) { everywhere(content.erase(kMiB, 4 * kMiB), 0); },
      [&](Bytes& content) { everywhere(content, 12'000); },
      [&](Bytes& content) {
        everywhere(content.insert(kMiB, some_bytes(7, 600'000)).erase(5 * kMiB, 600'000), 0);
      },
  };
  for (const auto& how : changes) {
    change(how);
    bytes_of({"SYNC /tree /t"});
    EXPECT_LE(answers_[wire::STAGE], 4u) << &how - changes;
    EXPECT_LT(answers_[wire::PATCH_BASE], 3 * answers_[wire::STAGE_PATCH]) << &how - changes;
    end(begin("WAIT"));
    EXPECT_LT(fetched(), 2 * kMiB) << &how - changes;
  }
}

TEST_P(PatchedFiles, DocumentsThatAreAllNewSoonGoInOnePieceAgain) {
  make_tree(600, 100'000);
  sent();
  fetched();
  size_t n = 1000;
  rewrite_documents([&](Bytes& content) { content = some_bytes(n, n % 2 == 0 ? 100'100 : 99'000), ++n; });
  sent();
  EXPECT_LT(answers_[wire::COMMIT], 300u);
  fetched();
  EXPECT_LT(answers_[wire::READ], 600u * 5 / 2) << "a list and a chunk for each, and some looks";
}

TEST_P(PatchedFiles, WhatAClientHasKeptDoesNotGoToTheOtherHalf) {
  make_tree(10, 400'000);
  sent();
  rewrite_documents([](Bytes& content) { content += "one more line"; });
  EXPECT_LT(sent(), kLessThanAChunk);
  EXPECT_EQ(answers_[wire::COMMIT], 0u);
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, HintsKeepTheirPatchesThroughAPowerCut) {
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(1min);
  end(begin("SETDURABILITY /t sync"));
  for (size_t n = 0; n < 6; ++n) {
    overwrite(n % 2 * 5 * kMiB + n);
    end(begin("SYNC /tree /t"));
  }
  for (const char* host : {"nm", "ss1"}) {
    world_.power_cut(world_.host(host));
    world_.power_on(world_.host(host));
  }
  cluster_.start("nm", {"--replication-path", GetParam()});
  cluster_.start("ss1");
  world_.run_for(30s);
  answers_.clear();
  for (const char* host : {"nm", "ss1"})
    world_.net().set_link(host, "ss1_backup", {.bytes_per_second = 200'000});
  cluster_.start("ss1_backup");
  EXPECT_TRUE(world_.run_until([&] { return answers_[wire::STORE_CHUNK] == 6; }, 3s))
      << "whole they take ten seconds";
  end(begin("WAIT"));
  expect_whole_on_backup();
}

// Neither end of the file tells where it is.
TEST_P(PatchedFiles, AChangeIsFoundBehindALongGap) {
  fetched();
  change([](Bytes& content) {
    content = content.substr(4 * kMiB) + Bytes(5 * kMiB, 0);
    for (size_t at = 2 * kMiB; at < 7 * kMiB; at += kMiB) content[at] ^= 1;
  });
  sent();
  EXPECT_GE(answers_[wire::STAGE_PATCH], 5u);
  EXPECT_LT(fetched(), kMiB);
}

TEST_P(PatchedFiles, WhatIsAllNewIsHardlyAskedAbout) {
  write("/f", some_bytes(2, 60 * kMiB));
  sent();
  fetched();
  write("/f", some_bytes(3, 60 * kMiB));
  sent();
  EXPECT_LT(answers_[wire::PATCH_BASE], answers_[wire::STAGE] / 4);
  EXPECT_LT(fetched(), 60 * kMiB + 60 * kMiB / 100);
}

TEST_P(PatchedFiles, DocumentsOfATreeArePatchedToo) {
  const std::vector<std::string> names{"/longer", "/shorter", "/as-long", "/grown"};
  for (const std::string& name : names) write(name, some_bytes(name.size(), 200'000));
  sent();
  fetched();
  change([](Bytes& content) { content.insert(5000, "more"); }, names[0]);
  change([](Bytes& content) { content.erase(5000, 4); }, names[1]);
  change([](Bytes& content) { content[5000] ^= 1; }, names[2]);
  change([](Bytes& content) { content.insert(5000, Bytes(70'000, 'x')); }, names[3]);
  EXPECT_LT(sent(), 3 * 70'000 + kLessThanAChunk);
  EXPECT_LT(fetched(), 70'000 + kLessThanAChunk);
  EXPECT_EQ(sent() / 20'000 + answers_[wire::COMMIT], 0u) << "their times have come along";
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, ASinglePutOfADocumentIsPatchedUnlessItIsNew) {
  write("/doc", some_bytes(2, 700'000));
  bytes_of({"PUT /tree/doc /t/doc", "WAIT"});
  EXPECT_EQ(answers_[wire::PUT], 1u);
  change([](Bytes& content) { content.insert(5000, "more"); }, "/doc");
  EXPECT_LT(bytes_of({"PUT /tree/doc /t/doc", "WAIT"}), kLessThanAChunk);
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, WhatAppendsHaveCutOtherwiseIsFoundToo) {
  Bytes log = some_bytes(2, 100'000);
  write("/log", log);
  sent();
  for (uint64_t n = 3; n < 40; ++n) {
    SimClient& alice = cluster_.client("alice");
    ASSERT_TRUE(*alice.await(alice.session().append("/t/log", some_bytes(n, 50'000)), 10s));
    log += some_bytes(n, 50'000);
  }
  end(begin("WAIT"));
  write("/log", "a first line\n" + log);
  EXPECT_LT(sent(), kLessThanAChunk);
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, ManyGoAtOnceToAFarBackup) {
  make_tree(400, 200'000);
  sent();
  rewrite_documents([](Bytes& content) { content[5000] ^= 1; });
  for (const char* host : {"nm", "ss1"})
    world_.net().set_link(host, "ss1_backup", {.latency_min = 25ms, .latency_max = 25ms});
  end(begin("SYNC /tree /t"));
  EXPECT_LT(end(begin("WAIT")), 4s);
}

TEST_P(PatchedFiles, ASyncWriteEnclosesItsPatch) {
  write("/doc", some_bytes(2, 1'200'000));
  sent();
  end(begin("SETDURABILITY /t sync"));
  change([](Bytes& content) { content[500'000] ^= 1; }, "/doc");
  EXPECT_LT(sent(), kLessThanAChunk);
  EXPECT_EQ(answers_[wire::STORE_CHUNK], 0u);
  overwrite(5 * kMiB);
  EXPECT_LT(sent(), kLessThanAChunk);
  expect_whole_on_backup();
}

// Each builds on the chunk of the one before.
TEST_P(PatchedFiles, AHalfThatWasAwayGetsAllVersionsAsPatches) {
  world_.kill(*world_.find_process("ss1_backup"));
  for (size_t n = 0; n < 12; ++n) {
    overwrite(5 * kMiB + n);
    end(begin("SYNC /tree /t"));
  }
  fetched_bytes_ = 0;
  cluster_.start("ss1_backup");
  world_.run_for(10s);
  end(begin("WAIT"));
  EXPECT_LT(fetched_bytes_, kLessThanAChunk);
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, WithoutThePrimarysMemoryChunksGoWhole) {
  world_.kill(*world_.find_process("ss1_backup"));
  overwrite(5 * kMiB);
  end(begin("SYNC /tree /t"));
  world_.power_cut(world_.host("ss1"));
  world_.power_on(world_.host("ss1"));
  for (const char* half : {"ss1", "ss1_backup"}) cluster_.start(half);
  world_.run_for(20s);
  end(begin("WAIT"));
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, SmallAndLargePatchesAndNewChunksMix) {
  change([](Bytes& content) {
    for (size_t n = 0; n < 11; ++n)
      content.replace(n * kMiB, n % 3 * 300'000 + 1, some_bytes(n + 9, n % 3 * 300'000 + 1));
  });
  set_lines_of("nm", {.bytes_per_second = 4'000'000});
  EXPECT_LT(sent(), 3 * 4'000'000u);
  EXPECT_LE(answers_[wire::MISSING_CHUNKS], 1u) << "in one attempt";
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, ABaseThatHasRottedOnThePrimaryIsNotUsed) {
  rot("ss1", 5 * kMiB + 100);
  overwrite(5 * kMiB);
  sent();
  EXPECT_EQ(answers_[wire::STAGE], 1u);
  fetched();
}

TEST_P(PatchedFiles, ABaseThatHasRottedOnTheBackupIsNotUsed) {
  rot("ss1_backup", 5 * kMiB + 100);
  overwrite(5 * kMiB);
  EXPECT_GT(sent(), kLessThanAChunk);
  EXPECT_EQ(answers_[wire::STAGE], 0u);
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, ASyncWriteGoesWholeIfItsBaseHasRottedOnTheBackup) {
  write("/f", some_bytes(2, 1'200'000));
  sent();
  end(begin("SETDURABILITY /t sync"));
  rot("ss1_backup", 500'100);
  overwrite(500'000);
  end(begin("SYNC /tree /t"));
  expect_whole_on_backup();
}

TEST_P(PatchedFiles, AFailoverInTheMiddleLosesNothing) {
  change([](Bytes& content) {
    for (size_t at = 0; at < content.size(); at += 100'000) content[at] ^= 1;
  });
  set_lines_of("alice", {.bytes_per_second = 200'000});
  const CommandRun& putting = begin("SYNC /tree /t");
  ASSERT_TRUE(world_.run_until([&] { return answers_[wire::STAGE_PATCH] > 3; }, 20s));
  world_.kill(*world_.find_process("ss1"));
  EXPECT_LT(end(putting), 30s);
  set_lines_of("alice", {});
  fetched();
}

TEST_P(PatchedFiles, ASilentServerCostsOneTimeout) {
  write("/f", some_bytes(2, 15 * kMiB));
  set_lines_of("alice", {.latency_min = 20ms, .latency_max = 20ms});
  for (const bool amid_search : {false, true}) {
    answers_.clear();
    const CommandRun& putting = begin("PUT /tree/f /t/f");
    if (amid_search) {
      ASSERT_TRUE(world_.run_until([&] { return answers_[wire::PATCH_BASE] > 0; }, 10s));
      world_.run_for(35ms);
    }
    for (const char* half : {"ss1", "ss1_backup"}) world_.net().partition("alice", half);
    EXPECT_TRUE(world_.run_until([&] { return putting.ended(); }, 40s)) << amid_search;
    ASSERT_TRUE(world_.run_until([&] { return putting.ended(); }, 5min));
    EXPECT_NE(putting.status(), 0);
    world_.net().heal_all();
    world_.run_for(1min);
  }
}

// Thue-Morse words: all have one rolling sum.
Bytes block_of(uint32_t n) {
  Bytes block;
  for (uint32_t i = 0; i < 2048; ++i) {
    const uint32_t letter = n >> (i / 128 * 2) & 3;
    block += static_cast<char>(std::popcount(i % 128) % 2 == 1 ? 'a' + letter : 'z' - letter);
  }
  return block;
}

TEST_P(PatchedFiles, AFalseMatchIsNoticed) {
  write("/f", some_bytes(2, 2 * kMiB));
  Bytes local = tree_["/f"];
  const Bytes one = block_of(49651), other = block_of(97096);
  ASSERT_EQ(block_sums(one, 2048), block_sums(other, 2048));
  local.replace(0, one.size(), one);
  change([&](Bytes& content) { content.replace(0, other.size(), other); });
  sent();
  world_.host("alice").disk.put("/back/f", local);
  EXPECT_GT(fetched(), kLessThanAChunk);
}

INSTANTIATE_TEST_SUITE_P(Paths, PatchedFiles, testing::Values("relay", "direct"));

}  // namespace
}  // namespace understudy::sim
