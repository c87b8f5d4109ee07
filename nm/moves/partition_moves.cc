#include "nm/moves/partition_moves.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/bounded_time.h"
#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/core/move_turns.h"
#include "nm/failover/failover_driver.h"
#include "nm/servers/partition_orders.h"

namespace understudy {
namespace {

// Where contents come through here, a few moves take all that this name node can carry.
constexpr MoveLimits kRelayed = {.at_once = 4, .of_a_pair = 4, .waiting = 12};
// Each has a connection and a window of its own: more of them would flood a narrow line.
constexpr MoveLimits kDirect = {.at_once = 256, .of_a_pair = 4, .waiting = 64, .small_as_one = 1};
constexpr Duration kLookAtMovesEvery = std::chrono::milliseconds(500);
constexpr Duration kMoveWaitMax = std::chrono::seconds(10);

// By files, or by bytes where few files are big. All, as long as the pairs have not been compared.
double part_left(const PartitionMove& move, const CopyProgress& progress) {
  auto part = [](uint64_t some, uint64_t all) {
    return all == 0 ? 1 : static_cast<double>(some) / static_cast<double>(all);
  };
  return std::min(part(progress.files_left, progress.files_total),
                  part(move.bytes - std::min(move.bytes, progress.relayed_bytes), move.bytes));
}

}  // namespace

PartitionMoves::PartitionMoves(Env& env, uint64_t bytes_per_s, bool direct, Catalogue* catalogue,
                               Proposer* proposer, ServerLinks* links, FailoverDriver* failover)
    : env_(env),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links),
      failover_(failover),
      pace_(env, catalogue, bytes_per_s),
      direct_(direct && bytes_per_s == 0),
      changed_(env.executor),
      tasks_(env.executor) {}

PartitionMoves::~PartitionMoves() { tasks_.cancel(); }

Task<void> PartitionMoves::run() {
  while (true) {
    begin_due();
    tell_new_ones();
    co_await wait_until(env_, {&changed_, &failover_->changed()}, env_.clock.now() + kLookAtMovesEvery);
  }
}

void PartitionMoves::begin_due() {
  // What has begun goes on, however many that are.
  for (const auto& [id, move] : catalogue_->moves()) {
    if (move.is_begun() && !under_way_.contains(id)) begin(id);
  }
  if (catalogue_->moves_paused() || !proposer_->all_know(kLevelOfMoves)) return;
  std::vector<WantedMove> wanted;
  for (const auto& [id, move] : catalogue_->moves()) {
    const auto mover = under_way_.find(id);
    const bool under_way = mover != under_way_.end();
    wanted.push_back({.id = id,
                      .from = number(move.from),
                      .to = number(move.to),
                      .under_way = under_way,
                      .waits = under_way && !mover->second->waits_for().empty(),
                      .in_the_way = !under_way && (catalogue_->is_moving(move.from, move.partition) ||
                                                   catalogue_->is_moving(move.to, move.partition)),
                      .small = move.is_begun() && is_small(move)});
  }
  for (uint64_t id : moves_to_begin(wanted, direct_ ? kDirect : kRelayed)) begin(id);
}

void PartitionMoves::begin(uint64_t id) {
  under_way_[id] = std::make_unique<PartitionMover>(env_, id, catalogue_, proposer_, links_, failover_,
                                                    &pace_, &changed_, direct_);
  tasks_.spawn(move(id));
}

Task<void> PartitionMoves::move(uint64_t id) {
  auto moving = under_way_.at(id)->run();
  co_await moving;
  under_way_.erase(id);
  changed_.notify_all();
}

// Whoever has registered since it was told last knows how things stand; it is to be so, too. Also where
// nothing moves any more: a move may have been given up, or forgotten with the catalogue, while the server
// was away.
void PartitionMoves::tell_new_ones() {
  for (const auto& [id, server] : catalogue_->servers()) {
    std::shared_ptr<Peer> peer = links_->peer(server.name);
    if (!peer || told_[server.name].lock() == peer) continue;
    told_[server.name] = peer;
    tasks_.spawn(tell_one(server.name));
  }
}

Task<void> PartitionMoves::tell_one(std::string server) {
  const Status told = co_await order_partitions(catalogue_, links_, server);
  if (told) co_return;
  log_info(server + " does not fit the map of partitions yet: " + told.error().to_string());
  told_.erase(server);
}

Task<Result<wire::MovePartitionReply>> PartitionMoves::move_partition(wire::MovePartitionRequest request,
                                                                      std::string user) {
  const Instant end = env_.clock.now() + std::min<Duration>(bounded_ms(request.wait_ms()), kMoveWaitMax);
  CO_ASSIGN_OR_RETURN(const Node node, catalogue_->find(request.path()));
  if (node.kind != NodeKind::kFile)
    co_return fail(Code::kInvalid, printable(request.path()) + ": is no file");
  const Pair* to = catalogue_->pair(request.to());
  if (to == nullptr)
    co_return fail(Code::kNotFound, printable(request.to()) + ": no such pair; STATUS names them");
  if (!proposer_->all_know(kLevelOfMoves))
    co_return fail(Code::kUnavailable, "a name node runs an older program; upgrade it first");
  const PairId target = to->id;
  wire::MovePartitionReply reply;
  reply.set_partition(partition_of(node.id));
  if (node.pair != target) {
    wire::Command command;
    *command.mutable_request() = request.request();
    command.set_user(std::move(user));
    auto* move = command.mutable_plan_moves()->add_moves();
    move->set_partition(reply.partition());
    move->set_from(catalogue_->pair(node.pair)->name);
    move->set_to(request.to());
    auto outcome = co_await proposer_->propose(std::move(command));
    if (!outcome) co_return std::unexpected(outcome.error());
    changed_.notify_all();
  }
  while (true) {
    auto moving = std::ranges::find_if(catalogue_->moves(), [&](const auto& one) {
      return one.second.partition == reply.partition() && one.second.to == target;
    });
    const auto now = catalogue_->node(node.id);
    reply.set_pair(now ? catalogue_->pair(now->pair)->name : "");
    reply.set_done(moving == catalogue_->moves().end());
    reply.clear_why();
    if (reply.done()) co_return reply;
    reply.set_files(moving->second.files);
    auto mover = under_way_.find(moving->first);
    reply.set_why(mover == under_way_.end() ? "it waits for its turn" : mover->second->waits_for());
    if (env_.clock.now() >= end) co_return reply;
    co_await wait_until(env_, {&changed_}, std::min<Instant>(end, env_.clock.now() + kLookAtMovesEvery));
  }
}

void PartitionMoves::tell(wire::StatusReply* status) const {
  status->set_map_version(catalogue_->map_version());
  status->set_moves_paused(catalogue_->moves_paused());
  for (const auto& [id, move] : catalogue_->moves()) {
    if (!move.is_begun()) {
      status->set_moves_waiting(status->moves_waiting() + 1);
      continue;
    }
    auto* told = status->add_moves();
    told->set_partition(move.partition);
    told->set_from(catalogue_->pair(move.from)->name);
    told->set_to(catalogue_->pair(move.to)->name);
    told->set_files_total(move.files);
    told->set_bytes_total(move.bytes);
    told->set_left_ms(-1);
    auto mover = under_way_.find(id);
    if (mover == under_way_.end()) continue;
    told->set_waits_for(mover->second->waits_for());
    if (move.state != MoveState::kCopying) continue;
    const CopyProgress progress = mover->second->progress();
    const double left = part_left(move, progress);
    told->set_files_left(progress.files_left);
    told->set_bytes_left(static_cast<uint64_t>(left * static_cast<double>(move.bytes)));
    if (progress.advanced && left < 1) {
      const std::chrono::duration<double, std::milli> took = env_.clock.now() - progress.began;
      told->set_left_ms(static_cast<int64_t>(took.count() * left / (1 - left)));
    }
  }
}

}  // namespace understudy
