#include "ss/links/announcer.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "common/base/log.h"
#include "common/env/wait_until.h"
#include "common/wire/call.h"
#include "ss/links/announced_versions.h"
#include "ss/serving/server_state.h"
#include "common/wire/convert.h"

namespace understudy {
namespace {

// A version that a second holder is to confirm is announced so much later, or with the confirmation.
constexpr Duration kHeldWait = std::chrono::milliseconds(50);
// A tree would travel twice, on a line that is full of it.
constexpr Duration kBacklogHeldWait = std::chrono::seconds(5);
// So would everything on a long line, unless it has two trips.
constexpr Duration kFarHeldWaitMax = std::chrono::seconds(1);
constexpr Duration kHeldSoon = std::chrono::milliseconds(2);
constexpr Duration kSpaceRetry = std::chrono::milliseconds(250);
constexpr uint64_t kBacklogBytesMax = 8 << 20;
constexpr Duration kBacklogWait = std::chrono::milliseconds(500);
static_assert(AnnouncePace::kContentsMax + (1 << 10) <= kFrameLimits.body_size_max);

}  // namespace

Announcer::Announcer(ServerState* state, Incarnation incarnation)
    : state_(state), incarnation_(incarnation), hurried_(state->env.executor), progress_(state->env.executor) {}

void Announcer::go_on_after(Lsn confirmed) {
  confirmed_ = confirmed;
  looked_through_ = kNoLsn;
}

struct Announcer::Sent {
  wire::AnnounceRequest request;
  Future<Result<Reply>> answer;
  size_t bytes;  // Of contents,
  bool full;     // and no more fitted.
  Instant left;
  Instant next;
};

Announcer::Sent Announcer::send(Peer* peer, Lsn from, AnnounceBatch batch, Duration call_timeout) {
  const size_t ready = batch.items.size();
  const auto contents = state_->relayed ? take_contents(batch) : AnnouncedVersions();
  const size_t count = batch.items.size(), bytes = contents.size_bytes();
  // Where contents end each batch early, the rest would be looked up again and again.
  const bool full = count < ready || (count == items_max_ && bytes > 0);
  items_max_ = full ? std::min(kItemsMax, count < ready ? count * 5 / 4 + 1 : 2 * count) : kItemsMax;
  wire::AnnounceRequest request;
  request.set_server(state_->options.name);
  request.set_incarnation(incarnation_);
  request.set_epoch(number(state_->fence.serving()));
  request.set_from_lsn(number(from));
  request.set_to_lsn(batch.items.back().lsn());
  for (auto& item : batch.items) {
    const Lsn held_at = item.held() ? state_->sync_writes->held_at(FileId{item.file_id()}) : kNoLsn;
    request.set_other_lsn(std::max(request.other_lsn(), number(held_at)));
    request.mutable_items()->Add(std::move(item));
  }
  Bytes body;
  contents.append_to(body);
  const Instant now = state_->env.clock.now();
  const Instant next = pace_.next(now, count, bytes);
  auto answer = peer->call(wire::ANNOUNCE, request.SerializeAsString(), std::move(body), call_timeout);
  return {std::move(request), answer, bytes, full, now, full ? now : next};
}

Status Announcer::take_answer(const Sent& sent, const Result<wire::AnnounceReply>& reply) {
  const Instant now = state_->env.clock.now();
  pace_.answered(sent.bytes, now - sent.left);
  if (!reply) return std::unexpected(reply.error());
  if (Lsn{reply->announced_lsn()} <= confirmed_) return fail(Code::kConflict, "the name node confirmed nothing of it");
  waits_for_space_ = false;
  if (reply->relays()) state_->relayed = true;
  confirmed_ = Lsn{reply->announced_lsn()};
  confirmed_at_ = now;
  for (const auto& item : sent.request.items()) {
    if (item.held()) state_->sync_writes->announced(FileId{item.file_id()}, from_wire(item.version()));
  }
  progress_.notify_all();
  return {};
}

Task<void> Announcer::run(Peer* peer, Duration call_timeout) {
  std::deque<Sent> under_way;
  pace_.set_several(false);
  auto sent_upto = [&] { return under_way.empty() ? confirmed_ : Lsn{under_way.back().request.to_lsn()}; };
  auto another_goes = [&] {
    const bool enough = number(state_->store->durable_lsn()) >= number(sent_upto()) + pace_.contents_max();
    const Sent& last = under_way.back();
    return under_way.size() < pace_.under_way_max() && Epoch{last.request.epoch()} == state_->fence.serving() && last.bytes > 0 &&
           (last.full || enough);
  };
  for (;;) {
    if (under_way.empty() && state_->fence.serving() == kNoEpoch) {
      progress_.notify_all();
      auto changed = state_->serving_changed.wait();
      co_await changed;
      continue;
    }
    if (under_way.empty() || another_goes()) {
      auto batch = state_->store->announceable(sent_upto(), items_max_);
      if (batch.items.empty() && under_way.empty()) {
        looked_through_ = batch.to;  // Not further, if the index could not be read.
        progress_.notify_all();
        auto changed = state_->store->durable_changed();
        co_await changed;
        continue;
      }
      if (const size_t ready = mark_held(batch.items); ready > 0) {
        batch.items.resize(ready);
        under_way.push_back(send(peer, sent_upto(), std::move(batch), call_timeout));
        continue;
      }
      if (under_way.empty()) {
        const Instant end = state_->env.clock.now() + kHeldWait / 2;
        while (held(batch.items.front()) == SyncWrites::Held::kNotYet && state_->env.clock.now() < end) co_await sleep_for(state_->env, kHeldSoon);
        continue;
      }
    }
    const Sent sent = std::move(under_way.front());
    under_way.pop_front();
    const auto reply = co_await parse_reply<wire::AnnounceReply>(sent.answer);
    const Status taken = take_answer(sent, reply);
    pace_.set_several(reply && reply->keeps_order());
    if (!taken && taken.error().code != Code::kNoSpace) {
      log_info("announcing failed, registering again: " + taken.error().to_string());
      co_return;
    }
    if (!taken) {
      // Known by every other means; this can wait until there is room. Those behind it go onto nothing.
      if (!std::exchange(waits_for_space_, true)) log_warning("announcing waits: " + taken.error().message);
      under_way.clear();
      co_await sleep_for(state_->env, kSpaceRetry);
    } else if (under_way.empty() && state_->env.clock.now() < sent.next && std::max(looked_through_, confirmed_) >= awaited_) {
      auto gathering = wait_until(state_->env, {&hurried_}, sent.next);
      co_await gathering;
    }
  }
}

SyncWrites::Held Announcer::held(const wire::AnnounceItem& item) const {
  return state_->sync_writes->held(FileId{item.file_id()}, from_wire(item.version()));
}

// Marks what the other half holds already. What is on its way there is worth a short wait:
// the name node then has no job to queue and to end. How many of the items may go now.
size_t Announcer::mark_held(std::vector<wire::AnnounceItem>& items) {
  Instant now = state_->env.clock.now();
  auto is_async = [this](const auto& item) { return held(item) == SyncWrites::Held::kNo; };
  const bool backlog = state_->sync_writes->has_backlog();
  const Duration needed = backlog ? kBacklogHeldWait : std::min(2 * state_->sync_writes->trip(), kFarHeldWaitMax);
  const bool patient = needed > kHeldWait && awaited_ <= std::max(looked_through_, confirmed_) && std::ranges::none_of(items, is_async);
  const Duration wait = patient ? needed : kHeldWait;
  for (size_t i = 0; i < items.size(); ++i) {
    const auto how = held(items[i]);
    items[i].set_held(how == SyncWrites::Held::kByOtherHalf);
    if (how != SyncWrites::Held::kNotYet) continue;
    if (Lsn{items[i].lsn()} > waits_upto_ || (patient && backlog && i > 0)) {
      waits_upto_ = Lsn{items.back().lsn()};
      waits_since_ = now;
    }
    if (now < waits_since_ + wait) return i;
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
    if (size > AnnouncePace::kContentsMax) continue;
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

void Announcer::hurry() {
  awaited_ = state_->store->durable_lsn();
  hurried_.notify_all();
}

bool Announcer::may_have_more() const { return std::max(looked_through_, confirmed_) < state_->store->durable_lsn(); }

Task<Status> Announcer::flush() {
  hurry();
  const Lsn upto = awaited_;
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
