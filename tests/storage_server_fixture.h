// A storage server in the simulator, with a name node that does as the test says, as a fixture.
#pragma once

#include <gtest/gtest.h>

#include "common/crypto/key_ring.h"
#include "common/wire/call.h"
#include "common/wire/convert.h"
#include "common/wire/settled_names.pb.h"
#include "ss/storage_server.h"
#include "tests/sim/sim_world.h"

namespace understudy {

using namespace std::chrono_literals;
using sim::SimProcess;
using sim::SimWorld;

inline constexpr char kKey[] = "the key of this test's capabilities";
inline constexpr int64_t kNow = int64_t{1'700'000'000} * 1'000'000;  // NM time.

inline Bytes signed_capability(const wire::Capability& capability, std::string key = kKey) {
  KeyRing ring("understudy capability", 16);
  ring.set({{1, std::move(key)}});
  return ring.sign(1, capability.SerializeAsString());
}

inline wire::Capability capability_for(uint64_t file, uint64_t epoch) {
  wire::Capability capability;
  capability.set_file_id(file);
  capability.set_right(wire::RIGHT_WRITE);
  capability.set_user("admin");
  capability.set_access_generation(1);
  capability.set_epoch(epoch);
  capability.set_issued_us(kNow);
  capability.set_expires_us(kNow + int64_t{3600} * 1'000'000);
  auto* name = capability.mutable_name();
  name->set_object_id(file);
  name->set_kind(wire::KIND_FILE);
  name->set_folder_id(1);
  name->set_name("f" + std::to_string(file));
  name->set_meta_version(3);
  return capability;
}

// As whoever may do all.
template <class Request>
Request permitted(Request request) {
  if constexpr (requires { request.mutable_capability(); }) {
    if (request.capability().empty())
      request.set_capability(signed_capability(capability_for(request.file_id(), request.epoch())));
  }
  return request;
}

// Registers everybody, answers heartbeats with the lease of `lease_epoch`, and
// confirms announcements that go on where the last ended, as a name node does.
class ScriptedNameNode : public PeerHandler {
 public:
  Task<void> run(Env& env) {
    env_ = &env;
    auto listener = env.net.listen("nm:7400");
    CHECK(listener.has_value());
    TaskGroup connections(env.executor);
    for (;;) {
      auto connection = co_await (*listener)->accept();
      CHECK(connection.has_value());
      connections.spawn(serve(env, std::move(*connection)));
    }
  }

  Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes message, Bytes) override {
    switch (type) {
      case wire::HELLO: {
        wire::HelloReply reply;
        reply.set_protocol_version(1);
        co_return make_reply(reply);
      }
      case wire::REGISTER: {
        registrations.push_back(*parse_message<wire::RegisterRequest>(message));
        if (refusal) co_return std::unexpected(*refusal);
        if (full) co_return fail(Code::kNoSpace, "the name node's disk is full");
        server = peer;
        wire::RegisterReply reply;
        reply.set_cluster_id("c1");
        reply.set_announced_lsn(announced_lsn);
        if (registrations.back().serving()) reply.set_acting_epoch(registrations.back().epoch());
        reply.set_heartbeat_interval_ms(100);
        reply.set_failure_timeout_ms(1000);
        reply.set_pair("ss1");
        reply.set_server_time_us(kNow);
        reply.set_retain_deleted_ms(-1);
        auto* key = reply.add_capability_keys();
        key->set_id(1);
        key->set_secret(kKey);
        co_return make_reply(reply);
      }
      case wire::HEARTBEAT: {
        ++heartbeats;
        wire::HeartbeatReply reply;
        if (granting && parse_message<wire::HeartbeatRequest>(message)->epoch() == lease_epoch) {
          reply.set_lease_epoch(lease_epoch);
          reply.set_lease_ms(800);
        }
        co_return make_reply(reply);
      }
      case wire::ANNOUNCE: {
        auto request = *parse_message<wire::AnnounceRequest>(message);
        ++announcements_in_flight;
        EXPECT_EQ(announcements_in_flight, 1);
        co_await sleep_for(*env_, 5ms);
        --announcements_in_flight;
        if (full) co_return fail(Code::kNoSpace, "the name node's disk is full");
        if (request.from_lsn() != announced_lsn || request.epoch() != lease_epoch) {
          co_return fail(Code::kStaleEpoch, "not so");
        }
        for (const auto& item : request.items()) announced.push_back(item);
        announced_lsn = request.to_lsn();
        if (lose_announce_answers > 0 && lose_announce_answers--) {
          peer->close();
          co_return fail(Code::kUnavailable, "lost");
        }
        wire::AnnounceReply reply;
        reply.set_announced_lsn(announced_lsn);
        co_return make_reply(reply);
      }
      case wire::SETTLED_NAMES: {
        ++names_asked;
        if (!names_settled) co_return fail(Code::kUnavailable, "nobody can say");
        wire::SettledNamesReply reply;
        reply.set_index(*names_settled);
        reply.set_age_us(names_age_us);
        co_return make_reply(reply);
      }
      case wire::KEPT_FILES: co_return make_reply(wire::KeptFilesReply());
      case wire::LEAVE:
        if (!parse_message<wire::LeaveRequest>(message)->hand_over()) ++leaves;
        co_return make_reply(wire::Done());
      default: co_return fail(Code::kInvalid, "?");
    }
  }
  void closed(Peer* peer) override {
    if (server == peer) server = nullptr;
  }

  Peer* server = nullptr;  // The registered server's connection.
  std::optional<Error> refusal;
  bool full = false;  // Its disk.
  bool granting = true;
  uint64_t lease_epoch = 0;
  uint64_t announced_lsn = 0;
  int announcements_in_flight = 0;
  int lose_announce_answers = 0;
  int heartbeats = 0;
  int leaves = 0;
  std::optional<uint64_t> names_settled;  // Not set: it cannot say.
  int64_t names_age_us = 0;
  int names_asked = 0;
  std::vector<wire::RegisterRequest> registrations;
  std::vector<wire::AnnounceItem> announced;

 private:
  Task<void> serve(Env& env, std::unique_ptr<Connection> connection) {
    Peer peer(env, std::move(connection), this);
    co_await peer.run();
    announcements_in_flight = 0;
  }
  Env* env_ = nullptr;
};

inline Task<Result<ReplyWithBody<wire::ReadReply>>> receive(Future<Result<Reply>> waiting) {
  return parse_reply_with_body<wire::ReadReply>(waiting);
}

class StorageServerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    world_.host("nm").act_as(PeerIdentity::Role::kNameNode, "nm1");
    world_.host("ss1").act_as(PeerIdentity::Role::kStorageServer, "ss1");
    world_.start(world_.host("nm"), "nm", [this](Env& env) { return nm_.run(env); });
    start_server();
  }

  static Task<void> run_server(Env& env, StorageServerOptions options, StorageServerTest* test) {
    StorageServer server(env, options);
    test->server_ = &server;
    co_await server.run();
    test->ended_ = server.result();
    test->server_ = nullptr;
  }
  void start_server(const std::string& name = "ss1") {
    ended_.reset();
    StorageServerOptions options;
    options.name = name;
    options.folder = "/data";
    options.name_nodes = {"nm:7400"};
    options.listen = "ss1:7000";
    auto before = nm_.registrations.size();
    process_ = &world_.start(world_.host("ss1"), "ss1",
                             [options, this](Env& env) { return run_server(env, options, this); });
    world_.run_until([&] { return nm_.registrations.size() > before || ended_; }, 10s);
    world_.run_for(20ms);
  }
  void kill_server() {
    world_.kill(*process_);
    server_ = nullptr;
    world_.run_for(20ms);
  }

  // ---- As the name node
  template <class Response, class Request>
  Result<Response> order(uint16_t type, const Request& request, Bytes body = {}) {
    if (nm_.server == nullptr) return fail(Code::kUnavailable, "no server");
    auto* process = world_.find_process("nm");
    return world_.await(*process, call<Response>(nm_.server, type, request, 10s, std::move(body)));
  }
  // Gives it the epoch, and a lease as soon as it asks.
  void serve(uint64_t epoch) {
    nm_.lease_epoch = epoch;
    wire::ServeRequest request;
    request.set_epoch(epoch);
    auto reply = order<wire::ServeReply>(wire::SERVE, request);
    ASSERT_TRUE(reply) << reply.error().to_string();
    world_.run_for(150ms);
  }

  // ---- As a client
  struct Client {
    std::unique_ptr<Peer> peer;
    SimProcess* process = nullptr;
  };
  Task<Result<Unit>> dial(Client* client) {
    auto connection = co_await client->process->env().net.connect("ss1:7000", 1s);
    if (!connection) co_return std::unexpected(connection.error());
    client->peer = std::make_unique<Peer>(client->process->env(), std::move(*connection), nullptr);
    client->process->spawn(client->peer->run());
    wire::HelloRequest hello;
    hello.set_protocol_version(1);
    hello.set_role(wire::HelloRequest::CLIENT);
    hello.set_name("admin");
    auto reply = co_await call<wire::HelloReply>(client->peer.get(), wire::HELLO, hello, 1s);
    if (!reply) co_return std::unexpected(reply.error());
    co_return Unit{};
  }
  Client connect() {
    Client client;
    client.process = &world_.start(world_.host("client"), "client");
    auto dialled = world_.await(*client.process, dial(&client));
    EXPECT_TRUE(dialled) << dialled.error().to_string();
    return client;
  }
  Client& client() {
    if (!client_.peer || client_.peer->closed()) client_ = connect();
    return client_;
  }
  template <class Response, class Request>
  Result<Response> ask(Client& from, uint16_t type, const Request& request, Bytes body = {}) {
    return world_.await(*from.process,
                        call<Response>(from.peer.get(), type, permitted(request), 30s, std::move(body)));
  }
  static std::string word(const Result<wire::VersionReply>& reply) {
    if (!reply) return std::string(code_name(reply.error().code));
    return from_wire(reply->version()).to_string() + "@" + std::to_string(reply->epoch());
  }
  static wire::PutRequest put_request(uint64_t file, uint64_t epoch, uint64_t sequence) {
    wire::PutRequest request;
    request.set_file_id(file);
    request.set_epoch(epoch);
    request.mutable_request()->set_client(9);
    request.mutable_request()->set_sequence(sequence);
    request.mutable_name()->set_object_id(file);
    request.mutable_name()->set_kind(wire::KIND_FILE);
    request.mutable_name()->set_folder_id(1);
    request.mutable_name()->set_name("f" + std::to_string(file));
    request.mutable_name()->set_meta_version(3);
    request.set_user("admin");
    return request;
  }
  // "1.2@7": version and epoch of the answer, or the code of the refusal.
  std::string put(uint64_t file, uint64_t epoch, uint64_t sequence, Bytes content) {
    return word(
        ask<wire::VersionReply>(client(), wire::PUT, put_request(file, epoch, sequence), std::move(content)));
  }
  std::string read(uint64_t file, uint64_t epoch, Version version = {}) {
    wire::ReadRequest request;
    request.set_file_id(file);
    request.set_epoch(epoch);
    request.set_length(kChunkSizeMax);
    *request.mutable_version() = to_wire(version);
    auto reply = world_.await(
        *client().process,
        receive(client().peer->call(wire::READ, permitted(request).SerializeAsString(), {}, 10s)));
    if (!reply) return std::string(code_name(reply.error().code));
    // Also of whoever asks without an epoch, as long as this server acts (test_epoch_fence).
    EXPECT_TRUE(reply->message.linearizable() || epoch == 0);
    return reply->body;
  }
  wire::VersionRecord record(uint64_t file, Version version, Version parent, Bytes content) {
    wire::VersionRecord record;
    record.set_file_id(file);
    *record.mutable_version() = to_wire(version);
    *record.mutable_parent() = to_wire(parent);
    record.mutable_request()->set_client(77);
    record.mutable_request()->set_sequence(version.counter);
    record.set_kind(wire::CHANGE_PUT);
    record.set_size_bytes(content.size());
    record.set_time_us(1);
    *record.mutable_name() = put_request(file, 0, 0).name();
    record.set_inline_content(std::move(content));
    return record;
  }
  Result<wire::ApplyReply> apply(uint64_t epoch, wire::VersionRecord version) {
    wire::ApplyRequest request;
    request.set_epoch(epoch);
    *request.add_items()->mutable_version() = std::move(version);
    return order<wire::ApplyReply>(wire::APPLY, request);
  }
  std::string set_aside(uint64_t epoch, uint64_t file, Version keep) {
    wire::SetAsideRequest request;
    request.set_epoch(epoch);
    auto* item = request.add_items();
    item->set_file_id(file);
    *item->mutable_keep() = to_wire(keep);
    auto reply = order<wire::SetAsideReply>(wire::SET_ASIDE, request);
    return reply ? "ok" : reply.error().to_string();
  }

  SimWorld world_{7};
  ScriptedNameNode nm_;
  SimProcess* process_ = nullptr;
  StorageServer* server_ = nullptr;
  std::optional<Status> ended_;
  Client client_;
};

}  // namespace understudy
