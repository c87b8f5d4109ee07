#include "common/uv/command.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "common/env/env.h"

extern char** environ;

namespace understudy {
namespace {

constexpr auto kLookEvery = std::chrono::milliseconds(20);

Result<pid_t> start(const std::string& command, const std::string& input) {
  // A file in memory: nobody has to wait until the command has read it.
  const int words = memfd_create("input", MFD_CLOEXEC);
  if (words < 0 || write(words, input.data(), input.size()) != static_cast<ssize_t>(input.size()) ||
      lseek(words, 0, SEEK_SET) != 0) {
    const int error = errno;
    if (words >= 0) close(words);
    return fail(Code::kUnavailable, std::string("no memory for its input: ") + std::strerror(error));
  }
  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  posix_spawn_file_actions_init(&actions);
  posix_spawnattr_init(&attributes);
  posix_spawn_file_actions_adddup2(&actions, words, 0);
  posix_spawn_file_actions_adddup2(&actions, 2, 1);
  posix_spawn_file_actions_addclosefrom_np(&actions, 3);  // The logger's files are not closed on exec.
  sigset_t none, ignored;
  sigemptyset(&none);
  sigemptyset(&ignored);
  sigaddset(&ignored, SIGPIPE);
  sigaddset(&ignored, SIGXFSZ);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setsigdefault(&attributes, &ignored);
  // A group of its own, so that what it starts ends with it.
  posix_spawnattr_setpgroup(&attributes, 0);
  posix_spawnattr_setflags(&attributes,
                           POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
  const char* arguments[] = {"/bin/sh", "-c", command.c_str(), nullptr};
  pid_t pid = 0;
  const int error =
      posix_spawn(&pid, "/bin/sh", &actions, &attributes, const_cast<char**>(arguments), environ);
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  close(words);
  if (error != 0)
    return fail(Code::kUnavailable, std::string("/bin/sh cannot be started: ") + std::strerror(error));
  return pid;
}

}  // namespace

Task<Status> run_command(Env& env, std::string command, std::string input, Duration within) {
  auto started = start(command, input);
  if (!started) co_return std::unexpected(started.error());
  const Instant end = env.clock.now() + within;
  int status = 0;
  bool killed = false;
  while (waitpid(*started, &status, WNOHANG) == 0) {
    if (!killed && env.clock.now() > end) {
      kill(-*started, SIGKILL);
      killed = true;
    }
    auto pause = sleep_for(env, kLookEvery);
    co_await pause;
  }
  // Without the command's words, which may hold a secret.
  if (killed) co_return fail(Code::kUnavailable, "the command took too long, and was ended");
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) co_return Status{};
  co_return fail(Code::kUnavailable,
                 "the command ended with status " +
                     std::to_string(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status)));
}

}  // namespace understudy
