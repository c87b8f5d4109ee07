#include "nm/failover/damaged_halves.h"

#include <fmt/format.h>

#include "common/base/amounts.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/hint_delivery.h"
#include "nm/replication/missing_versions.h"
#include "nm/servers/partition_orders.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr Duration kLookAtDamagedEvery = std::chrono::milliseconds(100);
constexpr Duration kHintsAgainAfter = std::chrono::seconds(1);  // Each attempt lists all its files.
// Writes that are under way together become hints in any order.
constexpr uint32_t kPromisedAskedFor = 256;

Task<void> ask_for_version(ServerLinks* links, std::string server, FileId file, Version version,
                           Result<bool>* has_all) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  const auto stat = co_await call_server<wire::MemberStatReply>(links, server, wire::MEMBER_STAT, ask);
  if (!stat) *has_all = std::unexpected(stat.error());
  if (stat && *has_all && from_wire(stat->head()) < version) *has_all = false;
}

}  // namespace

bool DamagedHalves::registered(const wire::RegisterRequest& request) {
  const auto [server, pair, partner, acting] = catalogue_->half(request.server());
  if (pair == nullptr || is_held(*server)) return false;
  held_.erase(server->name);
  if (!server->in_sync || partner == nullptr) return false;
  if (!request.damaged() && (acting != server || catalogue_->hint_totals(partner->id).sync_hints == 0))
    return false;
  // A server says that it is damaged for as long as it runs, so also when it was filled or looked at since.
  const bool serves = request.serving() && Epoch{request.epoch()} == pair->epoch;
  if (serves || (acting != server && partner->in_sync)) return false;
  held_[server->name] = {.incarnation = request.incarnation(), .may_be_whole = !request.damaged()};
  return true;
}

const DamagedHalves::Held* DamagedHalves::find(const std::string& server, Incarnation incarnation) const {
  const auto held = held_.find(server);
  return held != held_.end() && held->second.incarnation == incarnation ? &held->second : nullptr;
}

uint64_t DamagedHalves::files_awaited(const Server& server) const {
  const Held* held = find(server.name, server.incarnation);
  return held == nullptr || held->in_vain ? 0 : held->files_awaited;
}

void DamagedHalves::stop_waiting(const std::string& server) {
  if (const auto held = held_.find(server); held != held_.end()) held->second.in_vain = true;
}

bool DamagedHalves::partner_may_take_over(const std::string& server) const {
  const Server* partner = catalogue_->half(server).partner;
  return partner != nullptr && !partner->store_id.empty() && catalogue_->contents_known(partner->id);
}

Task<void> DamagedHalves::look_after(std::string server, Incarnation incarnation) {
  for (;;) {
    if (find(server, incarnation) != nullptr && links_->peer(server)) co_await step(server, incarnation);
    if (find(server, incarnation) == nullptr) co_return;
    auto pause = sleep_for(env_, kLookAtDamagedEvery);
    co_await pause;
  }
}

Task<Result<bool>> DamagedHalves::has_newest_promised(std::string server) {
  const Server* partner = catalogue_->half(server).partner;
  if (partner == nullptr) co_return true;
  std::map<FileId, Version> promised;
  for (const Hint& hint : catalogue_->newest_promised(partner->id, kPromisedAskedFor))
    promised[hint.object] = std::max(promised[hint.object], hint.version);
  Result<bool> has_all = true;
  TaskGroup asking(env_.executor);
  for (const auto& [file, version] : promised)
    asking.spawn(ask_for_version(links_, server, file, version, &has_all));
  co_await asking.join();
  co_return has_all;
}

// What fails is tried again by the next one.
Task<void> DamagedHalves::step(std::string server, Incarnation incarnation) {
  // Until then it may list none of the files that came by a move.
  if (!catalogue_->places().empty() && !find(server, incarnation)->fits_partitions) {
    const Status ordered = co_await order_partitions(catalogue_, links_, server);
    if (find(server, incarnation) == nullptr || (!ordered && ordered.error().code == Code::kUnavailable))
      co_return;
    held_[server].fits_partitions = ordered.has_value();
    if (ordered) held_[server].files_awaited = 0;  // They may have been counted on a full disk.
  }
  const Held held = *find(server, incarnation);
  if (held.may_be_whole) {
    const auto whole = co_await has_newest_promised(server);
    if (!whole || find(server, incarnation) == nullptr) co_return;
    held_[server].may_be_whole = false;
    if (*whole) release(server);
  } else if (held.in_vain || !partner_may_take_over(server)) {
    Status back = co_await delivery_->bring_what_it_lost(server);
    if (back) back = co_await delivery_->salvage(server, /*damaged=*/true);
    if (find(server, incarnation) == nullptr) co_return;
    if (!back) co_return co_await wait_again(server, back.error());
    const auto queued = co_await queue_missing(env_, catalogue_, proposer_, links_, server);
    if (queued && find(server, incarnation) != nullptr) release(server);
  } else if (held.files_awaited == 0) {
    const auto files = co_await count_only_on_partner(env_, catalogue_, links_, server);
    if (!files || find(server, incarnation) == nullptr || !partner_may_take_over(server)) co_return;
    if (*files == 0) co_return release(server);
    held_[server].files_awaited = *files;
    const auto [self, pair, partner, acting] = catalogue_->half(server);
    std::string why = fmt::format(
        "its log lost versions of {0}, which come back with {1}; start {1}, or PROMOTE {2} --force",
        counted(*files, "file"), partner->name, pair->name);
    co_await tell(server, std::move(why));
  }
}

// It cannot go on alone either, so its partner is tried again: that one may be the first to have room.
Task<void> DamagedHalves::wait_again(std::string server, Error why) {
  Held& held = held_.at(server);
  held.in_vain = false;
  if (links_->peer(server) && held.told.insert(why.code).second)
    co_await tell(server, "it does not get the hints of versions that its log lost (" + why.message + ")");
  auto pause = sleep_for(env_, kHintsAgainAfter);
  co_await pause;
}

Task<void> DamagedHalves::tell(std::string name, std::string why) {
  const Pair* pair = catalogue_->half(name).pair;
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("damaged");
  event->set_pair(pair->name);
  event->set_server(name);
  event->set_text(name + " takes no writes: " + why);
  (void)co_await proposer_->propose(std::move(command));
}

}  // namespace understudy
