#include "nm/replication/hint_store.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/env/env_util.h"

namespace understudy {
namespace {

constexpr uint64_t kRoomBytes = 8 << 20;
// The disk's last bytes are for the name node's log.
constexpr uint64_t kReserveBytes = 32 << 20;
// Hints that nobody was promised leave a tenth of the disk, within these bounds: others may share it.
constexpr uint64_t kLeftAtLeast = 64 << 20, kLeftAtMost = uint64_t{4} << 30;
constexpr uint32_t kSizeHint = 4096;

enum class HintRecordType : uint32_t { kChunk = 1, kVersion = 2 };

}  // namespace

Task<Result<std::unique_ptr<HintStore>>> HintStore::open(Env& env, std::string folder, StoreId store_id, uint64_t segment_size) {
  std::unique_ptr<HintStore> store(new HintStore(env));
  store->folder_ = folder;
  CO_RETURN_IF_ERROR(co_await store->open_log(folder + "/promised", store_id, segment_size, &store->sync_));
  CO_RETURN_IF_ERROR(co_await store->open_log(folder + "/expiring", store_id, segment_size, &store->async_));
  co_return store;
}

Task<Status> HintStore::open_log(std::string folder, StoreId store_id, uint64_t segment_size, std::unique_ptr<SegmentLog>* log) {
  SegmentLogOptions options{.folder = folder, .store_id = store_id, .segment_size = segment_size, .free_bytes_min = kReserveBytes};
  options.damaged = [](Lsn, Lsn) {};  // verify() finds it again.
  options.may_lose_end = true;
  CO_ASSIGN_OR_RETURN(*log, co_await SegmentLog::open(env_, options, kNoLsn, [](const LogRecord&) -> Status { return {}; }));
  co_return Status{};
}

Lsn HintStore::append(bool sync, LogEntry entry) {
  return log(sync).append(std::move(entry), [this, sync](const Status& status) { refusals_[sync] += !status; });
}

Lsn HintStore::append_chunk(bool sync, wire::HintChunk head, Bytes chunk) {
  return append(sync, {static_cast<uint32_t>(HintRecordType::kChunk), head.SerializeAsString(), std::move(chunk), {}});
}

Lsn HintStore::append_version(bool sync, wire::HintRecord record, Bytes inline_content) {
  record.mutable_version()->clear_inline_content();
  return append(sync, {static_cast<uint32_t>(HintRecordType::kVersion), record.SerializeAsString(), std::move(inline_content), {}});
}

Task<Status> HintStore::durable(bool sync) {
  auto flush = log(sync).flush();
  co_return co_await flush;
}

Status HintStore::look_for_gone() {
  for (const bool sync : {false, true}) {
    if (files_there_) files_there_ = log(sync).look_for_gone();
  }
  return files_there_;
}

Status HintStore::has_room(bool others_give_way) {
  if (!files_there_) return fail(Code::kNoSpace, "the name node takes no more hints: " + files_there_.error().message);
  auto space = env_.disk.space(folder_);
  const DiskReserve* reserve = env_.disk.reserve();
  const bool drawn = reserve != nullptr && reserve->drawn();
  if (!space || (space->free_bytes >= kReserveBytes + kRoomBytes && !drawn)) return {};
  const uint64_t lacking = drawn ? reserve->wanted_bytes() - reserve->held_bytes() : 0;
  const uint64_t giving_way = others_give_way ? trimmable_bytes(/*sync=*/false) : 0;
  if (giving_way > 0 && space->free_bytes + giving_way >= kReserveBytes + kRoomBytes + lacking) return {};
  return fail(Code::kNoSpace, fmt::format("the name node's disk has {} MiB left, too little for hints", space->free_bytes >> 20));
}

uint64_t HintStore::room_bytes(bool sync) const {
  const auto space = env_.disk.space(folder_);
  if (!space) return UINT64_MAX;  // The write will tell.
  uint64_t left = sync ? kReserveBytes : std::clamp(space->total_bytes / 10, kLeftAtLeast, kLeftAtMost);
  for (const SegmentLog* one : {sync_.get(), async_.get()}) left += number(one->end()) - number(one->durable_end());
  return space->free_bytes - std::min(space->free_bytes, left);
}

Task<void> HintStore::room_for(bool sync, uint64_t bytes) { return log(sync).room_for(bytes); }

Task<Result<wire::HintRecord>> HintStore::version(bool sync, Lsn lsn) {
  CO_ASSIGN_OR_RETURN(LogRecord record, co_await log(sync).read(lsn, kSizeHint));
  wire::HintRecord hint;
  if (HintRecordType{record.type} != HintRecordType::kVersion || !hint.ParseFromString(record.head)) {
    co_return fail(Code::kCorrupt, fmt::format("no hint at {} of the hint store", number(lsn)));
  }
  *hint.mutable_version()->mutable_inline_content() = std::move(record.body);
  co_return hint;
}

Task<Result<HintStore::Chunk>> HintStore::chunk(bool sync, Lsn lsn, Bytes hash) {
  CO_ASSIGN_OR_RETURN(LogRecord record, co_await log(sync).read(lsn, kSizeHint));
  wire::HintChunk head;
  if (HintRecordType{record.type} != HintRecordType::kChunk || !head.ParseFromString(record.head) || head.hash() != hash) {
    co_return fail(Code::kCorrupt, fmt::format("no such chunk at {} of the hint store", number(lsn)));
  }
  co_return Chunk{std::move(head), std::move(record.body)};
}

Task<void> HintStore::trim(bool sync, Lsn first_needed) {
  Lsn before = std::min(first_needed, log(sync).durable_end());
  if (before == trimmed_[sync]) co_return;
  const Status trimmed = co_await log(sync).trim_before(before);
  if (trimmed) trimmed_[sync] = before;
  const bool told = std::exchange(trim_failed_[sync], !trimmed);
  if (!trimmed && !told) log_warning("old hints stay on the disk: " + trimmed.error().to_string());
}

Task<void> HintStore::trims_ended() {
  for (const bool sync : {false, true}) (void)co_await log(sync).trim_before(kNoLsn);
}

uint64_t HintStore::trimmable_bytes(bool sync) {
  return number(log(sync).segment_of(end(sync))) - number(log(sync).segment_of(log(sync).begin()));
}

}  // namespace understudy
