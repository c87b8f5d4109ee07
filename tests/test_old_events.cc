// Which events the catalogue keeps.
#include "tests/sim/catalogue_test.h"

namespace understudy {
namespace {

constexpr int64_t kDayUs = int64_t{24} * 3600 * 1'000'000;

class OldEvents : public CatalogueTest {
 protected:
  void tell(const std::string& kind, int count, uint64_t file = 0) {
    Command command;
    command.mutable_add_events();
    for (int i = 0; i < count; ++i) {
      wire::Event* event = command.add_events();
      event->set_kind(kind);
      event->set_file_id(file);
    }
    done(command);
  }
  // Once enough has been applied for all to go that may.
  uint64_t kept() {
    for (int i = 0; i < 2048; ++i) tell("", 0);
    return catalogue_->last_event() + 1 - catalogue_->events(0, 1).at(0).id;
  }
};

TEST_F(OldEvents, OfOrdinaryOnesTheNewestStay) {
  tell("compacted", 40'000);
  EXPECT_EQ(kept(), 10'000u);
}

TEST_F(OldEvents, EachLostOrDivergedVersionStaysNamedForThreeMonths) {
  for (const char* kind : {"lost", "lost-disk", "divergent"}) {
    tell("compacted", 100);
    tell(kind, 12'000);
    tell("in-sync", 1);
    now_us_ += 89 * kDayUs;
    EXPECT_EQ(kept(), 12'001u) << kind;
    now_us_ += 2 * kDayUs;
    EXPECT_EQ(kept(), 10'000u) << kind;
  }
}

TEST_F(OldEvents, AFileThatCountsAsLostStaysNamedUntilItIsWritten) {
  const uint64_t epoch = make_pair();
  const uint64_t id = file_on_both(epoch);
  Command lost = confirmed(id, epoch, 1);
  lost.mutable_jobs_done()->mutable_items(0)->set_lost(true);
  done(lost);
  tell("lost", 1, id);
  tell("compacted", 11'000);
  now_us_ += 365 * kDayUs;
  EXPECT_EQ(kept(), 11'001u);
  Command written = announce("ss1", epoch, 10, 20);
  add_item(written, id, 2, 1, 20);
  done(written);
  EXPECT_EQ(kept(), 10'000u);
}

}  // namespace
}  // namespace understudy
