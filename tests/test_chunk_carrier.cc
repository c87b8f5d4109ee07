// A version with list chunks is carried into a store while that frees what no version names.
#include "common/base/path.h"
#include "common/wire/chunk_carrier.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr FileId kFile{1};

// Has all chunks of one version, and holds one of them back until it is let go.
class SlowSource final : public ChunkSource {
 public:
  Task<Result<Bytes>> chunk(ChunkRefInfo ref, uint32_t) override {
    if (ref.hash == held_back && let_go) {
      auto waiting = let_go->future();
      is_waiting = true;
      co_await waiting;
      let_go.reset();
    }
    co_return chunks.at(ref.hash);
  }

  std::map<ChunkHash, Bytes> chunks;
  ChunkHash held_back;
  std::optional<Promise<Unit>> let_go;
  bool is_waiting = false;
};

class StoreTarget final : public ChunkTarget {
 public:
  explicit StoreTarget(StoreOnHost* store) : store_(store) {}
  Task<Result<std::vector<uint32_t>>> missing(ChunkRefs list, uint32_t) override {
    wire::MissingChunksRequest request;
    request.set_file_id(number(kFile));
    for (const ChunkRefInfo& ref : list) request.add_hashes(Bytes(ref.hash.view()));
    CO_ASSIGN_OR_RETURN(const auto reply, co_await (*store_)->missing_chunks(request));
    co_return std::vector<uint32_t>(reply.missing().begin(), reply.missing().end());
  }
  Task<Status> store(ChunkRefInfo ref, uint32_t level, Bytes bytes) override {
    return (*store_)->store_chunk(kFile, ref.hash, level, std::move(bytes));
  }

 private:
  StoreOnHost* store_;
};

Task<void> note_end(Task<Status> carrying, std::optional<Status>* ended) { *ended = co_await carrying; }

class Carrying : public testing::Test {
 protected:
  // Three versions on one half: two of one chunk, and one of so many.
  void make(size_t chunks) {
    ASSERT_TRUE(one_.open());
    ASSERT_TRUE(two_.open());
    two_->set_retention({});
    for (const char letter : {'a', 'b'}) {
      const Bytes bytes(kInlineSizeMax + 1, letter);
      one_.put(number(kFile), bytes);
      from_.chunks[chunk_hash(bytes)] = bytes;
    }
    for (uint64_t i = 0; i < chunks; ++i) {
      const Bytes bytes = some_bytes(i, 100);
      refs_.push_back(one_.await(one_->stage(kFile, bytes)).value());
      from_.chunks[refs_.back().hash] = bytes;
      content_ += bytes;
    }
    ASSERT_TRUE(one_.await(one_->commit(one_.change(number(kFile)), refs_, /*append=*/false)));
    lists_ = build_list({{}}, refs_).lists;
    for (const ListChunk& list : lists_) from_.chunks[list.ref.hash] = list.bytes;
    from_.held_back = refs_[kListSizeMin / 2].hash;

    wire::FetchRequest request;
    request.set_bytes_max(UINT64_MAX);
    request.add_items()->set_file_id(number(kFile));
    fetched_ = one_.await(one_->fetch(request)).value().files(0);
  }
  Task<Status> carry(int index) {
    return carry_chunks(&two_.process().env().executor, &from_, &to_, fetched_.versions(index));
  }
  wire::ApplyOutcome::Outcome apply(int index) {
    wire::ApplyRequest request;
    request.set_epoch(one_.epoch);
    *request.add_items()->mutable_version() = fetched_.versions(index);
    return two_.await(two_->apply(request)).value().outcomes(0).outcome();
  }
  void bring(int index) {
    ASSERT_TRUE(two_.await(carry(index)));
    ASSERT_EQ(apply(index), wire::ApplyOutcome::APPLIED);
  }
  void begin_and_stall() {
    from_.let_go.emplace(two_.process().env().executor);
    two_.spawn(note_end(carry(kLong), &ended_));
    ASSERT_TRUE(world_.run_until([&] { return from_.is_waiting; }, 1min));
    world_.run_for(1s);
  }
  Status go_on() {
    from_.let_go->set({});
    world_.run_until([&] { return ended_.has_value(); }, 1min);
    return ended_.value();
  }
  Status keep_aside() {
    wire::KeepAsideRequest request;
    *request.add_versions() = fetched_.versions(kLong);
    RETURN_IF_ERROR(two_.await(two_->keep_aside(request)));
    return {};
  }
  bool has(const ChunkRefInfo& chunk) { return two_.engine().index().chunk(kFile, chunk.hash)->has_value(); }
  void let_syncs_take(Duration time) { two_.disk().set_latency({50us, 50us}, {time, time}, {50us, 50us}); }
  void expect_all_there() {
    world_.run_for(10s);
    const Bytes there = two_.get(number(kFile), from_wire(fetched_.versions(kLong).version()));
    EXPECT_TRUE(there == content_) << printable(there.substr(0, 20));
  }

  static constexpr int kLong = 2;
  sim::SimWorld world_{5};
  StoreOnHost one_{world_, "ss1"};
  StoreOnHost two_{world_, "ss2"};
  SlowSource from_;
  StoreTarget to_{&two_};
  Bytes content_;
  ChunkRefs refs_;
  std::vector<ListChunk> lists_;
  wire::FetchedFile fetched_;
  std::optional<Status> ended_;
};

// STATUS tells from it what older versions take.
TEST_F(Carrying, WhatStandsBelowItsListsCountsAsNew) {
  make(2 * kTopListMax);
  for (const int index : {0, 1, kLong}) bring(index);
  const auto new_bytes = [](StoreOnHost& half) {
    return half.engine().index().head(kFile).value()->new_bytes;
  };
  EXPECT_GT(new_bytes(one_), content_.size());
  EXPECT_EQ(new_bytes(two_), new_bytes(one_));
}

TEST_F(Carrying, AVersionBeforeItComesMeanwhile) {
  make(2 * kTopListMax);
  bring(0);
  begin_and_stall();
  bring(1);
  world_.run_for(3s);
  const Status first = go_on();
  EXPECT_TRUE(first || first.error().code == Code::kUnavailable);
  bring(kLong);
  expect_all_there();
}

TEST_F(Carrying, ItsSourceIsSilentForLong) {
  make(2 * kTopListMax);
  bring(0);
  bring(1);
  begin_and_stall();
  world_.run_for(11min);
  const Status first = go_on();
  EXPECT_TRUE(first || first.error().code == Code::kUnavailable);
  bring(kLong);
  expect_all_there();
}

TEST_F(Carrying, AListComesBetweenTwoRecordsThatFree) {
  make(1200);
  for (const ChunkRefInfo& ref : refs_) ASSERT_TRUE(two_.await(to_.store(ref, 0, from_.chunks[ref.hash])));
  bring(0);
  let_syncs_take(100ms);
  const ChunkRefInfo newest = refs_.back();
  ASSERT_TRUE(world_.run_until([&] { return two_.engine().core().is_freeing(kFile, newest.hash); }, 1min));
  ASSERT_TRUE(two_.await(to_.store(lists_[0].ref, 1, lists_[0].bytes)));
  bring(1);
  world_.run_for(300ms);
  bring(kLong);
  expect_all_there();
}

// As when they were damaged, and stored anew. Whoever finds a list takes them for granted.
TEST_F(Carrying, AListIsFreedFirstAlsoIfItsChunksStandBehindIt) {
  make(1200);
  ASSERT_TRUE(two_.await(to_.store(lists_[0].ref, 0, lists_[0].bytes)));
  for (const ChunkRefInfo& ref : refs_) ASSERT_TRUE(two_.await(to_.store(ref, 0, from_.chunks[ref.hash])));
  bring(0);
  let_syncs_take(100ms);
  ASSERT_TRUE(world_.run_until([&] { return two_.engine().core().is_trimming(kFile); }, 1min));
  EXPECT_TRUE(two_.engine().core().is_freeing(kFile, lists_[0].ref.hash));
}

// The version before it ends what is pinned for the file.
TEST_F(Carrying, AListIsNotDurableYetWhenChunksAreLookedThrough) {
  make(2 * kTopListMax);
  bring(0);
  ASSERT_TRUE(two_.await(carry(1)));
  for (const ChunkRefInfo& ref : refs_) ASSERT_TRUE(two_.await(to_.store(ref, 0, from_.chunks[ref.hash])));
  world_.run_for(100ms);
  let_syncs_take(2s);
  ASSERT_TRUE(two_.await(to_.store(lists_[0].ref, 1, lists_[0].bytes)));
  ASSERT_EQ(apply(1), wire::ApplyOutcome::APPLIED);
  ASSERT_TRUE(world_.run_until([&] { return two_.engine().core().is_freeing(kFile, refs_[0].hash); }, 1min));
  bring(kLong);
  expect_all_there();
}

TEST_F(Carrying, WritesToTheFileDoNotUndoARescue) {
  make(2 * kTopListMax);
  two_.epoch = 9;
  begin_and_stall();
  two_.put(number(kFile), "small");
  two_.put(number(kFile), Bytes(100'000, 'c'));
  world_.run_for(3s);
  EXPECT_TRUE(go_on());
  EXPECT_TRUE(keep_aside());
  expect_all_there();
}

TEST_F(Carrying, ACopyThatTakesLongKeepsItsFirstChunksWhileVersionsAreTrimmed) {
  make(2 * kTopListMax);
  two_.epoch = 9;
  two_->set_retention({.versions = 1});
  two_->set_trim_limits({.all = Lsn{UINT64_MAX}}, Lsn{UINT64_MAX});
  for (int half_minutes = 0; half_minutes < 24; ++half_minutes) {
    const ChunkRefInfo& ref = refs_[half_minutes == 0 ? 0 : 1];
    ASSERT_TRUE(two_.await(to_.store(ref, 0, from_.chunks[ref.hash])));
    two_.put(number(kFile), "small");
    world_.run_for(30s);
  }
  EXPECT_TRUE(has(refs_[0]));
}

// As after a failover amid an upload, whose chunks had gone ahead.
TEST_F(Carrying, AWriteGivesBackWhatCameLongBefore) {
  make(2 * kTopListMax);
  begin_and_stall();
  world_.run_for(1min);
  ASSERT_TRUE(has(refs_[0]));
  two_.put(number(kFile), "small");
  world_.run_for(3s);
  EXPECT_FALSE(has(refs_[0]));
}

TEST_F(Carrying, ASmallVersionOfTheOtherHalfGivesBackWhatCame) {
  make(2 * kTopListMax);
  begin_and_stall();
  ASSERT_TRUE(has(refs_[0]));
  wire::VersionRecord& small = *fetched_.mutable_versions(0);
  small.clear_chunks();
  small.set_size_bytes(0);
  ASSERT_EQ(apply(0), wire::ApplyOutcome::APPLIED);
  world_.run_for(3s);
  EXPECT_FALSE(has(refs_[0]));
}

TEST_F(Carrying, ADeletionGivesBackWhatCame) {
  make(2 * kTopListMax);
  two_.put(number(kFile), "small");
  begin_and_stall();
  ASSERT_TRUE(has(refs_[0]));
  two_.remove(number(kFile));
  world_.run_for(3s);
  EXPECT_FALSE(has(refs_[0]));
}

TEST_F(Carrying, ItsChunksStayWhileAVersionIsKeptAside) {
  make(kListSizeMin);
  bring(0);
  ASSERT_TRUE(two_.await(carry(kLong)));
  // They are kept for ten minutes, which end amid the sync.
  world_.run_for(10min - 2s);
  let_syncs_take(5s);
  ASSERT_TRUE(keep_aside());
  expect_all_there();
}

}  // namespace
}  // namespace understudy
