// Private to common/uv: an open file as the thread pool uses it, and writing runs of bytes to it, through the
// page cache or past it. Everything here blocks; errors are errno's numbers, 0 is none.
#pragma once

#include <sys/uio.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "common/base/types.h"

namespace understudy {

// What O_DIRECT asks of places, sizes and memory, on any disk that we know of.
inline constexpr uint64_t kDirectBlock = 4096;
// So much is read by one call, wherever it begins and ends.
inline constexpr uint64_t kDirectAtOnce = (2 << 20) - 2 * kDirectBlock;

// An open file description. Of its fields the pool uses the numbers only.
class Descriptor {
 public:
  Descriptor(int n, std::string p) : number(n), path(std::move(p)) {}
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  ~Descriptor();

  // Whether the page cache has all of it, or nobody can tell.
  bool is_cached(uint64_t offset, uint64_t size) const;
  // The same file opened once more, for going past the page cache; -1: it cannot be.
  int direct_number();
  // The file system took it back: not again.
  void refuse_direct() { direct_refused_ = true; }

  const int number;
  const std::string path;
  bool was_read = false;
  bool reads_without_waiting = true;  // Until the file system says that it cannot.
  bool direct = false;                // Opened with O_DIRECT: whole blocks into aligned memory.

 private:
  std::once_flag direct_opened_;
  int direct_number_ = -1;
  std::atomic<bool> direct_refused_ = false;
};

template <class Call>
auto retried(Call call) {
  for (;;) {
    auto result = call();
    if (result >= 0 || errno != EINTR) return result;
  }
}

[[nodiscard]] int write_bytes(int number, uint64_t offset, const std::vector<Bytes>& pieces);
// The whole blocks among the bytes past the page cache, what stands before and behind them through it: two
// writes next to each other meet in one page. Where that cannot be, all through it.
[[nodiscard]] int write_bytes_direct(Descriptor& file, uint64_t offset, const std::vector<Bytes>& pieces);

// Up to `size` bytes, fewer only at the end of the file, past the page cache where that can be done.
[[nodiscard]] int read_bytes_direct(Descriptor& file, uint64_t offset, uint32_t size, Bytes& bytes);
// The same, shown to `look` unless it fails. Up to kDirectAtOnce they are not copied for that.
[[nodiscard]] int look_at_bytes_direct(Descriptor& file, uint64_t offset, uint32_t size, const std::function<void(BytesView)>& look);

}  // namespace understudy
