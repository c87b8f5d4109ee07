// Names that take much room, as links and long access lists do, and paths that are longer than can be typed.
#include <gmock/gmock.h>

#include "common/base/path.h"
#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class LongNames : public OnePair {
 protected:
  void link(const std::string& path, const std::string& target) {
    wire::CreateLinkRequest request;
    request.set_path(path);
    request.set_target(target);
    SimClient& alice = cluster_.client("alice");
    const auto done = alice.await(alice.session().change(wire::CREATE_LINK, request), 60s);
    ASSERT_TRUE(done && *done) << path;
  }
};

TEST_F(LongNames, ReachAHalfAndARebuiltNameNodeInParts) {
  constexpr int kLinks = 600;
  start();
  world_.kill(*world_.find_process("ss1_backup"));
  for (int n = 0; n < kLinks; ++n) link("/link" + std::to_string(n), std::string(8'000, 'x'));
  size_t longest = 0;
  cluster_.watch_answers([&](const std::string&, uint16_t type, const Reply& reply) {
    if (type == wire::LIST_OBJECTS) longest = std::max(longest, reply.message.size());
  });
  cluster_.start("ss1_backup");
  world_.run_for(10s);
  perform("WAIT");
  for (const char* name : {"nm", "ss1"}) world_.kill(*world_.find_process(name));
  cluster_.start("nm",
                 {"--data", "/new", "--rebuild-from-servers", "ss1_backup", "--rebuild-without", "ss1"});
  world_.run_for(30s);
  CommandRun& view = cluster_.client("bob").begin("VIEWFOLDER /");
  ASSERT_TRUE(world_.run_until([&] { return view.ended(); }, 60s));
  EXPECT_EQ(std::ranges::count(view.output(), '\n'), kLinks);
  EXPECT_THAT(longest, testing::AllOf(testing::Gt(kNameBytesAtOnce / 2), testing::Lt(2 * kNameBytesAtOnce)));
}

TEST_F(LongNames, ALongAccessListOutlivesAnUndeleteAndARebuild) {
  start();
  std::vector<std::string> readers;
  for (int n = 100; n < 200; ++n) readers.push_back("reader" + std::to_string(n));
  ASSERT_TRUE(cluster_.add_users(readers));
  put("/f", "content");
  for (const std::string& reader : readers) perform("ADDACCESS -R /f " + reader);
  for (const char* line : {"WAIT", "DELETE /f", "UNDELETE /f", "WAIT"}) perform(line);
  world_.kill(*world_.find_process("nm"));
  cluster_.start("nm", {"--data", "/new", "--rebuild-from-servers", "ss1,ss1_backup"});
  world_.run_for(30s);
  const auto file = const_cast<Catalogue*>(cluster_.catalogue())->find("/f");
  ASSERT_TRUE(file);
  EXPECT_EQ(const_cast<Catalogue*>(cluster_.catalogue())->access_list(file->id, "", 1000).size(),
            readers.size());
}

TEST_F(LongNames, AListingGoesOnBehindAPathThatOnlyALinkLeadsTo) {
  start();
  std::string deep;
  while (deep.size() < kPathSizeMax - 200) deep += "/a";
  perform("CREATEFOLDER -p " + deep);
  link("/link", deep);
  perform("CREATEFOLDER -p /link" + deep);
  put("/zzz", "behind them");
  EXPECT_THAT(perform("SEARCH zzz"), testing::HasSubstr("/zzz"));
  EXPECT_THAT(perform("VIEW -a"), testing::HasSubstr("/zzz"));
}

TEST_F(LongNames, ALinkToAFolderWillDoForAFolderThatIsToExist) {
  start();
  perform("CREATEFOLDER /d");
  put("/f", "content");
  link("/to-folder", "/d");
  link("/to-file", "/f");
  perform("CREATEFOLDER -p /to-folder");
  for (const char* line : {"CREATEFOLDER /to-folder", "CREATEFOLDER -p /to-file"}) {
    auto& command = cluster_.client("alice").begin(line);
    ASSERT_TRUE(world_.run_until([&] { return command.ended(); }, 1min));
    EXPECT_THAT(command.output(), testing::HasSubstr("EXISTS")) << line;
  }
}

TEST_F(LongNames, WhatWasDeletedThroughALinkComesBackThatWay) {
  start();
  perform("CREATEFOLDER -p /d/sub");
  link("/link", "/d");
  put("/d/f", "content");
  for (const char* line :
       {"DELETE /link/f", "DELETEFOLDER -r /link/sub", "UNDELETE /link/f", "UNDELETE /link/sub"})
    perform(line);
  EXPECT_EQ(perform("VIEWFOLDER /d"), "f\nsub/\n");
}

TEST_F(LongNames, WhatWasDeletedUnderTheTypedPathComesBackFirst) {
  start();
  perform("CREATEFOLDER /a");
  put("/a/f", "from a");
  perform("DELETE /a/f");
  perform("MOVE /a /b");
  put("/b/f", "from b");
  perform("DELETE /b/f");
  link("/a", "/b");
  perform("UNDELETE /a/f");
  EXPECT_EQ(read("alice", "/b/f"), "from a");
}

TEST_F(LongNames, ALossIsToldThroughALinkToo) {
  start({}, {"--hints", "off"});
  link("/link", "/f");
  perform("WAIT");
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  put("/f", "on one disk");
  world_.run_for(1s);
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(5s);
  cluster_.start("ss1_backup");
  world_.run_for(1s);
  for (const char* line : {"REPLACE ss1 --force", "PROMOTE ss1 --force"}) perform(line);
  for (const char* line : {"READ /link", "APPEND /link more"}) {
    CommandRun& run = cluster_.client("alice").begin(line);
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 60s));
    EXPECT_THAT(run.output(), testing::HasSubstr("NOT_FOUND: /link: its versions are lost with a disk"))
        << line;
  }
}

}  // namespace
}  // namespace understudy::sim
