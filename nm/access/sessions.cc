#include "nm/access/sessions.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"

namespace understudy {
namespace {

constexpr size_t kSessionKeySize = 32;
constexpr size_t kPasswordSaltSize = 16;
constexpr size_t kFirstPasswordSize = 20;

constexpr char kLogInFirst[] = "log in first: LOGIN name, or give --user NAME and its password in UNDERSTUDY_PASSWORD";

std::string readable_password(Random& random) {
  constexpr std::string_view kLetters = "abcdefghijkmnpqrstuvwxyz23456789";  // 5 bits each.
  std::string password;
  for (unsigned char byte : random_bytes(random, kFirstPasswordSize)) password += kLetters[byte % kLetters.size()];
  return password;
}

}  // namespace

Sessions::Sessions(Env& env, IdentityOptions options, Catalogue* catalogue, Proposer* proposer)
    : env_(env), options_(std::move(options)), catalogue_(catalogue),
      proposer_(proposer), guesses_(random_bytes(env.random, kSessionKeySize)),
      hashing_(env.executor, options_.hashes_at_once) {}

Task<Status> Sessions::begin(std::string folder) {
  if (catalogue_->keys("").empty()) {
    wire::Command command;
    command.mutable_add_keys()->add_keys()->set_secret(random_bytes(env_.random, kSessionKeySize));
    auto added = co_await proposer_->propose(std::move(command));
    if (!added) co_return std::unexpected(added.error());
  }
  if (catalogue_->user(kFirstUser)) co_return Status{};
  std::string password = options_.first_password.empty() ? readable_password(env_.random) : options_.first_password;
  // Before the user is there: whoever starts after a power cut here begins anew.
  CO_RETURN_IF_ERROR(co_await write_credentials(std::move(folder), password));
  wire::Command command;
  auto* user = command.mutable_add_user();
  user->set_name(kFirstUser);
  user->set_administrator(true);
  *user->mutable_password() = hash_password(password, random_bytes(env_.random, kPasswordSaltSize), options_.password_cost);
  auto added = co_await proposer_->propose(std::move(command));
  if (!added) co_return std::unexpected(added.error());
  co_return Status{};
}

// Readable by the owner of the folder before anything stands in it.
Task<Status> Sessions::write_credentials(std::string folder, std::string password) {
  std::string name = folder + "/admin-credentials";
  (void)env_.disk.remove(name);  // Of a start that was cut short.
  auto file = env_.disk.open(name, OpenMode::kCreateExclusive);
  if (!file) co_return std::unexpected(file.error());
  CO_RETURN_IF_ERROR(env_.disk.set_attributes(name, 0600, env_.clock.wall()));
  std::vector<Bytes> pieces{fmt::format("{} {}\n", kFirstUser, password)};
  auto writing = (*file)->write(0, std::move(pieces), Sync::kYes);
  CO_RETURN_IF_ERROR(co_await writing);
  co_return env_.disk.sync_folder(folder);
}

void Sessions::look_at_keys() {
  if (keys_looked_at_ == catalogue_->people_changes()) return;
  keys_looked_at_ = catalogue_->people_changes();
  std::vector<KeyRing::Key> keys;
  for (auto& row : catalogue_->keys("")) keys.push_back({row.id, std::move(row.secret)});
  keys_.set(std::move(keys));
}

wire::LoginReply Sessions::welcome(const Caller& caller) {
  look_at_keys();
  wire::SessionToken token;
  token.set_user(caller.user);
  token.set_user_generation(caller.user_generation);
  token.set_expires_us(caller.expires_us);
  token.set_session(caller.session);
  token.set_left_ms(left_ms(caller));
  wire::LoginReply reply;
  reply.set_token(keys_.sign(keys_.newest(), token.SerializeAsString()));
  reply.set_left_ms(left_ms(caller));
  reply.set_user(caller.user);
  reply.set_administrator(catalogue_->is_administrator(caller.user));
  return reply;
}

Result<Caller> Sessions::bearer(BytesView token) {
  look_at_keys();
  auto message = keys_.open(token);
  wire::SessionToken session;
  if (!message || !session.ParseFromArray(message->data(), static_cast<int>(message->size()))) {
    return fail(Code::kUnauthenticated, "the session's token is not of this cluster, or long over; log in again: LOGIN name");
  }
  return Caller{.user = session.user(), .user_generation = session.user_generation(), .expires_us = session.expires_us(),
                .session = session.session()};
}

Result<Caller> Sessions::caller(BytesView token) {
  ASSIGN_OR_RETURN(Caller caller, bearer(token));
  RETURN_IF_ERROR(check(&caller));
  return caller;
}

Status Sessions::check_not_ended(Caller caller) {
  caller.expires_us = INT64_MAX;
  return check(&caller);
}

Status Sessions::check(Caller* caller) {
  if (caller->user.empty()) return fail(Code::kUnauthenticated, kLogInFirst);
  if (catalogue_->now_us() >= caller->expires_us) {
    return fail(Code::kUnauthenticated, "the session of " + caller->user + " is over; log in again: LOGIN " + caller->user);
  }
  if (caller->looked_up_at == catalogue_->people_changes()) return {};
  if (caller->session == 0 || catalogue_->session_ended(caller->session)) {
    return fail(Code::kUnauthenticated, "the session of " + caller->user + " was ended; log in again: LOGIN " + caller->user);
  }
  auto user = catalogue_->user(caller->user);
  if (!user || user->leaving()) return fail(Code::kUnauthenticated, "there is no user " + caller->user + " any more");
  if (user->generation != caller->user_generation) {
    return fail(Code::kUnauthenticated, "the password of " + caller->user + " was changed, or all sessions were ended; log in again: LOGIN " + caller->user);
  }
  caller->looked_up_at = catalogue_->people_changes();
  return {};
}

int64_t Sessions::left_ms(const Caller& caller) const {
  return std::max<int64_t>(0, caller.expires_us - catalogue_->now_us()) / 1000;
}

wire::PasswordHash Sessions::no_password() const {
  wire::PasswordHash hash;
  hash.set_log2_n(options_.password_cost.log2_n);
  hash.set_r(options_.password_cost.r);
  hash.set_p(options_.password_cost.p);
  hash.set_salt("nobody");
  hash.set_hash("none");
  return hash;
}

namespace {

struct Hashing {
  std::string password;
  Bytes salt;
  PasswordCost cost;
  wire::PasswordHash hash;
  bool matches = false;
  ~Hashing() { password.assign(password.size(), '\0'); }
};

// One place among those who wait for a worker; given back also when cancelled.
class Waiting {
 public:
  explicit Waiting(uint32_t* count) : count_(count) { ++*count_; }
  Waiting(const Waiting&) = delete;
  ~Waiting() { --*count_; }

 private:
  uint32_t* count_;
};

// So many may wait without counting in the queue; each holds a request in memory.
constexpr uint32_t kEqualTriesMax = 1000;

int64_t seconds_of(Duration wait) { return std::chrono::ceil<std::chrono::seconds>(wait).count(); }

}  // namespace

// Who tries: the one that had a session of this user before, or else a host.
std::string Sessions::guesser(const std::string& user, BytesView known_by, const std::string& host) {
  look_at_keys();
  auto message = keys_.open(known_by);
  wire::SessionToken before;
  if (!message || !before.ParseFromArray(message->data(), static_cast<int>(message->size()))) return host;
  auto row = catalogue_->user(user);
  const bool known = before.user() == user && row && row->generation == before.user_generation() && !catalogue_->session_ended(before.session());
  return known ? fmt::format("session {:x}", before.session()) : host;
}

// Until the workers have hashed all that waits.
Duration Sessions::queue_time() const { return hash_time_ * hashes_waiting_ / options_.hashes_at_once; }

// Who comes when too many wait is told when to come again, each another time. No turn is far away: a client would give
// up, and those of clients that have left would stand in the way.
Duration Sessions::turn() {
  const Instant now = env_.clock.now();
  if (full_until_ > now + kTurnMax) return kTurnMax / 2 + kTurnMax * static_cast<int>(env_.random.next() % 500) / 1000;
  full_until_ = std::max<Instant>(full_until_, now + queue_time()) + hash_time_ / options_.hashes_at_once;
  return full_until_ - now;
}

Task<Result<Sessions::Checked>> Sessions::try_password(std::string user, std::string password, Bytes known_by, LoginFrom from) {
  auto known = catalogue_->user(user);
  const Mac mac = guesses_.mac(fmt::format("{}\n{}\n", user, known ? known->generation : 0), password);
  const std::string guess(mac.data(), mac.size());
  const Error wrong{Code::kUnauthenticated, "wrong user or password"};
  if (throttle_.is_known_wrong(guess)) co_return std::unexpected(wrong);
  const std::string who = guesser(user, known_by, from.host);
  if (queue_time() > kQueueMax || hashes_waiting_ >= kHashesWaitingMax) {
    const Duration wait = turn();
    co_return Checked{wait, fmt::format("too many log in at once; try again in {} s", seconds_of(wait)), true};
  }
  // The worker owns what it works on: the caller may be cancelled.
  auto hashing = std::make_shared<Hashing>();
  hashing->password = std::move(password);
  if (!known || !hashing->hash.ParseFromString(known->password) || hashing->hash.hash().empty()) hashing->hash = no_password();
  // Of one guesser only: the length of the queue is to tell nobody whether another's password is the same.
  EqualTries::Try equal(&equal_tries_, guess + who);
  {
    std::optional<Waiting> waiting;
    const bool is_cheap = equal.under_way() <= kEqualTriesMax && hashing->password.size() <= kPasswordSizeMax;
    if (equal.under_way() <= options_.hashes_at_once || !is_cheap) waiting.emplace(&hashes_waiting_);
    co_await hashing_.acquire(1);
  }
  SemaphoreTurn turn(&hashing_);
  if (from.has_left && from.has_left()) co_return fail(Code::kUnavailable, "who asked has left");
  if (throttle_.is_known_wrong(guess)) co_return std::unexpected(wrong);
  // Asked when it is about to be tried: so those who come at once are counted too.
  if (Duration wait = throttle_.wait(who, env_.clock.now()); wait > Duration::zero()) {
    co_return Checked{wait, fmt::format("too many wrong passwords from {}; try again in {} s", who, seconds_of(wait))};
  }
  // Only here, where a wrong one would be counted.
  if (equal.is_right()) co_return Checked{};
  const Instant began = env_.clock.now();
  auto done = env_.workers.run([hashing] { hashing->matches = password_matches(hashing->hash, hashing->password); });
  co_await done;
  hash_time_ = (3 * hash_time_ + (env_.clock.now() - began)) / 4;
  if (hashing->matches) {
    equal.found_right();
    co_return Checked{};
  }
  throttle_.failed(who, guess, env_.clock.now());
  co_return std::unexpected(wrong);
}

Task<Status> Sessions::check_password(std::string user, std::string password, LoginFrom from) {
  while (true) {
    auto trying = try_password(user, password, {}, from);
    CO_ASSIGN_OR_RETURN(const Checked checked, co_await trying);
    if (checked.retry_after == Duration::zero()) co_return Status{};
    if (!checked.crowded) co_return fail(Code::kConflict, "nothing was changed: " + checked.why);
    auto turn = sleep_for(env_, checked.retry_after);
    co_await turn;
    if (from.has_left && from.has_left()) co_return fail(Code::kUnavailable, "who asked has left");
  }
}

Task<Result<wire::PasswordHash>> Sessions::hash(std::string password) {
  CO_RETURN_IF_ERROR(check_new_password(password));
  if (hashes_waiting_ >= kHashesWaitingMax) co_return fail(Code::kUnavailable, "too many set passwords at once; try again");
  auto hashing = std::make_shared<Hashing>();
  hashing->password = std::move(password);
  hashing->salt = random_bytes(env_.random, kPasswordSaltSize);
  hashing->cost = options_.password_cost;
  {
    Waiting waiting(&hashes_waiting_);
    co_await hashing_.acquire(1);
  }
  SemaphoreTurn turn(&hashing_);
  auto done = env_.workers.run([hashing] { hashing->hash = hash_password(hashing->password, hashing->salt, hashing->cost); });
  co_await done;
  co_return hashing->hash;
}

Task<Result<wire::LoginReply>> Sessions::login(wire::LoginRequest request, LoginFrom from) {
  int64_t life_us = std::chrono::duration_cast<std::chrono::microseconds>(options_.session_life).count();
  if (!request.token().empty()) {
    auto known = caller(request.token());
    if (!known) co_return std::unexpected(known.error());
    known->expires_us = catalogue_->now_us() + life_us;
    co_return welcome(*known);
  }
  if (auto valid = check_user_name(request.user()); !valid) co_return std::unexpected(valid.error());
  // Before the wait: a password that changes meanwhile ends this session too.
  auto user = catalogue_->user(request.user());
  auto trying = try_password(request.user(), request.password(), request.known_by(), std::move(from));
  CO_ASSIGN_OR_RETURN(Checked checked, co_await trying);
  if (checked.retry_after > Duration::zero()) {
    if (!request.may_wait()) {
      // One that asks again at once is to have no reason to.
      auto pause = sleep_for(env_, std::min(checked.retry_after, kRefuseAfter));
      co_await pause;
      co_return fail(Code::kUnavailable, checked.why);
    }
    wire::LoginReply later;
    later.set_retry_after_ms(std::chrono::ceil<std::chrono::milliseconds>(checked.retry_after).count());
    later.set_why(checked.why);
    co_return later;
  }
  if (!user) co_return fail(Code::kUnauthenticated, "wrong user or password");
  Caller caller{.user = request.user(),
                .user_generation = user->generation,
                .expires_us = catalogue_->now_us() + life_us,
                .session = env_.random.next() >> 1 | 1};
  co_return welcome(caller);
}

Task<Result<wire::CommandOutcome>> Sessions::end(Caller caller, bool all) {
  wire::Command command;
  if (all) {
    auto user = catalogue_->user(caller.user);
    if (!user) co_return wire::CommandOutcome();
    // The same password; its next generation.
    command.set_user(caller.user);
    command.mutable_set_password()->set_name(caller.user);
    if (proposer_->all_know(kLevelOfCheckedPasswords)) command.mutable_set_password()->set_of_generation(user->generation);
    if (!command.mutable_set_password()->mutable_password()->ParseFromString(user->password)) {
      co_return fail(Code::kInternal, "the password's hash is damaged");
    }
  } else {
    // Other tokens of it may be from when --session-life was longer. None outlasts two keys.
    const auto keys = std::chrono::duration_cast<std::chrono::microseconds>(2 * std::max(options_.session_life, options_.key_life));
    command.mutable_end_session()->set_session(caller.session);
    command.mutable_end_session()->set_expires_us(std::max(caller.expires_us, catalogue_->now_us() + keys.count()));
    command.mutable_end_session()->set_user(caller.user);
  }
  co_return co_await proposer_->propose(std::move(command));
}

}  // namespace understudy
