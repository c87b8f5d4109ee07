// The audit trail of a Peer: who, what, what came of it; never a secret.
#include "common/wire/audit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <functional>
#include <random>
#include <sstream>

#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/uv/torn_line.h"
#include "common/uv/uv_runtime.h"
#include "common/wire/call.h"
#include "common/wire/durability.pb.h"
#include "common/wire/identity.pb.h"
#include "common/wire/name_nodes.pb.h"
#include "common/wire/read_files.h"
#include "common/wire/request_metrics.h"
#include "common/wire/request_types.h"
#include "common/wire/trees.pb.h"
#include "common/wire/trust.pb.h"
#include "common/wire/understudy.pb.h"
#include "tests/co_assert.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

class Lines final : public LineSink {
 public:
  void line(std::string_view text) override { waiting_ += std::string(text) + "\n"; }
  void flush() override {
    failures_ += is_full;
    text += is_full ? "" : waiting_;
    waiting_.clear();
  }
  uint64_t failures() const override { return failures_; }
  std::string text;
  bool is_full = false;

 private:
  std::string waiting_;
  uint64_t failures_ = 0;
};

// Takes every PUT, refuses everything else behind a LOGIN.
class Server final : public PeerHandler {
 public:
  Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes message, Bytes body) override {
    if (type == wire::LOGIN && message.contains("guessed")) {
      wire::LoginReply later;
      later.set_retry_after_ms(5000);
      later.set_why("too many");
      co_return make_reply(later);
    }
    if (type == wire::LOGIN) peer->set_caller("ann lee");
    if (type == wire::HELLO || type == wire::LOGIN || type == wire::HEARTBEAT || type == wire::REPLICATE) co_return Reply{};
    if (type == wire::PUT_FILES) {
      wire::PutFilesReply reply;
      reply.add_files()->mutable_version()->mutable_version()->set_epoch(12);
      reply.add_files()->set_code(static_cast<uint32_t>(Code::kLocked));
      reply.mutable_files(1)->set_text("sentence 0 is being written");
      co_return make_reply(reply);
    }
    if (type == wire::READ_FILES) {
      wire::ReadReply read;
      read.set_file_id(80);
      wire::ReadFilesReply reply;
      reply.add_files()->set_code(static_cast<uint32_t>(Code::kNotFound));
      reply.add_files()->set_read(read.SerializeAsString());
      co_return make_reply(reply);
    }
    if (type == wire::LOCATE && message.empty()) {
      wire::LocateReply reply;
      reply.mutable_location()->set_file_id(77);
      co_return make_reply(reply);
    }
    if (type != wire::PUT) co_return fail(Code::kDenied, "no right to write /a b: ask \"ann\"\nfor it");
    wire::VersionReply reply;
    reply.mutable_version()->set_epoch(12);
    reply.mutable_version()->set_counter(3);
    co_return make_reply(reply);
  }
};

// Once the two ends have greeted each other.
using Dialogue = std::function<Task<void>(Peer* client)>;

Task<void> talk(Env* env, PeerHandler* server, RequestObserver* observer, Dialogue dialogue) {
  auto listener = env->net.listen("127.0.0.1:0");
  CO_ASSERT_OK(listener);
  auto accepting = (*listener)->accept();
  auto near = co_await env->net.connect((*listener)->local(), 5s);
  auto far = co_await accepting;
  CO_ASSERT_OK(near);
  CO_ASSERT_OK(far);
  Peer at_server(*env, *std::move(far), server, {.observer = observer});
  Peer at_client(*env, *std::move(near), nullptr);
  TaskGroup reading(env->executor);
  reading.spawn(at_server.run());
  reading.spawn(at_client.run());
  wire::HelloRequest hello;
  hello.set_token("hunter2");
  (void)co_await at_client.call(wire::HELLO, hello.SerializeAsString(), {}, 5s);
  co_await dialogue(&at_client);
  at_client.close();
  co_await reading.join();
  co_await at_server.join_handlers();
}

Task<void> ask(Peer* client) {
  wire::LoginRequest login;
  login.set_user("guessed");
  (void)co_await client->call(wire::LOGIN, login.SerializeAsString(), {}, 5s);
  login.set_user("ann");
  login.set_password("hunter2");
  login.set_token("hunter2");
  (void)co_await client->call(wire::LOGIN, login.SerializeAsString(), {}, 5s);
  wire::PutRequest put;
  put.set_file_id(77);
  put.set_capability("hunter2");
  put.mutable_name()->set_name("report.txt");
  put.mutable_request()->set_client(0xabc);
  put.mutable_request()->set_sequence(4);
  (void)co_await client->call(wire::PUT, put.SerializeAsString(), "the content", 5s);
  wire::LocateRequest locate;
  locate.set_path("/a b\x1b[2J");
  locate.set_right(wire::RIGHT_WRITE);
  (void)co_await client->call(wire::LOCATE, locate.SerializeAsString(), {}, 5s);
  (void)co_await client->call(wire::LOCATE, "\xff\xff", {}, 5s);
  wire::ReplicateRequest second_copy;
  second_copy.set_server("ss1");
  (void)co_await client->call(wire::REPLICATE, second_copy.SerializeAsString(), {}, 5s);  // It asks for room.
  second_copy.add_versions();
  (void)co_await client->call(wire::REPLICATE, second_copy.SerializeAsString(), {}, 5s);
  wire::PutFilesRequest many;
  for (uint64_t file : {78, 79}) {
    *many.add_files()->mutable_put() = put;
    many.mutable_files()->rbegin()->mutable_put()->set_file_id(file);
    many.mutable_files()->rbegin()->set_size(5);
  }
  many.set_hash_key("hunter2");
  many.mutable_files(1)->set_kept(4);
  many.mutable_files(1)->set_kept_hash("hunter2");
  (void)co_await client->call(wire::PUT_FILES, many.SerializeAsString(), "fivess", 5s);
  wire::ReadFilesRequest reads;
  std::string before;
  for (const char* name : {"d/one", "d/other"}) {
    wire::ReadRequest read;
    read.set_capability("hunter2");
    read.mutable_in_folder()->set_folder_id(7);
    read.mutable_in_folder()->set_name(name);
    add_read(&reads, &before, read);
  }
  (void)co_await client->call(wire::READ_FILES, reads.SerializeAsString(), {}, 5s);
  wire::LocateFilesRequest paths;
  paths.add_paths("/one");
  paths.add_paths("/a b");
  (void)co_await client->call(wire::LOCATE_FILES, paths.SerializeAsString(), {}, 5s);
  (void)co_await client->call(wire::LOCATE, {}, {}, 5s);
  wire::SetGroupRequest group;
  group.set_group("staff");
  for (const char* user : {"ann", "ben"}) group.add_add(user);
  (void)co_await client->call(wire::SET_GROUP, group.SerializeAsString(), {}, 5s);
  (void)co_await client->call(9999, "x", {}, 5s);
  (void)co_await client->call(wire::HEARTBEAT, {}, {}, 5s);
}

// Answers nothing.
class Silent final : public PeerHandler {
 public:
  explicit Silent(Env* env) : never_(env->executor) {}
  Task<Result<Reply>> handle(Peer*, uint16_t type, Bytes, Bytes) override {
    if (type == wire::HELLO) co_return Reply{};
    auto never = never_.future();
    co_await never;
    co_return Reply{};
  }

 private:
  Promise<Unit> never_;
};

// A PUT is bob's and waits for a READ, which is eve's.
class TwoUsers final : public PeerHandler {
 public:
  explicit TwoUsers(Env* env) : was_read_(env->executor) {}
  Task<Result<Reply>> handle(Peer* peer, uint16_t type, Bytes, Bytes) override {
    if (type == wire::HELLO) co_return Reply{};
    peer->set_caller(type == wire::PUT ? "bob" : "eve");
    if (type == wire::READ) was_read_.try_set(Unit{});
    if (type != wire::PUT) co_return Reply{};
    auto was_read = was_read_.future();
    co_await was_read;
    co_return Reply{};
  }

 private:
  Promise<Unit> was_read_;
};

Task<void> put_beside_read(Peer* client) {
  auto put = client->call(wire::PUT, {}, {}, 5s);
  (void)co_await client->call(wire::READ, {}, {}, 5s);
  (void)co_await put;
}

TEST(Audit, a_request_is_not_put_down_to_whoever_asked_last) {
  UvRuntime runtime;
  Lines lines;
  Audit audit(runtime.env(), &lines, false);
  TwoUsers server(&runtime.env());
  runtime.run(talk(&runtime.env(), &server, &audit, put_beside_read));
  EXPECT_THAT(lines.text, HasSubstr(" user=bob,eve PUT: done"));
  EXPECT_THAT(lines.text, HasSubstr(" user=eve READ: done"));
}

Task<void> ask_while_full(Lines* lines, Peer* client) {
  for (const bool is_full : {false, true, true, false, false}) {
    lines->is_full = is_full;
    (void)co_await client->call(wire::PUT, {}, {}, 5s);
  }
}

TEST(Audit, a_gap_is_marked_once_and_counted) {
  UvRuntime runtime;
  Lines lines;
  Audit audit(runtime.env(), &lines, false);
  Server server;
  runtime.run(talk(&runtime.env(), &server, &audit, std::bind_front(ask_while_full, &lines)));
  EXPECT_THAT(lines.text, testing::MatchesRegex("[^\n]* HELLO[^\n]*\n[^\n]* PUT[^\n]*\n"
                                                "20[^ ]*Z - user=- LINES_LOST since=20[^ ]*Z: done in 0 us\n"
                                                "([^\n]* PUT[^\n]*\n){2}"));
  MetricsPage page;
  audit.write_metrics(&page);
  EXPECT_THAT(page.text(), HasSubstr("\nunderstudy_audit_failures_total 2\n"));
}

Task<void> put_two(Peer* client) { (void)co_await client->call(wire::PUT_FILES, {}, {}, 5s); }

TEST(RequestMetrics, what_is_refused_in_a_batch_is_counted) {
  UvRuntime runtime;
  RequestMetrics metrics(nullptr);
  Server server;
  runtime.run(talk(&runtime.env(), &server, &metrics, put_two));
  MetricsPage page;
  metrics.write(&page);
  EXPECT_THAT(page.text(), HasSubstr(R"(batch_items_total{operation="put_files",result="done"} 1)"));
  EXPECT_THAT(page.text(), HasSubstr(R"(batch_items_total{operation="put_files",result="locked"} 1)"));
}

Task<void> ask_and_stop(Env* env, Lines* lines) {
  Audit audit(*env, lines, false);
  Silent server(env);
  auto listener = env->net.listen("127.0.0.1:0");
  CO_ASSERT_OK(listener);
  auto accepting = (*listener)->accept();
  auto near = co_await env->net.connect((*listener)->local(), 5s);
  auto far = co_await accepting;
  CO_ASSERT_OK(near);
  CO_ASSERT_OK(far);
  TaskGroup reading(env->executor);
  Peer at_client(*env, *std::move(near), nullptr);
  auto at_server = std::make_unique<Peer>(*env, *std::move(far), &server, PeerOptions{.observer = &audit});
  reading.spawn(at_server->run());
  reading.spawn(at_client.run());
  (void)co_await at_client.call(wire::HELLO, {}, {}, 5s);
  auto asked = at_client.call(wire::LOCATE, {}, {}, 5s);
  while (at_server->handled_requests() == 0) co_await yield_now(*env);
  reading.cancel();
  at_server.reset();
}

TEST(Audit, what_is_never_answered_is_told_too) {
  UvRuntime runtime;
  Lines lines;
  runtime.run(ask_and_stop(&runtime.env(), &lines));
  EXPECT_THAT(lines.text, HasSubstr(" LOCATE: UNAVAILABLE "));
}

std::string trail(bool json) {
  UvRuntime runtime;
  Lines lines;
  Audit audit(runtime.env(), &lines, json);
  Server server;
  runtime.run(talk(&runtime.env(), &server, &audit, ask));
  return lines.text;
}

TEST(Audit, tells_who_asked_for_what_and_what_came_of_it) {
  std::string text = trail(false);
  EXPECT_THAT(text, ContainsRegex("^20..-..-..T..:..:..\\.......Z 127.0.0.1:[0-9]+ user=- HELLO: done in [0-9]+ us\n"));
  EXPECT_THAT(text, HasSubstr(" LOGIN user=guessed: UNAVAILABLE \"too many\" in "));
  EXPECT_THAT(text, HasSubstr(" LOGIN user=ann: done in "));
  EXPECT_THAT(text, HasSubstr(" user=\"ann lee\" PUT file_id=77 request=abc.4"));
  EXPECT_THAT(text, ContainsRegex(" name=report.txt bytes=11: done version=12.3 in [0-9]+ us\n"));
  EXPECT_THAT(text, HasSubstr(R"( LOCATE path="/a b\\x1b[2J" right=2: DENIED "no right to write /a b: ask \"ann\"\\x0afor it" in )"));
  EXPECT_THAT(text, HasSubstr(" LOCATE (damaged): DENIED "));
  EXPECT_THAT(text, HasSubstr(" TYPE_9999: DENIED "));
  EXPECT_THAT(text, Not(HasSubstr("HEARTBEAT")));
  EXPECT_THAT(text, HasSubstr(" REPLICATE server=ss1 versions=1: done "));
  // Of many each has a line of its own.
  EXPECT_THAT(text, HasSubstr(" PUT file_id=78 request=abc.4 name=report.txt bytes=5: done version=12.0 in "));
  EXPECT_THAT(text, HasSubstr(" PUT file_id=79 request=abc.4 name=report.txt bytes=5: LOCKED \"sentence 0 is being written\" in "));
  EXPECT_THAT(text, HasSubstr(" READ folder_id=7 name=d/one: NOT_FOUND "));
  EXPECT_THAT(text, HasSubstr(" READ folder_id=7 name=d/other: done file_id=80 in "));
  EXPECT_THAT(text, HasSubstr(" LOCATE path=/one create=IF_MISSING: DENIED "));
  EXPECT_THAT(text, HasSubstr(" LOCATE path=\"/a b\" create=IF_MISSING: DENIED "));
  EXPECT_THAT(text, HasSubstr(" LOCATE: done file_id=77 in "));
  EXPECT_THAT(text, HasSubstr(" SET_GROUP group=staff add=2 added=ann added=ben: DENIED "));
  EXPECT_EQ(std::count(text.begin(), text.end(), '\n'), 16);
}

TEST(Audit, json_has_one_object_a_line) {
  std::string text = trail(true);
  EXPECT_THAT(text, HasSubstr(R"(,"user":"ann lee","operation":"PUT","asked":"file_id=77 request=abc.4)"));
  EXPECT_THAT(text, HasSubstr(R"("result":"done","answer":"version=12.3","took_us":)"));
  EXPECT_THAT(text, HasSubstr(R"("result":"DENIED","message":"no right to write /a b: ask \"ann\"\\x0afor it","took_us":)"));
}

TEST(Audit, no_line_is_glued_to_one_that_a_full_disk_has_torn) {
  const std::string path = testing::TempDir() + "/audit." + std::to_string(getpid());
  std::ofstream(path) << "torn before the start";
  auto trail = open_rotated_file(path, 1 << 20, 1, ends_within_line).value();
  const auto write = [&trail](std::string_view line) {
    trail->line(line);
    trail->flush();
  };
  write("one");
  rlimit before{};
  getrlimit(RLIMIT_FSIZE, &before);
  const rlimit full{.rlim_cur = 30, .rlim_max = before.rlim_max};
  std::signal(SIGXFSZ, SIG_IGN);
  setrlimit(RLIMIT_FSIZE, &full);
  for (const char* line : {"half of it", "none of it"}) write(line);
  setrlimit(RLIMIT_FSIZE, &before);
  for (const char* line : {"two", "three"}) write(line);
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  EXPECT_GE(trail->failures(), 2u);
  EXPECT_EQ(text.str(), "torn before the start\none\nhalf\ntwo\nthree\n");
  std::remove(path.c_str());
}

TEST(Audit, goes_on_after_a_rotation_that_could_not_open_the_new_file) {
  const std::string path = testing::TempDir() + "/rotated" + std::to_string(getpid());
  auto trail = open_rotated_file(path, 100, 1, ends_within_line).value();
  const std::string most(60, 'x');
  trail->line(most);
  rlimit before{};
  getrlimit(RLIMIT_NOFILE, &before);
  const rlimit none{.rlim_cur = 0, .rlim_max = before.rlim_max};
  setrlimit(RLIMIT_NOFILE, &none);
  trail->line(most);
  trail->line("lost");
  setrlimit(RLIMIT_NOFILE, &before);
  trail->line("again");
  trail->flush();
  std::ostringstream text;
  text << std::ifstream(path + ".1").rdbuf() << std::ifstream(path).rdbuf();
  EXPECT_EQ(text.str(), most + "\nagain\n");
  for (const std::string& file : {path, path + ".1"}) std::remove(file.c_str());
}

TEST(Audit, a_file_that_cannot_be_renamed_grows_until_it_can) {
  namespace fs = std::filesystem;
  const std::string path = testing::TempDir() + "/unrenamed" + std::to_string(getpid());
  fs::create_directories(path + ".1/in the way");
  auto trail = open_rotated_file(path, 100, 1, ends_within_line).value();
  const auto size_after = [&](int lines) {
    while (lines-- > 0) trail->line(std::string(49, 'x'));
    trail->flush();
    return fs::file_size(path);
  };
  EXPECT_EQ(size_after(6), 300u);
  trail->open_anew();
  EXPECT_EQ(size_after(2), 400u);
  fs::remove_all(path + ".1");
  EXPECT_EQ(size_after(1), 50u);
  EXPECT_EQ(size_after(2), 50u);
  for (const std::string& file : {path, path + ".1"}) fs::remove(file);
}

TEST(Audit, a_file_that_cannot_be_opened_anew_goes_on_and_the_log_says_so) {
  namespace fs = std::filesystem;
  const std::string path = testing::TempDir() + "/moved" + std::to_string(getpid());
  auto trail = open_rotated_file(path, 100, 1, ends_within_line).value();
  fs::rename(path, path + ".old");
  fs::create_directory(path);
  std::string logged;
  log_set_hook([](void* to, LogLevel, std::string_view line) { *static_cast<std::string*>(to) += line; }, &logged);
  trail->open_anew();
  log_set_hook(nullptr, nullptr);
  EXPECT_THAT(logged, HasSubstr(path + " is not opened anew"));
  trail->line("more");
  trail->flush();
  EXPECT_EQ(fs::file_size(path + ".old"), 5u);
  for (const std::string& file : {path, path + ".old"}) fs::remove(file);
}

TEST(Audit, a_secret_is_never_shown) {
  EXPECT_THAT(trail(false) + trail(true), Not(HasSubstr("hunter2")));
  EXPECT_THAT(trail(false), Not(HasSubstr("the content")));
}

TEST(Audit, shows_what_the_server_reads_however_it_is_written) {
  UvRuntime runtime;
  Lines lines;
  Audit audit(runtime.env(), &lines, false);
  wire::PutRequest first, second;
  first.set_file_id(1);
  first.mutable_request()->set_client(0xabc);
  second.set_file_id(2);
  second.mutable_request()->set_sequence(4);
  EXPECT_EQ(audit.describe(wire::PUT, first.SerializeAsString() + second.SerializeAsString()), " file_id=2 request=abc.4");
  wire::PutFilesRequest::File one, other;
  *one.mutable_put() = first;
  *other.mutable_put() = second;
  const Bytes both = one.SerializeAsString() + other.SerializeAsString();
  Bytes many;
  begin_field(many, wire::PutFilesRequest::kFilesFieldNumber, both.size());
  EXPECT_EQ(audit.describe(wire::PUT_FILES, many + both), "\nPUT file_id=2 request=abc.4 bytes=0");
  EXPECT_EQ(audit.describe(wire::PUT_FILES, many + both.substr(1)), " (damaged)");
  wire::ChangeNamesRequest::Change link, from, to;
  link.mutable_create_link()->set_path("/shown");
  from.mutable_move()->set_from("/a");
  to.mutable_move()->set_to("/b");
  Bytes changes;
  for (const Bytes& change : {Bytes(), link.SerializeAsString() + from.SerializeAsString() + to.SerializeAsString()}) {
    begin_field(changes, wire::ChangeNamesRequest::kChangesFieldNumber, change.size());
    changes += change;
  }
  EXPECT_EQ(audit.describe(wire::CHANGE_NAMES, changes), "\nCHANGE_NAMES\nMOVE from=/a to=/b");
  wire::StatFilesRequest packed;
  for (uint64_t file : {1, 300, 70'000}) packed.add_file_ids(file);
  EXPECT_EQ(audit.describe(wire::STAT_FILES, packed.SerializeAsString()), " file_ids=3");
}

// Requests of every type, of fields with any numbers and forms in any order.
TEST(Audit, shows_of_any_order_of_fields_what_a_parser_finds) {
  ShownFields shown;
  std::mt19937 random(1);
  const std::function<Bytes(int)> fields = [&](int depth) {
    Bytes message;
    for (uint32_t left = random() % 8; left > 0; --left) {
      const uint32_t number = 1 + random() % 8, form = random() % 8;
      if (form < 4) {
        append_varint(message, number << 3);
        append_varint(message, random() % 3);
      } else if (form < 7) {
        const Bytes inner = depth > 0 ? fields(depth - 1) : Bytes(random() % 2, 'x');
        begin_field(message, static_cast<int>(number), inner.size());
        message += inner;
      } else {
        append_varint(message, number << 3 | 3);  // A group.
        message += depth > 0 ? fields(0) : "";
        append_varint(message, number << 3 | 4);
      }
    }
    return message;
  };
  int compared = 0;
  for (int round = 0; round < 100'000; ++round) {
    const auto* type = request_prototype(static_cast<uint16_t>(random() % (wire::MessageType_MAX + 1)));
    const Bytes message = fields(1);
    const std::unique_ptr<google::protobuf::Message> parsed(type != nullptr ? type->New() : nullptr);
    if (!parsed || !parsed->ParseFromString(message)) continue;
    parsed->DiscardUnknownFields();
    std::string said, meant;
    ASSERT_TRUE(shown.append(said, *type, message));
    ASSERT_TRUE(shown.append(meant, *type, parsed->SerializeAsString()));
    ASSERT_EQ(said, meant) << type->GetTypeName();
    compared += !said.empty();
  }
  EXPECT_GT(compared, 5000);
}

std::string described(uint16_t type, const google::protobuf::Message& request) {
  UvRuntime runtime;
  Lines lines;
  return Audit(runtime.env(), &lines, false).describe(type, request.SerializeAsString());
}

TEST(Audit, a_batch_that_no_server_takes_has_one_line) {
  wire::LocateFilesRequest paths;
  for (int i = 0; i < 1000; ++i) paths.add_paths("/a");
  EXPECT_EQ(std::ranges::count(described(wire::LOCATE_FILES, paths), '\n'), 1000);
  paths.add_paths("/a");
  EXPECT_EQ(described(wire::LOCATE_FILES, paths), " paths=1001");
}

TEST(Audit, nothing_is_hidden_behind_what_is_long) {
  wire::MoveRequest move;
  move.set_from(std::string(8000, '/') + "secret");
  move.set_to("/public");
  EXPECT_THAT(described(wire::MOVE, move), testing::EndsWith("/secret to=/public"));
  wire::SetGroupRequest group;
  group.set_group("staff");
  for (int i = 0; i < 200'000; ++i) group.add_add("ann");
  group.add_add("eve");
  EXPECT_EQ(described(wire::SET_GROUP, group), " group=staff add=200001 added=ann added=eve");
}

TEST(Audit, says_what_was_acted_on) {
  wire::ChangeNameNodesRequest members;
  members.set_remove("nm2");
  EXPECT_EQ(described(wire::CHANGE_NAME_NODES, members), " remove=nm2");
  wire::CreateLinkRequest link;
  link.set_target("../a");
  EXPECT_EQ(described(wire::CREATE_LINK, link), " target=../a");
  wire::SetModeRequest mode;
  mode.set_mode(0755);
  EXPECT_EQ(described(wire::SET_MODE, mode), " mode=755");
  wire::ListFoldersRequest list;
  list.add_folders()->set_path("/a");
  list.add_folders()->set_folder_id(7);
  EXPECT_EQ(described(wire::LIST_FOLDERS, list), " folders=2 path=/a folder_id=7");
  wire::RevokeTokenRequest revoke;
  revoke.set_id("for-ss1:5f:0123456789ab");
  EXPECT_EQ(described(wire::REVOKE_TOKEN, revoke), " token_id=0123456789ab");
  revoke.set_id(std::string(64, 'a'));
  EXPECT_EQ(described(wire::REVOKE_TOKEN, revoke), "");
}

// A new message whose name does not follow its type's would be audited without its fields.
TEST(Audit, every_request_is_known_by_its_type) {
  UvRuntime runtime;
  Lines lines;
  Audit audit(runtime.env(), &lines, false);
  const auto* types = wire::MessageType_descriptor();
  for (int i = 0; i < types->value_count(); ++i) {
    auto type = static_cast<uint16_t>(types->value(i)->number());
    // Without fields; told one way, not asked for.
    if (type == 0 || type == wire::PING || type == wire::LEADERSHIP || type == wire::PROGRESS || type == wire::RAFT) continue;
    EXPECT_EQ(audit.describe(type, "\xff\xff"), " (damaged)") << types->value(i)->name();
  }
}

}  // namespace
}  // namespace understudy
