#include "ss/store/enclosure.h"

#include <algorithm>
#include <set>
#include <vector>

#include "common/env/aside.h"
#include "common/wire/chunk_carrier.h"
#include "common/wire/convert.h"

namespace understudy {
namespace {

constexpr uint64_t kBytesBesideEnclosed = 64;               // Of a chunk in its message, at most.
constexpr uint64_t kFewBytes = 128 << 10;                   // An edit stays below it.
constexpr Duration kChoosingMax = std::chrono::seconds(1);  // Lists may have to come from a busy disk.
constexpr uint32_t kFilesInTurn = 16;

// Nothing is repaired here: who meets damage leaves it to the carrier.
class Encloser {
 public:
  Encloser(StoreCore* core, Contents* contents, const wire::FetchedFile* fetched, uint64_t bytes_max,
           const KnownPatches* patches = nullptr)
      : core_(core),
        contents_(contents),
        patches_(patches),
        fetched_(fetched),
        file_{fetched->file_id()},
        room_(bytes_max) {}

  // False: they do not fit. Only lists are read yet.
  Task<bool> choose() {
    const auto onto = core_->index().version(file_, from_wire(fetched_->versions(0).parent()));
    if (onto && *onto) from_ = (*onto)->lsn;
    ChunkRefs before;
    for (const wire::VersionRecord& version : fetched_->versions()) {
      if (!is_big(version)) continue;
      auto top = chunks_of(version);
      if (!top) co_return false;
      ChunkRefs others(std::ranges::mismatch(*top, before).in1, top->end());
      if (!co_await add(std::move(others), version.list_level())) co_return false;
      before = *std::move(top);
    }
    co_return true;
  }
  uint64_t room() const { return room_; }

  Task<std::optional<wire::Enclosure>> read() {
    TaskGroup reads(core_->env().executor);
    for (const auto& [at, ref] : unread_) reads.spawn(read_chunk(enclosure_.mutable_chunks(at), ref));
    co_await reads.join();
    if (unreadable_) co_return std::nullopt;
    co_return std::move(enclosure_);
  }

 private:
  // Those of `refs` and under them that stand at from_ or behind.
  Task<bool> add(ChunkRefs refs, uint32_t level) {
    for (const ChunkRefInfo& ref : refs) {
      if (!seen_.insert(ref.hash).second) continue;
      const auto place = contents_->place_of(file_, ref.hash);
      if (!place || !*place) co_return false;
      if ((*place)->lsn < from_) continue;
      if (ref.size + kBytesBesideEnclosed > room_) co_return false;
      room_ -= ref.size + kBytesBesideEnclosed;
      Result<Bytes> list;
      if (level > 0) {
        list = co_await contents_->read_chunk_here(file_, ref);
        if (!list) co_return false;
        auto below = parse_list(*list, level - 1);
        if (!below || !co_await add(*std::move(below), level - 1)) co_return false;
      }
      wire::EnclosedChunk* chunk = enclosure_.add_chunks();
      chunk->set_file_id(number(file_));
      chunk->set_hash(Bytes(ref.hash.view()));
      chunk->set_level(level);
      chunk->set_content(*std::move(list));
      if (level == 0) unread_.emplace_back(enclosure_.chunks_size() - 1, ref);
    }
    co_return true;
  }

  Task<void> read_chunk(wire::EnclosedChunk* chunk, ChunkRefInfo ref) {
    auto bytes = co_await contents_->read_chunk_here(file_, ref, Through::kForCopy);
    unreadable_ = unreadable_ || !bytes;
    if (!bytes) co_return;
    auto patch = patches_ == nullptr ? std::nullopt : patches_->find(file_, ref.hash);
    if (!patch) co_return chunk->set_content(*std::move(bytes));
    chunk->clear_hash();
    auto* patched = chunk->mutable_patched();
    *patched->mutable_chunk() = to_wire(ref);
    patched->set_added(added_bytes(runs_of(*patch), *bytes));
    *patched->mutable_patch() = *std::move(patch);
  }

  StoreCore* core_;
  Contents* contents_;
  const KnownPatches* patches_;
  const wire::FetchedFile* fetched_;
  FileId file_;
  Lsn from_ = kNoLsn;
  uint64_t room_;
  std::set<ChunkHash> seen_;
  wire::Enclosure enclosure_;
  std::vector<std::pair<int, ChunkRefInfo>> unread_;
  bool unreadable_ = false;
};

// In a move that one has probably gone without its content, so that older chunks are lacking too.
bool goes_onto_trimmed(StoreCore* core, const wire::FetchedFile& fetched) {
  const auto onto = core->index().version(FileId{fetched.file_id()}, from_wire(fetched.versions(0).parent()));
  return onto && *onto && (*onto)->trimmed;
}

Task<void> read_into(Encloser encloser, wire::FetchedFile* fetched) {
  if (auto chunks = co_await encloser.read()) *fetched->mutable_enclosed() = *std::move(chunks);
}

}  // namespace

// Whole documents gain nothing: many are carried at once anyway, and in a message they are copied more often.
// The chunks of a sync version have probably come to the other half with its push.
uint64_t few_bytes_for(const wire::VersionRecord& version, bool moves) {
  return changes_a_part(version) && (moves || version.durability() != wire::DURABILITY_SYNC) ? kFewBytes : 0;
}

Task<std::optional<wire::Enclosure>> enclose_new_chunks(StoreCore* core, Contents* contents,
                                                        const KnownPatches* patches,
                                                        const wire::FetchedFile* fetched,
                                                        uint64_t bytes_max) {
  Encloser encloser(core, contents, fetched, bytes_max, patches);
  if (!co_await encloser.choose()) co_return std::nullopt;
  co_return co_await encloser.read();
}

Task<void> enclose_few_chunks(StoreCore* core, Contents* contents, std::vector<wire::FetchedFile*> files,
                              uint64_t bytes_max, bool moves) {
  Env& env = core->env();
  const Instant until = env.clock.now() + kChoosingMax;
  Turns turns(env, kFilesInTurn);
  TaskGroup reads(env.executor);
  for (wire::FetchedFile* fetched : files) {
    if (turns.is_over()) co_await turns.others();
    if (env.clock.now() >= until) break;
    if (moves && goes_onto_trimmed(core, *fetched)) continue;
    uint64_t room = 0;
    for (const auto& version : fetched->versions()) room += few_bytes_for(version, moves);
    room = std::min(room, bytes_max);
    Encloser encloser(core, contents, fetched, room);
    if (!co_await encloser.choose()) continue;
    bytes_max -= room - encloser.room();
    reads.spawn(read_into(std::move(encloser), fetched));
  }
  co_await reads.join();
}

}  // namespace understudy
