// Contents that are compressed: by themselves, in a frame, and in a store, with the power going at every
// point.
#include "common/base/compression.h"
#include "common/wire/frame_compression.h"
#include "nm/calls/answers.h"
#include "ss/store/check.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

TEST(Compression, OnlyWhereItPays) {
  for (size_t size : {1'000, 40'000, 1 << 20}) {
    const Bytes text = some_text(1, size);
    const auto shorter = compress(text, Effort::kQuick);
    ASSERT_TRUE(shorter);
    EXPECT_LT(shorter->size(), size / 2);
    EXPECT_TRUE(decompress(*shorter, size) == text);
    EXPECT_FALSE(decompress(*shorter, size - 1));
    EXPECT_FALSE(decompress(shorter->substr(0, shorter->size() - 1), size));
    EXPECT_FALSE(compress(some_bytes(1, size), Effort::kThorough));
  }
  EXPECT_FALSE(decompress("", 100));
}

TEST(CompressedFrame, LeavesSecretsAlone) {
  const Bytes text = some_text(1, 5'000);
  Frame put{FrameKind::kRequest, wire::PUT, 1, text, text};
  compress_frame(put);
  EXPECT_EQ(put.compressed, kBodyCompressed);
  EXPECT_EQ(put.message, text);
}

TEST(CompressedFrame, AListingIsCompressedUnlessItHasLocations) {
  wire::EntriesReply listing;
  listing.add_entries()->set_name("a");
  EXPECT_TRUE(reply_with(Result<wire::EntriesReply>(listing))->holds_no_secret);
  listing.add_entries()->mutable_location()->set_file_id(1);
  EXPECT_FALSE(reply_with(Result<wire::EntriesReply>(listing))->holds_no_secret);
  Frame view{FrameKind::kResponse, wire::VIEW, 1, some_text(1, 5'000), {}};
  compress_frame(view);
  EXPECT_EQ(view.compressed, 0);
}

TEST(CompressedFrame, GrowsWithinBounds) {
  const Bytes zeros(1 << 20, '\0');
  Frame frame{FrameKind::kRequest, wire::APPLY, 1, zeros, zeros};
  compress_frame(frame);
  EXPECT_EQ(frame.compressed, kMessageCompressed | kBodyCompressed);
  Frame too_long = frame, too_short = frame;
  ASSERT_TRUE(decompress_frame(frame, kFrameLimits));
  EXPECT_TRUE(frame.message == zeros && frame.body == zeros);
  EXPECT_FALSE(decompress_frame(too_long, {1 << 20, 1 << 19}));
  too_short.body = *compress(zeros, Effort::kQuick);
  EXPECT_FALSE(decompress_frame(too_short, kFrameLimits));
}

size_t packed_segments(StoreOnHost& ss) {
  return std::ranges::count_if(ss.disk().find("/data/segments")->entries,
                               [](const auto& file) { return file.first.ends_with(".pack"); });
}

// Small and large texts in several segments.
struct StoredTexts {
  static constexpr uint64_t kFiles = 12;
  static constexpr uint64_t kBytes = 9 * 20'000 + 3 * 100'000;
  static Bytes content(uint64_t file) { return some_text(file, file % 4 == 0 ? 100'000 : 20'000); }

  explicit StoredTexts(std::optional<bool> compress = std::nullopt, uint64_t seed = 1) : world(seed) {
    ss.options.segment_size = 128 << 10;
    ss.options.compress = compress;
    CHECK(ss.open());
    for (uint64_t file = 1; file <= kFiles; ++file) CHECK(ss.put(file, content(file)) == "3.1");
  }
  uint64_t stored() {
    world.run_for(5s);
    return ss->space().stored();
  }
  bool whole() {
    for (uint64_t file = 1; file <= kFiles; ++file) {
      if (ss.get(file) != content(file)) return false;
    }
    return true;
  }
  bool has_format(char format) {
    return ss.disk().peek("/data/store")->contains(std::string("format ") + format);
  }
  size_t packed() { return packed_segments(ss); }

  sim::SimWorld world;
  StoreOnHost ss{world, "ss1"};
};

TEST(CompressedStore, TextsTakeLessAndStayTheSame) {
  StoredTexts texts;
  EXPECT_LT(texts.stored(), StoredTexts::kBytes / 2);
  EXPECT_TRUE(texts.has_format('2'));
  ASSERT_TRUE(texts.ss.reopen());
  EXPECT_TRUE(texts.whole());
  const std::string index = texts.ss.dump();
  ASSERT_TRUE(texts.ss.rebuild());
  EXPECT_EQ(texts.ss.dump(), index);
  texts.ss.kill();
  auto& process = texts.world.start(texts.ss.host(), "check");
  auto checked = texts.world.await(process, check_store(process.env(), "/data", [](const std::string&) {}));
  ASSERT_TRUE(checked);
  EXPECT_EQ(checked->damages, 0u);
  EXPECT_EQ(checked->versions, StoredTexts::kFiles);
}

TEST(CompressedStore, PhotosAreNotWrittenAgain) {
  StoredTexts texts;
  for (uint64_t file = 100; file < 102; ++file) texts.ss.put(file, some_bytes(file, 100'000));
  texts.stored();
  const size_t packed = texts.packed();
  for (uint64_t file = 102; file < 110; ++file) texts.ss.put(file, some_bytes(file, 100'000));
  texts.stored();
  EXPECT_EQ(texts.packed(), packed);
}

// What describes them would get shorter, but packing leaves that as it is.
TEST(CompressedStore, NorAreSmallFilesThatDoNotGetShorter) {
  for (const size_t size : {100, 600}) {
    sim::SimWorld world(1);
    StoreOnHost ss(world, "ss1");
    ss.options.segment_size = 128 << 10;
    ASSERT_TRUE(ss.open());
    for (uint64_t file = 1; file < 2'000; ++file) ss.put(file, some_bytes(1, size));
    world.run_for(5s);
    EXPECT_EQ(packed_segments(ss), 0u) << size;
    for (uint64_t file = 2'000; file < 2'500; ++file) ss.put(file, some_text(file, 600));
    world.run_for(5s);
    EXPECT_GT(packed_segments(ss), 0u) << size;
  }
}

// Each merging would take all that came before apart once more.
TEST(CompressedStore, WhatIsSmallByCompressionIsNotMerged) {
  StoredTexts texts;
  for (uint64_t file = 100; file < 110; ++file) texts.ss.put(file, Bytes(100'000, 'x'));
  texts.stored();
  EXPECT_GE(texts.packed(), 10u);
}

TEST(CompressedStore, WhatIsDeletedIsGivenBack) {
  StoredTexts texts;
  texts.ss.put(100, Bytes(100'000, 'x'));
  const uint64_t before = texts.stored();
  texts.ss->set_retention({.versions = 1, .deleted = 1s});
  texts.ss->set_trim_limits({.all = Lsn{UINT64_MAX}}, Lsn{UINT64_MAX});
  for (uint64_t file = 1; file <= StoredTexts::kFiles; ++file) texts.ss.remove(file);
  texts.world.run_for(1min);
  EXPECT_LT(texts.stored(), before - StoredTexts::kBytes / 8);
}

TEST(CompressedStore, AlsoWhatDiesWhileItIsPacked) {
  sim::SimWorld world(1);
  StoreOnHost ss(world, "ss1");
  ss.options.segment_size = 1 << 20;
  ss.options.compaction_bytes_per_second = 50 << 10;  // Twenty seconds for the segment.
  ASSERT_TRUE(ss.open());
  ss->set_retention({.versions = 1, .deleted = 0s});
  ss->set_trim_limits({.all = Lsn{UINT64_MAX}}, Lsn{UINT64_MAX});
  ss.put(1, some_text(1, 800'000));
  for (uint64_t file = 2; file < 2'000; ++file) ss.put(file, "x");
  ss.put(9'000, Bytes(100'000, 'x'));
  ASSERT_TRUE(world.run_until([&] { return ss.disk().peek("/data/segments/packing.new").has_value(); }, 10s));
  world.run_for(16s);  // The text is copied by then.
  ss.remove(1);
  world.run_for(1min);
  EXPECT_GT(ss->space().compacted(), 750'000u);
}

// Logs and photos in one segment: either may be what is dead.
TEST(CompressedStore, AScarceDiskTrustsNoEstimate) {
  auto packs = [](uint64_t stored, uint64_t dead, uint64_t free) {
    const SegmentFacts segment{Lsn{0}, Lsn{64 << 20}, stored << 20, dead << 20, true, (64 - stored) << 20};
    return choose_compaction({{segment}, 64 << 20, free << 20, 1 << 30}).has_value();
  };
  EXPECT_FALSE(packs(22, 44, 15)) << "the copy may need 20";
  EXPECT_TRUE(packs(22, 44, 25));
  EXPECT_TRUE(packs(8, 7, 25)) << "7 of 8 may come back";
  EXPECT_FALSE(packs(8, 7, 500));
}

TEST(CompressedStore, AnOlderFolderWaitsForTheWord) {
  StoredTexts texts(false);
  texts.ss.options.compress.reset();
  ASSERT_TRUE(texts.ss.reopen());
  EXPECT_GT(texts.stored(), StoredTexts::kBytes);
  EXPECT_TRUE(texts.has_format('1'));
  texts.ss.options.compress = true;
  ASSERT_TRUE(texts.ss.reopen());
  EXPECT_LT(texts.stored(), StoredTexts::kBytes / 2);
  texts.ss.options.compress = false;
  ASSERT_TRUE(texts.ss.reopen());
  EXPECT_TRUE(texts.has_format('2'));
  EXPECT_TRUE(texts.whole());
}

TEST(CompressedStore, TakesNoRoomThatWritersNeed) {
  StoredTexts texts;
  texts.ss.disk().leave_free(40 << 20);
  EXPECT_GT(texts.stored(), StoredTexts::kBytes);
  texts.ss.disk().leave_free(400 << 20);
  EXPECT_LT(texts.stored(), StoredTexts::kBytes / 2);
}

TEST(CompressedStore, CutAtEveryWriteAndSync) {
  uint64_t n = 1;
  for (;; ++n) {
    SCOPED_TRACE("cut " + std::to_string(n));
    StoredTexts texts(false, n);
    texts.ss.options.compress = true;
    texts.ss.disk().cut_power_at(n);
    if (texts.ss.reopen()) texts.world.run_for(5s);
    if (texts.ss.alive()) break;
    texts.world.power_on(texts.ss.host());
    ASSERT_TRUE(texts.ss.reopen());
    ASSERT_TRUE(texts.whole());
    ASSERT_LT(texts.stored(), StoredTexts::kBytes / 2);
    ASSERT_TRUE(texts.ss.rebuild());
    ASSERT_TRUE(texts.whole());
  }
  EXPECT_GT(n, 20u);
}

}  // namespace
}  // namespace understudy
