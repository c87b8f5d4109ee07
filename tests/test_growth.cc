// Where the catalogue puts new files, and how a pair leaves it.
#include "common/wire/balance.pb.h"
#include "common/wire/moves.pb.h"
#include "nm/core/balance.h"
#include "tests/sim/catalogue_test.h"

namespace understudy {
namespace {

class GrowthTest : public CatalogueTest {
 protected:
  void SetUp() override {
    CatalogueTest::SetUp();
    make_pair();
    done(hello("ss2", kStoreC));
    done(hello("ss2_backup", std::string(32, 'd')));
  }
  Command place(const std::string& path, const std::string& pair) {
    Command c;
    c.mutable_set_place()->set_path(path);
    c.mutable_set_place()->set_pair(pair);
    return c;
  }
  Command retire(const std::string& pair, bool retiring = true) {
    Command c;
    c.mutable_set_retiring()->set_pair(pair);
    c.mutable_set_retiring()->set_retiring(retiring);
    return c;
  }
  Command drop(const std::string& pair) {
    Command c;
    c.mutable_drop_pair()->set_pair(pair);
    return c;
  }
  // The pairs of so many new files of a folder.
  std::set<std::string> pairs_of(const std::string& folder, int files, const std::string& chosen = "") {
    std::set<std::string> found;
    for (int i = 0; i < files; ++i) {
      auto made = file(folder + "/" + std::to_string(++files_));
      made.mutable_create_file()->set_pair(chosen);
      last_ = done(made);
      found.insert(last_.pair());
    }
    return found;
  }

  const std::set<std::string> both_ = {"ss1", "ss2"};
  CommandOutcome last_;
  int files_ = 0;
};

TEST_F(GrowthTest, AFileGoesWhereTheCommandSaysOrByTurn) {
  done(folder("/d"));
  EXPECT_EQ(pairs_of("/d", 10), both_);
  EXPECT_EQ(pairs_of("/d", 10, "ss2"), std::set<std::string>{"ss2"});
  EXPECT_EQ(pairs_of("/d", 10, "ss9"), both_);
  done(retire("ss1"));
  EXPECT_EQ(pairs_of("/d", 10), std::set<std::string>{"ss2"});
  done(retire("ss1", false));
  EXPECT_EQ(pairs_of("/d", 10), both_);
}

TEST_F(GrowthTest, AFoldersPlaceCountsForAllBelowIt) {
  done(folder("/films/old", true));
  done(folder("/other"));
  done(place("/films", "ss2"));
  EXPECT_EQ(pairs_of("/films/old", 10, "ss1"), std::set<std::string>{"ss2"});
  // Of a partition that stays when others move.
  EXPECT_TRUE(stays_in_place(partition_of(FileId{last_.object_id()})));
  EXPECT_EQ(pairs_of("/other", 10), both_);
  done(place("/films/old", "ss1"));
  content();
  EXPECT_EQ(pairs_of("/films/old", 4), std::set<std::string>{"ss1"});
  EXPECT_EQ(pairs_of("/films", 4), std::set<std::string>{"ss2"});

  refused(Code::kConflict, retire("ss2"));
  done(place("/films", ""));
  EXPECT_EQ(pairs_of("/films", 10), both_);
  done(retire("ss2"));
  refused(Code::kConflict, place("/films", "ss2"));
  refused(Code::kNotFound, place("/films", "ss9"));
  refused(Code::kNotFolder, place("/films/old/1", "ss1"));
  refused(Code::kNotFound, place("/none", "ss1"));
}

TEST_F(GrowthTest, APlaceCountsAtAPairThatWasNearlyEmptied) {
  auto* map = const_cast<PartitionMap*>(&catalogue_->places());
  const PairId ss1 = catalogue_->pair("ss1")->id, ss2 = catalogue_->pair("ss2")->id;
  for (uint32_t partition = 20; partition < kPartitions; ++partition) {
    for (const auto& one : map->after_move(partition, ss2, ss1, 7)) map->put(one);
  }
  done(folder("/films"));
  done(place("/films", "ss2"));
  EXPECT_EQ(pairs_of("/films", 10), std::set<std::string>{"ss2"});
}

TEST_F(GrowthTest, APairLeavesOnceItHasNothing) {
  refused(Code::kConflict, drop("ss2"));
  refused(Code::kNotFound, retire("ss9"));
  done(retire("ss2"));
  refused(Code::kConflict, retire("ss1"));
  refused(Code::kConflict, drop("ss2"));
  auto* store = const_cast<PartitionMap*>(&catalogue_->places());
  const PairId ss1 = catalogue_->pair("ss1")->id, ss2 = catalogue_->pair("ss2")->id;
  for (uint32_t partition = 0; partition < kPartitions; ++partition) {
    for (const auto& one : store->after_move(partition, ss2, ss1, 7)) store->put(one);
  }
  done(drop("ss2"));
  EXPECT_EQ(catalogue_->pair("ss2"), nullptr);
  EXPECT_EQ(catalogue_->server("ss2_backup"), nullptr);
  ASSERT_EQ(catalogue_->retired_pairs().size(), 1u);
  EXPECT_EQ(catalogue_->retired_pairs()[0].servers, "ss2,ss2_backup");
  done(folder("/for-everybody"));
  content();
  EXPECT_EQ(catalogue_->servers().size(), 2u);
  EXPECT_EQ(catalogue_->pairs().size(), 1u);
  // The old folders are nobody's; with new ones it is another pair.
  refused(Code::kConflict, hello("ss2", kStoreC, false, 100));
  done(hello("ss2", std::string(32, 'e')));
  EXPECT_NE(catalogue_->pair("ss2")->id, ss2);
  EXPECT_EQ(pairs_of("", 10), both_);
}

}  // namespace
}  // namespace understudy
