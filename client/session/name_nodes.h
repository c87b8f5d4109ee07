// The name nodes: which there are, and which one answers. Nobody else chooses one.
//
// Any of them says who leads, and which other ones there are. One that leads and says nothing is asked about
// at the others: when they have another leader, what was asked is asked there.
#pragma once

#include <functional>
#include <set>
#include <vector>

#include "client/session/awake.h"
#include "client/session/links.h"
#include "client/session/patience.h"

namespace understudy::client {

// A name node that says nothing for so long is asked again over a new connection.
inline constexpr Duration kNameNodeSilence = std::chrono::seconds(5);

class NameNodes {
 public:
  // Both outlive it. `timeout`: how long to go on while none answers.
  NameNodes(Awake* awake, Links* links, std::vector<Address> addresses, Duration timeout);

  // Goes on until one answers. `patience`: how long that may take by the call's own nature (WAIT).
  // `before_outliving`: of a caller that may ask for the same once more; it knows what was sent.
  Task<Result<Reply>> ask(uint16_t type, Bytes request, Duration patience,
                          Patience* before_outliving = nullptr);
  void set_timeout(Duration timeout) { timeout_ = timeout; }
  Patience patience_for(uint16_t type) const;
  // One attempt, at the one that answers. `hang_up`: if it says nothing, over a new connection the next time.
  Task<CallOutcome> ask_once(uint16_t type, Bytes request, Duration timeout, bool hang_up = false);
  // Hears which there are, of several; the leader first.
  void on_known(std::function<void(std::vector<Address>)> hear) { on_known_ = std::move(hear); }
  // Hears, before that, at which address one has said so.
  void on_heard(std::function<void(const Address&)> hear) { on_heard_ = std::move(hear); }
  // Asked when none can be reached. What it says is added to the reason.
  void on_unreached(std::function<std::string()> why) { why_unreached_ = std::move(why); }
  // Whether one has answered anything since.
  Duration round_trip_max() const { return links_->round_trip_max(addresses_[answering_]); }
  bool answered_since(Instant at) const { return answered_at_ >= at; }

 private:
  struct Search;
  void hear(const Address& from, const wire::Leadership& told);
  Task<void> look_elsewhere(Address asked);
  size_t place_of(const Address& address);
  // Who can be talked to: the one that answered last if it still can, else whoever is there first.
  Task<Result<size_t>> find();
  Task<void> try_one(size_t which, Search* search);

  Env& env_;
  Awake* awake_;
  Links* links_;
  std::vector<Address> addresses_;
  Duration timeout_;
  size_t answering_ = 0;  // Which of addresses_ answered last.
  Instant answered_at_{};
  std::function<void(std::vector<Address>)> on_known_;
  std::function<void(const Address&)> on_heard_;
  std::function<std::string()> why_unreached_;
  Address leader_;  // As the one with the latest term says; empty: none is known.
  Address led_;     // The last one that was known.
  // By their own word. The leader may have more addresses than the one that the others name.
  std::set<Address> followers_;
  uint64_t term_ = 0;
  Notifier new_leader_{env_.executor};
};

}  // namespace understudy::client
