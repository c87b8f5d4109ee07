#include "nm/failover/hint_collector.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "common/base/line_budget.h"
#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/env/side_by_side.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/failover/hint_keeper.h"
#include "nm/replication/hinted_chunks.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint32_t kJobsInHintPage = 256;
constexpr uint64_t kFetchBytes = 4 << 20;
constexpr size_t kPartsAtOnce = 64;
constexpr uint64_t kSmallHintBytes = 64 << 10;  // Where such a one does not fit, the room counts as used up.
constexpr Duration kTurnMax = std::chrono::seconds(10);  // And the batch that is under way then.
constexpr Duration kLineKnownFor = std::chrono::seconds(1);
constexpr Duration kRoundsLookedAtEvery = std::chrono::milliseconds(100);

// With the version before it.
bool may_share_nothing(const wire::VersionRecord& version) {
  return is_big(version) && !changes_a_part(version) && version.kind() != wire::CHANGE_CHECKPOINT;
}

uint64_t bytes_at_most(const wire::FetchReply& fetched) {
  uint64_t bytes = 0;
  for (const auto* version : versions_in(fetched))
    bytes += may_share_nothing(*version) ? version->size_bytes() : 0;
  return bytes;
}

}  // namespace

HintCollector::HintCollector(Env& env, DurabilitySettings settings, Catalogue* catalogue, ServerLinks* links,
                             FailoverDriver* failover, HintStore* store, HintKeeper* keeper)
    : env_(env),
      settings_(settings),
      catalogue_(catalogue),
      links_(links),
      failover_(failover),
      store_(store),
      keeper_(keeper),
      collecting_(env.executor, 1) {}

Task<void> HintCollector::run() {
  Instant collect_at = env_.clock.now();
  while (true) {
    auto pause = sleep_for(env_, kRoundsLookedAtEvery);
    co_await pause;
    if (!std::exchange(left_a_rest_, false) && env_.clock.now() < collect_at) continue;
    collect_at = env_.clock.now() + settings_.hint_interval;
    std::vector<PairId> with_big;
    for (const PairId pair : catalogue_->pair_ids()) {
      if (co_await collect_for_pair(pair, Sizes::kSmall)) with_big.push_back(pair);
    }
    for (const PairId pair : with_big) co_await collect_for_pair(pair, Sizes::kBig);
  }
}

void HintCollector::is_back(const std::string& target) {
  budget_told_.erase(target);
  busy_.clear();
  for (const Sizes sizes : {Sizes::kSmall, Sizes::kBig}) interrupted_.erase({target, sizes});
  if (const Server* server = catalogue_->server(target)) catalogue_->hinted_ranges(server->id) = {};
}

// A clock that was far ahead, perhaps when this name node led before, has made all jobs seem too old.
HintedRanges& HintCollector::hinted_ranges(ServerId target) {
  HintedRanges& hinted = catalogue_->hinted_ranges(target);
  const int64_t now = keeper_->oldest_kept_us();
  int64_t& before = oldest_kept_us_.try_emplace(target, INT64_MAX).first->second;
  if (std::exchange(before, now) > now) hinted = {};
  return hinted;
}

Task<bool> HintCollector::collect_for_pair(PairId id, Sizes sizes) {
  const auto [pair, acting, other] = catalogue_->halves(id);
  if (acting == nullptr || other == nullptr || keeper_->is_unable(*pair, *acting)) co_return false;
  const std::string target = other->name, source = acting->name, pair_name = pair->name;
  const Epoch epoch = pair->epoch;
  if (sizes == Sizes::kSmall) co_await keeper_->expire(target, source);
  if (keeper_->is_here(target) || !failover_->is_alive(source) || !settings_.hints ||
      !failover_->monitor().serving(pair_name))
    co_return false;
  co_return co_await collect(target, source, epoch, sizes);
}

Task<void> HintCollector::collect_all(std::string target, std::string source, Epoch epoch) {
  co_await collect(std::move(target), std::move(source), epoch, Sizes::kAll);
}

// A file that is about to take all room leaves the last quarter to others, but only while it goes on
// changing: until it rests, the half lacks its newest version anyway.
bool HintCollector::leaves_room(const Job& job, uint64_t new_bytes, uint64_t room) {
  constexpr size_t kHintsMin = 16;
  constexpr uint64_t kRoundsToFill = 64;
  if (job.bytes / 3 <= room || new_bytes <= room / kRoundsToFill) return false;
  if (catalogue_->hints(job.target, job.object, {}, kHintsMin).size() < kHintsMin) return false;
  auto& [newest, since] = busy_[job.object];
  if (std::exchange(newest, job.to) != job.to) since = env_.clock.now();
  return env_.clock.now() < since + settings_.hint_interval;
}

// The first jobs of `page` that lack hints, until there are `enough` bytes. A big one that does not fit is
// passed over.
HintCollector::Batch HintCollector::choose_batch(const std::vector<Job>& page, uint64_t enough, Sizes sizes) {
  Batch batch;
  uint64_t room = keeper_->room_for_expiring();
  for (const Job& job : page) {
    batch.upto = job.sequence;
    // What waits for longer than a hint lives comes by resync.
    if (!job.to || job.kind == JobKind::kDelete || job.created_us < keeper_->oldest_kept_us()) continue;
    if (keeper_->is_being_promised(job.object)) {
      batch.has_wanted = true;
      continue;
    }
    const bool big = job.bytes > kFetchBytes, has_turn = sizes != (big ? Sizes::kSmall : Sizes::kBig);
    batch.has_big |= big;
    const Version have = catalogue_->held_with_hints(job.target, job.object, /*promised=*/false);
    if (have >= job.to) continue;
    uint64_t bytes = job.bytes;
    if (bytes > room && have != job.from) {
      for (const Hint& hint : catalogue_->hints(job.target, job.object)) bytes -= std::min(bytes, hint.bytes);
    }
    if (bytes > room) {
      batch.unfit_bytes = std::min(batch.unfit_bytes, bytes);
      batch.is_last = has_turn && bytes <= kSmallHintBytes;
      if (batch.is_last) break;
      continue;
    }
    batch.has_wanted = true;
    if (!has_turn || (sizes != Sizes::kAll && leaves_room(job, bytes, room))) continue;
    room -= bytes;
    auto* item = batch.fetch.add_items();
    item->set_file_id(number(job.object));
    *item->mutable_from() = to_wire(have);
    *item->mutable_to() = to_wire(job.to);
    item->set_enclose(true);
    batch.jobs.push_back(job);
    batch.bytes += job.bytes;
    if (batch.bytes >= enough) break;
  }
  return batch;
}

// A file with chunks takes round trips, so it is a part of its own; the others are one. Each part counts on
// all of `room`, so they stay together unless that is ample.
std::vector<HintCollector::Chosen> HintCollector::in_parts(Chosen all, uint64_t room) {
  uint64_t bytes = 0;
  std::map<uint64_t, size_t> part_of;
  std::map<Bytes, size_t> alike;  // By their first chunks: a part stores no chunk twice.
  const wire::VersionRecord* before = nullptr;
  for (const auto& version : all.versions) {
    bytes += hint_record_bytes(version) + (is_big(version) ? bytes_to_carry(version, before) : 0);
    if (is_big(version) && !part_of.contains(version.file_id()))
      part_of[version.file_id()] =
          alike.try_emplace(version.chunks(0).hash(), alike.size() + 1).first->second;
    before = &version;
  }
  if (bytes > room / 2) part_of.clear();
  std::vector<Chosen> parts(part_of.size() + 1);
  for (size_t i = 0; i < all.versions.size(); ++i) {
    Chosen& part = parts[part_of[all.versions[i].file_id()]];
    part.versions.push_back(std::move(all.versions[i]));
    part.lsns.push_back(all.lsns[i]);
  }
  std::erase_if(parts, [](const Chosen& part) { return part.versions.empty(); });
  return parts;
}

// How many hints are new, or the first error.
Task<Result<uint64_t>> HintCollector::keep(std::string target, std::string source, Epoch epoch, Chosen chosen,
                                           LineWindow* line_outliving,
                                           const ChunksAtHand* at_hand_outliving) {
  std::vector<Chosen> parts = in_parts(std::move(chosen), keeper_->room_for_expiring());
  std::vector<Result<uint64_t>> kept(parts.size());
  std::vector<Task<void>> keeping;
  for (size_t i = 0; i < parts.size(); ++i) {
    auto one = keeper_->keep(target, source, epoch, /*sync=*/false, std::move(parts[i].versions),
                             std::move(parts[i].lsns), line_outliving, at_hand_outliving);
    keeping.push_back(result_into(std::move(one), &kept[i]));
  }
  co_await side_by_side(&env_.executor, std::move(keeping), kPartsAtOnce);
  uint64_t count = 0;
  for (const auto& one : kept) {
    if (!one) co_return one;
    count += *one;
  }
  co_return count;
}

// Contents of the jobs that no hint has yet, in their order, until the budget is used up. True: there are big
// ones, and there is room left.
Task<bool> HintCollector::collect(std::string target, std::string source, Epoch epoch, Sizes sizes) {
  co_await collecting_.acquire(1);
  const SemaphoreTurn alone(&collecting_);
  const Server* server = catalogue_->server(target);
  if (server == nullptr) co_return false;
  const ServerId id = server->id;
  const auto resumed = interrupted_.extract({target, sizes});
  auto [after, upto] = resumed ? resumed.mapped() : Round{.upto = catalogue_->last_job_sequence()};
  const Instant makes_way_at = env_.clock.now() + kTurnMax;
  LineBudget line = LineBudget::among_servers(kFetchBytes);
  if (const auto left = lines_.extract({target, sizes}); left && env_.clock.now() < left.mapped().until)
    line = left.mapped().budget;
  LineWindow chunks(env_, HintKeeper::kFetched);
  bool has_big = !resumed.empty();  // Perhaps among those before.
  for (bool ends = false; !ends;) {
    auto turn = yield_now(env_);
    co_await turn;
    after = hinted_ranges(id).skip(after, keeper_->room_for_expiring());
    const std::vector<Job> page = catalogue_->jobs(id, after, kJobsInHintPage);
    if (!keeper_->is_collected_for(target)) co_return false;
    if (page.empty() || after >= upto) co_return has_big;
    Batch batch = choose_batch(page, line.bytes, sizes);
    if (!batch.has_wanted && !batch.is_last) hinted_ranges(id).note(after, batch.upto, batch.unfit_bytes);
    after = batch.upto;
    ends = batch.is_last;
    has_big |= batch.has_big;
    if (batch.unfit_bytes != HintedRanges::kLacksNothing && budget_told_.insert(target).second) {
      log_warning(
          fmt::format("a hint for {} would take more than --hint-bytes leaves, or the disk can spare; what "
                      "does not fit comes by resync",
                      target));
    }
    if (batch.jobs.empty()) continue;
    batch.fetch.set_bytes_max(std::min(kFetchBytes, line.bytes * 3 / 2));
    const Instant asked = env_.clock.now();
    auto fetched = co_await call_server<wire::FetchReply>(links_, source, wire::FETCH, batch.fetch);
    if (!fetched || fetched->files_size() != batch.fetch.items_size()) co_return false;
    line.carried(fetched->ByteSizeLong(), env_.clock.now() - asked, fetched->ByteSizeLong() >= line.bytes);
    const ChunksAtHand at_hand(&*fetched);
    Chosen chosen;
    bool in_part = false;
    // A job counts only bytes that are new to its file, while a hint has all that the version before lacks.
    // What is stored in vain would take the room of other hints.
    uint64_t for_records = keeper_->room_for_expiring(), room = for_records;
    for (const auto* version : versions_in(*fetched)) room -= std::min(room, hint_record_bytes(*version));
    const bool all_fit = bytes_at_most(*fetched) + batch.bytes <= room;
    HintWriter scales(&env_.executor, store_, links_, source, /*sync=*/false, room);
    for (int i = 0; i < fetched->files_size(); ++i) {
      auto& file = *fetched->mutable_files(i);
      const Job& job = batch.jobs[static_cast<size_t>(i)];
      // The rest of a long past waits for the next round, and what stands behind it does not.
      in_part |= file.outcome() == wire::FetchedFile::NOT_YET;
      if (file.outcome() == wire::FetchedFile::NOT_YET && i > 0) after = std::min(after, job.sequence - 1);
      if (file.outcome() == wire::FetchedFile::GONE || file.outcome() == wire::FetchedFile::NOT_A_DESCENDANT)
        continue;
      // After two failovers. As a hint it would take the place of the version that has taken its own.
      if (file.set_aside()) continue;
      for (auto& version : *file.mutable_versions()) {
        if (hint_record_bytes(version) > for_records || !co_await keeper_->check_readable(source, &version))
          break;
        if (!all_fit && is_big(version) && !co_await scales.weigh(version)) break;
        for_records -= hint_record_bytes(version);
        chosen.versions.push_back(std::move(version));
        chosen.lsns.push_back(job.newest_lsn);
      }
    }
    if (chosen.versions.empty()) {
      ends |= for_records < kSmallHintBytes;
      continue;
    }
    const bool fetches_chunks = std::ranges::any_of(chosen.versions, [&](const auto& one) {
      return is_big(one) && at_hand.of(one.file_id()) == nullptr;
    });
    auto kept = co_await keep(target, source, epoch, std::move(chosen), &chunks, &at_hand);
    if (fetches_chunks) line.carried(batch.bytes, env_.clock.now() - asked, batch.bytes >= line.bytes);
    if (!kept) {
      log_info("hints for " + target + " are not kept now: " + kept.error().to_string());
      co_return has_big;
    }
    left_a_rest_ |= in_part && *kept > 0;
    if (in_part && !fetches_chunks)
      lines_.insert_or_assign({target, sizes}, LeftLine{line, env_.clock.now() + kLineKnownFor});
    if (ends || sizes == Sizes::kAll || env_.clock.now() < makes_way_at) continue;
    interrupted_[{target, sizes}] = {after, upto};
    left_a_rest_ = true;
    break;
  }
  co_return false;
}

}  // namespace understudy
