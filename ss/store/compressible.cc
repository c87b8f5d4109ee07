#include "ss/store/compressible.h"

#include <charconv>

#include "common/base/compression.h"

namespace understudy {
namespace {

constexpr std::string_view kCompressedUpto = "compressed_upto";
constexpr uint32_t kSampledInTurn = 8;  // Segments.
constexpr uint32_t kPiecesSampled = 32;
constexpr uint32_t kPieceSampled = 4 << 10;

// A segment is written once more for it: an eighth of it should go.
Task<bool> gets_shorter(SegmentLog* log, Lsn base) {
  auto sample = co_await log->sample(base, kPiecesSampled, kPieceSampled);
  if (!sample) co_return false;  // The scrubber tells of what cannot be read.
  uint64_t saved = 0;
  for (const Bytes& body : sample->bodies) {
    if (auto shorter = compress(body, Effort::kQuick)) saved += body.size() - shorter->size();
  }
  co_return saved > sample->bytes / 8;
}

}  // namespace

Task<Result<std::optional<SegmentRun>>> next_compressible(StoreCore* core, CompactionFacts facts) {
  if (!core->compresses() || !core->writable() || core->reserve().drawn()) co_return std::nullopt;
  CO_ASSIGN_OR_RETURN(const Bytes noted, core->index().state(kCompressedUpto));
  uint64_t from = 0;
  std::from_chars(noted.data(), noted.data() + noted.size(), from);
  uint64_t upto = from;
  uint32_t sampled = 0;
  std::optional<SegmentRun> run;
  for (const SegmentFacts segment : facts.segments) {
    if (number(segment.end) <= from) continue;
    if (!segment.compressed) {
      if (++sampled > kSampledInTurn || !has_room_to_spare(facts, segment)) break;
      if (co_await gets_shorter(&core->log(), segment.base)) {
        run = SegmentRun{segment.base, segment.end};
        break;
      }
    }
    upto = number(segment.end);
  }
  if (upto > from) {
    auto noting = core->set_state(std::string(kCompressedUpto), std::to_string(upto));
    CO_RETURN_IF_ERROR(co_await noting);
  }
  co_return run;
}

}  // namespace understudy
