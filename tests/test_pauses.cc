// What clients notice when a server dies, hangs or is stopped. Times are the simulator's.
#include "nm/catalogue/catalogue.h"
#include "nm/name_node.h"
#include "nm/raft/raft_node.h"
#include "tests/one_pair_fixture.h"

namespace understudy::sim {
namespace {

class Pauses : public OnePair {
 protected:
  Duration time_of(const std::string& line) {
    const Instant began = world_.now();
    perform(line);
    return world_.now() - began;
  }
};

class ThreeNameNodes : public Pauses {
 protected:
  ThreeNameNodes() {
    start();
    for (const char* name : {"nm2", "nm3"}) {
      cluster_.start(name);
      world_.run_for(5s);
    }
    perform("CREATE /first");
  }
  // The first step of a CREATE, always under the same number.
  Result<wire::LocateReply> make_name() {
    wire::LocateRequest request;
    request.set_path("/f");
    request.set_create(wire::LocateRequest::EXCLUSIVE);
    request.mutable_request()->set_client(7);
    request.mutable_request()->set_sequence(1);
    SimClient& alice = cluster_.client("alice");
    return alice.await(alice.session().ask<wire::LocateReply>(wire::LOCATE, request.SerializeAsString()), 60s)
        .value();
  }
  void expect_leaders_reason(const std::string& timeout) {
    CommandRun& run = cluster_.client("alice").begin("CREATE /f --timeout " + timeout);
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 10s));
    EXPECT_TRUE(run.output().contains("there may be one, on the half that is away")) << run.output();
  }
  void fail_over() {
    world_.kill(*world_.find_process("ss1"));
    world_.run_for(5s);
  }
};

TEST_F(ThreeNameNodes, NobodySleepsThroughTheNewsOfALeader) {
  const auto somebody_leads = [this] {
    return std::ranges::any_of(cluster_.name_nodes(),
                               [](const auto& one) { return one.second->log()->is_leader(); });
  };
  for (int i = 0; i < 20; ++i) {
    const std::string was = cluster_.leader();
    world_.kill(*world_.find_process(was));
    CommandRun& run = cluster_.client("alice").begin("CREATEFOLDER /" + std::to_string(i));
    ASSERT_TRUE(world_.run_until(somebody_leads, 5s));
    const Instant elected = world_.now();
    ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 5s));
    EXPECT_EQ(run.status(), 0) << run.output();
    EXPECT_LE((world_.now() - elected) / 1ms, 40) << i;
    cluster_.start(was);
    world_.run_for(5s);
  }
}

TEST_F(ThreeNameNodes, TheLeadersReasonIsToldWhoeverWasAskedLast) {
  ASSERT_TRUE(make_name());
  fail_over();
  for (const char* timeout : {"500ms", "600ms", "700ms", "800ms"}) expect_leaders_reason(timeout);
}

TEST_F(ThreeNameNodes, AFollowerThatIsFarAwayIsNotTakenToHang) {
  ASSERT_TRUE(make_name());
  fail_over();
  for (const char* name : {"nm2", "nm3"})
    world_.net().set_link("alice", name, {.latency_min = 250ms, .latency_max = 250ms});
  for (const char* timeout : {"3s", "3.3s", "3.6s", "4s"}) expect_leaders_reason(timeout);
}

TEST_F(ThreeNameNodes, ARepeatedCreateIsNotHeldUpByItsOwnName) {
  ASSERT_TRUE(make_name());
  fail_over();
  const auto again = make_name();
  ASSERT_TRUE(again) << again.error().to_string();
  EXPECT_TRUE(again->location().created());
}

TEST_F(ThreeNameNodes, NobodyWaitsLongAtOneThatHangs) {
  const std::vector<std::string> names = {"nm", "nm2", "nm3"};
  for (size_t i = 0; i < 12; ++i) {
    const size_t leads = std::ranges::find(names, cluster_.leader()) - names.begin();
    SimProcess& hung = *world_.find_process(names[(leads + 1 + i / 3 % 2) % 3]);
    world_.pause(hung);
    EXPECT_LT(time_of("NAMENODES --lead nm" + std::to_string((leads + 2 - i / 3 % 2) % 3 + 1)), 2s) << i;
    EXPECT_LT(time_of("CREATE /" + std::to_string(i)), 1s) << i;
    world_.resume(hung);
    world_.run_for(5s);
  }
}

TEST_F(ThreeNameNodes, NorDoesAServerThatStarts) {
  perform("NAMENODES --lead nm2");
  world_.kill(*world_.find_process("ss1_backup"));
  perform("APPEND /first more");
  world_.pause(*world_.find_process("nm"));
  cluster_.start("ss1_backup");
  EXPECT_LT(time_of("WAIT"), 1s);
}

TEST_F(Pauses, ServersAreBackSoonAfterTheOnlyNameNode) {
  start();
  for (int i = 0; i < 10; ++i) {
    world_.kill(*world_.find_process("nm"));
    world_.run_for(1s + i * 50ms);
    cluster_.start("nm");
    EXPECT_LT(time_of("CREATE /" + std::to_string(i)) / 1ms, 250) << i;
    world_.run_for(5s);
  }
}

TEST_F(Pauses, SyncWritesDoNotDialAHalfThatHasFailed) {
  start({}, {"--replication-path", "direct", "--durability", "sync"});
  perform("CREATE /f");
  for (int i = 0; i < 5; ++i) {
    world_.pause(*world_.find_process("ss1_backup"));
    perform("APPEND /f waits");
    EXPECT_LT(time_of("APPEND /f next") / 1ms, 100) << i;
    world_.resume(*world_.find_process("ss1_backup"));
    world_.run_for(10s + i * 200ms);
  }
}

TEST_F(Pauses, APrimaryThatStopsWaitsForAPartnerThatHasJustReturned) {
  start();
  perform("CREATE /f");
  world_.kill(*world_.find_process("ss1_backup"));
  world_.run_for(5s);
  perform("APPEND /f one");
  cluster_.start("ss1_backup");
  ASSERT_TRUE(world_.run_until([&] { return !cluster_.catalogue()->server("ss1_backup")->failed; }, 5s));
  ASSERT_TRUE(cluster_.stop("ss1"));
  ASSERT_TRUE(world_.run_until([&] { return cluster_.result("ss1").has_value(); }, 2s));
  perform("APPEND /f two");
  EXPECT_EQ(read("bob", "/f"), "onetwo");
}

TEST_F(Pauses, APrimaryThatStopsWithItsNameNodeTakesNoMoreWrites) {
  start();
  put("/f", "one");
  perform("WAIT");
  world_.kill(*world_.find_process("nm"));
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(10ms);
  CommandRun& run = cluster_.client("alice").begin("APPEND /f two");
  world_.run_for(5s);
  cluster_.start("nm");
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 30s));
  perform("APPEND /f three");
  EXPECT_EQ(read("bob", "/f"), "onetwothree");
}

TEST_F(Pauses, AndWaitsForItIfItHasSomethingToAnnounce) {
  start();
  put("/f", "one");
  perform("WAIT");
  world_.kill(*world_.find_process("nm"));
  perform("APPEND /f two");
  world_.run_for(3s);
  ASSERT_TRUE(cluster_.stop("ss1"));
  world_.run_for(1s);
  cluster_.start("nm");
  perform("APPEND /f three");
  EXPECT_EQ(read("bob", "/f"), "onetwothree");
}

Task<void> keep_appending(SimClient* writer, std::string path) {
  for (;;) {
    (void)co_await writer->session().append(path, "more");
    co_await sleep_for(writer->env(), writer->env().random.next() % 30 * 1ms);
  }
}

TEST_F(Pauses, AHintAtTheLastMomentDoesNotPutOffAReturn) {
  start();
  put("/f", "first");
  SimClient& writer = cluster_.client("sync-bob");
  writer.spawn(keep_appending(&writer, "/f"));
  const auto in_sync = [this] { return cluster_.catalogue()->server("ss1_backup")->in_sync; };
  for (int i = 0; i < 40; ++i) {
    world_.kill(*world_.find_process("ss1_backup"));
    ASSERT_TRUE(world_.run_until([&] { return !in_sync(); }, 10s));
    world_.run_for(100ms);
    cluster_.start("ss1_backup");
    ASSERT_TRUE(world_.run_until(in_sync, 900ms)) << i;
  }
}

}  // namespace
}  // namespace understudy::sim
