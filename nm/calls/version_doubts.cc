#include "nm/calls/version_doubts.h"

#include <algorithm>

#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/failover/untold_copies.h"

namespace understudy {
namespace {

// When that half acted last, at the latest.
int64_t failed_at_us(Catalogue* catalogue, const Pair& pair, const std::string& half) {
  constexpr uint32_t kLookedAt = 1000;
  int64_t us = catalogue->now_us();
  if (catalogue->was_not_listed(half)) return us;  // The events are those of a copy.
  const uint64_t last = catalogue->last_event();
  for (const EventRow& row : catalogue->events(last - std::min<uint64_t>(last, kLookedAt), kLookedAt)) {
    wire::Event event;
    if (!event.ParseFromString(row.content) || event.pair() != pair.name) continue;
    const bool went = event.server() == half && (event.kind() == "failed" || event.kind() == "left");
    if (went || event.kind() == "promoted") us = event.time_us();
  }
  return us;
}

bool lost_a_disk_lately(const Catalogue& catalogue, const Pair& pair) {
  return !pair.lost_disk.empty() && catalogue.now_us() - pair.lost_us < kLostShownUs;
}

}  // namespace

bool may_have_gone_with_a_disk(const Catalogue& catalogue, const Node& pending) {
  const Pair* pair = catalogue.pair(pending.pair);
  return pair != nullptr && lost_a_disk_lately(catalogue, *pair) && pending.created_us <= pair->lost_us;
}

std::optional<wire::ListFoldersReply::Doubt> doubt_about(Catalogue* catalogue, ServerLinks* links,
                                                         const FailoverDriver& failover, const Pair& pair) {
  wire::ListFoldersReply::Doubt doubt;
  doubt.set_pair(pair.name);
  const auto widen = [&doubt](uint64_t epoch, int64_t us) {
    doubt.set_before_epoch(std::max(doubt.before_epoch(), epoch));
    doubt.set_until_us(std::max(doubt.until_us(), us));
  };
  if (lost_a_disk_lately(*catalogue, pair))
    widen(number(pair.lost_before), std::min(pair.lost_us, failed_at_us(catalogue, pair, pair.lost_disk)));
  doubt.set_ends_soon(failover.monitor().serving(pair.name) &&
                      copies_are_told_soon(catalogue, links, pair.id));
  for (const ServerId half : {pair.home, pair.backup}) {
    const Server* server = catalogue->server(half);
    if (server == nullptr) continue;
    if (half == pair.acting && !failover.is_alive(server->name))
      widen(number(pair.epoch) + 1, catalogue->now_us());
    if (links->turned_away().contains(server->name) && !server->replaced) {
      widen(number(pair.epoch) + 1, catalogue->now_us());
      doubt.set_knows_more_names(server->name);
    }
    if (!server->may_have_unannounced || failover.returning().only_lags(server->name, server->incarnation))
      continue;
    widen(number(pair.epoch), failed_at_us(catalogue, pair, server->name));
    if (catalogue->was_not_listed(server->name)) doubt.set_knows_more_names(server->name);
    const ResyncProgress* resync = failover.returning().progress(server->name);
    if (resync != nullptr && !resync->compared) doubt.set_ends_soon(true);
  }
  return doubt.before_epoch() != 0 || doubt.ends_soon() ? std::optional(doubt) : std::nullopt;
}

}  // namespace understudy
