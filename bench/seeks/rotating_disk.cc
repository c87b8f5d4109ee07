// For LD_PRELOAD: a process has a rotating disk of its own, with one arm. A seek takes 8 ms, and 150 MB pass
// in a second. A read waits if it is not in the page cache. A sync waits for what was written to its file, in
// the order of places: over a gap the arm takes as long as for its bytes, or half a seek.
// With FEW_WRITES set it is an SD card or a small cloud volume: each gap takes a seek, and a sync lets nobody
// in. MB_A_SECOND gives it another speed.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

namespace {

using Time = std::chrono::microseconds;

constexpr Time kSeek(8000);
// The kernel has read so much ahead of a reader that goes on.
constexpr off_t kReadAhead = 1 << 20;
// What was asked for ahead counts as cached for so long.
constexpr std::chrono::seconds kAskedStays(2);
// A long sync lets others in after so long.
constexpr Time kTurn(50'000);

Time passing(off_t bytes) {
  static const char* const told = std::getenv("MB_A_SECOND");
  static const long rate = told == nullptr ? 150 : std::max(std::strtol(told, nullptr, 10), 1L);
  return Time(bytes / rate);
}

using Instant = std::chrono::steady_clock::time_point;

struct Disk {
  std::mutex lock;
  Instant free_at;
  std::map<ino_t, std::map<off_t, std::pair<off_t, Instant>>> asked;  // From, to, when it has come.
  ino_t read_file = 0;
  off_t read_end = 0;
  std::map<ino_t, std::map<off_t, off_t>> written;  // From, to.
};

Disk& disk() {
  static auto* one = new Disk;  // Threads may outlive main.
  return *one;
}

Instant book_arm(Time time) {
  const std::lock_guard held(disk().lock);
  return disk().free_at = std::max(disk().free_at, std::chrono::steady_clock::now()) + time;
}

void take_arm(Time time) { std::this_thread::sleep_until(book_arm(time)); }

struct stat about(int file) {
  struct stat said{};
  fstat(file, &said);
  return said;
}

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

std::optional<Instant> asked_for(ino_t file, off_t from, off_t to) {
  const std::lock_guard held(disk().lock);
  const auto& asked = disk().asked[file];
  const auto behind = asked.upper_bound(from);
  if (behind == asked.begin()) return std::nullopt;
  const auto [end, come_at] = std::prev(behind)->second;
  if (to > end || std::chrono::steady_clock::now() >= come_at + kAskedStays) return std::nullopt;
  return come_at;
}

void wait_for_read(int file, off_t from, off_t bytes) {
  const struct stat it = about(file);
  const off_t to = std::min(from + bytes, it.st_size);
  if (to <= from || is_cached(file, from, to)) return;
  if (const auto come_at = asked_for(it.st_ino, from, to)) return std::this_thread::sleep_until(*come_at);
  std::unique_lock held(disk().lock);
  const off_t last = std::exchange(disk().read_end, to);
  const bool goes_on =
      std::exchange(disk().read_file, it.st_ino) == it.st_ino && from >= last && from <= last + kReadAhead;
  held.unlock();
  take_arm(goes_on ? passing(to - last) : kSeek + passing(to - from));
}

ssize_t note_write(int file, off_t from, ssize_t bytes) {
  if (bytes <= 0) return bytes;
  const std::lock_guard held(disk().lock);
  off_t& to = disk().written[about(file).st_ino][from];
  to = std::max(to, from + bytes);
  return bytes;
}

void wait_for_sync(int file) {
  static const bool few_writes = std::getenv("FEW_WRITES") != nullptr;
  std::unique_lock held(disk().lock);
  const auto written = std::exchange(disk().written[about(file).st_ino], {});
  disk().read_file = 0;
  held.unlock();
  Time time = kSeek;
  off_t at = written.empty() ? 0 : written.begin()->first;
  for (const auto& [from, to] : written) {
    if (to <= at) continue;
    if (from > at) time += few_writes ? kSeek : std::min(passing(from - at), kSeek / 2);
    time += passing(to - std::max(from, at));
    at = to;
    if (time >= kTurn && !few_writes) take_arm(std::exchange(time, {}));
  }
  take_arm(time);
}

}  // namespace

// The parameters of the C library's have reserved names.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
extern "C" {

ssize_t pread(int file, void* to, size_t bytes, off_t offset) {
  wait_for_read(file, offset, static_cast<off_t>(bytes));
  return syscall(SYS_pread64, file, to, bytes, offset);
}
ssize_t pread64(int file, void* to, size_t bytes, off64_t offset) { return pread(file, to, bytes, offset); }

// Even with RWF_NOWAIT the kernel would begin to read, from the real disk.
ssize_t preadv2(int file, const iovec* pieces, int count, off_t offset, int flags) {
  const off_t to = std::min(offset + static_cast<off_t>(pieces[0].iov_len), about(file).st_size);
  if (to <= offset || is_cached(file, offset, to))
    return syscall(SYS_preadv2, file, pieces, count, offset, 0, flags);
  errno = EAGAIN;
  return -1;
}
ssize_t preadv64v2(int file, const iovec* pieces, int count, off64_t offset, int flags) {
  return preadv2(file, pieces, count, offset, flags);
}

int posix_fadvise(int file, off_t offset, off_t bytes, int advice) noexcept {
  const struct stat it = about(file);
  const off_t to = std::min(offset + bytes, it.st_size);
  if (advice != POSIX_FADV_WILLNEED || to <= offset || is_cached(file, offset, to) ||
      asked_for(it.st_ino, offset, to))
    return 0;
  const Instant come_at = book_arm(kSeek + passing(bytes));
  const std::lock_guard held(disk().lock);
  disk().read_file = 0;
  disk().asked[it.st_ino][offset] = {offset + bytes, come_at};
  return 0;
}

ssize_t pwrite(int file, const void* from, size_t bytes, off_t offset) {
  return note_write(file, offset, syscall(SYS_pwrite64, file, from, bytes, offset));
}
ssize_t pwrite64(int file, const void* from, size_t bytes, off64_t offset) {
  return pwrite(file, from, bytes, offset);
}
ssize_t pwritev(int file, const iovec* pieces, int count, off_t offset) {
  return note_write(file, offset, syscall(SYS_pwritev, file, pieces, count, offset, 0));
}

int fsync(int file) {
  wait_for_sync(file);
  return static_cast<int>(syscall(SYS_fsync, file));
}
int fdatasync(int file) {
  wait_for_sync(file);
  return static_cast<int>(syscall(SYS_fdatasync, file));
}
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
