// A file of more chunks than a server goes through in one turn. Only a disk image is that long and still
// small.
#include "common/base/zeros.h"
#include "common/env/aside.h"
#include "common/wire/trees.pb.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

constexpr uint64_t kHole = uint64_t{3 * kChunksInTurn} * kChunkSizeMax;

// A hole between two words.
class Image final : public client::Source {
 public:
  static constexpr uint64_t kSize = kHole + 9;
  Task<Result<Bytes>> read(uint64_t offset, uint32_t size) override {
    Bytes bytes(std::min<uint64_t>(size, kSize - offset), '\0');
    for (const auto& [at, word] : {std::pair<uint64_t, Bytes>{0, "begin"}, {kSize - 4, "end."}}) {
      for (uint64_t i = 0; i < word.size(); ++i) {
        if (at + i >= offset && at + i < offset + bytes.size()) bytes[at + i - offset] = word[i];
      }
    }
    co_return bytes;
  }
  uint64_t hole_at(uint64_t offset) const override {
    return offset >= 5 && offset < kSize - 4 ? kSize - 4 - offset : 0;
  }
};

class ManyChunks : public OnePair {
 protected:
  void SetUp() override {
    start({"--segment-size", "131072", "--compress", "off"});
    SimClient& alice = cluster_.client("alice");
    Image image;
    const auto done = alice.await(alice.session().upload("/image", &image, {}), 60s);
    ASSERT_TRUE(done && *done);
  }
  uint64_t stored() { return cluster_.status()->pairs(0).members(0).space().live(); }
};

TEST_F(ManyChunks, ItGoesUpInRunsAndBothHalvesHaveIt) {
  EXPECT_LT(answers_[wire::STAGE_KNOWN], 2 * kHole / kChunkSizeMax / kZeroChunksInRun);
  perform("WAIT");
  world_.kill(*world_.find_process("ss1"));
  EXPECT_TRUE(perform("READ /image --range -5").starts_with(Bytes("begin\0", 6)));
  EXPECT_TRUE(perform("READ /image --range " + std::to_string(Image::kSize - 5) + "-")
                  .starts_with(Bytes("\0end.", 5)));
}

TEST_F(ManyChunks, NoneOfThemStaysPinned) {
  world_.run_for(5s);
  const uint64_t before = stored();
  perform("DELETE /image");
  perform("PURGE");
  world_.run_for(1min);
  EXPECT_GT(before, kChunkSizeMax);
  EXPECT_LT(stored(), kChunkSizeMax / 2);
}

}  // namespace
}  // namespace understudy::sim
