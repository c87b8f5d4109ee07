#include "ss/store/reader.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/zeros.h"

namespace understudy {
namespace {

// A page of chunks: some 850 of the usual size, which a slow disk copies well within the time of a pin.
constexpr uint64_t kListedBytesMax = 256 << 20;
constexpr size_t kListedMax = 4096;
// The end of a hole is looked for in ever longer steps.
constexpr uint64_t kHoleStepMin = 16 << 20, kHoleStepMax = uint64_t{4} << 30;

}  // namespace

Reader::Reader(StoreCore& core, Contents& contents, Versions& versions, ReadPins& pins)
    : contents_(contents),
      versions_(versions),
      pins_(pins),
      read_ahead_(core.env(), [&contents](FileId file, ChunkRefInfo ref, Through through) {
        return contents.read_chunk(file, ref, through);
      }) {}

Task<Result<StoredVersionRef>> Reader::open(FileId file, Version version, uint64_t offset, uint64_t size,
                                            bool for_bytes) {
  CO_ASSIGN_OR_RETURN(VersionRow row, versions_.durable_row(file, version));
  if (row.deleted()) co_return fail(Code::kNotFound, name_of(file) + ": deleted");
  if (row.trimmed) co_return std::unexpected(versions_.content_gone(row));
  if (offset > 0 || size < row.size_bytes) pins_.pin(file, row.version, row.size_bytes);
  if (offset > row.size_bytes) {
    co_return fail(Code::kOutOfRange,
                   fmt::format("{}: {} is behind the end at {}", name_of(file), offset, row.size_bytes));
  }
  if (for_bytes && offset == 0 && size >= std::min<uint64_t>(row.size_bytes, kChunkSizeMax))
    contents_.expect_reader(row);
  auto loaded = co_await contents_.load(row.lsn, row.size_bytes);
  if (!loaded) co_return fail(loaded.error().code, name_of(file) + ": " + loaded.error().message);
  co_return loaded;
}

Task<Result<ChunkRefs>> Reader::chunks_from(FileId file, Version version, uint64_t offset) {
  CO_ASSIGN_OR_RETURN(const StoredVersionRef stored, co_await open(file, version, offset, kChunkSizeMax));
  CO_ASSIGN_OR_RETURN(ChunkRun run, co_await contents_.chunk_run(stored, offset, offset + kListedBytesMax));
  run.chunks.resize(run.begin == offset ? std::min(run.chunks.size(), kListedMax) : 0);
  co_return std::move(run.chunks);
}

Task<Result<TopList>> Reader::top_list(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(const StoredVersionRef stored, co_await open(file, version, 0, UINT64_MAX));
  co_return TopList{stored->top(), stored->list_level()};
}

Task<Result<Bytes>> Reader::read_chunk(FileId file, Version version, ChunkRefInfo chunk) {
  CO_RETURN_IF_ERROR(co_await open(file, version, 0, UINT64_MAX));
  co_return co_await contents_.read_chunk(file, chunk);
}

Task<Result<uint64_t>> Reader::hole_at(FileId file, Version version, uint64_t offset) {
  CO_ASSIGN_OR_RETURN(const StoredVersionRef stored, co_await open(file, version, offset, kChunkSizeMax));
  uint64_t end = offset;
  for (uint64_t step = kHoleStepMin; step <= kHoleStepMax && !stored->is_inline(); step *= 16) {
    CO_ASSIGN_OR_RETURN(const ChunkRun run, co_await contents_.chunk_run(stored, end, end + step));
    auto data = run.chunks.begin();
    for (uint64_t at = run.begin; data != run.chunks.end() && names_zero_chunk(*data); ++data)
      end = at += data->size;
    if (data != run.chunks.end() || run.chunks.empty()) break;
  }
  co_return end - offset;
}

Task<Result<Bytes>> Reader::read(FileId file, Version version, uint64_t offset, uint32_t size) {
  CO_ASSIGN_OR_RETURN(const StoredVersionRef stored,
                      co_await open(file, version, offset, size, /*for_bytes=*/true));
  const uint64_t size_bytes = stored->record().size_bytes();
  const uint64_t end = std::min(size_bytes, offset + size);
  if (stored->is_inline()) co_return stored->inline_content.substr(offset, end - offset);
  const ReadAhead::Advice advice = read_ahead_.reading(file, stored->version(), offset, end, size_bytes);
  CO_ASSIGN_OR_RETURN(ChunkRun run, co_await contents_.chunk_run(stored, offset, advice.upto));
  uint64_t begin_of_chunk = run.begin;
  for (const auto& ref : run.chunks) {
    if (!names_zero_chunk(ref)) read_ahead_.begin(file, ref, advice.through, /*needed=*/begin_of_chunk < end);
    begin_of_chunk += ref.size;
  }
  Bytes result;
  begin_of_chunk = run.begin;
  for (const auto& ref : run.chunks) {
    if (begin_of_chunk >= end) break;
    const uint64_t from = std::max(offset, begin_of_chunk), to = std::min(end, begin_of_chunk + ref.size);
    const bool to_its_end = to == begin_of_chunk + ref.size;
    const uint64_t skipped = from - std::exchange(begin_of_chunk, begin_of_chunk + ref.size);
    if (names_zero_chunk(ref)) {
      result.reserve(end - offset);
      result.append(to - from, '\0');
      continue;
    }
    CO_ASSIGN_OR_RETURN(auto chunk, co_await read_ahead_.take(file, ref, advice.through, to_its_end));
    if (to_its_end && to - from == end - offset && to - from == ref.size && chunk.use_count() == 1) {
      result = std::move(*chunk);
    } else {
      if (result.empty()) result.reserve(end - offset);
      result.append(*chunk, skipped, to - from);
    }
  }
  co_return result;
}

}  // namespace understudy
