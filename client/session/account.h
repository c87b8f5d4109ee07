// Whom a session speaks for: logging in and out, the token and its renewal.
#pragma once

#include <functional>
#include <string>

#include "client/session/links.h"
#include "client/session/name_nodes.h"
#include "client/session/request_numbers.h"
#include "client/session/session_options.h"
#include "common/env/sync.h"
#include "common/wire/identity.pb.h"

namespace understudy::client {

// An answer that is not the message that it is to be.
inline Error garbled() {
  return {Code::kInternal, "a server's answer could not be understood; are the versions alike?"};
}

class Account {
 public:
  // All outlive it; user, token and password in `options` follow what happens here. `entered` is called
  // when somebody logged in or out: what was known before may be another's. `note` is told what the user
  // should know.
  Account(Env& env, SessionOptions* options, Links* links, NameNodes* name_nodes, RequestNumbers* numbers,
          std::function<void()> entered, std::function<void(std::string)> note);

  // Asks the name nodes as this user, who is logged in again if that is needed and can be.
  Task<Result<Reply>> ask(uint16_t type, Bytes request, Duration patience = Duration(0));
  // Becomes that user. UNAUTHENTICATED leaves all as it was.
  Task<Status> login(std::string user, std::string password);
  // all: every session of the user.
  Task<Status> logout(bool all);
  // An empty user: this one.
  Task<Status> set_password(std::string user, std::string old_password, std::string password);
  // Before the token is over; a failure shows when it is.
  Task<void> renew_in_time();

 private:
  void take_token(const Bytes& token);
  void note_untold(const Reply& ended);
  Task<Status> enter(wire::LoginRequest request);
  Task<Status> replace_token(Bytes refused);
  Task<Status> follow_renewal(Bytes refused, Error refusal);
  int64_t now_us() const { return env_.clock.wall().time_since_epoch().count(); }

  Env& env_;
  SessionOptions* options_;
  Links* links_;
  NameNodes* name_nodes_;
  RequestNumbers* numbers_;
  std::function<void()> entered_;
  std::function<void(std::string)> note_;
  int64_t renew_at_us_ = INT64_MAX;  // By this machine's clock; about is enough.
  int64_t renew_before_us_ = 0;      // Before the token's end.
  bool entering_ = false;
  Semaphore replacing_{env_.executor, 1};
  uint64_t replacements_ = 0;  // That have ended,
  Status replaced_;            // and how the last one did.
};

}  // namespace understudy::client
