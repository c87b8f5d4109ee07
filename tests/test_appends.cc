// Many append to one file that is stored in chunks: they share syncs, and their versions share their way to
// the other half.
#include <fmt/format.h>

#include "common/wire/chunk_carrier.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/statement_count.h"
#include "tests/store_fixture.h"

namespace understudy::sim {
namespace {

Bytes line(int n) { return fmt::format("{:99}\n", n); }

class AppendsToAStore : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(ss_.open()); }
  void begin(Bytes bytes) { ss_.spawn(note(ss_->append(ss_.change(1), std::move(bytes)), &answers_)); }
  static Task<void> note(Task<Result<VersionInfo>> change, std::vector<std::string>* answers) {
    const auto done = co_await change;
    answers->push_back(StoreOnHost::told(done));
  }
  bool answered(size_t count) {
    return world_.run_until([&] { return answers_.size() == count; }, 1min);
  }

  SimWorld world_{3};
  StoreOnHost ss_{world_, "ss1"};
  std::vector<std::string> answers_;
};

TEST_F(AppendsToAStore, ThoseThatComeAtOnceShareSyncs) {
  Bytes content = some_bytes(1, 200'000);
  ss_.put(1, content);
  const uint64_t before = ss_.disk().calls(DiskCall::kSync);
  for (int n = 0; n < 200; ++n) {
    begin(line(n));
    content += line(n);
  }
  ASSERT_TRUE(answered(200));
  EXPECT_LE(ss_.disk().calls(DiskCall::kSync) - before, 10u);
  ss_.disk().lose_power();
  ASSERT_TRUE(ss_.reopen());
  EXPECT_TRUE(ss_.get(1) == content);
}

TEST_F(AppendsToAStore, ALineDoesNotCostAWalkThroughItsLogsPast) {
  instructions_run();
  ASSERT_TRUE(ss_.reopen());
  ss_->set_retention({.versions = 40});
  ss_->set_trim_limits({.all = Lsn{UINT64_MAX}}, Lsn{UINT64_MAX});
  ss_.put(1, some_bytes(1, 200'000));
  int lines = 0;
  auto cost_of_a_minute = [&] {
    world_.run_for(10s);
    const uint64_t before = instructions_run();
    for (int second = 0; second < 60; ++second) {
      ss_.append(1, line(lines++));
      world_.run_for(1s);
    }
    return instructions_run() - before;
  };
  while (lines < 1000) ss_.append(1, line(lines++));
  const uint64_t old = cost_of_a_minute();
  for (int tag = 0; tag < 500; ++tag) {
    ss_.append(1, line(lines++));
    ss_.checkpoint(1, fmt::format("tag{}", tag));
  }
  const uint64_t tagged = cost_of_a_minute();
  EXPECT_LT(old, 1'000'000u);
  EXPECT_LT(tagged, 3'000'000u);
}

// It is hashed aside, and each of them could be ready first.
TEST_F(AppendsToAStore, ShortOnesDoNotOvertakeALongOne) {
  Bytes content = some_bytes(1, 200'000);
  ss_.put(1, content);
  for (int n = 0; n < 5; ++n) {
    const Bytes piece = n == 0 ? some_bytes(2, 500'000) : line(n);
    begin(piece);
    content += piece;
  }
  ASSERT_TRUE(answered(5));
  EXPECT_TRUE(ss_.get(1) == content);
}

// The second one is still reading the file's end when the first is refused, and a PUT gets its number.
TEST_F(AppendsToAStore, NoneBuildsOnOneThatTheDiskRefused) {
  ss_.put(1, some_bytes(1, 200'000));
  ASSERT_EQ(ss_.append(1, Bytes(5'000, 'a')), "3.2");
  ss_.disk().set_latency({1ms, 1ms}, {1ms, 1ms}, {1s, 1s});
  ss_.disk().fail_call(DiskCall::kWrite, 1, Code::kNoSpace);
  begin(line(0));
  begin(Bytes(8'000, 'b'));
  ASSERT_TRUE(answered(1));
  ASSERT_EQ(answers_[0], "NO_SPACE");
  ASSERT_EQ(ss_.put(1, "anew"), "3.3");
  ASSERT_TRUE(answered(2));
  EXPECT_TRUE(ss_.get(1) == "anew" + Bytes(8'000, 'b'));
}

TEST_F(AppendsToAStore, TextIsAppendedAlthoughWhatItLookedAtWasRefused) {
  const Bytes text = some_text(1, 200'000);
  ss_.put(1, text);
  ss_.put(2, "so that the next write is not tried twice, with zeros behind it and without");
  ss_.disk().set_latency({1ms, 1ms}, {1ms, 1ms}, {1s, 1s});
  ss_.disk().fail_call(DiskCall::kWrite, 1, Code::kNoSpace);
  begin(line(0));
  Change typed = ss_.change(1);
  typed.typed = true;
  EXPECT_EQ(StoreOnHost::told(ss_.await(ss_->append(typed, "words"))), "3.2");
  EXPECT_TRUE(ss_.get(1) == text + "words");
}

Task<Status> take_a_second(Env* env, wire::VersionRecord) {
  co_await sleep_for(*env, 1s);
  co_return Status{};
}

TEST_F(AppendsToAStore, ThoseOfSeveralHugeFilesAreCarriedSideBySide) {
  std::vector<wire::VersionRecord> versions(8);
  for (size_t n = 0; n < versions.size(); ++n) {
    versions[n].set_file_id(n + 1);
    versions[n].set_kind(wire::CHANGE_APPEND);
    versions[n].set_size_bytes(1 << 30);
    versions[n].add_chunks();
  }
  Env& env = ss_.process().env();
  const Instant began = world_.now();
  ASSERT_TRUE(
      ss_.await(carry_all(&env.executor, versions_in(versions), std::bind_front(take_a_second, &env))));
  EXPECT_LT(world_.now() - began, 2s);
}

Task<Status> carry_unless_it_names(Bytes hash, wire::VersionRecord version) {
  for (const auto& chunk : version.chunks()) {
    if (chunk.hash() == hash) co_return fail(Code::kCorrupt, "damaged");
  }
  co_return Status{};
}

TEST_F(AppendsToAStore, OfARowThatCannotBeCarriedTheFirstDamagedOneIsNamed) {
  ss_.put(1, some_bytes(1, 200'000));
  for (int n = 0; n < 5; ++n) ss_.append(1, line(n));
  wire::FetchRequest request;
  request.add_items()->set_file_id(1);
  const wire::FetchReply fetched = ss_.await(ss_->fetch(request)).value();
  const auto versions = versions_in(fetched);
  auto carry = std::bind_front(carry_unless_it_names, versions[3]->chunks().rbegin()->hash());
  const auto failed =
      world_.try_await(ss_.process(), carry_files(&ss_.process().env().executor, versions, carry));
  ASSERT_EQ(failed->size(), 1u);
  EXPECT_EQ(failed->begin()->first, versions[3]);
}

TEST_F(AppendsToAStore, NoneBuildsOnAChunkThatHasRottedUnnoticed) {
  const Bytes piece = some_bytes(1, 100'000);
  ss_.put(1, piece);
  const std::string log = "/data/segments/0000000000000000.log";
  ASSERT_TRUE(ss_.disk().flip_bit(log, ss_.disk().peek(log)->find(piece)));
  ss_.put(1, "");
  ss_.append(1, piece);
  EXPECT_TRUE(ss_.get(1) == piece);
}

// A read error passes, and the chunk is then fetched for a row, without a version.
TEST_F(AppendsToAStore, OneThatCanBeReadAgainIsNotGivenUp) {
  ss_.put(1, some_bytes(1, 200'000));
  ss_.append(1, line(1));
  const std::string log = "/data/segments/0000000000000000.log";
  const size_t at = ss_.disk().peek(log)->find(line(1));
  wire::FetchChunkRequest chunk;
  chunk.set_file_id(1);
  chunk.set_hash(Bytes(chunk_hash(line(1)).view()));
  *chunk.mutable_version() = to_wire(Version{Epoch{3}, 2});
  ASSERT_TRUE(ss_.disk().flip_bit(log, at));
  for (int n = 0; n < 4; ++n) {
    ASSERT_FALSE(ss_.await(ss_->fetch_chunk(chunk)));
    world_.run_for(6s);
  }
  ASSERT_TRUE(ss_.disk().flip_bit(log, at));
  chunk.clear_version();
  ASSERT_TRUE(ss_.await(ss_->fetch_chunk(chunk)));
  wire::FetchRequest request;
  request.add_items()->set_file_id(1);
  EXPECT_FALSE(ss_.await(ss_->fetch(request)).value().files(0).versions(1).trimmed());
}

// What is enclosed of the versions behind `from`, as a job asks for them.
class EnclosedAppends : public AppendsToAStore {
 protected:
  wire::FetchedFile fetch(Version from, uint64_t bytes_max = 1 << 20) {
    wire::FetchRequest request;
    request.set_bytes_max(bytes_max);
    request.add_items()->set_file_id(1);
    *request.mutable_items(0)->mutable_from() = to_wire(from);
    wire::FetchedFile file = ss_.await(ss_->fetch(request)).value().files(0);
    EXPECT_TRUE(ss_.await(enclose(ss_.operator->(), &file, bytes_max)));
    return file;
  }
  static Task<Status> enclose(FileStore* store, wire::FetchedFile* file, uint64_t bytes_max) {
    co_await store->enclose_few(std::vector(1, file), bytes_max, /*moves=*/false);
    co_return Status{};
  }
  static constexpr Version kFirst{Epoch{3}, 1};
};

TEST_F(EnclosedAppends, ALineCostsLessThanAKiBAndAHalf) {
  ss_.put(1, some_bytes(1, 200'000));
  for (int n = 0; n < 500; ++n) ss_.append(1, line(n));
  const wire::FetchedFile file = fetch(kFirst);
  ASSERT_EQ(file.enclosed().chunks_size(), 500);
  EXPECT_LT(file.enclosed().ByteSizeLong(), 500u * 1536);
}

TEST_F(EnclosedAppends, NotOfADocumentNorBeyondTheirRoomNorSyncNorWhereOneIsDamaged) {
  ss_.put(1, some_bytes(1, 100'000));
  EXPECT_FALSE(fetch({}).has_enclosed());
  const Bytes piece = some_bytes(2, 50'000);
  ss_.append(1, piece);
  EXPECT_TRUE(fetch(kFirst).has_enclosed());
  EXPECT_FALSE(fetch(kFirst, 40'000).has_enclosed());
  Change sync = ss_.change(1);
  sync.sync = true;
  ASSERT_TRUE(ss_.await(ss_->append(sync, line(0))));
  EXPECT_FALSE(fetch({Epoch{3}, 2}).has_enclosed());
  const std::string log = "/data/segments/0000000000000000.log";
  ASSERT_TRUE(ss_.disk().flip_bit(log, ss_.disk().peek(log)->find(piece)));
  EXPECT_FALSE(fetch(kFirst).has_enclosed());
}

// Else who asks sees no reason to ask for more.
TEST_F(EnclosedAppends, AFetchIsAsLongOnTheLineAsWasAskedFor) {
  ss_.upload(1, some_bytes(1, 10 << 20), false, /*by_content=*/true);
  for (int n = 0; n < 1000; ++n) ss_.append(1, line(n));
  wire::FetchedFile file = fetch(kFirst, 512 << 10);
  file.clear_enclosed();
  EXPECT_NEAR(file.ByteSizeLong(), 512 << 10, 10'000);
  EXPECT_LT(fetch(kFirst, 4 << 20).versions_size(), 1000) << "in memory they take 6 MB";
}

// It comes when the file's chunks have been listed, while the versions that came meanwhile are read.
TEST_F(EnclosedAppends, OneWhoseVersionNeverComesIsFreed) {
  const Bytes content = some_bytes(1, 100'000), orphan = line(0);
  ss_.put(1, content);
  for (int n = 0; n < 300; ++n) ss_.checkpoint(1, fmt::format("tag{}", n));
  const wire::FetchedFile file = fetch({});
  wire::ApplyRequest first, others;
  for (const auto& version : file.versions())
    *(first.items().empty() ? first : others).add_items()->mutable_version() = version;
  StoreOnHost other(world_, "other");
  ASSERT_TRUE(other.open());
  other->set_retention({});
  other.disk().set_latency({1ms, 1ms}, {1ms, 1ms}, {2s, 2s});
  ASSERT_TRUE(other.await(other->store_enclosed(FileId{1}, chunk_hash(content), 0, content)));
  ASSERT_TRUE(other.await(other->apply(first)));
  world_.run_for(2s);
  ASSERT_TRUE(other.await(other->apply(others)));
  other.disk().set_latency({1ms, 1ms}, {1ms, 1ms}, {10ms, 10ms});
  world_.run_for(2s);
  ASSERT_TRUE(other.await(other->store_enclosed(FileId{1}, chunk_hash(orphan), 0, orphan)));
  world_.run_for(2min);
  EXPECT_FALSE(other.engine().index().chunk(FileId{1}, chunk_hash(orphan)).value());
  EXPECT_TRUE(other.get(1) == content);
  other.kill();
}

// Those that the version before it names are not looked for again.
TEST_F(EnclosedAppends, EachVersionOfARequestNeedsItsOwnChunks) {
  ss_.put(1, some_bytes(1, 100'000));
  for (int n = 0; n < 2; ++n) ss_.append(1, line(n));
  const wire::FetchedFile file = fetch({});
  StoreOnHost other(world_, "other");
  ASSERT_TRUE(other.open());
  for (const Bytes& chunk : {some_bytes(1, 100'000), line(0)})
    ASSERT_TRUE(other.await(other->store_enclosed(FileId{1}, chunk_hash(chunk), 0, chunk)));
  wire::ApplyRequest request;
  for (const auto& version : file.versions()) *request.add_items()->mutable_version() = version;
  const wire::ApplyReply reply = other.await(other->apply(request)).value();
  EXPECT_EQ(reply.outcomes(1).outcome(), wire::ApplyOutcome::APPLIED);
  EXPECT_EQ(reply.outcomes(2).outcome(), wire::ApplyOutcome::CHUNK_MISSING);
  other.kill();
}

// The replication path, the durability, and whether the file has list chunks.
class AppendsToAPair : public OnePair,
                       public testing::WithParamInterface<std::tuple<std::string, std::string, bool>> {
 protected:
  static Task<void> append_lines(client::Session* session, int first, int* done) {
    for (int n = first; n < first + kLinesEach; ++n) {
      const auto appended = co_await session->append("/log", line(n));
      EXPECT_TRUE(appended);
      ++*done;
    }
  }
  Bytes from(uint64_t offset) {
    SimClient& alice = cluster_.client("alice");
    auto answer = *alice.await(alice.session().read("/log", {.offset = offset, .length = 1 << 20}), 60s);
    return answer ? answer->bytes : Bytes(code_name(answer.error().code));
  }

  static constexpr int kWriters = 32, kLinesEach = 10, kLines = kWriters * kLinesEach;
};

TEST_P(AppendsToAPair, TheyGoToTheOtherHalfTogether) {
  const auto& [path, durability, has_lists] = GetParam();
  start({}, {"--replication-path", path, "--durability", durability});
  SimClient& alice = cluster_.client("alice");
  put("/log", "");
  const uint64_t chunks = has_lists ? kTopListMax + 1 : 1;
  for (uint64_t n = 0; n < chunks; ++n)
    ASSERT_TRUE(*alice.await(alice.session().append("/log", some_bytes(n, kChunkSizeMin)), 60s));
  perform("WAIT");
  answers_.clear();
  int done = 0;
  for (int n = 0; n < kWriters; ++n) alice.spawn(append_lines(&alice.session(), n * kLinesEach, &done));
  ASSERT_TRUE(world_.run_until([&] { return done == kLines; }, 1min));
  perform("WAIT");
  EXPECT_LT(answers_[wire::MISSING_CHUNKS], kLines / 3);
  world_.kill(*world_.find_process("ss1"));
  const Bytes lines = from(chunks * kChunkSizeMin);
  ASSERT_EQ(lines.size(), kLines * line(0).size());
  for (int n = 0; n < kLines; ++n) EXPECT_TRUE(lines.contains(line(n))) << n;
}

INSTANTIATE_TEST_SUITE_P(Ways, AppendsToAPair,
                         testing::Combine(testing::Values("relay", "direct"),
                                          testing::Values("async", "sync"), testing::Bool()));

}  // namespace
}  // namespace understudy::sim
