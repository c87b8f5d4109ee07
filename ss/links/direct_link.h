// The connection to the other half of the pair, where the replication path is direct:
// dialled when something is to be asked, at the address that the other half registered
// with; kept as long as it holds. Over TLS each side proves by its certificate that it
// is that server; over plaintext (--insecure) the name is all there is.
//
// The same leads to the acting primary of another pair, for what moves from there to here.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/env/line_window.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/call.h"
#include "common/wire/peer.h"
#include "common/wire/understudy.pb.h"
#include "ss/serving/server_state.h"

namespace understudy {

// What another pair lends for a move, as long as its acting primary is in that epoch.
struct Lent {
  uint64_t move = 0;
  uint64_t epoch = 0;
  bool operator==(const Lent&) const = default;
};

class DirectLink {
 public:
  // lent: what is asked goes by FETCH_LENT, to the acting primary of another pair.
  explicit DirectLink(ServerState* state, std::optional<Lent> lent = {})
      : state_(state), lent_(lent), connecting_(state->env.executor, 1), tasks_(state->env.executor) {}
  ~DirectLink() { tasks_.cancel(); }
  DirectLink(const DirectLink&) = delete;
  DirectLink& operator=(const DirectLink&) = delete;

  // UNAVAILABLE: it cannot be reached at `other`, is not that server, or does not answer. After a failed
  // attempt the next one waits a second, after a silence five, and is refused at once until then.
  Task<Result<Reply>> ask(wire::Endpoint other, wire::MessageType type, Bytes message, Duration timeout, Bytes body = {});

  template <class R, class M>
  Task<Result<R>> call(wire::Endpoint other, wire::MessageType type, M request, Duration timeout, Bytes body = {}) {
    CO_ASSIGN_OR_RETURN(Reply reply, co_await ask(std::move(other), type, request.SerializeAsString(), timeout, std::move(body)));
    co_return parse_message<R>(reply.message);
  }

  // Of no more than the line brings soon: other calls wait behind its answer.
  Task<Result<wire::FetchReply>> fetch(wire::Endpoint other, wire::FetchRequest request, Duration timeout);
  uint64_t fetch_bytes() const { return fetch_.bytes; }  // How much that is now.
  LineWindow* chunks() { return &chunks_; }

  // Whether the last dial or call got no answer at all, so that the next would wait too.
  bool is_silent(const wire::Endpoint& other) const { return silent_ && address_ == other.address(); }
  // In the background, for one who does not ask meanwhile.
  void dial_while_silent(const wire::Endpoint& other);

  // Dials once more, for side calls, if contents keep this link busy.
  void open_side(const wire::Endpoint& other);
  // That link, if a call of so many bytes is likely to be answered sooner there; else nullptr.
  DirectLink* side_for(size_t bytes) const { return peer_ && peer_->side_for(bytes) != nullptr ? side_.get() : nullptr; }

  // Whoever waits for an answer waits no longer.
  void hang_up();
  // How often: who was about to ask is not to dial again.
  uint64_t hang_ups() const { return hang_ups_; }
  const std::optional<Lent>& lent() const { return lent_; }
  // Of a link to another pair that nobody is using: it goes on with another move.
  void ask_for(Lent lent) { lent_ = lent; }

 private:
  class Asking;
  Task<Result<std::shared_ptr<Peer>>> connected(wire::Endpoint other);
  Task<Status> connect(wire::Endpoint other);
  Task<void> connect_side(wire::Endpoint other);
  Task<void> dial_again(wire::Endpoint other);
  Task<void> run(std::shared_ptr<Peer> peer);
  Task<void> watch(std::shared_ptr<Peer> peer);
  void give_up(const Peer* peer);

  ServerState* state_;
  std::optional<Lent> lent_;
  std::shared_ptr<Peer> peer_;
  Address address_;       // Of peer_.
  Instant not_before_{};
  bool silent_ = false;
  bool dials_again_ = false;
  size_t asked_ = 0;      // Calls that wait for their answers,
  Instant heard_{};       // and when the last one came, or the first was made.
  std::string why_;       // The last attempt that failed.
  uint64_t hang_ups_ = 0;
  LineBudget fetch_ = LineBudget::among_servers(4 << 20);
  LineWindow chunks_{state_->env, LineBudget::among_servers(UINT64_MAX)};
  std::unique_ptr<DirectLink> side_;
  bool connects_side_ = false;
  Semaphore connecting_;
  TaskGroup tasks_;
};

// Whether the other half may be asked for what only halves ask each other: the name is the
// partner's, as the name node tells it, and as far as anything is proven here the connection is its.
Status check_partner(const ServerState& state, const Peer& peer, const std::string& name);

}  // namespace understudy
