// Three name nodes on a simulated cluster in which single lines are broken: who comes to lead.
#include <gmock/gmock.h>

#include "nm/name_node.h"
#include "nm/raft/raft_node.h"
#include "ss/links/leader_watch.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class LeadMoverTest : public OnePair {
 protected:
  void begin(const std::vector<std::string>& options = {}) {
    start({}, options);
    for (const char* name : {"nm2", "nm3"}) {
      cluster_.start(name, options);
      world_.run_for(5s);
    }
    for (const char* line : {"CREATE /f", "APPEND /f one", "WAIT"}) perform(line);
    ASSERT_EQ(cluster_.leader(), "nm");
    first_term_ = term();
  }
  void one_machine(const std::string& a, const std::string& b) { world_.host(b, world_.host(a).machine); }
  void cut(const std::string& a, const std::string& b) { world_.net().partition(a, b); }
  uint64_t term() const { return cluster_.name_nodes().at(cluster_.leader())->log()->term(); }
  bool comes_to_lead(const std::string& name, Duration within) {
    return world_.run_until([&] { return cluster_.leader() == name; }, within);
  }
  // /1/f is on the first of them, /2/f on the second.
  void three_pairs() {
    for (const char* name : {"ss2", "ss2_backup", "ss3", "ss3_backup"}) cluster_.start(name);
    world_.run_for(20s);
    for (const char* line : {"CREATEFOLDER /1", "SETPLACE /1 ss1", "CREATE /1/f", "CREATEFOLDER /2",
                             "SETPLACE /2 ss2", "CREATE /2/f", "WAIT"})
      perform(line);
  }
  // Writers go on for a minute.
  uint64_t changes_of_leader(const std::vector<std::string>& files = {"/f"}) {
    for (size_t i = 0; i < 30; ++i) {
      perform("APPEND " + files[i % files.size()] + " more");
      world_.run_for(2s);
    }
    return term() - first_term_;
  }
  std::vector<std::string> told() {
    std::vector<std::string> texts;
    for (const wire::Event& event : cluster_.events()) {
      if (event.kind() == "line-broken") texts.push_back(event.text());
    }
    return texts;
  }

  uint64_t first_term_ = 0;
};

TEST_F(LeadMoverTest, ALeaderThatIsCutFromBothHalvesGivesWay) {
  begin();
  for (const char* half : {"ss1", "ss1_backup"}) cut("nm", half);
  EXPECT_TRUE(comes_to_lead("nm2", 10s));
  EXPECT_EQ(changes_of_leader(), 1u);
  perform("WAIT");
  EXPECT_THAT(told(),
              ElementsAre("nm1 has no contact with ss1, ss1_backup, and nm2 has: that one is to lead; "
                          "look at the network"));
}

// The others may have a leader by now, at which something was deleted.
TEST_F(LeadMoverTest, ALeaderThatIsCutOffDoesNotSayThatNothingIsLeftToPurge) {
  begin();
  for (const char* other : {"nm2", "nm3"}) cut("nm", other);
  const CommandRun& purge = cluster_.client("alice").begin("PURGE");
  ASSERT_TRUE(world_.run_until([&] { return purge.ended() || cluster_.leader() != "nm"; }, 10s));
  EXPECT_FALSE(purge.ended()) << purge.output();
}

TEST_F(LeadMoverTest, WhoLosesNobodyLeads) {
  begin();
  cut("nm", "ss1");
  cut("nm2", "ss1_backup");
  EXPECT_EQ(changes_of_leader(), 1u);
  EXPECT_EQ(cluster_.leader(), "nm3");
}

TEST_F(LeadMoverTest, AClientBesideANameNodeThatIsCutOffIsServedAgain) {
  begin();
  for (const char* there : {"nm2", "alice"}) cut("nm", there);
  perform("CREATE /new");
  EXPECT_EQ(cluster_.leader(), "nm3");
}

TEST_F(LeadMoverTest, AnAdministratorMayKnowBetter) {
  begin();
  cut("nm", "nm2");
  ASSERT_TRUE(comes_to_lead("nm3", 10s));
  perform("NAMENODES --lead nm1");
  EXPECT_EQ(changes_of_leader(), 2u);
}

TEST_F(LeadMoverTest, IfTheHeirDoesNotTakeOverItIsTriedAgain) {
  begin();
  for (const char* name_node : {"nm", "nm3"}) cut(name_node, "ss1_backup");
  const uint64_t events = cluster_.catalogue()->last_event();
  // Its failure is told first, then the broken line.
  ASSERT_TRUE(world_.run_until([&] { return cluster_.catalogue()->last_event() == events + 1; }, 10s));
  world_.host("nm2").disk.set_latency({10us, 10us}, {3s, 3s}, {10us, 10us});
  ASSERT_FALSE(comes_to_lead("nm2", 15s));
  ASSERT_EQ(told().size(), 1u);
  world_.host("nm2").disk.set_latency({10us, 10us}, {10us, 10us}, {10us, 10us});
  EXPECT_TRUE(comes_to_lead("nm2", 40s));
}

TEST_F(LeadMoverTest, AgainstOneHalfThatHoldsForTenMinutes) {
  begin();
  cut("nm", "ss1_backup");
  ASSERT_TRUE(comes_to_lead("nm2", 10s));
  perform("NAMENODES --lead nm1");
  EXPECT_FALSE(comes_to_lead("nm2", 9min));
  EXPECT_TRUE(comes_to_lead("nm2", 2min));
}

TEST_F(LeadMoverTest, AgainstBothNotAtAllWhichIsToldOnce) {
  begin();
  for (const char* half : {"ss1", "ss1_backup"}) cut("nm", half);
  for (int i = 0; i < 3; ++i) {
    perform("NAMENODES --lead nm1");
    ASSERT_TRUE(comes_to_lead("nm2", 10s));
  }
  EXPECT_EQ(told().size(), 1u);
}

TEST_F(LeadMoverTest, AServerThatStartsAndReachesOneFollowerIsTaken) {
  begin();
  world_.kill(*world_.find_process("ss1_backup"));
  for (const char* name_node : {"nm", "nm2"}) cut(name_node, "ss1_backup");
  cluster_.start("ss1_backup");
  EXPECT_TRUE(comes_to_lead("nm3", 20s));
}

TEST_F(LeadMoverTest, TheLeadStaysWhereNobodyIsBetterOff) {
  begin();
  cut("nm", "ss1");
  for (const char* follower : {"nm2", "nm3"}) cut(follower, "ss1_backup");
  EXPECT_EQ(changes_of_leader(), 0u);
}

TEST_F(LeadMoverTest, ALineThatIsWholeAgainIsNotBlamed) {
  begin();
  world_.net().back_offs_show = false;
  world_.net().back_off("nm", "nm3", 15s);
  EXPECT_EQ(changes_of_leader(), 0u);
}

TEST_F(LeadMoverTest, ALeaderWhoseConnectionsAreResetStays) {
  begin();
  for (int i = 0; i < 20; ++i) {
    for (const char* follower : {"nm2", "nm3"}) world_.net().cut("nm", follower);
    world_.run_for(1005ms);  // At another point between two heartbeats each time.
  }
  EXPECT_EQ(term(), first_term_);
}

TEST_F(LeadMoverTest, ANewLeaderWaitsForTheServersToListTheirLocks) {
  begin();
  for (const char* half : {"ss1", "ss1_backup"})
    world_.net().set_link("nm2", half, {.latency_min = 50ms, .latency_max = 50ms});
  perform("NAMENODES --lead nm2");
  perform("LOCKS");
}

TEST_F(LeadMoverTest, OneThatWasHeldUpOnceIsNotTooSlowToLead) {
  begin();
  SimProcess& held = *world_.find_process("nm3");
  world_.pause(held);
  perform("NAMENODES --lead nm2");
  world_.run_for(500ms);
  world_.resume(held);
  world_.run_for(500ms);
  perform("NAMENODES --lead nm3");
}

TEST_F(LeadMoverTest, ALeaderWhoseProcessHasEndedIsNotWaitedFor) {
  begin();
  const auto* follower = cluster_.name_nodes().at("nm2")->log();
  // The kernel may close its listener last.
  for (const char* name : {"nm2", "nm3"}) world_.net().cut("nm", name);
  world_.run_for(5ms);
  world_.kill(*world_.find_process("nm"));
  EXPECT_TRUE(
      world_.run_until([&] { return follower->term() > first_term_; }, raft::Settings().election / 2));
}

TEST_F(LeadMoverTest, ThoseThatHangOrAreGoneMoveNothing) {
  begin();
  world_.pause(*world_.find_process("ss1"));
  world_.power_cut(world_.host("nm3"));
  EXPECT_EQ(changes_of_leader(), 0u);
  EXPECT_THAT(told(), IsEmpty());
}

// As ss1_backup it stays at the followers. It never registers at the leader, and comes there anew `every` so
// often.
Task<void> never_register(Env& env, Duration every, Duration stays) {
  wire::HelloRequest hello;
  hello.set_protocol_version(1);
  hello.set_role(wire::HelloRequest::STORAGE_SERVER);
  hello.set_name("ss1_backup");
  LeaderWatch watch(env, hello, [](const wire::Leadership&) {});
  const std::vector<Address> all = {"nm:7400", "nm2:7400", "nm3:7400"};
  while (true) {
    watch.watch(all, "");
    co_await sleep_for(env, stays);
    watch.watch(all, "nm:7400");
    co_await sleep_for(env, every - stays);
  }
}

TEST_F(LeadMoverTest, NorDoesAServerThatReachesTheLeaderAndIsNotTaken) {
  begin();
  for (const auto& times : {std::pair<Duration, Duration>{1h, 1h}, {2s, 50ms}}) {
    world_.kill(*world_.find_process("ss1_backup"));
    world_.start(
        world_.host("ss1_backup"), "ss1_backup",
        [every = times.first, stays = times.second](Env& env) { return never_register(env, every, stays); });
    EXPECT_EQ(changes_of_leader(), 0u);
  }
}

TEST_F(LeadMoverTest, SyncWritesDoNotSendTheLeadToOneThatIsCutFromTheirServer) {
  one_machine("nm", "ss1");
  begin({"--durability", "sync"});
  cut("nm2", "ss1");
  world_.power_cut(world_.host("ss1_backup"));
  EXPECT_EQ(changes_of_leader(), 1u);
  EXPECT_EQ(cluster_.leader(), "nm3");
}

TEST_F(LeadMoverTest, SyncWritesAndABrokenLineDoNotTakeTurnsForEver) {
  one_machine("nm", "ss1");
  begin({"--durability", "sync"});
  three_pairs();
  world_.kill(*world_.find_process("ss1_backup"));
  cut("nm2", "ss2_backup");
  cut("nm3", "ss3_backup");
  EXPECT_LE(changes_of_leader({"/1/f"}), 3u);
}

TEST_F(LeadMoverTest, ToKeepHintsForAllPairsCountsMoreThanOneBrokenLine) {
  one_machine("nm", "ss1");
  one_machine("nm3", "ss2");
  begin({"--durability", "sync"});
  three_pairs();
  for (const char* half : {"ss1_backup", "ss2_backup"}) world_.kill(*world_.find_process(half));
  cut("nm2", "ss3_backup");
  EXPECT_LE(changes_of_leader({"/1/f", "/2/f"}), 3u);
}

}  // namespace
}  // namespace understudy::sim
