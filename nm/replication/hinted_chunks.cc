#include "nm/replication/hinted_chunks.h"

#include <algorithm>

#include "nm/servers/server_calls.h"
#include "nm/servers/server_chunks.h"

namespace understudy {

namespace {

constexpr size_t kListsRemembered = 16;

// Notes which chunk its source cannot read, and which patches that knows. `at_hand` may be null.
class Watched final : public ChunkSource {
 public:
  Watched(RemoteChunks* source, const ChunksAtHand::OfFile* at_hand, std::optional<ChunkHash>* unreadable, std::map<ChunkHash, wire::Patch>* patches)
      : source_(source), at_hand_(at_hand), unreadable_(unreadable), patches_(patches) {}
  Task<Result<Bytes>> chunk(ChunkRefInfo ref, uint32_t) override {
    if (at_hand_ != nullptr && at_hand_->contains(ref.hash.view())) co_return at_hand_->find(ref.hash.view())->second;
    auto sent = co_await source_->chunk_and_patch(ref);
    const Code why = sent ? Code{} : sent.error().code;
    if (why == Code::kCorrupt || why == Code::kNotFound) *unreadable_ = ref.hash;
    CO_RETURN_IF_ERROR(sent);
    if (sent->patch) (*patches_)[ref.hash] = *std::move(sent->patch);
    co_return std::move(sent->bytes);
  }

 private:
  RemoteChunks* source_;
  const ChunksAtHand::OfFile* at_hand_;
  std::optional<ChunkHash>* unreadable_;
  std::map<ChunkHash, wire::Patch>* patches_;
};

}  // namespace

void HintedChunks::add(HintReader* store, bool sync, const wire::HintRecord& hint) {
  // Of a record that names no chunks whoever carries them finds the same.
  if (const auto refs = chunks_of(hint.version())) note(*refs, hint.chunk_lsns(), {store, sync, kNoLsn});
}

void HintedChunks::note(const ChunkRefs& chunks, const google::protobuf::RepeatedField<uint64_t>& lsns, Place where) {
  for (int i = 0; i < lsns.size() && static_cast<size_t>(i) < chunks.size(); ++i) {
    where.lsn = Lsn{lsns[i]};
    if (where.lsn != kNoLsn) places_.emplace(chunks[static_cast<size_t>(i)].hash, where);
  }
}

Task<Result<HintReader::Chunk>> HintedChunks::read(ChunkRefInfo ref, uint32_t level) {
  if (!places_.contains(ref.hash)) co_return fail(Code::kNotFound, "a chunk that the target was taken to have");
  const Place place = places_.at(ref.hash);
  CO_ASSIGN_OR_RETURN(auto chunk, co_await place.store->chunk(place.sync, place.lsn, Bytes(ref.hash.view())));
  if (level > 0) {
    CO_ASSIGN_OR_RETURN(const ChunkRefs below, parse_list(chunk.bytes, level - 1));
    note(below, chunk.head.below(), place);
  }
  co_return chunk;
}

Task<Result<Bytes>> HintedChunks::chunk(ChunkRefInfo ref, uint32_t level) {
  CO_ASSIGN_OR_RETURN(auto chunk, co_await read(ref, level));
  co_return std::move(chunk.bytes);
}

Task<Result<SentChunk>> HintedChunks::chunk_or_patch(ChunkRefInfo ref, uint32_t bytes_max) {
  CO_ASSIGN_OR_RETURN(auto chunk, co_await read(ref, 0));
  SentChunk sent{std::move(chunk.bytes)};
  if (chunk.head.has_patch()) sent = {added_bytes(runs_of(chunk.head.patch()), sent.bytes), chunk.head.patch()};
  co_return sent.bytes.size() > bytes_max ? SentChunk() : std::move(sent);
}

Task<std::optional<Bytes>> HintedChunks::find(ChunkRefs refs, uint32_t level, Bytes hash) {
  for (const ChunkRefInfo& ref : refs) {
    const bool is_it = ref.hash.view() == hash;
    if (!places_.contains(ref.hash) || (level == 0 && !is_it)) continue;
    auto chunk = co_await read(ref, level);
    if (!chunk) continue;
    if (is_it) co_return std::move(chunk->bytes);
    auto found = co_await find(parse_list(chunk->bytes, level - 1).value_or(ChunkRefs()), level - 1, hash);
    if (found) co_return found;
  }
  co_return std::nullopt;
}

Task<Status> HintedChunks::read_all(ChunkRefs refs, uint32_t level, Enclosing* into) {
  for (const ChunkRefInfo& ref : refs) {
    if (!places_.contains(ref.hash)) continue;
    if (into != nullptr && ref.size > into->room) co_return fail(Code::kNoSpace, "too much to be enclosed");
    if (into != nullptr) into->room -= ref.size;
    CO_ASSIGN_OR_RETURN(auto chunk, co_await read(ref, level));
    if (into != nullptr && chunk.head.has_patch()) co_return fail(Code::kNoSpace, "it is shorter as a patch");
    Bytes& bytes = chunk.bytes;
    places_.erase(ref.hash);  // A list may name it again.
    if (level > 0) {
      CO_ASSIGN_OR_RETURN(ChunkRefs below, parse_list(bytes, level - 1));
      CO_RETURN_IF_ERROR(co_await read_all(std::move(below), level - 1, into));
    }
    if (into == nullptr) continue;
    wire::EnclosedChunk* enclosed = into->chunks.add_chunks();
    enclosed->set_file_id(into->file_id);
    enclosed->set_hash(Bytes(ref.hash.view()));
    enclosed->set_level(level);
    enclosed->set_content(std::move(bytes));
  }
  co_return Status{};
}

Task<Status> HintedChunks::verify(ChunkRefs refs, uint32_t level) { return read_all(std::move(refs), level, nullptr); }

Task<std::optional<wire::Enclosure>> HintedChunks::enclose(const wire::VersionRecord* version, uint64_t bytes_max) {
  auto top = chunks_of(*version);
  Enclosing into{version->file_id(), bytes_max, {}};
  if (!top || !co_await read_all(*std::move(top), version->list_level(), &into)) co_return std::nullopt;
  co_return std::move(into.chunks);
}

Task<Result<wire::VersionRecord>> HintWriter::record_before(wire::VersionRecord version) {
  const bool leaves_room = version.size_bytes() <= (budget_ - std::min(budget_, bytes_)) / 2;
  const bool whole = std::exchange(next_whole_, false) || (puts_whole_ && version.kind() == wire::CHANGE_PUT);
  if (whole && leaves_room) co_return wire::VersionRecord();
  CO_ASSIGN_OR_RETURN(wire::VersionRecord parent, co_await parent_of(std::move(version)));
  // A half keeps the last content of a deleted file for as long as that can come back. But if it has deleted the
  // file by itself, that may be another content: a promise does not count on it.
  if (!sync_ && parent.kind() == wire::CHANGE_DELETE) co_return co_await parent_of(std::move(parent));
  co_return parent;
}

Task<Result<wire::VersionRecord>> HintWriter::parent_of(wire::VersionRecord version) {
  if (!from_wire(version.parent())) co_return wire::VersionRecord();
  if (last_.file_id() == version.file_id() && from_wire(last_.version()) == from_wire(version.parent())) co_return std::move(last_);
  wire::FetchRequest request;
  request.set_headers_only(true);
  auto* item = request.add_items();
  item->set_file_id(version.file_id());
  *item->mutable_to() = version.parent();
  item->set_alone(true);
  CO_ASSIGN_OR_RETURN(auto fetched, co_await call_server<wire::FetchReply>(links_, source_, wire::FETCH, request));
  // One that is there no more shares nothing that anybody knows of.
  if (fetched.files_size() != 1 || fetched.files(0).versions_size() != 1) co_return wire::VersionRecord();
  co_return std::move(*fetched.mutable_files(0)->mutable_versions(0));
}

Task<Result<std::vector<Lsn>>> HintWriter::keep(wire::VersionRecord version) {
  if (std::exchange(file_id_, version.file_id()) != version.file_id()) {
    for (const ChunkHash& list : std::exchange(lists_of_file_, {})) stored_.erase(list);
  }
  before_ = {};
  over_budget_ = false;
  last_lists_ = std::exchange(lists_, {});
  CO_ASSIGN_OR_RETURN(before_.record, co_await record_before(version));
  before_.level = before_.record.list_level();
  CO_ASSIGN_OR_RETURN(const ChunkRefs top_before, chunks_of(before_.record));
  for (const ChunkRefInfo& ref : top_before) before_.chunks[before_.level].emplace(ref.hash, ref);
  ServerChunks from(links_, source_, version);
  const ChunksAtHand::OfFile* at_hand = at_hand_ == nullptr ? nullptr : at_hand_->of(file_id_);
  Watched watched(&from, at_hand, &unreadable_, &patches_);
  // What does not travel says nothing of the line. Other versions may need many older chunks.
  const ChunksAtOnce at_once = at_hand != nullptr && changes_a_part(version) ? ChunksAtOnce{.chunks = 1, .lists = 1} : at_once_;
  CO_RETURN_IF_ERROR(co_await carry_chunks(executor_, &watched, this, version, at_once));
  CO_ASSIGN_OR_RETURN(const ChunkRefs top, chunks_of(version));
  std::vector<Lsn> places;
  places.reserve(top.size());
  for (const ChunkRefInfo& ref : top) places.push_back(place_of(ref.hash, version.list_level()));
  last_ = std::move(version);
  co_return places;
}

Task<Status> HintWriter::weigh(wire::VersionRecord version, std::optional<ChunkHash> suspect) {
  suspect_ = suspect;
  weighing_ = true;
  weighed_.clear();
  const uint64_t before = bytes_;
  const auto kept = co_await keep(std::move(version));
  if (kept) co_return Status{};
  bytes_ = before;
  last_ = {};
  for (const ChunkHash& chunk : weighed_) stored_.erase(chunk);
  co_return std::unexpected(kept.error());
}

bool HintWriter::is_before(const ChunkHash& chunk, uint32_t level) const {
  const auto known = before_.chunks.find(level);
  return known != before_.chunks.end() && known->second.contains(chunk);
}

Lsn HintWriter::place_of(const ChunkHash& chunk, uint32_t level) const {
  if (is_before(chunk, level)) return kNoLsn;
  const auto stored = stored_.find(chunk);
  return stored == stored_.end() ? kNoLsn : stored->second;
}

Task<Status> HintWriter::look_before(uint32_t level) {
  ServerChunks from(links_, source_, before_.record);
  for (; before_.level > level; --before_.level) {
    const auto lists = before_.chunks[before_.level];
    auto& below = before_.chunks[before_.level - 1];
    for (const auto& [hash, list] : lists) {
      // Only what is under other lists can be of use further down.
      if (before_.shared.contains(hash)) continue;
      Bytes bytes = last_lists_.contains(hash) ? last_lists_.at(hash) : Bytes();
      if (bytes.empty()) {
        CO_ASSIGN_OR_RETURN(bytes, co_await from.chunk(list, before_.level));
      }
      CO_ASSIGN_OR_RETURN(const ChunkRefs entries, parse_list(bytes, before_.level - 1));
      for (const ChunkRefInfo& entry : entries) below.emplace(entry.hash, entry);
    }
  }
  co_return Status{};
}

Task<Result<std::vector<uint32_t>>> HintWriter::missing(ChunkRefs list, uint32_t level) {
  CO_RETURN_IF_ERROR(co_await look_before(level));
  std::vector<uint32_t> missing;
  std::set<ChunkHash> wanted;
  for (uint32_t i = 0; i < list.size(); ++i) {
    if (is_before(list[i].hash, level)) {
      before_.shared.insert(list[i].hash);
    } else if (stored_.contains(list[i].hash)) {
      continue;
    } else if (const auto left = contents_.find(list[i].hash); level == 0 && left != contents_.end()) {
      CO_RETURN_IF_ERROR(count(list[i], list[i].size));
      stored_.insert(*left);
      first_ = std::min(first_, left->second);
    } else if (wanted.insert(list[i].hash).second) {
      missing.push_back(i);
    }
  }
  if (weighing_ && level == 0) {
    for (const uint32_t i : std::exchange(missing, {})) {
      if (list[i].hash == suspect_) {
        missing.push_back(i);
      } else {
        CO_RETURN_IF_ERROR(count(list[i], list[i].size));
      }
    }
  }
  co_return missing;
}

// The budget knows nothing of others who store at the same time, nor of what frames a chunk.
Task<Status> HintWriter::room_on_disk(uint64_t bytes) {
  auto fits = [&] { return bytes <= store_->room_bytes(sync_); };
  co_await store_->room_for(sync_, bytes);
  if (fits()) co_return Status{};
  // What is being written may count twice.
  CO_RETURN_IF_ERROR(co_await store_->durable(sync_));
  if (!fits() && make_room_) co_await make_room_();
  if (fits()) co_return Status{};
  co_return fail(Code::kNoSpace, "the name node's disk has no room for more hints");
}

Status HintWriter::count(const ChunkRefInfo& ref, uint64_t bytes) {
  over_budget_ |= bytes_ + bytes > budget_;
  if (over_budget_) return fail(Code::kNoSpace, "the hints would take more than --hint-bytes or the name node's disk");
  bytes_ += bytes;
  if (weighing_ && stored_.emplace(ref.hash, kNoLsn).second) weighed_.push_back(ref.hash);
  return {};
}

// A list goes behind all that it names.
Task<Status> HintWriter::store(ChunkRefInfo ref, uint32_t level, Bytes bytes) {
  co_await storing_.acquire(1);
  const SemaphoreTurn turn(&storing_);
  if (wanted_ && !wanted_()) co_return fail(Code::kUnavailable, "they are not needed any more");
  CO_RETURN_IF_ERROR(count(ref, bytes.size()));
  if (level > 0) lists_of_file_.push_back(ref.hash);
  if (weighing_) co_return Status{};
  wire::HintChunk head;
  head.set_file_id(file_id_);
  head.set_hash(Bytes(ref.hash.view()));
  head.set_level(level);
  if (auto patch = patches_.extract(ref.hash)) *head.mutable_patch() = std::move(patch.mapped());
  if (level > 0) {
    CO_ASSIGN_OR_RETURN(const ChunkRefs below, parse_list(bytes, level - 1));
    for (const ChunkRefInfo& one : below) head.add_below(number(place_of(one.hash, level - 1)));
    if (lists_.size() == kListsRemembered) lists_.clear();  // What an append changes comes last.
    lists_[ref.hash] = bytes;
  }
  CO_RETURN_IF_ERROR(co_await room_on_disk(bytes.size()));
  const Lsn lsn = store_->append_chunk(sync_, std::move(head), std::move(bytes));
  stored_[ref.hash] = lsn;
  if (level == 0) contents_[ref.hash] = lsn;
  first_ = std::min(first_, lsn);
  co_return Status{};
}

}  // namespace understudy
