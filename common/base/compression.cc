#include "common/base/compression.h"

#include <zstd.h>

#include <memory>

#include "common/base/result.h"

namespace understudy {
namespace {

constexpr size_t kCompressedMin = 256;
constexpr size_t kSamplePieces = 8;
constexpr size_t kSamplePieceSize = 1 << 10;
constexpr size_t kSampledMin = 4 * kSamplePieces * kSamplePieceSize;

std::optional<Bytes> compress_all(BytesView bytes, Effort effort) {
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                                  ZSTD_freeCCtx);
  CHECK(context != nullptr);
  // What does not fit is not worth it.
  Bytes out(bytes.size() - bytes.size() / 8, '\0');
  const int level = effort == Effort::kQuick ? 1 : 3;
  const size_t size =
      ZSTD_compressCCtx(context.get(), out.data(), out.size(), bytes.data(), bytes.size(), level);
  if (ZSTD_isError(size)) return std::nullopt;
  out.resize(size);
  return out;
}

Bytes sample_of(BytesView bytes) {
  Bytes sample;
  for (size_t i = 0; i < kSamplePieces; ++i)
    sample += bytes.substr(i * (bytes.size() / kSamplePieces), kSamplePieceSize);
  return sample;
}

}  // namespace

std::optional<Bytes> compress(BytesView bytes, Effort effort) {
  if (bytes.size() < kCompressedMin) return std::nullopt;
  if (bytes.size() >= kSampledMin && !compress_all(sample_of(bytes), Effort::kQuick)) return std::nullopt;
  return compress_all(bytes, effort);
}

std::optional<Bytes> decompress(BytesView compressed, size_t size_max) {
  thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                                  ZSTD_freeDCtx);
  CHECK(context != nullptr);
  const auto size = ZSTD_getFrameContentSize(compressed.data(), compressed.size());
  if (size == ZSTD_CONTENTSIZE_UNKNOWN || size == ZSTD_CONTENTSIZE_ERROR || size > size_max)
    return std::nullopt;
  const size_t frame = ZSTD_findFrameCompressedSize(compressed.data(), compressed.size());
  if (ZSTD_isError(frame)) return std::nullopt;
  Bytes out(size, '\0');
  if (ZSTD_decompressDCtx(context.get(), out.data(), out.size(), compressed.data(), frame) != size)
    return std::nullopt;
  return out;
}

}  // namespace understudy
