// Moves of partitions in the catalogue: the map, what a switch changes, and when it is refused.
#include "common/wire/moves.pb.h"
#include "nm/catalogue/partition_map.h"
#include "tests/sim/catalogue_test.h"

namespace understudy {
namespace {

constexpr PairId kA{1}, kB{2}, kC{3};

TEST(PartitionMap, AMoveTakesAllThatThePairHas) {
  PartitionMap map;
  auto move = [&](PairId from, PairId to, uint64_t version) {
    for (const auto& place : map.after_move(7, from, to, version)) map.put(place);
  };
  EXPECT_EQ(map.at(kA, 7), kA);
  EXPECT_TRUE(map.holds(kA, 7));
  move(kA, kB, 10);
  EXPECT_EQ(map.at(kA, 7), kB);
  EXPECT_EQ(map.at(kA, 8), kA);
  EXPECT_FALSE(map.holds(kA, 7));
  EXPECT_EQ(map.count_at(kA), kPartitions - 1);
  EXPECT_EQ(map.home_at(kB, 7), kB);
  move(kB, kC, 20);
  EXPECT_EQ(map.at(kA, 7), kC);
  EXPECT_EQ(map.at(kB, 7), kC);
  EXPECT_EQ(map.place(kB, 7).left, 20u);
  move(kC, kA, 30);
  for (PairId home : {kA, kB, kC}) EXPECT_EQ(map.at(home, 7), kA);
  EXPECT_EQ(map.home_at(kA, 7), kA);
  EXPECT_EQ(map.place(kA, 7).left, 10u);
  EXPECT_EQ(map.places_of(kC).size(), 1u);
}

class MovesTest : public CatalogueTest {
 protected:
  void SetUp() override {
    CatalogueTest::SetUp();
    first_ = make_pair();
    done(hello("ss2", kStoreC));
    done(hello("ss2_backup", std::string(32, 'd')));
    done(in_sync("ss2_backup"));
    auto begin = epoch("ss2");
    begin.mutable_begin_epoch()->set_pair("ss2");
    second_ = done(begin).epoch();
    for (int i = 0; !id_; ++i) {
      name_ = "/f" + std::to_string(i);
      auto made = done(file(name_));
      if (made.pair() == "ss1") id_ = made.object_id();
    }
    auto told = announce("ss1", first_, 0, 10);
    add_item(told, id_, 1, 0, 10);
    done(told);
  }
  Command plan(uint32_t partition, const std::string& from, const std::string& to) {
    Command c;
    auto* move = c.mutable_plan_moves()->add_moves();
    move->set_partition(partition);
    move->set_from(from);
    move->set_to(to);
    return c;
  }
  Command step(wire::MoveStep::Step step) {
    Command c;
    c.mutable_move_step()->set_move(catalogue_->moves().begin()->first);
    c.mutable_move_step()->set_step(step);
    c.mutable_move_step()->set_from_epoch(number(catalogue_->pair("ss1")->epoch));
    c.mutable_move_step()->set_to_epoch(number(catalogue_->pair("ss2")->epoch));
    c.mutable_move_step()->set_held_index(catalogue_->applied_index());
    return c;
  }
  uint32_t partition() const { return partition_of(FileId{id_}); }
  std::string where() { return catalogue_->pair(catalogue_->find(name_)->pair)->name; }

  uint64_t first_ = 0, second_ = 0, id_ = 0;
  std::string name_;
};

TEST_F(MovesTest, ASwitchTakesAllFilesOfThePartition) {
  done(plan(partition(), "ss1", "ss2"));
  EXPECT_EQ(done(plan(partition(), "ss1", "ss2")).count(), 0u);
  EXPECT_EQ(done(step(wire::MoveStep::BEGIN)).count(), 1u);
  EXPECT_EQ(where(), "ss1");
  auto told = announce("ss1", first_, 10, 20);
  add_item(told, id_, 2, 1, 20);
  done(told);
  EXPECT_EQ(catalogue_->moves().begin()->second.bytes, 20u);
  const auto before = catalogue_->pair("ss1")->files;
  const uint64_t version = done(step(wire::MoveStep::SWITCH)).raft_index();
  EXPECT_EQ(where(), "ss2");
  EXPECT_EQ(catalogue_->map_version(), version);
  EXPECT_EQ(catalogue_->pair("ss1")->files, before - 1);
  EXPECT_EQ(catalogue_->pair("ss2")->bytes, 20u);
  EXPECT_TRUE(jobs("ss1_backup").empty());
  // What the earlier pair says of it counts no more; what the new one says does.
  told = announce("ss1", first_, 20, 30);
  add_item(told, id_, 3, 2, 30);
  done(told);
  EXPECT_EQ(catalogue_->find(name_)->announced.counter, 2u);
  told = announce("ss2", second_, 0, 10);
  add_item(told, id_, 1, 0, 10);
  done(told);
  EXPECT_EQ(catalogue_->find(name_)->announced.epoch, Epoch{second_});
  // Also in a catalogue that is opened again.
  const auto text = content();
  EXPECT_EQ(where(), "ss2");
  EXPECT_EQ(content(), text);
  refused(Code::kConflict, step(wire::MoveStep::CANCEL));
  done(step(wire::MoveStep::LET_GO));
  EXPECT_EQ(catalogue_->places().place(catalogue_->pair("ss1")->id, partition()).let_go, version);
  done(step(wire::MoveStep::END));
  EXPECT_TRUE(catalogue_->moves().empty());
  // New files of the first pair have ids of partitions that it still has.
  for (int i = 0; i < 3000; ++i) {
    auto made = done(file("/new" + std::to_string(i)));
    if (made.pair() == "ss1") EXPECT_NE(partition_of(FileId{made.object_id()}), partition());
  }
}

TEST_F(MovesTest, ASwitchIsRefusedWhenSomethingHasChanged) {
  done(plan(partition(), "ss1", "ss2"));
  done(step(wire::MoveStep::BEGIN));
  auto old = step(wire::MoveStep::SWITCH);
  // A half of the source registers: it lets go on what it held up.
  done(hello("ss1", kStoreA, false, 100));
  refused(Code::kConflict, old);
  done(failed("ss1_backup"));
  refused(Code::kUnavailable, step(wire::MoveStep::SWITCH));
  done(hello("ss1_backup", kStoreB, false, 100));
  done(in_sync("ss1_backup"));
  old = step(wire::MoveStep::SWITCH);
  done(epoch("ss1_backup"));
  refused(Code::kConflict, old);
  // The source's epoch is the greater one now.
  refused(Code::kConflict, step(wire::MoveStep::SWITCH));
  // And where the target's is greater again, what was seen under the ones before counts no more.
  auto begin = epoch("ss2");
  begin.mutable_begin_epoch()->set_pair("ss2");
  done(begin);
  refused(Code::kConflict, old);
  EXPECT_EQ(where(), "ss1");
  done(step(wire::MoveStep::CANCEL));
  done(step(wire::MoveStep::END));
  EXPECT_TRUE(catalogue_->moves().empty());
  EXPECT_EQ(catalogue_->map_version(), 0u);
}

// It may have another disk by now, and what arrives is not among what it is filled with.
TEST_F(MovesTest, ASwitchIsRefusedWhenAHalfOfTheTargetHasComeBack) {
  done(plan(partition(), "ss1", "ss2"));
  done(step(wire::MoveStep::BEGIN));
  auto old = step(wire::MoveStep::SWITCH);
  done(failed("ss2_backup"));
  done(hello("ss2_backup", std::string(32, 'd'), false, 100));
  done(in_sync("ss2_backup"));
  refused(Code::kConflict, old);
  done(step(wire::MoveStep::SWITCH));
}

TEST_F(MovesTest, LetsGoOnceTwoMachinesHaveIt) {
  done(plan(partition(), "ss1", "ss2"));
  done(step(wire::MoveStep::BEGIN));
  done(step(wire::MoveStep::SWITCH));
  done(failed("ss2_backup"));
  refused(Code::kUnavailable, step(wire::MoveStep::LET_GO));
  done(hello("ss2_backup", std::string(32, 'd'), false, 100));
  refused(Code::kUnavailable, step(wire::MoveStep::LET_GO));
  done(in_sync("ss2_backup"));
  done(step(wire::MoveStep::LET_GO));
}

TEST_F(MovesTest, APairThatRetiresNeedsNoHalfWhoseDiskWasGivenUp) {
  done(plan(partition(), "ss1", "ss2"));
  auto with = [&](wire::MoveStep::Step which, bool without_given_up) {
    auto command = step(which);
    command.mutable_move_step()->set_without_given_up(without_given_up);
    return command;
  };
  done(failed("ss1_backup"));
  refused(Code::kUnavailable, with(wire::MoveStep::BEGIN, true));
  Command replace;
  replace.mutable_replace_server()->set_server("ss1_backup");
  done(replace);
  refused(Code::kUnavailable, with(wire::MoveStep::BEGIN, true));  // It does not retire.
  Command retire;
  retire.mutable_set_retiring()->set_pair("ss1");
  retire.mutable_set_retiring()->set_retiring(true);
  done(retire);
  refused(Code::kUnavailable, with(wire::MoveStep::BEGIN, false));  // As programs of before said it.
  done(with(wire::MoveStep::BEGIN, true));
  refused(Code::kUnavailable, with(wire::MoveStep::SWITCH, false));
  // A new disk is on its way.
  auto old = with(wire::MoveStep::SWITCH, true);
  done(hello("ss1_backup", std::string(32, 'e')));
  refused(Code::kConflict, old);
  refused(Code::kUnavailable, with(wire::MoveStep::SWITCH, true));
  done(failed("ss1_backup"));
  done(replace);
  done(with(wire::MoveStep::SWITCH, true));
  EXPECT_EQ(where(), "ss2");
  done(step(wire::MoveStep::LET_GO));
}

TEST_F(MovesTest, OneAtATimeForEachPlace) {
  done(plan(partition(), "ss1", "ss2"));
  done(step(wire::MoveStep::BEGIN));
  done(plan(partition(), "ss2", "ss1"));
  Command second = step(wire::MoveStep::BEGIN);
  second.mutable_move_step()->set_move(catalogue_->moves().rbegin()->first);
  refused(Code::kConflict, second);
  // Whom a file is copied to hears of its names.
  done(move(name_, "/renamed"));
  EXPECT_EQ(jobs("ss2").size(), 1u);
  EXPECT_EQ(jobs("ss2_backup").size(), 1u);
}

}  // namespace
}  // namespace understudy
