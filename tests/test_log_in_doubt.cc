#include <gmock/gmock.h>

#include "common/wire/commands.pb.h"
#include "nm/core/log_in_doubt.h"

namespace understudy {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// A letter for each entry, from index 1 on: r a removal, c a new file, h a promised hint, a an announcement.
// At a dot ten seconds pass.
std::set<uint64_t> in_doubt(std::string_view letters, uint64_t applied = 0) {
  std::vector<raft::Entry> entries;
  int64_t now_us = 1;
  for (const char letter : letters) {
    if (letter == '.') {
      now_us += 10'000'000;
      continue;
    }
    wire::Command command;
    command.set_time_us(now_us);
    if (letter == 'r' || letter == 'c') command.set_user("alice");
    if (letter == 'r') command.mutable_remove_folder();
    if (letter == 'c') command.mutable_create_file();
    if (letter == 'h') command.mutable_add_hints()->set_sync(true);
    if (letter == 'a') command.mutable_announced();
    entries.push_back({.index = entries.size() + 1,
                       .term = 1,
                       .bytes = std::make_shared<const Bytes>(command.SerializeAsString())});
  }
  return entries_in_doubt(raft::Log({}, std::move(entries)), applied);
}

TEST(LogInDoubt, OnlyWhatUsersAskedForLastIsLeftOut) {
  EXPECT_THAT(in_doubt("rc.raca"), ElementsAre(3, 5));
  EXPECT_THAT(in_doubt("rc.a"), IsEmpty());
  EXPECT_THAT(in_doubt("rrr", /*applied=*/2), ElementsAre(3));
}

TEST(LogInDoubt, ANewFileStaysForItsHint) { EXPECT_THAT(in_doubt("chc"), ElementsAre(3)); }

TEST(LogInDoubt, NoNameIsMadeBehindAnEntryThatIsLeftOut) { EXPECT_THAT(in_doubt("crch"), ElementsAre(2, 3)); }

}  // namespace
}  // namespace understudy
