// All that a store appends to its log, and what becomes of it when it is durable or refused.
#include "common/base/chunk_cutter.h"
#include "common/env/env_util.h"
#include "ss/store/core.h"

namespace understudy {
namespace {

LogEntry entry_of(const std::shared_ptr<StoredVersion>& version) {
  return {.type = static_cast<uint32_t>(RecordType::kVersion),
          .head = version_head(version->local, version->inline_content.size()),
          .shared_body = {version, &version->inline_content}};
}

// No chunk is so long in coming while it is still being carried.
constexpr Duration kCarryPauseMax = std::chrono::minutes(1);

}  // namespace

Result<Head> StoreCore::head_of(FileId file) {
  if (auto open = open_.find(file); open != open_.end()) {
    const StoredVersionRef& head = open->second.head;
    if (!head) return Head{};
    return Head{head->version(), head->deleted(), attributes_of(head->record()).mode, head->lsn, head};
  }
  ASSIGN_OR_RETURN(auto row, index_->head(file));
  if (!row) return Head{};
  return Head{row->version, row->deleted(),        unpacked_mode(row->mode_and_ns),
              row->lsn,     cache_.find(row->lsn), row->size_bytes};
}

StoredVersionRef StoreCore::in_flight(FileId file, RequestId request) const {
  auto found = requests_in_flight_.find({file, request});
  return found == requests_in_flight_.end() ? nullptr : found->second;
}

const Bytes* StoreCore::chunk_in_flight(Lsn lsn) const {
  auto found = chunks_in_flight_.find(lsn);
  return found == chunks_in_flight_.end() ? nullptr : found->second.get();
}

Future<Status> StoreCore::append_record(RecordType type, Bytes head, IndexRecord record) {
  Promise<Status> promise(env_.executor);
  auto shared = std::make_shared<IndexRecord>(std::move(record));
  Lsn lsn = log_->append({static_cast<uint32_t>(type), std::move(head), {}, {}},
                         [this, shared, promise](const Status& status) {
                           auto* aside = std::get_if<AsideRow>(&shared->row);
                           const FileId file = aside ? aside->file : kNoFile;
                           auto* trim = std::get_if<TrimRow>(&shared->row);
                           const auto trimmed = trim ? std::optional<TrimRow>(*trim) : std::nullopt;
                           if (status) feed_index(std::move(*shared));
                           if (file != kNoFile) append_ended(file);
                           if (trimmed) trim_ended(*trimmed);
                           promise.try_set(status);
                         });
  shared->end = log_->end();
  if (auto* name = std::get_if<NameRow>(&shared->row)) name->lsn = lsn;
  return promise.future();
}

void StoreCore::append_ended(FileId file) {
  auto open = open_.find(file);
  CHECK(open != open_.end() && open->second.in_flight > 0);
  if (--open->second.in_flight == 0) open_.erase(open);
}

Task<Status> StoreCore::set_state(std::string key, Bytes value) {
  wire::StateRecord state;
  state.set_key(key);
  state.set_value(value);
  auto done = append_record(RecordType::kState, state.SerializeAsString(), {{}, StateRow{key, value}});
  co_return co_await done;
}

Future<Status> StoreCore::append_epoch(Epoch epoch, bool serving) {
  wire::EpochRecord record;
  record.set_epoch(number(epoch));
  record.set_serving(serving);
  return append_record(RecordType::kEpoch, record.SerializeAsString(), {{}, EpochRow{epoch, serving}});
}

void StoreCore::append_version(std::shared_ptr<StoredVersion> version) {
  const FileId file = version->file();
  const RequestId request{version->record().request().client(), version->record().request().sequence()};
  version->lsn = log_->append(entry_of(version),
                              [this, version](const Status& status) { version_done(version, status); });
  version->end = log_->end();
  if (request) requests_in_flight_[{file, request}] = version;
  OpenFile& open = open_[file];
  open.head = version;
  ++open.in_flight;
}

// In the order of the log. When one is refused, so is everything behind it, before
// anybody else runs: the head of the file is then the durable one again.
void StoreCore::version_done(const StoredVersionRef& version, const Status& status) {
  const FileId file = version->file();
  requests_in_flight_.erase(
      {file, {version->record().request().client(), version->record().request().sequence()}});
  if (status) {
    VersionRow row = version_row(version->local);
    row.lsn = version->lsn;
    row.end = version->end;
    feed_index({version->end, std::move(row)});
    if (version->local.originated()) cache_.add(version);
  } else {
    ++refusals_;
  }
  append_ended(file);
  // A rescue has brought the chunks of the versions behind it too. Those of a version that was given up for
  // one damaged chunk would all travel again for the next one.
  const wire::VersionRecord& record = version->record();
  const bool last = !record.more_follow() && !record.given_up() && record.kind() != wire::CHANGE_CHECKPOINT;
  // Pushes that follow each other keep a file open for good.
  if (!status || !last || (open_.contains(file) && version->local.originated())) return;
  // Clients go on writing to a file while a rescue brings the chunks of another version of it.
  const bool written_here = version->local.originated() && !version->deleted();
  if (written_here && pins_.was_kept_since(file, env_.clock.now() - kCarryPauseMax)) return;
  pins_.end_kept(file);
}

Future<Status> StoreCore::append_beside(std::shared_ptr<StoredVersion> version) {
  Promise<Status> promise(env_.executor);
  beside_.insert(version->file());
  version->lsn = log_->append(entry_of(version), [this, version, promise](const Status& status) {
    beside_.erase(beside_.find(version->file()));
    if (status) {
      VersionRow row = version_row(version->local);
      row.lsn = version->lsn;
      row.end = version->end;
      feed_index({version->end, std::move(row)});
    }
    promise.try_set(status);
  });
  version->end = log_->end();
  return promise.future();
}

Future<Status> StoreCore::append_aside(FileId file, StoredVersionRef keep, std::vector<Version> versions,
                                       bool rescued) {
  OpenFile& open = open_[file];
  open.head = keep;
  ++open.in_flight;
  const Version kept = keep ? keep->version() : Version{};
  wire::AsideRecord aside;
  aside.set_file_id(number(file));
  *aside.mutable_keep() = to_wire(kept);
  for (Version version : versions) *aside.add_versions() = to_wire(version);
  aside.set_time_us(wall_us());
  aside.set_rescued(rescued);
  return append_record(RecordType::kAside, aside.SerializeAsString(),
                       {{}, AsideRow{file, kept, std::move(versions), rescued}});
}

Lsn StoreCore::append_chunk(FileId file, HashedChunk chunk) {
  wire::ChunkRecord record;
  record.set_file_id(number(file));
  record.set_hash(chunk.hash.bytes.data(), chunk.hash.bytes.size());
  LogEntry entry{static_cast<uint32_t>(RecordType::kChunk), record.SerializeAsString(),
                 std::move(chunk.bytes), chunk.checksum};
  auto row = std::make_shared<ChunkRow>();
  *row = {{}, file, chunk.hash, static_cast<uint32_t>(entry.body.size())};
  const uint64_t size = record_size(entry.head.size() + entry.body.size());
  if (entry.body.size() < kChunkSizeMin)
    entry.shared_body = std::make_shared<Bytes>(std::exchange(entry.body, {}));
  auto small = entry.shared_body;
  row->lsn = log_->append(std::move(entry), [this, row, size](const Status& status) {
    chunks_in_flight_.erase(row->lsn);
    if (status) {
      feed_index({Lsn{number(row->lsn) + size}, *row});
      pins_.unpin(row->file, row->hash);
    } else {
      // The place holds something else soon.
      if (pins_.drop(row->file, row->hash, row->lsn, status.error())) ++refusals_;
      room_.note_refused_chunk(status.error());
    }
  });
  pins_.pin(file, row->hash, {row->lsn, row->size});
  if (small) chunks_in_flight_[row->lsn] = std::move(small);
  return row->lsn;
}

Future<Status> StoreCore::append_trim(wire::TrimRecord record) {
  trimming_.insert(FileId{record.file_id()});
  TrimRow row = trim_row(record);
  return append_record(RecordType::kTrim, record.SerializeAsString(), {{}, std::move(row)});
}

// With its record durable or refused: a refusal takes all that came behind it along.
void StoreCore::trim_ended(const TrimRow& row) {
  if (auto found = trimming_.find(row.file); found != trimming_.end()) trimming_.erase(found);
  for (const auto& chunk : row.chunks) freeing_.erase({row.file, chunk.hash});
  index_fed_.notify_all();
}

Result<bool> StoreCore::content_stays(FileId file, Version version) {
  if (trimming_.contains(file)) return false;
  ASSIGN_OR_RETURN(auto row, index_->version(file, version));
  return row && !row->trimmed;
}

Task<void> StoreCore::not_trimming(FileId file) {
  while (trimming_.contains(file) && !failure_) {
    auto fed = index_fed_.wait();
    co_await fed;
  }
}

Task<Status> all_of(std::vector<Future<Status>> done) {
  Status status;
  for (auto& one : done) {
    Status ended = co_await one;
    if (!ended && status) status = std::move(ended);
  }
  co_return status;
}

}  // namespace understudy
