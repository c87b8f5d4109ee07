#include "common/uv/file_bytes.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdlib>
#include <cstring>

namespace understudy {
namespace {

// A run of blocks on its way, aligned for O_DIRECT and, where the kernel has one, in a huge page: to the disk that is
// one piece of memory instead of 512, and more than twice as fast on some (docs/decisions/0018-direct-io.md).
constexpr uint64_t kBlocksSize = 2 << 20;
static_assert(kBlocksSize % kDirectBlock == 0 && kDirectAtOnce + 2 * kDirectBlock <= kBlocksSize);

// As many as were ever in use at once, so one for each thread of the pool at most. A new one costs more than the read
// that fills it.
class BlocksPool {
 public:
  char* take() {
    {
      std::lock_guard lock(mutex_);
      if (!free_.empty()) {
        char* blocks = free_.back();
        free_.pop_back();
        return blocks;
      }
    }
    char* blocks = static_cast<char*>(std::aligned_alloc(kBlocksSize, kBlocksSize));
    if (blocks) (void)madvise(blocks, kBlocksSize, MADV_HUGEPAGE);
    return blocks;
  }

  void give_back(char* blocks) {
    std::lock_guard lock(mutex_);
    free_.push_back(blocks);
  }

 private:
  std::mutex mutex_;
  std::vector<char*> free_;
};

BlocksPool& blocks_pool() {
  static BlocksPool* const pool = new BlocksPool;  // Threads may outlive what is destroyed at the end.
  return *pool;
}

// Null: no memory.
struct Blocks {
  Blocks() = default;
  Blocks(const Blocks&) = delete;
  Blocks& operator=(const Blocks&) = delete;
  ~Blocks() {
    if (bytes) blocks_pool().give_back(bytes);
  }
  char* const bytes = blocks_pool().take();
};

// Goes through the bytes of several pieces, in order.
class Cursor {
 public:
  explicit Cursor(const std::vector<Bytes>& pieces) : pieces_(pieces) {}

  // `take(data, size)` for each run of the next `size` bytes.
  template <class Take>
  void each(uint64_t size, Take take) {
    while (size > 0) {
      const Bytes& piece = pieces_[piece_];
      const uint64_t run = std::min<uint64_t>(size, piece.size() - at_);
      if (run > 0) take(piece.data() + at_, run);
      size -= run;
      at_ += run;
      if (at_ < piece.size()) continue;
      ++piece_;
      at_ = 0;
    }
  }

 private:
  const std::vector<Bytes>& pieces_;
  size_t piece_ = 0;
  uint64_t at_ = 0;
};

int write_runs(int number, uint64_t at, std::vector<iovec> left) {
  for (size_t first = 0; first < left.size();) {
    const int count = static_cast<int>(std::min<size_t>(left.size() - first, IOV_MAX));
    ssize_t taken = retried([&] { return pwritev(number, &left[first], count, static_cast<off_t>(at)); });
    if (taken <= 0) return taken == 0 ? ENOSPC : errno;
    at += static_cast<uint64_t>(taken);
    for (; first < left.size() && static_cast<size_t>(taken) >= left[first].iov_len; ++first) {
      taken -= static_cast<ssize_t>(left[first].iov_len);
    }
    if (taken > 0) {
      left[first].iov_base = static_cast<char*>(left[first].iov_base) + taken;
      left[first].iov_len -= static_cast<size_t>(taken);
    }
  }
  return 0;
}

int write_next(int number, uint64_t offset, Cursor& cursor, uint64_t size) {
  std::vector<iovec> runs;
  cursor.each(size, [&](const char* data, uint64_t run) { runs.push_back({const_cast<char*>(data), run}); });
  return write_runs(number, offset, std::move(runs));
}

// Where pages are larger, what is written before and behind the blocks shares pages with them, and the kernel may
// write such a page back over them as it was.
bool pages_are_blocks() {
  static const bool are = sysconf(_SC_PAGESIZE) <= static_cast<long>(kDirectBlock);
  return are;
}

// Whole blocks at a block's place. What a file system refuses, or takes in part, goes through the page cache.
int write_blocks(Descriptor& file, int direct, uint64_t offset, char* blocks, uint64_t size) {
  uint64_t done = 0;
  while (done < size && done % kDirectBlock == 0) {
    const ssize_t taken = retried([&] { return pwrite(direct, blocks + done, size - done, static_cast<off_t>(offset + done)); });
    if (taken < 0 && errno == EINVAL) file.refuse_direct();
    if (taken < 0 && errno != EINVAL) return errno;
    if (taken <= 0) break;
    done += static_cast<uint64_t>(taken);
  }
  if (done == size) return 0;
  return write_runs(file.number, offset + done, {{blocks + done, size - done}});
}

}  // namespace

Descriptor::~Descriptor() {
  ::close(number);
  if (direct_number_ >= 0) ::close(direct_number_);
}

bool Descriptor::is_cached(uint64_t offset, uint64_t size) const {
  // The C library here has no name for it yet. (Linux 6.5 has the call; before, nobody can tell.)
  constexpr long kCachestat = 451;
  const uint64_t range[2] = {offset, size};
  struct {
    uint64_t cached, dirty, writeback, evicted, recently_evicted;
  } pages{};
  if (syscall(kCachestat, number, range, &pages, 0) != 0) return true;
  const uint64_t page = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  return pages.cached >= (offset + size + page - 1) / page - offset / page;
}

int Descriptor::direct_number() {
  if (direct_refused_) return -1;
  std::call_once(direct_opened_, [this] {
    // By the open file and not by its name, which may be another file's by now.
    const std::string self = "/proc/self/fd/" + std::to_string(number);
    const int access = fcntl(number, F_GETFL) & O_ACCMODE;
    direct_number_ = retried([&] { return ::open(self.c_str(), access | O_DIRECT | O_CLOEXEC); });
  });
  return direct_number_;
}

int write_bytes(int number, uint64_t offset, const std::vector<Bytes>& pieces) {
  uint64_t size = 0;
  for (const Bytes& piece : pieces) size += piece.size();
  Cursor cursor(pieces);
  return write_next(number, offset, cursor, size);
}

int write_bytes_direct(Descriptor& file, uint64_t offset, const std::vector<Bytes>& pieces) {
  uint64_t end = offset;
  for (const Bytes& piece : pieces) end += piece.size();
  const uint64_t first = (offset + kDirectBlock - 1) / kDirectBlock * kDirectBlock;
  const uint64_t last = end / kDirectBlock * kDirectBlock;
  const int direct = first < last && pages_are_blocks() ? file.direct_number() : -1;
  if (direct < 0) return write_bytes(file.number, offset, pieces);
  Blocks blocks;
  if (!blocks.bytes) return write_bytes(file.number, offset, pieces);
  Cursor cursor(pieces);
  if (int error = write_next(file.number, offset, cursor, first - offset)) return error;
  for (uint64_t at = first; at < last;) {
    const uint64_t size = std::min(last - at, kBlocksSize);
    char* to = blocks.bytes;
    cursor.each(size, [&](const char* data, uint64_t run) {
      std::memcpy(to, data, run);
      to += run;
    });
    if (int error = write_blocks(file, direct, at, blocks.bytes, size)) return error;
    at += size;
  }
  return write_next(file.number, last, cursor, end - last);
}

int read_bytes_direct(Descriptor& file, uint64_t offset, uint32_t size, Bytes& bytes) {
  bytes.reserve(size);
  for (uint64_t done = 0; done < size && bytes.size() == done; done += kDirectAtOnce) {
    const auto part = static_cast<uint32_t>(std::min(size - done, kDirectAtOnce));
    if (int error = look_at_bytes_direct(file, offset + done, part, [&](BytesView more) { bytes += more; })) return error;
  }
  return 0;
}

int look_at_bytes_direct(Descriptor& file, uint64_t offset, uint32_t size, const std::function<void(BytesView)>& look) {
  if (size > kDirectAtOnce) {
    Bytes bytes;
    const int error = read_bytes_direct(file, offset, size, bytes);
    if (error == 0) look(bytes);
    return error;
  }
  int number = file.direct ? file.number : file.direct_number();
  if (number < 0) number = file.number;
  Blocks blocks;
  if (!blocks.bytes) return ENOMEM;
  // Counted from the beginning of the first block.
  const uint64_t skipped = offset % kDirectBlock;
  const uint64_t wanted = (skipped + size + kDirectBlock - 1) / kDirectBlock * kDirectBlock;
  uint64_t have = 0;
  while (have < skipped + size) {
    const uint64_t at = have / kDirectBlock * kDirectBlock;
    const ssize_t got = retried([&] { return pread(number, blocks.bytes + at, wanted - at, static_cast<off_t>(offset - skipped + at)); });
    if (got < 0 && errno == EINVAL && number != file.number) {
      file.refuse_direct();
      number = file.number;
      continue;
    }
    if (got < 0) return errno;
    if (at + static_cast<uint64_t>(got) <= have) break;  // The end of the file.
    have = at + static_cast<uint64_t>(got);
  }
  look(BytesView(blocks.bytes, have).substr(std::min(skipped, have), size));
  return 0;
}

}  // namespace understudy
