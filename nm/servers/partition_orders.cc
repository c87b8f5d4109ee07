#include "nm/servers/partition_orders.h"

#include "common/wire/moves.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"

namespace understudy {

wire::PartitionOrders partition_orders(const Catalogue& catalogue, PairId pair) {
  wire::PartitionOrders orders;
  orders.set_index(catalogue.applied_index());
  for (const PartitionPlace& place : catalogue.places().places_of(pair)) {
    if (place.left == 0) continue;
    auto* left = orders.add_left();
    left->set_partition(place.partition);
    left->set_since(place.left);
    left->set_let_go(place.let_go);
    left->set_none(!catalogue.places().holds(pair, place.partition));
  }
  for (const auto& [id, move] : catalogue.moves()) {
    if (move.to != pair) continue;
    if (move.state == MoveState::kCopying) orders.add_arriving(move.begun);
    if (move.state == MoveState::kSwitched || move.state == MoveState::kLettingGo)
      orders.add_arrived(move.begun);
  }
  return orders;
}

Task<Status> order_partitions(Catalogue* catalogue, ServerLinks* links, std::string server,
                              Duration timeout) {
  const Pair* pair = catalogue->half(server).pair;
  if (pair == nullptr) co_return fail(Code::kInternal, server + " has no pair");
  // A program from before moves has nothing that it could let go of.
  if (const ServerLink* link = links->find(server); link != nullptr && !link->moves_partitions)
    co_return Status{};
  wire::OrderPartitionsRequest request;
  *request.mutable_orders() = partition_orders(*catalogue, pair->id);
  const auto type = static_cast<wire::MessageType>(wire::ORDER_PARTITIONS);
  auto done = co_await call_server<wire::Done>(links, server, type, request, timeout);
  if (!done) co_return std::unexpected(done.error());
  co_return Status{};
}

}  // namespace understudy
