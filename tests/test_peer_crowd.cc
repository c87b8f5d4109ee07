// Many connections at once: what they may hold together, and who has to go.
#include "common/wire/peer_crowd.h"

#include <gtest/gtest.h>

#include "common/env/env_util.h"
#include "common/wire/answer_room.h"
#include "common/wire/frame.h"
#include "common/wire/peer.h"
#include "tests/sim/sim_world.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;
using sim::SimProcess;
using sim::SimWorld;

class Echo : public PeerHandler {
 public:
  explicit Echo(Env& env) : env_(env), room_left_(env.executor) {}
  Task<Result<Reply>> handle(Peer* peer, uint16_t, Bytes message, Bytes body) override {
    if (message == "refused") co_return fail(Code::kInvalid, std::string(1000, 'x'));
    if (message.starts_with("alone")) CO_RETURN_IF_ERROR(co_await take_all_room(peer, message == "alone, between"));
    AnswerRoom room(peer, 1 << 20);
    if (message == "long") {
      if (!room.try_take()) CO_RETURN_IF_ERROR(co_await room.take());
      auto reading = sleep_for(env_, 1ms);
      co_await reading;
      body.resize(1 << 20);
    }
    co_return Reply{std::move(message), std::move(body)};
  }

 private:
  // `between`: it asks when the next has got the room, and before the one behind that has woken.
  Task<Status> take_all_room(Peer* peer, bool between) {
    if (between) {
      co_await room_left_.wait();
      co_await peer->flush();
    }
    AnswerRoom room(peer, PeerCrowd::kAnswersMax / 2);
    if (!room.try_take()) CO_RETURN_IF_ERROR(co_await room.take());
    co_await sleep_for(env_, 100ms);
    room_left_.notify_all();
    co_return Status{};
  }

  Env& env_;
  Notifier room_left_;
};

struct Server {
  PeerCrowd* crowd = nullptr;

  static Task<void> one(Env& env, std::unique_ptr<Connection> connection, PeerHandler* handler, PeerCrowd* crowd) {
    Peer peer(env, std::move(connection), handler, {.crowd = crowd});
    co_await peer.run();
    co_await peer.join_handlers();
  }
  static Task<void> run(Env& env, Server* server) {
    Echo echo(env);
    PeerCrowd crowd(env, 100);
    server->crowd = &crowd;
    auto listener = *env.net.listen("server:7000");
    TaskGroup tasks(env.executor);
    for (;;) {
      auto accepting = listener->accept();
      auto connection = co_await accepting;
      tasks.spawn(one(env, *std::move(connection), &echo, &crowd));
    }
  }
};

Bytes frame_bytes(Frame frame) {
  FrameWriter writer;
  writer.add(std::move(frame));
  Bytes all;
  for (auto& piece : writer.take()) all += piece;
  return all;
}

class PeerCrowdTest : public testing::Test {
 protected:
  void SetUp() override {
    world_.start(world_.host("server"), "server", [this](Env& env) { return Server::run(env, &server_); });
    world_.run_for(10ms);
  }
  static Task<Result<std::unique_ptr<Connection>>> dial(Env& env) { co_return co_await env.net.connect("server:7000", 1s); }
  static Task<Status> write(Connection* connection, Bytes bytes) {
    std::vector<Bytes> pieces;
    pieces.push_back(std::move(bytes));
    co_return co_await connection->write(std::move(pieces));
  }
  // A connection that said hello and then the beginning of a frame of 16 MiB.
  std::unique_ptr<Connection> half_a_frame() {
    auto connection = world_.await(client_, dial(client_.env())).value();
    Bytes begun = frame_bytes({FrameKind::kRequest, 100, 2, Bytes(15 << 20, 'x'), {}}).substr(0, 1000);
    Bytes hello = frame_bytes({FrameKind::kRequest, Peer::kHelloType, 1, "hello", {}});
    EXPECT_TRUE(world_.await(client_, write(connection.get(), hello + begun)));
    world_.run_for(10ms);
    return connection;
  }
  Task<Result<Reply>> ask(Env& env, Bytes body) {
    auto connection = co_await env.net.connect("server:7000", 1s);
    if (!connection) co_return std::unexpected(connection.error());
    Peer peer(env, *std::move(connection), nullptr);
    TaskGroup reading(env.executor);
    reading.spawn(peer.run());
    auto greeted = co_await peer.call(Peer::kHelloType, "hello", {}, 10s);
    if (!greeted) co_return greeted;
    co_return co_await peer.call(100, "x", std::move(body), 60s);
  }
  // How many bytes have come when a short request behind a hundred for long answers is answered.
  static Task<uint64_t> bytes_before_short_answer(Env& env) {
    Peer peer(env, *co_await dial(env), nullptr);
    TaskGroup reading(env.executor);
    reading.spawn(peer.run());
    EXPECT_TRUE(co_await peer.call(Peer::kHelloType, "hello", {}, 10s));
    for (int i = 0; i < 100; ++i) (void)peer.call(100, "long", {}, 60s);
    EXPECT_TRUE(co_await peer.call(100, "short", {}, 60s));
    co_return peer.received_bytes();
  }

  // Until all are answered, if they are asked at once.
  static Task<Duration> time_for(Env& env, std::vector<Bytes> requests) {
    Peer peer(env, *co_await dial(env), nullptr);
    TaskGroup reading(env.executor);
    reading.spawn(peer.run());
    EXPECT_TRUE(co_await peer.call(Peer::kHelloType, "hello", {}, 10s));
    const Instant began = env.clock.now();
    std::vector<Future<Result<Reply>>> answers;
    for (Bytes& request : requests) answers.push_back(peer.call(100, std::move(request), {}, 60s));
    for (auto& answer : answers) EXPECT_TRUE(co_await answer);
    co_return env.clock.now() - began;
  }

  SimWorld world_{1};
  SimProcess& client_ = world_.start(world_.host("client"), "client");
  Server server_;
};

TEST_F(PeerCrowdTest, HalfFramesAreBoundedAndMakeWay) {
  std::vector<std::unique_ptr<Connection>> halves;
  for (int i = 0; i < 20; ++i) halves.push_back(half_a_frame());
  EXPECT_TRUE(server_.crowd->full());
  EXPECT_EQ(server_.crowd->size(), 20u);
  Instant begun = world_.now();
  auto reply = world_.await(client_, ask(client_.env(), Bytes(1 << 20, 'y')));
  ASSERT_TRUE(reply) << reply.error().to_string();
  EXPECT_EQ(reply->body.size(), size_t{1} << 20);
  EXPECT_LT(world_.now() - begun, 30s);
  EXPECT_LT(server_.crowd->size(), 20u);
}

// Byte by byte, so that something always comes: a frame has an end all the same.
TEST_F(PeerCrowdTest, ATrickledFrameHasADeadline) {
  auto connection = world_.await(client_, dial(client_.env())).value();
  Bytes hello = frame_bytes({FrameKind::kRequest, Peer::kHelloType, 1, "hello", {}});
  Bytes frame = frame_bytes({FrameKind::kRequest, 100, 2, Bytes(200, 'x'), {}});
  EXPECT_TRUE(world_.await(client_, write(connection.get(), hello)));
  world_.run_for(1min);
  EXPECT_EQ(server_.crowd->size(), 1u) << "between frames nobody hurries";
  Instant begun = world_.now();
  for (size_t i = 0; server_.crowd->size() == 1 && i < frame.size(); ++i) {
    (void)world_.await(client_, write(connection.get(), frame.substr(i, 1)));
    world_.run_for(1s);
  }
  EXPECT_EQ(server_.crowd->size(), 0u);
  EXPECT_LE(world_.now() - begun, 2min + 5s);
}

TEST_F(PeerCrowdTest, ALongFrameOverASlowLinkComesThrough) {
  world_.net().set_link("client", "server", {.bytes_per_second = 12 << 10});
  auto reply = world_.await(client_, ask(client_.env(), Bytes(300 << 10, 'y')));
  ASSERT_TRUE(reply) << reply.error().to_string();
  EXPECT_EQ(reply->body.size(), size_t{300} << 10);
}

TEST_F(PeerCrowdTest, NoAnswerOvertakesThoseThatWaitForRoom) {
  const uint64_t share = server_.crowd->share_of_answers();
  world_.net().set_link("client", "server", {.bytes_per_second = 10 << 20});
  EXPECT_GT(world_.await(client_, bytes_before_short_answer(client_.env())), 95u << 20);
  world_.run_for(1s);
  EXPECT_EQ(server_.crowd->share_of_answers(), share) << "all room is given back";
}

TEST_F(PeerCrowdTest, AnAnswerThatGotItsRoomOutOfTurnStallsNoOther) {
  EXPECT_LT(world_.await(client_, time_for(client_.env(), {"alone", "alone", "alone", "alone, between"})), 1s);
}

TEST_F(PeerCrowdTest, ShortRequestsFollowEachOtherWhileMemoryIsShort) {
  std::vector<std::unique_ptr<Connection>> halves;
  while (!server_.crowd->full()) halves.push_back(half_a_frame());
  EXPECT_LT(world_.await(client_, time_for(client_.env(), std::vector<Bytes>(5, "short"))), 100ms);
}

TEST_F(PeerCrowdTest, RefusalsThatNobodyReadsAreBounded) {
  auto connection = world_.await(client_, dial(client_.env())).value();
  Bytes requests = frame_bytes({FrameKind::kRequest, Peer::kHelloType, 1, "hello", {}});
  for (uint64_t id = 2; id < 100'000; ++id) requests += frame_bytes({FrameKind::kRequest, 100, id, "refused", {}});
  const auto sent = connection->write({std::move(requests)});
  world_.run_for(5s);
  EXPECT_FALSE(server_.crowd->takes_answers()) << "they count";
  EXPECT_FALSE(server_.crowd->full()) << "and no further request is taken";
}

TEST_F(PeerCrowdTest, WhoSaysNothingIsClosed) {
  auto silent = world_.await(client_, dial(client_.env())).value();
  world_.run_for(1s);
  EXPECT_EQ(server_.crowd->size(), 1u);
  world_.run_for(PeerCrowd::kHelloWithin);
  EXPECT_EQ(server_.crowd->size(), 0u);
}

}  // namespace
}  // namespace understudy
