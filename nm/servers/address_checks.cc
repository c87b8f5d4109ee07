#include "nm/servers/address_checks.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/reachable_address.h"

namespace understudy {
namespace {

constexpr auto kAddressAnswersWithin = std::chrono::seconds(3);
constexpr auto kAddressAgainSoon = std::chrono::seconds(2), kAddressAgainLater = std::chrono::seconds(30);
constexpr int kAddressTries = 3;

}  // namespace

void AddressChecks::registered(const std::string& server, const Address& shown, bool typed) {
  const std::shared_ptr<Peer> peer = links_->peer(server);
  const Server* known = catalogue_->server(server);
  if (!peer || known == nullptr) return;
  const Address from = host_of(peer->address());
  const bool other_family = host_of(shown) == "0.0.0.0" && from.starts_with('[');
  if (!typed && host_of(known->address) == from && !known->address.ends_with(":0") && !other_family) return;
  tasks_.spawn(check(server, known->address, peer));
}

Task<void> AddressChecks::check(std::string server, Address address, std::weak_ptr<Peer> connection) {
  for (int failed = 1;; ++failed) {
    auto connecting = env_.net.connect(address, kAddressAnswersWithin);
    const auto reached = co_await connecting;
    ServerLink* link = links_->find(server);
    if (link == nullptr || link->peer != connection.lock()) co_return;
    if (reached && (*reached)->identity().may_be(PeerIdentity::Role::kStorageServer, server)) {
      link->address_unreached = false;
      told_.erase(server);
      co_return;
    }
    if (failed == kAddressTries) {
      link->address_unreached = true;
      co_await tell(server, address, host_of(link->peer->address()),
                    reached ? "another server answers there" : reached.error().message);
    }
    co_await sleep_for(env_, failed < kAddressTries ? kAddressAgainSoon : kAddressAgainLater);
  }
}

Task<void> AddressChecks::tell(std::string server, Address address, Address from, std::string why) {
  if (std::exchange(told_[server], address) == address) co_return;
  wire::Command command;
  command.mutable_add_events();
  wire::Event* event = command.add_events();
  event->set_kind("unreachable");
  event->set_server(server);
  event->set_text(
      fmt::format("{} comes from {}, and clients are sent to {}, where the name node does not reach it ({}); "
                  "check its --listen and --advertise",
                  server, from, address, why));
  log_warning(event->text());
  (void)co_await proposer_->propose(std::move(command));
}

}  // namespace understudy
