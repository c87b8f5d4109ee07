// What both kinds of server's main do around their server: common options, the log,
// the pid and address files in the data folder, and a graceful end by signal.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "common/base/result.h"
#include "common/base/types.h"
#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

struct ServerFlags {
  std::string data;
  std::string insecure;  // --insecure: empty, "yes" or "force".
  std::string log_level = "info";
  std::string log_format = "text";
  uint64_t log_bytes_max = 32 << 20;
  uint32_t log_files_max = 4;
  std::string audit = "text";  // text, json or off.
  uint64_t audit_bytes_max = 64 << 20;
  uint32_t audit_files_max = 16;
  std::string metrics;          // --metrics: an address; empty: none.
  bool metrics_public = false;  // It may be one that others reach.
  std::string stop_timeout = "30s";
  std::optional<uint64_t> reserve_bytes;  // Of its SpaceReserve; not set: what suits the disk.
};

// INVALID if --insecure would be heard beyond this machine and is not forced. Warns on standard error.
Status check_insecure(const ServerFlags& flags, const std::vector<std::string>& addresses);
inline constexpr char kInsecureWarning[] = "--insecure: everybody who reaches this server reads and changes everything";

// UNAVAILABLE: somebody listens there already. Asked before anything is begun.
Status check_free(Env& env, const Address& address);

// --stop-timeout. INVALID.
Result<Duration> parse_stop_timeout(const ServerFlags& flags);
// The last resort of a stop: when so much time is over, and a little, the process ends wherever it is. All that was acknowledged is
// on the disk, and the next start goes on from there.
Task<void> end_at_last(Env& env, Duration stop_timeout);

// Build, start, processor time, memory and open files of this process.
void write_process_metrics(std::string_view program, MetricsPage* page);

// Raises the limit of descriptors, as far as may be and is of use. Some are set aside for what every server has open.
struct DescriptorShares {
  size_t clients = 0;
  size_t spare = 0;  // What is left when all of those have come.
};
DescriptorShares share_descriptors();

// Logs into DIR/log.
Status open_server_log(const ServerFlags& flags);
// DIR/audit, for an Audit; none if it is off.
Result<std::unique_ptr<LineSink>> open_audit_file(const ServerFlags& flags, Workers* outliving);

// Small informative files, not part of any state: DIR/pid, DIR/address.
Status write_note(const std::string& folder, const std::string& name, const std::string& line);
void remove_note(const std::string& folder, const std::string& name);

// For root, whose files the server could not read: from now on it acts as the owner of that file in the folder.
Status act_as_owner(const std::string& folder, const std::string& file);

// A clear last line on standard error and in the log; the exit status: 1.
int fail_server(const Error& error);

}  // namespace understudy
