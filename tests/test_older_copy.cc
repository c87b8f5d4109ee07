// By what an older copy of the catalogue is told from the newest, and that no id is given twice from two
// copies.
#include "common/wire/understudy.pb.h"
#include "tests/sim/catalogue_test.h"

namespace understudy {
namespace {

class OlderCopyTest : public CatalogueTest {
 protected:
  void begin(uint64_t start) {
    Command command;
    command.mutable_note_start()->set_start(start);
    done(command);
  }
  uint64_t make(const std::string& path) { return done(folder(path)).object_id(); }
  // As the catalogue is now, at another place.
  void copy_to(const std::string& folder) {
    ASSERT_TRUE(catalogue_->commit());
    ASSERT_TRUE(host_.disk.copy("/nm", folder));
  }
  wire::RegisterRequest server(uint64_t epoch_seen) {
    wire::RegisterRequest request;
    request.set_server("ss1");
    request.set_cluster_id(catalogue_->cluster_id());
    request.set_epoch_seen(epoch_seen);
    return request;
  }
  static wire::LogMark mark(uint64_t start, uint64_t index) {
    wire::LogMark mark;
    mark.set_start(start);
    mark.set_index(index);
    return mark;
  }
};

TEST_F(OlderCopyTest, NoIdIsGivenTwiceFromTwoCopies) {
  begin(11);
  make("/a");
  copy_to("/copy");
  const std::vector<Bytes> log = log_;
  begin(12);
  const uint64_t id = make("/b");
  now_us_ += 1'000'000;
  open("/copy/catalogue.db");
  log_ = log;
  begin(13);
  EXPECT_TRUE(catalogue_->never_gave(FileId{id}));
  EXPECT_NE(make("/c") & kObjectCountMask, id & kObjectCountMask);
  EXPECT_FALSE(catalogue_->never_gave(FileId{make("/d")}));
  // And with a clock that stands still, or went back.
  open("/nm/catalogue.db");
  log_ = log;
  log_.push_back({});
  log_.push_back({});
  now_us_ = 1;
  begin(14);
  EXPECT_NE(make("/e") & kObjectCountMask, id & kObjectCountMask);
}

TEST_F(OlderCopyTest, AMarkThatDoesNotStandInTheLogTells) {
  begin(11);
  make("/a");
  const uint64_t end = catalogue_->applied_index();
  begin(12);
  make("/b");
  const uint64_t now = catalogue_->applied_index();
  EXPECT_FALSE(catalogue_->is_behind(server(0), mark(0, 0), false)) << "one that remembers nothing";
  EXPECT_FALSE(catalogue_->is_behind(server(0), mark(11, end), false));
  EXPECT_FALSE(catalogue_->is_behind(server(0), mark(12, now), false));
  EXPECT_TRUE(catalogue_->is_behind(server(0), mark(12, now + 1), false));
  EXPECT_TRUE(catalogue_->is_behind(server(0), mark(11, end + 1), false))
      << "the earlier start went on, and not here";
  EXPECT_TRUE(catalogue_->is_behind(server(0), mark(13, 2), false)) << "a start that this log does not know";
  EXPECT_TRUE(catalogue_->is_behind(server(now + 1), mark(12, now), false))
      << "an epoch that is still to come";
}

}  // namespace
}  // namespace understudy
