// For LD_PRELOAD: the reads of a process take as long as on a rotating disk of its own. A read of something
// that is not in the page cache waits for the one arm, 8 ms for a seek unless it goes on where the last one
// ended, and for 150 MB a second. Writes are as fast as the real disk.
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <thread>
#include <vector>

namespace {

constexpr std::chrono::microseconds kSeek(8000);
constexpr off_t kBytesPerUs = 150;
// The kernel has read so much ahead of a reader that goes on.
constexpr off_t kReadAhead = 1 << 20;

bool is_cached(int file, off_t from, off_t to) {
  const off_t page = sysconf(_SC_PAGESIZE), first = from / page * page;
  const auto size = static_cast<size_t>(to - first);
  void* mapped = mmap(nullptr, size, PROT_READ, MAP_SHARED, file, first);
  if (mapped == MAP_FAILED) return true;
  std::vector<unsigned char> pages((size + page - 1) / page);
  const bool told = mincore(mapped, size, pages.data()) == 0;
  munmap(mapped, size);
  return !told || std::ranges::all_of(pages, [](unsigned char flags) { return (flags & 1) != 0; });
}

void wait_for_disk(int file, off_t from, off_t bytes) {
  struct stat about{};
  if (fstat(file, &about) != 0) return;
  const off_t to = std::min(from + bytes, about.st_size);
  if (to <= from || is_cached(file, from, to)) return;
  static std::mutex arm;
  static ino_t last_file = 0;
  static off_t last_end = 0;
  static std::chrono::steady_clock::time_point free_at;
  std::unique_lock held(arm);
  const bool goes_on = about.st_ino == last_file && from >= last_end && from <= last_end + kReadAhead;
  free_at = std::max(free_at, std::chrono::steady_clock::now()) + (goes_on ? kSeek * 0 : kSeek) +
            std::chrono::microseconds((to - (goes_on ? last_end : from)) / kBytesPerUs);
  last_file = about.st_ino;
  last_end = to;
  const auto done_at = free_at;
  held.unlock();
  std::this_thread::sleep_until(done_at);
}

}  // namespace

extern "C" ssize_t pread(int file, void* to, size_t bytes, off_t offset) {
  wait_for_disk(file, offset, static_cast<off_t>(bytes));
  return syscall(SYS_pread64, file, to, bytes, offset);
}

extern "C" ssize_t pread64(int file, void* to, size_t bytes, off64_t offset) {
  return pread(file, to, bytes, offset);
}
