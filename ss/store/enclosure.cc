#include "ss/store/enclosure.h"

#include <set>
#include <vector>

#include "common/wire/chunk_carrier.h"
#include "common/wire/convert.h"

namespace understudy {
namespace {

constexpr uint64_t kBytesBesideEnclosed = 64;  // Of a chunk in its message, at most.

// Nothing is repaired here: who meets damage leaves it to the carrier.
class Encloser {
 public:
  Encloser(Contents* contents, FileId file, Lsn from, uint64_t bytes_max)
      : contents_(contents), file_(file), from_(from), room_(bytes_max) {}

  // Those of `refs` and under them that stand at `from` or behind. Only lists are read yet.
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
      if (level == 0) unread_.emplace_back(chunk, ref);
    }
    co_return true;
  }

  Task<std::optional<wire::Enclosure>> read(Executor* executor) {
    TaskGroup reads(*executor);
    for (const auto& [chunk, ref] : unread_) reads.spawn(read_into(chunk, ref));
    co_await reads.join();
    if (unreadable_) co_return std::nullopt;
    co_return std::move(enclosure_);
  }

 private:
  Task<void> read_into(wire::EnclosedChunk* chunk, ChunkRefInfo ref) {
    auto bytes = co_await contents_->read_chunk_here(file_, ref, Through::kForCopy);
    unreadable_ = unreadable_ || !bytes;
    if (bytes) chunk->set_content(*std::move(bytes));
  }

  Contents* contents_;
  FileId file_;
  Lsn from_;
  uint64_t room_;
  std::set<ChunkHash> seen_;
  wire::Enclosure enclosure_;
  std::vector<std::pair<wire::EnclosedChunk*, ChunkRefInfo>> unread_;
  bool unreadable_ = false;
};

}  // namespace

Task<std::optional<wire::Enclosure>> enclose_new_chunks(StoreCore* core, Contents* contents,
                                                        const wire::FetchedFile* fetched,
                                                        uint64_t bytes_max) {
  const FileId file{fetched->file_id()};
  const auto onto = core->index().version(file, from_wire(fetched->versions(0).parent()));
  Encloser encloser(contents, file, onto && *onto ? (*onto)->lsn : kNoLsn, bytes_max);
  for (const wire::VersionRecord& version : fetched->versions()) {
    if (!is_big(version)) continue;
    auto top = chunks_of(version);
    if (!top || !co_await encloser.add(*std::move(top), version.list_level())) co_return std::nullopt;
  }
  co_return co_await encloser.read(&core->env().executor);
}

}  // namespace understudy
