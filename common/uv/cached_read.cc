// Reads through the page cache. What it has is read on the loop; for the rest a thread of the pool waits.
#include <fcntl.h>
#include <sys/uio.h>

#include "common/uv/disk_parts.h"
#include "common/uv/read_around.h"

namespace understudy {
namespace {

// Longer reads take a disk more than a turn of the loop.
constexpr uint32_t kSecondLookBytesMax = 128 << 10;

class ReadItem final : public PoolItem {
 public:
  ReadItem(std::shared_ptr<Descriptor> file, uint64_t offset, uint32_t size, Promise<Result<Bytes>> promise)
      : file_(std::move(file)),
        number_(file_->number),
        offset_(offset),
        size_(size),
        promise_(std::move(promise)) {
    bytes_.resize_and_overwrite(size, [](char*, size_t n) { return n; });
  }

  // All that the page cache has, on the loop. True: that is the whole answer.
  bool read_cached() {
    file_->was_read = true;
    while (file_->reads_without_waiting && done_ < size_) {
      iovec where{bytes_.data() + done_, size_ - done_};
      ssize_t count = retried([&] { return preadv2(number_, &where, 1, offset_ + done_, RWF_NOWAIT); });
      if (count == 0) return is_file_end();
      if (count < 0) {
        if (errno == EOPNOTSUPP || errno == ENOSYS) file_->reads_without_waiting = false;
        return false;
      }
      done_ += count;
    }
    return file_->reads_without_waiting;
  }

  // After a miss.
  void read_around() {
    static thread_local ReadAround around;
    const uint64_t at = offset_ + done_;
    if (!around.missed(file_->path, at)) return;
    ask_ahead(*file_, at - at % ReadAround::kNeighbourhood, ReadAround::kNeighbourhood);
  }

  // Linux 5.9 and 5.10 may answer nothing although there is more, which is not in the page cache.
  bool is_file_end() const {
    struct stat info;
    return fstat(number_, &info) == 0 && offset_ + done_ >= static_cast<uint64_t>(info.st_size);
  }

  std::optional<ReadFor> read_for() const override { return ReadFor::kUser; }
  void work() override {
    while (done_ < size_) {
      ssize_t count =
          retried([&] { return pread(number_, bytes_.data() + done_, size_ - done_, offset_ + done_); });
      if (count == 0) return;
      if (count < 0) {
        error_ = errno;
        return;
      }
      done_ += count;
    }
  }

  void done() override {
    if (error_ != 0) {
      promise_.try_set(read_error(*file_, offset_, error_));
      return;
    }
    bytes_.resize(done_);
    promise_.try_set(std::move(bytes_));
  }

 private:
  std::shared_ptr<Descriptor> file_;
  int number_;
  uint64_t offset_;
  size_t size_;
  Promise<Result<Bytes>> promise_;
  Bytes bytes_;
  size_t done_ = 0;
  int error_ = 0;
};

// A look into the page cache has the kernel ask the disk for what is not there. By the end of a busy turn an
// SSD has answered, and no thread has to be woken. Owns itself until then.
class SecondLook final : public Flushable {
 public:
  SecondLook(UvLoop& loop, std::unique_ptr<ReadItem> read) : loop_(loop), read_(std::move(read)) {}

  void flush() override {
    const std::unique_ptr<SecondLook> last_owner(this);
    if (read_->read_cached()) return read_->done();
    loop_.submit(std::move(read_));
  }

 private:
  UvLoop& loop_;
  std::unique_ptr<ReadItem> read_;
};

}  // namespace

void ask_ahead(const Descriptor& file, uint64_t offset, uint64_t size) {
  if (!file.was_read || !file.reads_without_waiting) return;
  const auto ask = [&](uint64_t from, uint64_t bytes) {
    (void)posix_fadvise(file.number, static_cast<off_t>(offset + from), static_cast<off_t>(bytes),
                        POSIX_FADV_WILLNEED);
  };
  // Linux takes of each call what fits one request of the disk, and passes over what is on its way.
  constexpr uint64_t kAlwaysTaken = 128 << 10;
  ask(0, size);
  for (uint64_t from = kAlwaysTaken; from < size; from += kAlwaysTaken)
    ask(from, std::min(kAlwaysTaken, size - from));
}

Future<Result<Bytes>> read_through_cache(UvLoop& loop, std::shared_ptr<Descriptor> file, uint64_t offset,
                                         uint32_t size) {
  const Promise<Result<Bytes>> promise(loop);
  auto read = std::make_unique<ReadItem>(std::move(file), offset, size, promise);
  if (read->read_cached()) {
    read->done();
  } else if (size <= kSecondLookBytesMax) {
    read->read_around();
    loop.flush_later(new SecondLook(loop, std::move(read)));
  } else {
    loop.submit(std::move(read));
  }
  return promise.future();
}

}  // namespace understudy
