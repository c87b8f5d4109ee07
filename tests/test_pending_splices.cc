// Where a sentence stands behind commits that are not durable yet.
#include <gtest/gtest.h>

#include "ss/core/pending_splices.h"

namespace understudy {
namespace {

using Ticket = PendingSplices::Ticket;

constexpr FileId kFile{7};

class PendingSplicesTest : public testing::Test {
 protected:
  static Version version(uint64_t n) { return {Epoch{3}, n}; }
  // Puts a sentence of so many bytes in front of the file.
  Ticket append(uint64_t writer, uint64_t n, uint64_t size) {
    return pending_.appended(kFile, WriteId{writer}, version(n),
                             {.inserted_size = size, .sentence_shift = 1});
  }
  // Of sentence 5, whose lock stands at byte 1000: "number@offset".
  std::string place(uint64_t newest, uint64_t writer = 99, FileId file = kFile) {
    const auto place = pending_.place_in(file, version(newest), WriteId{writer}, {5, {1000, 20}});
    return place ? std::to_string(place->ordinal) + "@" + std::to_string(place->span.offset) : "none";
  }
  std::string durable(Ticket ticket) {
    std::string writers;
    for (const auto& commit : pending_.durable(kFile, ticket))
      writers += std::to_string(static_cast<uint64_t>(commit.writer));
    return writers;
  }

  PendingSplices pending_;
};

TEST_F(PendingSplicesTest, APlaceFollowsAllThatAreAppendedToItsFile) {
  append(1, 2, 10);
  append(2, 3, 200);
  EXPECT_EQ(place(3), "7@1210");
  EXPECT_EQ(place(3, 99, FileId{8}), "5@1000");
  EXPECT_EQ(place(3, /*writer=*/2), "none");
}

TEST_F(PendingSplicesTest, EachIsGivenOnceAndInOrderWhoeverHearsFirst) {
  const Ticket first = append(1, 2, 10), second = append(2, 3, 10), third = append(3, 4, 10);
  EXPECT_EQ(durable(second), "12");
  EXPECT_EQ(durable(first), "");
  EXPECT_EQ(place(4), "6@1010");
  EXPECT_EQ(durable(third), "3");
  EXPECT_TRUE(pending_.empty());
}

TEST_F(PendingSplicesTest, OneThatWasRefusedMovesNothingEvenBeforeItsWriterHears) {
  const Ticket first = append(1, 2, 10), refused = append(2, 3, 200);
  EXPECT_EQ(place(2), "6@1010");
  const Ticket again = append(2, 3, 3000);
  pending_.refused(kFile, refused);
  EXPECT_EQ(place(3), "7@4010");
  pending_.refused(kFile, first);
  pending_.refused(kFile, again);
  EXPECT_TRUE(pending_.empty());
}

}  // namespace
}  // namespace understudy
