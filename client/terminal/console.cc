#include "client/terminal/console.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <string>

#include "client/terminal/terminal_modes.h"

namespace understudy::client {
namespace {

constexpr size_t kReadSize = 256 << 10;

int descriptor(Console::Stream stream) { return static_cast<int>(stream); }

// After a call that failed. Any process that shares a stream can make it non-blocking, as ssh and Node.js do.
bool is_worth_another_try(int fd, short ready) {
  if (errno != EAGAIN) return errno == EINTR;
  pollfd stream{.fd = fd, .events = ready, .revents = 0};
  return poll(&stream, 1, -1) > 0 || errno == EINTR;
}

bool reader_left(int error_number) { return error_number == EPIPE || error_number == ECONNRESET; }

Error output_error(int error_number) {
  if (reader_left(error_number)) return {Code::kInvalid, std::string(kReaderHasLeft)};
  return {error_number == ENOSPC ? Code::kNoSpace : Code::kInvalid,
          std::string("standard output takes no more: ") + std::strerror(error_number)};
}

// 0, or what went wrong.
int write_all(int fd, BytesView text) {
  while (!text.empty()) {
    ssize_t written = ::write(fd, text.data(), text.size());
    if (written < 0 && is_worth_another_try(fd, POLLOUT)) continue;
    if (written <= 0) return errno;
    text.remove_prefix(written);
  }
  return 0;
}

// A terminal or a socket may call itself ready with less room than that.
bool takes_at_once(int fd, size_t bytes) {
  struct stat about{};
  pollfd stream{.fd = fd, .events = POLLOUT, .revents = 0};
  return bytes <= PIPE_BUF && fstat(fd, &about) == 0 && S_ISFIFO(about.st_mode) && poll(&stream, 1, 0) > 0;
}

struct Work {
  Bytes bytes;
  int error = 0;
};

struct SecretWork {
  std::atomic<bool> cancelled = false;
  std::string text;
};

// On a worker, looking up now and then whether anybody still wants it.
void read_line(SecretWork* work) {
  for (bool ended = false; !ended && !work->cancelled;) {
    pollfd input{.fd = 0, .events = POLLIN, .revents = 0};
    if (poll(&input, 1, 100) <= 0 || work->cancelled) continue;
    char byte = 0;
    ended = ::read(0, &byte, 1) <= 0 || byte == '\n';
    if (!ended && work->text.size() < 4096) work->text += byte;
  }
}

class ProcessConsole final : public Console {
 public:
  Task<Result<Bytes>> read(Env& env) override {
    auto work = std::make_shared<Work>();
    auto reading = env.workers.run([work] {
      const auto buffer = std::make_unique_for_overwrite<char[]>(kReadSize);
      ssize_t got;
      do {
        got = ::read(0, buffer.get(), kReadSize);
      } while (got < 0 && is_worth_another_try(0, POLLIN));
      work->error = got < 0 ? errno : 0;
      work->bytes.assign(buffer.get(), got < 0 ? 0 : got);
    });
    co_await reading;
    if (work->error != 0) {
      co_return fail(Code::kInvalid, std::string("standard input cannot be read: ") + std::strerror(work->error));
    }
    co_return std::move(work->bytes);
  }

  bool write(Stream stream, std::string_view text) override {
    const int error = write_all(descriptor(stream), text);
    if (stream == Stream::kOutput && error != 0 && !reader_left(error)) output_ = std::unexpected(output_error(error));
    return error == 0;
  }

  Status output_state() const override { return output_; }

  bool reader_has_left() const override {
    pollfd output{.fd = descriptor(Stream::kOutput), .events = 0, .revents = 0};
    return poll(&output, 1, 0) > 0;
  }

  Task<Status> write_result(Env& env, Bytes bytes) override {
    auto work = std::make_shared<Work>();
    work->bytes = std::move(bytes);
    const auto write = [work] { work->error = write_all(1, work->bytes); };
    if (takes_at_once(1, work->bytes.size())) {
      write();
    } else {
      auto writing = env.workers.run(write);
      co_await writing;
    }
    if (work->error != 0) co_return std::unexpected(output_error(work->error));
    co_return Status{};
  }

  bool on_terminal(Stream stream) const override { return terminals_[descriptor(stream)]; }

  size_t columns(Stream stream) const override {
    winsize size{};
    return on_terminal(stream) && ioctl(descriptor(stream), TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
  }

  Task<Result<std::string>> read_secret(Env& env, std::string prompt, std::string variable) override {
    if (const char* given = std::getenv(variable.c_str()); given && *given) co_return std::string(given);
    if (!isatty(0)) {
      co_return fail(Code::kInvalid, "there is no terminal to ask for the password at; give it in " + variable);
    }
    TerminalModes modes;
    modes.hide_lines();
    struct Wanted {
      std::shared_ptr<SecretWork> work = std::make_shared<SecretWork>();
      ~Wanted() { work->cancelled = true; }
    } wanted;
    write_all(2, prompt);
    auto work = wanted.work;
    auto reading = env.workers.run([work] { read_line(work.get()); });
    co_await reading;
    write_all(2, "\n");
    co_return std::move(work->text);
  }

 private:
  const std::array<bool, 3> terminals_{isatty(0) == 1, isatty(1) == 1, isatty(2) == 1};
  Status output_;
};

}  // namespace

Console& process_console() {
  static ProcessConsole console;
  return console;
}

}  // namespace understudy::client
