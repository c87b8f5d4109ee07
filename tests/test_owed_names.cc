// A server with an empty folder gets the jobs for folders and links in parts (nm/catalogue/owed_names.cc).
#include <set>

#include "tests/sim/catalogue_test.h"

namespace understudy {
namespace {

constexpr uint32_t kAtOnce = 8;

class OwedNamesTest : public CatalogueTest {
 protected:
  void make_names(int count) {
    done(hello("ss1", kStoreA));
    for (int i = 0; i < count; ++i) {
      const std::string path = "/" + std::to_string(i);
      names_.insert(done(i % 10 == 9 ? link(path, "0") : folder(path)).object_id());
    }
  }
  void comes(const std::string& store, uint32_t at_once = kAtOnce) {
    Command command = hello("ss1_backup", store);
    command.mutable_register_server()->set_names_at_once(at_once);
    done(command);
    queued_by_then_ = catalogue_->last_job_sequence();
  }
  // As a worker does it. False: nothing is left of what was queued when the server came.
  bool carry(uint32_t count) {
    const auto page = catalogue_->jobs(server("ss1_backup").id, 0, count);
    if (page.empty() || page[0].sequence > queued_by_then_) return false;
    Command command;
    command.mutable_jobs_done()->set_target("ss1_backup");
    for (const Job& job : page) {
      if (job.sequence > queued_by_then_) break;
      auto* item = command.mutable_jobs_done()->add_items();
      item->set_object_id(number(job.object));
      item->set_meta_version(job.meta_version);
      carried_.insert(number(job.object));
    }
    done(command);
    return true;
  }

  std::set<uint64_t> names_, carried_;
  uint64_t queued_by_then_ = 0;
};

TEST_F(OwedNamesTest, AllComeInPartsBeforeWhatIsQueuedLater) {
  make_names(100);
  comes(kStoreB);
  const ServerId target = server("ss1_backup").id;
  EXPECT_GE(catalogue_->lag(target).jobs, 90u);  // Links are not counted.
  EXPECT_EQ(catalogue_->names_settled(), 0u);
  EXPECT_TRUE(catalogue_->jobs_left(target, {kNoLsn}, catalogue_->find("/50")->id).cut_short);
  done(folder("/later"));
  done(move("/50", "/moved"));
  do {
    EXPECT_LE(jobs("ss1_backup").size(), 2 * kAtOnce);
  } while (carry(3));
  EXPECT_EQ(carried_, names_);
  EXPECT_EQ(catalogue_->lag(target).jobs, 1u);
  EXPECT_FALSE(catalogue_->jobs_left(target, {kNoLsn}, kRootFolder).cut_short);
}

TEST_F(OwedNamesTest, NoneIsLostByARestartOrByAWholePartAtOnce) {
  make_names(8 * kAtOnce);
  comes(kStoreB);
  while (carry(100)) content();
  EXPECT_EQ(carried_, names_);
}

// The database is durable up to any of the commands, and perhaps has the next one. The log has the rest.
TEST_F(OwedNamesTest, APowerCutAnywhereAmidThePartsChangesNoJob) {
  make_names(50);
  const size_t first = log_.size();
  comes(kStoreB);
  for (int i = 0; i < 10; ++i) carry(3);
  const std::string before = content();
  for (size_t durable = first; durable < log_.size(); ++durable) {
    open("/nm/cut" + std::to_string(durable) + ".db");
    for (size_t i = 0; i < durable; ++i) apply_at(i + 2, log_[i]);
    ASSERT_TRUE(world_.await(*process_, catalogue_->make_durable()));
    apply_at(durable + 2, log_[durable]);
    ASSERT_TRUE(catalogue_->commit());
    cut_power();
    for (size_t i = 0; i < log_.size(); ++i) apply_at(i + 2, log_[i]);
    EXPECT_EQ(content(), before) << durable;
  }
  while (carry(3)) continue;
  EXPECT_EQ(carried_, names_);
}

TEST_F(OwedNamesTest, AnotherEmptyFolderGetsAllAgain) {
  make_names(50);
  comes(kStoreB);
  for (int i = 0; i < 5; ++i) carry(3);
  comes(kStoreC);
  carried_.clear();
  while (carry(3)) continue;
  EXPECT_EQ(carried_, names_);
}

TEST_F(OwedNamesTest, ACommandOfAnOlderProgramQueuesAllAtOnce) {
  make_names(50);
  comes(kStoreB, 0);
  EXPECT_EQ(jobs("ss1_backup").size(), 50u);
}

}  // namespace
}  // namespace understudy
