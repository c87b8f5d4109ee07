#include "ss/links/announcer.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/env/wait_until.h"
#include "common/wire/call.h"
#include "common/wire/fields.h"
#include "ss/links/announced_versions.h"
#include "ss/serving/server_state.h"
#include "ss/links/sync_writes.h"
#include "common/wire/convert.h"

namespace understudy {
namespace {

// A version that a second holder is to confirm is announced so much later, or with the confirmation.
constexpr Duration kHeldWait = std::chrono::milliseconds(50);
constexpr Duration kHeldSoon = std::chrono::milliseconds(2);
constexpr Duration kSpaceRetry = std::chrono::milliseconds(250);
constexpr uint64_t kBacklogBytesMax = 8 << 20;
constexpr Duration kBacklogWait = std::chrono::milliseconds(500);

}  // namespace

Announcer::Announcer(ServerState* state, Incarnation incarnation)
    : state_(state), incarnation_(incarnation), hurried_(state->env.executor), progress_(state->env.executor) {}

void Announcer::go_on_after(Lsn confirmed) {
  confirmed_ = confirmed;
  looked_through_ = kNoLsn;
}

Task<void> Announcer::run(Peer* peer, Duration call_timeout) {
  size_t items_max = kItemsMax;
  for (;;) {
    if (state_->fence.serving() == kNoEpoch) {
      progress_.notify_all();
      auto changed = state_->serving_changed.wait();
      co_await changed;
      continue;
    }
    auto changed = state_->store->durable_changed();
    Lsn durable = state_->store->durable_lsn();
    auto batch = state_->store->announceable(confirmed_, items_max);
    if (batch.items.empty()) {
      looked_through_ = durable;
      progress_.notify_all();
      co_await changed;
      continue;
    }
    wire::AnnounceRequest request;
    request.set_server(state_->options.name);
    request.set_incarnation(incarnation_);
    request.set_epoch(number(state_->fence.serving()));
    request.set_from_lsn(number(confirmed_));
    const size_t announced = mark_held(batch.items);
    if (announced == 0) {
      co_await sleep_for(state_->env, kHeldSoon);
      continue;
    }
    batch.items.resize(announced);
    auto contents = state_->relayed ? take_contents(batch) : AnnouncedVersions();
    const size_t bytes = contents.size_bytes();
    // Where contents end each batch early, the rest would be looked up again and again.
    items_max = batch.items.size() < announced ? std::min(kItemsMax, batch.items.size() * 5 / 4 + 1) : kItemsMax;
    request.set_to_lsn(batch.items.back().lsn());
    for (auto& item : batch.items) request.mutable_items()->Add(std::move(item));
    const Instant left = state_->env.clock.now();
    const Instant next = pace_.next(left, batch.items.size(), bytes);
    Bytes message = request.SerializeAsString(), body;
    const bool as_body = bytes <= kFrameLimits.body_size_max;
    if (!as_body) begin_field(message, wire::AnnounceRequest::kContentsFieldNumber, bytes);
    contents.append_to(as_body ? body : message);
    auto asking = peer->call(wire::ANNOUNCE, std::move(message), std::move(body), call_timeout);
    auto reply = co_await parse_reply<wire::AnnounceReply>(asking);
    pace_.answered(bytes, state_->env.clock.now() - left);
    if (!reply && reply.error().code == Code::kNoSpace) {
      // Known by every other means; this can wait until there is room.
      if (!std::exchange(waits_for_space_, true)) log_warning("announcing waits: " + reply.error().message);
      co_await sleep_for(state_->env, kSpaceRetry);
      continue;
    }
    waits_for_space_ = false;
    if (!reply) {
      log_info("announcing failed, registering again: " + reply.error().to_string());
      co_return;
    }
    Lsn confirmed{reply->announced_lsn()};
    if (confirmed <= confirmed_) {
      log_warning("the name node confirmed nothing of what was announced; registering again");
      co_return;
    }
    confirmed_ = confirmed;
    confirmed_at_ = state_->env.clock.now();
    for (const auto& item : request.items()) {
      if (item.held()) state_->sync_writes->announced(FileId{item.file_id()}, from_wire(item.version()));
    }
    progress_.notify_all();
    if (state_->env.clock.now() < next && std::max(looked_through_, confirmed_) >= awaited_) {
      auto gathering = wait_until(state_->env, {&hurried_}, next);
      co_await gathering;
      hurried_.notify_all();  // It forgets who waited.
    }
  }
}

// Marks what the other half holds already. What is on its way there is worth a short wait:
// the name node then has no job to queue and to end. How many of the items may go now.
size_t Announcer::mark_held(std::vector<wire::AnnounceItem>& items) {
  Instant now = state_->env.clock.now();
  for (size_t i = 0; i < items.size(); ++i) {
    auto held = state_->sync_writes->held(FileId{items[i].file_id()}, from_wire(items[i].version()));
    items[i].set_held(held == SyncWrites::Held::kByOtherHalf);
    if (held != SyncWrites::Held::kNotYet) continue;
    if (Lsn{items[i].lsn()} > waits_upto_) {
      waits_upto_ = Lsn{items.back().lsn()};
      waits_until_ = now + kHeldWait;
    }
    if (now < waits_until_) return i;
  }
  return items.size();
}

// What is small and still in memory goes along: the name node brings it to the other half at once, and need not queue and
// fetch it. The batch ends where no more fits.
AnnouncedVersions Announcer::take_contents(AnnounceBatch& batch) const {
  AnnouncedVersions contents;
  for (size_t i = 0; i < batch.items.size(); ++i) {
    auto version = batch.items[i].held() ? nullptr : state_->store->recent(batch.places[i]);
    if (!version || !version->is_inline()) continue;
    const size_t size = version->record().ByteSizeLong() + version->inline_content.size();
    if (size > AnnouncePace::kContentsMin) continue;
    if (i > 0 && contents.size_bytes() + size > pace_.contents_max()) {
      batch.items.resize(i);
      break;
    }
    contents.add(static_cast<uint32_t>(i), std::move(version));
  }
  return contents;
}

Task<void> Announcer::keeps_up() {
  const Instant began = state_->env.clock.now();
  while (state_->relayed && state_->fence.serving() != kNoEpoch &&
         number(state_->store->durable_lsn()) > number(std::max(looked_through_, confirmed_)) + kBacklogBytesMax) {
    const Instant end = std::min(began, confirmed_at_) + kBacklogWait;
    if (state_->env.clock.now() >= end) break;
    auto progress = wait_until(state_->env, {&progress_}, end);
    co_await progress;
  }
}

Task<Status> Announcer::flush() {
  Lsn upto = state_->store->durable_lsn();
  awaited_ = upto;
  hurried_.notify_all();
  // While others write there may always be more to announce: that need not be waited for.
  while (std::max(looked_through_, confirmed_) < upto) {
    if (state_->fence.serving() == kNoEpoch) {
      co_return fail(Code::kMoved, "this server is not the acting primary");
    }
    auto progress = progress_.wait();
    co_await progress;
  }
  co_return Status{};
}

}  // namespace understudy
