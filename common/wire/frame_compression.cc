#include "common/wire/frame_compression.h"

#include <algorithm>

#include "common/base/compression.h"
#include "common/wire/moves.pb.h"
#include "common/wire/trees.pb.h"
#include "common/wire/understudy.pb.h"

namespace understudy {
namespace {

// Less goes into one packet as it is.
constexpr size_t kCompressedPartMin = 1 << 10;
// Else a few bytes from a stranger could keep a server busy for seconds.
constexpr size_t kGrowthMax = 16;

// None of these holds a capability or a token.
bool has_long_message(uint16_t type) {
  switch (type) {
    // Small files go from server to server inside their versions.
    case wire::FETCH:
    case wire::FETCH_LENT:
    case wire::APPLY:
    case wire::REPLICATE:
    // Lists.
    case wire::ANNOUNCE:
    case wire::ORDER_PARTITIONS:
    case wire::LIST_PARTITION:
    case wire::LIST_FOLDERS:
    case wire::LIST_DELETED:
    case wire::STAT_FILES:
    case wire::SEARCH: return true;
    default: return false;
  }
}

bool compress_part(Bytes& part) {
  auto shorter = part.size() < kCompressedPartMin ? std::nullopt : compress(part, Effort::kQuick);
  if (!shorter) return false;
  shorter->resize(std::max(shorter->size(), part.size() / kGrowthMax + 1));
  part = *std::move(shorter);
  return true;
}

Status decompress_part(Bytes& part, size_t size_max) {
  auto whole = decompress(part, std::min(size_max, part.size() * kGrowthMax));
  if (!whole) return fail(Code::kInvalid, "a compressed frame is damaged, or holds more than is allowed");
  part = *std::move(whole);
  return {};
}

}  // namespace

void offer_compression(Bytes& hello) {
  wire::Offers offers;
  offers.set_compression(true);
  if (hello.size() + offers.ByteSizeLong() <= kHelloLimits.message_size_max) offers.AppendToString(&hello);
}

bool offers_compression(BytesView hello) {
  wire::Offers offers;
  return offers.ParseFromArray(hello.data(), static_cast<int>(hello.size())) && offers.compression();
}

void compress_frame(Frame& frame) {
  const bool may_be_compressed = frame.holds_no_secret || has_long_message(frame.type);
  if (may_be_compressed && compress_part(frame.message)) frame.compressed |= kMessageCompressed;
  if (compress_part(frame.body)) frame.compressed |= kBodyCompressed;
}

Status decompress_frame(Frame& frame, FrameLimits limits) {
  const uint8_t parts = std::exchange(frame.compressed, 0);
  if (parts & kMessageCompressed) RETURN_IF_ERROR(decompress_part(frame.message, limits.message_size_max));
  if (parts & kBodyCompressed) RETURN_IF_ERROR(decompress_part(frame.body, limits.body_size_max));
  return {};
}

}  // namespace understudy
