#include "ss/store/scrubber.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "common/base/checksum.h"
#include "common/base/log.h"
#include "common/env/aside.h"
#include "common/env/env_util.h"
#include "common/segment_log/log_reader.h"
#include "ss/store/number_lines.h"
#include "ss/store/upkeep.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kScrubFormat = "understudy scrub, format 1\n";
constexpr Duration kSaveEvery = 5s;  // At most, and between two segments.
constexpr Duration kTryAgain = 60s;
constexpr Duration kTryAgainSoonest = 1s;
constexpr Duration kFirstLook = 2s;
constexpr uint32_t kSegmentsAtOnce = 16;

}  // namespace

Task<void> Scrubber::load_state() {
  auto content = co_await read_small_file(env_, core_.options().folder + "/scrub", 4096);
  if (!content) co_return;
  BytesView text = *content;
  uint64_t position = 0, ended = 0, bytes = 0, pass = 0, repaired = 0, sum = 0;
  const size_t sum_at = content->rfind("checksum ");
  if (!text.starts_with(kScrubFormat) || sum_at == Bytes::npos) co_return;
  text.remove_prefix(kScrubFormat.size());
  bool whole = take_number(text, "position ", position) && take_number(text, "last_end_us ", ended) &&
               take_number(text, "last_bytes ", bytes) && take_number(text, "pass_bytes ", pass) &&
               take_number(text, "repaired ", repaired) && take_number(text, "checksum ", sum);
  if (!whole || sum != checksum(BytesView(*content).substr(0, sum_at))) co_return;
  // The log may have been packed or cut since, and only a whole segment can be counted.
  if (position != 0) scrub_position_ = core_.log().segment_of(Lsn{position});
  scrub_.set_last_end_us(static_cast<int64_t>(ended));
  scrub_.set_last_bytes(bytes);
  scrub_.set_pass_bytes(pass);
  repair_.add_repaired(repaired);
}

Task<Status> Scrubber::save_state() {
  Bytes text(kScrubFormat);
  text += fmt::format("position {}\nlast_end_us {}\nlast_bytes {}\npass_bytes {}\nrepaired {}\n",
                      number(scrub_position_), scrub_.last_end_us(), scrub_.last_bytes(), scrub_.pass_bytes(),
                      repair_.repaired());
  text += fmt::format("checksum {}\n", checksum(text));
  co_return co_await replace_small_file(env_, core_.options().folder + "/scrub", std::move(text));
}

wire::ScrubStatus Scrubber::status() const {
  wire::ScrubStatus status = scrub_;
  status.set_repaired(repair_.repaired());
  status.set_lost(empty_versions_.lost());
  status.set_damaged(status.lost() +
                     std::max<size_t>(repair_.damaged() + lacking(),
                                      !damaged_before_.empty() || lacked_before_ || !core_.files_there()));
  return status;
}

bool Scrubber::is_suspect(Lsn lsn) const {
  const auto segment_of = [this](Lsn place) { return core_.log().segment_of(place); };
  return std::ranges::any_of(damaged_before_, [&](Lsn base) { return segment_of(base) == segment_of(lsn); });
}

// A missing segment shows as well: the one before it seems cut short.
Task<void> Scrubber::note_short_segments() {
  Turns turns(env_, kSegmentsAtOnce);
  for (const Lsn base : core_.log().segment_bases(kNoLsn)) {
    if (core_.log().is_cut_short(base) || !core_.log().check_opens(base)) damaged_before_.insert(base);
    if (!turns.is_over()) continue;
    auto turn = turns.others();
    co_await turn;
  }
}

DamageFile::Content Scrubber::known_damage() const {
  DamageFile::Content known{damaged_before_, lacking() + empty_versions_.lost() > 0 ||
                                                 empty_versions_.any_given_up() || lacked_before_};
  for (const Lsn place : repair_.damaged_places()) known.segments.insert(core_.log().segment_of(place));
  return known;
}

Task<void> Scrubber::bring_contents() {
  if (lacked_before_ && !co_await empty_versions_.find_all()) co_return;
  co_await empty_versions_.fill_all();
  if (!lacked_before_) co_return co_await lost_chunks_.try_again();
  if (!co_await lost_chunks_.bring_all()) co_return;
  lacked_before_ = false;
}

// Beside the passes, which may take days, or never come.
Task<void> Scrubber::keep_repairing(Duration every) {
  while (true) {
    auto sleep = sleep_for(env_, every);
    co_await sleep;
    if (core_.failure()) co_return;
    co_await repair_.mend_frames();
    co_await repair_.try_damaged_again();
    co_await bring_contents();
  }
}

Task<void> Scrubber::run(ScrubOptions options) {
  DamageFile::Content before = co_await damage_file_.load();
  damaged_before_ = std::move(before.segments);
  lacked_before_ = before.contents_lack;
  if (lacked_before_) empty_versions_.doubt_all();
  TaskGroup beside(env_.executor);
  beside.spawn(damage_file_.keep(std::bind_front(&Scrubber::known_damage, this)));
  co_await load_state();
  co_await note_short_segments();
  // The name node, and the partner behind it, are in reach a moment after the start.
  auto moment = sleep_for(env_, kFirstLook);
  co_await moment;
  SegmentLog::Stretches found;
  for (const auto& damage : std::exchange(core_.damage_at_start().found, {})) found[damage.from] = damage.to;
  co_await repair_.mend_frames();
  co_await repair_.found_damage(std::move(found));
  // What the index had been told of was not looked at.
  if (auto base = core_.log().unreadable_at_start()) co_await repair_.look_through(*base);
  for (const Lsn was_base : damaged_before_) co_await repair_.look_through(core_.log().segment_of(was_base));
  damaged_before_.clear();
  if (lacked_before_) co_await bring_contents();
  beside.spawn(keep_repairing(std::clamp(options.interval, kTryAgainSoonest, kTryAgain)));
  if (options.bytes_per_second > 0) co_await keep_scrubbing(options);
  co_await beside.join();
}

// The clock may be corrected meanwhile. If it stays behind the last pass, nobody knows how long ago that was.
// A machine without a clock battery boots at the same date each day: its last pass seems to lie behind its
// start.
Task<void> Scrubber::until_due(Duration interval, bool since_start) {
  constexpr Duration kClockReadEvery = std::chrono::minutes(1), kCorrectedWithin = std::chrono::minutes(10);
  const Instant began = env_.clock.now();
  while (true) {
    const Duration waited = env_.clock.now() - began;
    const Duration ago = std::chrono::microseconds(core_.wall_us() - scrub_.last_end_us());
    const Duration left = interval - std::max(ago, waited);
    if (left <= Duration::zero() || (waited >= kCorrectedWithin && ago < (since_start ? waited : -interval)))
      co_return;
    co_await sleep_for(env_, std::min(left, kClockReadEvery));
  }
}

Task<void> Scrubber::keep_scrubbing(ScrubOptions options) {
  Upkeep upkeep(&core_, "scrubbing", "damage may go unseen");
  for (bool first = true; !core_.failure(); first = false) {
    // A pass that was begun goes on at once.
    if (scrub_position_ == kNoLsn) co_await until_due(options.interval, first);
    const Lsn began_at = scrub_position_;
    auto passed = co_await scrub_pass(options);
    if (passed || scrub_position_ > began_at) upkeep.went_on();
    if (!passed) {
      upkeep.failed(passed.error());
      auto sleep = sleep_for(env_, kTryAgain);
      co_await sleep;
    }
  }
}

Task<Status> Scrubber::scrub_pass(ScrubOptions options) {
  scrub_.set_pass_total(number(core_.log().durable_end()) - number(core_.log().begin()));
  Pace pace(env_, options.bytes_per_second);
  const Lsn upto = core_.log().durable_end();
  Instant save_at = env_.clock.now() + kSaveEvery;
  // What was found before is looked at again as the pass comes to it.
  for (Lsn base : core_.log().segment_bases(scrub_position_)) {
    if (base >= upto) break;
    scrub_position_ = std::max(scrub_position_, base);
    if (env_.clock.now() >= save_at) {
      co_await damage_file_.catch_up();  // The next start does not come by what was found so far.
      (void)co_await save_state();       // A full disk is verified too.
      save_at = env_.clock.now() + kSaveEvery;
    }
    CO_RETURN_IF_ERROR(co_await scrub_segment(base, upto, &pace));
  }
  const std::string index_path = core_.options().folder + "/index.db";
  CO_ASSIGN_OR_RETURN(std::string problems, co_await index_pages_.verify(options.bytes_per_second));
  if (!problems.empty() && !core_.index_full()) {
    // A power cut in the middle of a checkpoint tears pages that the write-ahead log has whole, and the next
    // checkpoint writes again.
    CO_RETURN_IF_ERROR(co_await core_.sync_index());
    CO_ASSIGN_OR_RETURN(problems, co_await index_pages_.verify(options.bytes_per_second));
  }
  if (!problems.empty()) core_.broken({Code::kCorrupt, index_path + ": " + problems});
  scrub_position_ = kNoLsn;
  scrub_.set_last_end_us(core_.wall_us());
  scrub_.set_last_bytes(scrub_.pass_bytes());
  scrub_.set_pass_bytes(0);
  log_info(fmt::format("scrubbed: {} bytes verified, {} damaged records left, {} repaired so far",
                       scrub_.last_bytes(), repair_.damaged(), repair_.repaired()));
  co_return co_await save_state();
}

// Indexes of before do not know by which names files and folders are found.
Status Scrubber::learn_name(FileId file, uint64_t meta_version, const FolderName& place) {
  if (core_.failure() || core_.index_full()) return {};
  ASSIGN_OR_RETURN(const bool learnt, core_.index().learn_name(file, meta_version, place));
  if (learnt) core_.wake_index_keeper();
  return {};
}

Task<void> Scrubber::breathe(Pace* pace, uint64_t bytes) {
  scrub_.set_pass_bytes(scrub_.pass_bytes() + bytes);
  co_await pace->used(bytes);
}

Task<Status> Scrubber::scrub_segment(Lsn base, Lsn upto, Pace* pace) {
  if (!repair_.opens(base)) co_return Status{};
  auto whole = co_await core_.log().header_is_whole(base);
  if (whole && !*whole) co_await repair_.mend_frame(base);
  auto count = compactor_.begin_recount(base);
  auto opened = co_await core_.log().open_segment(base, scrub_position_, upto);
  if (!opened && opened.error().code == Code::kCorrupt && core_.log().is_packed(base)) {
    co_await repair_.mend_frame(base);
    opened = co_await core_.log().open_segment(base, scrub_position_, upto);
  }
  if (!opened && opened.error().code == Code::kCorrupt) {
    // Its frame counts as damaged, and must not keep the rest of the disk from being verified.
    co_await repair_.look_through(base);
    co_return Status{};
  }
  // Compaction may have taken it meanwhile.
  if (!opened && opened.error().code == Code::kNotFound) co_return Status{};
  if (!opened) co_return std::unexpected(opened.error());
  std::unique_ptr<LogReader> reader = *std::move(opened);
  SegmentLog::Stretches in_pack;  // It is written anew for a repair, so all its damage is taken at once.
  while (true) {
    const Lsn at =
        std::max(reader->position(), scrub_position_);  // A packed one is read from a little before.
    CO_ASSIGN_OR_RETURN(auto record, co_await reader->next());
    if (!record) {
      if (reader->at_file_end()) break;
      CO_RETURN_IF_ERROR(co_await reader->skip_damage());
      if (core_.log().is_packed(base)) {
        repair_.note_damage(at, reader->position());
        in_pack[at] = reader->position();
      } else {
        co_await repair_.found_damage(at, reader->position());
      }
      continue;
    }
    const Lsn lsn = record->lsn;
    const Lsn end = record->end();
    if (RecordType{record->type} == RecordType::kVersion || RecordType{record->type} == RecordType::kName) {
      auto row = decode_index_record(*record);
      auto* version = row ? std::get_if<VersionRow>(&row->row) : nullptr;
      auto* name = row ? std::get_if<NameRow>(&row->row) : nullptr;
      if (version) CO_RETURN_IF_ERROR(learn_name(version->file, version->meta_version, version->place));
      if (name) CO_RETURN_IF_ERROR(learn_name(name->object, name->meta_version, name->place));
      if (version && version->trimmed) empty_versions_.found(*version);
      if (version && version->size_bytes > kInlineSizeMax)
        (void)co_await lost_chunks_.bring(version->file, version->version, pace,
                                          decode_stored_version(*record).value_or(nullptr));
    }
    if (count) compactor_.recount(*record, &*count);
    const bool good = co_await repair_.is_sound(*std::move(record));
    if (good) {
      repair_.no_longer_damaged(std::min(at, lsn), end);
    } else {
      co_await repair_.found_damage(lsn, end);
    }
    co_await breathe(pace, number(end) - number(lsn));
    scrub_position_ = end;
  }
  co_await repair_.found_damage(std::move(in_pack));
  if (count) co_return compactor_.end_recount(*count);
  co_return Status{};
}

}  // namespace understudy
