#include "nm/failover/registration.h"

#include <utility>

#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"
#include "nm/servers/partition_orders.h"
#include "nm/servers/server_calls.h"

namespace understudy {

// A new start of a store proves the earlier one dead by the folder's lock, but a copy of the
// folder has a lock of its own: while the earlier one's connection lives, it is asked.
Task<Status> Registration::earlier_start_is_over(std::string server) {
  std::shared_ptr<Peer> earlier = links_->peer(server);
  if (!earlier || earlier->closed()) co_return Status{};
  wire::MemberStatRequest anything;
  anything.set_file_id(1);
  auto answer = co_await earlier->call(wire::MEMBER_STAT, anything.SerializeAsString(), {},
                                       failover_->monitor().settings().failure_timeout / 3);
  const Server* known = catalogue_->server(server);
  if (answer && known != nullptr) {
    co_return fail(Code::kConflict,
                   server + ": runs already, at " + known->address +
                       ", and this is a copy of its data folder; stop one of them, or give another --data");
  }
  if (earlier->closed() || links_->peer(server) != earlier) co_return Status{};
  co_return fail(Code::kUnavailable,
                 server + ": its earlier start is not known to be over; it is tried again");
}

// CONFLICT: another process runs under that name.
Task<Status> Registration::no_other_runs(wire::RegisterRequest request) {
  const Server* known = catalogue_->server(request.server());
  if (known == nullptr) co_return Status{};
  const bool another_folder = known->store_id != request.store_id() && !known->replaced;
  if (another_folder && links_->peer(request.server()) && failover_->is_alive(request.server())) {
    // A folder that was left out by mistake must not push out the one that serves.
    co_return fail(Code::kConflict,
                   request.server() + ": such a server runs already, at " + known->address +
                       ", with another data folder; stop that one first, or give another --name");
  }
  const bool another_start =
      known->store_id == request.store_id() && known->incarnation != request.incarnation();
  if (another_start) CO_RETURN_IF_ERROR(co_await earlier_start_is_over(request.server()));
  co_return Status{};
}

bool Registration::knows_other_start(const wire::RegisterRequest& request) const {
  const Server* known = catalogue_->server(request.server());
  const auto last = registered_.find(request.server());
  return known != nullptr && known->store_id == request.store_id() && last != registered_.end() &&
         last->second.incarnation != request.incarnation();
}

// An older copy of its folder was put back.
Task<void> Registration::tell_set_back(std::string name) {
  const auto [server, pair, partner, acting] = catalogue_->half(name);
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("set-back");
  event->set_pair(pair == nullptr ? "" : pair->name);
  event->set_server(name);
  std::string text =
      name + " came with an older copy of its data folder; it is compared with its other half, and filled";
  if (acting == server || (server != nullptr && server->may_have_unannounced)) {
    text +=
        ". If it did not stop in good order, what it acknowledged last and had not announced is lost with "
        "the newer one";
  }
  event->set_text(std::move(text));
  (void)co_await proposer_->propose(std::move(command));
}

Task<Result<wire::CommandOutcome>> Registration::into_log(wire::RegisterRequest request,
                                                          uint64_t connection_number) {
  const std::string& name = request.server();
  wire::Command command;
  *command.mutable_register_server()->mutable_request() = request;
  if (proposer_->all_know(kLevelOfOwedNames))
    command.mutable_register_server()->set_names_at_once(names_at_once_);
  command.mutable_register_server()->set_with_root(proposer_->all_know(kLevelOfNewStores));
  command.mutable_register_server()->set_ends_absence(proposer_->all_know(kLevelOfNewStores));
  command.mutable_register_server()->set_notes_set_back(proposer_->all_know(kLevelOfNotedSetBacks));
  const Server* known = catalogue_->server(name);
  if (known == nullptr || known->incarnation != request.incarnation()) {
    auto* event = command.add_events();
    event->set_kind("registered");
    event->set_server(name);
    event->set_text(name + " registered from " + request.address());
  }
  struct Waiting {
    FailoverDriver* failover;
    const std::string& server;
    ~Waiting() { failover->registers(server, false); }
  };
  failover_->registers(name, true);
  const Waiting waiting{failover_, name};
  bool new_incarnation = false;
  auto outcome = co_await proposer_->propose(command);
  while (outcome) {
    new_incarnation |= outcome->new_incarnation();
    if (outcome->rolled_back()) co_await tell_set_back(name);
    // It may have been taken for failed just now, behind its registration in the log: then it
    // stands there as failed, though it is here.
    const Server* now = catalogue_->server(name);
    if (now == nullptr || (!now->failed && !failover_->is_being_failed(name))) break;
    while (failover_->is_being_failed(name)) {
      auto changed = failover_->changed().wait();
      co_await changed;
    }
    CO_RETURN_IF_ERROR(check_newest(request, connection_number));
    command.clear_events();
    outcome = co_await proposer_->propose(command);
  }
  if (outcome) outcome->set_new_incarnation(new_incarnation);
  co_return outcome;
}

// What a server said over a connection that it has given up is not so any more. To believe that it holds no
// epoch would let another act beside it, and the end that its log had then would make it an older copy.
Status Registration::check_newest(const wire::RegisterRequest& request, uint64_t connection_number) const {
  const auto newest = registered_.find(request.server());
  if (newest == registered_.end() || newest->second.incarnation != request.incarnation() ||
      connection_number >= newest->second.connection)
    return {};
  return fail(Code::kUnavailable, request.server() + " registered over a newer connection");
}

wire::RegisterReply Registration::reply_for(const wire::RegisterRequest& request) const {
  wire::RegisterReply reply;
  const MonitorSettings& settings = failover_->monitor().settings();
  reply.set_cluster_id(catalogue_->cluster_id());
  reply.set_heartbeat_interval_ms(settings.heartbeat_interval / std::chrono::milliseconds(1));
  reply.set_failure_timeout_ms(settings.failure_timeout / std::chrono::milliseconds(1));
  reply.set_retain_versions(retention_.versions);
  reply.set_retain_age_ms(retention_.age.count());
  reply.set_retain_deleted_ms(retention_.deleted.count());
  const auto [server, pair, partner, acting] = catalogue_->half(request.server());
  reply.set_pair(pair->name);
  *reply.mutable_partitions() = partition_orders(*catalogue_, pair->id);
  const bool holds = request.serving() && Epoch{request.epoch()} == pair->epoch;
  if (holds && acting == server && failover_->monitor().serving(pair->name))
    reply.set_acting_epoch(number(pair->epoch));
  return reply;
}

Task<Result<wire::RegisterReply>> Registration::take(std::weak_ptr<Peer> connection,
                                                     uint64_t connection_number,
                                                     wire::RegisterRequest request) {
  const std::string& name = request.server();
  CO_RETURN_IF_ERROR(check_newest(request, connection_number));
  const auto registering = links_->begin(ServerLinks::Change::kRegistration, name);
  if (!registering) co_return fail(Code::kUnavailable, "a half of its pair is just being replaced");
  CO_RETURN_IF_ERROR(co_await no_other_runs(request));
  failover_->note_damage(name, request.damaged() ? request.incarnation() : 0);
  CO_ASSIGN_OR_RETURN(const auto outcome, co_await into_log(request, connection_number));
  // Held across the wait, it would keep its own connection alive, whose task this is.
  std::shared_ptr<Peer> peer = connection.lock();
  if (!peer || peer->closed()) co_return fail(Code::kUnavailable, name + " hung up");
  CO_RETURN_IF_ERROR(check_newest(request, connection_number));
  // What still waits on an older connection of this server waits in vain.
  if (auto older = links_->peer(name); older && older != peer) older->close();
  registered_[name] = {request.incarnation(), connection_number};
  links_->set({.server = name,
               .incarnation = request.incarnation(),
               .peer = peer,
               .reads_by_name = request.reads_by_name(),
               .moves_partitions = request.moves_partitions(),
               .last_heartbeat = {}});
  if (catalogue_->half(name).pair == nullptr) co_return fail(Code::kInternal, "registered without a pair");
  failover_->registered(request, outcome.new_incarnation());
  wire::RegisterReply reply = reply_for(request);
  reply.set_announced_lsn(outcome.announced_lsn());
  co_return reply;
}

}  // namespace understudy
