// Patches by themselves (docs/decisions/0039-patches.md): how they are found and applied, and what a store
// makes of them.
#include "client/session/patch_luck.h"
#include "ss/core/patch_base.h"
#include "tests/sim/sim_random.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

constexpr uint32_t kBlock = 1024;

// The bytes that have to travel.
size_t added_for(const Bytes& base, const Bytes& chunk) {
  const CopiedRuns runs = find_blocks(block_sums(base, kBlock), kBlock, chunk);
  const Bytes added = added_bytes(runs, chunk);
  EXPECT_TRUE(apply_patch(base, runs, added) == chunk);
  return added.size();
}

TEST(PatchTest, AChangeCostsItsBlock) {
  const Bytes base = some_bytes(1, 300 * kBlock);
  EXPECT_EQ(added_for(base, base), 0u);
  EXPECT_EQ(added_for(base, Bytes(base).replace(5000, 3, "abc")), kBlock);
  EXPECT_EQ(added_for(base, Bytes(base).insert(5000, "abc")), kBlock + 3);
  EXPECT_EQ(added_for(base, Bytes(base).erase(5000, 3)), kBlock - 3);
  EXPECT_EQ(added_for(base, "x" + base + "yz"), 3u);
  EXPECT_EQ(added_for(base, base.substr(100 * kBlock) + base.substr(0, 100 * kBlock)), 0u);
  EXPECT_EQ(added_for(base, some_bytes(2, 5000)), 5000u);
  EXPECT_EQ(added_for(base, base.substr(0, kBlock - 1)), kBlock - 1);
  EXPECT_EQ(added_for("", base), base.size());
}

TEST(PatchTest, WhateverIsChangedComesOutRight) {
  sim::SimRandom random(1);
  for (uint64_t round = 0; round < 200; ++round) {
    const Bytes base = round % 2 == 0 ? some_text(round, random.below(40'000))
                                      : some_bytes(round, 3000) + Bytes(random.below(9000), 0);
    Bytes chunk = base;
    size_t changed = 0;
    for (uint64_t left = random.below(5); left > 0; --left) {
      const Bytes own = some_bytes(random.next(), random.below(300));
      chunk.replace(random.below(chunk.size() + 1), random.below(3000), own);
      changed += own.size() + 2 * kBlock;
    }
    EXPECT_LT(added_for(base, chunk), changed + kBlock) << round;
  }
}

TEST(PatchTest, EqualBlocksMakeOneRun) {
  const Bytes bytes(100 * kBlock, 'x');
  EXPECT_EQ(find_blocks(block_sums(bytes, kBlock), kBlock, bytes), (CopiedRuns{{0, 0, 100 * kBlock}}));
}

TEST(PatchTest, SumsOutOfBoundsFindNothing) {
  const Bytes bytes = some_bytes(1, 100'000);
  for (const uint32_t block : {kPatchBlockMin / 2, kPatchBlockMax * 2})
    EXPECT_TRUE(find_blocks(block_sums(bytes, block), block, bytes).empty());
  EXPECT_TRUE(find_blocks(block_sums(bytes, kBlock), 0, bytes).empty());
  EXPECT_TRUE(find_blocks(block_sums(bytes + Bytes(kBaseBytesMax, 0), kBlock), kBlock, bytes).empty());
}

TEST(PatchTest, ASearchEndsWhereOnlyRollingSumsAgree) {
  const Bytes same(kBlock, 'x'), other = some_bytes(1, kBlock);
  Bytes sums = block_sums(same + other, kBlock);
  sums[0] ^= 1;
  EXPECT_EQ(find_blocks(sums, kBlock, same + other).size(), 1u);
  EXPECT_TRUE(find_blocks(sums, kBlock, Bytes(100 * kBlock, 'x') + other).empty());
}

TEST(PatchTest, RunsThatDoNotFitAreRefused) {
  EXPECT_EQ(apply_patch("0123456789", {{1, 8, 2}, {4, 0, 1}}, "abc"), "a89b0c");
  EXPECT_FALSE(apply_patch("0123456789", {{0, 9, 2}}, ""));
  EXPECT_FALSE(apply_patch("0123456789", {{0, UINT32_MAX, 2}}, ""));
  EXPECT_FALSE(apply_patch("0123456789", {{4, 0, 2}}, "abc"));
  EXPECT_FALSE(apply_patch("0123456789", {{0, 0, 2}, {1, 0, 2}}, "abc"));
  EXPECT_FALSE(apply_patch(Bytes(kChunkSizeMax, 'x'), {{0, 0, kChunkSizeMax}}, "a"));
}

ChunkRefInfo ref_of(uint64_t n, uint32_t size) { return {chunk_hash(std::to_string(n)), size}; }

TEST(PatchTest, ItNamesOnlyTheChunksThatItCopiesFrom) {
  const ChunkRefs base{ref_of(0, 100), ref_of(1, 100), ref_of(2, 100), ref_of(3, 100)};
  const wire::Patch patch = patch_of({{0, 250, 50}, {70, 100, 10}}, base);
  EXPECT_EQ(parse_base(patch.base()), (ChunkRefs{base[1], base[2]}));
  EXPECT_EQ(runs_of(patch), (CopiedRuns{{0, 150, 50}, {70, 0, 10}}));
}

TEST(PatchBaseTest, IsAroundThePlaceOrBehindTheNearestAnchor) {
  constexpr uint32_t kSize = 300'000;
  constexpr uint64_t kBegin = 1'000'000;
  ChunkRefs around;
  for (const uint64_t n : {0, 1, 2, 3, 4, 5, 1, 7, 8}) around.push_back(ref_of(n, kSize));
  wire::PatchBaseRequest asked;
  asked.set_offset(kBegin + 3 * kSize);
  asked.set_size(kSize);
  EXPECT_EQ(choose_base(around, kBegin, asked).chunks, ChunkRefs{around[3]}) << "overwritten in place";

  asked.set_size(kSize + 5);
  const PatchBase base = choose_base(around, kBegin, asked);
  EXPECT_EQ(base.chunks, (ChunkRefs{around[2], around[3], around[4]}));
  EXPECT_EQ(base.offset, kBegin + 2 * kSize);
  EXPECT_EQ(base.from, kSize - kBaseMargin);
  EXPECT_EQ(base.from + base.size, 2 * kSize + 5 + kBaseMargin);

  asked.set_size(kSize);
  for (const uint64_t n : {99, 1, 0}) {
    asked.add_anchors(anchor_of(ref_of(n, 0).hash));
    asked.add_distances(kSize);
  }
  EXPECT_EQ(choose_base(around, kBegin, asked).offset, kBegin + 3 * kSize);
  asked.set_offset(kBegin + 7 * kSize);
  EXPECT_EQ(choose_base(around, kBegin, asked).chunks, ChunkRefs{around[8]});

  asked.clear_anchors();
  asked.set_offset(kBegin + 10 * kSize);
  EXPECT_TRUE(choose_base(around, kBegin, asked).chunks.empty());
}

TEST(PatchLuckTest, TriesEverMoreSeldomUntilSomethingIsFound) {
  client::PatchLuck luck(4, 32);
  int tries = 0;
  for (int n = 0; n < 1000; ++n) {
    if (luck.tries() && ++tries) luck.note(false);
  }
  EXPECT_EQ(tries, 40);
  luck.note(true);
  EXPECT_TRUE(luck.tries() && luck.tries() && luck.tries());
}

TEST(KnownPatchesTest, TheOldestAreForgotten) {
  KnownPatches known(100'000);
  const wire::Patch patch = patch_of({{0, 0, 50}}, {ref_of(0, 100)});
  for (uint64_t n = 0; n < 2000; ++n) known.note(FileId{1}, ref_of(n / 2, 0).hash, patch);
  EXPECT_FALSE(known.find(FileId{1}, ref_of(400, 0).hash));
  EXPECT_EQ(runs_of(known.find(FileId{1}, ref_of(600, 0).hash).value()), runs_of(patch));
  EXPECT_FALSE(known.find(FileId{2}, ref_of(600, 0).hash));
}

class StoredPatchTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(ss_.open());
    ss_.upload(1, old_);
    ss_.put(2, "another file");
  }
  ChunkPatch patch() const { return {patch_of({{3, 0, 200'000}}, {{chunk_hash(old_), 200'000}}), "new"}; }
  std::string stage(uint64_t file, const Bytes& wanted, ChunkPatch patch) {
    const auto staged = ss_.await(ss_->stage_patch(FileId{file}, chunk_hash(wanted), std::move(patch)));
    return staged ? "staged" : std::string(code_name(staged.error().code));
  }

  const Bytes old_ = some_bytes(1, 200'000), new_ = "new" + old_;
  sim::SimWorld world_{1};
  StoreOnHost ss_{world_, "ss1"};
};

TEST_F(StoredPatchTest, MakesAnOrdinaryChunkThatOutlivesAPowerCut) {
  ASSERT_EQ(stage(1, new_, patch()), "staged");
  ASSERT_TRUE(ss_.await(ss_->commit(ss_.change(1), {{chunk_hash(new_), 200'003}}, /*append=*/false)));
  EXPECT_TRUE(ss_->known_patch(FileId{1}, chunk_hash(new_)));
  world_.power_cut(ss_.host());
  world_.power_on(ss_.host());
  ASSERT_TRUE(ss_.rebuild());
  EXPECT_TRUE(ss_.get(1) == new_);
}

TEST_F(StoredPatchTest, OneThatSavesLittleOrReadsMuchIsNotPassedOn) {
  const Bytes added = some_bytes(2, 100'000);
  for (const auto& [copied, own] : {std::pair(90'000u, 100'000u), std::pair(10'000u, 0u)}) {
    const Bytes chunk = old_.substr(0, copied) + added.substr(0, own);
    const ChunkPatch poor{patch_of({{0, 0, copied}}, {{chunk_hash(old_), 200'000}}), added.substr(0, own)};
    bool goes_ahead = false;
    ASSERT_TRUE(ss_.await(ss_->stage_patch(FileId{1}, chunk_hash(chunk), poor,
                                           [&](const ChunkHash&, BytesView) { goes_ahead = true; })));
    EXPECT_TRUE(goes_ahead);
    EXPECT_FALSE(ss_->known_patch(FileId{1}, chunk_hash(chunk)));
  }
}

TEST_F(StoredPatchTest, AWrongOneChangesNothing) {
  const Lsn end = ss_->durable_lsn();
  EXPECT_EQ(stage(1, "old" + old_, patch()), "NOT_FOUND");
  EXPECT_EQ(stage(2, new_, patch()), "NOT_FOUND") << "the base is another file's";
  ChunkPatch beyond = patch(), long_base = patch();
  beyond.patch.set_copies(1, 1);
  EXPECT_EQ(stage(1, new_, beyond), "INVALID");
  for (int n = 0; n < 30; ++n) *long_base.patch.add_base() = patch().patch.base(0);
  EXPECT_EQ(stage(1, new_, long_base), "INVALID");
  EXPECT_EQ(stage(1, "", {}), "INVALID");
  for (const ChunkPatch& wrong : {patch(), beyond})
    EXPECT_TRUE(
        wants_it_whole(ss_.await(ss_->store_patch(FileId{1}, chunk_hash("other"), wrong, false)).error()));
  world_.run_for(std::chrono::seconds(1));
  EXPECT_EQ(ss_->durable_lsn(), end);
  EXPECT_FALSE(ss_->known_patch(FileId{1}, chunk_hash(new_)));
}

TEST_F(StoredPatchTest, OnlyTheNewestVersionIsOffered) {
  wire::PatchBaseRequest asked;
  asked.set_file_id(1);
  asked.set_size(200'000);
  EXPECT_EQ(ss_.await(ss_->patch_base(asked))->sums().sums(), block_sums(old_, kBaseBlockSize));
  ss_.put(1, "short");
  EXPECT_EQ(ss_.await(ss_->patch_base(asked))->size_bytes(), 0u);
  asked.set_offset(UINT64_MAX);
  EXPECT_EQ(ss_.await(ss_->patch_base(asked)).error().code, Code::kInvalid);
}

}  // namespace
}  // namespace understudy
