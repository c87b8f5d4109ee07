#include "client/session/patched_reads.h"

#include <bit>

#include "common/env/aside.h"
#include "common/wire/patch_work.h"

namespace understudy::client {
namespace {

// These sums take the client's line upwards, which is often the narrower way. About the root of the file's
// size.
uint32_t block_size_for(uint64_t size_bytes) {
  constexpr uint64_t kBlockMin = 2048;
  return static_cast<uint32_t>(
      std::clamp<uint64_t>(uint64_t{1} << std::bit_width(size_bytes / 2) / 2, kBlockMin, kPatchBlockMax));
}

}  // namespace

struct PatchedReads::Reading {
  std::string path;
  ReadWant want;
  ChunkHash hash;
  std::optional<Result<ReadAnswer>> answer{};
};

PatchedReads::PatchedReads(Session* session, Source* local, uint64_t local_bytes, uint64_t size_bytes)
    : session_(session),
      local_(local),
      block_size_(block_size_for(size_bytes)),
      search_(session->env().executor) {
  search_.set_sizes(size_bytes, local_bytes);
}

Task<PatchSearch::Lead> PatchedReads::look(Reading* reading, uint32_t body_max, uint64_t place,
                                           uint32_t size) {
  const uint32_t margin = std::min(kBaseMargin, size / 2);
  const uint64_t from = place - std::min<uint64_t>(place, margin);
  const auto base = co_await local_->read(from, static_cast<uint32_t>(place - from) + size + margin);
  if (!base || base->size() < block_size_) co_return PatchSearch::Lead();
  ReadWant want = reading->want;
  want.sums = co_await sums_aside(session_->env(), *base, block_size_);
  want.body_max = body_max;
  auto answer = co_await session_->read(reading->path, std::move(want));
  PatchSearch::Lead lead(answer ? answer->copied : CopiedRuns(), from);
  if (answer && answer->left_out) co_return lead;
  lead.final = true;
  if (answer && !answer->copied.empty()) {
    answer->bytes = apply_patch(*base, answer->copied, answer->bytes).value_or(Bytes());
    if (co_await hash_aside(session_->env(), answer->bytes) != reading->hash) co_return lead;
  }
  if (!reading->answer || !*reading->answer) reading->answer.emplace(std::move(answer));
  co_return lead;
}

Task<Result<ReadAnswer>> PatchedReads::read(std::string path, ReadWant want, ChunkHash hash) {
  Reading reading{path, want, hash};
  const uint32_t body_max = want.length - PatchSearch::good_bytes(want.length);
  const auto best = co_await search_.run(want.offset, want.length,
                                         std::bind_front(&PatchedReads::look, this, &reading, body_max));
  if (best.copied > 0 && !best.final) co_await look(&reading, want.length, best.place(), want.length);
  if (reading.answer) co_return *std::move(reading.answer);
  co_return co_await session_->read(std::move(path), std::move(want));
}

}  // namespace understudy::client
