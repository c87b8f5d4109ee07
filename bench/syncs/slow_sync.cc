// For LD_PRELOAD: a disk whose flush takes SYNC_US microseconds, whatever was written. As in Linux, one flush
// runs at a time, and the next one serves all who came meanwhile. Each process has a disk of its own, or
// shares one with those that name the same file in SYNC_DISK. Nothing becomes durable.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <thread>

namespace {

using Steady = std::chrono::steady_clock;
using LastFlush = std::atomic<Steady::time_point>;  // When it began, or will begin.

LastFlush* open_disk() {
  const char* path = std::getenv("SYNC_DISK");
  if (path == nullptr || *path == '\0') return new LastFlush;
  const int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0 || ftruncate(file, sizeof(LastFlush)) != 0) std::abort();
  return static_cast<LastFlush*>(
      mmap(nullptr, sizeof(LastFlush), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0));
}

int flush() {
  static const char* const kTime = std::getenv("SYNC_US");
  static LastFlush* const kDisk = open_disk();
  const std::chrono::microseconds takes(kTime == nullptr ? 0 : std::strtol(kTime, nullptr, 10));
  const auto now = Steady::now();
  Steady::time_point last = *kDisk, begins;
  do {
    begins = last > now ? last : std::max(now, last + takes);
  } while (!kDisk->compare_exchange_weak(last, begins));
  std::this_thread::sleep_until(begins + takes);
  return 0;
}

}  // namespace

extern "C" int fsync(int) { return flush(); }
extern "C" int fdatasync(int) { return flush(); }
