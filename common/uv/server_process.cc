#include "common/uv/server_process.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "common/base/amounts.h"
#include "common/base/version.h"
#include "common/env/env_util.h"
#include "common/uv/service.h"
#include "common/uv/torn_line.h"
#include "common/uv/written_back_lines.h"

namespace understudy {
namespace {

const auto kBegan = std::chrono::steady_clock::now();

}  // namespace

Status check_insecure(const ServerFlags& flags, const std::vector<std::string>& addresses) {
  if (flags.insecure.empty()) return {};
  if (flags.insecure != "yes" && flags.insecure != "force") return fail(Code::kInvalid, "--insecure takes nothing, or =force");
  for (const std::string& address : addresses) {
    if (flags.insecure == "yes" && !address.empty() && !is_loopback(address)) {
      return fail(Code::kInvalid, address + ": --insecure is for this machine only (127.0.0.1); leave it away, or say --insecure=force");
    }
  }
  std::fprintf(stderr, "warning: %s\n", kInsecureWarning);
  return {};
}

Status check_free(Env& env, const Address& address) {
  auto listener = env.net.listen(address);
  if (!listener) return std::unexpected(listener.error());
  return {};
}

Result<Duration> parse_stop_timeout(const ServerFlags& flags) {
  auto time = parse_time(flags.stop_timeout);
  if (time && *time >= std::chrono::seconds(1) && *time <= std::chrono::hours(1)) return time;
  return fail(Code::kInvalid, "--stop-timeout is 1s to 1h");
}

Task<void> end_at_last(Env& env, Duration stop_timeout) {
  co_await sleep_for(env, stop_timeout + std::chrono::seconds(3));
  log_warning("the stop took too long, and is cut short: all that was acknowledged is on the disk, and the next start goes on from there");
  log_flush();
  _exit(0);
}

void write_process_metrics(std::string_view program, MetricsPage* page) {
  page->gauge("build_info", "1, with what runs here.");
  page->value({{"program", program}, {"version", kVersion}}, uint64_t{1});
  auto first_numbers = [](const char* path) {
    std::array<unsigned long, 2> numbers{};
    if (FILE* file = std::fopen(path, "re")) {
      if (std::fscanf(file, "%lu %lu", &numbers[0], &numbers[1]) < 1) numbers = {};
      std::fclose(file);
    }
    return numbers;
  };
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  auto time = [](const timeval& value) { return std::chrono::seconds(value.tv_sec) + std::chrono::microseconds(value.tv_usec); };
  page->counter("cpu_seconds_total", "Processor time of this process.");
  page->seconds({}, time(used.ru_utime) + time(used.ru_stime));
  page->gauge("memory_bytes", "Memory that this process has.", first_numbers("/proc/self/statm")[1] * static_cast<unsigned long>(sysconf(_SC_PAGESIZE)));
  page->gauge("uptime_seconds", "Since this process began.");
  page->seconds({}, std::chrono::steady_clock::now() - kBegan);
  uint64_t open_files = 0;
  if (DIR* folder = opendir("/proc/self/fd")) {
    while (readdir(folder) != nullptr) ++open_files;
    closedir(folder);
  }
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  page->gauge("open_files", "Files and connections that are open.", open_files);
  page->gauge("open_files_max", "How many there may be.", files.rlim_cur);
}

DescriptorShares share_descriptors() {
  constexpr rlim_t kOwnFiles = 200;
  constexpr rlim_t kClientsMax = 16000;
  constexpr rlim_t kSpareMax = 32768;  // For the segments of a terabyte. The kernel keeps some memory for each.
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return {kOwnFiles, 0};
  if (const rlim_t wanted = std::min(limit.rlim_max, kOwnFiles + kClientsMax + kSpareMax); limit.rlim_cur < wanted) {
    limit.rlim_cur = wanted;
    setrlimit(RLIMIT_NOFILE, &limit);
    getrlimit(RLIMIT_NOFILE, &limit);
  }
  const rlim_t left = limit.rlim_cur > 2 * kOwnFiles ? limit.rlim_cur - kOwnFiles : limit.rlim_cur / 2;
  const rlim_t clients = std::min(kClientsMax, left);
  return {clients, std::min(kSpareMax, left - clients)};
}

Status open_server_log(const ServerFlags& flags) {
  LogOptions options;
  options.file = flags.data + "/log";
  options.json = flags.log_format == "json";
  options.bytes_max = flags.log_bytes_max;
  options.files_max = flags.log_files_max;
  if (flags.log_level == "debug") options.level = LogLevel::kDebug;
  else if (flags.log_level == "info") options.level = LogLevel::kInfo;
  else if (flags.log_level == "warning") options.level = LogLevel::kWarning;
  else if (flags.log_level == "error") options.level = LogLevel::kError;
  else return fail(Code::kInvalid, flags.log_level + ": the log level is debug, info, warning or error");
  if (access(flags.data.c_str(), W_OK) != 0) return fail(Code::kInvalid, flags.data + ": " + std::strerror(errno));
  return log_open(options);
}

Result<std::unique_ptr<LineSink>> open_audit_file(const ServerFlags& flags, Workers* outliving) {
  if (flags.audit == "off") return nullptr;
  const std::string path = flags.data + "/audit";
  ASSIGN_OR_RETURN(auto lines, open_rotated_file(path, flags.audit_bytes_max, flags.audit_files_max, ends_within_line));
  return written_back(std::move(lines), path, outliving);
}

Status write_note(const std::string& folder, const std::string& name, const std::string& line) {
  std::string path = folder + "/" + name;
  std::string fresh = path + ".new";
  FILE* file = std::fopen(fresh.c_str(), "w");
  bool ok = file != nullptr && std::fprintf(file, "%s\n", line.c_str()) >= 0;
  if (file != nullptr) ok = std::fclose(file) == 0 && ok;
  if (!ok || std::rename(fresh.c_str(), path.c_str()) != 0) {
    return fail(errno == ENOSPC ? Code::kNoSpace : Code::kInternal, path + ": " + std::strerror(errno));
  }
  return {};
}

void remove_note(const std::string& folder, const std::string& name) { unlink((folder + "/" + name).c_str()); }

Status act_as_owner(const std::string& folder, const std::string& file) {
  struct stat owner{};
  if (geteuid() != 0 || stat((folder + "/" + file).c_str(), &owner) != 0 || seteuid(owner.st_uid) == 0) return {};
  return fail(Code::kDenied, folder + ": is another user's; run this as that user");
}

int fail_server(const Error& error) {
  const bool read_only = error.message.contains(std::strerror(EROFS));
  const char* then = read_only ? "; mend that disk, or copy the data folder to another one (cp -a) and start there" : "";
  const char* confined = read_only && is_service() ? "; outside /var/lib/understudy a service needs ReadWritePaths=" : "";
  std::fprintf(stderr, "error: %s%s%s\n", error.to_string().c_str(), then, confined);
  log_error("ends: " + error.to_string());
  log_flush();
  // systemd gives up after five starts in ten seconds. That is not for what may pass, such as an address that comes late at boot.
  constexpr auto kShortestTry = std::chrono::seconds(2);
  const auto left = std::chrono::ceil<std::chrono::seconds>(kBegan + kShortestTry - std::chrono::steady_clock::now());
  if (error.code == Code::kUnavailable && is_service() && left.count() > 0) sleep(static_cast<unsigned>(left.count()));
  return 1;
}

}  // namespace understudy
