#include "nm/failover/announcements.h"

#include <algorithm>

#include "common/wire/call.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// Announcements stand behind each other: none is held up for longer by a half that is slow.
constexpr Duration kWithin = 50ms;
// Whole trees keep both halves busy, and what is given up on is brought a second time.
constexpr Duration kManyWithin = 300ms;
constexpr int kMany = 100;
constexpr size_t kManyBytes = 512 << 10;
constexpr Duration kAgainAfter = 1s;

}  // namespace

Task<Announcements::Brought> Announcements::bring(std::string source, uint64_t epoch,
                                                  wire::AnnouncedContents told) {
  const auto [server, pair, other, acting] = catalogue_->half(source);
  const bool acts = pair != nullptr && acting == server && number(pair->epoch) == epoch;
  if (told.items().empty() || !acts || other == nullptr || !other->in_sync) co_return Brought{};
  if (!proposer_->all_know(kLevelOfMoves)) co_return Brought{};
  const std::string target = other->name;
  const std::shared_ptr<Peer> peer = links_->peer(target);
  if (!peer || env_.clock.now() < not_before_[target]) co_return Brought{};
  // Of a message whose parts stand one behind the other the last one counts: what it is for is said here.
  wire::ApplyRequest meant;
  meant.set_epoch(epoch);
  meant.set_pair(pair->name);
  Bytes apply;
  apply.reserve(told.apply().size() + meant.ByteSizeLong());
  apply.append(told.apply()).append(meant.SerializeAsString());
  const bool many = told.items_size() >= kMany || told.apply().size() >= kManyBytes;
  auto asking = peer->call(wire::APPLY, std::move(apply), {}, many ? kManyWithin : kWithin);
  auto answer = co_await asking;
  wire::ApplyReply applied;
  if (!answer || !applied.ParseFromString(answer->message) || applied.outcomes_size() != told.items_size()) {
    not_before_[target] = env_.clock.now() + kAgainAfter;
    co_return Brought{};
  }
  Brought brought{.items = {}, .log_end = applied.lsn()};
  for (int i = 0; i < told.items_size(); ++i) {
    const auto outcome = applied.outcomes(i).outcome();
    if (outcome == wire::ApplyOutcome::APPLIED || outcome == wire::ApplyOutcome::ALREADY)
      brought.items.push_back(told.items(i));
  }
  co_return brought;
}

Task<Result<wire::AnnounceReply>> Announcements::take(wire::AnnounceRequest request, Bytes contents) {
  if (!contents.empty() && !request.mutable_contents()->ParseFromString(contents)) request.clear_contents();
  auto bringing = bring(request.server(), request.epoch(), std::move(*request.mutable_contents()));
  const Brought brought = co_await bringing;
  const Server* server = catalogue_->server(request.server());
  if (server == nullptr) co_return fail(Code::kNotFound, request.server() + " is not registered");
  const auto count = static_cast<uint32_t>(request.items_size());
  for (uint32_t item : brought.items) {
    if (item < count) request.mutable_items(static_cast<int>(item))->set_held(true);
  }
  const bool all_held = std::ranges::all_of(request.items(), [](const auto& item) { return item.held(); });
  std::vector<FileId> deleted;
  for (const auto& item : request.items()) {
    if (item.kind() == wire::CHANGE_DELETE) deleted.push_back(FileId{item.file_id()});
  }
  wire::Command command;
  auto* announced = command.mutable_announced();
  announced->set_server(request.server());
  announced->set_store_id(server->store_id);
  announced->set_epoch(request.epoch());
  announced->set_from_lsn(request.from_lsn());
  announced->set_to_lsn(request.to_lsn());
  announced->set_other_lsn(brought.log_end);
  announced->mutable_items()->Swap(request.mutable_items());
  CO_ASSIGN_OR_RETURN(auto outcome, co_await proposer_->propose(std::move(command)));
  // Who removes a file counts on that too, if anything is left of its job.
  const auto [source, pair, other, acting] = catalogue_->half(request.server());
  auto has_job = [&](FileId file) {
    return other != nullptr && catalogue_->job(other->id, file).has_value();
  };
  if (!all_held || std::ranges::any_of(deleted, has_job)) failover_->wake_workers();
  wire::AnnounceReply reply;
  reply.set_announced_lsn(outcome.announced_lsn());
  co_return reply;
}

}  // namespace understudy
