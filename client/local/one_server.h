// One server as a process of its own, known by its data folder. Blocking.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/env/env.h"

namespace understudy::client {

inline constexpr std::chrono::seconds kStartLimit{60};  // Without progress.

// A server that is starting is waited for as long as it writes in its folder now and then, or computes.
class StartPatience {
 public:
  explicit StartPatience(std::filesystem::path folder, std::optional<pid_t> process = {},
                         Duration limit = kStartLimit)
      : folder_(std::move(folder)), process_(process), limit_(limit) {}
  bool lasts();

 private:
  std::filesystem::path folder_;
  std::optional<pid_t> process_;
  Duration limit_;
  Duration computed_{};  // When `end_` was set.
  std::optional<std::filesystem::file_time_type> written_;
  std::chrono::steady_clock::time_point end_;
};

// As that user or as who asks; its address once it listens. A server that ends at once is an
// error with its own last words.
Result<Address> start_server(const std::string& folder, const std::string& name,
                             std::vector<std::string> arguments, const std::string& as_user = {});
// False: it did not run.
bool stop_server(const std::string& folder, const std::string& name, Duration patience);
// Where the server of that folder listens, if it runs.
std::optional<Address> address_of_running(const std::string& folder, const std::string& name);
// It runs, and has said so.
bool is_running(const std::filesystem::path& folder, const std::string& name);
// Also one that start_server began and that has no `pid` file: it still waits to join, or its disk is full.
bool has_process(const std::filesystem::path& folder, const std::string& name);
// A server that was just killed holds its folder until its process is gone altogether.
Status wait_for_folder(const std::filesystem::path& folder);
// With its last words.
Error ended_at_once(const std::filesystem::path& folder, const std::string& name);
// Whether it has failed because a server refused its options.
bool is_wrong_option(const Error& error);

}  // namespace understudy::client
