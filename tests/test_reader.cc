// What a store asks its disk for ahead of a reader.
#include "tests/store_fixture.h"

namespace understudy {
namespace {

TEST(Reader, AsksForAMediumFileInOnePieceIfAllOfItIsWantedAndNew) {
  sim::SimWorld world(1);
  StoreOnHost ss(world, "ss1");
  ASSERT_TRUE(ss.open());
  const Bytes content = some_bytes(1, 900'000);
  ss.upload(2, some_bytes(2, 5 << 20));
  ss.upload(1, content, /*append=*/false, /*by_content=*/true);
  const Bytes segment = ss.disk().peek("/data/segments/0000000000000000.log").value();
  const auto& asked = ss.disk().asked_ahead;
  EXPECT_EQ(ss.range(1, 0, 4096).size(), 4096u);
  EXPECT_EQ(ss.get(2).size(), 5u << 20);
  EXPECT_FALSE(asked);

  EXPECT_EQ(ss.get(1), content);
  ASSERT_TRUE(asked);
  EXPECT_LT(asked->second, 920'000u);
  const Bytes piece = segment.substr(asked->first, asked->second);
  EXPECT_TRUE(piece.contains(content.substr(0, 32)) && piece.contains(content.substr(content.size() - 32)));

  ss.disk().asked_ahead.reset();
  ss.append(1, "more");
  EXPECT_EQ(ss.get(1), content + "more");
  EXPECT_FALSE(asked);
}

}  // namespace
}  // namespace understudy
