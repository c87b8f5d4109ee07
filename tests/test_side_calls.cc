// The connection for side calls: which calls it takes, when it ends, and what the name node does with a call
// that comes over it.
#include <gtest/gtest.h>

#include "common/wire/call.h"
#include "common/wire/durability.pb.h"
#include "nm/catalogue/catalogue.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

// Connections to the name node from ss1's machine.
class SideCalls : public SlowLines {
 protected:
  ~SideCalls() override {
    for (const auto& peer : peers_) peer->close();
  }
  static Task<void> run(std::shared_ptr<Peer> peer) { co_await peer->run(); }
  static Task<Result<std::shared_ptr<Peer>>> dial(SimProcess* outliving) {
    CO_ASSIGN_OR_RETURN(auto connection, co_await outliving->env().net.connect("nm:7400", 2s));
    auto peer = std::make_shared<Peer>(outliving->env(), std::move(connection), nullptr);
    outliving->spawn(run(peer));
    wire::HelloRequest hello;
    hello.set_protocol_version(1);
    hello.set_role(wire::HelloRequest::STORAGE_SERVER);
    CO_RETURN_IF_ERROR(co_await call<wire::HelloReply>(peer.get(), wire::HELLO, hello, 2s));
    co_return peer;
  }
  std::shared_ptr<Peer> connect() {
    return peers_.emplace_back(world_.await(process_, dial(&process_)).value());
  }
  std::string ask(Peer* peer, uint16_t type, const google::protobuf::MessageLite& request) {
    const auto reply = world_.await(process_, call<wire::Done>(peer, type, request, 5s));
    return reply ? "done" : std::string(code_name(reply.error().code));
  }
  // Nothing is answered from then on.
  void stall() { world_.net().partition("ss1", "nm"); }
  static void send(Peer* peer, size_t bytes, Duration timeout = 1h) {
    (void)peer->call(wire::PING, {}, Bytes(bytes, 'x'), timeout);
  }
  Incarnation incarnation() const { return cluster_.catalogue()->server("ss1")->incarnation; }
  std::shared_ptr<Peer> side_of_ss1(bool for_calls) {
    auto peer = connect();
    wire::SideHeartbeatRequest first;
    first.set_server("ss1");
    first.set_incarnation(incarnation());
    first.set_for_calls(for_calls);
    EXPECT_EQ(ask(peer.get(), wire::SIDE_HEARTBEAT, first), "done");
    return peer;
  }
  wire::ReplicateRequest push() const {
    wire::ReplicateRequest request;
    request.set_server("ss1");
    request.set_incarnation(incarnation());
    request.set_epoch(number(cluster_.catalogue()->pair("ss1")->epoch));
    return request;
  }

  SimProcess& process_ = world_.start(world_.host("ss1"), "beside-ss1");
  std::vector<std::shared_ptr<Peer>> peers_;
};

TEST_F(SideCalls, AreMadeOnlyWhileTheFirstConnectionIsBusy) {
  const auto first = connect(), side = connect();
  first->set_side(side);
  send(first.get(), 4000);
  EXPECT_EQ(first->side_for(100), nullptr);
  send(first.get(), 100'000);
  EXPECT_EQ(first->side_for(100), side.get());
  world_.run_for(11s);
  EXPECT_FALSE(first->closed());
  EXPECT_EQ(first->side_for(100), nullptr);
}

TEST_F(SideCalls, ThoseWithContentsLeaveRoomForShortOnes) {
  const auto first = connect(), side = connect();
  first->set_side(side);
  stall();
  for (int n = 0; n < 50; ++n) send(first.get(), 1'000'000);
  EXPECT_EQ(first->side_for(1 << 20), nullptr);
  EXPECT_EQ(first->side_for(650'000), side.get());
  send(side.get(), 650'000);
  EXPECT_EQ(first->side_for(100'000), nullptr);
  EXPECT_EQ(first->side_for(10'000), side.get());
  send(side.get(), 165'000);
  EXPECT_EQ(first->side_for(10'000), nullptr);
}

TEST_F(SideCalls, OnANarrowLineTheyAreShort) {
  const auto first = connect(), side = connect();
  first->set_side(side);
  for (int second = 0; second < 20; ++second, world_.run_for(1s)) send(first.get(), 125'000);
  EXPECT_EQ(first->side_for(10'000), side.get());
  EXPECT_EQ(first->side_for(50'000), nullptr);
}

TEST_F(SideCalls, TheirConnectionEndsWithTheFirstAndWhenAnotherComes) {
  const auto first = connect(), older = connect(), newer = connect();
  first->set_side(older);
  first->set_side(newer);
  EXPECT_TRUE(older->closed());
  EXPECT_FALSE(newer->closed());
  first->close();
  EXPECT_TRUE(newer->closed());
}

TEST_F(SideCalls, ASilentConnectionIsGivenUp) {
  const auto first = connect(), side = connect();
  first->set_side(side);
  stall();
  send(side.get(), 10, 1s);
  send(side.get(), 10, 12s);
  world_.run_for(5s);
  EXPECT_FALSE(side->closed());
  world_.run_for(8s);
  EXPECT_TRUE(side->closed());
  EXPECT_FALSE(first->closed());
}

TEST_F(SideCalls, AServerPushesOnlyAsItself) {
  EXPECT_EQ(ask(connect().get(), wire::REPLICATE, push()), "DENIED");
  EXPECT_EQ(ask(side_of_ss1(/*for_calls=*/false).get(), wire::REPLICATE, push()), "DENIED");
  const auto side = side_of_ss1(/*for_calls=*/true);
  EXPECT_EQ(ask(side.get(), wire::REPLICATE, push()), "done");
  wire::ReplicateRequest as_other = push();
  as_other.set_server("ss1_backup");
  EXPECT_EQ(ask(side.get(), wire::REPLICATE, as_other), "DENIED");
  wire::AnnounceRequest announce;
  announce.set_server("ss1");
  EXPECT_EQ(ask(side.get(), wire::ANNOUNCE, announce), "DENIED");
}

TEST_F(SideCalls, ALatePushOfAFileThatIsElsewhereReachesNoServer) {
  for (const char* server : {"ss2", "ss2_backup"}) cluster_.start(server);
  world_.run_for(5s);
  for (const char* line : {"CREATEFOLDER /two", "SETPLACE /two ss2", "CREATE /two/f", "WAIT"})
    end(begin(line));
  const uint64_t applied = answers_[wire::APPLY];
  wire::ReplicateRequest late = push();
  late.add_versions()->set_file_id(number(const_cast<Catalogue*>(cluster_.catalogue())->find("/two/f")->id));
  EXPECT_EQ(ask(side_of_ss1(/*for_calls=*/true).get(), wire::REPLICATE, late), "MOVED");
  EXPECT_EQ(answers_[wire::APPLY], applied);
}

}  // namespace
}  // namespace understudy::sim
