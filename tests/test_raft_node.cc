// The name node's log on the simulator: what was acknowledged is there after any
// kill, power cut or full disk; indexes are real; syncs are shared; snapshots shrink it.
#include <gtest/gtest.h>

#include <map>

#include "nm/raft/raft_node.h"
#include "tests/sim/sim_world.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// A database in memory that survives its process as far as it was made durable, and
// remembers what every index was, in every life.
struct Machine {
  std::map<uint64_t, Bytes> applied;
  std::map<uint64_t, Bytes> durable;
  bool power_lost = false;
};

struct Node {
  std::unique_ptr<RaftNode> raft;
  std::optional<Error> fatal;
  std::optional<Error> refused;
  std::vector<raft::Message> sent;
};

RaftNodeOptions small_options() {
  RaftNodeOptions options{.folder = "/nm/raft", .database_id = "db1"};
  options.snapshot_entries = 1000;
  options.segment_size = 64 << 10;
  options.free_bytes_min = 0;
  return options;
}

Task<Status> sync_machine(Env& env, Machine* machine) {
  auto upto = machine->applied;
  co_await sleep_for(env, 1ms);
  machine->durable = std::move(upto);
  co_return Status{};
}

Task<void> run_node(Env& env, Machine* machine, Node* node, RaftNodeOptions options) {
  // A new life begins with what the database has.
  machine->applied = machine->durable;
  options.applied_index = machine->applied.empty() ? 0 : machine->applied.rbegin()->first;
  RaftNodeHooks hooks{
      .apply = [machine](uint64_t index, BytesView command) {
        EXPECT_TRUE(machine->applied.empty() || machine->applied.rbegin()->first < index);
        machine->applied[index] = command;
        return "did " + Bytes(command);
      },
      .make_durable = [&env, machine] { return sync_machine(env, machine); },
      .accepts = nullptr,
      .fatal = [node](Error error) { node->fatal = error; },
      .send = [node](raft::Message message) { node->sent.push_back(std::move(message)); }};
  auto started = co_await RaftNode::start(env, options, hooks);
  if (!started) {
    node->refused = started.error();
    co_return;
  }
  node->raft = *std::move(started);
  // The member goes with this frame.
  struct Clear {
    Node* node;
    ~Clear() { node->raft.reset(); }
  } clear{node};
  while (true) co_await sleep_for(env, 1h);
}

class RaftNodeTest : public testing::Test {
 protected:
  void start() { start(small_options()); }
  void start(RaftNodeOptions options) {
    node_ = {};
    process_ = &world_.start(host_, "nm", [this, options](Env& env) { return run_node(env, &machine_, &node_, options); });
    world_.run_until([this] { return node_.raft || node_.refused || !process_->alive(); }, 10s);
  }
  void kill() { world_.kill(*process_); }
  Result<Applied> propose(Bytes command) { return world_.await(*process_, node_.raft->propose(std::move(command))); }
  void expect_all_acknowledged_are_there() {
    for (const auto& [index, command] : acknowledged_) {
      ASSERT_TRUE(machine_.applied.contains(index)) << index;
      EXPECT_EQ(machine_.applied[index], command) << index;
    }
  }
  void propose_all(int from, int to) {
    for (int i = from; i < to; ++i) {
      auto command = "command " + std::to_string(i);
      auto applied = propose(command);
      ASSERT_TRUE(applied) << applied.error().to_string();
      EXPECT_EQ(applied->result, "did " + command);
      acknowledged_[applied->index] = command;
    }
  }

  std::map<uint64_t, Bytes> acknowledged_;
  // The world goes first, and its processes with it.
  Machine machine_;
  Node node_;
  sim::SimWorld world_{7};
  sim::SimHost& host_ = world_.host("nm");
  sim::SimProcess* process_ = nullptr;
};

// By its reach the others find out that its folder was set back, so that is as far as it has acknowledged.
TEST_F(RaftNodeTest, AFollowerTellsAllThatItHasStoredAndThenAppliesIt) {
  constexpr uint64_t kLast = 100;
  RaftNodeOptions options = small_options();
  options.id = 2;
  options.joins = true;
  start(options);
  ASSERT_TRUE(node_.raft);
  const raft::Membership both{{1, raft::Role::kVoter, "a"}, {2, raft::Role::kVoter, "b"}};
  raft::Append append{.round = 1, .commit = kLast, .entries = {}};
  append.entries.push_back({1, 1, raft::EntryKind::kMembership, std::make_shared<const Bytes>(raft::encode(both))});
  for (uint64_t index = 2; index <= kLast; ++index)
    append.entries.push_back({index, 1, raft::EntryKind::kCommand, std::make_shared<const Bytes>("command")});
  node_.raft->received({.from = 1, .to = 2, .term = 1, .body = std::move(append)});
  const auto has_told = [&] {
    const auto* answer = node_.sent.empty() ? nullptr : std::get_if<raft::AppendAnswer>(&node_.sent.back().body);
    return answer != nullptr && answer->match == kLast;
  };
  ASSERT_TRUE(world_.run_until(has_told, 100ms));
  EXPECT_LT(machine_.applied.size(), kLast);
  ASSERT_EQ(node_.sent.back().reaches.size(), 1u);
  EXPECT_EQ(node_.sent.back().reaches[0].index, kLast);
  EXPECT_TRUE(world_.run_until([&] { return machine_.applied.size() == kLast; }, 100ms));
}

TEST_F(RaftNodeTest, IndexesAreRealAndGoOnAfterAKill) {
  start();
  ASSERT_TRUE(node_.raft);
  EXPECT_TRUE(node_.raft->is_leader());
  propose_all(0, 20);
  EXPECT_EQ(acknowledged_.begin()->first, 3u);  // 1 is the membership, 2 the first entry of who leads.
  EXPECT_EQ(acknowledged_.rbegin()->first, 22u);
  EXPECT_EQ(node_.raft->last_index(), 22u);
  kill();
  start();
  ASSERT_TRUE(node_.raft);
  EXPECT_TRUE(node_.raft->is_leader());
  EXPECT_EQ(node_.raft->applied_index(), 23u);
  expect_all_acknowledged_are_there();
  propose_all(20, 21);
  EXPECT_EQ(acknowledged_.rbegin()->first, 24u);
}

Task<void> propose_into(RaftNode* raft, Bytes command, std::map<uint64_t, Bytes>* acknowledged, int* refused) {
  auto applied = co_await raft->propose(command);
  if (applied) {
    (*acknowledged)[applied->index] = command;
  } else {
    ++*refused;
    EXPECT_EQ(applied.error().code, Code::kNoSpace);
  }
}

TEST_F(RaftNodeTest, ManyProposalsShareAppends) {
  start();
  int refused = 0;
  for (int i = 0; i < 500; ++i) process_->spawn(propose_into(node_.raft.get(), std::to_string(i), &acknowledged_, &refused));
  world_.run_until([&] { return acknowledged_.size() == 500; }, 10s);
  EXPECT_EQ(acknowledged_.size(), 500u);
  EXPECT_EQ(refused, 0);
  EXPECT_LE(node_.raft->appends(), 3u);
  for (int i = 0; i < 500; ++i) EXPECT_EQ(acknowledged_[3 + i], std::to_string(i));
}

TEST_F(RaftNodeTest, SnapshotsShrinkTheLogAndItGoesOn) {
  start();
  int refused = 0;
  for (int round = 0; round < 25; ++round) {
    for (int i = 0; i < 200; ++i) {
      process_->spawn(propose_into(node_.raft.get(), Bytes(100, 'a' + round), &acknowledged_, &refused));
    }
    world_.run_for(50ms);
  }
  ASSERT_EQ(acknowledged_.size(), 5000u);
  EXPECT_GE(node_.raft->snapshot_index(), 4001u);
  EXPECT_FALSE(host_.disk.peek("/nm/raft/log/0000000000000000.log"));
  uint64_t snapshot = node_.raft->snapshot_index();
  world_.power_cut(host_);
  world_.power_on(host_);
  start();
  ASSERT_TRUE(node_.raft);
  EXPECT_EQ(node_.raft->snapshot_index(), snapshot);
  EXPECT_EQ(node_.raft->last_index(), 5003u);
  expect_all_acknowledged_are_there();
  propose_all(0, 3);
  EXPECT_EQ(acknowledged_.rbegin()->first, 5006u);
}

TEST_F(RaftNodeTest, ManyBytesMakeASnapshotToo) {
  auto options = small_options();
  options.snapshot_bytes = 1 << 20;
  start(options);
  int refused = 0;
  for (int i = 0; i < 40; ++i) {
    process_->spawn(propose_into(node_.raft.get(), Bytes(100'000, 'x'), &acknowledged_, &refused));
    world_.run_for(50ms);
  }
  EXPECT_GE(node_.raft->snapshot_index(), 20u);
}

TEST_F(RaftNodeTest, AnotherOrOlderDatabaseIsRefused) {
  start();
  propose_all(0, 20);
  kill();
  auto lost_log = small_options();
  machine_.durable[100] = "from nowhere";
  start(lost_log);
  ASSERT_TRUE(node_.refused);
  EXPECT_EQ(node_.refused->code, Code::kConflict);
  machine_.durable.clear();
  start();
  int refused = 0;
  for (int i = 0; i < 1500; ++i) process_->spawn(propose_into(node_.raft.get(), "x", &acknowledged_, &refused));
  world_.run_for(1s);
  ASSERT_GT(node_.raft->snapshot_index(), 0u);
  kill();
  auto other = small_options();
  other.database_id = "db2";
  start(other);
  ASSERT_TRUE(node_.refused);
  EXPECT_EQ(node_.refused->code, Code::kCorrupt);
  machine_.durable.clear();  // An older copy of the database.
  start();
  ASSERT_TRUE(node_.refused);
  EXPECT_EQ(node_.refused->code, Code::kConflict);
}

TEST_F(RaftNodeTest, AFullDiskDelaysWhatWasTakenAndRefusesTheRest) {
  auto options = small_options();
  options.segment_size = 8192;  // Writes reach over the ends of segments.
  start(options);
  propose_all(0, 10);
  host_.disk.set_quota(54 << 10);
  // Fills it with many at once, several times.
  int refused = 0;
  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 30; ++i) process_->spawn(propose_into(node_.raft.get(), Bytes(1000, 'x'), &acknowledged_, &refused));
    world_.run_for(1s);
  }
  EXPECT_FALSE(node_.fatal);
  EXPECT_GT(refused, 30);
  EXPECT_LT(acknowledged_.size(), 70u);
  EXPECT_TRUE(node_.raft->is_leader());
  EXPECT_TRUE(world_.await(*process_, node_.raft->barrier()));
  EXPECT_EQ(propose(Bytes(100'000, 'y')).error().code, Code::kNoSpace);
  const int refused_before = refused + 1;
  host_.disk.set_quota(std::nullopt);
  world_.run_for(1s);
  // Each was done, or refused: nothing is left open.
  EXPECT_EQ(acknowledged_.size() + static_cast<size_t>(refused), 10u + 150u);
  EXPECT_EQ(refused + 1, refused_before);
  EXPECT_EQ(node_.raft->last_index(), acknowledged_.rbegin()->first);
  propose_all(10, 30);
  kill();
  start(options);
  expect_all_acknowledged_are_there();
}

// A crash with the disk full: what was acknowledged is there, and it goes on once there is room.
TEST_F(RaftNodeTest, AStartOnAFullDiskWaitsForRoom) {
  auto options = small_options();
  start(options);
  propose_all(0, 10);
  host_.disk.set_quota(1);  // Also without what was made ahead behind the log.
  kill();
  process_ = &world_.start(host_, "nm", [this, options](Env& env) { return run_node(env, &machine_, &node_, options); });
  world_.run_for(3s);
  EXPECT_FALSE(node_.raft);
  EXPECT_FALSE(node_.refused);
  host_.disk.set_quota(std::nullopt);
  world_.run_for(1s);
  ASSERT_TRUE(node_.raft);
  expect_all_acknowledged_are_there();
  propose_all(10, 20);
}

TEST_F(RaftNodeTest, TooLittleFreeSpaceRefusesBeforehand) {
  auto options = small_options();
  options.free_bytes_min = 1 << 20;
  start(options);
  propose_all(0, 3);
  host_.disk.set_quota(64 << 10);
  world_.run_for(1s);
  uint64_t last = node_.raft->last_index();
  host_.disk.set_quota(16 << 10);
  world_.run_for(1s);
  auto applied = propose("x");
  if (!applied) EXPECT_EQ(applied.error().code, Code::kNoSpace);
  host_.disk.set_quota(std::nullopt);
  world_.run_for(1s);
  EXPECT_TRUE(propose("x"));
  EXPECT_GE(node_.raft->last_index(), last);
}

TEST_F(RaftNodeTest, TheReserveIsForWhatMattersMost) {
  auto options = small_options();
  options.free_bytes_min = 64 << 10;
  start(options);
  host_.disk.put("/filler", Bytes(1 << 20, 'x'));
  auto takes = [&](uint64_t free_bytes, Reserve reserve) {
    host_.disk.set_quota(1 << 30);
    uint64_t used = (1 << 30) - host_.disk.space().free_bytes;
    host_.disk.set_quota(used + free_bytes);
    world_.run_for(1s);
    auto applied = world_.await(*process_, node_.raft->propose("x", reserve));
    if (!applied) EXPECT_EQ(applied.error().code, Code::kNoSpace);
    return applied.has_value();
  };
  EXPECT_TRUE(takes(80 << 10, Reserve::kNone));
  EXPECT_FALSE(takes(48 << 10, Reserve::kNone));
  EXPECT_TRUE(takes(48 << 10, Reserve::kHalf));
  EXPECT_FALSE(takes(24 << 10, Reserve::kHalf));
  EXPECT_TRUE(takes(24 << 10, Reserve::kAll));
}

TEST_F(RaftNodeTest, AFailingDiskIsFatalAndNothingIsAcknowledged) {
  start();
  propose_all(0, 3);
  host_.disk.fail_call(sim::DiskCall::kSync, 1);
  auto applied = propose("x");
  ASSERT_FALSE(applied);
  EXPECT_EQ(applied.error().code, Code::kUnavailable);
  EXPECT_TRUE(node_.fatal);
  EXPECT_FALSE(node_.raft->is_leader());
  EXPECT_FALSE(propose("y"));
}

// The power fails at every point where the disk could have been cut, each time in a world of its own.
// Entries 2 to 4 of a new leader take the place of entry 2 of an old one.
Task<Status> write_replaced_entry(Env& env, RaftDiskOptions options) {
  RaftDisk::Found found;
  CO_ASSIGN_OR_RETURN(auto disk, co_await RaftDisk::open(env, std::move(options), &found));
  disk->on_written([](uint64_t) {});
  const auto entry = [](uint64_t index, uint64_t term, const char* text) {
    return raft::Entry{.index = index, .term = term, .kind = raft::EntryKind::kCommand, .bytes = std::make_shared<const Bytes>(text)};
  };
  const std::vector entries{entry(2, 2, "never committed"), entry(2, 3, "committed"), entry(3, 3, "third"), entry(4, 3, "fourth")};
  for (uint64_t n = 0; n < entries.size(); ++n) {
    disk->write({.number = n + 1, .entries = {entries[n]}});
    while (!disk->idle()) co_await sleep_for(env, 1ms);
  }
  co_return Status{};
}

TEST_F(RaftNodeTest, DamageDoesNotBringBackAnEntryThatWasReplaced) {
  RaftNodeOptions options = small_options();
  options.had_others = true;
  sim::SimProcess& writer = world_.start(host_, "writer");
  const RaftDiskOptions on_disk{.folder = options.folder,
                                .self = {.id = 1, .role = raft::Role::kVoter, .address = "1"},
                                .segment_size = options.segment_size};
  ASSERT_TRUE(world_.await(writer, write_replaced_entry(writer.env(), on_disk)));
  world_.kill(writer);
  const std::string path = "/nm/raft/log/" + host_.disk.find("/nm/raft/log")->entries.begin()->first;
  ASSERT_TRUE(host_.disk.flip_bit(path, host_.disk.peek(path)->rfind("committed")));
  start(options);
  ASSERT_TRUE(node_.refused);
  EXPECT_TRUE(node_.refused->message.contains("is damaged behind entry 2")) << node_.refused->message;
}

TEST(RaftNodePowerCut, AtEveryWriteNothingAcknowledgedIsLost) {
  for (uint64_t point = 1; point < 150; ++point) {
    SCOPED_TRACE("power cut at disk call " + std::to_string(point));
    Machine machine;
    Node node;
    std::map<uint64_t, Bytes> acknowledged;
    sim::SimWorld world(point);
    auto& host = world.host("nm");
    auto options = small_options();
    options.snapshot_entries = 20;
    options.segment_size = 4096;
    host.disk.cut_power_at(point);
    for (int life = 0; life < 2; ++life) {
      if (life == 1) world.power_on(host);
      node = {};
      auto& process = world.start(host, "nm", [&](Env& env) { return run_node(env, &machine, &node, options); });
      world.run_until([&] { return node.raft || node.refused || !process.alive(); }, 10s);
      if (life == 1) {
        ASSERT_TRUE(node.raft) << node.refused->to_string();
        for (const auto& [index, command] : acknowledged) ASSERT_EQ(machine.applied[index], command) << index;
      }
      int refused = 0;
      for (int i = 0; node.raft && i < 40; ++i) {
        process.spawn(propose_into(node.raft.get(), std::to_string(life * 1000 + i), &acknowledged, &refused));
        if (i % 3 == 0) world.run_for(2ms);
      }
      if (process.alive()) world.run_for(100ms);
      if (life == 0 && process.alive()) world.power_cut(host);
    }
    ASSERT_GE(acknowledged.size(), 40u);
  }
}

}  // namespace
}  // namespace understudy
