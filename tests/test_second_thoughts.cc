// A command is broken off while something is slow or away, and its user does something else instead.
#include "client/commands/listing.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

class SecondThoughts : public SlowLines {
 protected:
  SecondThoughts() {
    world_.host("alice").disk.put("/new", "new.");
    make_tree(2, 10);
    put_tree();
  }
  // Its request is out, and it sends no other.
  void break_off(const std::string& line, const std::string& user = "alice") {
    CommandRun& run = cluster_.client(user).begin(line);
    world_.run_for(100ms);
    ASSERT_FALSE(run.ended()) << run.output();
    cluster_.client(user).break_off();
  }
  void slow_down(const std::string& host) {
    world_.host(host).disk.set_latency({1ms, 1ms}, {1s, 1s}, {1ms, 1ms});
  }
  void delete_while_away() {
    for (const char* half : {"ss1", "ss1_backup"}) world_.kill(*world_.find_process(half));
    break_off("DELETE /t/f0");
    world_.run_for(12s);
  }
  const CommandRun& at_return(const std::string& line) {
    const CommandRun& run = begin(line);
    world_.run_for(1s);
    for (const char* half : {"ss1", "ss1_backup"}) cluster_.start(half);
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 1min));
    world_.run_for(10s);
    return run;
  }
  std::string later(const std::string& line) {
    world_.run_for(20s);
    const CommandRun& run = begin(line);
    end(run);
    return run.output();
  }
};

TEST_F(SecondThoughts, SyncPutsAgainWhatIsBeingDeleted) {
  delete_while_away();
  EXPECT_EQ(at_return("SYNC /tree /t").status(), 0);
  get_tree();
}

TEST_F(SecondThoughts, NothingIsAddedToAFileThatIsBeingDeleted) {
  delete_while_away();
  const CommandRun& run = at_return("APPEND /t/f0 more");
  EXPECT_TRUE(run.output().contains("NOT_FOUND")) << run.output();
}

TEST_F(SecondThoughts, UndeleteWaitsForTheDeletion) {
  delete_while_away();
  EXPECT_EQ(at_return("UNDELETE /t/f0").status(), 0);
  get_tree();
}

TEST_F(SecondThoughts, SoDoesThatOfATree) {
  delete_while_away();
  EXPECT_EQ(at_return("UNDELETE -r /t").status(), 0);
  get_tree();
}

TEST_F(SecondThoughts, APutComesBehindTheDeletionOrMove) {
  slow_down("nm");
  for (const char* line : {"DELETE /t/f0", "MOVE /t/f0 /g"}) {
    break_off(line);
    end(begin("PUT /new /t/f0"));
    EXPECT_EQ(later("READ /t/f0"), "new.") << line;
  }
}

TEST_F(SecondThoughts, SyncAndUndeleteComeBehindTheRemovalOfTheirFolder) {
  slow_down("nm");
  for (const char* line : {"SYNC /tree /t", "UNDELETE /t"}) {
    break_off("DELETEFOLDER -r /t");
    end(begin(line));
    EXPECT_EQ(later("READ /t/f0"), tree_["/f0"]) << line;
  }
}

TEST_F(SecondThoughts, AlsoAfterALookWhetherItHasHappened) {
  slow_down("nm");
  break_off("DELETE /t/f0");
  for (const char* line : {"READ /t/f0", "INFO /t", "GET -r /t /back"})
    EXPECT_LT(end(begin(line)), 100ms) << line;
  end(begin("PUT /new /t/f0"));
  EXPECT_EQ(later("READ /t/f0"), "new.");
}

TEST_F(SecondThoughts, SyncIsToldNotToRelyOnAFileThatIsComingBack) {
  for (const char* line : {"DELETE /t/f0", "WAIT"}) end(begin(line));
  slow_down("ss1");
  break_off("UNDELETE /t/f0");
  SimClient& alice = cluster_.client("alice");
  const auto pages = alice.await(client::list_pages(&alice.session(), {{.path = "/t"}}), 1s);
  EXPECT_EQ(pages.value()->at(0).absent_size(), 1);
}

// Its last version is on a half that stays away.
class SecondThoughtsOfReturns : public SecondThoughts {
 protected:
  SecondThoughtsOfReturns() {
    world_.net().partition_one_way("nm", "ss1_backup");
    world_.host("alice").disk.put("/tree/f0", tree_["/f0"] = "newest");
    Env& alice = cluster_.client("alice").env();
    EXPECT_TRUE(alice.disk.set_attributes("/tree/f0", 0, alice.clock.wall()));
    for (const char* line : {"SYNC /tree /t", "DELETE /t/f0"}) end(begin(line));
    world_.kill(*world_.find_process("ss1"));
    world_.net().cut("nm", "ss1_backup");
    world_.net().heal_all();
    world_.run_for(10s);
    world_.kill(*world_.find_process("ss1_backup"));
    break_off("UNDELETE /t/f0");
    world_.run_for(12s);
  }
};

TEST_F(SecondThoughtsOfReturns, AnEventTellsOfTheOlderContent) {
  cluster_.start("ss1_backup");
  const std::string events = later("EVENTS");
  EXPECT_TRUE(events.contains("/t/f0 is back, but this is an older content")) << events;
}

TEST_F(SecondThoughtsOfReturns, TheLastCopyOfALostVersionStays) {
  end(begin("REPLACE ss1 --force"));
  cluster_.start("ss1_backup");
  const std::string fetched = later("SYNC --back /t /tree");
  EXPECT_TRUE(fetched.contains("the local file may be newer, and stays")) << fetched;
}

TEST_F(SecondThoughts, AnotherPathDoesNotWait) {
  end(begin("PUT /new /t/f00"));
  slow_down("nm");
  break_off("DELETE /t/f0");
  EXPECT_LT(end(begin("PUT /new /t/f00")), 100ms);
  EXPECT_LT(end(begin("PUT /tree/f1 /t")), 100ms);
}

TEST_F(SecondThoughts, ATreeIsGivenBack) {
  end(cluster_.client("admin").begin("STATUS"));
  slow_down("nm");
  break_off("GIVE -r /t admin", "admin");
  end(cluster_.client("admin").begin("GIVE -r /t alice"));
  EXPECT_FALSE(later("INFO /t/f0").contains("admin"));
}

TEST_F(SecondThoughts, AFileThatIsRenamedWhileItsTreeIsGivenIsGivenToo) {
  make_tree(2000, 1);
  put_tree();
  end(cluster_.client("admin").begin("STATUS"));
  slow_down("nm");
  const CommandRun& giving = cluster_.client("admin").begin("GIVE -r /t admin");
  world_.run_for(10ms);
  end(begin("MOVE /t/f999 /t/a"));
  end(giving);
  EXPECT_TRUE(later("INFO /t/a").contains("owner         admin"));
}

TEST_F(SecondThoughts, APromotionIsTakenBack) {
  end(cluster_.client("admin").begin("STATUS"));
  slow_down("nm");
  break_off("PROMOTE ss1", "admin");
  end(cluster_.client("admin").begin("HANDBACK ss1"));
  world_.run_for(30s);
  EXPECT_EQ(cluster_.status()->pairs(0).acting_primary(), "ss1");
}

TEST_F(SecondThoughts, UndoAndRevertTakeNoLaterPutBack) {
  end(begin("CHECKPOINT /t/f0 first"));
  slow_down("ss1");
  for (const char* line : {"UNDO /t/f0", "REVERT /t/f0 first"}) {
    break_off("PUT /tree/f1 /t/f0");
    break_off(line);
    end(begin("PUT /new /t/f0"));
    EXPECT_EQ(later("READ /t/f0"), "new.") << line;
  }
}

TEST_F(SecondThoughts, AnOpenSentenceOutlivesADeletionThatNobodyWaitsFor) {
  end(begin("PUT /new /t/f0"));
  CommandRun& write = cluster_.client("admin").begin("WRITE /t/f0 0");
  write.type("0 Quite\n");
  world_.run_for(1s);
  world_.net().partition_one_way("nm", "ss1");
  break_off("DELETE /t/f0");
  world_.kill(*world_.find_process("nm"));
  world_.net().heal_all();
  cluster_.start("nm");
  world_.run_for(10s);
  write.type("ETIRW\n");
  end(write);
  EXPECT_EQ(later("READ /t/f0"), "Quite new.");
}

}  // namespace
}  // namespace understudy::sim
