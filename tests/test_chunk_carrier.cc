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
  // Two versions on one half: a small one, and one of more chunks than a record names.
  void SetUp() override {
    ASSERT_TRUE(one_.open());
    ASSERT_TRUE(two_.open());
    two_->set_retention({});
    one_.put(number(kFile), "small");
    ChunkRefs refs;
    for (uint64_t i = 0; i < 2 * kTopListMax; ++i) {
      const Bytes bytes = some_bytes(i, 1000);
      refs.push_back(one_.await(one_->stage(kFile, bytes)).value());
      from_.chunks[refs.back().hash] = bytes;
      content_ += bytes;
    }
    ASSERT_TRUE(one_.await(one_->commit(one_.change(number(kFile)), refs, /*append=*/false)));
    for (const ListChunk& list : build_list({{}}, refs).lists) from_.chunks[list.ref.hash] = list.bytes;
    from_.held_back = refs[kListSizeMin / 2].hash;

    wire::FetchRequest request;
    request.set_bytes_max(UINT64_MAX);
    request.add_items()->set_file_id(number(kFile));
    fetched_ = one_.await(one_->fetch(request)).value().files(0);
    ASSERT_EQ(fetched_.versions(1).list_level(), 1u);
  }
  Task<Status> carry() {
    return carry_chunks(&two_.process().env().executor, &from_, &to_, fetched_.versions(1));
  }
  void begin_and_stall() {
    from_.let_go.emplace(two_.process().env().executor);
    two_.spawn(note_end(carry(), &ended_));
    ASSERT_TRUE(world_.run_until([&] { return from_.is_waiting; }, 1min));
    world_.run_for(1s);
  }
  wire::ApplyOutcome::Outcome apply(int index) {
    wire::ApplyRequest request;
    request.set_epoch(one_.epoch);
    *request.add_items()->mutable_version() = fetched_.versions(index);
    return two_.await(two_->apply(request)).value().outcomes(0).outcome();
  }
  // As a job does: a version that was not taken is carried again.
  void go_on_and_expect_all_there() {
    from_.let_go->set({});
    ASSERT_TRUE(world_.run_until([&] { return ended_.has_value(); }, 1min));
    EXPECT_TRUE(*ended_ || ended_->error().code == Code::kUnavailable);
    ASSERT_TRUE(two_.await(carry()));
    ASSERT_EQ(apply(1), wire::ApplyOutcome::APPLIED);
    const Bytes there = two_.get(number(kFile));
    EXPECT_TRUE(there == content_) << printable(there.substr(0, 20));
  }

  sim::SimWorld world_{5};
  StoreOnHost one_{world_, "ss1"};
  StoreOnHost two_{world_, "ss2"};
  SlowSource from_;
  StoreTarget to_{&two_};
  Bytes content_;
  wire::FetchedFile fetched_;
  std::optional<Status> ended_;
};

TEST_F(Carrying, AVersionBeforeItComesMeanwhile) {
  begin_and_stall();
  ASSERT_EQ(apply(0), wire::ApplyOutcome::APPLIED);
  world_.run_for(3s);
  go_on_and_expect_all_there();
}

TEST_F(Carrying, ItsSourceIsSilentForLong) {
  ASSERT_EQ(apply(0), wire::ApplyOutcome::APPLIED);
  begin_and_stall();
  world_.run_for(11min);
  go_on_and_expect_all_there();
}

}  // namespace
}  // namespace understudy
