// For LD_PRELOAD, in the program behind a FUSE mount: each answer to the kernel comes DELAY_US microseconds
// late, as from a file server.
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <thread>

extern "C" ssize_t writev(int file, const iovec* pieces, int count) {
  static const char* const kDelay = std::getenv("DELAY_US");
  std::this_thread::sleep_for(
      std::chrono::microseconds(kDelay == nullptr ? 0 : std::strtol(kDelay, nullptr, 10)));
  return syscall(SYS_writev, file, pieces, count);
}
