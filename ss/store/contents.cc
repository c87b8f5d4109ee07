#include "ss/store/contents.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/env/aside.h"

namespace understudy {
namespace {

// Enough for the record of a version that has a list of chunks.
constexpr uint64_t kListRecordBytes = 8 << 10;

}  // namespace

// Null if the file has no version.
Task<Result<StoredVersionRef>> Contents::load_head(FileId file) {
  CO_ASSIGN_OR_RETURN(Head head, core_.head_of(file));
  if (!head.version || head.loaded) co_return head.loaded;
  co_return co_await load(head.lsn, head.size_bytes);
}

// A file that was put whole stands right before its record, unless others came at the same time.
void Contents::expect_reader(const VersionRow& row) {
  constexpr uint64_t kWholeMax = 4 << 20;
  if (row.size_bytes <= kInlineSizeMax || row.size_bytes > kWholeMax || row.new_bytes < row.size_bytes)
    return;
  core_.log().will_read(row.end, row.size_bytes + kListRecordBytes);
}

Task<Result<StoredVersionRef>> Contents::load(Lsn lsn, uint64_t size_hint) {
  auto version = co_await load_here(lsn, size_hint);
  if (version || !is_damage(version.error().code)) co_return version;
  if (auto copy = co_await mender_->mend_version(lsn)) co_return copy;
  co_return co_await load_here(lsn, size_hint);
}

Task<Result<StoredVersionRef>> Contents::load_here(Lsn lsn, uint64_t size_hint) {
  if (auto cached = core_.cache().find(lsn)) co_return cached;
  const auto hint = static_cast<uint32_t>(size_hint > kInlineSizeMax ? kListRecordBytes : size_hint + 1024);
  CO_ASSIGN_OR_RETURN(LogRecord record, co_await core_.log().read(lsn, hint));
  CO_ASSIGN_OR_RETURN(auto version, decode_stored_version(std::move(record)));
  core_.cache().was_read(version);
  co_return version;
}

Result<std::optional<ChunkPlace>> Contents::place_of(FileId file, const ChunkHash& hash) {
  if (auto pinned = core_.pins().find(file, hash)) return pinned;
  // On its way out: stored again it stands behind the record that takes it.
  if (core_.is_freeing(file, hash)) return std::nullopt;
  ASSIGN_OR_RETURN(auto row, core_.index().chunk(file, hash));
  if (!row) return std::nullopt;
  return ChunkPlace{row->lsn, row->size};
}

Result<std::optional<ChunkPlace>> Contents::whole_place_of(FileId file, const ChunkHash& hash) {
  ASSIGN_OR_RETURN(auto place, place_of(file, hash));
  if (place && mender_->is_damaged(place->lsn)) return std::nullopt;
  return place;
}

Task<void> Contents::verify_stored(FileId file, ChunkRefInfo ref) {
  if (core_.pins().is_held(file, ref.hash)) co_return;  // Written or verified for a change under way.
  const auto place = whole_place_of(file, ref.hash);
  if (!place || !*place) co_return;
  const auto bytes = co_await read_chunk_here(file, ref, Through::kPastCache);
  if (bytes || !is_damage(bytes.error().code)) co_return;
  // It may have been freed meanwhile.
  const auto still = whole_place_of(file, ref.hash);
  if (still && *still && (*still)->lsn == (*place)->lsn) mender_->suspect_chunk(file, ref.hash, **place);
}

// Appended unless it is stored already.
Result<ChunkPlace> Contents::store_once(FileId file, HashedChunk chunk) {
  const auto size = static_cast<uint32_t>(chunk.bytes.size());
  ASSIGN_OR_RETURN(auto place, whole_place_of(file, chunk.hash));
  if (place && place->size == size) return *place;
  return ChunkPlace{core_.append_chunk(file, std::move(chunk)), size};
}

Task<Result<Bytes>> Contents::read_chunk(FileId file, ChunkRefInfo ref, Through through) {
  auto bytes = co_await read_chunk_here(file, ref, through);
  if (bytes || !is_damage(bytes.error().code)) co_return bytes;
  CO_ASSIGN_OR_RETURN(auto place, place_of(file, ref.hash));
  if (!place) {
    auto brought = co_await mender_->bring_lost_chunk(file, ref);
    if (!brought && brought.error().code == Code::kNoSpace)
      brought = co_await mender_->chunk_from_partner(file, ref.hash);
    if (brought) co_return brought;
    co_return fail(bytes.error().code, bytes.error().message + "; " + brought.error().message);
  }
  auto copy = co_await mender_->mend_chunk(file, ref.hash, *place);
  if (copy && (ref.size == 0 || copy->size() == ref.size)) co_return *std::move(copy);
  co_return co_await read_chunk_here(file, ref);
}

Task<Result<Bytes>> Contents::read_chunk_here(FileId file, ChunkRefInfo ref, Through through) {
  CO_ASSIGN_OR_RETURN(auto place, place_of(file, ref.hash));
  if (!place || (ref.size != 0 && place->size != ref.size)) {
    co_return fail(Code::kCorrupt,
                   fmt::format("{}: chunk {} is not stored here", name_of(file), ref.hash.to_hex()));
  }
  if (const Bytes* in_flight = core_.chunk_in_flight(place->lsn)) co_return *in_flight;
  if (place->lsn >= core_.log().durable_end()) {
    auto durable = core_.log().durable(Lsn{number(place->lsn) + 1});
    CO_RETURN_IF_ERROR(co_await durable);
  }
  auto record = co_await core_.log().read(place->lsn, place->size + 128, through);
  if (!record) co_return fail(record.error().code, name_of(file) + ": " + record.error().message);
  wire::ChunkRecord chunk;
  if (RecordType{record->type} != RecordType::kChunk || !chunk.ParseFromString(record->head) ||
      chunk.file_id() != number(file) || chunk.hash() != ref.hash.view() ||
      record->body.size() != place->size) {
    co_return fail(Code::kCorrupt, fmt::format("{}: no chunk {} at {}", name_of(file), ref.hash.to_hex(),
                                               number(place->lsn)));
  }
  // The record's checksum may be of bytes that were wrong already.
  if (mender_->is_damaged(place->lsn) && chunk_hash(record->body) != ref.hash)
    co_return fail(Code::kCorrupt,
                   fmt::format("{}: chunk {} does not fit its hash", name_of(file), ref.hash.to_hex()));
  co_return std::move(record->body);
}

Task<Result<ChunkRefs>> Contents::read_list(FileId file, ChunkRefInfo list, uint32_t level) {
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await read_chunk(file, list));
  auto entries = parse_list(bytes, level);
  if (!entries) co_return fail(entries.error().code, name_of(file) + ": " + entries.error().message);
  co_return *std::move(entries);
}

// The file's own chunks that have bytes in [from, to), and where the first of them begins.
Task<Result<ChunkRun>> Contents::chunk_run(StoredVersionRef version, uint64_t from, uint64_t to) {
  ChunkRun run;
  run.chunks = version->top();
  for (uint32_t level = version->list_level();; --level) {
    ChunkRefs inside;
    uint64_t at = run.begin;
    for (const auto& ref : run.chunks) {
      const uint64_t end = at + ref.file_bytes();
      if (end > from && at < to) {
        if (inside.empty()) run.begin = at;
        inside.push_back(ref);
      }
      at = end;
    }
    run.chunks = std::move(inside);
    if (level == 0) co_return run;
    ChunkRefs below;
    for (const auto& list : run.chunks) {
      CO_ASSIGN_OR_RETURN(ChunkRefs entries, co_await read_list(version->file(), list, level - 1));
      below.insert(below.end(), entries.begin(), entries.end());
    }
    run.chunks = std::move(below);
  }
}

Task<Result<ChunkRefs>> Contents::all_chunks(StoredVersionRef version) {
  ChunkRefs all, entries = version->top();
  for (uint32_t level = version->list_level();; --level) {
    all.insert(all.end(), entries.begin(), entries.end());
    if (level == 0) co_return all;
    ChunkRefs below;
    for (const auto& list : entries) {
      CO_ASSIGN_OR_RETURN(ChunkRefs more, co_await read_list(version->file(), list, level - 1));
      below.insert(below.end(), more.begin(), more.end());
    }
    entries = std::move(below);
  }
}

Task<Status> Contents::mend_known_damage(StoredVersionRef version) {
  CO_ASSIGN_OR_RETURN(const ChunkRefs chunks, co_await all_chunks(version));
  Turns turns(core_.env(), kChunksInTurn);
  for (const ChunkRefInfo& chunk : chunks) {
    CO_ASSIGN_OR_RETURN(const auto place, whole_place_of(version->file(), chunk.hash));
    if (!place) CO_RETURN_IF_ERROR(co_await read_chunk(version->file(), chunk));
    if (turns.is_over()) co_await turns.others();
  }
  co_return Status{};
}

}  // namespace understudy
