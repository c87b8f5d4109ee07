// ROTATEAUTHORITY on a simulated cluster with real TLS and three name nodes: nobody is disturbed or locked
// out by it.
#include <gmock/gmock.h>

#include "common/env/side_by_side.h"
#include "common/tls/certificates.h"
#include "common/tls/tls_net.h"
#include "common/wire/call.h"
#include "nm/core/authority_name.h"
#include "nm/name_node.h"
#include "nm/raft/raft_node.h"
#include "ss/storage_server.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/sim_certificates.h"

namespace understudy::sim {
namespace {

using ::testing::HasSubstr;

class NewAuthority : public OnePair {
 protected:
  NewAuthority() {
    cluster_.use_certificates();
    start();
    for (const char* name : {"nm2", "nm3"}) {
      cluster_.start(name);
      world_.run_for(5s);
    }
    perform("CREATE /f");
  }
  const raft::Raft& raft_of(const std::string& name) { return cluster_.name_nodes().at(name)->log()->raft(); }
  uint64_t term() { return cluster_.name_nodes().at("nm")->log()->term(); }
  void first_step() {
    perform("ROTATEAUTHORITY");
    world_.run_for(3s);
  }
  void both_steps() {
    first_step();
    perform("ROTATEAUTHORITY --finish");
    world_.run_for(1s);
  }
  Bytes file_of(const std::string& host, const std::string& name) {
    return world_.host(host).disk.peek("/data/" + name).value_or("");
  }
  void stop(const std::vector<std::string>& names) {
    for (const std::string& name : names) EXPECT_TRUE(cluster_.stop(name));
    world_.run_for(15s);
  }
  void make_folders(int count) {
    for (int i = 0; i < count; ++i)
      perform("CREATEFOLDER /" + std::string(200, 'a') + std::to_string(++folders_));
  }
  std::string refusal(const std::string& line) {
    CommandRun& run = cluster_.client("alice").begin(line);
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 60s));
    EXPECT_NE(run.status(), 0) << run.output();
    return run.output();
  }
  bool follows(const std::string& name) {
    make_folders(1);
    const uint64_t last = raft_of(cluster_.leader()).log().last_index();
    return world_.run_until([&] { return raft_of(name).log().last_index() >= last; }, 60s);
  }

  int folders_ = 0;
};

TEST_F(NewAuthority, TheLeaderStays) {
  const uint64_t before = term();
  for (int i = 0; i < 10; ++i) {
    first_step();
    world_.run_for(i * 10ms);  // At another point between two heartbeats each time.
    perform("ROTATEAUTHORITY --finish");
    world_.run_for(3s);
  }
  EXPECT_EQ(term(), before);
}

TEST_F(NewAuthority, AlsoIfTheSecondStepComesAtOnce) {
  const uint64_t before = term();
  for (int i = 0; i < 10; ++i) {
    perform("ROTATEAUTHORITY");
    world_.run_for(25ms);
    perform("ROTATEAUTHORITY --finish --force");
    world_.run_for(2s + i * 50ms);
  }
  EXPECT_EQ(term(), before);
}

TEST_F(NewAuthority, TheOldOneStaysForANameNodeThatIsBehind) {
  world_.host("nm3").disk.set_quota(0);
  make_folders(100);
  first_step();
  EXPECT_THAT(refusal("ROTATEAUTHORITY --finish"), HasSubstr("nm3 has not stored"));
  world_.kill(*world_.find_process("nm3"));
  world_.host("nm3").disk.set_quota(std::nullopt);
  cluster_.start("nm3");
  world_.run_for(5s);
  ASSERT_TRUE(follows("nm3"));
  perform("ROTATEAUTHORITY --finish");
  EXPECT_TRUE(follows("nm3"));
}

TEST_F(NewAuthority, AFullDiskThatHasItIsNoHindrance) {
  first_step();
  world_.host("nm3").disk.set_quota(0);
  EXPECT_THAT(perform("ROTATEAUTHORITY --finish"), testing::Not(HasSubstr("nm3")));
}

TEST_F(NewAuthority, OneThatIsAwayIsNamed) {
  world_.kill(*world_.find_process("nm3"));
  first_step();
  EXPECT_THAT(perform("ROTATEAUTHORITY --finish"), HasSubstr("nm3 is away"));
}

TEST_F(NewAuthority, OneThatHasMissedItComesBackWithAnothersFiles) {
  both_steps();
  stop({"nm3"});
  both_steps();
  for (const char* file : {"/data/authority.pem", "/data/ca.pem"})
    world_.host("nm3").disk.put(file, world_.host("nm").disk.peek(file).value_or(""));
  cluster_.start("nm3");
  world_.run_for(5s);
  EXPECT_TRUE(follows("nm3"));
}

TEST_F(NewAuthority, OrWithAnothersKeyAlone) {
  both_steps();
  stop({"nm3"});
  both_steps();
  world_.host("nm3").disk.put("/data/authority.pem", file_of("nm", "authority.pem"));
  cluster_.start("nm3");
  world_.run_for(5s);
  EXPECT_TRUE(follows("nm3"));
}

TEST_F(NewAuthority, OldCopiesOfBothFilesUndoNothingAtTheOnlyNameNode) {
  for (const std::string name : {"nm2", "nm3"}) perform("NAMENODES --remove " + name);
  const Bytes ended = file_of("nm", "authority.pem"), shown = file_of("nm", "ca.pem");
  both_steps();
  both_steps();
  const Bytes current = file_of("nm", "authority.pem");
  stop({"nm"});
  world_.host("nm").disk.put("/data/authority.pem", ended);
  world_.host("nm").disk.put("/data/ca.pem", shown);
  cluster_.start("nm");
  perform("APPEND /f more");
  EXPECT_TRUE(file_of("nm", "authority.pem") == current);
}

TEST(AuthorityName, TellsWhichOfOneLineCameLater) {
  const std::string first = authority_name("aa", "");
  std::string before = first;
  for (int i = 0; i < 12; ++i) {
    const std::string next = authority_name("bb", before);
    EXPECT_TRUE(is_later_authority(next, before) && is_later_authority(next, first)) << next;
    EXPECT_FALSE(is_later_authority(before, next) || is_later_authority(next, next)) << next;
    before = next;
  }
  for (const char* other : {"cluster authority cc", "", "cluster authority bb ", "cluster authority bb 99"})
    EXPECT_FALSE(is_later_authority(before, other) || is_later_authority(other, before)) << other;
}

TEST_F(NewAuthority, AnOldCopyOfTheKeyGivesWayToTheCatalogue) {
  const Bytes copy = file_of("nm3", "authority.pem");
  both_steps();
  stop({"nm3"});
  world_.host("nm3").disk.put("/data/authority.pem", copy);
  cluster_.start("nm3");
  world_.run_for(5s);
  EXPECT_TRUE(follows("nm3"));
}

TEST_F(NewAuthority, OneThatJoinsDoesNotTakeAnEndedOneFromTheLog) {
  both_steps();
  make_folders(600);
  both_steps();
  world_.net().set_link("nm", "nm4", {.bytes_per_second = 50'000});
  cluster_.start("nm4");
  world_.run_for(20s);
  EXPECT_TRUE(follows("nm4"));
}

TEST_F(NewAuthority, NorOneWhoseCatalogueAPowerCutHasSetBack) {
  both_steps();
  stop({"nm3"});
  cluster_.start("nm3");
  both_steps();
  world_.power_cut(world_.host("nm3"));
  cluster_.start("nm3");
  world_.run_for(5s);
  EXPECT_TRUE(follows("nm3"));
}

TEST_F(NewAuthority, AServersFirstTokenDoesNotLeadItBackToTheOldOne) {
  for (const std::string name : {"nm2", "nm3"}) perform("NAMENODES --remove " + name);
  // Under a name by which the name node cannot tell that it has ended.
  const Bytes key = parse_pem(file_of("nm", "authority.pem"))->front().content;
  const auto certificate =
      make_authority_certificate(key, "cluster authority 0", {WallTime(), WallTime(1'000'000h)});
  const Bytes ended = to_pem(kPemPrivateKey, key) + to_pem(kPemCertificate, certificate.value());
  both_steps();
  world_.run_for(2s);
  stop({"ss1_backup", "nm"});
  const Bytes both = file_of("ss1", "server.pem") + file_of("ss1_backup", "server.pem");
  world_.host("nm").disk.put("/data/authority.pem", ended);
  for (const char* name : {"nm", "ss1_backup"}) cluster_.start(name);
  world_.run_for(15s);
  EXPECT_TRUE(file_of("ss1", "server.pem") + file_of("ss1_backup", "server.pem") == both);
}

// The log says that a certificate was issued, and its answer may have been lost.
TEST_F(NewAuthority, ANewLeaderKeepsTheOldOneUntilItHasHeardEachServer) {
  first_step();
  stop({"ss1_backup"});
  stop({"nm"});
  cluster_.start("nm");
  world_.run_for(5s);
  ASSERT_NE(cluster_.leader(), "nm");
  EXPECT_THAT(refusal("ROTATEAUTHORITY --finish"), HasSubstr("ss1_backup has not told this name node"));
  cluster_.start("ss1_backup");
  world_.run_for(5s);
  perform("ROTATEAUTHORITY --finish");
}

// It was given the address of the first name node only.
TEST_F(NewAuthority, AServerThatHasMissedItJoinsAtAnyNameNode) {
  stop({"ss1_backup"});
  first_step();
  perform("ROTATEAUTHORITY --finish --force");
  stop({"nm"});
  const Bytes before = file_of("ss1_backup", "server.pem");
  world_.host("ss1_backup").disk.put(SimCertificates::kTokenFile, file_of(cluster_.leader(), "join-token"));
  cluster_.start("ss1_backup", {"--nm", "nm"});
  EXPECT_TRUE(world_.run_until([&] { return file_of("ss1_backup", "server.pem") != before; }, 15s));
}

TEST_F(NewAuthority, OneThatHasMissedItDoesNotGoOnAloneBesideTheOthers) {
  stop({"nm3"});
  both_steps();
  cluster_.start("nm3", {"--alone", "yes"});
  world_.run_for(5s);
  const Status ended = cluster_.result("nm3").value_or(Status());
  ASSERT_FALSE(ended);
  EXPECT_THAT(ended.error().message, HasSubstr("start without --alone"));
}

TEST_F(NewAuthority, OneThatGoesOnAloneTakesALostKeyFromItsCatalogue) {
  both_steps();
  stop({"nm", "nm2", "nm3"});
  ASSERT_TRUE(world_.start(world_.host("nm"), "rm").env().disk.remove("/data/authority.pem"));
  cluster_.start("nm", {"--alone", "yes"});
  perform("APPEND /f more");
}

TEST_F(NewAuthority, AlsoIfItsCertificateIsLostWithIt) {
  both_steps();
  stop({"nm", "nm2", "nm3"});
  Disk& disk = world_.start(world_.host("nm"), "rm").env().disk;
  ASSERT_TRUE(disk.remove("/data/authority.pem") && disk.remove("/data/ca.pem"));
  cluster_.start("nm", {"--alone", "yes"});
  perform("APPEND /f more");
}

Task<int> failed_handshakes(Env& env, Address address) {
  TlsCredentials credentials;
  TlsMaterial anybody;
  anybody.believe_first = true;
  EXPECT_TRUE(credentials.set(std::move(anybody)));
  TlsNet tls(env, &credentials);
  int failed = 0;
  for (int i = 0; i < 30; ++i) {
    failed += !co_await tls.connect(address, 1s);
    co_await sleep_for(env, 1s);
  }
  co_return failed;
}

// It greets, and fetches when `go_on` is set.
Task<Status> fetch_as_partner(Env& env, Address address, Bytes pem, Future<Unit> go_on) {
  TlsCredentials credentials;
  TlsMaterial old;
  old.believe_first = true;
  CO_ASSIGN_OR_RETURN(const auto blocks, parse_pem(pem));
  for (const PemBlock& block : blocks)
    (block.label == kPemPrivateKey ? old.private_key : old.certificates.emplace_back()) = block.content;
  CO_RETURN_IF_ERROR(credentials.set(std::move(old)));
  TlsNet tls(env, &credentials);
  CO_ASSIGN_OR_RETURN(auto connection, co_await tls.connect(address, 1s));
  Peer peer(env, std::move(connection), nullptr);
  TaskGroup running(env.executor);
  running.spawn(peer.run());
  wire::HelloRequest hello;
  hello.set_protocol_version(1);
  hello.set_role(wire::HelloRequest::STORAGE_SERVER);
  hello.set_name("ss1_backup");
  CO_RETURN_IF_ERROR(co_await call<wire::HelloReply>(&peer, wire::HELLO, hello, 1s));
  co_await go_on;
  CO_RETURN_IF_ERROR(co_await call<wire::FetchReply>(&peer, wire::FETCH, wire::FetchRequest(), 1s));
  co_return Status{};
}

TEST_F(NewAuthority, AKeyThatWasReplacedIsNoPartnersAnyMore) {
  SimProcess& thief = world_.start(world_.host("thief"), "thief");
  const Bytes pem = file_of("ss1_backup", "server.pem");
  Promise<Unit> replaced(thief.env().executor);
  const auto fetch = [&](Promise<Unit>* go_on) {
    return fetch_as_partner(thief.env(), cluster_.server("ss1")->address(), pem, go_on->future());
  };
  const auto fetch_at_once = [&] {
    Promise<Unit> now(thief.env().executor);
    now.try_set(Unit{});
    return world_.await(thief, fetch(&now));
  };
  stop({"ss1_backup"});
  Status from_before = fail(Code::kInternal, "it has not ended");
  thief.spawn(result_into(fetch(&replaced), &from_before));
  EXPECT_TRUE(fetch_at_once());
  perform("REPLACE ss1_backup");
  const auto& keys = cluster_.server("ss1")->state()->partner_keys;
  ASSERT_TRUE(world_.run_until([&] { return keys == std::vector<Bytes>{""}; }, 10s));
  const Status refused = fetch_at_once();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kDenied);
  replaced.try_set(Unit{});
  EXPECT_TRUE(
      world_.run_until([&] { return !from_before && from_before.error().code == Code::kUnavailable; }, 10s));
}

// As a script says it whose variable is not set.
TEST_F(NewAuthority, AnEmptyIdRevokesNoToken) {
  const Bytes token = file_of("nm", "join-token");
  EXPECT_THAT(refusal("REVOKETOKEN \"\""), HasSubstr("INVALID"));
  world_.run_for(5s);
  EXPECT_EQ(file_of("nm", "join-token"), token);
}

// It cannot tell that the token is old while one name node is silent.
TEST_F(NewAuthority, AServerThatTriesItsOldTokenStillShowsItsCertificate) {
  perform("REVOKETOKEN --all");
  const Bytes unused = file_of("nm", "join-token");
  both_steps();
  world_.run_for(15s);
  world_.host("ss1").disk.put(SimCertificates::kTokenFile, unused);
  world_.power_cut(world_.host("nm"));
  world_.kill(*world_.find_process("nm3"));
  SimClient& alice = cluster_.client("alice");
  EXPECT_EQ(alice.await(failed_handshakes(alice.env(), cluster_.server("ss1")->address()), 90s), 0);
}

}  // namespace
}  // namespace understudy::sim
