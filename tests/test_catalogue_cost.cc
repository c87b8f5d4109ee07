// What a command or question costs does not grow with what else the catalogue holds. Counted are SQLite's
// instructions.
#include <fmt/format.h>

#include "tests/sim/catalogue_test.h"
#include "tests/sim/statement_count.h"

namespace understudy {
namespace {

constexpr uint64_t kMany = 2000;

class CatalogueCost : public CatalogueTest {
 protected:
  CatalogueCost() { sim::instructions_run(); }  // Before the database is opened.

  template <class Work>
  uint64_t cost(Work work) {
    EXPECT_TRUE(catalogue_->commit());
    const uint64_t before = sim::instructions_run();
    work();
    return sim::instructions_run() - before;
  }
  static Command hints_of(uint64_t file, uint64_t epoch, uint64_t first, uint64_t last, bool sync) {
    Command all = hint_of(file, epoch, first, sync);
    for (uint64_t counter = first + 1; counter <= last; ++counter)
      *all.mutable_add_hints()->add_items() = hint_of(file, epoch, counter, sync).add_hints().items(0);
    return all;
  }
  // /f, of which ss1_backup lacks the versions 2 to kMany.
  uint64_t file_far_ahead(uint64_t epoch) {
    const uint64_t id = file_on_both(epoch);
    done(failed("ss1_backup"));
    auto announced = announce("ss1", epoch, 10, 10 * kMany);
    for (uint64_t counter = 2; counter <= kMany; ++counter)
      add_item(announced, id, counter, counter - 1, 10 * counter);
    done(announced);
    return id;
  }
  uint64_t hints() { return catalogue_->hint_totals(server("ss1_backup").id).hints; }
  // A file and a folder.
  void delete_two(uint64_t epoch, const std::string& owner, uint64_t n) {
    Command made = file(fmt::format("/{}{}", owner, n));
    made.mutable_create_file()->set_owner(owner);
    done(removed(done(made).object_id(), epoch, 2));
    made = folder(fmt::format("/{}{}.d", owner, n));
    made.mutable_create_folder()->set_owner(owner);
    done(made);
    Command removal = remove_folder(made.create_folder().path(), true);
    removal.mutable_remove_folder()->set_keep(true);
    done(removal);
    ++now_us_;
  }
};

TEST_F(CatalogueCost, AHintCostsTheSameBehindManyOfItsFile) {
  const uint64_t e = make_pair(), f = file_far_ahead(e);
  const uint64_t first = cost([&] { done(hints_of(f, e, 2, 101, false)); });
  done(hints_of(f, e, 102, kMany - 100, false));
  EXPECT_LT(cost([&] { done(hints_of(f, e, kMany - 99, kMany, false)); }), 2 * first);
  EXPECT_EQ(hints(), kMany - 1);
  // A sync write makes promises of them all, from the oldest on.
  EXPECT_LT(cost([&] { done(hints_of(f, e, 2, 101, true)); }), 5 * first);
  EXPECT_EQ(catalogue_->hint_totals(server("ss1_backup").id).sync_hints, 100u);
  EXPECT_LT(cost([&] { done(confirmed(f, e, 101, /*partial=*/true)); }), 2 * first);
  EXPECT_EQ(hints(), kMany - 101);
}

TEST_F(CatalogueCost, HintsOfOneFileExpireAsCheaplyAsTheyCame) {
  const uint64_t e = make_pair(), f = file_far_ahead(e);
  constexpr uint64_t kForEach = 500;
  done(hints_of(f, e, 2, 1000, true));
  done(hints_of(f, e, 1001, kMany, false));
  Command drop;
  drop.mutable_drop_hints()->set_target("ss1_backup");
  drop.mutable_drop_hints()->set_created_before_us(INT64_MAX);
  EXPECT_LT(cost([&] { EXPECT_EQ(done(drop).count(), kMany - 1000); }), kForEach * kMany);
  EXPECT_EQ(hints(), 999u);
}

TEST_F(CatalogueCost, PromisedHintsAreFoundAmongManyThatExpire) {
  const uint64_t e = make_pair(), f = file_far_ahead(e);
  const ServerId target = server("ss1_backup").id;
  const int64_t promised_us = ++now_us_;
  done(hints_of(f, e, 2, 2, true));
  ++now_us_;
  done(hints_of(f, e, 3, kMany, false));
  const uint64_t keeper = catalogue_->hint_keepers().at(0);
  const auto look = [&] {
    EXPECT_EQ(catalogue_->newest_promised(target, 10).size(), 1u);
    EXPECT_EQ(catalogue_->oldest_hint_us(target), promised_us);
    EXPECT_TRUE(catalogue_->keeps_hints_for(keeper, target, /*promised=*/true));
  };
  EXPECT_LT(cost(look), kMany / 4);
  done(confirmed(f, e, 2, /*partial=*/true));
  EXPECT_EQ(catalogue_->oldest_hint_us(target), promised_us + 1);
  EXPECT_LT(cost([&] { EXPECT_FALSE(catalogue_->keeps_hints_for(keeper, target, true)); }), kMany / 4);
}

TEST_F(CatalogueCost, AJobWhoseHintsWereDroppedIsLookedAtAgain) {
  const uint64_t e = make_pair(), f = file_far_ahead(e);
  const ServerId target = server("ss1_backup").id;
  done(hints_of(f, e, 2, kMany, false));
  catalogue_->hinted_ranges(target).note(0, catalogue_->last_job_sequence());
  Command drop;
  drop.mutable_drop_hints()->set_name_node(catalogue_->hint_keepers().at(0));
  ASSERT_EQ(done(drop).count(), kMany - 1);
  EXPECT_EQ(catalogue_->hinted_ranges(target).skip(0, 0), 0u);
}

TEST_F(CatalogueCost, AFullDiskDoesNotCountTheHintsAgain) {
  const uint64_t e = make_pair(), f = file_far_ahead(e);
  done(hints_of(f, e, 2, kMany - 1, false));
  const uint64_t instructions = cost([&] {
    done(hints_of(f, e, kMany, kMany, false));
    host_.disk.set_quota(1);
    EXPECT_FALSE(catalogue_->commit());
  });
  EXPECT_LT(instructions, kMany);
  EXPECT_EQ(hints(), kMany - 1);
  EXPECT_EQ(catalogue_->lag(server("ss1_backup").id).jobs, 1u);
}

TEST_F(CatalogueCost, WhatOthersHaveDeletedCostsAUserNothing) {
  const uint64_t e = make_pair();
  auto look = [&] {
    EXPECT_EQ(catalogue_->deleted(0, kNoFile, "bob", 10).size(), 2u);
    EXPECT_EQ(catalogue_->removed_folders(INT64_MAX, "bob", 10).size(), 1u);
    EXPECT_EQ(catalogue_->going_size("bob"), TreeSize());
  };
  delete_two(e, "bob", 0);
  const uint64_t alone = cost(look);
  for (uint64_t n = 0; n < kMany; ++n) delete_two(e, "ann", n);
  EXPECT_LT(cost(look), 2 * alone + 100);
  EXPECT_EQ(catalogue_->deleted(0, kNoFile, "", 3 * kMany).size(), 2 * kMany + 2);
}

TEST_F(CatalogueCost, ThePagesOfWhatWasDeletedAtOneTimeCostTheSame) {
  const uint64_t e = make_pair();
  for (uint64_t n = 0; n < kMany; ++n) {
    Command made = file(fmt::format("/{}", n));
    made.mutable_create_file()->set_owner("ann");
    done(removed(done(made).object_id(), e, 2));
  }
  const auto all = catalogue_->deleted(0, kNoFile, "", kMany);
  ASSERT_EQ(all.size(), kMany);
  for (const char* owner : {"", "ann"}) {
    const auto page_behind = [&](size_t n) {
      return cost([&] {
        EXPECT_EQ(catalogue_->deleted(all[n].deleted_us, all[n].id, owner, 10).at(9).id, all[n + 10].id);
      });
    };
    EXPECT_LT(page_behind(kMany - 20), 2 * page_behind(0)) << owner;
    EXPECT_LT(page_behind(0), 2 * page_behind(kMany - 20)) << owner;
  }
}

TEST_F(CatalogueCost, WhatIsGoingIsKnownByOwnerAfterAStartToo) {
  const uint64_t e = make_pair();
  for (uint64_t n = 0; n < 3; ++n) delete_two(e, n == 0 ? "bob" : "ann", n);
  Command forget;
  for (FileId id : catalogue_->removed_folders(INT64_MAX, "", 10))
    forget.mutable_forget_folders()->add_object_ids(number(id));
  done(forget);
  const TreeSize bobs = catalogue_->going_size("bob");
  EXPECT_GT(bobs.folders, 0u);
  content();  // Opens it anew.
  EXPECT_EQ(catalogue_->going_size("bob"), bobs);
  EXPECT_EQ(catalogue_->going_size("").folders, 3 * bobs.folders);
  Command purge;
  purge.mutable_purge_nodes()->add_object_ids(forget.forget_folders().object_ids(0));
  done(purge);
  EXPECT_EQ(catalogue_->going_size("bob"), TreeSize());
  EXPECT_EQ(catalogue_->going_size("ann").folders, 2 * bobs.folders);
}

TEST_F(CatalogueCost, FoldersAreWalkedAboutAsCheaplyAsFiles) {
  make_pair();
  done(folder("/a"));
  auto search = [&] { EXPECT_TRUE(catalogue_->search("nothing", "", 10).found.empty()); };
  for (uint64_t n = 0; n < kMany; ++n) done(file(fmt::format("/a/f{}", n)));
  auto view = [&] { EXPECT_TRUE(catalogue_->view("", 10, "nobody").found.empty()); };
  const uint64_t files = cost(view);
  EXPECT_LT(cost(search), files / 2);  // It reads whole rows only of what it finds.
  for (uint64_t n = 0; n < kMany; ++n) done(folder(fmt::format("/b/f{}", n), true));
  EXPECT_LT(cost(view), 4 * files);
  EXPECT_LT(cost(search), 2 * files);
  done(remove_folder("/b", true));
  EXPECT_LT(cost([&] { EXPECT_EQ(catalogue_->trash(kMany).nodes.size(), kMany); }), 3 * files);
}

}  // namespace
}  // namespace understudy
