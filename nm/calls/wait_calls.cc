// WAIT: until both halves hold what was acknowledged when it began.
#include <algorithm>
#include <array>
#include <ranges>

#include "common/base/bounded_time.h"
#include "common/base/disk_marks.h"
#include "common/env/wait_until.h"
#include "nm/calls/cluster_calls.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/replication/replication_worker.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint64_t kDiskFullBytes = kContentLeavesFree + (1 << 20);
// A server that did not answer may do so by itself.
constexpr auto kLookAgain = std::chrono::milliseconds(100);
constexpr auto kSliceMax = std::chrono::seconds(10);
// Whoever finds its goals forgotten gets new ones, and waits for more.
constexpr auto kGoalsKeptFor = std::chrono::minutes(1);
constexpr size_t kWaitersMax = 4096;
constexpr size_t kMovedOneByOne = 32;  // Of more, the folders that they went to are waited for.
constexpr size_t kLostInOneTurn = 256;

bool is_full(const ServerLink* link) {
  if (link == nullptr) return false;
  const wire::HeartbeatRequest& beat = link->last_heartbeat;
  return beat.disk_free_bytes() < kDiskFullBytes || beat.reserve_bytes() < beat.reserve_wanted_bytes();
}

}  // namespace

uint64_t ClusterCalls::progress_of(const std::string& half) {
  const bool stuck = is_full(links_->find(half)) || failover_->worker(half)->refused().size() > 0;
  if (stuck) return 0;
  // On a very narrow line a single call outlasts a client's timeout.
  const bool is_coming = links_->line_is_full(half, env_.clock.now());
  return links_->taken_lsn(half) + (is_coming ? links_->find(half)->carried_bytes : 0);
}

ClusterCalls::Goals ClusterCalls::take_goals(uint64_t token) {
  auto waiter = waiters_.extract(token);
  return waiter ? std::move(waiter.mapped().goals) : Goals();
}

uint64_t ClusterCalls::keep_goals(Goals goals) {
  const Instant now = env_.clock.now();
  std::erase_if(waiters_, [now](const auto& one) { return one.second.until < now; });
  if (waiters_.size() >= kWaitersMax) return 0;
  const uint64_t token = env_.random.next() | 1;
  waiters_[token] = {std::move(goals), now + kGoalsKeptFor};
  return token;
}

bool ClusterCalls::is_whole(PairId id) const {
  const auto [pair, acting, other] = catalogue_->halves(id);
  return pair != nullptr && failover_->monitor().serving(pair->name) && other != nullptr && other->in_sync &&
         links_->peer(other->name);
}

Task<bool> ClusterCalls::has_nothing_of(PairId id, Instant end, Goals* goals) {
  auto may_have = [&] {
    auto moves_there = [id](const auto& one) { return one.second.to == id && one.second.is_begun(); };
    return goals->tree->may_have(id) || std::ranges::any_of(catalogue_->moves(), moves_there);
  };
  const Pair* pair = catalogue_->pair(id);
  if (pair == nullptr || may_have()) co_return false;
  // A deleted file is in no tree, but its deletion may be of this one.
  for (const ServerId half : std::array{pair->home, pair->backup}) {
    if (half == kNoServer) continue;
    QueueWalks::Walk* walk = &goals->for_deletions[half];
    auto looking = walks_.left({half, {}, goals->scope, &Lag::versions, /*urgent=*/!walk->last}, walk, end);
    const auto left = co_await looking;
    if (!left || left->versions > 0 || left->cut_short) co_return false;
  }
  co_return !may_have();
}

Task<std::vector<PairId>> ClusterCalls::pairs_for_folder(FileId folder, Instant end, Goals* goals) {
  if (!goals->tree) goals->tree.emplace(catalogue_, folder);
  PairsOfTree& tree = *goals->tree;
  const auto ids = std::views::keys(catalogue_->pairs());
  auto is_whole_pair = [this](PairId id) { return is_whole(id); };
  auto is_in_doubt = [&](PairId id) { return !is_whole(id) && !tree.is_known(id); };
  // The folders themselves are to be on two disks, too.
  while (std::ranges::any_of(ids, is_whole_pair) && std::ranges::any_of(ids, is_in_doubt)) {
    tree.look();
    if (env_.clock.now() >= end) break;
    co_await yield_now(env_);
  }
  const bool any_whole = std::ranges::any_of(ids, is_whole_pair);
  std::vector<PairId> pairs;
  for (const PairId id : std::vector(ids.begin(), ids.end())) {
    if (!any_whole || is_whole(id) || !co_await has_nothing_of(id, end, goals)) pairs.push_back(id);
  }
  co_return pairs;
}

Task<bool> ClusterCalls::has_lost_file(FileId folder) {
  FileId file = kNoFile;
  for (size_t looked_at = 1;; ++looked_at) {
    const auto next = catalogue_->lost().upper_bound(file);
    if (next == catalogue_->lost().end()) co_return false;
    file = next->first;
    if (catalogue_->is_under(file, folder)) co_return true;
    if (looked_at % kLostInOneTurn == 0) co_await yield_now(env_);
  }
}

Result<ClusterCalls::Goals> ClusterCalls::goals_for(const std::string& path) {
  Goals goals{.scope = kRootFolder, .moves_seen = catalogue_->applied_index()};
  if (path.empty() || path == "/") return goals;
  ASSIGN_OR_RETURN(const Node node, catalogue_->find(path));
  goals.scope = node.id;
  if (node.kind != NodeKind::kLink) return goals;
  if (const auto target = catalogue_->find(path, /*follow_link=*/true)) goals.then = {target->id};
  return goals;
}

void ClusterCalls::follow_moves(Goals* goals) {
  const RecentMoves& moves = catalogue_->recent_moves();
  const uint64_t seen = std::exchange(goals->moves_seen, catalogue_->applied_index());
  const auto node = catalogue_->node(goals->scope);
  if (goals->scope == kRootFolder || (node && node->kind != NodeKind::kFolder && goals->then.empty())) return;
  const auto is_inside = [&](FileId id) {
    const auto has_it = [&](FileId scope) { return catalogue_->is_under(id, scope); };
    return has_it(goals->scope) || std::ranges::any_of(goals->then, has_it);
  };
  if (!moves.has_all_behind(seen)) goals->then = {kRootFolder};
  for (const RecentMoves::Move& move : moves.behind(seen)) {
    const auto is_scope = [goals](FileId id) { return id == goals->scope || goals->then.contains(id); };
    const bool was_inside = std::ranges::any_of(move.from, is_scope);
    const auto moved = was_inside ? catalogue_->node(move.node) : std::nullopt;
    if (!moved || moved->kind == NodeKind::kLink) continue;
    // One that has been outside may have been passed over, although it is back.
    if (is_inside(moved->id) && is_inside(move.to)) continue;
    goals->then.insert(goals->then.size() < kMovedOneByOne ? moved->id : moved->parent);
    if (goals->then.size() > 2 * kMovedOneByOne) goals->then = {kRootFolder};
  }
}

Task<Result<wire::WaitReply>> ClusterCalls::wait(wire::WaitRequest request) {
  const Instant end = env_.clock.now() + std::min<Duration>(bounded_ms(request.wait_ms()), kSliceMax);
  // It stays with what had the path when it began.
  Goals goals = take_goals(request.token());
  if (goals.scope == kNoFile || (!goals.is_further && !catalogue_->path_of(goals.scope))) {
    if (goals.scope != kNoFile) follow_moves(&goals);
    auto moved_out = std::move(goals.then);
    CO_ASSIGN_OR_RETURN(goals, goals_for(request.path()));
    goals.then.merge(moved_out);
  }
  goals.only_for_whole_pairs = request.only_for_whole_pairs();
  while (true) {
    CO_ASSIGN_OR_RETURN(wire::WaitReply reply, co_await wait_for_scope(&goals, end));
    follow_moves(&goals);
    if (!reply.done()) {
      reply.set_token(keep_goals(std::move(goals)));
      co_return reply;
    }
    reply.set_lost(goals.lost |= reply.lost());
    if (goals.then.empty()) co_return reply;
    goals.scope = goals.then.extract(goals.then.begin()).value();
    goals.is_further = true;
    goals.tree.reset();
    goals.for_deletions.clear();
    for (auto& [pair, goal] : goals.at) goal.at_primary = goal.at_other = {};
  }
}

Task<Result<wire::WaitReply>> ClusterCalls::wait_for_scope(Goals* outliving, Instant end) {
  Goals& goals = *outliving;
  const FileId scope = goals.scope;
  const auto node = catalogue_->node(scope);
  const NodeKind kind = node ? node->kind : NodeKind::kFolder;
  std::vector<PairId> pairs;
  if (kind == NodeKind::kFile) pairs.push_back(node->pair);
  if (kind != NodeKind::kFile && scope != kRootFolder) {
    pairs = co_await pairs_for_folder(scope, end, &goals);
  } else if (kind != NodeKind::kFile) {
    pairs = catalogue_->pair_ids();
  }
  wire::WaitReply all;
  all.set_done(true);
  for (PairId id : pairs) {
    const Instant until = goals.only_for_whole_pairs && !is_whole(id) ? env_.clock.now() : end;
    auto one = co_await wait_for_pair(id, scope, until, &goals.at[id]);
    if (!one) co_return std::unexpected(one.error());
    if (all.done() && !one->done()) all.clear_why();
    all.set_done(all.done() && one->done());
    all.set_files_left(all.files_left() + one->files_left());
    all.set_bytes_left(all.bytes_left() + one->bytes_left());
    if (!one->done()) all.set_taken_lsn(all.taken_lsn() + one->taken_lsn());
    if (all.why().empty() && all.done() == one->done()) all.set_why(one->why());
  }
  if (all.done()) {
    all.set_lost(kind == NodeKind::kFolder ? co_await has_lost_file(scope)
                                           : catalogue_->lost().contains(scope));
    co_return all;
  }
  for (const auto& [id, goal] : goals.at)
    all.set_taken_lsn(all.taken_lsn() + goal.at_primary.first_pages + goal.at_other.first_pages);
  for (const auto& [half, walk] : goals.for_deletions) all.set_taken_lsn(all.taken_lsn() + walk.first_pages);
  co_return all;
}

wire::WaitReply ClusterCalls::wait_reply(const std::string& acting, const Server& other, Lag at_primary,
                                         Lag left) {
  wire::WaitReply reply;
  if (at_primary.files > 0 || at_primary.cut_short) {
    reply.set_files_left(at_primary.files);
    reply.set_bytes_left(at_primary.bytes);
    reply.set_why("the newest versions are only on " + other.name);
    const bool come_back = failover_->returning().progress(other.name) != nullptr;
    reply.set_taken_lsn(come_back ? links_->taken_lsn(acting) : 0);
    return reply;
  }
  reply.set_files_left(left.jobs);
  reply.set_bytes_left(left.bytes);
  const bool is_rescuing = failover_->worker(other.name)->holds_back();
  // The half goes on taking what others write then, and is no nearer to being in sync.
  const bool waits_for_room = is_rescuing && failover_->returning().progress(other.name) == nullptr;
  if (!waits_for_room)
    reply.set_taken_lsn(progress_of(other.name) + (is_rescuing ? links_->taken_lsn(acting) : 0));
  // Nothing queued proves nothing while the half has not been compared.
  reply.set_done(left.jobs == 0 && !left.cut_short && other.in_sync && links_->peer(other.name));
  if (!reply.done()) {
    const ServerLink* link = links_->find(other.name);
    const RefusedJobs& refused = failover_->worker(other.name)->refused();
    reply.set_why(other.name + (link == nullptr      ? " is away"
                                : is_full(link)      ? " has no disk space left"
                                : refused.size() > 0 ? " does not take all of it: " + refused.why()
                                                     : " is catching up"));
    if (left.cut_short && left.jobs > 0) *reply.mutable_why() += "; not all were counted";
    return reply;
  }
  // What was damaged before it was copied ends its job too (docs/disk.md).
  for (const std::string& half : {other.name, acting}) {
    const ServerLink* told = links_->find(half);
    if (told != nullptr && told->last_heartbeat.scrub().damaged() > 0)
      reply.set_why(half + " holds damage that is not repaired; EVENTS says whether a content is lost");
  }
  return reply;
}

Task<void> ClusterCalls::ask_to_flush(std::string acting, Flushing* flushing) {
  flushing->reply = co_await call_server<wire::FlushReply>(links_, acting, wire::FLUSH, wire::FlushRequest());
  flushing->answered.notify_all();
}

Task<bool> ClusterCalls::set_goal(PairId id, Instant end, Goal* goal) {
  const auto [pair, acting, other] = catalogue_->halves(id);
  const ServerId acting_id = acting->id;
  const Epoch epoch = pair->epoch;
  if (!goal->flushing || goal->flushing->under != epoch) {
    goal->flushing = std::make_shared<Flushing>(env_.executor, epoch);
    goal->flushing->asking.spawn(ask_to_flush(acting->name, goal->flushing.get()));
  }
  const Instant until = std::max<Instant>(end, env_.clock.now() + kLookAgain);
  if (!goal->flushing->reply) co_await wait_until(env_, {&goal->flushing->answered}, until);
  if (!goal->flushing->reply) co_return false;
  const Result<wire::FlushReply> flushed = *std::exchange(goal->flushing, nullptr)->reply;
  const Pair* now = catalogue_->pair(id);
  if (!flushed || now == nullptr || now->epoch != epoch || now->acting != acting_id) co_return false;
  *goal = {epoch, {Lsn{flushed->announced_lsn()}, catalogue_->last_job_sequence(), catalogue_->time_us()}};
  co_return true;
}

Task<Result<wire::WaitReply>> ClusterCalls::wait_for_pair(PairId id, FileId scope, Instant end, Goal* goal) {
  wire::WaitReply reply;
  while (true) {
    const uint64_t seen = catalogue_->applied_index();
    const auto [pair, acting, other] = catalogue_->halves(id);
    if (pair == nullptr) {
      // It has retired, and all that it had is elsewhere, on two machines.
      reply.set_done(true);
      reply.clear_why();
      co_return reply;
    }
    if (acting == nullptr || !failover_->monitor().serving(pair->name)) {
      reply.set_why(pair->name + " has no acting primary");
    } else if (goal->under != pair->epoch) {
      const std::string name = acting->name, other_name = other == nullptr ? "" : other->name;
      if (co_await set_goal(id, end, goal)) continue;
      reply.set_why(name + " has not announced all of its versions");
      const Server* announcing = catalogue_->server(name);
      if (announcing != nullptr && links_->peer(other_name))
        reply.set_taken_lsn(number(announcing->announced_lsn) + progress_of(other_name));
    } else if (other == nullptr) {
      reply.set_why(pair->name + " has no backup yet");
    } else {
      const Goal::Other was{other->in_sync, other->incarnation};
      if (std::exchange(goal->other, was) != was) goal->at_primary = goal->at_other = {};
      const ServerId acting_id = acting->id, other_id = other->id;
      const bool urgent = is_whole(id);
      auto at_acting = walks_.left({acting_id, {}, scope, &Lag::files, urgent}, &goal->at_primary, end);
      const auto at_primary = co_await at_acting;
      std::optional<Lag> left;
      if (at_primary && at_primary->files == 0 && !at_primary->cut_short) {
        auto at_other =
            walks_.left({other_id, goal->queued, scope, &Lag::jobs, urgent}, &goal->at_other, end);
        left = co_await at_other;
      }
      const auto now = catalogue_->halves(id);
      if (now.other == nullptr || now.other->id != other_id || now.pair->epoch != goal->under ||
          Goal::Other{now.other->in_sync, now.other->incarnation} != was ||
          !failover_->monitor().serving(now.pair->name))
        continue;
      reply = wait_reply(now.acting->name, *now.other, at_primary.value_or(Lag()),
                         left.value_or(Lag{.cut_short = true}));
      if (reply.done()) co_return reply;
      const std::vector<Job> found = std::exchange(goal->at_other.found, {});
      if (left && scope != kRootFolder) failover_->worker(now.other->name)->let_pass(found, *left);
    }
    const Instant now = env_.clock.now();
    if (now >= end || !waits_) co_return reply;
    if (catalogue_->applied_index() != seen) continue;
    co_await wait_until(env_, {&catalogue_->applied(), &failover_->changed()},
                        std::min<Instant>(end, now + kLookAgain));
  }
}

}  // namespace understudy
