// understudy-nm: the name node as a process.
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

#include <CLI/CLI.hpp>
#include <google/protobuf/stubs/logging.h>

#include "common/base/amounts.h"
#include "common/base/host_port.h"
#include "common/base/settings_text.h"
#include "common/base/version.h"
#include "common/cli/allocator.h"
#include "common/cli/amount_options.h"
#include "common/cli/arguments.h"
#include "common/cli/config_file.h"
#include "common/cli/manual_page.h"
#include "common/http/status_pages.h"
#include "common/tls/certificate_metrics.h"
#include "common/tls/tls_net.h"
#include "common/uv/allowed_memory.h"
#include "common/uv/command.h"
#include "common/uv/copied_folder.h"
#include "common/uv/server_process.h"
#include "common/uv/service.h"
#include "common/uv/typed_path.h"
#include "common/uv/uv_runtime.h"
#include "common/wire/audit.h"
#include "common/wire/request_metrics.h"
#include "nm/access/password_file.h"
#include "nm/messenger.h"
#include "nm/name_node.h"

namespace understudy {
namespace {

constexpr char kProgram[] = "understudy-nm";
constexpr auto kNoticeWithin = std::chrono::minutes(1);

struct Flags : ServerFlags {
  std::string listen = "127.0.0.1:7400";
  uint64_t id = 1;
  std::string heartbeat_interval = "1s";
  std::string certificate_lifetime = "720h";
  uint32_t heartbeat_misses = 3;
  std::string edit_idle_limit = "10m";
  std::string scrub_interval = "24h";
  uint64_t scrub_rate = DiskScrubOptions().bytes_per_second;
  std::string rebuild_from, rebuild_without, compare_interval = "10m", stopped_alarm = "15m";
  uint64_t retain_versions = Retention().versions;
  std::string retain_age = "all", retain_deleted = "168h";
  uint64_t resync_rate = 0;
  uint64_t move_rate = 0;
  std::string balance = "auto";
  std::string join, join_token, advertise;
  bool alone = false;
  std::string peers, durability = "async", replication_path = "relay", hints = "on", compress = "on";
  std::string notify;
  std::string hint_interval = "30s", hint_ttl = "24h";
  uint64_t hint_bytes = uint64_t{1} << 30;
  std::string set_password;
  std::string session_life = "12h", capability_life = "60s", key_life = "24h";
};

// `all`: what stands for no limit.
Result<std::chrono::milliseconds> retention_time(const std::string& option, const std::string& text, int64_t all) {
  if (text == "all") return std::chrono::milliseconds(all);
  auto time = parse_time(text);
  if (!time || (*time == Duration::zero() && all == 0)) return fail(Code::kInvalid, option + " " + text + ": is neither a time such as 30s, 12h or 720h, nor all");
  return std::chrono::ceil<std::chrono::milliseconds>(*time);
}

Status check(const Flags& flags, NameNodeOptions& options) {
  if (!flags.peers.empty()) return fail(Code::kInvalid, "--peers: start each further name node with --join HOST:PORT instead; they find each other");
  if (flags.id != 1) return fail(Code::kInvalid, "--id: a further name node is told its number when it joins; leave this out");
  ASSIGN_OR_RETURN(Duration interval, parse_time("--heartbeat-interval", flags.heartbeat_interval));
  if (interval < std::chrono::milliseconds(10) || interval > std::chrono::minutes(10)) {
    return fail(Code::kInvalid, "--heartbeat-interval is 10ms to 10m");
  }
  if (flags.heartbeat_misses < 2 || flags.heartbeat_misses > 100) {
    return fail(Code::kInvalid, "--heartbeat-misses is 2 to 100");
  }
  ASSIGN_OR_RETURN(options.edit_idle_limit, parse_time("--edit-idle-limit", flags.edit_idle_limit));
  if (options.edit_idle_limit < std::chrono::seconds(1) || options.edit_idle_limit > std::chrono::hours(24 * 7)) {
    return fail(Code::kInvalid, "--edit-idle-limit is 1s to 168h");
  }
  ASSIGN_OR_RETURN(options.stopped_alarm, parse_time("--stopped-alarm", flags.stopped_alarm));
  ASSIGN_OR_RETURN(options.compare_interval, parse_time("--compare-interval", flags.compare_interval));
  ASSIGN_OR_RETURN(options.scrub.interval, parse_time("--scrub-interval", flags.scrub_interval));
  if (options.scrub.interval < std::chrono::seconds(1)) return fail(Code::kInvalid, "--scrub-interval is 1s or more");
  options.scrub.bytes_per_second = flags.scrub_rate;
  options.rebuild_from = split_list(flags.rebuild_from);
  options.rebuild_without = split_list(flags.rebuild_without);
  if (options.rebuild_from.empty() && !options.rebuild_without.empty()) {
    return fail(Code::kInvalid, "--rebuild-without goes with --rebuild-from-servers");
  }
  options.retention.versions = flags.retain_versions;
  ASSIGN_OR_RETURN(options.retention.age, retention_time("--retain-age", flags.retain_age, 0));
  ASSIGN_OR_RETURN(options.retention.deleted, retention_time("--retain-deleted", flags.retain_deleted, -1));
  auto& durability = options.durability;
  durability.sync = flags.durability == "sync";
  durability.direct = flags.replication_path == "direct";
  durability.hints = flags.hints == "on";
  durability.hint_bytes_max = flags.hint_bytes;
  ASSIGN_OR_RETURN(durability.hint_interval, parse_time("--hint-interval", flags.hint_interval));
  ASSIGN_OR_RETURN(durability.hint_ttl, parse_time("--hint-ttl", flags.hint_ttl));
  if (durability.hint_interval < std::chrono::milliseconds(10)) return fail(Code::kInvalid, "--hint-interval is 10ms or more");
  if (durability.hint_ttl <= Duration::zero()) return fail(Code::kInvalid, "--hint-ttl is more than 0");
  auto life = [](const std::string& option, const std::string& text, Duration least, Duration most, Duration& value) -> Status {
    ASSIGN_OR_RETURN(value, parse_time(option, text));
    if (value >= least && value <= most) return {};
    return fail(Code::kInvalid, option + " is out of bounds; see --help");
  };
  using namespace std::chrono_literals;
  auto& identity = options.identity;
  const uint64_t hash_bytes = (uint64_t{128} * identity.password_cost.r) << identity.password_cost.log2_n;
  const uint64_t hashes = std::min<uint64_t>(std::thread::hardware_concurrency(), allowed_memory_bytes() / 4 / hash_bytes);
  identity.hashes_at_once = static_cast<uint32_t>(std::clamp<uint64_t>(hashes, 1, 16));
  RETURN_IF_ERROR(life("--session-life", flags.session_life, 1min, 24h * 365, identity.session_life));
  RETURN_IF_ERROR(life("--capability-life", flags.capability_life, 5s, 5min, identity.capability_life));
  RETURN_IF_ERROR(life("--key-life", flags.key_life, 10min, 24h * 365, identity.key_life));
  ASSIGN_OR_RETURN(options.certificate_lifetime, parse_time("--certificate-lifetime", flags.certificate_lifetime));
  if (options.certificate_lifetime < std::chrono::seconds(3)) return fail(Code::kInvalid, "--certificate-lifetime is at least 3s");
  RETURN_IF_ERROR(check_insecure(flags, {flags.listen}));
  if (flags.resync_rate > 1 << 20) return fail(Code::kInvalid, "--resync-rate is 0 to 1048576, in MiB a second");
  options.resync_bytes_per_s = flags.resync_rate << 20;
  if (flags.move_rate > 1 << 20) return fail(Code::kInvalid, "--move-rate is 0 to 1048576, in MiB a second");
  options.compress = flags.compress != "off";
  options.move_bytes_per_s = flags.move_rate << 20;
  options.balances_by_itself = flags.balance == "auto";
  ASSIGN_OR_RETURN(options.stop_limit, parse_stop_timeout(flags));
  options.folder = flags.data;
  options.private_folders = private_folders();
  if (!options.private_folders.empty()) options.behind_links = behind_links;
  options.clients_max = share_descriptors().clients;
  options.listen = flags.listen;
  ASSIGN_OR_RETURN(options.advertise, parse_advertise(flags.advertise));
  options.join = split_list(flags.join);
  options.join_token_file = flags.join_token;
  options.alone = flags.alone;
  options.reserve_bytes = flags.reserve_bytes;
  options.monitor.heartbeat_interval = interval;
  options.monitor.failure_timeout = interval * flags.heartbeat_misses;
  return {};
}

// A second signal ends the process at once.
Task<void> stop_by_signal(UvRuntime* runtime, NameNode* node, Duration within) {
  auto signal = runtime->signal({SIGTERM, SIGINT});
  int number = co_await signal;
  log_info("stopping: signal " + std::to_string(number));
  node->stop();
  auto ending = end_at_last(runtime->env(), within);
  co_await ending;
}

void write_notes(const std::string& folder, const Address& metrics, const Address& address) {
  Status noted = write_note(folder, "pid", std::to_string(getpid()));
  if (noted && !metrics.empty()) noted = write_note(folder, "metrics", metrics);
  if (noted) noted = write_note(folder, "address", address);
  if (!noted) log_warning(noted.error().to_string());
}

Task<void> tell_address(NameNode* node, std::string folder, Address metrics) {
  auto started = node->started();
  co_await started;
  write_notes(folder, metrics, node->address());
}

Task<void> serve(UvRuntime* runtime, NameNodeOptions options, Flags flags, Status* ended) {
  StatusPages pages(runtime->env());
  if (!flags.metrics.empty()) *ended = pages.listen(flags.metrics, flags.metrics_public);
  if (!*ended) co_return;
  TlsCredentials credentials;
  TlsNet tls(runtime->env(), &credentials);
  Env env = tls.env();
  if (flags.insecure.empty()) options.tls = &tls;
  // Whoever starts the storage servers may be waiting for it.
  options.waiting_at = [&](const Address& address) { write_notes(flags.data, pages.address(), address); };
  std::unique_ptr<LineSink> audit_file;
  std::optional<Audit> audit;
  NameNode node(flags.insecure.empty() ? env : runtime->env(), options);
  // The log is opened once the folder is ours: a refused start leaves no trace in it.
  *ended = sync_copied_folder(options.folder, "catalogue.db");
  if (*ended) *ended = node.claim_folder();
  if (*ended) remove_note(options.folder, "pid");  // After a reboot it may be this process's by chance.
  if (*ended) *ended = check_free(runtime->env(), options.listen);
  if (*ended) *ended = open_server_log(flags);
  if (!*ended) co_return;
  auto opened = open_audit_file(flags, &env.workers);
  if (!opened) *ended = std::unexpected(opened.error());
  if (!*ended) co_return;
  audit_file = *std::move(opened);
  if (audit_file) audit.emplace(runtime->env(), audit_file.get(), flags.audit == "json");
  RequestMetrics requests(audit ? &*audit : nullptr);
  node.set_observer(&requests);
  if (!flags.insecure.empty()) log_warning(kInsecureWarning);
  for (const std::string& words : {surprising_time("--retain-age", flags.retain_age), surprising_time("--retain-deleted", flags.retain_deleted)}) {
    if (!words.empty()) log_warning(words);
  }
  runtime->at_signal(SIGHUP, [lines = audit_file.get()] {
    log_open_anew();
    if (lines) lines->open_anew();
  });
  Messenger messenger(runtime->env(), options.folder, [runtime, command = flags.notify](std::string event) {
    return run_command(runtime->env(), command, std::move(event), kNoticeWithin);
  });
  TaskGroup beside(runtime->env().executor);
  beside.spawn(stop_by_signal(runtime, &node, options.stop_limit));
  beside.spawn(tell_address(&node, options.folder, pages.address()));
  if (!flags.notify.empty()) {
    auto looking = messenger.last_seen();
    node.set_event_watcher(co_await looking, [&messenger](const wire::Event& event) { messenger.heard(event); });
    beside.spawn(messenger.run());
  }
  if (!flags.metrics.empty()) {
    pages.set_sources({[&](MetricsPage* page) {
                         write_process_metrics(kProgram, page);
                         requests.write(page);
                         if (audit) audit->write_metrics(page);
                         node.write_metrics(page);
                         write_certificate_metrics(credentials, page);
                       },
                       [&node] { return node.ready(); }});
    beside.spawn(pages.run());
  }
  *ended = co_await node.run();
  beside.cancel();
}

// From the terminal, without showing it; from UNDERSTUDY_NEW_PASSWORD, or the next line of a file or pipe.
Result<std::string> ask_for_password(const std::string& user) {
  if (const char* given = std::getenv("UNDERSTUDY_NEW_PASSWORD")) return std::string(given);
  const bool terminal = isatty(STDIN_FILENO) != 0;
  termios before{};
  if (terminal) {
    std::fprintf(stderr, "new password of %s: ", user.c_str());
    tcgetattr(STDIN_FILENO, &before);
    termios silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
  }
  std::string password;
  int c = 0;
  while ((c = std::getchar()) != EOF && c != '\n' && password.size() < 4096) password += static_cast<char>(c);
  if (terminal) {
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    std::fputc('\n', stderr);
  }
  if (password.empty()) return fail(Code::kInvalid, "no password was given");
  return password;
}

Task<void> set_password(UvRuntime* runtime, Flags flags, Result<std::string>* said) {
  *said = ask_for_password(flags.set_password);
  if (const Status owner = act_as_owner(flags.data, "catalogue.db"); !owner) *said = std::unexpected(owner.error());
  if (!*said) co_return;
  auto leaving = leave_password(runtime->env(), flags.data, flags.set_password, **said);
  *said = co_await leaving;
}

int run(int argc, char** argv) {
  umask(077);  // Keys and hashes of passwords stand in the data folder.
  Flags flags;
  CLI::App app{"Understudy's name node: names, and who is acting primary"};
  app.option_defaults()->always_capture_default();
  app.set_version_flag("--version", std::string(kProgram) + " " + kVersion);
  add_config_option(app);
  add_manual_option(app, kProgram);
  app.add_option("--data", flags.data, "Data folder")->required()->transform(typed_path);
  app.add_option("--listen", flags.listen, "Address to listen on; port 0 lets the kernel choose");
  app.add_option("--join", flags.join, "HOST:PORT[,HOST:PORT...] of name nodes that are there: this one joins them, or looks for them there");
  app.add_option("--join-token", flags.join_token, "A file with what lets it join: a copy of name-node-token in a name node's data folder")
      ->transform(typed_path);
  app.add_option("--advertise", flags.advertise, "HOST[:PORT] at which the others reach this name node, where that is not --listen");
  app.add_flag("--alone", flags.alone, "All other name nodes are lost for good: go on without them; what only they had is lost with them");
  app.add_option("--id", flags.id, "")->transform(as_count())->group("");  // Of before: there was one name node only.
  app.add_option("--peers", flags.peers, "")->group("");
  app.add_option("--heartbeat-interval", flags.heartbeat_interval, "Time between heartbeats");
  app.add_option("--heartbeat-misses", flags.heartbeat_misses, "Missed heartbeats that make a server failed")->transform(as_count());
  app.add_option("--edit-idle-limit", flags.edit_idle_limit, "An open sentence is dropped when its writer was idle for longer");
  app.add_option("--stopped-alarm", flags.stopped_alarm, "How long a storage server may be stopped, or files stay on one machine, before an event tells of it; 0s: never");
  app.add_option("--compare-interval", flags.compare_interval, "Between two comparisons of the halves of a pair by digest; 0s: never");
  app.add_option("--scrub-rate", flags.scrub_rate, "Bytes a second at which its own disk is verified; 0: never")
      ->transform(as_size());
  app.add_option("--scrub-interval", flags.scrub_interval, "Between two verifications of its own disk");
  app.add_option("--rebuild-from-servers", flags.rebuild_from,
                 "SERVER[,SERVER...]: every name node's disk is lost; rebuild the catalogue from these storage servers");
  app.add_option("--rebuild-without", flags.rebuild_without, "SERVER[,SERVER...] that cannot come now, and may later");
  app.add_option("--set-password", flags.set_password,
                 "USER: sets this user's password and ends, for when nobody can log in; the name node may run or not")
      ->check([](const std::string& user) { return std::string(user.empty() ? "names no user" : ""); });
  app.add_option("--retain-versions", flags.retain_versions, "Older versions kept of each file; 0: all")->transform(as_count());
  app.add_option("--retain-age", flags.retain_age, "Older versions go after so long, however few; all: none does");
  app.add_option("--retain-deleted", flags.retain_deleted, "How long a deleted file can come back; all: for ever");
  app.add_option("--resync-rate", flags.resync_rate, "MiB a second to a half that is not in sync; 0: no limit")->transform(as_count());
  app.add_option("--move-rate", flags.move_rate, "MiB a second from pair to pair, where partitions move; 0: no limit")->transform(as_count());
  app.add_option("--balance", flags.balance, "auto: a pair that joins gets its share of the files by itself; manual: when somebody says BALANCE")
      ->transform(CLI::IsMember({"auto", "manual"}, CLI::ignore_case));
  app.add_option("--compress", flags.compress, "on: contents and long listings are compressed on the network")
      ->transform(CLI::IsMember({"on", "off", "auto"}, CLI::ignore_case));
  app.add_option("--session-life", flags.session_life, "How long a log-in holds without being used: 1m to a year");
  app.add_option("--capability-life", flags.capability_life, "How long a look-up lets a client work with a file: 5s to 5m");
  app.add_option("--key-life", flags.key_life, "How old keys get: 10m to a year; that of sessions at least --session-life");
  app.add_option("--durability", flags.durability, "What an acknowledged write means where no folder says otherwise: async or sync")
      ->transform(CLI::IsMember({"async", "sync"}, CLI::ignore_case));
  app.add_option("--replication-path", flags.replication_path, "relay: through the name node; direct: from half to half")
      ->transform(CLI::IsMember({"relay", "direct"}, CLI::ignore_case));
  app.add_option("--hints", flags.hints, "on: keep the contents of what a half that is away misses")
      ->transform(CLI::IsMember({"on", "off"}, CLI::ignore_case));
  app.add_option("--hint-interval", flags.hint_interval, "How often hints are taken in and looked through");
  app.add_option("--hint-ttl", flags.hint_ttl, "Older hints go, unless they stand for an acknowledgement");
  app.add_option("--hint-bytes", flags.hint_bytes, "How many bytes the hints may take")
      ->transform(as_size());
  app.add_option("--reserve", flags.reserve_bytes,
                 "Bytes of the disk kept for deletions when others fill it; 0: none; otherwise a 32nd of the disk, at most 64M")
      ->transform(as_size())->check(CLI::Range(uint64_t{0}, uint64_t{1} << 40));
  app.add_option("--certificate-lifetime", flags.certificate_lifetime, "How long a server's certificate lasts; it renews itself at two thirds");
  app.add_flag("--insecure{yes}", flags.insecure, "Plaintext, on this machine only; --insecure=force: anywhere");
  app.add_option("--metrics", flags.metrics, "HOST:PORT where /metrics (for Prometheus), /health and /ready are answered over HTTP");
  app.add_flag("--metrics-public", flags.metrics_public, "That address may be one that other machines reach; nobody logs in there");
  app.add_option("--notify", flags.notify, "COMMAND of the shell that is run for each event that matters, with the event as JSON to read");
  app.add_option("--stop-timeout", flags.stop_timeout, "How long a stop waits for what is under way");
  app.add_option("--log-format", flags.log_format, "text or json")
      ->transform(CLI::IsMember({"text", "json"}, CLI::ignore_case));
  app.add_option("--log-level", flags.log_level, "debug, info, warning or error")
      ->transform(CLI::IsMember({"debug", "info", "warning", "error"}, CLI::ignore_case));
  app.add_option("--log-size", flags.log_bytes_max, "Bytes after which the log begins anew")
      ->transform(as_size())->check(CLI::Range(uint64_t{64} << 10, uint64_t{1} << 40));
  app.add_option("--log-files", flags.log_files_max, "Older logs that are kept")->transform(as_count())->check(CLI::Range(0, 1000));
  app.add_option("--audit", flags.audit, "DIR/audit, a line for each request: text, json or off")
      ->transform(CLI::IsMember({"text", "json", "off"}, CLI::ignore_case))->capture_default_str();
  app.add_option("--audit-size", flags.audit_bytes_max, "Bytes after which the audit trail begins anew")
      ->transform(as_size())->check(CLI::Range(uint64_t{64} << 10, uint64_t{1} << 40));
  app.add_option("--audit-files", flags.audit_files_max, "Older audit trails that are kept")->transform(as_count())->check(CLI::Range(0, 1000));
  try {
    parse_arguments(app, argc, argv);
  } catch (const CLI::ParseError& error) {
    // CLI11 reports --help and --version this way too.
    if (error.get_exit_code() == 0) return app.exit(error);
    std::fprintf(stderr, "error: INVALID: %s; see %s --help\n", error.what(), kProgram);
    return 2;
  }
  NameNodeOptions options;
  if (Status checked = check(flags, options); !checked) {
    std::fprintf(stderr, "error: %s\n", checked.error().to_string().c_str());
    return 2;
  }
  log_off();
  if (!flags.set_password.empty()) {
    Result<std::string> said;
    {
      UvRuntime runtime;
      runtime.run(set_password(&runtime, flags, &said));
    }
    std::fprintf(said ? stdout : stderr, "%s%s\n", said ? "" : "error: ", (said ? *said : said.error().to_string()).c_str());
    return said ? 0 : 1;
  }
  Status ended;
  {
    UvRuntime runtime;
    runtime.run(serve(&runtime, options, flags, &ended));
  }
  if (!ended) return fail_server(ended.error());
  remove_note(flags.data, "pid");
  remove_note(flags.data, "address");
  remove_note(flags.data, "metrics");
  log_info("stopped");
  log_flush();
  return 0;
}

}  // namespace
}  // namespace understudy

int main(int argc, char** argv) {
  understudy::prepare_process();
  // What strangers send is refused, and audited; it fills no file of its own.
  google::protobuf::SetLogHandler(nullptr);
  return understudy::run(argc, argv);
}
