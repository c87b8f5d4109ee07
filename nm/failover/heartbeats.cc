#include "nm/failover/heartbeats.h"

#include <algorithm>

#include "common/base/bounded_time.h"
#include "common/base/line_budget.h"
#include "common/base/path.h"
#include "common/wire/peer.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/told_space.h"
#include "nm/failover/returning_halves.h"

namespace understudy {
namespace {

constexpr auto kReplicatedEvery = std::chrono::milliseconds(500);
constexpr auto kNamesSettledEvery = std::chrono::seconds(1);

}  // namespace

wire::HeartbeatReply Heartbeats::answer(const wire::HeartbeatRequest& request,
                                        const ReturningHalves& returning) {
  const bool only_lags = returning.only_lags(request.server(), request.incarnation());
  wire::HeartbeatReply reply;
  const auto answer =
      monitor_->heartbeat(request.server(), request.incarnation(), Epoch{request.epoch()}, env_.clock.now());
  reply.set_register_again(answer.register_again);
  reply.set_lease_epoch(number(answer.lease_epoch));
  links_->heard(request, env_.clock.now());
  std::optional<Instant> uploading_since;
  if (request.has_long_upload_ms()) uploading_since = env_.clock.now() - bounded_ms(request.long_upload_ms());
  monitor_->uploading(request.server(), uploading_since);
  monitor_->full(request.server(), refuses_content(request));
  monitor_->short_of_space(request.server(), is_nearly_out_of_space(request));
  if (answer.lease_epoch != kNoEpoch) {
    reply.set_lease_ms(monitor_->settings().lease() / std::chrono::milliseconds(1));
    tell_replicated(request.server(), answer.lease_epoch, returning, &reply);
  }
  reply.set_names_settled(names_settled());
  const auto [server, pair, partner, acting] = catalogue_->half(request.server());
  reply.set_may_trim(!answer.register_again && pair != nullptr && pair->acting != server->id &&
                     (server->in_sync || only_lags) && server->incarnation == request.incarnation());
  reply.set_is_filling(reply.may_trim() && !server->in_sync);
  const ServerLink* partner_link = partner == nullptr ? nullptr : links_->find(partner->name);
  reply.set_partner_can_go_on(partner_link != nullptr && !partner_link->last_heartbeat.disk_waits() &&
                              partner->in_sync && monitor_->state(partner->name) == MemberState::kAlive);
  reply.set_partner_files_gone(partner_link != nullptr && partner_link->last_heartbeat.files_gone());
  return reply;
}

Result<wire::SideHeartbeatReply> Heartbeats::answer(const wire::SideHeartbeatRequest& request) {
  // A server that cannot be told anything is not to be kept alive.
  ServerLink* link = links_->find(request.server());
  if (link == nullptr || link->incarnation != request.incarnation() || link->peer->closed())
    return fail(Code::kUnavailable, printable(request.server()) + " is not registered here");
  const auto answer =
      monitor_->heartbeat(request.server(), request.incarnation(), Epoch{request.epoch()}, env_.clock.now());
  const Instant now = env_.clock.now(), until = now + monitor_->settings().failure_timeout;
  const uint64_t carried = link->peer->received_bytes() + request.received_bytes();
  const bool flows = carried >= std::exchange(link->carried_bytes, carried) + kFullLineBytes;
  if (flows && now < link->late_until) {
    link->full_until = until;
    link->peer->renew_long_calls();  // Else what stands on the line would be sent again behind itself.
  }
  if (request.has_clock_us()) {
    link->late_until = until;
    link->clock_ahead_us = request.clock_us() - env_.clock.wall().time_since_epoch().count();
  }
  wire::SideHeartbeatReply reply;
  reply.set_lease_epoch(number(answer.lease_epoch));
  reply.set_lease_ms(monitor_->settings().lease() / std::chrono::milliseconds(1));
  reply.set_received_bytes(link->peer->received_bytes());
  return reply;
}

uint64_t Heartbeats::names_settled() {
  if (const Instant now = env_.clock.now(); now >= names_settled_at_) {
    names_settled_ = std::max(names_settled_, catalogue_->names_settled());
    names_settled_at_ = now + kNamesSettledEvery;
  }
  return names_settled_;
}

void Heartbeats::tell_replicated(const std::string& name, Epoch epoch, const ReturningHalves& returning,
                                 wire::HeartbeatReply* reply) {
  const auto [server, pair, partner, acting] = catalogue_->half(name);
  if (pair == nullptr || pair->epoch != epoch) return;
  Told& told = replicated_[name];
  const Instant now = env_.clock.now();
  if (now >= told.at + kReplicatedEvery || told.at == Instant{})
    told = {now,
            catalogue_->replicated(
                *server, partner != nullptr && returning.only_lags(partner->name, partner->incarnation))};
  reply->set_replicated_lsn(number(told.replicated.all));
  reply->set_other_is_new(partner != nullptr && !catalogue_->contents_known(partner->id));
  if (told.replicated.behind.empty()) return;
  reply->set_others_replicated_lsn(number(told.replicated.others));
  for (const auto& [file, lsn] : told.replicated.behind) {
    wire::FileBehind* behind = reply->add_files_behind();
    behind->set_file_id(number(file));
    behind->set_replicated_lsn(number(lsn));
  }
}

}  // namespace understudy
