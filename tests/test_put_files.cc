// Many small files in one request: at a storage server each is let in, written, refused and repeated as a PUT
// of its own; a session puts a batch with one request to each server, and each file once, whatever is lost on
// the way.
#include <gtest/gtest.h>

#include "common/crypto/keyed_hash.h"
#include "common/wire/trees.pb.h"
#include "tests/sim/cluster.h"
#include "tests/storage_server_fixture.h"

namespace understudy {
namespace {

class PutFilesTest : public StorageServerTest {
 protected:
  void SetUp() override {
    StorageServerTest::SetUp();
    serve(7);
  }
  struct One {
    uint64_t file;
    uint64_t sequence;
    Bytes content;
    wire::PutRequest more = {};
    uint32_t kept = 0;
  };
  // "1.2@7 EXISTS ": of each its version and epoch, or its refusal.
  std::string put_all(const std::vector<One>& files) { return outcomes(begin_all(files)); }
  Future<Result<Reply>> begin_all(const std::vector<One>& files) {
    wire::PutFilesRequest request;
    request.set_hash_key(Bytes(32, 'k'));
    Bytes body;
    for (const One& one : files) {
      auto* file = request.add_files();
      wire::PutRequest put = put_request(one.file, 7, one.sequence);
      put.MergeFrom(one.more);
      *file->mutable_put() = permitted(put);
      file->set_size(static_cast<uint32_t>(one.content.size()));
      file->set_kept(one.kept);
      file->set_kept_hash(HashKey::parse(request.hash_key())->hash(one.content.substr(0, one.kept)));
      body.append(one.content, std::min<size_t>(one.kept, one.content.size()));
    }
    return client().peer->call(wire::PUT_FILES, request.SerializeAsString(), body, 10s);
  }
  std::string outcomes(Future<Result<Reply>> asked) {
    auto reply = world_.await(*client().process, parse_reply<wire::PutFilesReply>(asked));
    if (!reply) return std::string(code_name(reply.error().code));
    std::string text;
    for (const auto& file : reply->files()) {
      text += file.code() == 0 ? word(file.version()) : std::string(code_name(code_from_number(file.code())));
      text += file.wants_all() ? "(all) " : " ";
    }
    return text;
  }
};

TEST_F(PutFilesTest, EachIsAnsweredByItself) {
  EXPECT_EQ(put(5, 7, 1, "there"), "7.1@7");
  wire::PutRequest exclusive, strangers, late;
  exclusive.set_exclusive(true);
  strangers.set_capability(signed_capability(capability_for(99, 7)));
  late.set_epoch(6);
  EXPECT_EQ(put_all({{5, 2, "no", exclusive},
                     {6, 3, "six"},
                     {7, 4, "no", strangers},
                     {8, 5, ""},
                     {9, 6, "no", late},
                     {5, 7, "again"}}),
            "EXISTS 7.1@7 DENIED 7.1@7 STALE_EPOCH 7.2@7 ");
  EXPECT_EQ(read(5, 7) + read(6, 7) + read(7, 7) + read(8, 7) + read(9, 7), "againsixNOT_FOUNDNOT_FOUND");
}

TEST_F(PutFilesTest, ARepeatGetsTheFirstAnswers) {
  EXPECT_EQ(put_all({{5, 1, "five"}, {6, 2, "six"}}), "7.1@7 7.1@7 ");
  EXPECT_EQ(put_all({{6, 2, "other"}, {5, 1, "other"}, {7, 3, "seven"}}), "7.1@7 7.1@7 7.1@7 ");
  // By itself too, and the other way round.
  EXPECT_EQ(put(5, 7, 1, "other"), "7.1@7");
  EXPECT_EQ(put(8, 7, 4, "eight"), "7.1@7");
  EXPECT_EQ(put_all({{8, 4, "other"}}), "7.1@7 ");
  EXPECT_EQ(read(5, 7) + read(6, 7) + read(8, 7), "fivesixeight");
}

TEST_F(PutFilesTest, TogetherTheyWaitForOneSync) {
  auto& disk = world_.host("ss1").disk;
  world_.run_for(1s);
  std::vector<One> files;
  for (uint64_t i = 0; i < 100; ++i) files.push_back({10 + i, 10 + i, "x"});
  const uint64_t before = disk.calls(sim::DiskCall::kSync);
  EXPECT_EQ(put_all(files).substr(0, 6), "7.1@7 ");
  EXPECT_LE(disk.calls(sim::DiskCall::kSync) - before, 3u);
}

TEST_F(PutFilesTest, WhatDoesNotFitItsBodyIsRefused) {
  wire::PutFilesRequest request;
  *request.add_files()->mutable_put() = permitted(put_request(5, 7, 1));
  request.mutable_files(0)->set_size(6);
  for (const Bytes& body : {Bytes("short"), Bytes("longer than that")}) {
    auto reply = ask<wire::PutFilesReply>(client(), wire::PUT_FILES, request, body);
    ASSERT_FALSE(reply);
    EXPECT_EQ(reply.error().code, Code::kInvalid);
  }
  EXPECT_EQ(read(5, 7), "NOT_FOUND");
}

TEST_F(PutFilesTest, WhatIsKeptMustBeTheNewestContent) {
  EXPECT_EQ(put_all({{5, 1, "five"}, {6, 2, "six"}, {7, 3, "seven"}, {8, 4, "eight"}}),
            "7.1@7 7.1@7 7.1@7 7.1@7 ");
  EXPECT_EQ(put_all({{5, 5, "five", {}, 4},
                     {7, 6, "SEVEN and", {}, 5},
                     {6, 7, "sixty", {}, 3},
                     {8, 8, "eig", {}, 3},
                     {9, 9, "nine", {}, 4}}),
            "7.2@7 CONFLICT(all) 7.2@7 CONFLICT(all) CONFLICT(all) ");
  EXPECT_EQ(read(5, 7) + read(6, 7) + read(7, 7) + read(8, 7) + read(9, 7), "fivesixtyseveneightNOT_FOUND");
  // Under the same numbers: one that was refused, and one that was done.
  EXPECT_EQ(put_all({{7, 6, "SEVEN and"}, {6, 7, "sixty"}}), "7.2@7 7.2@7 ");
  EXPECT_EQ(read(7, 7), "SEVEN and");
}

TEST_F(PutFilesTest, WhoMayNotWriteLearnsNothingByAGuess) {
  EXPECT_EQ(put(5, 7, 1, "five"), "7.1@7");
  wire::PutRequest strangers;
  strangers.set_capability(signed_capability(capability_for(99, 7)));
  EXPECT_EQ(put_all({{5, 2, "five", strangers, 4}}), "DENIED ");
  EXPECT_EQ(put_all({{5, 3, "nine", strangers, 4}}), "DENIED ");
  EXPECT_EQ(put(5, 7, 4, "next"), "7.2@7");
}

TEST_F(PutFilesTest, WhatIsKeptCountsTowardsTheLimit) {
  const Bytes half(kChunkSizeMax / 2, 'x');
  EXPECT_EQ(put_all({{5, 1, half, {}, kChunkSizeMax / 2}, {6, 2, half + "x"}}), "INVALID");
  EXPECT_EQ(put_all({{5, 1, "five", {}, 5}}), "INVALID");
}

TEST_F(PutFilesTest, OnlySoMuchIsKeptAtOnce) {
  const Bytes content(kChunkSizeMax, 'x');
  for (uint64_t file = 10; file < 43; ++file) EXPECT_EQ(put(file, 7, file, content), "7.1@7");
  world_.host("ss1").disk.set_latency({1ms, 1ms}, {200ms, 200ms}, {1ms, 1ms});
  std::vector<Future<Result<Reply>>> asked;
  for (uint64_t file = 10; file < 43; ++file)
    asked.push_back(begin_all({{file, 100 + file, content, {}, kChunkSizeMax}}));
  std::map<std::string, int> answers;
  for (const auto& one : asked) ++answers[outcomes(one)];
  EXPECT_EQ(answers, (std::map<std::string, int>{{"7.2@7 ", 32}, {"CONFLICT(all) ", 1}}));
  EXPECT_EQ(put_all({{10, 200, content, {}, kChunkSizeMax}}), "7.3@7 ");
}

// Its sender may have broken it off.
TEST_F(PutFilesTest, ALaterWriteIsNotUndoneByOneThatWaitsForWhatItKeeps) {
  const Bytes first(100'000, 'f');
  EXPECT_EQ(put(5, 7, 1, first), "7.1@7");
  world_.host("ss1").disk.set_latency({1ms, 1ms}, {1ms, 1ms}, {200ms, 200ms});
  const auto early = begin_all({{5, 2, first + " and more", {}, 100'000}});
  EXPECT_EQ(put(5, 7, 3, "later"), "7.2@7");
  EXPECT_EQ(outcomes(early), "CONFLICT(all) ");
  EXPECT_EQ(read(5, 7), "later");
}

// ---- A session's batches, on a whole cluster.

class BatchTest : public ::testing::Test {
 protected:
  void start(const std::vector<std::string>& servers) {
    cluster_.start("nm");
    for (const std::string& server : servers) cluster_.start(server);
    auto all_there = [&] {
      auto status = cluster_.status();
      size_t there = 0;
      for (int i = 0; status && i < status->pairs_size(); ++i) {
        for (const auto& half : status->pairs(i).members())
          there += half.in_sync() && status->pairs(i).serving();
      }
      return there == servers.size();
    };
    for (int i = 0; i < 300 && !all_there(); ++i) world_.run_for(100ms);
    ASSERT_TRUE(all_there());
    cluster_.client("ann");
  }
  using Outcomes = std::vector<Result<wire::VersionReply>>;
  static std::vector<client::SmallFile> files(uint64_t count) {
    std::vector<client::SmallFile> files;
    for (uint64_t i = 0; i < count; ++i)
      files.push_back({"/f" + std::to_string(i), "content " + std::to_string(i), {}});
    return files;
  }
  static Task<void> put(client::Session* session, std::vector<client::SmallFile> files,
                        std::optional<Outcomes>* into) {
    auto putting = session->put_files(std::move(files));
    into->emplace(co_await putting);
  }
  // Everything acknowledged, as written, and once.
  void check(const std::optional<Outcomes>& outcomes, uint64_t count) {
    ASSERT_TRUE(outcomes);
    ASSERT_EQ(outcomes->size(), count);
    auto& session = cluster_.client("ann").session();
    for (uint64_t i = 0; i < count; ++i) {
      const std::string path = "/f" + std::to_string(i);
      ASSERT_TRUE((*outcomes)[i]) << path << ": " << (*outcomes)[i].error().to_string();
      auto stat = cluster_.client("ann").await(session.stat(path, false), 60s);
      ASSERT_TRUE(stat && *stat) << path;
      EXPECT_EQ((*stat)->versions(), 1u) << path;
      auto read = cluster_.client("ann").await(session.read(path, {.length = 100}), 60s);
      ASSERT_TRUE(read && *read) << path;
      EXPECT_EQ((*read)->bytes, "content " + std::to_string(i));
    }
  }

  sim::SimWorld world_{3};
  sim::Cluster cluster_{world_};
};

// What is in one folder is at one pair.
TEST_F(BatchTest, GoesWithOneRequest) {
  std::map<std::pair<std::string, uint16_t>, int> answers;
  cluster_.watch_answers([&](const std::string& server, uint16_t type, const Reply&) {
    if (type == wire::PUT || type == wire::PUT_FILES) ++answers[{server, type}];
  });
  start({"ss1", "ss1_backup", "ss2", "ss2_backup"});
  auto& ann = cluster_.client("ann");
  check(ann.await(ann.session().put_files(files(60)), 60s), 60);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers.begin()->first.second, wire::PUT_FILES);
  EXPECT_EQ(answers.begin()->second, 1);
}

TEST_F(BatchTest, LosesAnAnswerAndWritesNothingTwice) {
  start({"ss1", "ss1_backup"});
  auto& ann = cluster_.client("ann");
  check(ann.await(ann.session().put_files(files(1)), 60s), 1);  // There is a connection.
  world_.net().partition_one_way("ss1", "ann");
  std::optional<Outcomes> outcomes;
  ann.spawn(put(&ann.session(), files(30), &outcomes));
  world_.run_for(500ms);
  EXPECT_FALSE(outcomes);
  world_.net().cut("ss1", "ann");
  world_.net().heal_all();
  ASSERT_TRUE(world_.run_until([&] { return outcomes.has_value(); }, 60s));
  // The first one is there from before.
  outcomes->erase(outcomes->begin());
  for (const auto& outcome : *outcomes) {
    ASSERT_TRUE(outcome) << outcome.error().to_string();
    EXPECT_EQ(from_wire(outcome->parent()), Version{});
  }
}

}  // namespace
}  // namespace understudy
