// Commands on a few names, of which many are links that lead anywhere, or nowhere.
#include <fmt/format.h>

#include <random>

#include "tests/sim/catalogue_test.h"

namespace understudy {
namespace {

class TangledNames : public CatalogueTest, public testing::WithParamInterface<int> {
 protected:
  size_t below(size_t limit) { return random_() % limit; }
  std::string some_path() {
    std::string path;
    for (size_t names = 1 + below(3); names > 0; --names) path += fmt::format("/{}", "abc"[below(3)]);
    return path;
  }
  std::string some_target() {
    const std::string path = some_path();
    return std::array{path, path.substr(1), ".." + path, std::string("..")}[below(4)];
  }
  Command some_command() {
    Command command;
    switch (below(10)) {
      case 0: return file(some_path());
      case 1:
      case 2: return link(some_path(), some_target());
      case 3: return move(some_path(), some_path());
      case 4:
        command = remove_folder(some_path(), true);
        command.mutable_remove_folder()->set_keep(below(2) == 0);
        return command;
      case 5: command.mutable_undelete_folder()->set_path(some_path()); return command;
      case 6: command.mutable_undelete_intent()->set_path(some_path()); return command;
      case 7: command.mutable_remove_link()->set_path(some_path()); return command;
      default:
        command = folder(some_path(), true);
        command.mutable_create_folder()->set_links_must_lead(below(2) == 0);
        return command;
    }
  }

  std::mt19937_64 random_{static_cast<uint64_t>(GetParam())};
};

TEST_P(TangledNames, NoCommandEndsTheNameNode) {
  const uint64_t epoch = make_pair();
  uint64_t lsn = 0;
  for (int step = 0; step < 1500; ++step) {
    const Command command = some_command();
    const CommandOutcome outcome = apply(command);
    if (command.has_create_file() && outcome.created()) {
      auto told = announce("ss1", epoch, lsn, lsn + 10);
      add_item(told, outcome.object_id(), 1, 0, lsn += 10);
      done(told);
      if (below(2) == 0 && apply(intent(command.create_file().path())).code() == 0)
        done(removed(outcome.object_id(), epoch, 2));
    }
    ASSERT_TRUE(catalogue_->commit() && !fatal_) << step << ": " << command.ShortDebugString();
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, TangledNames, testing::Range(0, 20));

using OlderLogs = CatalogueTest;

TEST_F(OlderLogs, WhatFollowsAFolderBelowADanglingLinkCountsAsItDid) {
  make_pair();
  const uint64_t dangling = done(link("/dangling", "nowhere")).object_id();
  done(folder("/dangling/x", true));
  const uint64_t made = done(file("/dangling/x/f")).object_id();
  content();
  EXPECT_EQ(catalogue_->path_of(FileId{made}), "/dangling/x/f");
  EXPECT_EQ(catalogue_->path_of(FileId{dangling}), fmt::format("/dangling (recovered {:016x})", dangling));
}

TEST_F(OlderLogs, ALongNameThatMakesWayCanStillBeReached) {
  const std::string path = "/" + std::string(255, 'n');
  const uint64_t dangling = done(link(path, "nowhere")).object_id();
  done(folder(path + "/x", true));
  EXPECT_TRUE(catalogue_->find(fmt::format("/(recovered {:016x})", dangling)));
}

}  // namespace
}  // namespace understudy
