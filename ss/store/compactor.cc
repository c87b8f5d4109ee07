#include "ss/store/compactor.h"

#include <fmt/format.h>

#include "common/base/disk_marks.h"
#include "common/base/log.h"
#include "common/env/aside.h"
#include "ss/store/compressible.h"
#include "ss/store/upkeep.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kCompactEvery = 1s;
constexpr Duration kAfterFailure = 30s;
// A log of terabytes has tens of thousands: looked at so many before others have their turn, and all of them again only
// after so many times as long as that took.
constexpr uint32_t kSegmentsInTurn = 256;
constexpr int kRestAfterLook = 20;
constexpr Duration kRestMax = 1min;
// One look is good for one run, and for one more for each so many segments.
constexpr size_t kSegmentsForRun = 64;
// A damaged segment is left alone so long, unless something is repaired meanwhile.
constexpr Duration kLeftAlone = 10min;
constexpr uint64_t kBacklog = 512 << 20;
// Of EVENTS.
constexpr uint64_t kWorthTelling = 1 << 20;
constexpr Duration kTellEvery = 10min;

// A version's record without its content. Nothing: it has none, or was written without room for that (version_head).
Result<std::optional<LogRecord>> strip(const LogRecord& record) {
  wire::LocalVersion local;
  if (!local.ParseFromString(record.head)) {
    return fail(Code::kCorrupt, fmt::format("the record at {} is no version", number(record.lsn)));
  }
  if (local.version().trimmed()) return std::nullopt;
  strip_content(*local.mutable_version());
  local.clear_padding();
  Bytes head = local.SerializeAsString();
  if (record_size(head.size()) > record_size(record.head.size() + record.body.size())) return std::nullopt;
  return LogRecord{record.lsn, record.durable_lsn, record.type, std::move(head), {}};
}

}  // namespace

Task<Result<std::vector<SegmentFacts>>> Compactor::segment_facts() {
  const Instant began = env_.clock.now();
  CO_RETURN_IF_ERROR(co_await note_packings());
  CO_ASSIGN_OR_RETURN(auto closed, core_.log().closed_segments());
  std::vector<SegmentFacts> facts;
  Turns turns(env_, kSegmentsInTurn);
  for (const auto& segment : closed) {
    CO_ASSIGN_OR_RETURN(uint64_t dead, core_.index().dead_bytes(segment.base, segment.end));
    const PackedHeader& packing = packings_[segment.base];
    facts.push_back({segment.base, segment.end, segment.bytes, dead, packing.compressed, packing.saved_bytes});
    if (turns.is_over()) {
      auto turn = turns.others();
      co_await turn;
    }
  }
  const Lsn end = core_.log().durable_end();
  CO_ASSIGN_OR_RETURN(dead_in_last_, core_.index().dead_bytes(core_.log().segment_bases(end).back(), end));
  reclaimable_ = reclaimable_bytes(facts) + dead_in_last_;
  look_took_ = env_.clock.now() - began;
  co_return facts;
}

Task<void> Compactor::keep() {
  Duration after_no_room = kCompactEvery;  // Whoever took it may have given it back a moment later.
  Upkeep upkeep(&core_, "compaction", "no space is given back");
  while (!core_.failure()) {
    auto sleep = sleep_for(env_, std::clamp<Duration>(kRestAfterLook * look_took_, kCompactEvery, kRestMax));
    co_await sleep;
    if (core_.failure()) co_return;
    auto compacted = co_await compact_one();
    tell();
    if (compacted) {
      after_no_room = kCompactEvery;
      upkeep.went_on();
      continue;
    }
    after_no_room = std::min(2 * after_no_room, kAfterFailure);
    upkeep.failed(compacted.error());  // Nothing was lost or changed.
    auto pause = sleep_for(env_, compacted.error().code == Code::kNoSpace ? after_no_room : kAfterFailure);
    co_await pause;
  }
}

// Once what there was to give back is given back, and then seldom: a store that is written to all the time
// compacts all the time.
void Compactor::tell() {
  const uint64_t bytes = compacted_ - told_;
  const Instant now = env_.clock.now();
  if (!core_.partner() || bytes < kWorthTelling || now < tell_at_) return;
  told_ = compacted_;
  tell_at_ = now + kTellEvery;
  wire::Event event;
  event.set_kind("compacted");
  event.set_text(fmt::format("{} MiB given back to the disk", bytes >> 20));
  core_.report(std::move(event));
}

// A store that nobody writes to any more would keep it for ever. Any append begins the next one.
Task<Status> Compactor::close_last_segment() {
  core_.log().close_last_segment();
  auto said = core_.append_epoch(core_.index().epoch_seen(), /*serving=*/false);
  co_return co_await said;
}

bool Compactor::is_full(uint64_t free_bytes) { return free_bytes < 2 * kContentLeavesFree || core_.reserve().drawn(); }

// The best run of segments, until none is worth it.
Task<Status> Compactor::compact_one() {
  CompactionFacts facts;
  uint64_t hurry = 1;
  for (size_t runs_left = 0;;) {
    const bool looks = runs_left == 0;
    if (looks) {
      CO_ASSIGN_OR_RETURN(facts.segments, co_await segment_facts());
      const Lsn end = core_.log().end();
      const bool at_rest = std::exchange(end_, end) == end;
      CO_ASSIGN_OR_RETURN(const auto space, env_.disk.space(core_.options().folder));
      const bool is_worth_it = is_last_worth_closing(dead_in_last_, core_.segment_size(), is_full(space.free_bytes));
      if (at_rest && is_worth_it && co_await close_last_segment()) continue;
      runs_left = 1 + facts.segments.size() / kSegmentsForRun;
    }
    std::erase_if(left_alone_, [now = env_.clock.now()](const auto& left) { return left.second <= now; });
    std::erase_if(facts.segments, [this](const SegmentFacts& segment) { return left_alone_.contains(segment.base); });
    CO_ASSIGN_OR_RETURN(auto space, env_.disk.space(core_.options().folder));
    facts.segment_size = core_.segment_size();
    facts.free_bytes = space.free_bytes;
    // A copy gives back more than it takes, and may use up to three quarters of the reserve: the rest is for what
    // packing leaves free elsewhere.
    if (const uint64_t held = core_.reserve().held_bytes()) facts.free_bytes += held / 4 * 3 + kPackingLeavesFree;
    facts.full = is_full(space.free_bytes);
    facts.total_bytes = space.total_bytes;
    facts.files_leave = core_.are_files_leaving();
    auto run = choose_compaction(facts);
    if (!run) {
      CO_ASSIGN_OR_RETURN(run, co_await next_compressible(&core_, facts));
    }
    if (!run && looks) co_return Status{};
    runs_left = run ? runs_left - 1 : 0;
    if (!run) continue;
    // What is taken out may have been all that told of a change: no start may need to replay it.
    if (run->end > core_.index().synced()) {
      CO_RETURN_IF_ERROR(core_.commit_index());
      if (core_.index_full()) co_return Status{};
      auto synced = co_await core_.sync_index();
      if (!synced && synced.error().code == Code::kUnavailable) co_return Status{};  // Somebody is at it.
      if (!synced) co_return synced;
      if (run->end > core_.index().synced()) co_return Status{};
    }
    // The more there is to give back, the faster: so it ends growing, whatever is written and deleted.
    hurry = std::max(hurry, 1 + reclaimable_ / kBacklog);
    const uint64_t rate = runs_full(space.free_bytes, space.total_bytes) ? 0 : hurry * core_.options().compaction_bytes_per_second;
    uint64_t bytes = 0;
    std::vector<SegmentFacts> parts;
    auto in_run = [&](const SegmentFacts& segment) { return segment.base >= run->base && segment.end <= run->end; };
    std::ranges::copy_if(facts.segments, std::back_inserter(parts), in_run);
    std::erase_if(facts.segments, in_run);
    for (const SegmentFacts& part : parts) bytes += part.bytes;
    Status packed = co_await compact_run(*run, bytes, rate);
    if (packed) continue;
    if (packed.error().code != Code::kCorrupt) co_return packed;
    // Which of them is damaged shows when each is packed alone. The others are not held up by it.
    runs_left = 0;
    for (const SegmentFacts& part : parts) {
      CO_RETURN_IF_ERROR(co_await note_packings());
      if (parts.size() > 1) packed = co_await compact_run({part.base, part.end}, part.bytes, rate);
      if (packed) continue;
      if (packed.error().code != Code::kCorrupt) co_return packed;
      log_warning("compaction leaves a segment alone for now: " + packed.error().to_string());
      leave_alone(part.base);
      met_damage(part.base);
    }
  }
}

void Compactor::leave_alone(Lsn base) { left_alone_[base] = env_.clock.now() + kLeftAlone; }

Task<Status> Compactor::compact_run(SegmentRun run, uint64_t bytes_before, uint64_t bytes_per_second) {
  const auto first = packings_.lower_bound(run.base), behind = packings_.lower_bound(run.end);
  PackOptions options;
  // What is compressed stays so: packing must never need more room than it gives back.
  options.compress = core_.compresses() || std::any_of(first, behind, [](const auto& one) { return one.second.compressed; });
  packings_.erase(first, behind);
  options.bytes_per_second = bytes_per_second;
  options.stays = [this, run](LogRecord& record) {
    std::optional<LogRecord> stripped;
    auto kept = stays(record, run, &stripped);
    if (stripped) record = *std::move(stripped);
    return kept;
  };
  // What dies while it is packed may have been copied already.
  CO_ASSIGN_OR_RETURN(const uint64_t dead, core_.index().dead_bytes(run.base, run.end));
  CO_ASSIGN_OR_RETURN(uint64_t bytes, co_await core_.log().pack(run.base, run.end, std::move(options)));
  CO_RETURN_IF_ERROR(core_.index().clear_dead(run.base, run.end, dead));
  core_.wake_index_keeper();  // Committed soon, also where nobody writes: else each start behind a kill packs it again.
  compacted_ += bytes_before - std::min(bytes_before, bytes);
  log_info(fmt::format("compacted {} KiB to {} KiB", bytes_before >> 10, bytes >> 10));
  CO_ASSIGN_OR_RETURN(const PackedHeader packing, co_await core_.log().packed_header(run.base));
  packings_[run.base] = packing;
  co_return Status{};
}

std::optional<Compactor::Recount> Compactor::begin_recount(Lsn base) const {
  const auto packing = packings_.find(base);
  if (packing == packings_.end()) return std::nullopt;
  return Recount{{base, core_.log().end_of_segment(base)}, packing->second.table_at};
}

void Compactor::recount(const LogRecord& record, Recount* count) {
  std::optional<LogRecord> stripped;
  const bool kept = stays(record, count->segment, &stripped).value_or(true);
  const Lsn kept_upto = !kept ? record.lsn : stripped ? stripped->end() : record.end();
  count->dead_bytes += number(record.end()) - number(kept_upto);
}

// What died behind the reader is in the index's count only, so that is never lowered.
Status Compactor::end_recount(const Recount& count) {
  const auto now = begin_recount(count.segment.base);
  const bool was_packed = !now || now->segment != count.segment || now->table_at != count.table_at;
  if (was_packed || count.dead_bytes == 0 || core_.failure() || core_.index_full()) return {};
  RETURN_IF_ERROR(core_.index().raise_dead(count.segment.base, count.segment.end, count.dead_bytes));
  core_.wake_index_keeper();
  return {};
}

// When each packed segment was packed, for stays(), which cannot wait. Each is asked once: of those that are packed
// anew, compact_run() takes note.
Task<Status> Compactor::note_packings() {
  std::map<Lsn, PackedHeader> packings;
  CO_ASSIGN_OR_RETURN(auto closed, core_.log().closed_segments());
  Turns turns(env_, kSegmentsInTurn);
  for (const auto& segment : closed) {
    auto known = packings_.find(segment.base);
    PackedHeader packing = segment.packed && known != packings_.end() ? known->second : PackedHeader{};
    if (segment.packed && packing.end != segment.end) {
      auto header = co_await core_.log().packed_header(segment.base);
      if (!header && core_.log().check_opens(segment.base)) co_return std::unexpected(header.error());
      packing = header.value_or(PackedHeader{});
    }
    packings[segment.base] = std::move(packing);
    if (turns.is_over()) {
      auto turn = turns.others();
      co_await turn;
    }
  }
  packings_ = std::move(packings);
  co_return Status{};
}

// Whether what stands at `lsn` was, or is just being, packed by the light of what is at `trimmed_at`.
bool Compactor::packed_since(Lsn lsn, Lsn trimmed_at, SegmentRun run) const {
  if (lsn >= run.base && lsn < run.end) return true;
  auto above = packings_.upper_bound(lsn);
  return above != packings_.begin() && std::prev(above)->second.packed_at > trimmed_at;
}

// Whether all that stands up to `upto`, wherever that is, was packed since `forgotten_at`, or is just being packed.
bool Compactor::all_packed_since(Lsn upto, Lsn forgotten_at, SegmentRun run) const {
  for (const auto& [base, packing] : packings_) {
    if (base > upto) return true;
    if (base >= run.base && base < run.end) continue;
    if (packing.packed_at <= forgotten_at) return false;
  }
  return true;
}

Result<bool> Compactor::stays(const LogRecord& record, SegmentRun run, std::optional<LogRecord>* stripped) {
  ASSIGN_OR_RETURN(IndexRecord decoded, decode_index_record(record));
  if (auto* version = std::get_if<VersionRow>(&decoded.row)) {
    ASSIGN_OR_RETURN(auto row, core_.index().version(version->file, version->version));
    if (!row || row->lsn != record.lsn) return false;
    if (!row->trimmed) return true;
    ASSIGN_OR_RETURN(*stripped, strip(record));
    return true;
  }
  if (auto* chunk = std::get_if<ChunkRow>(&decoded.row)) {
    ASSIGN_OR_RETURN(auto row, core_.index().chunk(chunk->file, chunk->hash));
    if (row && row->lsn == record.lsn) return true;
    auto pinned = core_.pins().find(chunk->file, chunk->hash);
    return pinned && pinned->lsn == record.lsn;
  }
  if (auto* name = std::get_if<NameRow>(&decoded.row)) {
    ASSIGN_OR_RETURN(auto object, core_.index().object(name->object));
    return object && object->name_lsn == record.lsn;
  }
  if (auto* epoch = std::get_if<EpochRow>(&decoded.row)) {
    return epoch->epoch == core_.index().epoch_seen() || (epoch->serving && epoch->epoch == core_.index().epoch_served());
  }
  if (auto* state = std::get_if<StateRow>(&decoded.row)) {
    ASSIGN_OR_RETURN(Bytes value, core_.index().state(state->key));
    return value == state->value;
  }
  if (auto* trim = std::get_if<TrimRow>(&decoded.row)) {
    // As long as what it took is still there to be read when the index is built again.
    for (const auto& version : trim->versions) {
      if (!packed_since(version.lsn, record.lsn, run)) return true;
    }
    for (const auto& chunk : trim->chunks) {
      if (!packed_since(chunk.lsn, record.lsn, run)) return true;
    }
    for (const auto& name : trim->names) {
      if (!all_packed_since(name.lsn, record.lsn, run)) return true;
    }
    return false;
  }
  // What was set aside stays so. A gap says nothing.
  return !std::holds_alternative<std::monostate>(decoded.row);
}

}  // namespace understudy
