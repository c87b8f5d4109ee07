#include "client/files/input_source.h"

namespace understudy::client {

Task<Result<Bytes>> InputSource::read(uint64_t offset, uint32_t size) {
  for (; kept_from_ + kBlockSize + kKeptBehind <= std::min(offset, kept_to_); kept_from_ += kBlockSize) {
    if (spool_) co_await spool_->add(std::move(kept_.front()));
    kept_.pop_front();
  }
  while (!ended_ && kept_to_ < offset + size) {
    CO_ASSIGN_OR_RETURN(const Bytes piece, co_await input_->read());
    ended_ = piece.empty();
    keep(piece);
  }
  const uint64_t end = std::clamp(kept_to_, offset, offset + size);
  Bytes bytes;
  bytes.reserve(end - offset);
  for (uint64_t at = offset; at < end; at = offset + bytes.size()) {
    if (at < kept_from_) {
      CO_ASSIGN_OR_RETURN(const Bytes block, co_await spooled(at / kBlockSize));
      bytes.append(block, at % kBlockSize, end - at);
    } else {
      bytes.append(kept_[(at - kept_from_) / kBlockSize], at % kBlockSize, end - at);
    }
  }
  co_return bytes;
}

Task<Result<Bytes>> InputSource::spooled(uint64_t block) {
  std::string why;
  if (spool_) {
    Result<Bytes> bytes = co_await spool_->read(block);
    if (bytes) co_return bytes;
    why = " (" + bytes.error().message + ")";
  }
  co_return fail(Code::kUnavailable,
                 "standard input cannot be read again" + why + "; nothing was changed, try again");
}

void InputSource::keep(BytesView piece) {
  while (!piece.empty()) {
    if (kept_to_ % kBlockSize == 0) kept_.emplace_back().reserve(kBlockSize);
    const BytesView fits = piece.substr(0, kBlockSize - kept_.back().size());
    kept_.back() += fits;
    kept_to_ += fits.size();
    piece.remove_prefix(fits.size());
  }
}

}  // namespace understudy::client
