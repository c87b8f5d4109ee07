#include "common/uv/written_back_lines.h"

#include <fcntl.h>
#include <unistd.h>

#include <optional>
#include <utility>

namespace understudy {
namespace {

// It waits while the disk's queue is full. Where it fails, the kernel does it later.
void begin_write_back_of(const std::string& path) {
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (file < 0) return;
  (void)sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE);
  close(file);
}

class WrittenBackLines final : public LineSink {
 public:
  WrittenBackLines(std::unique_ptr<LineSink> lines, std::string path, Workers* workers)
      : lines_(std::move(lines)), path_(std::move(path)), workers_(workers) {}

  void line(std::string_view text) override {
    lines_->line(text);
    new_bytes_ += text.size() + 1;
  }
  void flush() override {
    lines_->flush();
    if (new_bytes_ < kStepBytes || (under_way_ && !under_way_->ready())) return;
    new_bytes_ = 0;
    under_way_ = workers_->run([path = path_] { begin_write_back_of(path); });
  }
  void open_anew() override { lines_->open_anew(); }
  uint64_t failures() const override { return lines_->failures(); }

 private:
  static constexpr size_t kStepBytes = 1 << 20;

  std::unique_ptr<LineSink> lines_;
  std::string path_;
  Workers* workers_;
  size_t new_bytes_ = 0;
  std::optional<Future<Unit>> under_way_;
};

}  // namespace

std::unique_ptr<LineSink> written_back(std::unique_ptr<LineSink> lines, std::string path,
                                       Workers* outliving) {
  return std::make_unique<WrittenBackLines>(std::move(lines), std::move(path), outliving);
}

}  // namespace understudy
