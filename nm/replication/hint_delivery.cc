#include "nm/replication/hint_delivery.h"

#include <algorithm>
#include <span>
#include <tuple>

#include "common/base/log.h"
#include "common/env/side_by_side.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/rescue_plan.h"
#include "nm/replication/hinted_chunks.h"
#include "nm/replication/job_pages.h"
#include "nm/replication/missing_versions.h"
#include "nm/replication/purge_jobs.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/remote_hints.h"
#include "nm/replication/version_pages.h"
#include "nm/servers/server_calls.h"
#include "nm/servers/server_chunks.h"

namespace understudy {
namespace {

constexpr uint64_t kBytesAtOnce = 4 << 20;
constexpr uint32_t kJobsAtOnce = 256;
constexpr size_t kPagesAtOnce = 2;  // Of a restore: one is read or ended here while the target writes the other.
constexpr size_t kHintsReadAtOnce = 128;
constexpr uint64_t kRecordBytesGuess = 64 << 10;  // The rest of a larger hint is in chunks.
constexpr uint64_t kTopListBytesGuess = 4 << 10;  // No hint counts the names of chunks in its record.
constexpr uint64_t kEnclosedHintMax = 512 << 10;
constexpr Duration kEnclosesAgainAfter = std::chrono::seconds(10);
// Of one call of bring().
constexpr size_t kHintsInCall = 2048;
constexpr uint64_t kHintBytesInCall = 32 << 20;
constexpr Duration kCallLasts = std::chrono::seconds(2);  // A line that breaks takes what the call has done with it.

class ThrottledChunks final : public ServerChunks {
 public:
  ThrottledChunks(ServerLinks* links, std::string server, const wire::VersionRecord& version, HintDelivery::Throttle throttle)
      : ServerChunks(links, std::move(server), version), file_{version.file_id()}, throttle_(std::move(throttle)) {}
  Task<void> ready_for(uint64_t bytes) override {
    if (throttle_) co_await throttle_(file_, bytes);
  }

 private:
  FileId file_;
  HintDelivery::Throttle throttle_;
};

Error keeper_is_away(const std::string& target) { return {Code::kUnavailable, "the name node that keeps hints for " + target + " is away"}; }

Status none_refused(const std::string& target, const std::vector<HintDelivery::Done>& done, bool only_promised = false) {
  for (const auto& one : done) {
    if (!one.refused.empty() && (one.promised || !only_promised)) return fail(Code::kNoSpace, target + ": " + one.refused);
  }
  return {};
}

Status none_left_out(const std::vector<HintDelivery::Done>& done) {
  for (const auto& one : done) RETURN_IF_ERROR(one.keeper);
  return {};
}

void is_of_no_use(const std::string& target, const Hint& hint, const Error& why, HintDelivery::Done* done, bool* told_full) {
  if (why.code != Code::kNoSpace || !std::exchange(*told_full, true)) log_warning("a hint for " + target + " is of no use: " + why.to_string());
  done->diverged = true;  // Nothing behind it fits either.
  done->refused = why.code == Code::kNoSpace ? why.message : "";
  done->promised = hint.sync;
}

// What is left for the next call.
std::vector<Job> going_on(std::vector<Job> jobs, const std::vector<HintDelivery::Done>& done) {
  std::vector<Job> rest;
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (!done[i].goes_on) continue;
    if (done[i].upto) jobs[i].from = done[i].upto;
    jobs[i].bytes -= std::min(jobs[i].bytes, done[i].bytes);
    rest.push_back(jobs[i]);
  }
  return rest;
}

}  // namespace

// The hints of a job from what the target has on, without a gap. The promised ones make a line by themselves: another hint among
// them may be of a line that was given up since.
std::vector<Hint> HintDelivery::chain(ServerId target, const Job& job, size_t limit) {
  const bool may_be_promised = catalogue_->hint_totals(target).sync_hints > 0;
  const Version promised = may_be_promised ? catalogue_->last_promised(target, job.object) : Version{};
  std::vector<Hint> usable = chain_by(target, job, limit, promised);
  return usable.empty() && promised ? chain_by(target, job, limit, {}) : usable;
}

// Up to `promised`, only by promised ones.
std::vector<Hint> HintDelivery::chain_by(ServerId target, const Job& job, size_t limit, Version promised) {
  std::vector<Hint> usable;
  Version behind = job.from, seen = job.from;
  while (true) {
    const std::vector<Hint> some = catalogue_->hints(target, job.object, seen, limit + 2);
    for (const Hint& hint : some) {
      if (hint.version <= seen) continue;
      seen = hint.version;
      if (!hint.sync && hint.version < promised) continue;
      if (hint.parent != behind || hint.version > job.to || usable.size() == limit) return usable;
      behind = hint.version;
      usable.push_back(hint);
    }
    if (some.size() < limit + 2) return usable;
  }
}

Task<Result<std::vector<HintDelivery::Done>>> HintDelivery::bring(std::string target, std::vector<Job> jobs, ServerId kept_for,
                                                                  Throttle throttle) {
  const auto [server, pair, partner, acting] = catalogue_->half(target);
  if (pair == nullptr) co_return fail(Code::kUnavailable, target + " is unknown");
  std::vector<Done> done(jobs.size());
  std::vector<Wanted> wanted;
  uint64_t bytes = 0;
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (!jobs[i].to) continue;
    // Each job gets at least one, so that none waits for another. One more than fits tells that there are more.
    const size_t first = wanted.size(), room = first < kHintsInCall ? kHintsInCall - first : 1;
    for (const Hint& hint : chain(kept_for == kNoServer ? server->id : kept_for, jobs[i], room + 1)) {
      if (places_->reader(hint.name_node) == nullptr) {
        if (hint.sync) done[i].keeper = places_->check_there(hint.name_node);
        break;
      }
      done[i].goes_on = wanted.size() == first + room || (wanted.size() > first && bytes >= kHintBytesInCall);
      if (done[i].goes_on) break;
      wanted.push_back({i, hint});
      bytes += hint.bytes;
    }
  }
  wire::ApplyRequest request;
  request.set_epoch(number(pair->epoch));
  request.set_pair(pair->name);
  Line* line = &lines_.try_emplace(target, env_).first->second;
  const Instant end = env_.clock.now() + kCallLasts;
  for (std::span<const Wanted> left(wanted); !left.empty();) {
    if (env_.clock.now() >= end) {
      for (const Wanted& one : left) done[one.job].goes_on = true;
      break;
    }
    std::vector<Read> read = co_await read_some(&left, &done, line);
    CO_RETURN_IF_ERROR(co_await apply_enclosed(target, request, &read, &done, throttle));
    CO_RETURN_IF_ERROR(co_await apply(target, request, std::move(read), &done, throttle));
  }
  std::vector<Status> asked(jobs.size());
  std::vector<Task<void>> asking;
  for (auto first = wanted.begin(), last = first; first != wanted.end(); first = last) {
    last = std::ranges::upper_bound(wanted, first->job, {}, &Wanted::job);
    const size_t i = first->job;
    if (done[i].diverged) asking.push_back(result_into(pass_over_taken(target, {first, last}, jobs[i].to, &done[i]), &asked[i]));
  }
  co_await side_by_side(&env_.executor, std::move(asking));
  // Else what it has might be set aside as being in the way.
  for (const Status& one : asked) {
    if (!one && one.error().code == Code::kUnavailable) co_return std::unexpected(one.error());
  }
  for (Done& one : done) one.goes_on = one.goes_on && !one.diverged;
  co_return done;
}

// An attempt that failed may have brought more than its job tells. Once retention has taken those versions there, the target lacks
// what their hints go onto.
Task<Status> HintDelivery::pass_over_taken(std::string target, std::span<const Wanted> hints, Version job_to, Done* done) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(hints.front().hint.object));
  CO_ASSIGN_OR_RETURN(const auto stat, co_await call_server<wire::MemberStatReply>(links_, target, wire::MEMBER_STAT, ask));
  const HalfView line = half_view(stat);
  for (const Wanted& one : hints) {
    const Version version = one.hint.version;
    if (version <= done->upto) continue;
    // The head itself may lack its content.
    if (version == line.head || !is_in_line(line, version)) break;
    *done = {.upto = version,
             .bytes = done->bytes + one.hint.bytes,
             .goes_on = version != job_to,
             .keeper = done->keeper,
             .log_end = done->log_end,
             .incarnation = done->incarnation};
  }
  co_return Status{};
}

Task<void> HintDelivery::read_hint(Read* hint, bool with_chunks) {
  const Hint& kept = hint->wanted.hint;
  hint->record = co_await places_->record_of(kept);
  if (!with_chunks || !hint->record || !is_big(hint->record->version())) co_return;
  HintReader* keeper = places_->reader(kept.name_node);
  if (keeper == nullptr) co_return;
  HintedChunks chunks;
  chunks.add(keeper, kept.sync, *hint->record);
  hint->enclosed = co_await chunks.enclose(&hint->record->version(), kept.bytes);
}

Task<std::vector<HintDelivery::Read>> HintDelivery::read_some(std::span<const Wanted>* wanted, const std::vector<Done>* done,
                                                              Line* line) {
  const uint64_t bytes_in_call = line->apply.bytes;
  const uint64_t enclosed_max = line->refused || env_.clock.now() < line->encloses_from ? 0 : kEnclosedHintMax;
  std::vector<Read> read;
  uint64_t bytes = 0, in_call = 0;
  for (bool well = true; well && !wanted->empty() && bytes < kBytesAtOnce && in_call < bytes_in_call;) {
    const size_t first = read.size();
    for (uint64_t about = in_call; !wanted->empty() && read.size() - first < line->reads_at_once; *wanted = wanted->subspan(1)) {
      if (bytes >= kBytesAtOnce || about >= bytes_in_call) break;
      const Wanted& one = wanted->front();
      if ((*done)[one.job].diverged) continue;
      read.push_back({.wanted = one});
      bytes += one.hint.bytes;
      about += std::clamp(one.hint.bytes, kTopListBytesGuess, one.hint.bytes <= enclosed_max ? kEnclosedHintMax : kRecordBytesGuess);
    }
    const Instant began = env_.clock.now();
    TaskGroup reading(env_.executor);
    for (size_t i = first; i < read.size(); ++i) reading.spawn(read_hint(&read[i], read[i].wanted.hint.bytes <= enclosed_max));
    co_await reading.join();
    int calls = 1;  // For one hint, each behind the other.
    for (const Read& one : std::span(read).subspan(first)) calls = std::max(calls, one.enclosed ? 1 + one.enclosed->chunks_size() : 1);
    const bool quick = env_.clock.now() - began < calls * line->apply.quick;
    const size_t count = read.size() - first;
    line->reads_at_once = std::clamp<size_t>(quick ? line->reads_at_once + count : count / 2, 1, kHintsReadAtOnce);
    for (size_t i = first; i < read.size(); ++i) {
      well = well && read[i].record;
      if (well) in_call += read[i].record->version().ByteSizeLong();
      if (well && read[i].enclosed) in_call += read[i].enclosed->ByteSizeLong();
    }
  }
  co_return read;
}

Task<Status> HintDelivery::carry_hint(std::string target, std::map<uint64_t, HintedChunks>* files, Throttle throttle,
                                      wire::VersionRecord version) {
  ThrottledChunks to(links_, target, version, std::move(throttle));
  const ChunksAtOnce at_once{.lists = 1, .line = &lines_.at(target).chunks};
  co_return co_await carry_chunks(&env_.executor, &files->at(version.file_id()), &to, version, at_once);
}

Task<Result<HintDelivery::Applied>> HintDelivery::send(std::string target, const wire::ApplyRequest* request, Throttle throttle) {
  const uint64_t in_call = request->ByteSizeLong();
  if (throttle) co_await throttle(kNoFile, in_call);
  const Server* server = catalogue_->server(target);
  const uint64_t incarnation = server == nullptr ? 0 : server->incarnation;
  const Instant left = env_.clock.now();
  auto applied = co_await call_server<wire::ApplyReply>(links_, target, wire::APPLY, *request);
  LineBudget& budget = lines_.at(target).apply;
  const auto peer = links_->peer(target);
  const Duration trip = peer ? std::min(peer->shortest_trip(), AnswerFlow::kRoundTripMax) : Duration{};
  budget.carried(in_call, env_.clock.now() - left - trip, applied && in_call > budget.bytes / 2);
  if (!applied) co_return std::unexpected(applied.error());
  if (applied->outcomes_size() != request->items_size()) co_return fail(Code::kInternal, "an answer with other versions");
  co_return Applied{*std::move(applied), incarnation};
}

void HintDelivery::note_taken(const std::string& target, const Hint& hint, const Applied& applied, int item, Done* done) {
  if (applied.reply.outcomes(item).outcome() == wire::ApplyOutcome::APPLIED) lines_.at(target).refused = false;
  done->upto = hint.version;
  done->log_end = applied.reply.lsn();
  done->incarnation = applied.incarnation;
  done->bytes += hint.bytes;
  ++delivered_[target].hints;
  delivered_[target].bytes += hint.bytes;
}

Task<Status> HintDelivery::apply_enclosed(std::string target, wire::ApplyRequest request, std::vector<Read>* read,
                                          std::vector<Done>* done, Throttle throttle) {
  std::vector<Read*> sent;
  std::optional<size_t> cut_short;  // A job.
  for (Read& one : *read) {
    if (!one.record || (is_big(one.record->version()) && !one.enclosed)) cut_short = one.wanted.job;
    if (cut_short != one.wanted.job) sent.push_back(&one);
  }
  if (std::ranges::none_of(sent, [](const Read* one) { return one->enclosed.has_value(); })) co_return Status{};
  for (Read* one : sent) {
    request.add_items()->mutable_version()->Swap(one->record->mutable_version());
    if (!one->enclosed) continue;
    for (auto& chunk : *one->enclosed->mutable_chunks()) *request.mutable_enclosed()->add_chunks() = std::move(chunk);
  }
  const auto applied = co_await send(target, &request, std::move(throttle));
  if (!applied && applied.error().code != Code::kNoSpace) co_return std::unexpected(applied.error());
  cut_short.reset();
  for (int i = 0; i < request.items_size(); ++i) {
    Read& one = *sent[static_cast<size_t>(i)];
    if (!applied || !is_taken(applied->reply.outcomes(i))) cut_short = one.wanted.job;
    one.taken = cut_short != one.wanted.job;
    if (one.taken) {
      note_taken(target, one.wanted.hint, *applied, i, &(*done)[one.wanted.job]);
    } else {
      one.record->mutable_version()->Swap(request.mutable_items(i)->mutable_version());
      lines_.at(target).encloses_from = env_.clock.now() + kEnclosesAgainAfter;
    }
  }
  std::erase_if(*read, [](const Read& one) { return one.taken; });
  co_return Status{};
}

Task<Status> HintDelivery::apply(std::string target, wire::ApplyRequest request, std::vector<Read> read, std::vector<Done>* done,
                                 Throttle throttle) {
  std::map<uint64_t, HintedChunks> files;
  std::vector<const wire::VersionRecord*> versions;
  std::optional<size_t> cut_short;  // A job.
  for (const Read& hint : read) {
    const auto& [one, record] = std::tie(hint.wanted, hint.record);
    if (cut_short == one.job) continue;
    HintReader* keeper = places_->reader(one.hint.name_node);
    if (keeper == nullptr || (!record && record.error().code == Code::kUnavailable)) co_return std::unexpected(keeper_is_away(target));
    if (!record) {
      cut_short = one.job;
      continue;
    }
    files[record->version().file_id()].add(keeper, one.hint.sync, *record);
    versions.push_back(&record->version());
  }
  const NotCarried failed = co_await carry_files(&env_.executor, versions, std::bind_front(&HintDelivery::carry_hint, this, target, &files, throttle));
  std::vector<Wanted> sent;
  cut_short.reset();
  for (Read& hint : read) {
    const auto& [one, record] = std::tie(hint.wanted, hint.record);
    if (cut_short == one.job) continue;
    if (!record || failed.contains(&record->version())) {
      const Error& why = record ? failed.at(&record->version()) : record.error();
      if (why.code == Code::kUnavailable) co_return std::unexpected(why);
      is_of_no_use(target, one.hint, why, &(*done)[one.job], &lines_.at(target).refused);
      cut_short = one.job;
      continue;
    }
    *request.add_items()->mutable_version() = std::move(*record->mutable_version());
    sent.push_back(one);
  }
  if (sent.empty()) co_return Status{};
  CO_ASSIGN_OR_RETURN(const Applied applied, co_await send(target, &request, throttle));
  cut_short.reset();
  for (int i = 0; i < request.items_size(); ++i) {
    const Wanted& wanted = sent[static_cast<size_t>(i)];
    const wire::ApplyOutcome& outcome = applied.reply.outcomes(i);
    Done& one = (*done)[wanted.job];
    if (cut_short == wanted.job) continue;
    if (is_taken(outcome)) {
      note_taken(target, wanted.hint, applied, i, &one);
    } else {
      // A full disk refuses them all, again and again.
      const bool told = outcome.outcome() == wire::ApplyOutcome::REFUSED && std::exchange(lines_.at(target).refused, true);
      if (!told) log_info("a hint for " + target + " is not taken: " + outcome.text());
      one.diverged = true;
      one.head = from_wire(outcome.head());
      one.refused = outcome.outcome() == wire::ApplyOutcome::REFUSED ? outcome.text() : "";
      one.promised = wanted.hint.sync;
      cut_short = wanted.job;
    }
  }
  co_return Status{};
}

// Whether all are there that keep something that was promised to `kept_for`.
Status HintDelivery::check_keepers(ServerId kept_for, const std::vector<Job>& jobs) {
  if (catalogue_->hint_totals(kept_for).sync_hints == 0) return {};
  for (const Job& job : jobs) {
    for (const Hint& hint : catalogue_->hints(kept_for, job.object)) {
      if (hint.sync) RETURN_IF_ERROR(places_->check_there(hint.name_node));
    }
  }
  return {};
}

// The worst of the hints of a job; a promised one is lost unless it is in the line. Two failovers leave an acting primary with a job that spans versions of its own line.
Task<Result<HintDelivery::AtPartner>> HintDelivery::at_partner(std::string target, ServerId id, Job job) {
  const Server* partner = catalogue_->half(target).partner;
  if (partner == nullptr) co_return AtPartner::kLost;
  wire::MemberStatRequest ask;
  ask.set_file_id(number(job.object));
  CO_ASSIGN_OR_RETURN(const auto stat, co_await call_server<wire::MemberStatReply>(links_, partner->name, wire::MEMBER_STAT, ask));
  const HalfView line = half_view(stat);
  AtPartner found = AtPartner::kInLine;
  for (const Hint& hint : catalogue_->hints(id, job.object)) {
    if (hint.version <= job.from || is_in_line(line, hint.version)) continue;
    const auto is_it = [&](const wire::VersionNumber& one) { return from_wire(one) == hint.version; };
    if (hint.sync || std::ranges::none_of(stat.divergent(), is_it)) co_return AtPartner::kLost;
    found = AtPartner::kSetAside;
  }
  co_return found;
}

// Whether the hints of a job go before what its target alone has of that file, up to `head`.
Task<Result<bool>> HintDelivery::goes_before_own(std::string target, ServerId id, Job job, Version head, Passing passing) {
  if (passing == Passing::kAll || job.kind == JobKind::kDelete) co_return true;
  if (passing == Passing::kLostByPartner) {
    CO_ASSIGN_OR_RETURN(const AtPartner there, co_await at_partner(target, id, job));
    // What it has only set aside is safe, and takes no newer content's place.
    if (there != AtPartner::kSetAside) co_return there == AtPartner::kLost;
  }
  HeaderPages line(links_, std::move(target), job.object, job.from, head);
  line.list_damaged();
  const auto content = co_await newest_content(line, OldContents::kEvenGone);
  if (!content && content.error().code == Code::kUnavailable) co_return std::unexpected(content.error());
  const Version own = content.value_or(Version{});
  for (std::vector<Hint> some; !(some = chain(id, job, kHintsInCall)).empty(); job.from = some.back().version) {
    for (const Hint& hint : some) {
      if (hint.sync && passing == Passing::kPromisedToo) co_return true;
      if (places_->reader(hint.name_node) == nullptr) co_return false;
      auto record = co_await places_->record_of(hint);
      if (!record && record.error().code == Code::kUnavailable) co_return std::unexpected(record.error());
      if (!record) co_return false;  // Nothing behind it fits.
      const wire::VersionRecord& version = record->version();
      if (is_checkpoint(version) || (!hint.sync && is_stand_in(version))) continue;
      // What a rescue has brought is as old as its original, whatever its number.
      if (hint.sync || (version.has_came_from() ? from_wire(version.came_from()) >= own : hint.version > own)) co_return true;
    }
  }
  co_return false;
}

// What the target made itself and nobody else has stays there, beside what was acknowledged since. False: it goes before the hints.
Task<Result<bool>> HintDelivery::make_way(std::string target, ServerId id, Job job, Version head, Passing passing) {
  CO_ASSIGN_OR_RETURN(const bool goes_before, co_await goes_before_own(target, id, job, head, passing));
  if (!goes_before) co_return false;
  const Status aside = co_await aside_.set_aside(target, job.object, job.from, head, {});
  // What the hints go onto is not in an older copy of its folder (NOT_FOUND), or was set aside (CONFLICT). The other files still get theirs.
  if (!aside && aside.error().code != Code::kNotFound && aside.error().code != Code::kConflict) co_return std::unexpected(aside.error());
  if (aside) CO_RETURN_IF_ERROR(co_await begin_anew(target, id, job));
  co_return true;
}

// As bring(), and what is in their way is set aside. NO_SPACE: the target refuses one.
Task<Result<std::vector<HintDelivery::Done>>> HintDelivery::bring_past_own(std::string target, ServerId id, std::vector<Job> jobs,
                                                                           Passing passing) {
  CO_ASSIGN_OR_RETURN(auto done, co_await bring(target, jobs));
  CO_RETURN_IF_ERROR(none_refused(target, done));
  std::vector<Result<bool>> made_way(jobs.size(), false);
  std::vector<Task<void>> tasks;
  for (size_t i = 0; i < jobs.size(); ++i) {
    // Way is made in the next call, which begins behind what it had already.
    done[i].goes_on |= done[i].diverged && done[i].upto && done[i].head;
    if (!done[i].diverged || done[i].upto || !catalogue_->has_hints(id, jobs[i].object)) continue;
    tasks.push_back(result_into(make_way(target, id, jobs[i], done[i].head, passing), &made_way[i]));
  }
  co_await side_by_side(&env_.executor, std::move(tasks));
  for (const Result<bool>& one : made_way) CO_RETURN_IF_ERROR(one);
  // Only these: one that the first call did not get to has had no way made for it.
  std::vector<Job> freed;
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (*made_way[i]) freed.push_back(jobs[i]);
  }
  if (freed.empty()) co_return done;
  CO_ASSIGN_OR_RETURN(auto again, co_await bring(target, std::move(freed)));
  for (size_t i = 0, next = 0; i < jobs.size(); ++i) {
    if (*made_way[i]) done[i] = std::move(again[next++]);
  }
  CO_RETURN_IF_ERROR(none_refused(target, done));
  co_return done;
}

Task<Status> HintDelivery::restore(std::string target, bool by_force) {
  // Two at once would each bring everything.
  Semaphore* one = &lines_.try_emplace(target, env_).first->second.restoring;
  co_await one->acquire(1);
  const SemaphoreTurn turn(one);
  const Status restored = co_await try_to_restore(target, by_force);
  // Their room is there for a later attempt.
  if (!restored && restored.error().code == Code::kNoSpace) (void)co_await drop_purged(env_, catalogue_, links_, target);
  co_return restored;
}

Task<Status> HintDelivery::restore_page(std::string target, ServerId id, std::vector<Job> page, Passing passing, Restored* restored) {
  // Of a deleted file what was promised two machines, so that it can be undeleted.
  auto nothing = [&](const Job& job) { return job.kind == JobKind::kDelete && !catalogue_->has_hints(id, job.object); };
  std::erase_if(page, [&](const Job& job) { return !job.to || nothing(job); });
  if (restored->keepers) restored->keepers = check_keepers(id, page);
  while (!page.empty() && restored->went) {
    CO_ASSIGN_OR_RETURN(const auto done, co_await bring_past_own(target, id, page, passing));
    for (size_t i = 0; i < page.size(); ++i) restored->all &= done[i].goes_on || done[i].upto == page[i].to || page[i].kind == JobKind::kDelete;
    if (restored->keepers) restored->keepers = none_left_out(done);
    CO_RETURN_IF_ERROR(co_await end_jobs(target, page, done));
    page = going_on(std::move(page), done);
  }
  co_return Status{};
}

Task<void> HintDelivery::restore_pages(std::string target, ServerId id, JobPages* pages, Passing passing, Restored* restored) {
  while (restored->went) {
    std::vector<Job> page = co_await pages->next();
    if (page.empty()) break;
    const Status went = co_await restore_page(target, id, std::move(page), passing, restored);
    if (restored->went) restored->went = went;
  }
}

Task<Status> HintDelivery::try_to_restore(std::string target, bool by_force) {
  const Server* server = catalogue_->server(target);
  if (server == nullptr) co_return fail(Code::kUnavailable, target + " is unknown");
  const ServerId id = server->id;
  const Server* partner = catalogue_->half(target).partner;
  const bool never_returns = partner == nullptr || partner->replaced || !catalogue_->contents_known(partner->id);
  const Passing passing = never_returns ? Passing::kAll : by_force ? Passing::kPromisedToo : Passing::kContents;
  JobPages queue(env_, catalogue_, id);
  Restored restored;
  TaskGroup restoring(env_.executor);
  for (size_t i = 0; i < kPagesAtOnce; ++i) restoring.spawn(restore_pages(target, id, &queue, passing, &restored));
  co_await restoring.join();
  CO_RETURN_IF_ERROR(restored.went);
  CO_RETURN_IF_ERROR(restored.keepers);
  bool all = restored.all;
  // More may have been queued behind a page meanwhile.
  for (JobPages pages(env_, catalogue_, id); all;) {
    const std::vector<Job> page = co_await pages.next();
    if (page.empty()) break;
    all = std::ranges::none_of(page, [](const Job& job) { return job.to && job.kind != JobKind::kDelete; });
  }
  if (!catalogue_->contents_known(id)) co_return fail(Code::kConflict, target + " is not filled");
  if (!all) co_return fail(Code::kConflict, "no hint has all that " + target + " lacks");
  co_return Status{};
}

Task<Status> HintDelivery::bring_what_partner_lost(std::string target) {
  const Status brought = co_await try_what_partner_lost(target);
  waits_for_[target] = brought ? "" : brought.error().message;
  co_return brought;
}

Task<Status> HintDelivery::try_what_partner_lost(std::string target) {
  const auto [server, pair, partner, acting] = catalogue_->half(target);
  if (partner == nullptr || catalogue_->hint_totals(server->id).hints == 0) co_return Status{};
  const ServerId id = server->id, source = partner->id;
  for (JobPages pages(env_, catalogue_, source);;) {
    const std::vector<Job> missing = co_await pages.next();
    if (missing.empty()) co_return co_await bring_lost_before_deletion(target, id);
    std::vector<Job> jobs;
    for (const Job& one : missing) {
      const auto job = one.kind == JobKind::kDelete ? std::nullopt : catalogue_->job(id, one.object);
      auto is_lost = [&](const Hint& hint) { return hint.version > job->from && hint.version <= one.to; };
      if (job && std::ranges::any_of(catalogue_->hints(id, one.object), is_lost)) jobs.push_back(*job);
    }
    if (!jobs.empty()) CO_RETURN_IF_ERROR(co_await bring_lost(target, id, std::move(jobs)));
  }
}

// A deletion ends the job that told what the partner lacks. The deletion's row then names the version that was missed.
Task<Status> HintDelivery::bring_lost_before_deletion(std::string target, ServerId id) {
  for (JobPages pages(env_, catalogue_, id); catalogue_->hint_totals(id).sync_hints > 0;) {
    const std::vector<Job> page = co_await pages.next();
    if (page.empty()) break;
    std::vector<Job> jobs;
    for (const Job& job : page) {
      if (job.kind != JobKind::kDelete || !catalogue_->last_promised(id, job.object)) continue;
      if (const auto deletion = catalogue_->deletion(job.object); deletion && deletion->missed) jobs.push_back(job);
    }
    if (!jobs.empty()) CO_RETURN_IF_ERROR(co_await bring_lost(target, id, std::move(jobs)));
  }
  co_return Status{};
}

Task<Status> HintDelivery::bring_lost(std::string target, ServerId id, std::vector<Job> jobs) {
  CO_RETURN_IF_ERROR(check_keepers(id, jobs));
  while (!jobs.empty()) {
    CO_ASSIGN_OR_RETURN(const auto done, co_await bring_past_own(target, id, jobs, Passing::kLostByPartner));
    CO_RETURN_IF_ERROR(none_left_out(done));
    CO_RETURN_IF_ERROR(co_await end_jobs(target, jobs, done));
    jobs = going_on(std::move(jobs), done);
  }
  co_return Status{};
}

Task<Status> HintDelivery::bring_what_it_lost(std::string target) {
  const Server* partner = catalogue_->half(target).partner;
  if (partner == nullptr || catalogue_->hint_totals(partner->id).hints == 0) co_return Status{};
  const ServerId kept_for = partner->id;
  CO_ASSIGN_OR_RETURN(const std::vector<Job> missing, co_await missing_with_hints(env_, catalogue_, links_, target));
  for (size_t at = 0; at < missing.size(); at += kJobsAtOnce) {
    const auto some = std::span(missing).subspan(at, std::min<size_t>(kJobsAtOnce, missing.size() - at));
    std::vector<Job> jobs(some.begin(), some.end());
    while (!jobs.empty()) {
      CO_ASSIGN_OR_RETURN(const auto done, co_await bring(target, jobs, kept_for));
      CO_RETURN_IF_ERROR(none_left_out(done));
      CO_RETURN_IF_ERROR(none_refused(target, done, /*only_promised=*/true));
      CO_RETURN_IF_ERROR(co_await end_jobs(target, jobs, done));  // It may have some from before.
      jobs = going_on(std::move(jobs), done);
    }
  }
  co_return Status{};
}

uint64_t HintDelivery::confirmed_lsn(const std::string& target, const std::vector<Done>& done) const {
  const Server* server = catalogue_->server(target);
  uint64_t lsn = 0;
  for (const Done& one : done) {
    if (server != nullptr && one.incarnation == server->incarnation) lsn = std::max(lsn, one.log_end);
  }
  return lsn;
}

Task<Status> HintDelivery::end_jobs(std::string target, std::vector<Job> jobs, std::vector<Done> done) {
  wire::Command command;
  auto* jobs_done = command.mutable_jobs_done();
  jobs_done->set_target(target);
  jobs_done->set_confirmed_lsn(confirmed_lsn(target, done));
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (!done[i].upto) continue;
    auto* item = jobs_done->add_items();
    item->set_object_id(number(jobs[i].object));
    *item->mutable_to() = to_wire(done[i].upto);
    const bool whole = done[i].upto == jobs[i].to;
    item->set_newest_lsn(whole ? number(jobs[i].newest_lsn) : 0);
    item->set_bytes(whole ? jobs[i].bytes : done[i].bytes);
    item->set_partial(!whole);
  }
  if (jobs_done->items_size() == 0) co_return Status{};
  auto outcome = co_await proposer_->propose(std::move(command));
  if (!outcome) co_return std::unexpected(outcome.error());
  co_return Status{};
}

}  // namespace understudy
