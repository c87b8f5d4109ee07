// understudy: the shell, its commands one-shot, scripts on standard input; and up,
// down and inspect.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "client/files/file_sink.h"
#include "client/local/credentials.h"
#include "client/local/inspect.h"
#include "client/local/known_name_nodes.h"
#include "client/local/last_server.h"
#include "client/local/local_cluster.h"
#include "client/local/machine_setup.h"
#include "client/local/one_server.h"
#include "client/local/trusted.h"
#include "client/local/until_up.h"
#include "client/shell/manual.h"
#include "client/shell/options.h"
#include "client/shell/shell.h"
#include "client/terminal/console.h"
#include "client/terminal/line_editor.h"
#include "client/terminal/terminal_modes.h"
#include "common/base/settings_text.h"
#include "common/base/sha256_lanes.h"
#include "common/base/amounts.h"
#include "common/base/letters.h"
#include "common/base/log.h"
#include "common/base/version.h"
#include "common/uv/ending_signal.h"
#include "common/uv/typed_path.h"
#include "common/uv/uv_runtime.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

// Ends the process as an interruption should: nothing half-written stays.
Task<void> end_on_signal(Future<int> signal, TaskGroup* commands, Session* session, bool* ending) {
  int number = co_await signal;
  remove_unfinished_files();
  *ending = true;
  commands->cancel();  // Else the end of a pipe, whose writer got the signal too, would complete an upload.
  co_await session->remove_unwritten_names();
  exit_after_signal(number);
}

std::string history_file() {
  const char* state = std::getenv("XDG_STATE_HOME");
  const char* home = std::getenv("HOME");
  if ((!state || !*state) && !home) return {};
  std::string folder = state && *state ? state : std::string(home) + "/.local/state";
  folder += "/understudy";
  for (size_t slash = folder.find('/', 1);; slash = folder.find('/', slash + 1)) {
    mkdir(folder.substr(0, slash).c_str(), 0700);
    if (slash == folder.npos) break;
  }
  return folder + "/history";
}

// By what is kept, else by a password that is given or asked for. With neither the name
// node refuses, and says what to do.
Task<Result<SessionOptions>> log_in(Env& env, ClientOptions options, Credentials* credentials, Console* console) {
  SessionOptions session;
  session.name_nodes = options.name_nodes;
  session.keeper = credentials;
  session.hash_lanes = hash_lanes_here();
  const char* given = std::getenv("UNDERSTUDY_PASSWORD");
  auto kept = credentials->find(options.user);
  if (!kept && !options.user.empty() && given && *given) kept = Login{.user = options.user, .token = {}, .password = {}};
  CO_ASSIGN_OR_RETURN(Login login, std::move(kept));
  session.user = login.user;
  session.token = login.token;
  session.password = given && *given ? given : login.password;
  bool nobody = session.token.empty() && session.password.empty();
  // LOGIN asks for itself.
  const CommandSpec* command = options.command.empty() ? nullptr : find_command(options.command.front());
  if (command != nullptr && (command->id == CommandId::kLogin || command->id == CommandId::kHelp)) co_return session;
  if (!nobody || options.user.empty() || !console->on_terminal(Console::Stream::kInput)) co_return session;
  auto reading = console->read_secret(env, "Password of " + login.user + ": ", "UNDERSTUDY_PASSWORD");
  CO_ASSIGN_OR_RETURN(session.password, co_await reading);
  co_return session;
}

// The one on the command line, or else those on standard input.
Task<void> run_commands(Shell* shell, const ClientOptions* options, int* status) {
  // Arguments are taken as they are; only -- and options are looked for.
  std::vector<Word> words;
  for (const std::string& argument : options->command) words.push_back({argument, false});
  auto running = words.empty() ? shell->run_script(options->keep_going) : shell->run_one(std::move(words));
  *status = co_await running;
}

Task<void> run_at_prompt(UvRuntime* runtime, Shell* shell, int* status) {
  const TerminalModes modes;  // A signal may end this while the editor has changed them.
  LineEditor editor(shell->env, history_file(), may_hold_password);
  auto running = shell->run_interactive(&editor, [runtime] { return runtime->signal({SIGINT}); });
  *status = co_await running;
}

Task<void> run_client(UvRuntime* runtime, ClientNet* net, ClientOptions options, Output* out, int* status) {
  Env& env = net->env();
  Credentials credentials(options.data, join_addresses(options.name_nodes));
  auto entering = log_in(env, options, &credentials, &out->console());
  auto entered = co_await entering;
  if (!entered) {
    out->error(entered.error());
    *status = exit_status(entered.error());
    co_return;
  }
  SessionOptions session_options = *std::move(entered);
  session_options.timeout = options.timeout;
  session_options.on_authorities = [net](std::vector<Bytes> fingerprints) { net->follow(std::move(fingerprints)); };
  session_options.believes_anew = [net] { return net->read_again(); };
  if (!options.data.empty() && options.data != kDataFolder) session_options.why_no_name_node = std::bind_front(why_unreached, options.data);
  KnownNameNodes known(options.name_nodes);
  session_options.name_nodes = known.all();
  session_options.on_name_nodes = [&known](std::vector<Address> all) { known.heard(std::move(all)); };
  session_options.on_name_node_heard = [&known](const Address& at) { known.answers(at); };
  LastServer last_server(options.name_nodes);
  if (net->knows_whom_to_believe()) session_options.likely_server = last_server.address();
  session_options.read_from = options.read_from;
  session_options.sync = options.sync;
  Session session(env, session_options);
  Shell shell(env, &session, out);
  shell.typed_path = typed_path;
  if (const char* folder = std::getenv("TMPDIR"); folder && *folder) shell.spool_folder = folder;
  const bool interactive = options.command.empty() && isatty(0);
  bool ending = false;
  TaskGroup commands(env.executor);
  TaskGroup signals(env.executor);
  signals.spawn(end_on_signal(ending_signal(runtime, interactive), &commands, &session, &ending));
  commands.spawn(interactive ? run_at_prompt(runtime, &shell, status) : run_commands(&shell, &options, status));
  co_await commands.join();
  if (ending) co_await signals.join();
  signals.cancel();
  last_server.went_to(session.first_server());
  if (auto met = net->remember_whom_it_met(); !met) {
    out->error(met.error());
  } else if (!met->empty()) {
    out->note(*met);
  }
  if (!out->flush()) *status = *status == kExitDone ? 1 : *status;
}

Task<void> wait_as_user(Env& env, ClientOptions client, Awaited awaited, Status* status) {
  Credentials credentials(client.data, "");
  auto entering = log_in(env, client, &credentials, &process_console());
  auto options = co_await entering;
  if (!options) {
    *status = std::unexpected(std::move(options).error());
    co_return;
  }
  options->timeout = client.timeout;
  Session session(env, *options);
  auto waiting = wait_until_up(env, &session, std::move(awaited), client.timeout);
  *status = co_await waiting;
}

int fail_with(Output& out, const Error& error, bool usage = false) {
  out.error(error);
  return usage ? kExitUsage : exit_status(error);
}

Status wait_for_cluster(const ClientOptions& options, const UpOptions& up, const std::vector<Address>& name_nodes, Awaited awaited) {
  UvRuntime runtime;
  ClientNet net(runtime.env());
  ClientOptions at_home = options;
  at_home.name_nodes = name_nodes;
  at_home.ca.clear();
  if (!up.insecure.empty()) at_home.insecure = up.insecure == "--insecure" ? "yes" : "force";
  RETURN_IF_ERROR(net.set(at_home, up.data));
  Status status;
  at_home.data = up.data;
  runtime.run(wait_as_user(net.env(), at_home, std::move(awaited), &status));
  return status;
}

int run_up(const ClientOptions& options, Output& out) {
  std::vector<std::string> arguments(options.command.begin() + 1, options.command.end());
  auto up = parse_up(arguments, options.data.empty() ? default_data_folder() : options.data);
  if (!up) return fail_with(out, up.error(), /*usage=*/true);
  if (up->insecure.empty() && !options.insecure.empty()) up->insecure = options.insecure == "force" ? "--insecure=force" : "--insecure";
  auto cluster = start_cluster(*up, [&](const std::vector<Address>& name_nodes, const std::vector<std::string>& started) {
    (void)wait_for_cluster(options, *up, name_nodes, {up->data, started, std::nullopt});  // What is still wrong in the end is told then.
  });
  if (!cluster) return fail_with(out, cluster.error(), is_wrong_option(cluster.error()));
  for (const auto& [name, value] : up->name_node_options) {
    const std::string words = name == "--retain-age" || name == "--retain-deleted" ? surprising_time(name, value) : "";
    if (!words.empty()) out.urgent_note("note: " + words);
  }
  for (const std::string& line : cluster->left_out)
    out.urgent_note("note: name-node-options: " + printable(line) + " does not count; write name=value, or begin a note with #");
  if (!cluster->not_taken.empty()) {
    const bool one = cluster->ran.size() == 1;
    out.note(fmt::format("note: {} {} already; {} counts only when given at {} start: understudy down, then up", fmt::join(cluster->ran, ", "),
                         one ? "runs" : "run", cluster->not_taken, one ? "its" : "their"));
  }
  const Status status = wait_for_cluster(options, *up, cluster->name_nodes, {up->data, cluster->started, up->pairs});
  if (!status) return fail_with(out, status.error());
  std::string started;
  for (const std::string& name : cluster->started) started += (started.empty() ? "" : ", ") + name;
  Json object;
  object.text("data", up->data).texts("name_nodes", cluster->name_nodes).texts("started", cluster->started);
  out.done(started.empty() ? "all servers were running already"
                           : "started " + started + " in " + up->data + "; the name node is at " +
                                 cluster->name_nodes.front(),
           object);
  return kExitDone;
}

int run_down(const ClientOptions& options, Output& out) {
  std::string data = options.data.empty() ? default_data_folder() : options.data;
  Duration patience = 35s;  // A server takes 30 s at the most, unless it was told otherwise.
  const auto& words = options.command;
  for (size_t i = 1; i < words.size(); i += 2) {
    const bool last = i + 1 == words.size();
    if (last || (words[i] != "--data" && words[i] != "--stop-timeout")) {
      return fail_with(out, {Code::kInvalid, use_of("down")}, true);
    }
    if (words[i] == "--data") {
      if (words[i + 1].empty()) return fail_with(out, {Code::kInvalid, kEmptyData}, true);
      data = typed_path(words[i + 1]);
      continue;
    }
    auto time = parse_time(words[i + 1]);
    if (!time) return fail_with(out, time.error(), true);
    patience = *time;
  }
  auto stopped = stop_cluster(data, patience);
  if (!stopped) return fail_with(out, stopped.error());
  std::string names;
  for (const std::string& name : *stopped) names += (names.empty() ? "" : ", ") + name;
  out.done(names.empty() ? "no server was running" : "stopped " + names,
           Json().text("data", data).texts("stopped", *stopped));
  return kExitDone;
}

Task<void> run_inspect(Env& env, std::string path, Output* out, Status* status) {
  auto inspecting = inspect_file(env, std::move(path), out);
  *status = co_await inspecting;
}

// --nm, --data, UNDERSTUDY_NM, the default folder, the cluster that this machine is part of: in this order.
// The folder of the local cluster that they are of, if they are.
Result<std::string> find_name_nodes(ClientOptions& options) {
  if (!options.name_nodes.empty()) return options.data;
  const char* variable = std::getenv("UNDERSTUDY_NM");
  if (options.data.empty() && variable && *variable) {
    options.name_nodes = split_list(variable);
    if (!options.name_nodes.empty()) return "";
  }
  const bool named = !options.data.empty();
  if (!named) options.data = default_data_folder();
  auto here = read_name_nodes(options.data);
  if (!here && !named) {
    if (auto machine = cluster_of_machine()) {
      options.data = machine->data;
      options.name_nodes = machine->name_nodes;
      if (options.ca.empty() && !std::getenv("UNDERSTUDY_CA")) options.ca = machine->ca;
      return options.data;
    }
  }
  ASSIGN_OR_RETURN(options.name_nodes, std::move(here));
  return options.data;
}

int run(const std::vector<std::string>& arguments) {
  auto parsed = parse_options(arguments);
  if (!parsed) {
    Output out(std::ranges::find(arguments, "--json") != arguments.end(), false);
    return fail_with(out, parsed.error().error, parsed.error().usage);
  }
  ClientOptions options = *std::move(parsed);
  options.data = typed_path(options.data);
  options.ca = typed_path(options.ca);
  Output out(options.json, options.quiet);
  log_off();
  if (options.help || options.version) {
    std::string text = options.version ? fmt::format("understudy {}\n", kVersion) : options_help();
    text.pop_back();
    out.line(text);
    return kExitDone;
  }
  const std::string first = options.command.empty() ? "" : small_letters(options.command.front());
  if (first == "up") return run_up(options, out);
  if (first == "down") return run_down(options, out);
  if (first == "setup" || first == "join") {
    auto done = set_up_machine(options.command);
    if (!done) return fail_with(out, done.error().error, done.error().usage);
    out.done(done->text, Json().texts("started", done->started).text("name_node", done->name_node).text("join", done->join));
    if (!done->join.empty() && !options.json) out.line(done->join);  // For scripts, too.
    return kExitDone;
  }
  if (first == "manual" || first == "completion") {
    auto text = first == "manual" ? Result<std::string>(manual_page()) : completion_script(options.command.size() == 2 ? options.command[1] : "");
    if (!text) return fail_with(out, text.error(), true);
    text->pop_back();
    out.line(*text);
    return out.flush() ? kExitDone : 1;
  }
  if (first == "inspect") {
    if (options.command.size() != 2) return fail_with(out, {Code::kInvalid, use_of("inspect")}, true);
    UvRuntime runtime;
    Status status;
    runtime.run(run_inspect(runtime.env(), options.command[1], &out, &status));
    return status ? kExitDone : fail_with(out, status.error());
  }
  // What is wrong in itself needs no cluster to be refused.
  if (!options.command.empty()) {
    std::vector<Word> words;
    for (const std::string& argument : options.command) words.push_back({argument, false});
    if (auto command = parse_command(words); !command) {
      out.set(options.json || std::ranges::count(arguments, "--json") > 0, options.quiet);
      return fail_with(out, command.error().error, command.error().usage);
    }
  }
  auto local = find_name_nodes(options);
  if (!local) return fail_with(out, local.error());
  int status = kExitDone;
  UvRuntime runtime;
  ClientNet net(runtime.env());
  if (auto set = net.set(options, *local); !set) return fail_with(out, set.error());
  if (!options.insecure.empty()) out.note("warning: --insecure: what goes over this connection can be read and changed by others");
  runtime.run(run_client(&runtime, &net, std::move(options), &out, &status));
  out.flush();
  // Without waiting for a worker that may still read standard input.
  _exit(status);
}

}  // namespace
}  // namespace understudy::client

int main(int argc, char** argv) {
  understudy::prepare_process();
  const int status = understudy::client::run({argv + 1, argv + argc});
  return status == 0 && !understudy::client::process_console().output_state() ? 1 : status;
}
