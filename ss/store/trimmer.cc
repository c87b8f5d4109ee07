#include "ss/store/trimmer.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/env/aside.h"
#include "ss/core/purge.h"
#include "ss/store/upkeep.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCutOffAfter = 1min;  // Without an answer to a heartbeat.
constexpr Duration kTrimEvery = 1s;
constexpr Duration kRestForRow = 100us;  // Of a pass, before a purge brings the next one forward.
constexpr Duration kPinsRenewedWithin = 45s;  // Twice as long as clients take.
constexpr size_t kNamesAtOnce = 1000;
// With a record on its way each, that goes through the index in one go with the others.
constexpr uint32_t kFilesAtOnceMin = 64, kFilesAtOnceMax = 1024;
constexpr uint32_t kTurnsForThem = 4;  // Between which others have theirs.
constexpr uint32_t kRowsLikeAFile = 16;
constexpr size_t kFilesInStepMin = 256, kFilesInStepMax = 1024;
constexpr int64_t kClockJumpUs = 1'000'000;
constexpr size_t kVersionsAtOnce = 20'000;  // Of one file, in memory.
constexpr size_t kVersionsInQuickLook = 1000;
// Each takes some statements of the index, in one go, when the record is durable.
constexpr int kVersionsInRecord = 256;
constexpr Lsn kFromTheOther{1};

bool same(const Retention& a, const Retention& b) {
  return a.versions == b.versions && a.age == b.age && a.deleted == b.deleted;
}

}  // namespace

void Trimmer::set_retention(Retention retention) {
  if (!retention_ || !same(*retention_, retention)) {
    deleted_upto_ = kNoLsn;
    spans_.make_all_due();
  }
  retention_ = retention;
  kept_more_.clear();
  next_pass_ = {};  // It may have become shorter.
}

void Trimmer::set_limits(Replicated replicated, Lsn announced) {
  if (replicated != replicated_) {
    std::erase_if(waiting_, [&](FileId file) {
      const bool further = replicated.of(file) > replicated_.of(file);
      if (further) later_.insert(file);
      return further;
    });
  }
  core_.set_limits(/*in_step=*/replicated.all != kNoLsn && !replicated.is_filling, announced);
  replicated_ = std::move(replicated);
  told_at_ = env_.clock.now();
}

void Trimmer::note_record(const IndexRecord& record) {
  if (!retention_) return;
  if (const auto* version = std::get_if<VersionRow>(&record.row)) note_version(*version);
  if (const auto* chunk = std::get_if<ChunkRow>(&record.row)) chunk_freer_.note_chunk(*chunk);
  if (const auto* aside = std::get_if<AsideRow>(&record.row)) spans_.make_due(aside->file);
  if (const auto* trim = std::get_if<TrimRow>(&record.row)) spans_.make_due(trim->file);
  const auto* name = std::get_if<NameRow>(&record.row);
  if (name != nullptr && name->kind == wire::KIND_FILE) spans_.make_due(name->object);
}

void Trimmer::note_version(const VersionRow& version) {
  const bool is_new_file = !version.parent && !version.aside && core_.index().last_versions() == 1;
  if (!is_new_file) spans_.make_due(version.file);
  chunk_freer_.note_version(version);
  if (version.deleted()) ++deleted_;
  // A little late, so that a file that is overwritten all the time is not looked at each time.
  const auto more = kept_more_.find(version.file);
  const uint64_t kept = more == kept_more_.end() ? retention_->versions : more->second;
  const uint64_t many = kept + retention_->versions / 8 + 1;
  if (version.deleted() && version.time_us == kPurgedUs) to_look_at_.insert(version.file);
  // Of one that waits for the other half, all that could go has gone.
  if (retention_->versions != 0 && core_.index().last_versions() > many && !waiting_.contains(version.file))
    later_.insert(version.file);
}

Task<void> Trimmer::keep() {
  bool behind = false;
  Instant next_step{};
  started_ = env_.clock.now();
  end_at_start_ = core_.log().durable_end();
  chunk_freer_.keep_unfinished();
  Upkeep upkeep(&core_, "retention", "older versions and deleted files stay");
  while (!core_.failure()) {
    if (!behind) {
      auto sleep = sleep_for(env_, kTrimEvery);
      co_await sleep;
    }
    behind = false;
    if (!retention_ || core_.failure() || core_.index_full()) continue;
    // Each file at most once a second, however often it changes.
    const bool next = env_.clock.now() >= next_step;
    if (next) {
      next_step = env_.clock.now() + kTrimEvery;
      to_look_at_.merge(later_);
    }
    auto more = co_await trim_due();
    if (more && next) {
      auto stepped = co_await step_through_all();
      if (stepped) stepped = co_await forget_names();
      if (!stepped) more = std::unexpected(std::move(stepped).error());
    }
    behind = more && *more;
    if (more && next) upkeep.went_on();
    if (!more && more.error().code != Code::kNoSpace && more.error().code != Code::kUnavailable) upkeep.failed(more.error());
  }
}

bool Trimmer::turn_is_over() {
  taken_ += 1 + rows_looked_at_ / kRowsLikeAFile;
  if (taken_ < files_at_once_ / kTurnsForThem) return false;
  taken_ = 0;
  return true;
}

bool Trimmer::is_unannounced(const VersionRow& version) const {
  return version.originated && version.end > core_.announced();
}

// The time of a version, had the clock of now given it.
int64_t Trimmer::by_wall_clock(int64_t time_us) {
  return time_us == kPurgedUs ? time_us : time_us + core_.ages().jumped_since_us(time_us);
}

// When this began to run, by the wall clock of now.
int64_t Trimmer::start_us() const {
  return core_.wall_us() - std::chrono::duration_cast<std::chrono::microseconds>(env_.clock.now() - started_).count();
}

// Removed folders and links, once nobody who knew them could bring them back to a name node that is rebuilt.
Task<Status> Trimmer::forget_names() {
  for (size_t forgotten = kNamesAtOnce; forgotten == kNamesAtOnce;) {
    CO_ASSIGN_OR_RETURN(auto removed, core_.index().removed_names(names_settled_, kNamesAtOnce));
    forgotten = removed.size();
    if (removed.empty()) break;
    wire::TrimRecord record;
    for (const NameRow& name : removed) {
      auto* gone = record.add_names();
      gone->set_object_id(number(name.object));
      gone->set_lsn(number(name.lsn));
    }
    TrimRow row{.names = std::move(removed)};
    auto appended = core_.append_record(RecordType::kTrim, record.SerializeAsString(), {{}, std::move(row)});
    CO_RETURN_IF_ERROR(co_await appended);
  }
  co_return Status{};
}

// One damaged file does not keep the others.
Status Trimmer::without_damage(Status looked) {
  if (looked || looked.error().code == Code::kNoSpace || looked.error().code == Code::kUnavailable)
    return looked;
  log_warning("retention: " + looked.error().to_string());
  return {};
}

Task<Status> Trimmer::trims_ended() { co_return co_await all_of(std::exchange(under_way_, {})); }

// Files that are known to have something to take: those with more versions than are kept, deleted ones whose
// time is over, and such with chunks that may belong to no version. True: there are more of them.
Task<Result<bool>> Trimmer::trim_due() {
  // What is freed keeps pace with what is deleted, however busy the server is.
  const auto backlog = static_cast<uint32_t>(std::min<size_t>(to_look_at_.size(), kFilesAtOnceMax));
  files_at_once_ = std::clamp(std::max(2 * std::exchange(deleted_, 0), backlog), kFilesAtOnceMin, kFilesAtOnceMax);
  std::vector<FileId> some;
  while (!to_look_at_.empty() && some.size() < files_at_once_)
    some.push_back(to_look_at_.extract(to_look_at_.begin()).value());
  for (FileId file : some) {
    CO_RETURN_IF_ERROR(without_damage(co_await trim_versions(file, nullptr)));
    if (!turn_is_over()) continue;
    auto turn = yield_now(env_);
    co_await turn;
  }
  CO_RETURN_IF_ERROR(co_await trims_ended());
  // Whatever waits for the other half is in one of these. The next pass may be minutes away.
  if (waiting_.empty() && later_.empty() && to_look_at_.empty()) held_.bytes.unreplicated = 0;
  CO_ASSIGN_OR_RETURN(const bool more_deleted, co_await trim_expired());
  CO_ASSIGN_OR_RETURN(const bool more_staged, co_await free_some_chunks());
  auto turn = yield_now(env_);
  co_await turn;
  co_return more_deleted || more_staged || !to_look_at_.empty();
}

// What the name node keeps is left to the pass through all files, which asks again. True: there are more.
Task<Result<bool>> Trimmer::trim_expired() {
  CO_ASSIGN_OR_RETURN(const bool more, add_expired());
  if (expired_.empty()) co_return more;
  if (env_.clock.now() < ask_at_) co_return false;
  const std::vector<FileId> files(expired_.begin(), expired_.end());
  Result<Partner::Kept> kept = Partner::Kept{};
  if (core_.partner() != nullptr) kept = co_await core_.partner()->kept(files);
  if (!kept || kept->for_now) ask_at_ = env_.clock.now() + kTrimEvery;
  if (!kept) co_return false;
  for (FileId file : files) {
    if (!kept->files.contains(file)) {
      CO_RETURN_IF_ERROR(without_damage(co_await trim_versions(file, nullptr, Forgotten::kYes)));
    } else if (kept->for_now) {
      continue;
    }
    expired_.erase(file);
    if (!turn_is_over()) continue;
    auto turn = yield_now(env_);
    co_await turn;
  }
  CO_RETURN_IF_ERROR(co_await trims_ended());
  co_return more;
}

// The oldest deletions first.
Result<bool> Trimmer::add_expired() {
  if (retention_->deleted.count() < 0) return false;
  const int64_t now_us = core_.wall_us();
  const int64_t kept_us = std::chrono::duration_cast<std::chrono::microseconds>(retention_->deleted).count();
  ASSIGN_OR_RETURN(auto deletions, core_.index().deletions(deleted_upto_, files_at_once_));
  for (const auto& deletion : deletions) {
    if (expired_.size() >= files_at_once_) return true;
    // One that the name node has not heard of may yet turn out to be none.
    if (deletion.originated && deletion.end > core_.announced()) return false;
    const int64_t age_us = now_us - by_wall_clock(deletion.time_us);
    if (age_us >= 0 && age_us < kept_us) return false;
    deleted_upto_ = deletion.lsn;
    // By a clock that was ahead: its time is waited for by step_through_all(), and holds up nobody.
    if (age_us >= 0 && deletion.has_content) expired_.insert(deletion.file);
  }
  return deletions.size() == files_at_once_;
}

// Each second one round through all that have some. True: the round goes on.
Task<Result<bool>> Trimmer::free_some_chunks() {
  const Instant now = env_.clock.now();
  if (staged_at_ == kNoFile) {
    if (now < next_round_) co_return false;
    next_round_ = now + kTrimEvery;
    const bool cut_off = !replicated_.acts && told_at_ && now > *told_at_ + kCutOffAfter;
    std::set<FileId> stalled = core_.pins().forget_idle(now);
    if (cut_off) chunk_freer_.keep_unfinished(std::move(stalled));
    chunk_freer_.give_up_unfinished_if_due(/*awaits_partner=*/cut_off || (!replicated_.acts && !core_.in_step()));
    core_.pins().forget_stragglers(now, core_.log().durable_end());
  }
  rows_looked_at_ = 0;
  for (size_t i = 0; i < files_at_once_; ++i) {
    const auto& staged = core_.index().staged();
    auto next = staged.upper_bound(staged_at_);
    if (next == staged.end()) {
      staged_at_ = kNoFile;
      break;
    }
    staged_at_ = next->first;
    CO_RETURN_IF_ERROR(without_damage(co_await chunk_freer_.free_chunks(staged_at_, &under_way_)));
    if (!turn_is_over()) continue;
    auto turn = yield_now(env_);
    co_await turn;
  }
  CO_RETURN_IF_ERROR(co_await trims_ended());
  co_return staged_at_ != kNoFile;
}

// For what comes with time only, and to know what is held: the files that have a past, as far as they are due.
Task<Status> Trimmer::step_through_all() {
  if (std::abs(start_us() - spans_clock_us_) >= kClockJumpUs) {
    spans_clock_us_ = start_us();
    spans_.make_all_due();
  }
  if (!in_pass_ && env_.clock.now() < (purged_ ? std::min(next_pass_, rested_at_) : next_pass_)) co_return Status{};
  if (!in_pass_) begin_pass();
  // With many files it takes larger steps, to be through in time.
  if (env_.clock.now() > next_pass_) files_in_step_ = kFilesInStepMax;
  for (size_t taken = 0; const auto after = spans_.next_due(core_.wall_us());) {
    if (taken >= files_in_step_) co_return Status{};
    CO_ASSIGN_OR_RETURN(auto files, core_.index().files_with_past(*after, PastSpans::kFilesMax));
    files = spans_.take(std::move(files));
    taken += std::max(files.size(), PastSpans::kFilesMax / 4);  // All of them were looked up.
    CO_RETURN_IF_ERROR(co_await look_at_span(std::move(files)));
  }
  end_pass();
  co_return Status{};
}

void Trimmer::begin_pass() {
  in_pass_ = true;
  purged_ = false;
  next_pass_ = env_.clock.now() + retention_pass(*retention_);
  kept_more_.clear();  // Some have moved away.
  rows_in_pass_ = 0;
}

void Trimmer::end_pass() {
  in_pass_ = false;
  held_ = spans_.end_pass();
  rested_at_ = env_.clock.now() + static_cast<int64_t>(rows_in_pass_) * kRestForRow;
  if (env_.clock.now() <= next_pass_) files_in_step_ = std::max(files_in_step_ / 2, kFilesInStepMin);
  next_pass_ = std::max(next_pass_, env_.clock.now() + rest_after_pass(*retention_, rows_in_pass_));
}

Task<Status> Trimmer::look_at_span(std::vector<FileId> files) {
  Held found;
  for (FileId file : files) {
    if (const Status looked = co_await trim_versions(file, &found); !looked) {
      found.due_us = kDueNow;
      (void)without_damage(looked);
    }
    rows_in_pass_ += rows_looked_at_;
    if (!turn_is_over()) continue;
    auto turn = yield_now(env_);
    co_await turn;
  }
  spans_.looked_at(found);
  co_return co_await trims_ended();
}

// Newest first, as retention sees them; `rows` without what was set aside. `named`: by the newer ones.
Result<std::vector<PastVersion>> Trimmer::past_of(const std::vector<VersionRow>& rows,
                                                  std::set<Version>* named) {
  std::vector<PastVersion> line;
  line.reserve(rows.size());
  if (rows.empty()) return line;
  const FileId file = rows[0].file;
  ASSIGN_OR_RETURN(auto object, core_.index().object(file));
  const bool pins_unknown = env_.clock.now() < started_ + kPinsRenewedWithin && object && object->head && !object->head->deleted();
  // What was there then is no younger, whatever a clock that was ahead has said.
  const int64_t youngest_us = start_us();
  for (const auto& row : rows) {
    const bool may_be_read = pins_unknown && row.end <= end_at_start_ && row.size_bytes > kChunkSizeMax;
    const bool owed = row.trimmed && core_.may_be_owed(row);
    if (row.checkpoint() && (!row.trimmed || owed)) {
      named->insert(row.version);
      named->insert(row.parent);
    }
    line.push_back({.version = row.version,
                    // What the other half once made it has, as soon as it is told to be in sync.
                    .end = row.originated ? row.end : kFromTheOther,
                    .time_us = std::min(by_wall_clock(row.time_us), row.end <= end_at_start_ ? youngest_us : INT64_MAX),
                    .bytes = row.new_bytes,
                    .first = !row.parent,
                    .checkpoint = row.checkpoint(),
                    .named = named->contains(row.version),
                    .trimmed = row.trimmed,
                    .owed = owed,
                    .being_read = may_be_read || read_pins_.is_read(file, row.version),
                    .carries_name = object && object->name_lsn == row.lsn});
  }
  return line;
}

// The line may have grown, but it has not gone back: an epoch has one line only. And nothing has come behind a
// tombstone.
Result<bool> Trimmer::still_holds(FileId file, const Footing& footing) {
  if (core_.is_trimming(file)) return false;
  ASSIGN_OR_RETURN(const Head now, core_.head_of(file));
  if (footing.deleted) return !core_.is_open(file) && now.version == footing.head;
  return now.version.epoch == footing.head.epoch && now.version >= footing.head;
}

Status Trimmer::look_again(FileId file) {
  later_.insert(file);
  spans_.make_due(file);
  return {};
}

// Part by part, so that a past of any length is looked through.
Task<Status> Trimmer::trim_versions(FileId file, Held* held, Forgotten forgotten) {
  rows_looked_at_ = 1;
  RetentionFacts facts{.retention = *retention_,
                       .now_us = core_.wall_us(),
                       .deleted = false,
                       .replicated = replicated_.of(file)};
  // What was lost may be a checkpoint of any version that is left.
  if (core_.partner() != nullptr && !replicated_.other_is_new && core_.damage_at_start().seeks_past()) {
    facts.retention = {.versions = 0, .age = {}, .deleted = retention_->deleted};
    spans_.make_due(file);
  }
  RetentionPassed passed;
  std::set<Version> named;
  CO_ASSIGN_OR_RETURN(const auto object, core_.index().object(file));
  const auto head = object ? object->head : std::nullopt;
  Footing footing{.head = head ? head->version : Version{}, .deleted = head && head->deleted()};
  const bool is_purged = footing.deleted && head->time_us == kPurgedUs;
  // Its turn comes in a moment, and then all of it goes.
  if (!held && is_purged && is_unannounced(*head)) co_return look_again(file);
  if (is_purged) read_pins_.forget(file);
  bool is_over = false;  // The file cannot come back.
  uint64_t deleted_bytes = 0;
  bool to_ask = false;
  uint64_t taken = 0;
  for (Version below;;) {
    size_t at_once = held || footing.deleted ? kVersionsAtOnce : kVersionsInQuickLook;
    // As a rule that reaches what the last look took.
    if (!held && !footing.deleted && !below && !kept_more_.contains(file)) at_once = std::min<uint64_t>(at_once, 2 * retention_->versions + kRowsLikeAFile);
    CO_ASSIGN_OR_RETURN(const bool holds, still_holds(file, footing));
    if (!holds) co_return look_again(file);
    CO_ASSIGN_OR_RETURN(auto rows, core_.index().versions_of(file, below, at_once));
    if (rows.empty()) break;
    below = rows.back().version;
    // A file that is written to all the time is looked at each second. What an earlier look has come by is left
    // to the pass through all files.
    const bool more = rows.size() == at_once && (held || footing.deleted || std::ranges::none_of(rows, &VersionRow::trimmed));
    rows_looked_at_ += static_cast<uint32_t>(rows.size());
    // Those that go with a deleted file. Rescued ones have copies in the line. The others need a purge: a name node
    // that was set back may take a live file for expired, and no comparison would bring them again.
    std::vector<VersionRow> beside;
    for (const auto& row : rows) {
      if (held && row.aside && !row.trimmed) held->set_aside += row.new_bytes;
      if (row.aside && (row.rescued || is_purged) && !row.trimmed && !row.deleted()) beside.push_back(row);
    }
    std::erase_if(rows, [](const VersionRow& row) { return row.aside; });
    CO_ASSIGN_OR_RETURN(auto line, past_of(rows, &named));
    if (!passed.begun && !rows.empty() && rows[0].deleted()) {
      facts.deleted = footing.deleted = true;
      // A deletion that the name node has not heard of may yet turn out to be none.
      const bool unannounced = is_unannounced(rows[0]);
      const bool purged = rows[0].time_us == kPurgedUs;
      if (unannounced || purged) facts.retention.deleted = unannounced ? -1ms : 0ms;
      if (unannounced) spans_.make_due(file);
      if (unannounced && purged) later_.insert(file);
      to_ask = !purged && forgotten == Forgotten::kNotKnown && is_expired(line[0].time_us, facts);
      if (to_ask) facts.retention.deleted = -1ms;
      is_over = is_expired(line[0].time_us, facts);
    }
    const auto is_left = [&](const VersionRow& row) { return !row.trimmed && row.version != footing.head; };
    if (to_ask && (!beside.empty() || std::ranges::any_of(rows, is_left))) {
      if (expired_.size() < kFilesAtOnceMax) expired_.insert(file);
      spans_.make_due(file);
    }
    RetentionPlan plan = choose_trims(line, facts, &passed);
    for (size_t i = 0; is_over && i < beside.size(); ++i) {
      plan.steps.push_back({.index = rows.size()});
      rows.push_back(std::move(beside[i]));
    }
    if (held) *held += {.bytes = plan.held, .due_us = plan.steps.empty() ? plan.due_us : kDueNow};
    deleted_bytes += plan.held.deleted;
    if (plan.held.unreplicated > 0) waiting_.insert(file);
    if (plan.held.read > 0) later_.insert(file);
    taken += static_cast<uint64_t>(std::ranges::count(plan.steps, false, &RetentionPlan::Step::gone));
    CO_ASSIGN_OR_RETURN(const bool done,
                        co_await trim_planned(file, footing, std::move(rows), std::move(plan.steps)));
    if (!done) co_return look_again(file);
    if (!more) break;
    CO_RETURN_IF_ERROR(co_await trims_ended());
    auto turn = yield_now(env_);
    co_await turn;
  }
  if (held) held->deleted_files += deleted_bytes > 0;
  // Whoever purges looks at STATUS next.
  if (!held && is_purged && taken > 0) purged_ = true;
  const uint64_t versions = object ? object->versions : 0, left = versions - std::min(versions, taken + 1);
  if (retention_->versions != 0 && left > retention_->versions && !footing.deleted) {
    kept_more_[file] = left;
  } else {
    kept_more_.erase(file);
  }
  co_return Status{};
}

// The last record may still be on its way. False: something moved, and the plan may be good no more.
Task<Result<bool>> Trimmer::trim_planned(FileId file, Footing footing, std::vector<VersionRow> rows,
                                         std::vector<RetentionPlan::Step> steps) {
  const Lsn replicated = replicated_.of(file), announced = core_.announced();
  const Retention retention = *retention_;
  // From the look-ups to the first record nothing waits. Behind each the plan must still be good.
  for (size_t at = 0; at < steps.size();) {
    CO_ASSIGN_OR_RETURN(const bool holds, still_holds(file, footing));
    const bool moved = !holds || replicated_.of(file) < replicated || core_.announced() < announced ||
                       !same(*retention_, retention) || core_.failure();
    if (moved) co_return false;
    wire::TrimRecord record;
    record.set_file_id(number(file));
    for (; at < steps.size() && record.versions_size() < kVersionsInRecord; ++at) {
      const VersionRow& row = rows[steps[at].index];
      if (read_pins_.is_read(file, row.version)) continue;  // Since the plan was made.
      auto* trimmed = record.add_versions();
      *trimmed->mutable_version() = to_wire(row.version);
      trimmed->set_lsn(number(row.lsn));
      trimmed->set_gone(steps[at].gone);
    }
    if (record.versions_size() == 0) break;
    chunk_freer_.note_trim(file);
    auto done = core_.append_trim(std::move(record));
    if (at == steps.size()) {
      under_way_.push_back(std::move(done));
      break;
    }
    CO_RETURN_IF_ERROR(co_await done);
  }
  co_return true;
}

}  // namespace understudy
