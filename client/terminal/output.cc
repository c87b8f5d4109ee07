#include "client/terminal/output.h"

#include <fmt/format.h>

#include <ctime>
#include <utility>

#include "client/terminal/columns.h"
#include "common/base/path.h"

namespace understudy::client {
namespace {

constexpr size_t kPendingMax = 1 << 16;

}  // namespace

void Output::line(std::string_view text) {
  const size_t width = json_ ? 0 : console_.columns(Console::Stream::kOutput);
  width == 0 ? pending_ += text : pending_ += wrapped(text, width);
  pending_ += '\n';
  if (pending_.size() > kPendingMax) flush();
}

void Output::done(std::string_view text, const Json& object) {
  if (json_) {
    this->object(object);
  } else {
    note(text);
  }
}

void Output::note(std::string_view text) {
  if (!quiet_) urgent_note(text);
}

void Output::urgent_note(std::string_view text) {
  flush();
  wipe_progress();
  console_.write(Console::Stream::kError, wrapped(text, console_.columns(Console::Stream::kError)) + "\n");
}

void Output::wipe_progress() const {
  if (std::exchange(progress_drawn_, false)) console_.write(Console::Stream::kError, "\r\x1b[K");
}

void Output::error(const Error& error, bool as_json) {
  flush();
  as_json = as_json || json_;
  // As with cat, the exit status tells it.
  if (!as_json && error.message.ends_with(kReaderHasLeft)) return;
  std::string line;
  if (as_json) {
    Json inner;
    inner.text("code", code_name(error.code)).text("message", error.message);
    line = Json().object("error", inner).str();
  } else {
    // One line, whatever a server put into it.
    line = "error: " + error.to_string();
    for (char& c : line) {
      if (c == '\n' || c == '\r') c = ' ';
    }
  }
  wipe_progress();
  if (!as_json) line = wrapped(line, console_.columns(Console::Stream::kError));
  console_.write(Console::Stream::kError, line + "\n");
}

bool Output::flush() {
  if (!pending_.empty()) wipe_progress();
  const bool breaks = !pending_.empty() && !broken_ && !console_.write(Console::Stream::kOutput, pending_);
  pending_.clear();
  broken_ |= breaks;
  if (const Status why = breaks ? console_.output_state() : Status(); !why) error(why.error());
  return !broken_;
}

ProgressBar::ProgressBar(const Output& output, std::string what, uint64_t total_bytes)
    : output_(output),
      console_(output.console()),
      shown_(!output.quiet() && console_.on_terminal(Console::Stream::kError)),
      what_(std::move(what)),
      total_(total_bytes) {}

ProgressBar::~ProgressBar() {
  output_.wipe_progress();
}

void ProgressBar::show(uint64_t done_bytes, Instant now) {
  if (!shown_) return;
  if (started_ == Instant{}) started_ = now;
  if (drawn_ != Instant{} && now - drawn_ < std::chrono::milliseconds(100)) return;
  drawn_ = now;
  double seconds = std::chrono::duration<double>(now - started_).count();
  std::string line = fmt::format("{}  {}", what_, format_size(done_bytes));
  if (total_ > 0) line += fmt::format(" of {} ({} %)", format_size(total_), done_bytes * 100 / total_);
  if (seconds > 0.5) line += fmt::format("  {}/s", format_size(static_cast<uint64_t>(done_bytes / seconds)));
  // On one line, or it could not be wiped.
  if (const size_t width = console_.columns(Console::Stream::kError); width > 0 && columns(line) >= width) {
    line = wrapped(line, width - 1);
    line.resize(std::min(line.find('\n'), line.size()));
  }
  console_.write(Console::Stream::kError, "\r\x1b[K" + line);
  output_.progress_drawn();
}

std::string format_time(int64_t microseconds) {
  return format_time(microseconds == 0 ? std::nullopt : std::optional(FileTime{microseconds}));
}

std::string format_time(const std::optional<FileTime>& time) {
  if (!time) return "-";
  std::time_t seconds = std::chrono::floor<std::chrono::seconds>(std::chrono::microseconds(time->us)).count();
  std::tm parts{};
  localtime_r(&seconds, &parts);
  char text[40];
  size_t size = std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &parts);
  return std::string(text, size);
}

}  // namespace understudy::client
