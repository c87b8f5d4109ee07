// What commands do with a link that the user names.
#include "tests/sync_fixture.h"

namespace understudy::sim {
namespace {

class LinksAsArguments : public SyncTest {
 protected:
  // /t is the local tree, and has that link too.
  void put_with_link(const std::string& name, const std::string& target) {
    ASSERT_TRUE(disk().make_link(target, "/in/" + name));
    does("PUT -r /in /t");
  }
};

TEST_F(LinksAsArguments, InfoAndExplainTellOfItsTarget) {
  run("WHOAMI", "bob");
  put_with_link("l", "/f");
  for (const char* line : {"CREATE /f", "ADDACCESS -W /f bob", "SETDURABILITY /t sync"}) does(line);
  EXPECT_TRUE(does("INFO /t/l").contains("write: bob"));
  const std::string explained = does("EXPLAIN /t/l");
  EXPECT_TRUE(explained.contains("all this is of /f") && explained.contains("async")) << explained;
}

TEST_F(LinksAsArguments, NothingIsMovedToWhereADeadOnePoints) {
  put_with_link("l", "/gone");
  EXPECT_TRUE(fails("MOVE /t/a /t/l").contains("leads nowhere"));
  for (const char* line : {"MOVE /t/l /t/l", "CREATEFOLDER /gone", "MOVE /t/a /t/l", "READ /gone/a"})
    does(line);
}

TEST_F(LinksAsArguments, GiveSaysThatItGaveTheLinkAlone) {
  run("WHOAMI", "bob");
  put_with_link("l", "sub");
  EXPECT_TRUE(does("GIVE -r /t/l bob").contains("was not given"));
}

}  // namespace
}  // namespace understudy::sim
