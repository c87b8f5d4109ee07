// Standard input as an upload, which may have to begin again. Its last 64 MiB are kept in memory, and what
// came before them in a spool.
#pragma once

#include <deque>
#include <memory>

#include "client/files/local_io.h"
#include "client/files/spool.h"

namespace understudy::client {

class InputSource : public Source {
 public:
  // `input` outlives it. Without a spool it goes back only as far as its memory does.
  explicit InputSource(StandardInput* input, std::unique_ptr<Spool> spool = nullptr)
      : input_(input), spool_(std::move(spool)) {}
  Task<Result<Bytes>> read(uint64_t offset, uint32_t size) override;

 private:
  static constexpr size_t kKeptBehind = 64 << 20;
  static constexpr size_t kBlockSize = Spool::kBlockSize;
  void keep(BytesView piece);
  Task<Result<Bytes>> spooled(uint64_t block);

  StandardInput* input_;
  std::unique_ptr<Spool> spool_;
  std::deque<Bytes> kept_;  // Whole blocks, but for the last.
  uint64_t kept_from_ = 0;
  uint64_t kept_to_ = 0;
  bool ended_ = false;
};

}  // namespace understudy::client
