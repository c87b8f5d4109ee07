#include "ss/store/patch_bases.h"

#include "common/wire/patch_work.h"
#include "ss/core/patch_base.h"

namespace understudy {
namespace {

uint64_t size_of(const ChunkRefs& base) {
  uint64_t bytes = 0;
  for (const ChunkRefInfo& chunk : base) bytes += chunk.size;
  return bytes;
}

}  // namespace

Task<Result<Bytes>> PatchBases::read(FileId file, ChunkRefs base, Through through) {
  Bytes all;
  for (const ChunkRefInfo& ref : base) {
    auto bytes = co_await contents_.read_chunk_here(file, ref, through);
    if (!bytes)
      co_return fail(Code::kNotFound, "the base of a patch cannot be read (" + bytes.error().message + ")");
    if (all.empty()) {
      all = *std::move(bytes);
    } else {
      all += *bytes;
    }
  }
  co_return all;
}

Task<Result<wire::PatchBaseReply>> PatchBases::offer(wire::PatchBaseRequest request) {
  const FileId file{request.file_id()};
  if (request.size() > kChunkSizeMax || request.offset() > INT64_MAX)
    co_return fail(Code::kInvalid, "no chunk has that size and place");
  wire::PatchBaseReply reply;
  const auto row = versions_.durable_row(file, {});
  if (!row || row->deleted() || row->trimmed || row->size_bytes <= kInlineSizeMax) co_return reply;
  reply.set_size_bytes(row->size_bytes);
  CO_ASSIGN_OR_RETURN(StoredVersionRef version, co_await contents_.load_here(row->lsn, row->size_bytes));
  const uint64_t from = request.offset() - std::min(request.offset(), kAnchorReach);
  CO_ASSIGN_OR_RETURN(const ChunkRun around, co_await contents_.chunk_run(std::move(version), from,
                                                                          request.offset() + kAnchorReach));
  const PatchBase base = choose_base(around.chunks, around.begin, request);
  if (base.chunks.empty()) co_return reply;
  co_await room_.acquire(size_of(base.chunks));
  const SemaphoreTurn turn(&room_, size_of(base.chunks));
  // The patch follows, and reads them again.
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await read(file, base.chunks, Through::kCache));
  *reply.mutable_sums() = co_await sums_aside(env_, std::move(bytes), kBaseBlockSize, base.from, base.size);
  for (const ChunkRefInfo& chunk : base.chunks) *reply.add_base() = to_wire(chunk);
  reply.set_offset(base.offset);
  co_return reply;
}

Task<Result<Bytes>> PatchBases::patched(FileId file, const ChunkPatch* patch, Through through) {
  auto chunks = parse_base(patch->patch.base());
  if (!chunks) co_return fail(Code::kInvalid, "the base of a patch is too long, or names no chunks");
  co_await room_.acquire(size_of(*chunks));
  const SemaphoreTurn turn(&room_, size_of(*chunks));
  CO_ASSIGN_OR_RETURN(const Bytes base, co_await read(file, *std::move(chunks), through));
  auto chunk = apply_patch(base, runs_of(patch->patch), patch->added);
  if (!chunk || chunk->empty())
    co_return fail(Code::kInvalid, "a patch does not fit its base, or makes no chunk");
  co_return *std::move(chunk);
}

}  // namespace understudy
