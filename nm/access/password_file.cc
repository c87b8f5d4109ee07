#include "nm/access/password_file.h"

#include "common/base/log.h"
#include "common/base/path.h"
#include "common/crypto/password.h"
#include "common/env/env_util.h"
#include "common/wire/commands.pb.h"
#include "nm/access/authority.h"
#include "nm/raft/known_levels.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr char kAsked[] = "/new-password";
constexpr char kAnswered[] = "/new-password.answer";
constexpr uint32_t kSizeMax = 64 << 10;
constexpr size_t kNewSaltSize = 16;
constexpr Duration kAnsweredWithin = 10s;
constexpr Duration kLookForAnswer = 50ms;
constexpr char kDone[] = "done";

Bytes salt_of(Random& random) {
  Bytes salt;
  while (salt.size() < kNewSaltSize) {
    for (uint64_t bits = random.next(), i = 0; i < 8; ++i, bits >>= 8) salt += static_cast<char>(bits);
  }
  return salt;
}

void remove_request(Env& env, const std::string& folder) {
  (void)env.disk.remove(folder + kAsked);
  (void)env.disk.sync_folder(folder);
}

Task<void> leave_answer(Env& env, std::string folder, Bytes answer) {
  auto answered = co_await replace_small_file(env, folder + kAnswered, std::move(answer), kSecretFileMode);
  if (!answered) log_warning("an answer could not be left: " + answered.error().to_string());
}

}  // namespace

Task<Result<std::string>> leave_password(Env& env, std::string folder, std::string user,
                                         std::string password) {
  if (!env.disk.info(folder + "/catalogue.db")) {
    co_return fail(Code::kInvalid, printable(folder) + ": is no name node's folder; give its --data");
  }
  CO_RETURN_IF_ERROR(check_new_password(password));
  wire::SetPassword asked;
  asked.set_name(user);
  *asked.mutable_password() = hash_password(password, salt_of(env.random), PasswordCost());
  (void)env.disk.remove(folder + kAnswered);
  CO_RETURN_IF_ERROR(
      co_await replace_small_file(env, folder + kAsked, asked.SerializeAsString(), kSecretFileMode));
  const Instant end = env.clock.now() + kAnsweredWithin;
  while (env.clock.now() < end) {
    auto answer = co_await read_small_file(env, folder + kAnswered, kSizeMax);
    if (answer) {
      (void)env.disk.remove(folder + kAnswered);
      if (*answer != kDone) co_return fail(Code::kInvalid, *answer);
      co_return printable(user) + " has a new password, and the older sessions are over";
    }
    const auto lock = env.disk.lock(folder + "/lock");
    if (lock) {
      const bool had_others = env.disk.info(folder + "/" + kLevelsFile).has_value();
      co_return "no name node runs here; " + printable(user) +
          " has the new password as soon as it is started" +
          (had_others ? ", unless another one leads then" : "");
    }
    auto pause = sleep_for(env, kLookForAnswer);
    co_await pause;
  }
  co_return fail(Code::kUnavailable,
                 "the name node has not answered yet; it takes the new password when it can (see its log)");
}

Task<void> take_password(Env& env, std::string folder, Proposer* proposer, TellServers tell_servers) {
  if (!env.disk.info(folder + kAsked)) co_return;
  auto content = co_await read_small_file(env, folder + kAsked, kSizeMax);
  wire::Command command;
  auto* set = command.mutable_set_password();
  Status done = content ? Status() : std::unexpected(content.error());
  if (done && (!set->ParseFromString(*content) || set->password().hash().empty()))
    done = fail(Code::kInvalid, "new-password holds no password");
  wire::CommandOutcome outcome;
  if (done) {
    auto* event = command.add_events();
    event->set_kind("password");
    event->set_text("the password of " + printable(set->name()) +
                    " was set by whoever has the name node's folder");
    auto applied = co_await proposer->propose(command);
    if (!applied) done = std::unexpected(applied.error());
    outcome = std::move(applied).value_or(wire::CommandOutcome());
  }
  if (!done && done.error().code == Code::kNoSpace) co_return;  // It waits until there is room.
  log_warning(done ? command.events(0).text() : "a new password was not set: " + done.error().to_string());
  remove_request(env, folder);  // Before the wait, in which another name node may come to lead.
  if (done) {
    const auto told = co_await tell_servers(std::move(outcome));
    if (told && !told->text().empty()) log_warning(told->text());
  }
  co_await leave_answer(env, std::move(folder), done ? Bytes(kDone) : Bytes(done.error().message));
}

Task<void> refuse_password(Env& env, std::string folder, std::string leader) {
  if (!env.disk.info(folder + kAsked)) co_return;
  std::string why = "this name node does not lead; give --set-password the folder of the one at " + leader;
  log_warning("a new password was not set: " + why);
  remove_request(env, folder);
  co_await leave_answer(env, std::move(folder), std::move(why));
}

}  // namespace understudy
