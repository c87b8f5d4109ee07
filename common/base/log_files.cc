// Where lines are written, by spdlog. Only a program that opens a log or a file of lines loads that library.
#include "common/base/log.h"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/dist_sink.h>
#include <spdlog/sinks/rotating_file_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <optional>
#include <utility>

namespace understudy {
namespace {

// spdlog's rotating file, made anew after each failure: one whose rotation has failed stays closed, and writes
// through a null pointer. What spdlog throws goes on to the logger's handler.
class ReopeningSink final : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
 public:
  ReopeningSink(std::string path, size_t bytes_max, size_t files_max, const std::string& pattern)
      : base_sink(std::make_unique<spdlog::pattern_formatter>(pattern, spdlog::pattern_time_type::utc)),
        path_(std::move(path)), bytes_max_(bytes_max), files_max_(files_max) {
    open();
  }

 private:
  void open() {
    spdlog::file_event_handlers handlers;
    handlers.before_open = [this, opened = false](const std::string&) mutable {
      if (std::exchange(opened, true)) check_rotated();
    };
    handlers.after_open = [this](const std::string&, std::FILE* file) { found_bytes_ = spdlog::details::os::filesize(file); };
    file_ = std::make_unique<spdlog::sinks::rotating_file_sink_st>(path_, bytes_max_ + grown_, files_max_, false, handlers);
    file_->set_formatter(formatter_->clone());
  }
  // spdlog empties a file that it could not rename. It is to grow instead, until the next attempt.
  void check_rotated() {
    const bool stays = files_max_ > 0 && spdlog::details::os::path_exists(path_);
    grown_ = stays ? std::max(grown_ + bytes_max_, found_bytes_) : 0;
    if (stays) spdlog::throw_spdlog_ex(path_ + " cannot be renamed");
  }
  void sink_it_(const spdlog::details::log_msg& message) override {
    const size_t grown = grown_;
    try {
      write(message);
    } catch (const spdlog::spdlog_ex&) {
      if (grown_ <= grown) throw;
      write(message);
    }
    if (grown_ < grown) file_.reset();
  }
  void write(const spdlog::details::log_msg& message) {
    if (!file_) {
      // Tried first, because spdlog sleeps where it cannot open a file.
      std::FILE* tried = std::fopen(path_.c_str(), "ae");
      if (tried == nullptr) spdlog::throw_spdlog_ex(path_, errno);
      std::fclose(tried);
      open();
    }
    auto file = std::move(file_);  // It is dropped if it throws.
    file->log(message);
    file_ = std::move(file);
  }
  void flush_() override {
    if (file_) file_->flush();
  }

  std::string path_;
  size_t bytes_max_;
  size_t files_max_;
  size_t found_bytes_ = 0;  // When it was opened.
  size_t grown_ = 0;        // Allowed beyond bytes_max_.
  std::unique_ptr<spdlog::sinks::sink> file_;
};

// Begins anew when it is full, and when it is told to: the logger in front of it stays.
class LogFile {
 public:
  LogFile(std::string path, size_t bytes_max, size_t files_max, std::string pattern)
      : path_(std::move(path)), bytes_max_(bytes_max), files_max_(files_max), pattern_(std::move(pattern)) {}

  Status open() {
    try {
      sink_->set_sinks({std::make_shared<ReopeningSink>(path_, bytes_max_, files_max_, pattern_)});
    } catch (const spdlog::spdlog_ex& error) {
      return fail(Code::kInvalid, error.what());
    }
    return {};
  }
  void open_anew() {
    if (auto opened = open(); !opened) log_warning(path_ + " is not opened anew, and its lines go where they went before: " + opened.error().message);
  }
  spdlog::sink_ptr sink() const { return sink_; }
  const std::string& path() const { return path_; }

 private:
  std::string path_;
  size_t bytes_max_;
  size_t files_max_;
  std::string pattern_;
  std::shared_ptr<spdlog::sinks::dist_sink_mt> sink_ = std::make_shared<spdlog::sinks::dist_sink_mt>();
};

struct Sink {
  std::shared_ptr<spdlog::logger> logger;  // Null until the log is opened.
  std::optional<LogFile> file;
  bool json = false;
};

// The one process-wide sink: a log has no owner that could pass it along.
Sink& sink() {
  static Sink instance;
  return instance;
}

spdlog::level::level_enum spdlog_level(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug: return spdlog::level::debug;
    case LogLevel::kInfo: return spdlog::level::info;
    case LogLevel::kWarning: return spdlog::level::warn;
    case LogLevel::kError: return spdlog::level::err;
    case LogLevel::kOff: return spdlog::level::off;
  }
  return spdlog::level::info;
}

std::string json_quoted(std::string_view text) {
  std::string out = "\"";
  for (unsigned char c : text) {
    if (c == '"' || c == '\\') {
      out += '\\';
      out += static_cast<char>(c);
    } else if (c < 0x20) {
      static constexpr char kDigits[] = "0123456789abcdef";
      out += "\\u00";
      out += kDigits[c >> 4];
      out += kDigits[c & 15];
    } else {
      out += static_cast<char>(c);
    }
  }
  return out + "\"";
}

void write_to_sink(LogLevel level, std::string_view message) {
  Sink& s = sink();
  if (s.json) {
    s.logger->log(spdlog_level(level), "{}", json_quoted(message));
  } else {
    s.logger->log(spdlog_level(level), "{}", message);
  }
}

}  // namespace

Status log_open(const LogOptions& options) {
  Sink& s = sink();
  const std::string pattern = options.json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%fZ","level":"%l","pid":%P,"message":%v})"
                                           : "%Y-%m-%dT%H:%M:%S.%fZ %l [%P] %v";
  if (options.file.empty()) {
    s.logger = std::make_shared<spdlog::logger>("understudy", std::make_shared<spdlog::sinks::stderr_sink_mt>());
    s.logger->set_pattern(pattern, spdlog::pattern_time_type::utc);
  } else {
    LogFile file(options.file, options.bytes_max, options.files_max, pattern);
    RETURN_IF_ERROR(file.open());
    s.logger = std::make_shared<spdlog::logger>("understudy", file.sink());
    s.file = std::move(file);
  }
  s.logger->set_level(spdlog_level(options.level));
  s.logger->flush_on(spdlog::level::info);
  s.logger->set_error_handler([](const std::string&) {});  // A full disk under the log ends no server.
  s.json = options.json;
  log_write_by(write_to_sink, options.level);
  return {};
}

void log_open_anew() {
  if (sink().file) sink().file->open_anew();
}

namespace {

class RotatedFile final : public LineSink {
 public:
  RotatedFile(LogFile file, uint64_t bytes_max, IsTorn is_torn)
      : file_(std::move(file)),
        is_torn_(is_torn),
        logger_(std::make_shared<spdlog::logger>("lines", file_.sink())),
        gathered_max_(std::min<uint64_t>(bytes_max / 64, 32 << 10)) {
    logger_->set_error_handler([this](const std::string&) {
      may_be_torn_ = true;
      ++failures_;
    });
  }
  ~RotatedFile() override { pass_on(); }
  void line(std::string_view text) override {
    gathered_.append(text).push_back('\n');
    if (gathered_.size() > gathered_max_) pass_on();
  }
  void flush() override {
    pass_on();
    logger_->flush();
  }
  void open_anew() override {
    pass_on();
    file_.open_anew();
  }
  uint64_t failures() const override { return failures_; }

 private:
  // As one message, which the logger ends.
  void pass_on() {
    if (gathered_.empty()) return;
    if (may_be_torn_) logger_->flush();
    if (std::exchange(may_be_torn_, false) && is_torn_(file_.path())) gathered_.insert(0, "\n");
    logger_->log(spdlog::level::info, spdlog::string_view_t(gathered_.data(), gathered_.size() - 1));
    gathered_.clear();
  }

  LogFile file_;
  IsTorn is_torn_;
  std::shared_ptr<spdlog::logger> logger_;
  uint64_t gathered_max_;
  std::string gathered_;
  uint64_t failures_ = 0;
  bool may_be_torn_ = true;  // By a full disk, or before the start. The next line is not to be glued to it.
};

}  // namespace

Result<std::unique_ptr<LineSink>> open_rotated_file(const std::string& file, uint64_t bytes_max, uint32_t files_max, IsTorn is_torn) {
  LogFile opened(file, bytes_max, files_max, "%v");
  RETURN_IF_ERROR(opened.open());
  return std::make_unique<RotatedFile>(std::move(opened), bytes_max, is_torn);
}

void log_flush() {
  if (sink().logger) sink().logger->flush();
}

}  // namespace understudy
