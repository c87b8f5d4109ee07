#include "ss/store/retelling.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/env/env_util.h"
#include "common/segment_log/log_reader.h"

namespace understudy {
namespace {

// Of the log, read at once while trims are said again.
constexpr size_t kTrimsLookedAtOnce = 256;
constexpr int kTrimsInRecord = 256;  // Versions, and chunks.

}  // namespace

Task<Status> Retelling::repeat_aside(FileId file, StoredVersionRef keep, std::vector<Version> versions,
                                     bool rescued) {
  const Version kept = keep ? keep->version() : Version{};
  CO_ASSIGN_OR_RETURN(Head head, core_.head_of(file));
  // Nothing may be put into its place before it is said again: the next try finds it at rest.
  if (head.version != kept) co_return fail(Code::kUnavailable, name_of(file) + " is just being changed");
  auto said = core_.append_aside(file, keep, std::move(versions), rescued);
  co_return co_await said;
}

Task<Status> Retelling::set_aside_again(FileId file, std::vector<Version> versions) {
  CO_ASSIGN_OR_RETURN(StoredVersionRef head, co_await contents_.load_head(file));
  co_return co_await repeat_aside(file, std::move(head), std::move(versions), /*rescued=*/false);
}

// The index keeps no positions of epochs, states and set-aside records, so nobody knows which stood in a
// damaged range. Appended again, an index that is rebuilt from the log has them all.
Task<Status> Retelling::repeat_small_records() {
  for (bool serving : {true, false}) {
    const Epoch epoch = serving ? core_.index().epoch_served() : core_.index().epoch_seen();
    if (epoch == kNoEpoch) continue;
    auto said = core_.append_epoch(epoch, serving);
    CO_RETURN_IF_ERROR(co_await said);
  }
  CO_ASSIGN_OR_RETURN(auto states, core_.index().states());
  for (auto& [key, value] : states) CO_RETURN_IF_ERROR(co_await core_.set_state(key, value));
  CO_ASSIGN_OR_RETURN(auto files, core_.index().files_with_aside());
  for (FileId file : files) {
    CO_ASSIGN_OR_RETURN(StoredVersionRef loaded, co_await contents_.load_head(file));
    CO_ASSIGN_OR_RETURN(auto versions, core_.index().aside(file));
    CO_ASSIGN_OR_RETURN(auto recovered, core_.index().recovered(file));
    std::ranges::sort(recovered, {}, &VersionRow::version);
    std::vector<Version> rescued, others;
    for (Version version : versions) {
      const bool was_rescued = !std::ranges::binary_search(recovered, version, {}, &VersionRow::version);
      (was_rescued ? rescued : others).push_back(version);
    }
    for (bool were_rescued : {true, false}) {
      const auto& told = were_rescued ? rescued : others;
      if (!told.empty()) CO_RETURN_IF_ERROR(co_await repeat_aside(file, loaded, told, were_rescued));
    }
  }
  co_return Status{};
}

// What retention took, for all that still stands in front of `before` as it was: a TRIM record may have
// been among what is lost, and an index that is rebuilt from the log would give it all back.
Task<Status> Retelling::repeat_trims(Lsn before) {
  const bool goes_on = before <= trims_said_before_;
  if (goes_on && before <= trims_said_for_) co_return Status{};
  const Lsn from = std::max(core_.log().begin(), goes_on ? trims_said_for_ : kNoLsn);
  const Lsn upto = core_.log().durable_end();
  std::map<FileId, wire::TrimRecord> missing;
  for (Lsn base : core_.log().segment_bases(from)) {
    if (base >= before) break;
    auto opened = co_await core_.log().open_segment(base, from, upto);
    if (!opened)
      continue;  // It was packed meanwhile, or is damaged itself: what is not there comes back by nothing.
    std::unique_ptr<LogReader> reader = *std::move(opened);
    for (size_t looked = 0; reader->position() < before; ++looked) {
      CO_ASSIGN_OR_RETURN(auto record, co_await reader->next());
      if (!record && reader->at_file_end()) break;
      if (!record) {
        CO_RETURN_IF_ERROR(co_await reader->skip_damage());
        continue;
      }
      CO_RETURN_IF_ERROR(note_trimmed(*record, &missing));
      if (looked % kTrimsLookedAtOnce != 0) continue;
      auto turn = yield_now(env_);
      co_await turn;
    }
  }
  for (const auto& [file, record] : missing) CO_RETURN_IF_ERROR(co_await append_trims_in_parts(record));
  if (!goes_on) trims_said_before_ = upto;
  trims_said_for_ = before;
  co_return Status{};
}

// In small steps, as it was said first.
Task<Status> Retelling::append_trims_in_parts(wire::TrimRecord whole) {
  for (int version = 0, chunk = 0; version < whole.versions_size() || chunk < whole.chunks_size();) {
    wire::TrimRecord part;
    part.set_file_id(whole.file_id());
    for (; version < whole.versions_size() && part.versions_size() < kTrimsInRecord; ++version) {
      *part.add_versions() = whole.versions(version);
    }
    for (; chunk < whole.chunks_size() && part.chunks_size() < kTrimsInRecord; ++chunk)
      *part.add_chunks() = whole.chunks(chunk);
    auto said = core_.append_trim(std::move(part));
    CO_RETURN_IF_ERROR(co_await said);
  }
  co_return Status{};
}

Status Retelling::note_trimmed(const LogRecord& record, std::map<FileId, wire::TrimRecord>* missing) {
  if (RecordType{record.type} != RecordType::kVersion && RecordType{record.type} != RecordType::kChunk)
    return {};
  ASSIGN_OR_RETURN(IndexRecord decoded, decode_index_record(record));
  if (auto* version = std::get_if<VersionRow>(&decoded.row)) {
    ASSIGN_OR_RETURN(auto row, core_.index().version(version->file, version->version));
    const bool gone = !row || row->lsn > record.lsn;  // Or it came again, in a later record.
    const bool taken = gone || (row->lsn == record.lsn && row->trimmed && !version->trimmed);
    if (!taken) return {};
    auto& trim = (*missing)[version->file];
    trim.set_file_id(number(version->file));
    auto* trimmed = trim.add_versions();
    *trimmed->mutable_version() = to_wire(version->version);
    trimmed->set_lsn(number(record.lsn));
    trimmed->set_gone(gone);
  } else if (auto* chunk = std::get_if<ChunkRow>(&decoded.row)) {
    ASSIGN_OR_RETURN(auto row, core_.index().chunk(chunk->file, chunk->hash));
    if (row) return {};
    auto& trim = (*missing)[chunk->file];
    trim.set_file_id(number(chunk->file));
    auto* freed = trim.add_chunks();  // Of no size: its bytes are counted as dead already.
    freed->set_hash(chunk->hash.bytes.data(), chunk->hash.bytes.size());
    freed->set_lsn(number(record.lsn));
  }
  return {};
}

}  // namespace understudy
