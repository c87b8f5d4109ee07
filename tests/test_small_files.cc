// What the small files of a tree cost on a client's line (docs/decisions/0038): they are read many at once,
// and what the store has of a touched or grown one does not travel.
#include <gtest/gtest.h>

#include "client/session/gathered_reads.h"
#include "common/wire/call.h"
#include "tests/slow_lines.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

class SmallFilesTest : public SlowLines {
 protected:
  // Of all lines, for each file of the tree.
  uint64_t bytes_of(const std::string& line) {
    const uint64_t before = world_.net().bytes_delivered();
    end(begin(line));
    return (world_.net().bytes_delivered() - before) / tree_.size();
  }
  // Each file is written anew, as `change` leaves it.
  void rewrite(const std::function<void(Bytes&)>& change) {
    for (auto& [name, content] : tree_) {
      change(content);
      SimDisk& disk = world_.host("alice").disk;
      disk.put("/tree" + name, content);
      disk.find("/tree" + name)->modified += 1s;
    }
    world_.run_for(5s);
  }
  Duration sync_over_narrow_line() {
    set_lines_of("alice", {.bytes_per_second = 100'000});
    const Duration took = end(begin("SYNC /tree /t"));
    set_lines_of("alice", {});
    end(begin("WAIT"));
    return took;
  }
  ptrdiff_t versions_of(const std::string& path) {
    const CommandRun& past = begin("HISTORY " + path);
    end(past);
    return std::ranges::count(past.output(), '\n');
  }
  void expect_fetched() {
    for (const auto& [name, content] : tree_)
      EXPECT_TRUE(world_.host("alice").disk.peek("/back" + name) == content) << name;
  }
};

TEST_F(SmallFilesTest, AreFetchedAndComparedManyAtOnce) {
  make_tree(2000, 1000, 20);
  put_tree();
  world_.run_for(5s);
  EXPECT_LT(bytes_of("GET -r /t /back"), 1000u + 120);
  expect_fetched();
  EXPECT_LT(bytes_of("SYNC --checksum /tree /t"), 130u);
  EXPECT_LT(answers_[wire::READ], 100u);
  EXPECT_LT(answers_[wire::READ_FILES], 200u);
}

// A long one would be late from a slow disk, before anything has shown that the server is there.
TEST_F(SmallFilesTest, TheFirstBatchesAreShort) {
  make_tree(300, 1000);
  put_tree();
  std::vector<int> files;
  cluster_.watch_answers([&files](const std::string&, uint16_t type, const Reply& reply) {
    if (type == wire::READ_FILES)
      files.push_back(parse_message<wire::ReadFilesReply>(reply.message)->files_size());
  });
  get_tree();
  cluster_.watch_answers(nullptr);
  ASSERT_FALSE(files.empty());
  EXPECT_LE(files.front(), 4);
  EXPECT_EQ(std::ranges::max(files), 64);
}

TEST_F(SmallFilesTest, OneThatDiffersAmongManyIsFound) {
  make_tree(200, 1000);
  put_tree();
  tree_["/f150"][999] ^= 1;
  world_.host("alice").disk.put("/tree/f150", tree_["/f150"]);
  const CommandRun& sync = begin("SYNC --checksum /tree /t");
  end(sync);
  EXPECT_TRUE(sync.output().contains("199 files unchanged")) << sync.output();
  get_tree();
}

TEST_F(SmallFilesTest, OneThatHasGrownOrShrunkSinceItsListingComesWhole) {
  make_tree(3000, 1000);
  put_tree();
  world_.host("bob").disk.put("/longer", tree_["/f998"] = some_bytes(1, 50'000));
  world_.host("bob").disk.put("/shorter", tree_["/f999"] = "x");
  SimClient& bob = cluster_.client("bob");
  set_lines_of("alice", {.bytes_per_second = 1'000'000});
  const CommandRun& get = begin("GET -r /t /back");
  ASSERT_TRUE(world_.run_until([&] { return answers_[wire::READ_FILES] > 0; }, 10s));
  for (const char* line : {"PUT /longer /t/f998", "PUT /shorter /t/f999"}) end(bob.begin(line));
  end(get);
  expect_fetched();
}

TEST_F(SmallFilesTest, AreGatheredFromAfarToo) {
  make_tree(1000, 1000);
  put_tree();
  for (const char* server : {"nm", "ss1", "ss1_backup"})
    world_.net().set_link("bob", server, {.latency_min = 140ms, .latency_max = 140ms});
  end(cluster_.client("bob").begin("GET -r /t /back"));
  EXPECT_LT(answers_[wire::READ], 50u);
}

TEST_F(SmallFilesTest, APrimaryThatIsSilentFromTheStartIsNotWaitedFor) {
  make_tree(1000, 1000);
  put_tree();
  world_.net().partition("alice", "ss1");
  EXPECT_LT(get_tree(), 450ms);
  world_.net().partition("bob", "ss1");
  EXPECT_LT(end(cluster_.client("bob").begin("GET -r /t /back")), 300ms) << "it has no connection yet";
}

TEST_F(SmallFilesTest, NorOneThatFallsSilent) {
  make_tree(3000, 1000);
  put_tree();
  const CommandRun& get = begin("GET -r /t /back");
  ASSERT_TRUE(world_.run_until([&] { return answers_[wire::READ_FILES] > 5; }, 10s));
  world_.net().partition("alice", "ss1");
  EXPECT_LT(end(get), 1s);
  expect_fetched();
}

TEST_F(SmallFilesTest, ALineThatStallsBringsLittleTwice) {
  make_tree(200, 10'000);
  put_tree();
  set_lines_of("alice", {.bytes_per_second = 200'000});
  const CommandRun& get = begin("GET -r /t /back");
  world_.run_for(3s);
  for (const char* server : {"ss1", "ss1_backup"}) world_.net().partition(server, "alice");
  world_.run_for(2s);
  world_.net().heal_all();
  end(get);
  expect_fetched();
  EXPECT_LT(read_bytes_, 210 * 10'000u);
}

TEST_F(SmallFilesTest, TouchedOnesDoNotComeBack) {
  make_tree(300, 20'000, 20);
  put_tree();
  get_tree();
  int n = 0;
  rewrite([&](Bytes& content) { content[100] ^= static_cast<char>(++n % 30 == 0); });
  put_tree();
  SimDisk& disk = world_.host("alice").disk;
  const std::string first = "/back" + tree_.begin()->first;
  const auto inode = disk.find(first);
  EXPECT_LT(bytes_of("SYNC --back /t /back"), 20'000u / 30 + 400);
  EXPECT_EQ(disk.find(first), inode);
  expect_fetched();
  EXPECT_LT(bytes_of("SYNC --back /t /back"), 100u) << "they have their new times";
}

TEST_F(SmallFilesTest, OnesThatAreAllNewAreSoonNotComparedAnyMore) {
  make_tree(2000, 1000, 20);
  put_tree();
  get_tree();
  rewrite([](Bytes& content) { content[100] ^= 1; });
  put_tree();
  const uint64_t reads = reads_;
  get_tree();
  EXPECT_LT(reads_ - reads, 2000u * 3 / 2);
}

TEST_F(SmallFilesTest, TouchedOnesDoNotTravel) {
  make_tree(200, 10'000);
  put_tree();
  rewrite([](Bytes&) {});
  EXPECT_LT(sync_over_narrow_line(), 1s) << "their contents take 20 s";
  EXPECT_EQ(versions_of("/t/f1"), 2);
  const CommandRun& again = begin("SYNC /tree /t");
  end(again);
  EXPECT_TRUE(again.output().contains("200 files unchanged")) << again.output();
  expect_whole_on_backup();
}

TEST_F(SmallFilesTest, OfGrownOnesOnlyTheEndTravels) {
  make_tree(20, 10'000);
  make_tree(5, 400'000, 1);
  put_tree();
  rewrite([](Bytes& content) { content += "One more line.\n"; });
  EXPECT_LT(sync_over_narrow_line(), 1s) << "their contents take 22 s";
  expect_whole_on_backup();
}

TEST_F(SmallFilesTest, ChangedOnesTravelOnce) {
  make_tree(100, 10'000);
  put_tree();
  int n = 0;
  rewrite([&n](Bytes& content) {
    if (++n % 2 == 0) content[9999] ^= 1;
    if (n % 3 == 0) content += "more";
  });
  EXPECT_LT(sync_over_narrow_line(), 6s) << "half of them take 5 s";
  EXPECT_EQ(versions_of("/t/f1"), 2);
  expect_whole_on_backup();
}

// It knows READ alone, and answers with the name.
class OlderServer : public PeerHandler {
 public:
  Task<void> run(Env& env) {
    const auto listener = env.net.listen("ss1:7000").value();
    Peer peer(env, (co_await listener->accept()).value(), this);
    co_await peer.run();
  }
  Task<Result<Reply>> handle(Peer*, uint16_t type, Bytes message, Bytes) override {
    if (type == wire::HELLO) co_return Reply{};
    if (type == wire::READ)
      co_return Reply{.body = parse_message<wire::ReadRequest>(message)->in_folder().name()};
    ++refused;
    co_return fail(Code::kInvalid, "a storage server does not take this call from a client");
  }
  int refused = 0;
};

Task<void> read_into(Task<client::CallOutcome> reading, std::set<Bytes>* bodies_outliving) {
  bodies_outliving->insert((co_await reading).result.value().body);
}

Task<std::set<Bytes>> read_in_rounds(Env& env) {
  client::Links links(env, "ann", 1, {});
  client::GatheredReads gathered(env, &links);
  wire::Endpoint server;
  server.set_address("ss1:7000");
  std::set<Bytes> bodies;
  std::optional<client::Hedges::One> hedge;
  for (const char* round : {"abc", "def"}) {
    TaskGroup reading(env.executor);
    for (const char name : std::string_view(round)) {
      wire::ReadRequest request;
      request.mutable_in_folder()->set_name(std::string(1, name));
      reading.spawn(read_into(gathered.read(server, std::move(request), 1s, &hedge), &bodies));
    }
    co_await reading.join();
  }
  co_return bodies;
}

TEST(GatheredReadsTest, AnOlderServerIsAskedFileByFile) {
  OlderServer older;
  SimWorld world(1);
  world.host("ss1").act_as(PeerIdentity::Role::kStorageServer, "ss1");
  world.start(world.host("ss1"), "ss1", [&](Env& env) { return older.run(env); });
  world.run_for(1ms);
  SimProcess& ann = world.start(world.host("ann"), "ann");
  EXPECT_EQ(world.await(ann, read_in_rounds(ann.env())), (std::set<Bytes>{"a", "b", "c", "d", "e", "f"}));
  EXPECT_EQ(older.refused, 1);
}

}  // namespace
}  // namespace understudy::sim
