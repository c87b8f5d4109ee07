#include <gtest/gtest.h>

#include <map>

#include "nm/core/placement.h"

namespace understudy {
namespace {

constexpr uint64_t kGiB = 1 << 30;

class PlacementTest : public testing::Test {
 protected:
  // Four pairs, half full.
  PlacementTest() {
    for (uint64_t pair = 1; pair <= 4; ++pair) {
      rooms_.push_back({.pair = pair, .free_bytes = 500 * kGiB, .size_bytes = 1000 * kGiB});
    }
    placement_.know(rooms_);
  }
  PairRoom& room(uint64_t pair) { return rooms_[pair - 1]; }
  // How many of so many files each pair gets, of new folders or of that one.
  std::map<uint64_t, int> spread(int files = 10'000, const FolderContent& folder = {}) {
    std::map<uint64_t, int> found;
    for (int i = 0; i < files; ++i) ++found[placement_.choose(folder, ++turn_)];
    return found;
  }

  std::vector<PairRoom> rooms_;
  Placement placement_;
  uint64_t turn_ = 0;
};

TEST_F(PlacementTest, FoldersGoWhereTheRoomIs) {
  room(2).free_bytes = 250 * kGiB;
  placement_.know(rooms_);
  const auto found = spread();
  EXPECT_NEAR(found.at(1), 2857, 10);
  EXPECT_NEAR(found.at(2), 1429, 10);
  EXPECT_NEAR(found.at(3), 2857, 10);
}

TEST_F(PlacementTest, FilesOfAFolderStayTogetherUntilItIsHuge) {
  FolderContent folder{.files = 999, .bytes = kGiB, .pair = 3};
  EXPECT_EQ(spread(100, folder), (std::map<uint64_t, int>{{3, 100}}));
  folder.files = 1000;
  for (const auto& [pair, files] : spread(1000, folder)) EXPECT_NEAR(files, 250, 5) << pair;
  folder = {.files = 3, .bytes = 10 * kGiB, .pair = 3};
  for (const auto& [pair, files] : spread(1000, folder)) EXPECT_NEAR(files, 250, 5) << pair;
}

TEST_F(PlacementTest, AFullFailedOrRetiringPairGetsNone) {
  room(1).free_bytes = kGiB;
  room(2).serving = false;
  room(3).retiring = true;
  placement_.know(rooms_);
  EXPECT_EQ(spread(), (std::map<uint64_t, int>{{4, 10'000}}));
  for (uint64_t pair = 1; pair <= 4; ++pair) {
    EXPECT_EQ(placement_.choose({.files = 5, .pair = pair}, 1), 4u);
  }
  // Of two that are nearly full one has more room; one that has failed comes back; a retiring one is the last
  // resort.
  room(4).free_bytes = 3 * kGiB;
  placement_.know(rooms_);
  EXPECT_NEAR(spread().at(4), 7500, 10);
  EXPECT_EQ(spread().size(), 2u);
  room(1).serving = room(4).serving = false;
  placement_.know(rooms_);
  EXPECT_FALSE(spread().contains(3));
  for (PairRoom& one : rooms_) one.retiring = true;
  placement_.know(rooms_);
  EXPECT_EQ(spread().size(), 4u);
}

TEST_F(PlacementTest, APairWithAHalfAwayGetsFilesOnlyIfNoWholeOneHasRoom) {
  room(1).half_away = true;
  placement_.know(rooms_);
  EXPECT_FALSE(spread(100, {.files = 5, .pair = 1}).contains(1));
  for (const uint64_t pair : {2, 3, 4}) room(pair).free_bytes = kGiB;
  placement_.know(rooms_);
  EXPECT_EQ(spread(100).at(1), 100);
}

TEST_F(PlacementTest, AFolderLeavesAPairThatIsFullerThanTheOthers) {
  const FolderContent folder{.files = 5, .pair = 1};
  room(1).free_bytes = 260 * kGiB;
  placement_.know(rooms_);
  EXPECT_EQ(placement_.choose(folder, 1), 1u);
  room(1).free_bytes = 180 * kGiB;
  placement_.know(rooms_);
  EXPECT_NE(placement_.choose(folder, 1), 1u);
}

TEST_F(PlacementTest, WithoutHeartbeatsAllAreAlike) {
  EXPECT_EQ(Placement().choose({}, 1), 0u);
  Placement fresh;
  fresh.know({{.pair = 3}});
  EXPECT_EQ(fresh.choose({}, 1), 3u);
  for (PairRoom& one : rooms_) one.free_bytes = one.size_bytes = 0;
  placement_.know(rooms_);
  for (const auto& [pair, folders] : spread()) EXPECT_NEAR(folders, 2500, 10) << pair;
}

}  // namespace
}  // namespace understudy
