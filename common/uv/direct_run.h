// Private to common/uv: reads past the page cache. Those of one turn of the loop that follow each other in
// their file become one request to the disk and one trip through the thread pool
// (docs/decisions/0018-direct-io.md).
#pragma once

#include <memory>
#include <vector>

#include "common/env/direct_io.h"
#include "common/uv/file_bytes.h"
#include "common/uv/loop.h"

namespace understudy {

class DirectRun final : public Flushable {
 public:
  // `last` is the file's last run; the read joins it if it can, else it begins the next.
  static Future<Status> read(UvLoop& loop, std::weak_ptr<DirectRun>* last, std::shared_ptr<Descriptor> file,
                             uint64_t offset, uint32_t size, ReadFor whom, DirectIo::Look look);

  DirectRun(UvLoop& loop, std::shared_ptr<Descriptor> file) : loop_(loop), file_(std::move(file)) {}
  void flush() override;

 private:
  struct Read {
    uint64_t offset;
    uint32_t size;
    DirectIo::Look look;
    Promise<Status> promise;
    int error = 0;
  };
  class Item;

  bool takes(uint64_t offset, uint32_t size) const;

  UvLoop& loop_;
  std::shared_ptr<Descriptor> file_;
  ReadFor whom_ = ReadFor::kUser;
  std::vector<Read> reads_;          // Their beginnings and their ends both ascend.
  std::shared_ptr<DirectRun> self_;  // Until the turn ends.
};

}  // namespace understudy
