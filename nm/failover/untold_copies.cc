#include "nm/failover/untold_copies.h"

#include <algorithm>
#include <span>

#include "common/base/amounts.h"
#include "common/base/log.h"
#include "common/env/wait_until.h"
#include "common/wire/integrity.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/copies_walk.h"
#include "nm/failover/failover_driver.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr Duration kCopiesSoughtAgain = std::chrono::seconds(1);
constexpr size_t kCopiesInCommand = 500;

}  // namespace

bool may_have_untold_copies(Catalogue* catalogue, ServerLinks* links, PairId id) {
  const auto [pair, acting, other] = catalogue->halves(id);
  if (acting == nullptr || other == nullptr || other->in_sync) return false;
  const ServerLink* link = links->find(acting->name);
  return (other->may_have_unannounced || pair->lost_disk == other->name) && link != nullptr &&
         link->copies_told_in != pair->epoch;
}

bool copies_are_told_soon(Catalogue* catalogue, ServerLinks* links, PairId id) {
  return may_have_untold_copies(catalogue, links, id) &&
         !links->find(catalogue->halves(id).acting->name)->no_room_for_copies;
}

Task<void> until_copies_are_told(Env& env, Catalogue* catalogue, ServerLinks* links, std::string returning) {
  constexpr Duration kToldWithin = std::chrono::seconds(30), kAskedEvery = std::chrono::milliseconds(10);
  for (const Instant end = env.clock.now() + kToldWithin; env.clock.now() < end;) {
    const Server* half = catalogue->server(returning);
    if (half == nullptr || !copies_are_told_soon(catalogue, links, half->pair)) break;
    co_await sleep_for(env, kAskedEvery);
  }
}

UntoldCopies::UntoldCopies(Env& env, Catalogue* catalogue, ServerLinks* links, FailoverDriver* failover,
                           Announcements* announcements)
    : env_(env),
      catalogue_(catalogue),
      links_(links),
      failover_(failover),
      announcements_(announcements),
      tasks_(env.executor) {
  tasks_.spawn(run());
}

Task<void> UntoldCopies::run() {
  while (true) {
    co_await wait_until(env_, {&failover_->changed()}, env_.clock.now() + kCopiesSoughtAgain);
    for (const auto& [id, pair] : catalogue_->pairs()) {
      const bool is_due =
          may_have_untold_copies(catalogue_, links_, id) && failover_->monitor().serving(pair.name);
      if (is_due && at_work_.insert(id).second) tasks_.spawn(look_after(id));
    }
  }
}

Task<void> UntoldCopies::look_after(PairId id) {
  if (const auto [pair, acting, other] = catalogue_->halves(id); acting != nullptr) {
    const std::string name = acting->name;
    const Epoch epoch = pair->epoch;
    const Status told = co_await tell(id, name, epoch);
    const bool is_older_program = !told && told.error().code == Code::kInvalid;
    if (ServerLink* link = links_->find(name)) {
      if (told || is_older_program) link->copies_told_in = epoch;
      link->no_room_for_copies = !told && told.error().code == Code::kNoSpace;
    }
    if (!told) co_await sleep_for(env_, kCopiesSoughtAgain);
  }
  at_work_.erase(id);
}

Task<Status> UntoldCopies::tell(PairId id, std::string acting, Epoch epoch) {
  CO_ASSIGN_OR_RETURN(Items items, co_await find(id, acting));
  // Oldest first: after a break the rest is still at the end of the log.
  std::ranges::reverse(items);
  for (size_t at = 0; at < items.size(); at += kCopiesInCommand) {
    const Server* other = catalogue_->halves(id).other;
    const auto some = std::span(items).subspan(at, std::min(kCopiesInCommand, items.size() - at));
    // It came from there. But a half that is back may have another disk, and its jobs are not to end.
    const bool is_away = other != nullptr && other->may_have_unannounced && !links_->peer(other->name);
    for (wire::AnnounceItem& item : some)
      item.set_held(is_away && !catalogue_->job(other->id, FileId{item.file_id()}));
    auto taking = announcements_->take_copies(acting, epoch, {some.begin(), some.end()});
    CO_RETURN_IF_ERROR(co_await taking);
  }
  if (!items.empty())
    log_info(acting + " had " + counted(items.size(), "version") + " that its partner never announced");
  co_return Status{};
}

// Newest first.
Task<Result<UntoldCopies::Items>> UntoldCopies::find(PairId id, std::string acting) {
  Items found;
  wire::ListCopiesRequest request;
  for (CopiesWalk walk; walk.goes_on();) {
    request.set_only_sync(walk.only_sync());
    CO_ASSIGN_OR_RETURN(
        auto page, co_await call_server<wire::ListCopiesReply>(links_, acting, wire::LIST_COPIES, request));
    const size_t before = found.size();
    for (wire::AnnounceItem& item : *page.mutable_items()) {
      if (is_untold(id, item)) found.push_back(std::move(item));
    }
    walk.passed(page.versions(), page.items().size(), /*found_one=*/found.size() > before);
    if (page.next_before_lsn() == 0) break;
    request.set_before_lsn(page.next_before_lsn());
  }
  co_return found;
}

// A deletion or a return that was begun is ended by the name node itself. One that it has not begun is from
// after a snapshot of its folder.
bool UntoldCopies::is_untold(PairId id, const wire::AnnounceItem& item) {
  const auto node = catalogue_->node(FileId{item.file_id()});
  return node && node->kind == NodeKind::kFile && node->pair == id &&
         (node->state == NodeState::kLive ||
          (node->state == NodeState::kPending && item.kind() != wire::CHANGE_DELETE)) &&
         from_wire(item.version()) > node->announced;
}

}  // namespace understudy
