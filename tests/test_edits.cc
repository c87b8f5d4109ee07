// A run of bytes replaced in a store's newest version: what that reads and writes, and what it builds on.
#include "tests/away_partner.h"
#include "tests/store_fixture.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr FileId kFile{1};

class EditsOfAStore : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(ss_.open()); }

  Task<Result<VersionInfo>> editing(uint64_t offset, uint64_t size, Bytes content, Version base = {}) {
    Change change = ss_.change(1);
    change.expected = base ? base : ss_->newest_appended(kFile)->version;
    auto write = [this, content = std::move(content)](BytesView before, BytesView behind) {
      edges_ = Bytes(before) + "|" + Bytes(behind);
      return Result<Edit::Written>({content, "record"});
    };
    return ss_->edit(change, {.offset = offset, .size = size, .write = write});
  }
  std::string edit(uint64_t offset, uint64_t size, const Bytes& content) {
    const auto done = ss_.await(editing(offset, size, content));
    if (done) text_.replace(offset, size, content);
    return StoreOnHost::told(done);
  }
  void store_in_chunks_of(size_t chunk_size, size_t size) {
    text_ = some_bytes(1, size);
    ChunkRefs chunks;
    for (size_t at = 0; at < size; at += chunk_size)
      chunks.push_back(ss_.await(ss_->stage(kFile, text_.substr(at, chunk_size))).value());
    ASSERT_TRUE(ss_.await(ss_->commit(ss_.change(1), chunks, /*append=*/false)));
    ss_->unpin(kFile, chunks);
  }
  uint32_t level() { return ss_.await(ss_->top_list(kFile, ss_->info(kFile, {})->version))->level; }

  SimWorld world_{3};
  StoreOnHost ss_{world_, "ss1"};
  Bytes text_, edges_;
};

TEST_F(EditsOfAStore, AnyRunIsReplacedAsInAStringThroughListsOfLists) {
  store_in_chunks_of(7, 100'000);
  ASSERT_EQ(level(), 2u);
  SimRandom random(5);
  for (uint64_t n = 0; n < 60; ++n) {
    const uint64_t size = n % 3 == 0 ? 0 : random.next() % (n % 5 == 0 ? 3000 : 30);
    const uint64_t last = text_.size() - size, offset = n % 7 == 0   ? 0
                                                        : n % 7 == 1 ? last
                                                                     : random.next() % last;
    const Bytes before = text_.substr(0, offset).substr(offset - std::min(offset, Edit::kEdge));
    const Bytes edges = before + "|" + text_.substr(offset + size, Edit::kEdge);
    ASSERT_EQ(edit(offset, size, some_bytes(n, random.next() % (n % 4 == 0 ? 100'000 : 50))),
              "3." + std::to_string(n + 2));
    ASSERT_EQ(edges_, edges) << n;
  }
  ASSERT_EQ(ss_.append(1, "The end."), "3.62");
  ASSERT_TRUE(ss_.rebuild());
  EXPECT_TRUE(ss_.get(1) == text_ + "The end.");
}

TEST_F(EditsOfAStore, OneNearTheLastWritesLittleHoweverLargeTheFileIs) {
  store_in_chunks_of(100'000, 20'000'000);
  ASSERT_EQ(edit(5'050'000, 100, "The first here."), "3.2");
  const Lsn log = ss_->durable_lsn();
  const uint64_t reads = ss_.disk().calls(DiskCall::kRead);
  for (uint64_t n = 0; n < 100; ++n)
    ASSERT_NE(edit(5'050'000 + 200 * n, 100, some_bytes(n, 110)), "CONFLICT");
  EXPECT_LT(number(ss_->durable_lsn()) - number(log), 100u * 20'000);
  EXPECT_LT(ss_.disk().calls(DiskCall::kRead) - reads, 100u * 4);
  EXPECT_TRUE(ss_.get(1) == text_);
}

TEST_F(EditsOfAStore, OfALongRunOnlyWhatDiffersIsWritten) {
  store_in_chunks_of(10'000, 3'000'000);
  ASSERT_GT(level(), 0u);
  for (const uint64_t at : {0, 9'999, 1'000'000, 1'234'567, 2'000'000}) {
    const Lsn log = ss_->durable_lsn();
    ASSERT_NE(edit(500'000, 2'000'000, text_.substr(500'000, 2'000'000).insert(at, "word ")), "CONFLICT");
    EXPECT_LT(number(ss_->durable_lsn()) - number(log), 50'000u) << at;
  }
  ASSERT_EQ(edit(0, text_.size(), Bytes(text_)), "3.7");
  ASSERT_EQ(edit(0, text_.size(), text_.substr(20'000)), "3.8");
  ASSERT_EQ(edit(0, text_.size(), text_.substr(0, 40'000)), "3.9");
  ASSERT_TRUE(ss_.rebuild());
  EXPECT_TRUE(ss_.get(1) == text_);
}

TEST_F(EditsOfAStore, OneThatIsNotOfTheNewestVersionChangesNothing) {
  store_in_chunks_of(50'000, 200'000);
  ASSERT_EQ(edit(10, 0, "word"), "3.2");
  EXPECT_EQ(StoreOnHost::told(ss_.await(editing(20, 0, "late", {Epoch{3}, 1}))), "CONFLICT");
  EXPECT_EQ(edit(text_.size(), 1, "beyond"), "CONFLICT");
  EXPECT_TRUE(ss_.get(1) == text_);
}

// It puts back the very bytes that an older version has.
TEST_F(EditsOfAStore, NoneBuildsOnAChunkThatHasRottedUnnoticed) {
  store_in_chunks_of(10'000, 200'000);
  const Bytes old = text_.substr(15'000, 100);
  ASSERT_EQ(edit(15'000, 100, "other"), "3.2");
  const std::string log = "/data/segments/0000000000000000.log";
  ASSERT_TRUE(ss_.disk().flip_bit(log, ss_.disk().peek(log)->find(old)));
  ASSERT_EQ(edit(15'000, 5, old), "3.3");
  ASSERT_TRUE(ss_.reopen());
  EXPECT_TRUE(ss_.get(1) == text_);
}

TEST_F(EditsOfAStore, NoneBuildsOnKnownDamageThatThePartnerCannotMend) {
  store_in_chunks_of(10'000, 200'000);
  const std::string log = "/data/segments/0000000000000000.log";
  ASSERT_TRUE(ss_.disk().flip_bit(log, ss_.disk().peek(log)->find(text_.substr(155'000, 100))));
  ASSERT_EQ(ss_.get(1), "CORRUPT");
  EXPECT_EQ(edit(10, 0, "word"), "CORRUPT");

  class Partner final : public AwayPartner {
   public:
    Task<Result<Bytes>> chunk(FileId, ChunkHash, Version) override { co_return bytes; }
    Bytes bytes;
  } partner;
  partner.bytes = text_.substr(150'000, 10'000);
  ss_->set_partner(&partner);
  world_.run_for(1min);
  EXPECT_EQ(edit(10, 0, "word"), "3.2");
  ASSERT_TRUE(ss_.reopen());
  EXPECT_TRUE(ss_.get(1) == text_);
}

TEST_F(EditsOfAStore, WhereverThePowerGoesTheFileIsAsBeforeOrAsAfter) {
  store_in_chunks_of(20'000, 3'000'000);
  ASSERT_EQ(level(), 1u);
  bool is_cut = true;
  for (uint64_t cut = 1; is_cut; ++cut) {
    const uint64_t offset = 40'000 * cut;
    const Bytes content = some_bytes(cut, 150'000), after = Bytes(text_).replace(offset, 100, content);
    ss_.disk().cut_power_at(cut);
    is_cut = edit(offset, 100, content) == "UNAVAILABLE";
    ASSERT_TRUE(is_cut || cut > 1);
    ss_.disk().cut_power_at(0);
    ss_.disk().lose_power();
    ASSERT_TRUE(ss_.reopen());
    const Bytes found = ss_.get(1);
    ASSERT_TRUE(found == after || (is_cut && found == text_)) << cut;
    text_ = found;
  }
}

}  // namespace
}  // namespace understudy::sim
