// Several parts of one job on their way, between two halves that do as a test tells them.
#include <gtest/gtest.h>

#include "common/env/env_util.h"
#include "common/wire/convert.h"
#include "common/wire/part_carrier.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr Epoch kEpoch{3};
constexpr Duration kTrip = 40ms;

// Version n of kEpoch adds one byte, and ends at position n of the source's log.
class Halves : public PartEnds {
 public:
  explicit Halves(Env& env) : env_(env) {}

  wire::FetchReply answer(const wire::FetchRequest& request) const {
    const uint64_t from = request.items(0).from().counter();
    const Version to = from_wire(request.items(0).to());
    wire::FetchReply reply;
    wire::FetchedFile& file = *reply.add_files();
    if (to.epoch == kEpoch && to.counter > newest) {
      file.set_outcome(wire::FetchedFile::GONE);
      return reply;
    }
    const uint64_t last = std::min({to.epoch == kEpoch ? to.counter : newest, from + fitting});
    if (Version{kEpoch, last} != to) file.set_outcome(wire::FetchedFile::NOT_YET);
    for (uint64_t n = from + 1; n <= last; ++n) {
      *file.add_versions()->mutable_version() = to_wire(Version{kEpoch, n});
      if (n == with_chunks) file.mutable_versions()->rbegin()->add_chunks();
    }
    file.mutable_part()->set_bytes(last - from);
    file.mutable_part()->set_lsn(last);
    return reply;
  }
  // Every other answer overtakes the one before.
  Task<Result<wire::FetchReply>> fetch(wire::FetchRequest request) override {
    most_under_way = std::max(most_under_way, ++under_way_);
    co_await sleep_for(env_, ++fetches % 2 == 1 ? 10ms : 1ms);
    co_return answer(request);
  }
  Task<Result<wire::ApplyReply>> apply(wire::ApplyRequest request) override {
    EXPECT_TRUE(request.in_order());
    wire::ApplyReply reply;
    for (const auto& item : request.items()) {
      const uint64_t n = item.version().version().counter();
      EXPECT_EQ(n, ++sent);
      const bool takes = n == head + 1 && n != refused;
      head += takes ? 1 : 0;
      reply.add_outcomes()->set_outcome(takes ? wire::ApplyOutcome::APPLIED : wire::ApplyOutcome::REFUSED);
    }
    reply.set_lsn(1000 + head);
    co_await sleep_for(env_, kTrip);
    --under_way_;
    co_return reply;
  }
  bool goes_on() const override { return sent < stops_at; }

  uint64_t newest = 1000, fitting = 100, with_chunks = 0, refused = 0, stops_at = UINT64_MAX;
  uint64_t head = 100, sent = 100, fetches = 0, most_under_way = 0;

 private:
  Env& env_;
  uint64_t under_way_ = 0;
};

class PartCarrier : public testing::Test {
 protected:
  static wire::FetchRequest up_to(Version to) {
    wire::FetchRequest request;
    *request.add_items()->mutable_to() = to_wire(to);
    return request;
  }
  RestInParts rest(Version to = {kEpoch, 1000}) {
    return rest_in_parts(up_to(to), halves_.answer(up_to(to))).value();
  }
  CarriedParts carry(RestInParts rest) {
    return world_.await(process_, carry_parts(process_.env(), &halves_, &line_, std::move(rest)));
  }

  SimWorld world_{1};
  SimProcess& process_ = world_.start(world_.host("nm"), "nm");
  Halves halves_{process_.env()};
  LineWindow line_{process_.env(), LineBudget::among_servers(UINT64_MAX)};
};

TEST_F(PartCarrier, FourAreUnderWayAndAreAppliedInTheirOrder) {
  const Instant began = world_.now();
  const CarriedParts carried = carry(rest());
  EXPECT_EQ(carried.upto, (Version{kEpoch, 1000}));
  EXPECT_EQ(carried.part.bytes(), 900u);
  EXPECT_EQ(carried.part.lsn(), 1000u);
  EXPECT_EQ(carried.target_lsn, 2000u);
  EXPECT_EQ(halves_.most_under_way, 4u);
  EXPECT_LT(world_.now() - began, 5 * kTrip) << "for twelve parts";
}

TEST_F(PartCarrier, NoMoreThanTheLineTakes) {
  RestInParts two = rest({kEpoch, 250});
  two.part_bytes = line_.budget_bytes();
  EXPECT_EQ(carry(two).upto.counter, 250u);
  EXPECT_EQ(halves_.most_under_way, 1u);
}

TEST_F(PartCarrier, VersionsThatGrowComeInShorterParts) {
  const RestInParts planned = rest();
  halves_.fitting = 60;
  EXPECT_EQ(carry(planned).upto.counter, 1000u);
  EXPECT_LE(halves_.fetches, 22u) << "24 if each took two";
}

TEST_F(PartCarrier, VersionsThatGrowVeryMuchEndItAtOnce) {
  const RestInParts planned = rest();
  halves_.fitting = 5;
  EXPECT_EQ(carry(planned).upto.counter, 105u);
}

TEST_F(PartCarrier, ARefusedPartAndThoseBehindItDoNotCount) {
  halves_.refused = 300;
  const CarriedParts carried = carry(rest());
  EXPECT_EQ(carried.upto.counter, 250u);
  EXPECT_EQ(carried.part.bytes(), 150u);
  EXPECT_EQ(carried.part.lsn(), 250u);
  EXPECT_LE(halves_.sent, 550u);
}

// Its answer comes before that of the part in front of it.
TEST_F(PartCarrier, APartWhoseChunksAreNotEnclosedEndsOnlyThoseBehindIt) {
  halves_.with_chunks = 200;
  EXPECT_EQ(carry(rest()).upto.counter, 175u);
  EXPECT_EQ(halves_.sent, 175u);
}

TEST_F(PartCarrier, PositionsOfAnOlderEpochAreNotTold) {
  const CarriedParts carried = carry(rest({Epoch{4}, 1}));
  EXPECT_EQ(carried.upto, (Version{kEpoch, 1000}));
  EXPECT_EQ(carried.part.lsn(), 0u);
}

TEST_F(PartCarrier, WhatWasFetchedIsNotAppliedOnceItIsToStop) {
  halves_.stops_at = 175;
  EXPECT_EQ(carry(rest()).upto.counter, 175u);
  EXPECT_EQ(halves_.sent, 175u);
}

TEST_F(PartCarrier, ItReturnsAfterSomeSeconds) {
  halves_.newest = 100'000;
  const Instant began = world_.now();
  const CarriedParts carried = carry(rest({kEpoch, halves_.newest}));
  EXPECT_EQ(carried.upto.counter, halves_.head);
  EXPECT_LT(world_.now() - began, 3s);
}

TEST_F(PartCarrier, OnlyTheRestOfOneFileGoesSo) {
  EXPECT_FALSE(rest_in_parts(up_to({kEpoch, 100}), halves_.answer(up_to({kEpoch, 100}))));
  wire::FetchRequest request = up_to({kEpoch, 1000});
  wire::FetchReply reply = halves_.answer(request);
  EXPECT_FALSE(rest_in_parts(up_to({}), reply)) << "a move asks for all up to the newest";
  reply.mutable_files(0)->set_set_aside(true);
  EXPECT_FALSE(rest_in_parts(request, reply));
  reply = halves_.answer(request);
  request.add_items();
  reply.add_files();
  EXPECT_FALSE(rest_in_parts(request, reply));
}

}  // namespace
}  // namespace understudy::sim
