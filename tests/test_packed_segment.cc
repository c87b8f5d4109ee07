// Compaction of a segment log on the simulated disk: positions stay, readers are not
// disturbed, and at whatever point the power goes or a call fails, everything that
// was to stay is there.
#include <gtest/gtest.h>

#include "common/segment_log/log_reader.h"
#include "common/segment_log/segment_log.h"
#include "tests/co_assert.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kRecords = 40;

Bytes body_of(uint64_t n) { return Bytes(n % 7 == 0 ? 5000 : n * 397 % 700, static_cast<char>('a' + n % 26)); }
bool dies(uint64_t n) { return n % 3 == 0; }
bool loses_body(uint64_t n) { return n % 4 == 1; }

Result<bool> stays(LogRecord& record) {
  const uint64_t n = std::stoull(record.head);
  if (loses_body(n)) record.body.clear();
  return !dies(n);
}

SegmentLogOptions options() {
  return {.folder = "/data/log", .store_id = StoreId(32, 'a'), .segment_size = 4096};
}

// What a test knows of the log, over all starts of its process.
struct Story {
  uint64_t acknowledged = 0;
  uint64_t begun = 0;
  uint64_t last_found = 0;
  bool opened = false;
  uint64_t packings = 0;
  std::string refused, wrong;
};

// Every record that does not die is there, in order, with its content or what packing left of it.
Status check_record(Story* story, const LogRecord& record) {
  const uint64_t n = std::stoull(record.head);
  for (uint64_t missing = story->last_found + 1; missing < n; ++missing) {
    if (!dies(missing)) story->wrong = "record " + std::to_string(missing) + " is missing";
  }
  if (n <= story->last_found) story->wrong = "record " + std::to_string(n) + " once more";
  if (record.body != body_of(n) && !(loses_body(n) && record.body.empty())) {
    story->wrong = "record " + std::to_string(n) + " has another body";
  }
  story->last_found = n;
  return {};
}

Task<Status> pack_all(SegmentLog* log, Story* story) {
  CO_ASSIGN_OR_RETURN(auto closed, log->closed_segments());
  if (closed.size() < 2) co_return Status{};
  // The last two by turns alone, with each other, and with all before them.
  const size_t first = story->packings % 3 == 0 ? closed.size() - 1 : story->packings % 3 == 1 ? closed.size() - 2 : 0;
  ++story->packings;
  CO_RETURN_IF_ERROR(co_await log->pack(closed[first].base, closed.back().end, {.stays = stays}));
  co_return Status{};
}

Task<void> work(Env& env, Story* story) {
  story->opened = false;
  story->last_found = 0;
  story->refused.clear();
  if (!env.disk.make_folder("/data/log") || !env.disk.sync_folder("/data")) co_return;
  auto log = co_await SegmentLog::open(env, options(), kNoLsn,
                                       [story](LogRecord record) { return check_record(story, record); });
  if (!log) {
    story->refused = log.error().to_string();
    co_return;
  }
  story->opened = true;
  for (uint64_t n = story->last_found + 1; n <= story->acknowledged; ++n) {
    if (!dies(n)) story->wrong = "record " + std::to_string(n) + " was acknowledged and is gone";
  }
  story->begun = story->acknowledged = std::max(story->last_found, story->acknowledged);
  while (story->begun < kRecords && !(*log)->failure()) {
    const uint64_t n = ++story->begun;
    (*log)->append({.type = 1, .head = std::to_string(n), .body = body_of(n), .body_checksum = {}});
    auto flushed = co_await (*log)->flush();
    if (!flushed) co_return;
    story->acknowledged = n;
    if (n % 5 == 0) (void)co_await pack_all(log->get(), story);
  }
}

void start(SimWorld& world, SimHost& host, Story* story) {
  world.start(host, "worker", [story](Env& env) { return work(env, story); });
  world.run_for(20s);
}

void expect_recovery(SimWorld& world, SimHost& host, Story* story) {
  start(world, host, story);
  EXPECT_EQ(story->wrong, "");
  ASSERT_TRUE(story->opened) << story->refused;
  EXPECT_EQ(story->acknowledged, kRecords);
}

TEST(PackedSegment, APowerCutAtEveryPoint) {
  for (uint64_t cut = 1;; ++cut) {
    for (uint64_t seed = 0; seed < 4; ++seed) {
      SCOPED_TRACE("cut " + std::to_string(cut) + " seed " + std::to_string(seed));
      SimWorld world(seed * 1000 + cut);
      SimHost& host = world.host("ss1");
      host.disk.put("/data/placeholder", "");
      Story story;
      host.disk.cut_power_at(cut);
      start(world, host, &story);
      if (host.powered) {
        ASSERT_GT(cut, 100u);  // The story is over: every point was there.
        ASSERT_EQ(story.acknowledged, kRecords);
        ASSERT_GT(story.packings, 5u);
        return;
      }
      world.power_on(host);
      host.disk.cut_power_at(seed % 2 == 1 ? 1 + seed * 7 % 20 : 0);
      start(world, host, &story);
      ASSERT_EQ(story.wrong, "");
      host.disk.cut_power_at(0);
      if (!host.powered) world.power_on(host);
      expect_recovery(world, host, &story);
      if (testing::Test::HasFailure()) return;
    }
  }
}

TEST(PackedSegment, EveryCallFailsOnce) {
  for (Code code : {Code::kInternal, Code::kNoSpace}) {
    for (uint64_t n = 1;; ++n) {
      SCOPED_TRACE(std::string(code_name(code)) + " at call " + std::to_string(n));
      SimWorld world(n);
      SimHost& host = world.host("ss1");
      host.disk.put("/data/placeholder", "");
      Story story;
      host.disk.fail_any_call(n, code);
      start(world, host, &story);
      const bool untouched = host.disk.failure_pending();
      host.disk.forget_failure();
      world.kill(*world.find_process("worker"));
      expect_recovery(world, host, &story);
      if (testing::Test::HasFailure()) return;
      if (untouched) {
        ASSERT_GT(n, 100u);
        break;
      }
    }
  }
}

// One log, and where its records stand.
struct Written {
  std::unique_ptr<SegmentLog> log;
  std::vector<Lsn> at;
  std::string wrong;
  bool done = false;
};

Task<void> write(Env& env, Written* written) {
  (void)env.disk.make_folder("/data/log");
  auto log = co_await SegmentLog::open(env, options(), kNoLsn, [](LogRecord) { return Status{}; });
  if (!log) co_return;
  written->log = *std::move(log);
  for (uint64_t n = 0; n < 200; ++n) {
    written->at.push_back(written->log->append({.type = 1, .head = std::to_string(n), .body = body_of(n), .body_checksum = {}}));
    auto flushed = co_await written->log->flush();
    if (!flushed) co_return;
  }
}

Task<void> read_all(Written* written, bool packed) {
  const Lsn active = (*written->log->closed_segments()).back().end;
  for (uint64_t n = 0; n < 200; ++n) {
    auto record = co_await written->log->read(written->at[n], n % 2 ? 4096 : 10);
    const bool gone = packed && dies(n) && written->at[n] < active;
    if (record.has_value() == gone) written->wrong = "record " + std::to_string(n);
    if (!record) continue;
    const Bytes body = packed && loses_body(n) && written->at[n] < active ? Bytes() : body_of(n);
    if (record->head != std::to_string(n) || record->body != body || record->lsn != written->at[n]) {
      written->wrong = "the content of record " + std::to_string(n);
    }
  }
}

// Packs all, in the middle of a scan that began before.
Task<void> scan_and_pack(Written* written) {
  auto closed = *written->log->closed_segments();
  uint64_t before = *written->log->stored_bytes();
  uint64_t seen = 0;
  Lsn in_first = closed[0].end;
  std::vector<uint64_t> found;
  auto scanned = co_await written->log->scan(kNoLsn, in_first, [&](LogRecord record) {
    found.push_back(std::stoull(record.head));
    return Status{};
  });
  if (!scanned || found.empty()) written->wrong = "no scan before";
  auto packed = co_await written->log->pack(closed[0].base, closed[2].end, {.stays = stays});
  if (!packed) written->wrong = packed.error().to_string();
  packed = co_await written->log->pack(closed[0].base, closed.back().end, {.stays = stays});
  if (!packed) written->wrong = packed.error().to_string();
  if ((*written->log->closed_segments()).size() != 1) written->wrong = "not one packed segment";
  if (*written->log->stored_bytes() >= before) written->wrong = "nothing was given back";
  const ClosedSegment only = written->log->closed_segments()->front();
  if (*written->log->stored_bytes() != only.bytes + number(written->log->durable_end()) - number(only.end)) written->wrong = "its bytes";
  auto at = co_await written->log->packed_header(written->at[0]);
  if (!at || at->packed_at != written->log->durable_end()) written->wrong = "packed_at";
  for (uint64_t from = 0; from < 200; from += 17) {
    uint64_t next = from;
    seen = 0;
    auto rest = co_await written->log->scan(written->at[from], written->log->durable_end(), [&](LogRecord record) {
      const uint64_t n = std::stoull(record.head);
      for (; next < n; ++next) {
        if (!dies(next)) written->wrong = "a scan leaves out " + std::to_string(next);
      }
      ++next;
      ++seen;
      return Status{};
    });
    if (!rest || seen == 0 || next != 200) written->wrong = "a scan from " + std::to_string(from);
  }
}

Task<void> reopen(Env& env, Written* written) {
  for (uint64_t from = 0; from < 200; from += 11) {
    written->log.reset();
    uint64_t first = UINT64_MAX;
    auto log = co_await SegmentLog::open(env, options(), written->at[from], [&](LogRecord record) {
      first = std::min<uint64_t>(first, std::stoull(record.head));
      return Status{};
    });
    if (!log || first < from || first > from + 2) {
      written->wrong = "opening from record " + std::to_string(from) + (log ? "" : log.error().to_string());
      co_return;
    }
    written->log = *std::move(log);
  }
}

// A scan that is under way when its segments are packed sees what it would have seen.
Task<void> scan_meanwhile(Written* written, uint64_t* seen) {
  auto scanned = co_await written->log->scan(kNoLsn, written->at[199], [seen](LogRecord) {
    ++*seen;
    return Status{};
  });
  if (!scanned) written->wrong = scanned.error().to_string();
}

Task<void> pack_meanwhile(Written* written, uint64_t* seen) {
  auto closed = *written->log->closed_segments();
  auto packed = co_await written->log->pack(closed[0].base, closed[1].end, {.stays = stays});
  if (!packed) written->wrong = packed.error().to_string();
  if (*seen == 199) written->wrong = "the scan was over before";
}

Task<void> write_and_look(Env& env, Written* written) {
  co_await write(env, written);
  co_await read_all(written, false);
  uint64_t seen = 0;
  {
    TaskGroup both(env.executor);
    both.spawn(scan_meanwhile(written, &seen));
    both.spawn(pack_meanwhile(written, &seen));
    co_await both.join();
  }
  if (seen < 120 || seen > 199) written->wrong = "the scan saw " + std::to_string(seen);
  co_await scan_and_pack(written);
  co_await read_all(written, true);
  co_await reopen(env, written);
  co_await read_all(written, true);
  written->done = true;
}

TEST(PackedSegment, PositionsStay) {
  SimWorld world(1);
  SimHost& host = world.host("ss1");
  host.disk.put("/data/placeholder", "");
  Written written;
  world.start(host, "worker", [&](Env& env) { return write_and_look(env, &written); });
  world.run_for(60s);
  EXPECT_EQ(written.wrong, "");
  EXPECT_TRUE(written.done);
}

TEST(PackedSegment, DamageIsSaid) {
  for (uint64_t byte : {10u, 100u, 700u, 5000u}) {
    SimWorld world(1);
    SimHost& host = world.host("ss1");
    host.disk.put("/data/placeholder", "");
    Story story;
    start(world, host, &story);
    ASSERT_EQ(story.acknowledged, kRecords);
    world.kill(*world.find_process("worker"));
    std::string path;
    for (const auto& [name, inode] : host.disk.find("/data/log")->entries) {
      if (name.ends_with(".pack") && path.empty()) path = "/data/log/" + name;
    }
    ASSERT_TRUE(host.disk.flip_bit(path, byte));
    start(world, host, &story);
    EXPECT_FALSE(story.opened);
    EXPECT_NE(story.refused.find(path), std::string::npos) << story.refused;
  }
}

// As a scrubber sees it: each record's head, and for damage "(HEADS)" of the records that it stands for.
Task<std::string> seen_in(SegmentLog* log, Lsn base, std::vector<Lsn> places) {
  auto reader = (co_await log->open_segment(base, kNoLsn, log->durable_end())).value();
  std::string seen;
  while (!reader->at_file_end()) {
    const Lsn from = reader->position();
    if (const auto record = (co_await reader->next()).value()) {
      seen += record->head;
      continue;
    }
    EXPECT_TRUE(co_await reader->skip_damage());
    seen += '(';
    for (size_t n = 0; n < places.size(); ++n) {
      if (places[n] >= from && places[n] < reader->position()) seen += std::to_string(n);
    }
    seen += ')';
  }
  co_return seen;
}

// The records 0 to 4, packed, and one behind them.
struct FivePacked {
  static inline const Bytes kBody = Bytes(300, 'x');
  static inline const uint64_t kSize = record_size(1 + kBody.size());
  std::unique_ptr<SegmentLog> log;
  std::vector<Lsn> places;
  ClosedSegment segment;
  std::string path;

  Task<void> make_unpacked(Env& env) {
    CO_ASSERT(env.disk.make_folder("/data/log"));
    log = (co_await SegmentLog::open(env, options(), kNoLsn, [](LogRecord) { return Status(); })).value();
    for (int n = 0; n < 5; ++n) places.push_back(log->append({.type = 1, .head = std::to_string(n), .body = kBody}));
    log->close_last_segment();
    log->append({.type = 1, .head = "behind"});
    CO_ASSERT(co_await log->flush());
    segment = log->closed_segments()->front();
  }
  Task<void> make(Env& env) {
    co_await make_unpacked(env);
    CO_ASSERT(co_await pack());
    path = "/data/log/" + packed_name(segment.base, segment.end);
  }
  Task<Result<uint64_t>> pack() const { return log->pack(segment.base, segment.end, {.stays = [](LogRecord&) { return true; }}); }
  Task<Status> put_back(size_t n, const Bytes& body) const {
    return log->put_back(places[n], {{places[n], Lsn{number(places[n]) + kSize}}}, {{places[n], encode_record(places[n], 1, std::to_string(n), body)}});
  }
};

// Of the records 0 to 4 all from 1 to `last` are damaged in one stretch, and come back one by one.
Task<void> put_back_in_turn(Env& env, SimDisk* disk, size_t last, std::vector<size_t> turns, std::string* seen) {
  FivePacked five;
  co_await five.make(env);
  for (size_t n = 1; n <= last; ++n) CO_ASSERT(disk->flip_bit(five.path, kPackedHeaderSize + n * FivePacked::kSize + 100));
  for (const size_t n : turns) {
    CO_ASSERT(co_await five.put_back(n, FivePacked::kBody));
    EXPECT_TRUE(co_await five.log->read(five.places[n]));
    *seen += co_await seen_in(five.log.get(), five.segment.base, five.places) + " ";
  }
}

TEST(PackedSegment, WhatHasNotComeBackStaysKnownAsDamage) {
  auto seen_after = [](size_t last, std::vector<size_t> turns) {
    SimWorld world(1);
    SimHost& host = world.host("ss1");
    std::string seen;
    world.start(host, "worker", [&](Env& env) { return put_back_in_turn(env, &host.disk, last, turns, &seen); });
    world.run_for(20s);
    return seen;
  };
  EXPECT_EQ(seen_after(3, {1, 2, 3}), "01(23)4 012(3)4 01234 ");
  EXPECT_EQ(seen_after(3, {2, 1, 3}), "0(1)2(3)4 012(3)4 01234 ");
  EXPECT_EQ(seen_after(4, {3, 4, 1}), "0(12)3(4) 0(12)34 01(2)34 ");
}

// Record 1 is a piece of another log, with a record for the place of record 3.
Task<void> damage_a_stored_log(Env& env, SimDisk* disk, uint64_t size, std::string* seen) {
  CO_ASSERT(env.disk.make_folder("/data/log"));
  SegmentLogOptions roomy = options();
  roomy.segment_size = 1 << 20;
  auto log = (co_await SegmentLog::open(env, roomy, kNoLsn, [](LogRecord) { return Status(); })).value();
  std::vector<Lsn> places{log->append({.type = 1, .head = "0"})};
  const uint64_t small = record_size(1);
  const Lsn third{number(places[0]) + small + record_size(1 + size) + small};
  Bytes foreign = Bytes(7, 'x') + encode_record(size > 100'000 ? Lsn{number(places[0]) + 4096} : third, 1, "foreign", "");
  foreign.resize(size, 'x');
  for (int n = 1; n < 5; ++n) places.push_back(log->append({.type = 1, .head = std::to_string(n), .body = n == 1 ? foreign : ""}));
  log->close_last_segment();
  log->append({.type = 1, .head = "behind"});
  CO_ASSERT(co_await log->flush());
  const ClosedSegment segment = log->closed_segments()->front();
  const auto stays = [](LogRecord&) { return true; };
  CO_ASSERT(co_await log->pack(segment.base, segment.end, {.stays = stays}));
  CO_ASSERT(disk->flip_bit("/data/log/" + packed_name(segment.base, segment.end), kPackedHeaderSize + small + 1));
  *seen = co_await seen_in(log.get(), segment.base, places);
  // Written anew, with the damage as it stands.
  CO_ASSERT(co_await log->put_back(places[4], {}, {{places[4], encode_record(places[4], 1, "4", "")}}));
  *seen += " " + co_await seen_in(log.get(), segment.base, places);
}

TEST(PackedSegment, BehindDamageNoContentPassesForRecords) {
  for (const uint64_t size : {20'000, 200'000}) {
    SimWorld world(1);
    SimHost& host = world.host("ss1");
    std::string seen;
    world.start(host, "worker", [&](Env& env) { return damage_a_stored_log(env, &host.disk, size, &seen); });
    world.run_for(20s);
    EXPECT_EQ(seen, "0(1)234 0(1)234") << size;
  }
}

// So many whole records are left, and no byte of another.
Task<void> cut_and_open(Env& env, SimDisk* disk, size_t left, std::string* seen) {
  FivePacked five;
  co_await five.make(env);
  five.log.reset();
  disk->put(five.path, disk->peek(five.path)->substr(0, kPackedHeaderSize + left * FivePacked::kSize));
  SegmentLogOptions tolerant = options();
  tolerant.damaged = [seen](Lsn, Lsn) { *seen += "damage at the start, "; };
  five.log = (co_await SegmentLog::open(env, tolerant, kNoLsn, [](LogRecord) { return Status(); })).value();
  *seen += co_await five.pack() ? "packed, " : "not packed, ";
  CO_ASSERT(co_await five.log->mend_frame(five.segment.base));
  *seen += co_await seen_in(five.log.get(), five.segment.base, five.places);
}

TEST(PackedSegment, OneThatEndsWithoutItsTableIsDamagedThere) {
  for (const auto& [left, records] : {std::pair(0, "(01234)"), std::pair(2, "01(234)")}) {
    SimWorld world(1);
    SimHost& host = world.host("ss1");
    std::string seen;
    world.start(host, "worker", [&](Env& env) { return cut_and_open(env, &host.disk, left, &seen); });
    world.run_for(20s);
    EXPECT_EQ(seen, std::string("damage at the start, not packed, ") + records);
  }
}

Task<void> put_back_over_a_valid_record(Env& env, Bytes other, Bytes* read) {
  FivePacked five;
  co_await five.make(env);
  CO_ASSERT(co_await five.put_back(2, other));
  *read = (co_await five.log->read(five.places[2])).value().body;
}

// Only a chunk's hash can tell that its bytes were wrong before they got their checksum.
TEST(PackedSegment, WhatComesBackCountsOverAValidChecksum) {
  SimWorld world(1);
  const Bytes other(FivePacked::kBody.size(), 'y');
  Bytes read;
  world.start(world.host("ss1"), "worker", [&](Env& env) { return put_back_over_a_valid_record(env, other, &read); });
  world.run_for(20s);
  EXPECT_EQ(read, other);
}

Task<void> put_back_one(FivePacked* five) { (void)co_await five->put_back(2, FivePacked::kBody); }

Task<void> pack_amid_a_repair(Env& env, SimDisk* disk, std::string* seen) {
  FivePacked five;
  co_await five.make_unpacked(env);
  disk->set_latency({}, {}, {1s, 1s});
  TaskGroup repairing(env.executor);
  repairing.spawn(put_back_one(&five));
  co_await sleep_for(env, 1ms);
  disk->set_latency({}, {}, {});
  CO_ASSERT(co_await five.pack());
  co_await repairing.join();
  *seen = co_await seen_in(five.log.get(), five.segment.base, five.places);
}

TEST(PackedSegment, ARepairThatBeganBeforeItDoesNotWriteIntoIt) {
  SimWorld world(1);
  SimHost& host = world.host("ss1");
  std::string seen;
  world.start(host, "worker", [&](Env& env) { return pack_amid_a_repair(env, &host.disk, &seen); });
  world.run_for(20s);
  EXPECT_EQ(seen, "01234");
}

TEST(PackedSegment, Names) {
  EXPECT_EQ(packed_name(Lsn{0x40}, Lsn{0x1000}), "0000000000000040-0000000000001000.pack");
  auto range = parse_packed_name("0000000000000040-0000000000001000.pack");
  ASSERT_TRUE(range);
  EXPECT_EQ(range->base, Lsn{0x40});
  EXPECT_EQ(range->end, Lsn{0x1000});
  EXPECT_FALSE(parse_packed_name("0000000000001000-0000000000000040.pack"));
  EXPECT_FALSE(parse_packed_name("0000000000000040.log"));
  EXPECT_FALSE(parse_packed_name("000000000000004g-0000000000001000.pack"));
}

// How many records were looked at with nothing else running in between.
struct Turns {
  uint64_t in_a_row = 0, most = 0, all = 0;
  bool over = false;
};

Task<void> pack_many(Env& env, Turns* turns) {
  CO_ASSERT(env.disk.make_folder("/data/log"));
  auto log = co_await SegmentLog::open(env, {.folder = "/data/log", .store_id = StoreId(32, 'a'), .segment_size = 1 << 20}, kNoLsn,
                                       [](LogRecord) { return Status(); });
  CO_ASSERT(log);
  for (uint64_t n = 0; n < 40'000; ++n) (*log)->append({.type = 1, .head = "small", .body = {}, .body_checksum = {}});
  auto flush = (*log)->flush();
  CO_ASSERT(co_await flush);
  auto closed = (*log)->closed_segments();
  CO_ASSERT(closed && !closed->empty());
  PackOptions options;
  options.stays = [turns, clock = &env.clock](LogRecord&) {
    // Runs as soon as anything else does.
    if (turns->in_a_row == 0) clock->schedule(clock->now(), [turns] { turns->in_a_row = 0; });
    turns->most = std::max(turns->most, ++turns->in_a_row);
    return ++turns->all % 2 == 0;
  };
  auto packed = co_await (*log)->pack(closed->front().base, closed->front().end, std::move(options));
  CO_ASSERT(packed);
  turns->over = true;
}

// A server's heartbeats go out between the records, however many of them are read without waiting.
TEST(PackedSegment, PackingLetsTheOthersHaveTheirTurn) {
  SimWorld world(1);
  SimHost& host = world.host("ss1");
  Turns turns;
  world.start(host, "worker", [&turns](Env& env) { return pack_many(env, &turns); });
  world.run_for(20s);
  EXPECT_TRUE(turns.over);
  EXPECT_GT(turns.all, 10'000u);
  EXPECT_LE(turns.most, 64u);
}

}  // namespace
}  // namespace understudy::sim
