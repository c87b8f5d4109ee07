#include "nm/failover/halves_keeper.h"

#include <algorithm>
#include <set>

#include "common/base/log.h"
#include "common/base/no_partner.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/replication/hinted_repair.h"
#include "nm/replication/aside_copies.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr int kEventsMax = 1000;
constexpr int kAttempts = 3;
constexpr uint32_t kRefusedMax = kPartitions / 4;  // With more, too little would be compared.
constexpr Duration kAttemptAfter = 2s;
constexpr Duration kLookEvery = 1s;
constexpr Duration kComparedFirstWithin = 10min;  // A name node may never lead for a whole interval.

// What storage servers may tell of themselves.
constexpr std::string_view kReported[] = {"repaired", "damaged", "compacted", "disk-full", "disk-has-room", "disk-hangs", "upkeep-fails"};

wire::Command halves_differ(const std::string& pair, const std::string& half, const std::string& how) {
  wire::Command command;
  auto* event = command.add_events();
  event->set_kind("halves-differ");
  event->set_pair(pair);
  event->set_server(half);
  event->set_text("the halves of " + pair + " differ " + how + "; " + half + " is compared file by file and filled");
  return command;
}

}  // namespace

HalvesKeeper::HalvesKeeper(Env& env, Duration interval, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                           FailoverDriver* failover, HintPlaces* hints)
    : env_(env), interval_(interval), catalogue_(catalogue), proposer_(proposer), links_(links), failover_(failover), hints_(hints) {}

std::string HalvesKeeper::partner_of(const std::string& name) const {
  const Server* other = catalogue_->half(name).partner;
  return other == nullptr ? "" : other->name;
}

Task<Result<Reply>> HalvesKeeper::partner_fetch(wire::PartnerFetchRequest request) {
  wire::PartnerFetchReply answer;
  if (request.name_of() != 0) {
    if (auto node = catalogue_->node(FileId{request.name_of()})) {
      *answer.mutable_name() = name_record(*catalogue_, *node);
    } else {
      answer.mutable_name()->set_object_id(request.name_of());
      answer.mutable_name()->set_meta_version(catalogue_->applied_index());
    }
    co_return make_reply(answer);
  }
  // A version that has a hint is one that the partner lacks. Of a chunk only a search tells.
  Result<Reply> chunk = fail(Code::kNotFound, "");
  if (request.has_chunk()) chunk = co_await fetch_from_partner(request);
  if (const Server* half = catalogue_->half(request.server()).partner; half != nullptr && !chunk) {
    auto hinted = co_await fetch_from_hints(env_, catalogue_, hints_, half->id, request);
    if (hinted) co_return *std::move(hinted);
  }
  if (request.has_chunk()) co_return chunk;
  co_return co_await fetch_from_partner(std::move(request));
}

Task<Result<Reply>> HalvesKeeper::fetch_from_partner(wire::PartnerFetchRequest request) {
  wire::PartnerFetchReply answer;
  const std::string partner = partner_of(request.server());
  if (partner.empty()) co_return fail(Code::kUnavailable, request.server() + std::string(kHasNoPartner));
  std::shared_ptr<Peer> peer = links_->peer(partner);
  if (!peer) co_return fail(Code::kUnavailable, partner + std::string(kIsNotConnected));
  if (request.has_chunk()) {
    request.mutable_chunk()->set_for_repair(true);
    auto asking = peer->call(wire::FETCH_CHUNK, request.chunk().SerializeAsString(), {}, kServerCallTimeout);
    auto chunk = co_await asking;
    if (!chunk) co_return fail(chunk.error().code, partner + ": " + chunk.error().message);
    Reply reply = make_reply(answer);
    reply.body = std::move(chunk->body);
    co_return reply;
  }
  if (!request.has_versions()) co_return fail(Code::kInvalid, "nothing is asked for");
  request.mutable_versions()->set_for_repair(true);
  auto versions = co_await call<wire::FetchReply>(peer.get(), wire::FETCH, request.versions(), kServerCallTimeout);
  if (!versions) co_return fail(versions.error().code, partner + ": " + versions.error().message);
  *answer.mutable_versions() = *std::move(versions);
  co_return make_reply(answer);
}

Task<Result<Reply>> HalvesKeeper::report_damage(wire::ReportDamageRequest request) {
  if (request.events_size() > kEventsMax) co_return fail(Code::kInvalid, "too many events at once");
  wire::Command command;
  command.mutable_add_events();
  const auto [server, pair, partner, acting] = catalogue_->half(request.server());
  for (auto& event : *request.mutable_events()) {
    if (std::ranges::find(kReported, event.kind()) == std::end(kReported)) continue;
    // A version that cannot be read reaches the other half without the name that it was to bring.
    const bool is_of_version = event.kind() == "damaged" && event.has_version() && partner != nullptr;
    if (const auto file = is_of_version ? catalogue_->node(FileId{event.file_id()}) : std::nullopt) {
      command.mutable_add_jobs()->set_target(partner->name);
      wire::NewJob* name = command.mutable_add_jobs()->add_items();
      name->set_object_id(event.file_id());
      name->set_kind(wire::JOB_METADATA);
      name->set_meta_version(file->meta_version);
    }
    event.set_server(request.server());
    if (pair != nullptr) event.set_pair(pair->name);
    auto path = event.file_id() == 0 ? std::nullopt : std::optional(catalogue_->path_of(FileId{event.file_id()}));
    std::string about = request.server();
    if (path && *path) {
      event.set_path(**path);
      about += ", " + **path;
    }
    event.set_text(about + ": " + event.text());
    *command.add_events() = std::move(event);
  }
  CO_ASSIGN_OR_RETURN(auto outcome, co_await proposer_->propose(std::move(command)));
  co_return make_reply(wire::Done());
}

HalvesKeeper::Compared HalvesKeeper::compared(const std::string& pair) const {
  auto at = compared_.find(pair);
  return at == compared_.end() ? Compared{} : at->second;
}

Task<std::optional<bool>> HalvesKeeper::equal(std::string name) {
  struct Standing {
    Epoch epoch = kNoEpoch;
    uint64_t announced = 0;
    uint64_t jobs_made = 0;
    bool operator==(const Standing&) const = default;
  };
  wire::DigestReply digests[2];
  std::optional<Standing> before;
  std::set<uint32_t> refused;  // The partitions of files that the other half does not take.
  for (int turn = 0; turn < 2; ++turn) {
    const auto [pair, acting, other] = catalogue_->halves(name);
    if (acting == nullptr || other == nullptr || !acting->in_sync || !other->in_sync || !failover_->monitor().serving(name)) co_return std::nullopt;
    std::string acting_name = acting->name, other_name = other->name;
    ServerId other_id = other->id, acting_id = acting->id;
    Standing standing{pair->epoch, 0, 0};
    auto flushed = co_await call_server<wire::FlushReply>(links_, acting_name, wire::FLUSH, wire::FlushRequest());
    if (!flushed) co_return std::nullopt;
    standing.announced = flushed->announced_lsn();
    standing.jobs_made = catalogue_->last_job_sequence();
    if (catalogue_->lag(other_id).jobs > kRefusedMax || catalogue_->lag(acting_id).jobs > 0) co_return std::nullopt;
    for (const Job& job : catalogue_->jobs(other_id, 0, kRefusedMax)) {
      if (!failover_->worker(other_name)->refused().has(job.object)) co_return std::nullopt;
      refused.insert(partition_of(job.object));
    }
    if (turn == 1) {
      if (*before != standing) co_return std::nullopt;
      break;
    }
    before = standing;
    auto here = co_await call_server<wire::DigestReply>(links_, acting_name, wire::DIGEST, wire::DigestRequest());
    auto there = co_await call_server<wire::DigestReply>(links_, other_name, wire::DIGEST, wire::DigestRequest());
    if (!here || !there) co_return std::nullopt;
    digests[0] = *std::move(here);
    digests[1] = *std::move(there);
  }
  const Pair* pair = catalogue_->pair(name);
  for (int i = 0; pair != nullptr && i < std::min(digests[0].partitions_size(), digests[1].partitions_size()); ++i) {
    if (digests[0].partitions(i) == digests[1].partitions(i) || refused.contains(static_cast<uint32_t>(i))) continue;
    // Of one that comes or goes the halves may have heard differently.
    if (!catalogue_->is_moving(pair->id, static_cast<uint32_t>(i))) co_return false;
  }
  co_return digests[0].partitions_size() == digests[1].partitions_size();
}

Task<void> HalvesKeeper::compare(std::string name) {
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    auto same = co_await equal(name);
    if (same && *same) {
      compared_[name] = {env_.clock.wall().time_since_epoch().count(), false};
      co_return;
    }
    if (same && attempt + 1 == kAttempts) {
      const Server* other = catalogue_->halves(name).other;
      if (other == nullptr) co_return;
      std::string half = other->name;
      compared_[name].differ = true;
      // What it lacks nobody knows: until it was compared and filled it must not be promoted.
      (void)co_await failover_->compare_anew(half, other->incarnation, halves_differ(name, half, "although nothing waits"));
      co_return;
    }
    auto pause = sleep_for(env_, kAttemptAfter);
    co_await pause;
  }
}

// Versions that a returning half could not read were set aside on it alone. Only another return brings them.
Task<void> HalvesKeeper::compare_aside(std::string name) {
  const auto [pair, acting, other] = catalogue_->halves(name);
  if (acting == nullptr || other == nullptr) co_return;
  const std::string acting_name = acting->name, half = other->name;
  const bool damaged = links_->told_of_damage(acting_name) || links_->told_of_damage(half);
  Aside* known = &aside_[name];  // Only this task changes them.
  known->were_damaged |= damaged;
  if (!known->were_damaged && links_->lone_aside(acting_name).empty() && links_->lone_aside(half).empty()) co_return;
  const ServerLink *first = links_->find(acting_name), *second = links_->find(half);
  if (!first || !second || !acting->in_sync || !other->in_sync || !failover_->monitor().serving(name)) {
    known->listed_with = {};
    co_return;
  }
  const auto &one = first->last_heartbeat, &two = second->last_heartbeat;
  const std::array<uint64_t, 5> told{one.incarnation(), two.incarnation(), one.divergent(), two.divergent(), damaged};
  if (one.incarnation() == 0 || two.incarnation() == 0 || told == known->listed_with) co_return;
  const Incarnation incarnation = other->incarnation;
  const Epoch epoch = pair->epoch;
  Result<AsideFiles> here, there;
  if (one.divergent() + two.divergent() > 0) {
    here = co_await list_aside(links_, acting_name);
    there = co_await list_aside(links_, half);
  }
  const Pair* now = catalogue_->pair(name);
  if (!here || !there || now == nullptr || now->epoch != epoch) co_return;
  links_->set_lone_aside(acting_name, only_in(*here, *there));
  links_->set_lone_aside(half, only_in(*there, *here));
  known->listed_with = told;
  const auto any_lone = [&](const auto& is_so) {
    return std::ranges::any_of(links_->lone_aside(acting_name), is_so) || std::ranges::any_of(links_->lone_aside(half), is_so);
  };
  // Of a partition that comes or goes the halves may have heard differently. Its move takes from both.
  const auto moves = [&](const auto& lone) { return catalogue_->is_moving(now->id, partition_of(lone.first)); };
  const bool any_moves = any_lone(moves);
  if (any_moves) known->listed_with = {};
  if (damaged || !known->were_damaged) co_return;
  // Of a deleted file, one half may have in its line what the other has beside its own.
  const auto is_here = [&](const auto& lone) {
    const auto node = catalogue_->node(lone.first);
    return node && node->pair == now->id && !moves(lone);
  };
  if (any_lone(is_here)) {
    known->listed_with = {};
    if (!co_await failover_->compare_anew(half, incarnation, halves_differ(name, half, "in what is set aside"))) co_return;
  }
  known->were_damaged = any_moves;
}

Task<void> HalvesKeeper::run() {
  const bool compares = interval_ != Duration::zero();
  Instant next = env_.clock.now() + std::min(interval_, kComparedFirstWithin);
  while (true) {
    auto pause = sleep_for(env_, compares ? std::min<Duration>(interval_, kLookEvery) : kLookEvery);
    co_await pause;
    const bool due = compares && env_.clock.now() >= next;
    std::vector<std::string> pairs;
    for (const auto& [id, pair] : catalogue_->pairs()) pairs.push_back(pair.name);
    if (due) next = env_.clock.now() + interval_;
    for (const std::string& pair : pairs) {
      if (due || compared_[pair].differ) co_await compare(pair);
      co_await compare_aside(pair);
    }
  }
}

}  // namespace understudy
