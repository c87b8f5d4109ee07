#include "common/base/log.h"

#include <cstdio>

namespace understudy {
namespace {

void write_to_standard_error(LogLevel, std::string_view message) {
  (void)std::fprintf(stderr, "%.*s\n", static_cast<int>(message.size()), message.data());
}

// One for the process: a log has no owner that could pass it along.
constinit struct {
  LogWrite write = write_to_standard_error;
  LogLevel level = LogLevel::kWarning;
  LogHook hook = nullptr;
  void* hook_context = nullptr;
} the_log;

}  // namespace

void log_write_by(LogWrite write, LogLevel level) {
  the_log.write = write;
  the_log.level = level;
}

void log_off() { the_log.level = LogLevel::kOff; }

bool log_level_enabled(LogLevel level) { return the_log.hook != nullptr || level >= the_log.level; }

void log_line(LogLevel level, std::string_view message) {
  if (the_log.hook != nullptr) {
    the_log.hook(the_log.hook_context, level, message);
  } else if (level >= the_log.level) {
    the_log.write(level, message);
  }
}

void log_set_hook(LogHook hook, void* context) {
  the_log.hook = hook;
  the_log.hook_context = context;
}

}  // namespace understudy
