#include "ss/store/repair.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/checksum.h"
#include "common/base/log.h"
#include "common/env/aside.h"
#include "common/env/env_util.h"
#include "common/segment_log/log_format.h"
#include "common/segment_log/log_reader.h"
#include "ss/core/read_fault.h"
#include "ss/store/fetches.h"

namespace understudy {
namespace {

constexpr uint32_t kRecordsAtOnce = 16;
constexpr size_t kChunksAtOnce = 4096;

constexpr int kSyncTriesMax = 20;
constexpr Duration kSyncAgainAfter = std::chrono::milliseconds(100);

constexpr uint64_t kGapSizeMax = 1 << 20;  // About.

Bytes encoded(RecordType type, Lsn lsn, BytesView head, BytesView body) {
  return encode_record(lsn, static_cast<uint32_t>(type), head, body);
}

// Shared with a worker, so that the asker may be cancelled.
struct Hashing {
  Bytes bytes;
  ChunkHash hash;
};

// What lies in [from, to) and in none of `pieces`.
std::vector<std::pair<Lsn, Lsn>> holes(Lsn from, Lsn to, const std::map<Lsn, Bytes>& pieces) {
  std::vector<std::pair<Lsn, Lsn>> found;
  Lsn at = from;
  for (const auto& [lsn, bytes] : pieces) {
    if (lsn > at) found.emplace_back(at, lsn);
    at = Lsn{number(lsn) + bytes.size()};
  }
  if (at < to) found.emplace_back(at, to);
  return found;
}

Lsn end_of_chunk(FileId file, const ChunkHash& hash, ChunkPlace place) {
  wire::ChunkRecord record;
  record.set_file_id(number(file));
  record.set_hash(hash.bytes.data(), hash.bytes.size());
  return Lsn{number(place.lsn) + record_size(record.ByteSizeLong() + place.size)};
}

// It was put back without, and the name may be yet to come.
bool lacks_name(const LogRecord& record) {
  wire::LocalVersion local;
  return RecordType{record.type} == RecordType::kVersion && local.ParseFromString(record.head) &&
         is_lost(local.version().name());
}

bool overlaps(const std::vector<OpeningDamage::Range>& ranges, Lsn from, Lsn to) {
  return std::ranges::any_of(ranges, [&](const auto& range) { return from < range.to && range.from < to; });
}

bool holds_a_record(std::pair<Lsn, Lsn> hole) { return number(hole.second) - number(hole.first) >= kRecordHeaderSize; }

// Records that say nothing, none of them larger than a record may be.
void add_gaps(Lsn from, Lsn to, std::map<Lsn, Bytes>* pieces) {
  while (from < to) {
    const uint64_t left = number(to) - number(from);
    const uint64_t size = left <= 2 * kGapSizeMax ? left : kGapSizeMax;
    (*pieces)[from] = encoded(RecordType::kGap, from, {}, Bytes(size - kRecordHeaderSize, '\0'));
    from = Lsn{number(from) + size};
  }
}

// That version as it stood in the log, and as long.
Result<LogRecord> in_place_of(const VersionRow& row, wire::VersionRecord record) {
  if (row.trimmed) strip_content(record);
  // The partner may have forgotten the parent before this one.
  record.clear_parent();
  if (row.parent) *record.mutable_parent() = to_wire(row.parent);
  record.clear_parent_trimmed();
  if (row.meta_version != 0 && !record.has_name()) *record.mutable_name() = lost_name(row);
  Bytes body = std::move(*record.mutable_inline_content());
  record.clear_inline_content();
  wire::LocalVersion local;
  local.set_originated(row.originated);
  local.set_aside(row.aside && !row.originated);  // One that was made here is set aside by a later record.
  local.set_new_bytes(row.new_bytes);
  *local.mutable_version() = std::move(record);
  const uint64_t size = number(row.end) - number(row.lsn);
  // As long as it was: what is missing is filled up.
  Bytes head = local.SerializeAsString();
  for (size_t fill = 0; record_size(head.size() + body.size()) < size; ++fill) {
    local.set_padding(Bytes(size - record_size(head.size() + body.size()) > 64 ? fill + 64 : fill, '\0'));
    fill = local.padding().size();
    head = local.SerializeAsString();
  }
  if (record_size(head.size() + body.size()) != size)
    return fail(Code::kCorrupt, "the partner's record of it is longer than its place");
  LogRecord copy{row.lsn, row.lsn, static_cast<uint32_t>(RecordType::kVersion), std::move(head), std::move(body)};
  auto whole = decode_stored_version(copy);
  if (!whole || (*whole)->file() != row.file || (*whole)->version() != row.version)
    return fail(Code::kCorrupt, "what the partner sent is not that version");
  return copy;
}

}  // namespace

bool Repair::is_being_repaired(Lsn from, Lsn to) const {
  const auto noted = being_repaired_.find({from, to});
  return noted != being_repaired_.end() && !noted->second.expired();
}

Task<void> Repair::try_damaged_again() {
  co_await try_again(/*only_untried=*/false);
  // Another fault has its own hour.
  std::set<Lsn> still;
  for (const Lsn place : damaged_places()) still.insert(core_.log().segment_of(place));
  std::erase_if(unreadable_since_, [&](const auto& segment) { return !still.contains(segment.first); });
}

Task<void> Repair::try_again(bool only_untried) {
  std::map<Lsn, std::vector<Lsn>> of_segments;
  for (const auto& [from, stretch] : damaged_.stretches()) of_segments[core_.log().segment_of(from)].push_back(from);
  for (const auto& [base, known] : of_segments) {
    SegmentLog::Stretches again;
    bool anew = !only_untried && (unreadable_since_.contains(base) || unopened_.contains(base));
    for (const Lsn from : known) {
      const auto still = damaged_.stretches().find(from);
      if (still == damaged_.stretches().end() || (only_untried && !still->second.why.empty())) continue;
      const Lsn to = still->second.to;
      // It may have come back while its reader asked the partner.
      const bool reads = !anew && co_await core_.log().read(from, 0);
      anew = anew || (reads && !only_untried);
      if (only_untried && reads) {
        no_longer_damaged(from, to);
      } else {
        again[from] = to;
      }
    }
    if (anew) {
      co_await look_through(base);
      continue;
    }
    const bool packed = core_.log().is_packed(base);
    co_await repair_together(again);
    auto is_mended = [this](const auto& stretch) { return !is_damaged(stretch.first); };
    if (packed && !only_untried && std::ranges::any_of(again, is_mended)) look_through_soon(base);
  }
}

Task<void> Repair::found_damage(SegmentLog::Stretches stretches) {
  std::map<Lsn, SegmentLog::Stretches> of_segments;
  for (const auto& stretch : stretches) of_segments[core_.log().segment_of(stretch.first)].insert(stretch);
  for (auto& [base, of_one] : of_segments) co_await repair_together(std::move(of_one));
}

SegmentLog::Unreadable Repair::what_of_unreadable(Lsn in_segment) const {
  const auto since = unreadable_since_.find(core_.log().segment_of(in_segment));
  const bool long_enough = since != unreadable_since_.end() && env_.clock.now() - since->second >= kSpareUnreadable;
  return long_enough ? SegmentLog::Unreadable::kGiveUp : SegmentLog::Unreadable::kSpare;
}

Task<void> Repair::repair_together(SegmentLog::Stretches stretches, bool are_all) {
  if (stretches.empty()) co_return;
  const Lsn base = core_.log().segment_of(stretches.begin()->first);
  if (!are_all && unreadable_since_.contains(base)) {
    for (const auto& [from, to] : stretches) note_damage(from, to);
    co_return;
  }
  const auto busy = std::make_shared<Unit>();
  std::vector<Attempt> repairs;
  for (const auto& [from, to] : stretches) {
    if (is_being_repaired(from, to)) continue;
    being_repaired_[{from, to}] = busy;
    repairs.push_back({from, to});
  }
  if (repairs.empty()) co_return;
  const Lsn first = repairs.front().from;
  const bool was_packed = core_.log().is_packed(first);
  const Status done = co_await mend(&repairs);
  if (!done && done.error().code == Code::kConflict && !are_all) {
    for (const Attempt& repair : repairs) {
      being_repaired_.erase({repair.from, repair.to});
      mend_soon(repair.from, repair.to);
    }
    note_unreadable(base);
    co_return;
  }
  // Of too many events only the last are told.
  std::ranges::sort(repairs, {}, [](const Attempt& repair) { return std::pair(!repair.left.empty(), repair.from); });
  for (Attempt& repair : repairs) {
    being_repaired_.erase({repair.from, repair.to});
    if (!done) {
      repair.left.push_back({done.error().message});
      repair.brought.clear();
      repair.rest.clear();
    }
    conclude(std::move(repair));
  }
  // The disk could not read there, and the segment was written anew.
  if (!was_packed && core_.log().is_packed(first)) look_through_soon(first);
}

// Tells of what came back, and of what did not, once.
void Repair::conclude(Attempt repair) {
  for (const auto& line : repair.brought) {
    wire::Event event;
    event.set_kind("repaired");
    event.set_file_id(number(line.file));
    *event.mutable_version() = to_wire(line.version);
    event.set_text(fmt::format("{} was damaged at position {} of the log, and came back from {}", line.what,
                               number(line.lsn), line.source));
    core_.report(std::move(event));
  }
  repaired_ += repair.brought.size();
  if (repair.left.empty()) {
    no_longer_damaged(repair.from, repair.to);
    compactor_.look_again();
  } else {
    keep_as_damaged(repair);
  }
}

void Repair::keep_as_damaged(const Attempt& repair) {
  const std::string& first = repair.left.front().why;
  const bool told = damaged_.was_told(repair.from, repair.to, first);
  damaged_.forget(repair.from, repair.to);
  for (const auto& [from, to] : repair.rest) damaged_.note(from, to, first);
  if (repair.rest.empty()) damaged_.note(repair.from, repair.to, first);
  if (told) return;
  for (const auto& [why, file] : repair.left) {
    wire::Event event;
    event.set_kind("damaged");
    event.set_file_id(number(file));
    event.set_text(
        fmt::format("damaged at position {} of the log, and not repaired: {}", number(repair.from), why));
    core_.report(std::move(event));
  }
}

// Each repair in a packed segment writes all of it anew, perhaps behind a compaction. No reader waits for that,
// nor for room on the disk, nor for a repair that somebody else has begun.
Task<std::optional<Bytes>> Repair::mend_chunk(FileId file, ChunkHash hash, ChunkPlace place) {
  const Lsn end = end_of_chunk(file, hash, place);
  const bool later = core_.log().is_packed(place.lsn);
  if (!later) {
    co_await mend_now(place.lsn, end);
    if (!is_damaged(place.lsn) && !is_being_repaired(place.lsn, end)) co_return std::nullopt;
  }
  if (auto copy = co_await chunk_from_partner(file, hash)) {
    if (later) mend_soon(place.lsn, end);
    co_return *std::move(copy);
  }
  if (later) co_await found_damage(place.lsn, end);
  co_await before_refusal(place.lsn, end);
  co_return std::nullopt;
}

void Repair::suspect_chunk(FileId file, ChunkHash hash, ChunkPlace place) {
  mend_soon(place.lsn, end_of_chunk(file, hash, place));
}

Task<StoredVersionRef> Repair::mend_version(Lsn lsn) {
  const auto rows = core_.index().versions_in(lsn, Lsn{number(lsn) + 1});
  if (!rows || rows->size() != 1) co_return nullptr;
  const VersionRow& row = rows->front();
  const bool later = core_.log().is_packed(lsn);
  if (!later) {
    co_await mend_now(lsn, row.end);
    if (!is_damaged(lsn) && !is_being_repaired(lsn, row.end)) co_return nullptr;
  }
  if (auto copy = co_await version_from_partner(row)) {
    if (later) mend_soon(lsn, row.end);
    co_return decode_stored_version(*std::move(copy)).value_or(nullptr);
  }
  if (later) co_await found_damage(lsn, row.end);
  co_await before_refusal(lsn, row.end);
  co_return nullptr;
}

// What a reader is told of is known from then on, also before somebody else's repair has failed, and after a crash.
Task<void> Repair::before_refusal(Lsn from, Lsn to) {
  if (is_being_repaired(from, to)) note_damage(from, to);
  co_await damage_file_.catch_up();
}

// What has damaged one record may have damaged its neighbours.
Task<void> Repair::mend_now(Lsn from, Lsn to) {
  const bool known = is_damaged(from) || unreadable_since_.contains(core_.log().segment_of(from));
  co_await found_damage(from, to);
  if (!known) look_through_soon(from);
}

// Until then it counts as damaged, so that no new version builds on it.
void Repair::mend_soon(Lsn from, Lsn to) {
  note_damage(from, to);
  if (!unreadable_since_.contains(core_.log().segment_of(from))) look_through_soon(from);
}

void Repair::look_through_soon(Lsn in_segment) {
  suspected_.insert(core_.log().segment_of(in_segment));
  more_suspected_.notify_all();
}

// Damage reaches over several records of a packed segment, and those come back together.
Task<void> Repair::keep() {
  while (true) {
    while (suspected_.empty()) {
      auto more = more_suspected_.wait();
      co_await more;
    }
    const Lsn was_base = suspected_.extract(suspected_.begin()).value();
    co_await look_through(core_.log().segment_of(was_base));
    // A record may be missing where no bytes say so.
    if (suspected_.empty()) co_await try_again(/*only_untried=*/true);
  }
}

// One that a version names and the index does not know: where it stood was damaged when the
// index was made. It goes to the end of the log.
Task<Result<Bytes>> Repair::bring_lost_chunk(FileId file, ChunkRefInfo ref) {
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await chunk_from_partner(file, ref.hash));
  if (ref.size != 0 && bytes.size() != ref.size)
    co_return fail(Code::kCorrupt, "what the partner sent is not that chunk");
  CO_RETURN_IF_ERROR(core_.has_room());
  auto hashed = co_await contents_.hash_chunks(bytes, /*whole=*/true);
  CO_ASSIGN_OR_RETURN(ChunkPlace place, contents_.store_once(file, std::move(hashed[0])));
  auto durable = core_.log().durable(Lsn{number(place.lsn) + 1});
  CO_RETURN_IF_ERROR(co_await durable);
  wire::Event event;
  event.set_kind("repaired");
  event.set_file_id(number(file));
  event.set_text(
      fmt::format("chunk {} was lost, and came back from its partner", ref.hash.to_hex().substr(0, 16)));
  core_.report(std::move(event));
  ++repaired_;
  co_return bytes;
}

// All chunks are gone through, a piece at a time: an index by position would cost every write more than
// repairs are worth.
Task<Result<std::vector<ChunkRow>>> Repair::chunks_in(Lsn from, Lsn to) {
  std::vector<ChunkRow> all;
  std::optional<ChunkRow> after;
  while (true) {
    CO_ASSIGN_OR_RETURN(auto page, core_.index().chunks_after(after, kChunksAtOnce));
    if (page.empty()) break;
    after = page.back();
    for (const ChunkRow& row : page) {
      if (row.lsn >= from && row.lsn < to) all.push_back(row);
    }
    auto turn = yield_now(env_);
    co_await turn;
  }
  std::ranges::sort(all, {}, &ChunkRow::lsn);
  co_return all;
}

// The same of all names.
Task<Result<std::map<Lsn, FileId>>> Repair::names_in(Lsn from, Lsn to) {
  std::map<Lsn, FileId> all;
  for (std::optional<FileId> after;;) {
    CO_ASSIGN_OR_RETURN(after, core_.index().names_in(from, to, after, kChunksAtOnce, &all));
    if (!after) co_return all;
    auto turn = yield_now(env_);
    co_await turn;
  }
}

// What goes wrong with one stretch is its own `left`, and holds up no other.
Task<Status> Repair::mend(std::vector<Attempt>* repairs) {
  const Lsn first = repairs->front().from;
  CO_RETURN_IF_ERROR(core_.log().check_opens(core_.log().segment_of(first)));
  CO_ASSIGN_OR_RETURN(const auto chunks, co_await chunks_in(first, repairs->back().to));
  CO_ASSIGN_OR_RETURN(const auto names, co_await names_in(first, repairs->back().to));
  Turns turns(env_, kRecordsAtOnce);
  for (Attempt& repair : *repairs) {
    const auto from = std::ranges::lower_bound(chunks, repair.from, {}, &ChunkRow::lsn);
    const auto to = std::ranges::lower_bound(chunks, repair.to, {}, &ChunkRow::lsn);
    const Status gathered = co_await gather(&repair, std::span(from, to), &names);
    // By the first it is known whether all this was told before.
    std::ranges::sort(repair.left, std::greater(), &Left::why);
    if (!gathered) repair.left.push_back({gathered.error().message});
    repair.rest = holes(repair.from, repair.to, repair.pieces);
    if (repair.unknown && !repair.rest.empty() && repair.left.empty()) {
      repair.left.push_back(
          {"what stood there is not known; what is missing comes from the other half once both have been "
           "compared"});
    }
    if (!turns.is_over()) continue;
    auto turn = turns.others();
    co_await turn;
  }
  co_await retell(repairs);
  std::map<Lsn, Bytes> pieces;
  SegmentLog::Stretches unneeded;
  for (Attempt& repair : *repairs) {
    pieces.merge(repair.pieces);
    if (!repair.left.empty()) continue;
    // What else stood there is needed by nothing. In a packed segment it simply goes.
    unneeded[repair.from] = repair.to;
    for (const auto& [from, to] : repair.rest) {
      if (holds_a_record({from, to}) && !core_.log().is_packed(from)) add_gaps(from, to, &pieces);
    }
  }
  if (unneeded.empty() && pieces.empty()) co_return Status{};
  Status put = co_await core_.log().put_back(first, unneeded, pieces, what_of_unreadable(first));
  if (!put && put.error().code == Code::kUnavailable) {
    // It stands in the segment that is written to: any append begins another one.
    CO_RETURN_IF_ERROR(co_await retelling_.repeat_small_records());
    put = co_await core_.log().put_back(first, std::move(unneeded), std::move(pieces), what_of_unreadable(first));
  }
  if (put && core_.log().is_packed(first)) unreadable_since_.erase(core_.log().segment_of(first));
  if (!put) co_return fail(put.error().code, "it cannot be put back: " + put.error().message);
  co_return Status{};
}

// What the index says stood in one stretch. `chunks`: those that did. `names`: of all stretches.
Task<Status> Repair::gather(Attempt* repair, std::span<const ChunkRow> chunks, const std::map<Lsn, FileId>* names) {
  repair->unknown = overlaps(core_.damage_at_start().unknown, repair->from, repair->to);
  CO_ASSIGN_OR_RETURN(auto versions, core_.index().versions_in(repair->from, repair->to));
  // What is learned from small records says little of large ones.
  Fetches of_versions(env_), of_chunks(env_), of_names(env_);
  for (const auto& row : versions)
    CO_RETURN_IF_ERROR(co_await of_versions.add(number(row.end) - number(row.lsn), bring_version(row, repair, &repair->pieces)));
  CO_RETURN_IF_ERROR(co_await of_versions.finish());
  for (const auto& row : chunks) CO_RETURN_IF_ERROR(co_await of_chunks.add(row.size, bring_chunk(row, repair, &repair->pieces)));
  CO_RETURN_IF_ERROR(co_await of_chunks.finish());
  for (auto at = names->lower_bound(repair->from); at != names->end() && at->first < repair->to; ++at)
    CO_RETURN_IF_ERROR(co_await of_names.add(0, bring_name(at->second, repair)));
  CO_RETURN_IF_ERROR(co_await of_names.finish());
  co_return Status{};
}

bool Repair::Attempt::has_others() const { return left.empty() && std::ranges::any_of(rest, holds_a_record); }

// Says again what small records may have said there. Where that fails, the stretches that need it stay damaged.
Task<void> Repair::retell(std::vector<Attempt>* repairs) {
  const bool first_unknown = !unknown_said_ && std::ranges::any_of(*repairs, &Attempt::unknown);
  Lsn others_before = kNoLsn;
  for (const Attempt& repair : *repairs) {
    if (repair.has_others()) others_before = repair.to;
  }
  if (!first_unknown && others_before == kNoLsn) co_return;
  unknown_said_ |= first_unknown;
  Status said = co_await retelling_.repeat_small_records();
  if (said && others_before != kNoLsn) said = co_await retelling_.repeat_trims(others_before);
  if (said) said = co_await sync_index_past(others_before);
  if (said) co_return;
  for (Attempt& repair : *repairs) {
    if (repair.has_others() || (first_unknown && repair.unknown)) repair.left.push_back({said.error().message});
  }
}

// What is not needed by the index as it is now, an older one would miss: no start may need to replay it.
Task<Status> Repair::sync_index_past(Lsn lsn) {
  for (int tries = 0; core_.index().synced() < lsn; ++tries) {
    if (tries == kSyncTriesMax) co_return fail(Code::kUnavailable, "the index is not durable so far yet");
    if (tries > 0) co_await sleep_for(env_, kSyncAgainAfter);
    CO_RETURN_IF_ERROR(core_.commit_index());
    CO_RETURN_IF_ERROR(core_.writable());
    const Status synced = co_await core_.sync_index();
    if (!synced && synced.error().code != Code::kUnavailable) co_return synced;  // Else somebody is at it.
  }
  co_return Status{};
}

Task<Status> Repair::bring_version(VersionRow row, Attempt* repair, std::map<Lsn, Bytes>* pieces) {
  auto record = co_await version_from_partner(row);
  std::string source = "its partner";
  // Retention keeps a file's first and last record for good, so this damage would never end.
  if (!record && !may_come_later(record.error().code) && (row.trimmed || row.deleted())) {
    wire::VersionRecord known = what_the_index_knows(row);
    if (row.sync) known.set_durability(wire::DURABILITY_SYNC);
    known.set_more_follow(row.more_follow);
    if (row.before_missing != row.more_follow) known.set_before_missing(row.before_missing);
    record = in_place_of(row, std::move(known));
    source = "the index, since it has no content";
  }
  if (!record) {
    repair->left.push_back({fmt::format("version {} of {}: {}", row.version.to_string(), name_of(row.file),
                                        record.error().message),
                            row.file});
    co_return Status{};
  }
  (*pieces)[row.lsn] = encoded(RecordType::kVersion, row.lsn, record->head, record->body);
  repair->brought.push_back(
      {row.file, row.version, row.lsn, "version " + row.version.to_string(), std::move(source)});
  CO_ASSIGN_OR_RETURN(const auto object, core_.index().object(row.file));
  if (!object || object->name_lsn != row.lsn) co_return Status{};
  CO_ASSIGN_OR_RETURN(const StoredVersionRef version, decode_stored_version(*std::move(record)));
  if (!is_lost(version->record().name())) co_return Status{};
  co_return co_await bring_name(row.file, repair);
}

// Verified, and as it stood here.
Task<Result<LogRecord>> Repair::version_from_partner(VersionRow row) {
  if (!core_.partner()) co_return fail(Code::kUnavailable, "no partner is in reach");
  auto record = co_await core_.partner()->version(row.file, row.parent, row.version);
  if (!record) co_return std::unexpected(record.error());
  if (record->trimmed() && !row.trimmed) co_return fail(Code::kNotFound, "the partner keeps its content no more");
  co_return in_place_of(row, *std::move(record));
}

Task<Status> Repair::bring_chunk(ChunkRow row, Attempt* repair, std::map<Lsn, Bytes>* pieces) {
  auto bytes = co_await chunk_from_partner(row.file, row.hash);
  wire::ChunkRecord record;
  record.set_file_id(number(row.file));
  record.set_hash(row.hash.bytes.data(), row.hash.bytes.size());
  const Bytes head = record.SerializeAsString();
  if (bytes && bytes->size() != row.size)
    bytes = fail(Code::kCorrupt, "what the partner sent is not that chunk");
  if (!bytes) {
    repair->left.push_back({fmt::format("chunk {} of {}: {}", row.hash.to_hex().substr(0, 16),
                                        name_of(row.file), bytes.error().message),
                            row.file});
    co_return Status{};
  }
  (*pieces)[row.lsn] = encoded(RecordType::kChunk, row.lsn, head, *bytes);
  repair->brought.push_back(
      {row.file, {}, row.lsn, "chunk " + row.hash.to_hex().substr(0, 16), "its partner"});
  co_return Status{};
}

Task<Result<Bytes>> Repair::chunk_from_partner(FileId file, ChunkHash hash) {
  if (!core_.partner()) co_return fail(Code::kUnavailable, "no partner is in reach");
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await core_.partner()->chunk(file, hash, {}));
  auto hashing = std::make_shared<Hashing>();
  hashing->bytes = std::move(bytes);
  auto hashed = env_.workers.run([hashing] { hashing->hash = chunk_hash(hashing->bytes); });
  co_await hashed;
  if (hashing->hash != hash) co_return fail(Code::kCorrupt, "the partner sent other bytes than that chunk");
  co_return std::move(hashing->bytes);
}

// The newest name of an object, again at the head of the log.
Task<Status> Repair::bring_name(FileId object, Attempt* repair) {
  CO_ASSIGN_OR_RETURN(auto known, core_.index().object(object));
  if (!known || (known->head && known->head->deleted())) co_return Status{};  // Nobody asks for it any more.
  Result<wire::NameRecord> name = fail(Code::kUnavailable, "no name node is in reach");
  if (core_.partner()) name = co_await core_.partner()->name(object);
  if (!name) {
    repair->left.push_back({fmt::format("the name of {:016x}: {}", number(object), name.error().message), object});
    co_return Status{};
  }
  // Its partition may have gone meanwhile, and this would bring it back on one half.
  co_await core_.not_trimming(object);
  CO_ASSIGN_OR_RETURN(const auto still, core_.index().object(object));
  if (!still) co_return Status{};
  // One that is gone is gone since when it was told.
  if (name->kind() == wire::KIND_NONE) name->set_meta_version(known->meta_version);
  auto appended = core_.append_record(RecordType::kName, name->SerializeAsString(), {{}, name_row(*name)});
  CO_RETURN_IF_ERROR(co_await appended);
  repair->brought.push_back({object, {}, repair->from, "its name", "the name node"});
  co_return Status{};
}

// What frames the records: nothing is lost with it.
Task<void> Repair::mend_frame(Lsn base) {
  auto mended = co_await core_.log().mend_frame(base, what_of_unreadable(base));
  if (!mended && mended.error().code == Code::kUnavailable) {
    // Of the segment that is written to: any append begins another one.
    auto said = co_await retelling_.repeat_small_records();
    if (said) mended = co_await core_.log().mend_frame(base, what_of_unreadable(base));
  }
  if (!mended && mended.error().code == Code::kConflict) {
    // It is written anew with the records that come back.
    if (note_unreadable(base)) co_await look_through(base);
    co_return;
  }
  if (mended) unframed_.erase(base);
  if (!mended && !unframed_.insert(base).second) co_return;
  wire::Event event;
  event.set_kind(mended ? "repaired" : "damaged");
  event.set_text(fmt::format(
      "what frames the segment at position {} of the log was damaged, and {}", number(base),
      mended ? "was written anew from its records" : "could not be written anew: " + mended.error().message));
  core_.report(std::move(event));
  if (!mended) co_return;
  ++repaired_;
  // Records may have been lost with it, and nobody is to wait for the next pass.
  co_await look_through(base);
}

bool Repair::opens(Lsn base) {
  const Lsn from{number(base) + kSegmentHeaderSize}, to = core_.log().end_of_segment(base);
  const Status opened = core_.log().check_opens(base);
  if (opened) {
    if (unopened_.erase(base)) no_longer_damaged(from, to);
    return true;
  }
  unopened_.insert(base);
  compactor_.leave_alone(base);
  if (from < to) keep_as_damaged({.from = from, .to = to, .left = {{opened.error().message}}});
  return false;
}

// At once: where the disk lost a block it may have lost more.
Task<void> Repair::look_through(Lsn base) {
  if (!opens(base)) co_return;
  auto opened = co_await core_.log().open_segment(base, kNoLsn, core_.log().durable_end());
  if (!opened && opened.error().code == Code::kCorrupt) opened = co_await core_.log().open_without_frame(base);
  if (!opened) co_return;
  std::unique_ptr<LogReader> reader = *std::move(opened);
  Turns turns(env_, kRecordsAtOnce);
  SegmentLog::Stretches found;
  while (true) {
    const Lsn at = reader->position();
    auto record = co_await reader->next();
    if (!record || (!*record && reader->at_file_end())) break;
    // One read of a compressed segment may hold all of it.
    if (turns.is_over()) {
      auto turn = turns.others();
      co_await turn;
    }
    if (*record) {
      const Lsn lsn = (*record)->lsn, end = (*record)->end();
      if (is_damaged(lsn) && (lacks_name(**record) || !co_await is_sound(**std::move(record)))) {
        found[lsn] = end;
      } else {
        no_longer_damaged(lsn, end);
      }
      continue;
    }
    auto skipped = co_await reader->skip_damage();
    if (!skipped) break;
    found[at] = reader->position();
  }
  if (reader->met_unreadable()) {
    note_unreadable(base);
  } else {
    unreadable_since_.erase(base);
  }
  co_await repair_together(std::move(found), /*are_all=*/true);
}

Task<bool> Repair::is_sound(LogRecord record) {
  // The disk reads it again, too late: an index made anew would put it before versions that never knew of it.
  if (RecordType{record.type} != RecordType::kGap && overlaps(core_.damage_at_start().skipped, record.lsn, record.end()))
    co_return false;
  if (RecordType{record.type} != RecordType::kChunk) co_return true;
  wire::ChunkRecord chunk;
  if (!chunk.ParseFromString(record.head)) co_return false;
  auto hashing = std::make_shared<Hashing>();
  hashing->bytes = std::move(record.body);
  auto hashed = env_.workers.run([hashing] { hashing->hash = chunk_hash(hashing->bytes); });
  co_await hashed;
  co_return chunk.hash() == hashing->hash.view();
}

std::set<Lsn> Repair::damaged_places() const {
  std::set<Lsn> places = core_.log().damaged_frames();
  for (const auto& [from, stretch] : damaged_.stretches()) places.insert(from);
  return places;
}

Task<void> Repair::mend_frames() {
  const std::set<Lsn> damaged = core_.log().damaged_frames();
  for (Lsn base : damaged) co_await mend_frame(base);
}

}  // namespace understudy
