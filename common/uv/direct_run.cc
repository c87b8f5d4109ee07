#include "common/uv/direct_run.h"

#include <algorithm>

#include "common/uv/disk_parts.h"

namespace understudy {

class DirectRun::Item final : public PoolItem {
 public:
  Item(std::shared_ptr<Descriptor> file, ReadFor whom, std::vector<Read> reads)
      : file_(std::move(file)), whom_(whom), reads_(std::move(reads)) {}

  std::optional<ReadFor> read_for() const override { return whom_; }
  void work() override {
    if (reads_.size() > 1 && read_together() == 0) return;
    // A bad block fails only the read that it is in.
    for (Read& read : reads_) read.error = look_at_bytes_direct(*file_, read.offset, read.size, read.look);
  }

  void done() override {
    for (Read& read : reads_) {
      read.promise.try_set(read.error == 0 ? Status() : read_error(*file_, read.offset, read.error));
    }
  }

 private:
  int read_together() {
    const uint64_t begin = reads_.front().offset;
    const auto size = static_cast<uint32_t>(reads_.back().offset + reads_.back().size - begin);
    return look_at_bytes_direct(*file_, begin, size, [&](BytesView all) {
      for (Read& read : reads_) read.look(all.substr(std::min(read.offset - begin, all.size()), read.size));
    });
  }

  std::shared_ptr<Descriptor> file_;
  ReadFor whom_;
  std::vector<Read> reads_;
};

Future<Status> DirectRun::read(UvLoop& loop, std::weak_ptr<DirectRun>* last, std::shared_ptr<Descriptor> file,
                               uint64_t offset, uint32_t size, ReadFor whom, DirectIo::Look look) {
  std::shared_ptr<DirectRun> run = last->lock();
  if (!run || !run->takes(offset, size)) {
    *last = run = std::make_shared<DirectRun>(loop, std::move(file));
    run->self_ = run;
    loop.flush_later(run.get());
  }
  if (whom == ReadFor::kCopy) run->whom_ = whom;
  return run->reads_.emplace_back(offset, size, std::move(look), Promise<Status>(loop)).promise.future();
}

bool DirectRun::takes(uint64_t offset, uint32_t size) const {
  const Read& before = reads_.back();
  const uint64_t end = before.offset + before.size;
  return offset >= before.offset && offset <= end + kDirectBlock && offset + size >= end &&
         offset + size - reads_.front().offset <= kDirectAtOnce;
}

void DirectRun::flush() {
  const std::shared_ptr<DirectRun> last_owner = std::move(self_);
  loop_.submit(std::make_unique<Item>(std::move(file_), whom_, std::move(reads_)));
}

}  // namespace understudy
