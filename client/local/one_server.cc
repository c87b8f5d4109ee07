#include "client/local/one_server.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <thread>

#include "client/local/file_text.h"
#include "client/shell/shell.h"

extern char** environ;

namespace understudy::client {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

constexpr auto kSecondSignalLimit = 5s;
constexpr auto kFolderLimit = 5s;
constexpr std::string_view kEndedWords = " ended at once: ";

std::string last_line(std::string text) {
  while (!text.empty() && text.back() == '\n') text.pop_back();
  size_t newline = text.rfind('\n');
  return newline == text.npos ? text : text.substr(newline + 1);
}

std::string_view program_of(const std::string& server) {
  return server.starts_with("nm") ? "understudy-nm" : "understudy-ss";
}

// A pid may have gone to another process meanwhile, so the program and its --data must be the right ones.
bool is_server_of(pid_t pid, const fs::path& folder, std::string_view program) {
  if (pid <= 0) return false;
  std::error_code error;
  std::string process = "/proc/" + std::to_string(pid);
  std::string name = fs::read_symlink(process + "/exe", error).filename().string();
  if (error) return false;
  const std::string arguments = text_of(process + "/cmdline"), data = '\0' + folder.string() + '\0';
  if (name == program || name == std::string(program) + " (deleted)") return arguments.contains(data);
  // An emulator, or the like, runs it.
  return arguments.contains('/' + std::string(program) + '\0' + "--data" + data);
}

std::optional<pid_t> running_server(const fs::path& folder, std::string_view program) {
  const pid_t pid = std::atoi(text_of(folder / "pid").c_str());
  return is_server_of(pid, folder, program) ? std::optional(pid) : std::nullopt;
}

std::optional<pid_t> find_server(const fs::path& folder, std::string_view program) {
  if (auto pid = running_server(folder, program)) return pid;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator("/proc", error)) {
    const pid_t pid = std::atoi(entry.path().filename().c_str());
    if (is_server_of(pid, folder, program) && fs::equivalent(entry.path() / "fd/2", folder / "stderr", error))
      return pid;
  }
  return std::nullopt;
}

Duration processor_time(pid_t pid) {
  clockid_t clock{};
  timespec time{};
  if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &time) != 0) return {};
  return std::chrono::duration_cast<Duration>(std::chrono::seconds(time.tv_sec) +
                                              std::chrono::nanoseconds(time.tv_nsec));
}

Result<pid_t> spawn_detached(const std::vector<std::string>& arguments, const fs::path& words) {
  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  posix_spawn_file_actions_init(&actions);
  posix_spawnattr_init(&attributes);
  posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_addopen(&actions, 1, words.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0644);
  posix_spawn_file_actions_adddup2(&actions, 1, 2);
  // It would hold the caller's locks and pipes for as long as it runs.
  posix_spawn_file_actions_addclosefrom_np(&actions, 3);
  // A session of its own: the terminal's ^C and hang-up are not for it.
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
  std::vector<char*> words_of_command;
  for (const std::string& argument : arguments)
    words_of_command.push_back(const_cast<char*>(argument.c_str()));
  words_of_command.push_back(nullptr);
  // Passwords are the client's.
  std::vector<char*> environment;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view text = *variable;
    if (!text.starts_with("UNDERSTUDY_PASSWORD=") && !text.starts_with("UNDERSTUDY_NEW_PASSWORD="))
      environment.push_back(*variable);
  }
  environment.push_back(nullptr);
  pid_t pid = 0;
  int error = posix_spawn(&pid, arguments[0].c_str(), &actions, &attributes, words_of_command.data(),
                          environment.data());
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  if (error != 0) {
    return fail(Code::kUnavailable, arguments[0] + " cannot be started in " + words.parent_path().string() +
                                        ": " + std::strerror(error));
  }
  return pid;
}

}  // namespace

bool is_running(const fs::path& folder, const std::string& name) {
  return running_server(folder, program_of(name)).has_value();
}

bool has_process(const fs::path& folder, const std::string& name) {
  return find_server(folder, program_of(name)).has_value();
}

Error ended_at_once(const fs::path& folder, const std::string& name) {
  std::error_code error;
  const std::string words = last_line(text_of(folder / "stderr"));
  if (words.empty() && fs::space(folder, error).available == 0) {
    return {Code::kNoSpace, name + " cannot start: no space left in " + folder.string() + "; make room"};
  }
  return {Code::kUnavailable,
          name + std::string(kEndedWords) + (words.empty() ? "see " + (folder / "log").string() : words)};
}

Status wait_for_folder(const fs::path& folder) {
  auto limit = std::chrono::steady_clock::now() + kFolderLimit;
  for (;;) {
    int file = open((folder / "lock").c_str(), O_RDWR | O_CLOEXEC);
    if (file < 0) return {};  // There is none yet, or the server says what is wrong.
    bool free = flock(file, LOCK_EX | LOCK_NB) == 0;
    close(file);
    if (free) return {};
    if (std::chrono::steady_clock::now() > limit) {
      return fail(Code::kLocked, folder.string() +
                                     ": another process has this folder; if that is a server which is still "
                                     "starting or stopping, try again soon");
    }
    std::this_thread::sleep_for(5ms);
  }
}

std::optional<Address> address_of_running(const std::string& folder, const std::string& name) {
  if (!running_server(folder, program_of(name))) return std::nullopt;
  Address address = first_line_of(fs::path(folder) / "address");
  if (address.empty()) return std::nullopt;  // It is starting, or stopping.
  return address;
}

// An index that is built anew takes about a minute for each million files. Any start takes dozens of syncs.
bool StartPatience::lasts() {
  std::error_code error;
  auto written = fs::file_time_type::min();
  for (const char* part : {".", "index.db-wal", "catalogue.db-wal", "raft", "hints"})
    written = std::max(written, fs::last_write_time(folder_ / part, error));
  const auto now = std::chrono::steady_clock::now();
  const Duration computed = process_ ? processor_time(*process_) : Duration{};
  const bool is_busy = now >= end_ && computed - computed_ > limit_ / 10;
  if (std::exchange(written_, written) != written || is_busy) {
    end_ = now + limit_;
    computed_ = computed;
  }
  return now < end_;
}

Result<Address> start_server(const std::string& data, const std::string& name,
                             std::vector<std::string> arguments, const std::string& as_user) {
  const fs::path folder = data;
  std::error_code error;
  const bool is_new = fs::create_directories(folder, error);
  if (error) {
    bool denied = error == std::errc::permission_denied;
    return fail(denied ? Code::kDenied : Code::kInvalid, folder.string() + ": " + error.message());
  }
  if (access(folder.c_str(), W_OK) != 0) {
    return fail(Code::kDenied, folder.string() + ": " + std::strerror(errno));
  }
  RETURN_IF_ERROR(wait_for_folder(folder));
  fs::remove(folder / "address", error);
  fs::remove(folder / "registered", error);
  std::string program = (fs::read_symlink("/proc/self/exe").parent_path() / program_of(name)).string();
  arguments.insert(arguments.begin(), {program, "--data", folder.string()});
  if (!as_user.empty())
    arguments.insert(arguments.begin(),
                     {"/usr/bin/setpriv", "--reuid=" + as_user, "--regid=" + as_user, "--init-groups"});
  auto pid = spawn_detached(arguments, folder / "stderr");
  if (!pid) return std::unexpected(std::move(pid).error());
  for (StartPatience patience(data, *pid); patience.lasts();) {
    std::string address = text_of(folder / "address");
    if (address.ends_with('\n')) return address.substr(0, address.find('\n'));
    int status = 0;
    if (waitpid(*pid, &status, WNOHANG) == *pid) {
      Error why = ended_at_once(folder, name);
      if (!WIFEXITED(status) || WEXITSTATUS(status) != kExitUsage) return std::unexpected(std::move(why));
      if (is_new && fs::remove(folder / "stderr", error)) fs::remove(folder, error);
      return fail(Code::kInvalid, why.message);
    }
    std::this_thread::sleep_for(5ms);
  }
  return fail(Code::kUnavailable, name + " does not listen; see " + (folder / "log").string());
}

bool is_wrong_option(const Error& error) {
  return error.code == Code::kInvalid && error.message.contains(kEndedWords);
}

bool stop_server(const std::string& folder, const std::string& name, Duration patience) {
  auto pid = find_server(folder, program_of(name));
  if (!pid) return false;
  // The second signal ends it at once: what it acknowledged is on its disk. The last one is for a process
  // that hangs.
  std::vector<int> signals = {SIGKILL, SIGTERM, SIGTERM};
  auto limit = std::chrono::steady_clock::now();
  while (is_server_of(*pid, folder, program_of(name))) {
    if (!signals.empty() && std::chrono::steady_clock::now() >= limit) {
      kill(*pid, signals.back());
      signals.pop_back();
      limit += signals.size() == 2 ? patience : Duration(kSecondSignalLimit);
    }
    std::this_thread::sleep_for(5ms);
  }
  // Its threads may hold the folder a moment longer.
  (void)wait_for_folder(folder);
  return true;
}

}  // namespace understudy::client
