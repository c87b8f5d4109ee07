#include "client/session/upload_patches.h"

#include "common/wire/patch_work.h"

namespace understudy::client {
namespace {

constexpr size_t kAnchorsKept = 512;  // More than are under way at once.

}  // namespace

struct UploadPatches::Making {
  std::string path;
  wire::Location location;
  uint64_t offset = 0;
  const Bytes* chunk = nullptr;
  uint64_t unanswered_before = 0;
  bool has_looked = false;
  // The best so far.
  CopiedRuns runs{};
  ChunkRefs base{};
};

void UploadPatches::hashed(uint64_t offset, ChunkRefInfo chunk) {
  anchors_[offset + chunk.size] = anchor_of(chunk.hash);
  if (anchors_.size() > kAnchorsKept) anchors_.erase(anchors_.begin());
}

// None from before the last patch: that knows better.
void UploadPatches::add_anchors(uint64_t offset, wire::PatchBaseRequest* request) const {
  for (auto before = std::make_reverse_iterator(anchors_.upper_bound(offset)); before != anchors_.rend();
       ++before) {
    const auto [end, anchor] = *before;
    if (end <= search_.found_before(offset) || offset - end > UINT32_MAX ||
        request->anchors_size() == kAnchorsMax)
      break;
    request->add_anchors(anchor);
    request->add_distances(static_cast<uint32_t>(offset - end));
  }
}

Task<PatchSearch::Lead> UploadPatches::look(Making* making, uint64_t place, uint32_t size) {
  // Those that have waited for each other would find that out one after the other.
  if (unanswered_ != making->unanswered_before) co_return PatchSearch::Lead();
  wire::PatchBaseRequest request;
  request.set_file_id(making->location.file_id());
  request.set_epoch(making->location.epoch());
  request.set_capability(making->location.capability());
  request.set_offset(place);
  request.set_size(size);
  if (!std::exchange(making->has_looked, true)) add_anchors(making->offset, &request);
  auto outcome = co_await primary_->call_at(making->path, making->location, wire::PATCH_BASE,
                                            request.SerializeAsString(), {});
  wire::PatchBaseReply reply;
  const bool answered = outcome.result && reply.ParseFromString(outcome.result->message);
  // An older server does not know the call. Whatever else is wrong shows when the chunk is sent.
  if (outcome.result ? reply.size_bytes() == 0 : outcome.result.error().code == Code::kInvalid)
    has_base_ = false;
  if (!outcome.result && outcome.result.error().code == Code::kUnavailable) {
    ++unanswered_;
    silence_ = outcome.result.error();
  }
  auto base = parse_base(reply.base());
  CopiedRuns runs;
  if (base && !base->empty())
    runs = co_await find_blocks_aside(env_, std::move(*reply.mutable_sums()), *making->chunk);
  if (answered) search_.set_sizes(size_bytes_, reply.size_bytes());
  PatchSearch::Lead lead(runs, reply.offset());
  lead.final = !answered || !has_base_;
  if (lead.copied > copied_bytes(making->runs)) {
    making->runs = std::move(runs);
    making->base = *std::move(base);
  }
  co_return lead;
}

Task<Result<std::optional<ChunkPatch>>> UploadPatches::make(std::string path, wire::Location location,
                                                            uint64_t offset, const Bytes* chunk) {
  Making making{std::move(path), std::move(location), offset, chunk, unanswered_};
  if (has_base_)
    co_await search_.run(offset, static_cast<uint32_t>(chunk->size()),
                         std::bind_front(&UploadPatches::look, this, &making));
  if (unanswered_ != making.unanswered_before) co_return std::unexpected(silence_);
  if (making.runs.empty()) co_return std::nullopt;
  co_return ChunkPatch{patch_of(making.runs, making.base), added_bytes(making.runs, *chunk)};
}

}  // namespace understudy::client
