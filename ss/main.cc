// understudy-ss: a storage server as a process.
#include <CLI/CLI.hpp>
#include <google/protobuf/stubs/logging.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "common/base/amounts.h"
#include "common/base/host_port.h"
#include "common/base/log.h"
#include "common/base/settings_text.h"
#include "common/base/sha256_lanes.h"
#include "common/base/version.h"
#include "common/cli/allocator.h"
#include "common/cli/amount_options.h"
#include "common/cli/arguments.h"
#include "common/cli/config_file.h"
#include "common/cli/manual_page.h"
#include "common/http/status_pages.h"
#include "common/tls/certificate_metrics.h"
#include "common/tls/tls_net.h"
#include "common/uv/copied_folder.h"
#include "common/uv/server_process.h"
#include "common/uv/typed_path.h"
#include "common/uv/uv_runtime.h"
#include "common/wire/audit.h"
#include "common/wire/request_metrics.h"
#include "ss/links/enrollment.h"
#include "ss/store/check.h"
#include "ss/storage_server.h"

namespace understudy {
namespace {

constexpr int kExitUsage = 2;

constexpr char kProgram[] = "understudy-ss";

struct Arguments {
  std::string join_token;
  StorageServerOptions server;
  std::string scrub_rate = "8M", scrub_interval = "24h", disk_timeout = "20s";
  bool check = false;
  bool rebuild_index = false;
  ServerFlags flags;
};

// A second signal ends the process at once.
Task<void> stop_on_signal(UvRuntime* runtime, StorageServer* server, Duration within) {
  int signal = co_await runtime->signal({SIGTERM, SIGINT});
  log_info("stopping: signal " + std::to_string(signal));
  server->stop();
  co_await end_at_last(runtime->env(), within);
}

// The log is opened once the folder is ours: a refused start leaves one line on
// standard error and no trace in the folder.
Task<void> run_server(UvRuntime* runtime, const Arguments* arguments, Status* ended) {
  const bool secured = arguments->flags.insecure.empty();
  const ServerFlags& flags = arguments->flags;
  StatusPages pages(runtime->env());
  if (!flags.metrics.empty()) *ended = pages.listen(flags.metrics, flags.metrics_public);
  if (!*ended) co_return;
  TlsCredentials credentials;
  TlsNet tls(runtime->env(), &credentials);
  Env env = tls.env();
  StorageServerOptions options = arguments->server;
  Enrollment enrollment(runtime->env(), {options.name, options.folder, options.name_nodes, arguments->join_token}, &tls);
  if (secured) options.enrollment = &enrollment;
  options.first_registered = [&flags](const Address& at) { (void)write_note(flags.data, "registered", at); };
  std::unique_ptr<LineSink> audit_file;
  std::optional<Audit> audit;
  StorageServer server(secured ? env : runtime->env(), options);
  *ended = sync_copied_folder(options.folder, "store");
  if (*ended) *ended = co_await server.open();
  if (*ended) remove_note(options.folder, "pid");  // After a reboot it may be this process's by chance.
  if (*ended) *ended = check_free(runtime->env(), options.listen);
  if (*ended) *ended = open_server_log(arguments->flags);
  if (!*ended) co_return;
  auto opened = open_audit_file(arguments->flags, &env.workers);
  if (!opened) *ended = std::unexpected(opened.error());
  if (!*ended) co_return;
  audit_file = *std::move(opened);
  if (audit_file) audit.emplace(runtime->env(), audit_file.get(), flags.audit == "json");
  RequestMetrics requests(audit ? &*audit : nullptr);
  server.set_observer(&requests);
  if (!secured) log_warning(kInsecureWarning);
  runtime->at_signal(SIGHUP, [lines = audit_file.get()] {
    log_open_anew();
    if (lines) lines->open_anew();
  });
  TaskGroup watching(runtime->env().executor);
  watching.spawn(stop_on_signal(runtime, &server, options.stop_limit));
  if (!flags.metrics.empty()) {
    pages.set_sources({[&](MetricsPage* page) {
                         write_process_metrics(kProgram, page);
                         requests.write(page);
                         if (audit) audit->write_metrics(page);
                         server.write_metrics(page);
                         write_certificate_metrics(credentials, page);
                       },
                       [&server] { return server.ready(); }});
    watching.spawn(pages.run());
    (void)write_note(options.folder, "metrics", pages.address());
  }
  co_await server.run();
  *ended = server.result();
}

// The two acts on a folder whose server does not run.
Task<void> check_folder(UvRuntime* runtime, std::string folder, Status* ended) {
  auto checked = co_await check_store(runtime->env(), folder, [](std::string line) { std::printf("%s\n", line.c_str()); });
  if (!checked) {
    *ended = std::unexpected(checked.error());
    co_return;
  }
  std::printf("%s: %lu segments, %lu records, %lu of them versions and %lu chunks, %lu bytes; %s: ", folder.c_str(),
              checked->segments, checked->records, checked->versions, checked->chunks, checked->bytes,
              checked->index_checked ? "the index was compared with the log" : "no index was compared");
  if (checked->damages == 0) {
    std::printf("all is well\n");
  } else {
    std::printf("%lu damaged\n", checked->damages);
    *ended = fail(Code::kCorrupt, folder + ": is damaged; started, the server repairs what its partner has");
  }
}

Task<void> rebuild_index(UvRuntime* runtime, std::string folder, Status* ended) {
  // Without a store there is nothing to make an index of, and no folder is made.
  if (!runtime->env().disk.info(folder + "/store")) {
    *ended = fail(Code::kInvalid, folder + ": has no file 'store': not a storage server's folder");
    co_return;
  }
  FileStoreOptions options;
  options.folder = folder;
  options.rebuild_index = true;
  // What the server that belongs here keeps, and no more.
  auto reserve = runtime->env().disk.info(folder + "/reserve");
  options.reserve_bytes = reserve ? reserve->size_bytes : 0;
  (void)act_as_owner(folder, "store");
  auto store = co_await FileStore::open(runtime->env(), options);
  // Its owner may get there by another path, as in a container.
  if (!store && store.error().code == Code::kDenied && geteuid() != getuid() && seteuid(getuid()) == 0) {
    std::fprintf(stderr, "warning: the new files will be root's; give them to the folder's owner with chown -R\n");
    store = co_await FileStore::open(runtime->env(), options);
  }
  if (!store) {
    *ended = std::unexpected(store.error());
    co_return;
  }
  std::printf("%s: the index is made anew from the log: %lu files, %lu bytes, log up to %lu\n", folder.c_str(),
              (*store)->file_count(), (*store)->byte_count(), number((*store)->durable_lsn()));
  const bool damaged = (*store)->damaged_at_start();
  *ended = co_await (*store)->close();
  if (*ended && damaged) *ended = fail(Code::kCorrupt, folder + ": the log is damaged; --check says where");
}

// Of the options that were read as texts.
Status take_values(Arguments* arguments) {
  auto& server = arguments->server;
  const auto rate = parse_size(arguments->scrub_rate);
  if (!rate) return fail(Code::kInvalid, "--scrub-rate: " + rate.error().message);
  ASSIGN_OR_RETURN(const Duration interval, parse_time("--scrub-interval", arguments->scrub_interval));
  if (interval < std::chrono::seconds(1)) return fail(Code::kInvalid, "--scrub-interval is at least 1s");
  server.scrub = {std::min(*rate, uint64_t{1} << 40), interval};
  ASSIGN_OR_RETURN(server.stop_limit, parse_stop_timeout(arguments->flags));
  ASSIGN_OR_RETURN(server.disk_limit, parse_time("--disk-timeout", arguments->disk_timeout));
  ASSIGN_OR_RETURN(server.advertise, parse_advertise(server.advertise));
  return {};
}

int run_main(int argc, char** argv) {
  umask(077);  // What users store is nobody else's on this machine.
  Arguments arguments;
  auto& server = arguments.server;
  auto& flags = arguments.flags;
  server.hash_lanes = hash_lanes_here();
  std::string name_nodes, compress = "auto";
  CLI::App app("A storage server of an Understudy store: holds file bytes and serves clients directly.",
               kProgram);
  app.set_version_flag("--version", std::string(kProgram) + " " + kVersion);
  add_config_option(app);
  add_manual_option(app, kProgram);
  app.add_option("--name", server.name, "This server: ss1, or ss1_backup for its backup");
  app.add_option("--data", server.folder, "The data folder; made if missing")->required()->transform(typed_path);
  app.add_option("--nm", name_nodes, "Name nodes: HOST:PORT[,HOST:PORT...]");
  app.add_option("--listen", server.listen, "Where clients connect; port 0: the kernel chooses")
      ->capture_default_str();
  app.add_option("--advertise", server.advertise, "HOST[:PORT] under which clients reach this server");
  app.add_option("--backup-of", server.backup_of, "The server that this one is the backup of");
  app.add_option("--compaction-rate", server.compaction_mib_per_second,
                 "MiB a second that compaction reads, more when much waits or the disk runs full; 0: no limit")
      ->transform(as_count())
      ->capture_default_str();
  app.add_option("--compress", compress,
                 "on, off, or auto: contents are compressed on the network, and on the disk unless an older release made the folder")
      ->transform(CLI::IsMember({"auto", "on", "off"}, CLI::ignore_case))
      ->capture_default_str();
  app.add_option("--reserve", flags.reserve_bytes,
                 "Bytes of the disk kept for deletions when others fill it; 0: none; otherwise a 32nd of the disk, at most 64M")
      ->transform(as_size())->check(CLI::Range(uint64_t{0}, uint64_t{1} << 40));
  app.add_option("--join-token", arguments.join_token,
                 "FILE with a join token (the name node's data folder has one); needed once, until there is a certificate")
      ->transform(typed_path);
  app.add_flag("--insecure{yes}", flags.insecure, "Plaintext, on this machine only; --insecure=force: anywhere");
  app.add_option("--scrub-rate", arguments.scrub_rate, "Bytes per second that are read and verified in the background; 0: none")
      ->capture_default_str();
  app.add_option("--scrub-interval", arguments.scrub_interval, "From the end of one such pass to the next")->capture_default_str();
  app.add_option("--disk-timeout", arguments.disk_timeout, "After so long without a finished write it leaves the work to its partner; 0: never")
      ->capture_default_str();
  auto* check = app.add_flag("--check", arguments.check, "Verify the folder of a server that does not run, and end");
  app.add_flag("--rebuild-index", arguments.rebuild_index, "Make its index anew from its log, and end")->excludes(check);
  app.add_option("--metrics", flags.metrics, "HOST:PORT where /metrics (for Prometheus), /health and /ready are answered over HTTP");
  app.add_flag("--metrics-public", flags.metrics_public, "That address may be one that other machines reach; nobody logs in there");
  app.add_option("--stop-timeout", flags.stop_timeout, "How long a stop waits for what is under way")->capture_default_str();
  app.add_option("--log-level", flags.log_level, "debug, info, warning or error")
      ->transform(CLI::IsMember({"debug", "info", "warning", "error"}, CLI::ignore_case))
      ->capture_default_str();
  app.add_option("--log-format", flags.log_format, "text or json")
      ->transform(CLI::IsMember({"text", "json"}, CLI::ignore_case))
      ->capture_default_str();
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
    std::fprintf(stderr, "error: INVALID: %s; see understudy-ss --help\n", error.what());
    return kExitUsage;
  }
  if (arguments.check || arguments.rebuild_index) {
    log_off();
    Status ended;
    UvRuntime runtime;
    runtime.run(arguments.check ? check_folder(&runtime, server.folder, &ended) : rebuild_index(&runtime, server.folder, &ended));
    std::fflush(stdout);
    if (ended) return 0;
    std::fprintf(stderr, "error: %s\n", ended.error().to_string().c_str());
    return 1;
  }
  if (server.name.empty()) {
    std::fprintf(stderr, "error: INVALID: --name is required; see understudy-ss --help\n");
    return kExitUsage;
  }
  if (const Status taken = take_values(&arguments); !taken) {
    std::fprintf(stderr, "error: %s\n", taken.error().to_string().c_str());
    return kExitUsage;
  }
  server.name_nodes = split_list(name_nodes);
  if (server.name_nodes.empty()) {
    std::fprintf(stderr, "error: INVALID: --nm names no name node; give HOST:PORT\n");
    return kExitUsage;
  }
  if (compress != "auto") server.compress = compress == "on";
  flags.data = server.folder;
  server.reserve_bytes = flags.reserve_bytes;
  if (auto checked = check_insecure(flags, {server.listen, server.advertise}); !checked) {
    std::fprintf(stderr, "error: %s\n", checked.error().to_string().c_str());
    return kExitUsage;
  }
  const DescriptorShares descriptors = share_descriptors();
  server.clients_max = descriptors.clients;
  server.spare_descriptors = descriptors.spare;
  log_off();
  Status ended;
  {
    UvRuntime runtime;
    runtime.run(run_server(&runtime, &arguments, &ended));
  }
  if (!ended) return fail_server(ended.error());
  remove_note(flags.data, "metrics");
  remove_note(flags.data, "registered");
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
  return understudy::run_main(argc, argv);
}
