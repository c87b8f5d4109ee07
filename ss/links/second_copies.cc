#include "ss/links/second_copies.h"

#include <algorithm>

#include "common/env/env_util.h"
#include "common/wire/call.h"
#include "common/wire/convert.h"
#include "common/wire/durability.pb.h"
#include "common/wire/peer.h"
#include "ss/links/direct_link.h"
#include "ss/links/half_chunks.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// The name node answers sooner: it waits for the other half, or for its failure, no longer.
constexpr Duration kHoldTimeout = 30s;
// A change waits for it, and goes ahead without.
constexpr Duration kQuestionTimeout = 2s;
// A silent other half is soon failed; the name node then keeps a hint.
constexpr Duration kDirectTimeout = 2s;
// Of one chunk, when many are on their way at once over a slow line; the link itself notices a silence.
constexpr Duration kChunkTimeout = 10s;

}  // namespace

void SecondCopies::learn(const wire::SecondCopy& route) {
  const bool is_news = route.in_sync() != route_.in_sync() || route.catches_up() != route_.catches_up() ||
                       route.refusal().empty() != route_.refusal().empty();
  route_ = route;
  if (is_news) state_->sync_writes->wake();
  state_->partner = route.other().server();
  state_->partner_keys.assign(route.other().keys().begin(), route.other().keys().end());
  state_->relayed = route.in_sync() && !route.direct();
  if (is_other_half()) hint_room_.reset();
  const bool hints = !is_other_half() && route.refusal().empty() && state_->fence.serving() != kNoEpoch;
  if (hints && name_node_ != nullptr && !asking_for_room_) tasks_.spawn(ask_for_room());
}

Task<void> SecondCopies::ask_for_room() {
  struct Asking {
    bool* asking;
    explicit Asking(bool* a) : asking(a) { *asking = true; }
    Asking(const Asking&) = delete;
    Asking& operator=(const Asking&) = delete;
    ~Asking() { *asking = false; }
  };
  Asking asking(&asking_for_room_);
  static_cast<void>(co_await by_name_node(state_->fence.serving(), {}));
}

Status SecondCopies::room_for(uint64_t new_bytes) const {
  if (is_other_half() || !hint_room_ || new_bytes + kHintRecordBytes <= *hint_room_) return {};
  return fail(Code::kUnavailable, "durability sync cannot be had: " + route_.other().server() +
                                      " is not in sync, and the hints would take more than --hint-bytes or the name node's disk");
}

// Hints that are under way together are not weighed together.
bool SecondCopies::lets_singles_pass() const {
  if (may_go_directly()) return direct_->side_for(0) != nullptr;
  return is_other_half() && name_node_ != nullptr && name_node_->side_for(0) != nullptr;
}

Status SecondCopies::possible() const {
  if (name_node_ == nullptr) {
    // The lease decides how long.
    if (may_go_directly()) return {};
    return fail(Code::kUnavailable, "a write with durability sync needs the name node, and none answers");
  }
  if (!route_.refusal().empty()) {
    return fail(Code::kUnavailable, "durability sync cannot be had: " + route_.refusal());
  }
  return {};
}

Task<Result<SecondHolders::Answer>> SecondCopies::hold(Epoch epoch, Load load) {
  if (may_go_directly() && (name_node_ == nullptr || !direct_->is_silent(route_.other()))) {
    auto answer = co_await directly(epoch, load);
    // Out of reach from here, the name node may reach it or know that it failed. What it refuses, that one settles.
    if (answer || answer.error().code == Code::kStaleEpoch || name_node_ == nullptr) co_return answer;
  }
  if (may_go_directly()) direct_->dial_while_silent(route_.other());
  co_return co_await by_name_node(epoch, std::move(load));
}

Task<Status> SecondCopies::push_chunks(wire::Endpoint other, wire::VersionRecord version) {
  OwnChunks from(state_, version);
  OtherHalfChunks to(state_->env, direct_, std::move(other), version, kChunkTimeout);
  co_return co_await carry_chunks(&state_->env.executor, &from, &to, std::move(version), {.line = direct_->chunks()});
}

Task<Result<SecondHolders::Answer>> SecondCopies::directly(Epoch epoch, Load load) {
  const wire::Endpoint other = route_.other();
  direct_->open_side(other);
  wire::ApplyRequest apply;
  apply.set_epoch(number(epoch));
  apply.set_pair(state_->pair);
  if (load.enclosed) {
    *apply.mutable_enclosed() = *std::move(load.enclosed);
  } else if (std::ranges::any_of(load.versions, is_big)) {
    auto carrying = carry_all(&state_->env.executor, versions_in(load.versions), std::bind_front(&SecondCopies::push_chunks, this, other),
                              direct_->chunks());
    CO_RETURN_IF_ERROR(co_await carrying);
  }
  for (auto& version : load.versions) *apply.add_items()->mutable_version() = std::move(version);
  const Duration timeout = apply.enclosed().chunks().empty() ? kDirectTimeout : kChunkTimeout;
  DirectLink* side = load.single && direct_->side_for(0) != nullptr ? direct_->side_for(apply.ByteSizeLong()) : nullptr;
  DirectLink* link = side != nullptr ? side : direct_;
  CO_ASSIGN_OR_RETURN(auto applied, co_await link->call<wire::ApplyReply>(other, wire::APPLY, std::move(apply), timeout));
  Answer answer;
  answer.outcomes.assign(applied.outcomes().begin(), applied.outcomes().end());
  answer.holder = other.server();
  answer.other_half = true;
  answer.holder_lsn = Lsn{applied.lsn()};
  for (const auto& outcome : answer.outcomes) {
    // What it refuses is for the name node to settle.
    if (outcome.outcome() == wire::ApplyOutcome::REFUSED) co_return fail(Code::kUnavailable, outcome.text());
  }
  co_return answer;
}

Task<Result<wire::ReplicateReply>> SecondCopies::replicate(Epoch epoch, wire::ReplicateRequest request, Duration timeout) {
  if (name_node_ == nullptr) co_return fail(Code::kUnavailable, "no name node answers");
  request.set_server(state_->options.name);
  request.set_incarnation(incarnation_);
  request.set_epoch(number(epoch));
  // Chunks that are not enclosed would be fetched over the first connection.
  const bool is_whole = request.has_enclosed() || std::ranges::none_of(request.versions(), is_big);
  Peer* side = request.single() && is_whole && name_node_->is_busy() ? name_node_->side_for(request.ByteSizeLong()) : nullptr;
  auto reply = co_await call<wire::ReplicateReply>(side != nullptr ? side : name_node_, wire::REPLICATE, request, timeout);
  if (side != nullptr && !reply && reply.error().code == Code::kMoved && name_node_ != nullptr)
    reply = co_await call<wire::ReplicateReply>(name_node_, wire::REPLICATE, request, timeout);
  if (reply && reply->has_room_bytes()) {
    const auto before = std::exchange(hint_room_, reply->room_bytes());
    // The name node's free space comes and goes a little all the time.
    if (before && *hint_room_ / 2 > *before + kInlineSizeMax) state_->sync_writes->wake();
  }
  co_return reply;
}

Task<std::optional<SecondHolders::Holding>> SecondCopies::held(FileId file) {
  wire::ReplicateRequest request;
  request.set_asks_of(number(file));
  const auto reply = co_await replicate(state_->fence.serving(), std::move(request), kQuestionTimeout);
  if (!reply || !reply->has_held()) co_return std::nullopt;
  co_return Holding{from_wire(reply->held()), reply->room_bytes()};
}

Task<Result<SecondHolders::Answer>> SecondCopies::by_name_node(Epoch epoch, Load load) {
  wire::ReplicateRequest request;
  for (auto& version : load.versions) *request.add_versions() = std::move(version);
  if (load.enclosed) *request.mutable_enclosed() = *std::move(load.enclosed);
  request.set_single(load.single);
  auto reply = co_await replicate(epoch, std::move(request), kHoldTimeout);
  if (!reply) co_return std::unexpected(reply.error());
  Answer answer;
  answer.outcomes.assign(reply->outcomes().begin(), reply->outcomes().end());
  answer.holder = reply->holder();
  answer.other_half = !reply->hinted();
  if (reply->hinted()) route_.set_direct(false);  // The next heartbeat would tell that it has failed.
  answer.holder_lsn = Lsn{reply->holder_lsn()};
  co_return answer;
}

void SecondCopies::staged(FileId file, uint64_t index, const ChunkHash& hash, BytesView bytes) {
  if (!route_.in_sync() || name_node_ == nullptr || state_->fence.serving() == kNoEpoch) return;
  // On one machine the second copy would only take processors and disk from the first.
  if (is_loopback(route_.other().address())) return;
  if (ahead_.begin(index, bytes.size(), state_->env.clock.now())) tasks_.spawn(send_ahead(file, hash, Bytes(bytes)));
}

Task<void> SecondCopies::send_ahead(FileId file, ChunkHash hash, Bytes bytes) {
  const Instant began = state_->env.clock.now();
  const uint64_t size = bytes.size();
  Result<wire::Done> stored;
  if (may_go_directly()) {
    direct_->open_side(route_.other());
    wire::StoreChunkRequest store;
    store.set_file_id(number(file));
    store.set_hash(Bytes(hash.view()));
    store.set_ahead(true);
    stored = co_await direct_->call<wire::Done>(route_.other(), wire::STORE_CHUNK, std::move(store), kChunkTimeout, std::move(bytes));
  } else {
    wire::PassChunkRequest pass;
    pass.set_server(state_->options.name);
    pass.set_epoch(number(state_->fence.serving()));
    pass.set_file_id(number(file));
    pass.set_hash(Bytes(hash.view()));
    stored = co_await call<wire::Done>(name_node_, wire::PASS_CHUNK, pass, kHoldTimeout, std::move(bytes));
  }
  ahead_.ended(size, stored.has_value(), began, state_->env.clock.now());
}

}  // namespace understudy
