// What INFO and EXPLAIN say of the copies of a file.
#include <gtest/gtest.h>

#include "client/commands/copies.h"
#include "common/wire/convert.h"

namespace understudy::client {
namespace {

// The acting primary has version 1.2, and the name node has no job for the other half.
class Copies : public testing::Test {
 protected:
  Copies() { acting_->set_acting_primary(true); }

  wire::CopyStatus* add(const std::string& server) {
    wire::CopyStatus* copy = reply_.add_copies();
    copy->set_server(server);
    copy->set_reachable(true);
    copy->set_in_sync(true);
    copy->set_has_file(true);
    copy->set_size_bytes(3);
    *copy->mutable_head() = to_wire(Version{Epoch{1}, 2});
    return copy;
  }
  bool is_behind(size_t copy) const { return copy_objects(reply_)[copy].str().contains("\"behind\":true"); }
  std::string other_line() const { return copy_lines(reply_)[1]; }

  wire::ExplainReply reply_;
  wire::CopyStatus* acting_ = add("a");
  wire::CopyStatus* other_ = add("b");
};

TEST_F(Copies, OneWithTheNewestVersionIsNotBehind) {
  EXPECT_FALSE(is_behind(0));
  EXPECT_FALSE(is_behind(1));
  EXPECT_EQ(other_line(), "b: version 1.2, 3 bytes, nothing behind");
}

TEST_F(Copies, OneWithAnOlderVersionIsBehindBeforeItHasAJob) {
  *other_->mutable_head() = to_wire(Version{Epoch{1}, 1});
  EXPECT_FALSE(is_behind(0));
  EXPECT_TRUE(is_behind(1));
  EXPECT_EQ(other_line(), "b: version 1.1, 3 bytes, behind");
}

TEST_F(Copies, SoIsOneThatHasNothingOfANewFile) {
  other_->set_has_file(false);
  other_->clear_head();
  EXPECT_TRUE(is_behind(1));
  EXPECT_EQ(other_line(), "b: nothing of it yet, behind");
}

TEST_F(Copies, OfOneThatDoesNotAnswerOnlyAJobTells) {
  other_->set_reachable(false);
  other_->clear_head();
  EXPECT_FALSE(is_behind(1));
  other_->set_jobs(1);
  EXPECT_TRUE(is_behind(1));
}

}  // namespace
}  // namespace understudy::client
