#include "common/wire/chunk_carrier.h"

#include <algorithm>
#include <set>
#include <span>

#include "common/base/chunk_cutter.h"
#include "common/wire/call.h"
#include "common/wire/convert.h"
#include "common/wire/patch_work.h"

namespace understudy {
namespace {

// A list that is older than list chunks may be long.
constexpr size_t kHashesAtOnce = 4096;
// Of versions that go together. Lists go past the line's window, so they are only a part of it.
constexpr uint64_t kListBytesTogether = 100 << 10, kPartOfWindowForLists = 8;
// None of them is applied before all have come: so much on a slow line, else so many of its windows.
constexpr uint64_t kBytesTogether = 2 << 20, kWindowsTogether = 4;
// An append writes about so much of the file's end again.
constexpr uint64_t kTailBytes = 4 << 10;
// So many small chunks of appends take one place in the window.
constexpr uint64_t kSmallInPlace = 8, kSmallChunkMax = 32 << 10;
constexpr uint32_t kPatchBytesExpected = 32 << 10;  // At least.
constexpr uint64_t kRefusalsBorne = 2;              // Of patches, beyond one for each that was taken.

class Carrier {
 public:
  Carrier(Executor* executor, ChunkSource* source, ChunkTarget* target, ChunksAtOnce at_once)
      : executor_(executor), source_(source), target_(target), at_once_(at_once), fetching_(*executor) {}

  // Behind patches of other files, this one probably has some too.
  void expect_as_before() {
    if (at_once_.line != nullptr) expected_bytes_ = at_once_.line->expected_bytes();
  }

  // `in_place`: so many small ones go in the place of one.
  Task<Status> list(ChunkRefs refs, uint32_t level, uint64_t in_place = 1) {
    CO_ASSIGN_OR_RETURN(const ChunkRefs lacking, co_await missing(std::move(refs), level));
    Window window(*executor_, in_place * (level == 0 ? at_once_.chunks : level == 1 ? at_once_.lists : 1));
    for (const ChunkRefInfo& ref : lacking) {
      const uint64_t slots = std::min((ref.size + kSmallChunkMax - 1) / kSmallChunkMax, in_place);
      co_await window.slots.acquire(slots);
      if (!window.status) break;
      const uint32_t bytes =
          level == 0 && target_->takes_patches() ? std::min(ref.size, expected_bytes_) : ref.size;
      co_await target_->ready_for(bytes);
      // One at a time waits for the line, so that a short list does not stand behind all of a long one.
      Room room;
      if (level == 0) room = co_await take_room(bytes);
      if (!window.status) {
        if (room.share) room.share->went_unused();
        break;
      }
      window.tasks.spawn(
          Window::one(&window, level == 0 ? part(ref, std::move(room)) : list_chunk(ref, level), slots));
    }
    co_await window.tasks.join();
    co_return window.status;
  }

  // The lists of versions in a row name nearly the same chunks, which are looked for and carried once.
  Task<Status> similar_lists(ChunkRefs refs, uint32_t level) {
    if (level == 0) co_return co_await list(std::move(refs), level, kSmallInPlace);
    CO_ASSIGN_OR_RETURN(ChunkRefs lacking, co_await missing(std::move(refs), level));
    for (std::span<const ChunkRefInfo> rest = lacking; !rest.empty();) {
      const auto some = first_lists(rest);
      rest = rest.subspan(some.size());
      std::vector<Bytes> lists(some.size());
      Window window(*executor_, 0);
      for (size_t i = 0; i < some.size(); ++i)
        window.tasks.spawn(Window::one(&window, fetch_into(some[i], level, &lists[i])));
      co_await window.tasks.join();
      CO_RETURN_IF_ERROR(window.status);
      CO_ASSIGN_OR_RETURN(ChunkRefs below, named_by(lists, level - 1));
      CO_RETURN_IF_ERROR(co_await similar_lists(std::move(below), level - 1));
      for (size_t i = 0; i < some.size(); ++i) {
        co_await target_->ready_for(some[i].size);
        window.tasks.spawn(Window::one(&window, target_->store(some[i], level, std::move(lists[i]))));
      }
      co_await window.tasks.join();
      CO_RETURN_IF_ERROR(window.status);
    }
    co_return Status{};
  }

 private:
  std::span<const ChunkRefInfo> first_lists(std::span<const ChunkRefInfo> lists) const {
    const uint64_t window = at_once_.line == nullptr ? 0 : at_once_.line->budget_bytes();
    const uint64_t bytes_max = std::max(kListBytesTogether, window / kPartOfWindowForLists);
    size_t count = 0;
    for (uint64_t bytes = 0; count < lists.size() && bytes < bytes_max;) bytes += lists[count++].size;
    return lists.first(count);
  }

  static Result<ChunkRefs> named_by(const std::vector<Bytes>& lists, uint32_t level) {
    ChunkRefs named;
    for (const Bytes& list : lists) {
      ASSIGN_OR_RETURN(const ChunkRefs entries, parse_list(list, level));
      named.insert(named.end(), entries.begin(), entries.end());
    }
    return named;
  }

  // Each once.
  Task<Result<ChunkRefs>> missing(ChunkRefs refs, uint32_t level) {
    std::set<ChunkHash> seen;
    std::erase_if(refs, [&](const ChunkRefInfo& ref) { return !seen.insert(ref.hash).second; });
    ChunkRefs lacking;
    for (size_t begin = 0; begin < refs.size(); begin += kHashesAtOnce) {
      const auto some = std::span(refs).subspan(begin, std::min(kHashesAtOnce, refs.size() - begin));
      auto asking = target_->missing(ChunkRefs(some.begin(), some.end()), level);
      CO_ASSIGN_OR_RETURN(const auto indexes, co_await asking);
      for (const uint32_t index : indexes) {
        if (index >= some.size()) co_return fail(Code::kInternal, "chunk index");
        lacking.push_back(some[index]);
      }
    }
    co_return lacking;
  }

  Task<Status> fetch_into(ChunkRefInfo ref, uint32_t level, Bytes* bytes) {
    CO_ASSIGN_OR_RETURN(*bytes, co_await source_->chunk(ref, level));
    co_return Status{};
  }

  // Each chunk is fetched and stored by a task of its own; the first that fails ends the others.
  struct Window {
    Window(Executor& executor, size_t at_once) : slots(executor, at_once), tasks(executor) {}
    Semaphore slots;
    Status status;
    TaskGroup tasks;
    static Task<void> one(Window* window, Task<Status> carry, uint64_t slots = 0) {
      Status status = co_await carry;
      if (!status && window->status) window->status = std::move(status);
      window->slots.release(slots);
    }
  };

  Task<Status> list_chunk(ChunkRefInfo ref, uint32_t level) {
    CO_ASSIGN_OR_RETURN(Bytes bytes, co_await source_->chunk(ref, level));
    CO_ASSIGN_OR_RETURN(ChunkRefs below, parse_list(bytes, level - 1));
    CO_RETURN_IF_ERROR(co_await list(std::move(below), level - 1));
    co_return co_await target_->store(ref, level, std::move(bytes));
  }

  // On the line, for so many bytes.
  struct Room {
    uint32_t bytes = 0;
    std::unique_ptr<LineWindow::Share> share;
  };
  Task<Room> take_room(uint32_t bytes) {
    Room room{bytes};
    if (at_once_.line != nullptr)
      room.share = co_await at_once_.line->take(bytes, at_once_.first ? 0 : at_once_.line->next_turn());
    co_return room;
  }
  // Before any wait: those that hold room meanwhile could leave none to the one that they wait for.
  static void give_back(Room* room) {
    if (room->share) room->share->went_unused();
    room->share.reset();
  }
  Task<void> widen(Room* room, uint32_t bytes) {
    give_back(room);
    co_await target_->ready_for(bytes - room->bytes);
    *room = co_await take_room(bytes);
  }

  // One of the file's own chunks.
  Task<Status> part(ChunkRefInfo ref, Room room) {
    const bool patches = target_->takes_patches() && patches_refused_ <= patches_taken_ + kRefusalsBorne;
    auto carrying = patches ? as_patch(ref, &room) : whole(ref, &room);
    Status carried = co_await carrying;
    if (room.share && !carried) room.share->failed();
    room.share.reset();
    co_return carried;
  }

  Task<Status> whole(ChunkRefInfo ref, Room* room) {
    if (room->bytes < ref.size) co_await widen(room, ref.size);
    CO_ASSIGN_OR_RETURN(Bytes bytes, co_await source_->chunk(ref, 0));
    co_return co_await target_->store(ref, 0, std::move(bytes));
  }

  // If the source knows one. It leaves behind its base; the target keeps that order.
  Task<Status> as_patch(ChunkRefInfo ref, Room* room) {
    std::optional<ChunksUnderWay::Turn> turn(std::in_place, &fetching_, kNoFile, ref.hash);
    CO_ASSIGN_OR_RETURN(SentChunk sent, co_await source_->chunk_or_patch(ref, room->bytes));
    if (!sent.patch && sent.bytes.empty() && room->bytes < ref.size) {
      expect(kChunkSizeMax);
      co_await widen(room, ref.size);
      CO_ASSIGN_OR_RETURN(sent, co_await source_->chunk_or_patch(ref, ref.size));
    }
    const auto size = static_cast<uint32_t>(sent.bytes.size());
    expect(sent.patch ? std::max(2 * size, kPatchBytesExpected) : kChunkSizeMax);
    if (sent.patch && turn->is_behind_base(*sent.patch)) {
      give_back(room);
      co_await turn->wait_for_base(&*sent.patch);
      *room = co_await take_room(size);
    }
    turn.reset();
    if (!sent.patch) co_return co_await target_->store(ref, 0, std::move(sent.bytes));
    if (room->share && size < room->bytes / 4) room->share->went_unused();
    Status stored = co_await target_->store_patch(ref, {*std::move(sent.patch), std::move(sent.bytes)});
    ++(stored ? patches_taken_ : patches_refused_);
    if (stored || !wants_it_whole(stored.error())) co_return stored;
    expect(kChunkSizeMax);
    co_return co_await whole(ref, room);
  }

  void expect(uint32_t bytes) {
    expected_bytes_ = bytes;
    if (at_once_.line != nullptr) at_once_.line->expect(bytes);
  }

  Executor* executor_;
  ChunkSource* source_;
  ChunkTarget* target_;
  ChunksAtOnce at_once_;
  uint32_t expected_bytes_ = kChunkSizeMax;  // At most, of the next chunk: less behind a patch.
  uint64_t patches_taken_ = 0;
  uint64_t patches_refused_ = 0;
  ChunksUnderWay fetching_;
};

using Versions = std::span<const wire::VersionRecord*>;

// Of all that is under the lists that an edit has changed, about one chunk is new.
uint64_t likely_bytes(const wire::VersionRecord& version, const wire::VersionRecord* before) {
  const uint64_t at_most = bytes_to_carry(version, before);
  if (version.kind() != wire::CHANGE_EDIT || before == nullptr) return at_most;
  const uint64_t grown = version.size_bytes() - std::min(version.size_bytes(), before->size_bytes());
  return std::min(at_most, grown + kChunkSizeWanted);
}

// How many from the first on can go together, once `carried` (may be null) has gone.
size_t row_in(Versions versions, const wire::VersionRecord* carried, uint64_t bytes_max) {
  const wire::VersionRecord& first = *versions.front();
  size_t count = 1;
  for (uint64_t bytes = changes_a_part(first) ? 0 : bytes_to_carry(first, carried); count < versions.size();
       ++count) {
    const wire::VersionRecord &before = *versions[count - 1], &next = *versions[count];
    bytes += likely_bytes(next, &before);
    if (next.list_level() != before.list_level() || bytes > bytes_max) break;
  }
  return count;
}

// Without a number: a source that cannot read a chunk is not to hold that against one of them.
wire::VersionRecord as_one(Versions versions) {
  wire::VersionRecord all;
  all.set_file_id(versions.front()->file_id());
  all.set_list_level(versions.front()->list_level());
  std::set<BytesView> seen;
  for (const wire::VersionRecord* version : versions) {
    for (const auto& chunk : version->chunks()) {
      if (seen.insert(chunk.hash()).second) *all.add_chunks() = chunk;
    }
  }
  return all;
}

struct CarriedFiles {
  static constexpr uint64_t kBytesAtOnce = 16 << 20, kFileBytesMin = 256 << 10;

  Task<void> file(Versions versions, uint64_t weight) {
    const wire::VersionRecord* last = nullptr;
    for (bool together = true; !versions.empty();) {
      const uint64_t windows = line == nullptr ? 0 : kWindowsTogether * line->budget_bytes();
      const size_t count = together ? row_in(versions, last, std::max(kBytesTogether, windows)) : 1;
      const wire::VersionRecord all = count > 1 ? as_one(versions.first(count)) : wire::VersionRecord();
      const wire::VersionRecord* next = count > 1 ? &all : versions.front();
      Status carried = reached;
      if (carried) carried = co_await carry(*next);
      if (carried) {
        last = versions[count - 1];
        versions = versions.subspan(count);
      } else if (count > 1 && carried.error().code != Code::kUnavailable) {
        together = false;
      } else {
        if (carried.error().code == Code::kUnavailable) reached = carried;
        failed.emplace(versions.front(), std::move(carried).error());
        break;
      }
    }
    room.release(weight);
  }

  CarryVersion carry;
  const LineWindow* line;
  Semaphore room;
  Status reached;
  NotCarried failed;
};

}  // namespace

uint64_t bytes_to_carry(const wire::VersionRecord& version, const wire::VersionRecord* before) {
  if (before == nullptr || before->file_id() != version.file_id() || !is_big(*before))
    return version.size_bytes();
  if (version.kind() == wire::CHANGE_APPEND && version.size_bytes() >= before->size_bytes())
    return version.size_bytes() - before->size_bytes() + kTailBytes;
  std::set<BytesView> known;
  for (const auto& chunk : before->chunks()) known.insert(chunk.hash());
  uint64_t bytes = 0;
  for (const auto& chunk : version.chunks()) {
    if (!known.contains(chunk.hash())) bytes += std::max<uint64_t>(chunk.size(), chunk.span());
  }
  return std::max(bytes, kTailBytes);
}

Task<NotCarried> carry_files(Executor* executor, std::vector<const wire::VersionRecord*> versions,
                             CarryVersion carry, const LineWindow* line) {
  std::erase_if(versions, [](const auto* version) { return !is_big(*version); });
  CarriedFiles files{
      .carry = std::move(carry), .line = line, .room = Semaphore(*executor, CarriedFiles::kBytesAtOnce)};
  TaskGroup tasks(*executor);
  for (auto first = versions.begin(), end = first; first != versions.end(); first = end) {
    uint64_t weight = CarriedFiles::kFileBytesMin;
    for (; end != versions.end() && (*end)->file_id() == (*first)->file_id(); ++end) {
      const uint64_t bytes_max = changes_a_part(**end) ? kChunkSizeMax : UINT64_MAX;
      weight = std::max(weight, std::min((*end)->size_bytes(), bytes_max));
    }
    co_await files.room.acquire(weight);
    tasks.spawn(files.file({first, end}, weight));
  }
  co_await tasks.join();
  co_return std::move(files.failed);
}

Task<Status> carry_all(Executor* executor, std::vector<const wire::VersionRecord*> versions,
                       CarryVersion carry, const LineWindow* line) {
  const NotCarried failed = co_await carry_files(executor, versions, std::move(carry), line);
  for (const auto* version : versions) {
    if (failed.contains(version)) co_return std::unexpected(failed.at(version));
  }
  co_return Status{};
}

std::vector<const wire::VersionRecord*> versions_in(const std::vector<wire::VersionRecord>& versions) {
  std::vector<const wire::VersionRecord*> all;
  all.reserve(versions.size());
  for (const auto& version : versions) all.push_back(&version);
  return all;
}

std::vector<const wire::VersionRecord*> versions_in(const wire::FetchReply& fetched) {
  std::vector<const wire::VersionRecord*> versions;
  for (const auto& file : fetched.files()) {
    if (file.has_enclosed()) continue;
    for (const auto& version : file.versions()) versions.push_back(&version);
  }
  return versions;
}

void move_enclosed(wire::FetchedFile* from, wire::ApplyRequest* to) {
  if (!from->has_enclosed()) return;
  for (auto& chunk : *from->mutable_enclosed()->mutable_chunks())
    *to->mutable_enclosed()->add_chunks() = std::move(chunk);
}

Result<ChunkRefs> chunks_of(const wire::VersionRecord& version) {
  ChunkRefs refs;
  refs.reserve(static_cast<size_t>(version.chunks_size()));
  for (const auto& chunk : version.chunks()) {
    ChunkRefInfo& ref = refs.emplace_back(ChunkRefInfo{{}, chunk.size(), chunk.span()});
    if (!parse_chunk_hash(chunk.hash(), ref.hash)) return fail(Code::kCorrupt, "a chunk without a hash");
  }
  return refs;
}

Task<Status> carry_chunks(Executor* executor, ChunkSource* source, ChunkTarget* target,
                          wire::VersionRecord version, ChunksAtOnce at_once) {
  CO_ASSIGN_OR_RETURN(ChunkRefs top, chunks_of(version));
  Carrier carrier(executor, source, target, at_once);
  if (version.kind() == wire::CHANGE_PUT && from_wire(version.parent())) carrier.expect_as_before();
  if (!version.has_version()) co_return co_await carrier.similar_lists(std::move(top), version.list_level());
  co_return co_await carrier.list(std::move(top), version.list_level());
}

Task<Result<SentChunk>> ChunkSource::chunk_or_patch(ChunkRefInfo ref, uint32_t) {
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await chunk(ref, 0));
  co_return SentChunk{std::move(bytes)};
}

wire::FetchChunkRequest fetch_request(uint64_t file_id, const wire::VersionNumber& version,
                                      const ChunkRefInfo& ref, uint32_t patch_bytes_max) {
  wire::FetchChunkRequest request;
  request.set_file_id(file_id);
  request.set_hash(Bytes(ref.hash.view()));
  *request.mutable_version() = version;
  request.set_patch_bytes_max(patch_bytes_max);
  if (patch_bytes_max > 0) request.set_size(ref.size);
  return request;
}

Task<Result<Bytes>> RemoteChunks::chunk(ChunkRefInfo ref, uint32_t) {
  CO_ASSIGN_OR_RETURN(SentChunk sent, co_await chunk_or_patch(ref, 0));
  co_return std::move(sent.bytes);
}

Task<Result<SentChunk>> RemoteChunks::chunk_or_patch(ChunkRefInfo ref, uint32_t bytes_max) {
  return fetch(fetch_request(file_id_, version_, ref, bytes_max));
}

Task<Result<SentChunk>> RemoteChunks::chunk_and_patch(ChunkRefInfo ref) {
  wire::FetchChunkRequest request = fetch_request(file_id_, version_, ref, 0);
  request.set_tells_patch(true);
  return fetch(std::move(request));
}

Task<Result<SentChunk>> RemoteChunks::fetch(wire::FetchChunkRequest request) {
  CO_ASSIGN_OR_RETURN(Reply reply, co_await ask(wire::FETCH_CHUNK, request.SerializeAsString(), {}));
  CO_ASSIGN_OR_RETURN(auto message, parse_message<wire::FetchChunkReply>(reply.message));
  SentChunk sent{std::move(reply.body)};
  if (message.has_patch()) sent.patch = std::move(*message.mutable_patch());
  co_return sent;
}

Task<Result<std::vector<uint32_t>>> RemoteChunks::missing(ChunkRefs list, uint32_t) {
  wire::MissingChunksRequest request;
  request.set_file_id(file_id_);
  for (const ChunkRefInfo& ref : list) request.add_hashes(Bytes(ref.hash.view()));
  CO_ASSIGN_OR_RETURN(Reply reply, co_await ask(wire::MISSING_CHUNKS, request.SerializeAsString(), {}));
  CO_ASSIGN_OR_RETURN(auto missing, parse_message<wire::MissingChunksReply>(reply.message));
  if (!missing.missing().empty()) takes_patches_ = missing.takes_patches();
  co_return std::vector<uint32_t>(missing.missing().begin(), missing.missing().end());
}

Task<Status> RemoteChunks::store(ChunkRefInfo ref, uint32_t level, Bytes bytes) {
  wire::StoreChunkRequest request;
  request.set_hash(Bytes(ref.hash.view()));
  request.set_level(level);
  return send(std::move(request), std::move(bytes), ref.size);
}

Task<Status> RemoteChunks::store_patch(ChunkRefInfo ref, ChunkPatch patch) {
  wire::StoreChunkRequest request;
  request.set_hash(Bytes(ref.hash.view()));
  *request.mutable_patch() = std::move(patch.patch);
  return send(std::move(request), std::move(patch.added), ref.size);
}

Task<Status> RemoteChunks::send(wire::StoreChunkRequest request, Bytes body, uint32_t) {
  request.set_file_id(file_id_);
  request.set_epoch(acting_epoch());
  auto stored = co_await ask(wire::STORE_CHUNK, request.SerializeAsString(), std::move(body));
  if (!stored) co_return std::unexpected(stored.error());
  co_return Status{};
}

}  // namespace understudy
