// FileWarmer, with a thread of its own for each pass through the file.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>
#include <vector>

#include "common/env/file_warmer.h"
#include "common/uv/allowed_memory.h"
#include "common/uv/disk_parts.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// A read that the page cache answers takes a few microseconds.
constexpr Duration kFromDisk = 50us;
// A pass begins when reads have waited about as long as the fastest disk takes for it.
constexpr Duration kWaitedMin = 50ms;
constexpr uint64_t kFastestBytesPerMs = 4 << 20;
// Others may keep pushing the file out of the cache. So for this many times its length, a pass is repeated
// only when reads have waited as long as it took: at worst the waiting doubles.
constexpr int kRecentInPasses = 10;
// So much is read between two seeks of others.
constexpr uint64_t kReadAtOnce = 4 << 20;
constexpr uint64_t kProbes = 8;
constexpr Duration kSlowProbes = 16ms;
constexpr Duration kStartWaitsMax = 20s;

// A larger file would push its own beginning out again, or what other servers here need.
uint64_t warmed_bytes_max() { return allowed_memory_bytes() / 4; }

class UvWarmer final : public FileWarmer {
 public:
  UvWarmer(int number, std::string path) : file_(number, std::move(path)) {}
  ~UvWarmer() override {
    stopping_ = true;
    join();
  }

  void read_begins() override { read_began_ = boot_time(); }
  void read_ended() override {
    const Instant now = boot_time();
    if (now - read_began_ < kFromDisk || warming_) return;
    waited_ += now - read_began_;
    if (waited_ < kWaitedMin || (now < warmed_at_ + kRecentInPasses * pass_took_ && waited_ < pass_took_))
      return;
    if (waited_ >= std::chrono::milliseconds(size() / kFastestBytesPerMs)) begin_pass();
  }

  void warm_now() override {
    const uint64_t bytes = size();
    if (bytes <= kReadAtOnce) return;
    const Instant began = boot_time();
    char byte = 0;
    for (uint64_t probe = 1; probe <= kProbes; ++probe) read_at(bytes / (kProbes + 1) * probe, &byte, 1);
    if (boot_time() - began >= kSlowProbes) begin_pass();
    while (warming_ && boot_time() - began < kStartWaitsMax) std::this_thread::sleep_for(5ms);
  }

 private:
  uint64_t size() const {
    struct stat about{};
    return fstat(file_.number, &about) == 0 ? static_cast<uint64_t>(about.st_size) : 0;
  }

  // What cannot be read is met, and told, by whoever needs it.
  bool read_at(uint64_t offset, char* to, uint64_t bytes) const {
    return retried([&] { return pread(file_.number, to, bytes, static_cast<off_t>(offset)); }) > 0;
  }

  void begin_pass() {
    waited_ = {};
    if (size() > warmed_bytes_max()) return;
    join();
    warming_ = true;
    joinable_ = uv_thread_create(
                    &thread_, [](void* self) { static_cast<UvWarmer*>(self)->read_through(); }, this) == 0;
    if (!joinable_) warming_ = false;
  }

  void join() {
    if (std::exchange(joinable_, false)) uv_thread_join(&thread_);
  }

  void read_through() {
    const Instant began = boot_time();
    Bytes piece;
    for (uint64_t at = 0, end = size(); at < end && !stopping_; at += kReadAtOnce) {
      const uint64_t bytes = std::min(kReadAtOnce, end - at);
      if (is_in_memory(at, bytes)) continue;
      piece.resize(bytes);
      if (!read_at(at, piece.data(), bytes)) break;
    }
    warmed_at_ = boot_time();
    pass_took_ = warmed_at_ - began;
    warming_ = false;
  }

  // Descriptor::is_cached cannot tell before Linux 6.5.
  bool is_in_memory(uint64_t offset, uint64_t bytes) const {
    void* mapped = mmap(nullptr, bytes, PROT_READ, MAP_SHARED, file_.number, static_cast<off_t>(offset));
    if (mapped == MAP_FAILED) return false;
    const auto page = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
    std::vector<unsigned char> pages((bytes + page - 1) / page);
    const bool told = mincore(mapped, bytes, pages.data()) == 0;
    munmap(mapped, bytes);
    return told && std::ranges::all_of(pages, [](unsigned char flags) { return (flags & 1) != 0; });
  }

  const Descriptor file_;
  Instant read_began_{};
  Duration waited_{};
  Instant warmed_at_{};  // These two are the thread's during a pass.
  Duration pass_took_{};
  uv_thread_t thread_{};
  bool joinable_ = false;
  std::atomic<bool> warming_ = false;
  std::atomic<bool> stopping_ = false;
};

}  // namespace

std::unique_ptr<FileWarmer> make_warmer(const std::string& path) {
  const int number = retried([&] { return ::open(path.c_str(), O_RDONLY | O_CLOEXEC); });
  return number < 0 ? nullptr : std::make_unique<UvWarmer>(number, path);
}

}  // namespace understudy
