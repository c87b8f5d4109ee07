#include "client/session/account.h"

#include "common/base/bounded_time.h"

namespace understudy::client {
namespace {

// Early, so that a session holds for most of its life without being used.
constexpr int kRenewAfterOneIn = 10;
// Of a token by an older name node, which does not tell its life.
constexpr Duration kUsualLife = std::chrono::hours(12);
// The name node says when it is one's turn to log in; so many times --timeout at the most.
constexpr int kTurnsMax = 4;

// Its text is in the open, behind the key's id and the MAC.
std::optional<wire::SessionToken> text_of_token(const Bytes& token) {
  constexpr size_t kSignatureSize = 4 + 32;
  wire::SessionToken text;
  if (token.size() < kSignatureSize || !text.ParseFromString(token.substr(kSignatureSize)))
    return std::nullopt;
  return text;
}

}  // namespace

Account::Account(Env& env, SessionOptions* options, Links* links, NameNodes* name_nodes,
                 RequestNumbers* numbers, std::function<void()> entered,
                 std::function<void(std::string)> note)
    : env_(env),
      options_(options),
      links_(links),
      name_nodes_(name_nodes),
      numbers_(numbers),
      entered_(std::move(entered)),
      note_(std::move(note)) {
  if (!options_->token.empty()) take_token(options_->token);
  // This machine's clock may not show the name node's time.
  links_->on_token_left([this](Duration left) {
    renew_at_us_ =
        now_us() + std::chrono::duration_cast<std::chrono::microseconds>(left).count() - renew_before_us_;
  });
}

void Account::take_token(const Bytes& token) {
  options_->token = token;
  links_->set_token(token);
  renew_at_us_ = INT64_MAX;
  const auto session = text_of_token(token);
  if (!session) return;
  const auto life = std::chrono::duration_cast<std::chrono::microseconds>(
      session->left_ms() > 0 ? bounded_ms(session->left_ms()) : kUsualLife);
  renew_before_us_ = (life - life / kRenewAfterOneIn).count();
  renew_at_us_ = std::max<int64_t>(session->expires_us(), 0) - renew_before_us_;
}

Task<Status> Account::enter(wire::LoginRequest request) {
  request.set_may_wait(true);
  const Instant give_up = env_.clock.now() + kTurnsMax * options_->timeout;
  wire::LoginReply reply;
  for (;;) {
    auto asking = name_nodes_->ask(wire::LOGIN, request.SerializeAsString(), Duration(0));
    auto answer = co_await asking;
    if (!answer) co_return std::unexpected(std::move(answer).error());
    if (!reply.ParseFromString(answer->message)) co_return std::unexpected(garbled());
    if (reply.retry_after_ms() <= 0) break;
    const Duration pause = bounded_ms(reply.retry_after_ms());
    if (pause > options_->timeout || env_.clock.now() + pause > give_up) {
      co_return fail(Code::kUnavailable, reply.why());
    }
    auto turn = sleep_for(env_, pause);
    co_await turn;
  }
  options_->user = reply.user();
  take_token(reply.token());
  renew_at_us_ = now_us() + reply.left_ms() * 1000 / kRenewAfterOneIn;
  if (options_->keeper) options_->keeper->keep(reply.user(), reply.token());
  co_return Status{};
}

Task<Status> Account::login(std::string user, std::string password) {
  wire::LoginRequest request;
  request.set_user(user);
  request.set_password(password);
  request.set_known_by(options_->token);
  auto entering = enter(std::move(request));
  CO_RETURN_IF_ERROR(co_await entering);
  options_->password = std::move(password);
  entered_();
  co_return Status{};
}

// The name node names a pair that did not hear of the end of a session.
void Account::note_untold(const Reply& ended) {
  wire::ChangeReply reply;
  if (reply.ParseFromString(ended.message) && !reply.text().empty()) note_("note: " + reply.text());
}

Task<Status> Account::logout(bool all) {
  options_->password.clear();
  wire::LogoutRequest request;
  *request.mutable_request() = numbers_->next();
  request.set_all(all);
  auto leaving = ask(wire::LOGOUT, request.SerializeAsString());
  auto left = co_await leaving;
  // One that is over already needs no ending.
  if (!left && (all || left.error().code != Code::kUnauthenticated)) {
    co_return std::unexpected(std::move(left).error());
  }
  if (left) note_untold(*left);
  options_->token.clear();
  links_->set_token({});
  renew_at_us_ = INT64_MAX;
  entered_();
  if (options_->keeper) options_->keeper->forget(options_->user);
  co_return Status{};
}

Task<void> Account::renew_in_time() {
  if (entering_ || now_us() < renew_at_us_) co_return;
  struct Flag {
    bool& flag;
    ~Flag() { flag = false; }
  };
  entering_ = true;
  Flag until_done{entering_};
  wire::LoginRequest request;
  request.set_token(options_->token);
  auto entering = enter(std::move(request));
  auto entered = co_await entering;
  // Not at every call.
  if (!entered) renew_at_us_ = now_us() + 60'000'000;
}

Task<Status> Account::set_password(std::string user, std::string old_password, std::string password) {
  if (user.empty()) user = options_->user;
  wire::SetPasswordRequest request;
  *request.mutable_request() = numbers_->next();
  request.set_user(user);
  request.set_old_password(std::move(old_password));
  request.set_password(password);
  auto changing = ask(wire::SET_PASSWORD, request.SerializeAsString());
  CO_ASSIGN_OR_RETURN(const Reply changed, co_await changing);
  note_untold(changed);
  if (options_->keeper) options_->keeper->password_changed(user);
  if (user != options_->user) co_return Status{};
  // It ended the session too.
  auto entering = login(user, std::move(password));
  co_return co_await entering;
}

// By the password. One log-in serves all requests that wait for it: each costs the name node a slow hash.
Task<Status> Account::replace_token(Bytes refused) {
  const uint64_t before = replacements_;
  co_await replacing_.acquire(1);
  const SemaphoreTurn turn(&replacing_);
  if (options_->token != refused) co_return Status{};
  if (replacements_ == before) {
    auto entering = login(options_->user, options_->password);
    replaced_ = co_await entering;
    ++replacements_;
  }
  co_return replaced_;
}

// Another program of the user may have kept this session alive. A later log-in is not taken over.
Task<Status> Account::follow_renewal(Bytes refused, Error refusal) {
  co_await replacing_.acquire(1);
  const SemaphoreTurn turn(&replacing_);
  const auto own = text_of_token(refused);
  const auto is_renewal = [&own](const Bytes& token) {
    const auto other = text_of_token(token);
    return own && other && other->session() == own->session() && other->expires_us() > own->expires_us();
  };
  if (is_renewal(options_->token)) co_return Status{};
  wire::LoginRequest request;
  if (options_->keeper) request.set_token(options_->keeper->kept(options_->user));
  if (!is_renewal(request.token())) co_return std::unexpected(std::move(refusal));
  co_return co_await enter(std::move(request));
}

Task<Result<Reply>> Account::ask(uint16_t type, Bytes request, Duration patience) {
  auto renewing = renew_in_time();
  co_await renewing;
  if (options_->token.empty() && !options_->password.empty()) CO_RETURN_IF_ERROR(co_await replace_token({}));
  Bytes token = options_->token;
  wire::LogoutRequest logout;
  const bool refusal_will_do = type == wire::LOGOUT && logout.ParseFromString(request) && !logout.all();
  Patience waiting = name_nodes_->patience_for(type);
  auto asking = name_nodes_->ask(type, request, patience, &waiting);
  auto answer = co_await asking;
  // A short command hears only now how old its token is.
  if (answer) co_await renew_in_time();
  const auto is_refused = [&answer] { return !answer && answer.error().code == Code::kUnauthenticated; };
  if (is_refused() && !options_->password.empty()) {
    const Status logged_in = co_await replace_token(std::move(token));
    if (!logged_in) co_return std::unexpected(waiting.unless_sent(logged_in.error()));
    auto again = name_nodes_->ask(type, std::move(request), patience, &waiting);
    answer = co_await again;
  } else if (is_refused()) {
    const Status renewed = co_await follow_renewal(std::move(token), answer.error());
    if (renewed) {
      answer = co_await name_nodes_->ask(type, std::move(request), patience, &waiting);
    } else if (renewed.error().code != Code::kUnauthenticated) {
      co_return std::unexpected(waiting.unless_sent(renewed.error()));
    }
  }
  // The session is looked at before a first answer is looked for.
  if (!is_refused()) co_return answer;
  Error refusal = waiting.unless_sent(answer.error());
  if (!refusal_will_do) co_return std::unexpected(std::move(refusal));
  if (refusal.code != Code::kUnauthenticated)
    note_("note: the storage servers may not have been told: what the session began ends within a minute");
  co_return answer;
}

}  // namespace understudy::client
