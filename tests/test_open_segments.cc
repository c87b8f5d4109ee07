// What it costs to read small records from all over a log of many packed segments.
#include <gtest/gtest.h>

#include "common/segment_log/segment_log.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {
namespace {

constexpr uint64_t kSegments = 100;
constexpr uint64_t kInSegment = 4;

Task<Status> write_and_pack(SegmentLog* log, std::vector<Lsn>* positions) {
  for (uint64_t n = 0; n <= kSegments * kInSegment; ++n) {
    if (n > 0 && n % kInSegment == 0) log->close_last_segment();
    positions->push_back(
        log->append({.type = 1, .head = {}, .body = std::to_string(n), .body_checksum = {}}));
    auto flushed = log->flush();
    CO_RETURN_IF_ERROR(co_await flushed);
  }
  CO_ASSIGN_OR_RETURN(const auto closed, log->closed_segments());
  for (const ClosedSegment segment : closed) {
    auto packing = log->pack(segment.base, segment.end, {.stays = [](LogRecord&) { return true; }});
    CO_RETURN_IF_ERROR(co_await packing);
  }
  co_return Status{};
}

struct PackedLog {
  explicit PackedLog(OpenLimits limits) {
    host.disk.put("/data/placeholder", "");
    SegmentLogOptions options{.folder = "/data/log", .store_id = StoreId(32, 'a'), .open = limits};
    log = *world.await(process,
                       SegmentLog::open(process.env(), options, kNoLsn, [](LogRecord) { return Status{}; }));
    CHECK(world.await(process, write_and_pack(log.get(), &positions)));
  }

  // Calls of the disk for a record from the middle of each of these segments.
  uint64_t calls_to_read(uint64_t first, uint64_t count) {
    const uint64_t before = host.disk.calls();
    for (uint64_t n = first * kInSegment + 2; n < (first + count) * kInSegment; n += kInSegment) {
      const auto record = world.await(process, log->read(positions[n], 100));
      EXPECT_TRUE(record && record->body == std::to_string(n)) << n;
    }
    return host.disk.calls() - before;
  }

  SimWorld world{1};
  SimHost& host = world.host("ss1");
  SimProcess& process = world.start(host, "reader");
  std::unique_ptr<SegmentLog> log;
  std::vector<Lsn> positions;
};

TEST(OpenSegments, ARecordTakesOneRead) {
  PackedLog packed({.files = kSegments + 1});
  EXPECT_GT(packed.calls_to_read(0, kSegments), kSegments);
  EXPECT_EQ(packed.calls_to_read(0, kSegments), kSegments);
}

TEST(OpenSegments, TheLeastRecentlyUsedIsClosed) {
  constexpr uint64_t kTableBytes = sizeof(PackedTable::Mark);
  for (const OpenLimits limits : {OpenLimits{.files = 10}, OpenLimits{.table_bytes = 10 * kTableBytes}}) {
    PackedLog packed(limits);
    packed.calls_to_read(0, kSegments);
    packed.calls_to_read(0, 10);
    EXPECT_EQ(packed.calls_to_read(1, 9), 9u);
    EXPECT_EQ(packed.calls_to_read(0, 1), 1u);
    packed.calls_to_read(10, 1);
    EXPECT_EQ(packed.calls_to_read(0, 1), 1u);
    EXPECT_GT(packed.calls_to_read(1, 1), 1u);
  }
}

TEST(OpenSegments, WhatIsPackedAnewTakesNoRoomTwice) {
  PackedLog packed({.table_bytes = 2 * sizeof(PackedTable::Mark)});
  const auto closed = *packed.log->closed_segments();
  for (int again = 0; again < 3; ++again) {
    packed.calls_to_read(0, 2);
    EXPECT_EQ(packed.calls_to_read(0, 2), 2u);
    auto packing =
        packed.log->pack(closed[0].base, closed[0].end, {.stays = [](LogRecord&) { return true; }});
    ASSERT_TRUE(packed.world.await(packed.process, std::move(packing)));
  }
}

}  // namespace
}  // namespace understudy::sim
