// Who a client is: log-ins by password, and the tokens that speak for a user from then
// on. A token is signed by a key of the catalogue, expires, and is over when the user's
// password changes; the client library renews it in time.
//
// Passwords are hashed by workers, only `hashes_at_once` at a time: that bounds the memory. Of those who wait for
// their turn whoever has left is passed over, and when the queue is long the next are told when to come again.
// Whoever guesses is slowed down (nm/core/login_throttle.h).
#pragma once

#include <functional>
#include <string>

#include "common/crypto/hmac.h"
#include "common/crypto/key_ring.h"
#include "common/crypto/password.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/identity.pb.h"
#include "nm/core/equal_tries.h"
#include "nm/core/login_throttle.h"
#include "nm/catalogue/proposer.h"

namespace understudy {

class Catalogue;

struct IdentityOptions {
  Duration session_life = std::chrono::hours(12);
  Duration capability_life = std::chrono::seconds(60);
  Duration key_life = std::chrono::hours(24);
  PasswordCost password_cost;
  uint32_t hashes_at_once = 1;  // Each takes a processor and some memory.
  // The first administrator's; empty: a random one. It stands in the data folder.
  std::string first_password;
};

// A client, as far as it is known.
struct Caller {
  std::string user;  // Empty: not logged in.
  uint64_t user_generation = 0;
  int64_t expires_us = 0;     // In NM time.
  uint64_t session = 0;       // The same in all renewals of a log-in.
  uint64_t looked_up_at = 0;  // Catalogue::people_changes() when it was last found to hold.
};

// Where a password came from.
struct LoginFrom {
  std::string host;
  std::function<bool()> has_left;  // The answer would reach nobody. Not set: never.
};

class Sessions {
 public:
  // All outlive it.
  Sessions(Env& env, IdentityOptions options, Catalogue* catalogue, Proposer* proposer);

  // The key of sessions and, in a new cluster, the first administrator, whose password is
  // left in `folder`/admin-credentials for the machine's own user.
  Task<Status> begin(std::string folder);

  // By password, or renewed by a token. UNAUTHENTICATED: wrong.
  Task<Result<wire::LoginReply>> login(wire::LoginRequest request, LoginFrom from);
  // UNAUTHENTICATED: expired, forged, or over.
  Result<Caller> caller(BytesView token);
  // Whom it was given to, whether it holds or not. UNAUTHENTICATED: forged, or its key is gone.
  Result<Caller> bearer(BytesView token);
  // Nobody has ended that session, so a renewal of its token may hold.
  Status check_not_ended(Caller caller);
  // No token of the caller's session holds any more, or of any of the caller's sessions.
  Task<Result<wire::CommandOutcome>> end(Caller caller, bool all);
  // Whether it still holds, which it may not a moment later.
  Status check(Caller* caller);
  int64_t left_ms(const Caller& caller) const;

  // It waits for its turn. UNAUTHENTICATED: wrong. CONFLICT: too many were wrong.
  Task<Status> check_password(std::string user, std::string password, LoginFrom from);
  // INVALID: too short or too long. UNAVAILABLE: too many are at it.
  Task<Result<wire::PasswordHash>> hash(std::string password);

 private:
  static constexpr uint32_t kHashesWaitingMax = 64;
  static constexpr Duration kQueueMax = std::chrono::seconds(3);  // Older clients take longer silence for a failure.
  static constexpr Duration kTurnMax = std::chrono::seconds(20);
  static constexpr Duration kRefuseAfter = std::chrono::seconds(1);

  // retry_after: zero: it is the password; else nothing was tried.
  struct Checked {
    Duration retry_after{};
    std::string why;
    bool crowded = false;  // Others are in the way, not wrong passwords.
  };
  Task<Result<Checked>> try_password(std::string user, std::string password, Bytes known_by, LoginFrom from);
  std::string guesser(const std::string& user, BytesView known_by, const std::string& host);
  Duration queue_time() const;
  Duration turn();

  Task<Status> write_credentials(std::string folder, std::string password);
  // Of nobody: takes as long as a real one.
  wire::PasswordHash no_password() const;
  void look_at_keys();
  wire::LoginReply welcome(const Caller& caller);

  Env& env_;
  IdentityOptions options_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  KeyRing keys_{"understudy session"};
  uint64_t keys_looked_at_ = 0;
  LoginThrottle throttle_;
  EqualTries equal_tries_;
  HmacKey guesses_;  // Of this process alone.
  Semaphore hashing_;
  uint32_t hashes_waiting_ = 0;
  Duration hash_time_ = std::chrono::milliseconds(300);
  Instant full_until_{};  // Turns up to here were given out.
};

}  // namespace understudy
