#include "ss/store/replica_target.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "common/env/env_util.h"
#include "ss/core/purge.h"

namespace understudy {
namespace {

constexpr size_t kSetAsideAtOnce = 64;   // Files; the content that each goes back to is in memory.
constexpr uint64_t kMoreRoom = 1 << 20;  // What comes and goes on any disk is none.

bool names_at(const wire::VersionRecord& version, int at, const wire::ChunkRef& chunk) {
  return at < version.chunks_size() && version.chunks(at).hash() == chunk.hash() &&
         version.chunks(at).size() == chunk.size();
}

}  // namespace

// What is here is also kept findable until the versions that name it come.
Task<Result<wire::MissingChunksReply>> ReplicaTarget::missing_chunks(wire::MissingChunksRequest request) {
  const FileId file{request.file_id()};
  const Instant now = env_.clock.now();
  core_.pins().forget_idle(now);
  wire::MissingChunksReply reply;
  for (int i = 0; i < request.hashes_size(); ++i) {
    ChunkHash hash;
    if (!parse_chunk_hash(request.hashes(i), hash)) co_return fail(Code::kInvalid, "no chunk hash");
    CO_ASSIGN_OR_RETURN(auto place, contents_.whole_place_of(file, hash));
    if (place)
      core_.pins().keep(file, hash, *place, now);
    else
      reply.add_missing(static_cast<uint32_t>(i));
  }
  // Before they travel.
  if (reply.missing().empty()) co_return reply;
  reply.set_takes_patches(true);
  CO_RETURN_IF_ERROR(core_.last_chunks_fitted());
  CO_RETURN_IF_ERROR(may_begin_again(file));
  co_return reply;
}

// Its sender saw or expects them here, but what no version names is freed after a pause, a restart or another
// version of the file. Whoever finds the list later takes them for granted.
Status ReplicaTarget::hold_all_under(FileId file, BytesView list, uint32_t level) {
  ASSIGN_OR_RETURN(ChunkRefs named, parse_list(list, level - 1));
  for (const ChunkRefInfo& ref : named) {
    ASSIGN_OR_RETURN(const auto place, contents_.whole_place_of(file, ref.hash));
    if (!place)
      return fail(Code::kUnavailable, name_of(file) + ": chunk " + ref.hash.to_hex() + " has to come again");
  }
  core_.list_came(file, std::move(named), level - 1);
  return {};
}

// The part of a copy that did fit would keep all other files out, and each new attempt would keep it longer.
void ReplicaTarget::did_not_fit(FileId file) {
  if (!core_.pins().holds(file)) return;
  // What older versions have takes no more room.
  const Lsn head = core_.head_of(file).value_or(Head{}).lsn;
  unfit_.note(file, core_.pins().bytes_behind(file, head), env_.clock.now());
  core_.pins().give_up(file, env_.clock.now(), core_.log().durable_end());
}

Status ReplicaTarget::has_room_for(FileId file) {
  Status room = core_.has_room();
  if (!room) did_not_fit(file);
  return room;
}

// Not with less room than an earlier attempt has filled. One that may begin is not asked again.
Status ReplicaTarget::may_begin_again(FileId file) {
  const uint64_t needed = unfit_.needs_more_than(file, env_.clock.now());
  if (needed == 0) return {};
  const uint64_t room = core_.room_bytes();
  if (room > needed + kMoreRoom) {
    unfit_.forget(file);
    return {};
  }
  core_.pins().give_up(file, env_.clock.now(), core_.log().durable_end());
  return fail(Code::kNoSpace, fmt::format("{}: has room for {} MiB, and a copy needs more; make room",
                                          core_.options().folder, room >> 20));
}

Task<Status> ReplicaTarget::store_chunk(FileId file, ChunkHash hash, uint32_t level, Bytes content,
                                        bool enclosed) {
  if (content.empty() || content.size() > kChunkSizeMax)
    co_return fail(Code::kInvalid, "a chunk has 1 byte to 1 MiB");
  CO_RETURN_IF_ERROR(has_room_for(file));
  CO_RETURN_IF_ERROR(may_begin_again(file));
  CO_RETURN_IF_ERROR(core_.last_chunks_fitted());
  auto hashed = co_await contents_.hash_chunks(std::move(content), /*whole=*/true);
  if (hashed[0].hash != hash)
    co_return fail(Code::kCorrupt, name_of(file) + ": a chunk arrived that has another hash");
  co_await core_.log().room_for(hashed[0].bytes.size());
  co_await core_.room().settled();
  CO_RETURN_IF_ERROR(has_room_for(file));
  core_.pins().forget_idle(env_.clock.now());
  if (level > 0) CO_RETURN_IF_ERROR(hold_all_under(file, hashed[0].bytes, level));
  // Durable with its version at the latest, as in stage().
  CO_ASSIGN_OR_RETURN(ChunkPlace place, contents_.store_once(file, std::move(hashed[0])));
  if (!enclosed) core_.pins().keep(file, hash, place, env_.clock.now());
  co_return Status{};
}

// Appends the version if it fits; does not wait for it to be durable.
Task<Result<wire::ApplyOutcome>> ReplicaTarget::apply_version(wire::VersionRecord record, uint64_t arriving,
                                                              Leaving leaving, Place place,
                                                              StoredVersionRef* before) {
  const FileId file{record.file_id()};
  const Version wanted = from_wire(record.version());
  Version parent = from_wire(record.parent());
  wire::ApplyOutcome outcome;
  auto stored = std::make_shared<StoredVersion>();
  stored->inline_content = std::move(*record.mutable_inline_content());
  record.clear_inline_content();

  // From here on nothing waits.
  // A purged file's versions have no content, and its chunks here go only behind them.
  const bool gives_room =
      record.kind() == wire::CHANGE_DELETE || (leaving != Leaving::kNo && record.trimmed());
  CO_RETURN_IF_ERROR(gives_room ? core_.writable() : has_room_for(file));
  CO_ASSIGN_OR_RETURN(Head head, core_.head_of(file));
  if (record.kind() == wire::CHANGE_DELETE && leaving != Leaving::kPurged)
    CO_RETURN_IF_ERROR(core_.has_room_to_delete(head, record.time_us()));
  *outcome.mutable_head() = to_wire(head.version);
  CO_ASSIGN_OR_RETURN(auto known, core_.index().version(file, wanted));
  // It came without its content, and this is the whole of it (empty_versions.h).
  const bool is_past = known && known->lsn != head.lsn;
  const bool fills = known && known->trimmed && !known->deleted() && !record.trimmed() &&
                     (!is_past || place == Place::kOfEmpty);
  if (!fills && (head.version == wanted || (known && !known->aside))) {
    outcome.set_outcome(wire::ApplyOutcome::ALREADY);
    co_return outcome;
  }
  // An old copy has more of the gap before it than its sender had: an epoch has one line only.
  if (record.parent_trimmed() && head.version.epoch == wanted.epoch && parent < head.version &&
      head.version < wanted) {
    parent = head.version;
    *record.mutable_parent() = to_wire(parent);
  }
  // What both halves had and was set aside all the same (set_aside_file) comes again.
  if (!fills && ((known && !known->rescued && place != Place::kOfLine) || head.version != parent)) {
    outcome.set_outcome(wire::ApplyOutcome::NOT_ON_HEAD);
    outcome.set_text(fmt::format("{}: {} goes onto {}, but the head is {}{}", name_of(file),
                                 wanted.to_string(), parent.to_string(), head.version.to_string(),
                                 known ? "; it was set aside" : ""));
    co_return outcome;
  }
  uint64_t size = stored->inline_content.size(), new_bytes = size, below_new_lists = 0;
  const bool follows = before != nullptr && *before && *before == head.loaded;
  // Under a list chunk that is here everything is.
  for (int i = 0; i < record.chunks_size(); ++i) {
    ChunkRefInfo ref;
    if (!chunk_ref_from_wire(record.chunks(i), record.list_level(), ref))
      co_return fail(Code::kInvalid, "no chunk of a list");
    size += ref.file_bytes();
    if (follows && names_at(head.loaded->record(), i, record.chunks(i))) continue;
    CO_ASSIGN_OR_RETURN(auto here, contents_.whole_place_of(file, ref.hash));
    if (!here) CO_RETURN_IF_ERROR(core_.last_chunks_fitted());
    if (!here || here->size != ref.size) {
      outcome.set_outcome(wire::ApplyOutcome::CHUNK_MISSING);
      outcome.set_text(name_of(file) + ": chunk " + ref.hash.to_hex() + " is not here");
      co_return outcome;
    }
    if (here->lsn <= head.lsn) continue;
    new_bytes += ref.size;
    below_new_lists += ref.span;
  }
  if ((size != record.size_bytes() && !(size == 0 && record.trimmed())) ||
      record.chunks_size() > kRecordChunksMax) {
    co_return fail(Code::kInvalid, name_of(file) + ": a version whose parts do not add up to its size");
  }
  // What has come for it is still pinned, which spares reading its lists.
  if (head.version && below_new_lists > 0)
    new_bytes = std::clamp(core_.pins().bytes_behind(file, head.lsn), new_bytes, new_bytes + below_new_lists);
  // Of a first version all is new, also what stands below its lists.
  stored->local.set_new_bytes(head.version ? new_bytes : size);
  stored->local.set_arriving(arriving);
  *stored->local.mutable_version() = std::move(record);
  if (fills && is_past) {
    (void)core_.append_beside(stored);
  } else {
    core_.append_version(stored);
    if (before != nullptr) *before = stored;
  }
  if (known) {
    // Else an index that is made anew would find the empty one, or the one set aside, once this one has gone.
    wire::TrimRecord trim;
    trim.set_file_id(number(file));
    auto* replaced = trim.add_versions();
    *replaced->mutable_version() = to_wire(wanted);
    replaced->set_lsn(number(known->lsn));
    replaced->set_gone(true);
    (void)core_.append_trim(std::move(trim));
  }
  unfit_.forget(file);
  *outcome.mutable_head() = to_wire(wanted);
  outcome.set_outcome(wire::ApplyOutcome::APPLIED);
  co_return outcome;
}

// A checkpoint has the content of the version that it names, and is read by way of that one. If that came
// without its content, it is filled now.
Task<void> ReplicaTarget::fill_head_by(const wire::VersionRecord* checkpoint, uint64_t arriving) {
  const FileId file{checkpoint->file_id()};
  const auto row = core_.index().version(file, from_wire(checkpoint->parent()));
  if (!row || !*row || !(*row)->trimmed || (*row)->size_bytes != checkpoint->size_bytes()) co_return;
  const Head head = core_.head_of(file).value_or(Head{});
  if (head.lsn != (*row)->lsn || head.deleted) co_return;
  Result<StoredVersionRef> empty = head.loaded;
  if (!head.loaded) empty = co_await contents_.load(head.lsn, 0);
  if (!empty || core_.head_of(file).value_or(Head{}).lsn != head.lsn) co_return;
  wire::VersionRecord whole = (*empty)->record();
  whole.clear_trimmed();
  whole.clear_given_up();
  *whole.mutable_chunks() = checkpoint->chunks();
  whole.set_list_level(checkpoint->list_level());
  whole.set_inline_content(checkpoint->inline_content());
  // What is wrong with that content shows when the checkpoint is applied.
  static_cast<void>(co_await apply_version(std::move(whole), arriving, Leaving::kNo, Place::kOnHead));
}

Task<Status> ReplicaTarget::fill(VersionRow empty, wire::VersionRecord whole) {
  // What is on its way may set it aside, or take its file away.
  if (core_.is_open(empty.file) || core_.is_trimming(empty.file))
    co_return fail(Code::kUnavailable, name_of(empty.file) + " is being changed");
  CO_ASSIGN_OR_RETURN(const auto now, core_.index().version(empty.file, empty.version));
  if (!now || now->lsn != empty.lsn || now->aside)
    co_return fail(Code::kConflict, "it is no empty version of the line any more");
  CO_ASSIGN_OR_RETURN(const auto outcome,
                      co_await apply_version(std::move(whole), 0, Leaving::kNo, Place::kOfEmpty));
  if (outcome.outcome() != wire::ApplyOutcome::APPLIED) co_return fail(Code::kUnavailable, outcome.text());
  auto durable = core_.log().flush();
  co_return co_await durable;
}

Task<Result<wire::ApplyReply>> ReplicaTarget::apply(wire::ApplyRequest request) {
  std::map<uint64_t, Leaving> leaving;
  size_t purges = 0;
  for (const auto& item : request.items()) {
    if (item.version().kind() != wire::CHANGE_DELETE) continue;
    const bool purged = item.version().time_us() == kPurgedUs;
    leaving[item.version().file_id()] = purged ? Leaving::kPurged : Leaving::kDeleted;
    purges += purged;
  }
  if (purges > 0) co_await core_.room().turn_to_purge(purges);
  CO_RETURN_IF_ERROR(core_.writable());
  if (Epoch epoch{request.epoch()}; epoch > core_.index().epoch_seen()) {
    auto seen = core_.append_epoch(epoch, /*serving=*/false);
    CO_RETURN_IF_ERROR(co_await seen);
  }
  wire::ApplyReply reply;
  std::vector<Future<Status>> done;
  std::set<FileId> big;
  for (const auto& item : request.items()) {
    if (item.version().chunks_size() > 0) big.insert(FileId{item.version().file_id()});
  }
  StoredVersionRef before;
  for (auto& item : *request.mutable_items()) {
    if (item.has_version()) {
      if (item.version().kind() == wire::CHANGE_CHECKPOINT && !item.version().trimmed())
        co_await fill_head_by(&item.version(), request.arriving());
      const auto leaves = leaving.find(item.version().file_id());
      auto outcome = co_await apply_version(std::move(*item.mutable_version()), request.arriving(),
                                            leaves == leaving.end() ? Leaving::kNo : leaves->second,
                                            request.of_line() ? Place::kOfLine : Place::kOnHead, &before);
      if (outcome) {
        *reply.add_outcomes() = *std::move(outcome);
      } else {
        // One bad file must not hold up the others.
        auto* refused = reply.add_outcomes();
        refused->set_outcome(wire::ApplyOutcome::REFUSED);
        refused->set_text(outcome.error().to_string());
      }
    } else {
      const auto& name = item.name();
      (void)core_.append_record(RecordType::kName, name.SerializeAsString(), {{}, name_row(name)});
      reply.add_outcomes()->set_outcome(wire::ApplyOutcome::APPLIED);
    }
    // Asked before anything waits: a full disk takes positions back, and gives them out again. (ALREADY may
    // mean that it was appended a moment ago.)
    done.push_back(core_.log().flush());
    co_await core_.log().room_for(0);
  }
  if (Status durable = co_await all_of(std::move(done)); !durable) {
    for (FileId file : big) did_not_fit(file);
    co_return std::unexpected(std::move(durable).error());
  }
  reply.set_lsn(number(core_.log().durable_end()));
  co_return reply;
}

// The name of an object as it was last told, for the operator's eyes.
Task<Result<std::string>> ReplicaTarget::name_at(Lsn lsn) {
  if (lsn == kNoLsn) co_return std::string();
  CO_ASSIGN_OR_RETURN(LogRecord record, co_await core_.log().read(lsn, kInlineSizeMax));
  wire::NameRecord name;
  if (RecordType{record.type} == RecordType::kName && name.ParseFromString(record.head))
    co_return name.name();
  CO_ASSIGN_OR_RETURN(StoredVersionRef version, decode_stored_version(std::move(record)));
  co_return version->record().name().name();
}

// The versions from the head back to `keep`, which are to be set aside, newest first.
Result<std::vector<Version>> ReplicaTarget::newer_than(FileId file, Version keep) {
  ASSIGN_OR_RETURN(Head head, core_.head_of(file));
  std::vector<Version> versions;
  for (Version at = head.version; at != keep;) {
    ASSIGN_OR_RETURN(auto row, at ? core_.index().version(file, at) : std::optional<VersionRow>());
    if (!row) {
      return fail(Code::kConflict, fmt::format("{}: {} is no ancestor of the head {}", name_of(file),
                                               keep.to_string(), head.version.to_string()));
    }
    versions.push_back(at);
    at = row->parent;
    if (!at || at == keep) continue;
    // Also what is left behind a gap, which retention made, or damage.
    ASSIGN_OR_RETURN(auto parent, core_.index().version(file, at));
    if (parent) continue;
    ASSIGN_OR_RETURN(parent, core_.index().older(file, row->version));
    at = parent ? parent->version : Version{};
  }
  return versions;
}

Task<Result<wire::SetAsideDone>> ReplicaTarget::set_aside_file(wire::SetAsideItem item) {
  const FileId file{item.file_id()};
  Version keep = from_wire(item.keep());
  auto flush = core_.log().flush();
  CO_RETURN_IF_ERROR(co_await flush);
  wire::SetAsideDone done;
  done.set_file_id(number(file));
  CO_ASSIGN_OR_RETURN(auto object, core_.index().object(file));
  if (!object) co_return done;
  // For the operator's eyes only: it may stand in a record that is damaged.
  if (auto name = co_await name_at(object->name_lsn)) done.set_name(*std::move(name));
  co_await core_.not_trimming(file);
  StoredVersionRef kept;
  if (keep) {
    CO_ASSIGN_OR_RETURN(auto row, core_.index().version(file, keep));
    CO_ASSIGN_OR_RETURN(const bool was_here, core_.index().was_in_line(file, keep));
    if (!row && !was_here && !core_.damage_at_start().past_lost)
      co_return fail(Code::kNotFound, fmt::format("{}: no version {}", name_of(file), keep.to_string()));
    if (!row) {
      // Retention or damage has taken it, and it comes again with what goes onto the one before it.
      CO_ASSIGN_OR_RETURN(row, core_.index().older(file, keep));
      keep = row ? row->version : Version{};
    }
    // Without its content it can be no head: the other half's comes as a whole.
    if (!row || row->trimmed) keep = {};
    if (keep) {
      auto loaded = co_await contents_.load(row->lsn, row->size_bytes);
      if (!loaded && !is_damage(loaded.error().code)) co_return std::unexpected(loaded.error());
      if (!loaded && core_.partner()) {
        // It is repaired by way of the name node. If that one has gone meanwhile, the next one asks again.
        auto asked = co_await core_.partner()->name(file);
        if (!asked && asked.error().code == Code::kUnavailable) co_return std::unexpected(asked.error());
      }
      if (loaded) kept = *std::move(loaded);
      if (!kept) keep = {};
    }
    if (keep) {
      CO_ASSIGN_OR_RETURN(bool stays, core_.content_stays(file, keep));
      if (!stays) co_return fail(Code::kUnavailable, name_of(file) + ": is being trimmed; try again");
    }
  }
  // From here to the append nothing waits.
  CO_ASSIGN_OR_RETURN(const Head now, core_.head_of(file));
  if (const Version seen = from_wire(item.head()); seen && now.version != seen && now.version != keep) {
    co_return fail(Code::kUnavailable,
                   fmt::format("{}: has got version {} meanwhile", name_of(file), now.version.to_string()));
  }
  CO_ASSIGN_OR_RETURN(auto versions, newer_than(file, keep));
  done.set_keeps_less(keep != from_wire(item.keep()));
  if (versions.empty()) co_return done;
  std::set<Version> came;
  for (const auto& version : item.came()) came.insert(from_wire(version));
  std::vector<Version> rescued, others;
  for (Version version : versions) {
    const bool common = version <= from_wire(item.keep());
    if (!common) *done.add_versions() = to_wire(version);
    (common || item.rescued() || came.contains(version) ? rescued : others).push_back(version);
  }
  std::vector<Future<Status>> appended;
  if (!rescued.empty()) appended.push_back(core_.append_aside(file, kept, std::move(rescued), true));
  if (!others.empty()) appended.push_back(core_.append_aside(file, kept, std::move(others), false));
  CO_RETURN_IF_ERROR(co_await all_of(std::move(appended)));
  co_return done;
}

Task<void> ReplicaTarget::set_aside_into(wire::SetAsideItem item, wire::SetAsideDone* done, Status* all) {
  auto one = co_await set_aside_file(std::move(item));
  if (one) {
    *done = *std::move(one);
  } else if (*all) {
    *all = std::unexpected(std::move(one).error());
  }
}

Task<Result<wire::SetAsideReply>> ReplicaTarget::set_aside(wire::SetAsideRequest request) {
  CO_RETURN_IF_ERROR(core_.writable());
  wire::SetAsideReply reply;
  for (int at = 0; at < request.items_size();) {
    // Several files at once share their syncs.
    Status all;
    std::set<uint64_t> files;
    TaskGroup together(env_.executor);
    while (at < request.items_size() && files.size() < kSetAsideAtOnce &&
           files.insert(request.items(at).file_id()).second)
      together.spawn(set_aside_into(request.items(at++), reply.add_files(), &all));
    co_await together.join();
    CO_RETURN_IF_ERROR(all);
  }
  reply.set_lsn(number(core_.log().durable_end()));
  co_return reply;
}

// Appends it; does not wait for it to be durable. Its chunks were brought before.
Status ReplicaTarget::keep_version_aside(wire::VersionRecord record, uint64_t arriving) {
  const FileId file{record.file_id()};
  ASSIGN_OR_RETURN(auto known, core_.index().version(file, from_wire(record.version())));
  if (known) return {};
  auto stored = std::make_shared<StoredVersion>();
  stored->inline_content = std::move(*record.mutable_inline_content());
  record.clear_inline_content();
  uint64_t size = stored->inline_content.size();
  for (const auto& chunk : record.chunks()) {
    ChunkRefInfo ref;
    if (!chunk_ref_from_wire(chunk, record.list_level(), ref))
      return fail(Code::kInvalid, "no chunk of a list");
    ASSIGN_OR_RETURN(auto place, contents_.whole_place_of(file, ref.hash));
    if (!place || place->size != ref.size)
      return fail(Code::kUnavailable, name_of(file) + ": chunk " + ref.hash.to_hex() + " is not here");
    if (stored->inline_content.empty()) size += ref.file_bytes();
  }
  if ((size != record.size_bytes() && !(size == 0 && record.trimmed())) ||
      record.chunks_size() > kRecordChunksMax) {
    return fail(Code::kInvalid, name_of(file) + ": a version whose parts do not add up to its size");
  }
  stored->local.set_aside(true);
  stored->local.set_arriving(arriving);
  *stored->local.mutable_version() = std::move(record);
  (void)core_.append_beside(std::move(stored));
  return {};
}

Task<Result<wire::KeepAsideReply>> ReplicaTarget::keep_aside(wire::KeepAsideRequest request) {
  CO_RETURN_IF_ERROR(core_.writable());
  CO_RETURN_IF_ERROR(core_.has_room());
  // What is on its way is found by its number once it is durable.
  auto flush = core_.log().flush();
  CO_RETURN_IF_ERROR(co_await flush);
  for (auto& version : *request.mutable_versions())
    CO_RETURN_IF_ERROR(keep_version_aside(std::move(version), request.arriving()));
  auto durable = core_.log().flush();
  CO_RETURN_IF_ERROR(co_await durable);
  wire::KeepAsideReply reply;
  reply.set_lsn(number(core_.log().durable_end()));
  co_return reply;
}

}  // namespace understudy
