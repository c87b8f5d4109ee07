#include "common/wire/chunk_carrier.h"

#include <algorithm>
#include <span>

#include "common/wire/call.h"
#include "common/wire/convert.h"

namespace understudy {
namespace {

// A list that is older than list chunks may be long.
constexpr size_t kHashesAtOnce = 4096;

class Carrier {
 public:
  Carrier(Executor* executor, ChunkSource* source, ChunkTarget* target, ChunksAtOnce at_once)
      : executor_(executor), source_(source), target_(target), at_once_(at_once) {}

  Task<Status> list(ChunkRefs refs, uint32_t level) {
    for (size_t begin = 0; begin < refs.size(); begin += kHashesAtOnce) {
      const size_t end = std::min(refs.size(), begin + kHashesAtOnce);
      const ChunkRefs some(refs.begin() + static_cast<long>(begin), refs.begin() + static_cast<long>(end));
      CO_ASSIGN_OR_RETURN(auto missing, co_await target_->missing(some, level));
      Window window(*executor_, level == 0 ? at_once_.chunks : level == 1 ? at_once_.lists : 1);
      for (uint32_t index : missing) {
        if (index >= some.size()) co_return fail(Code::kInternal, "chunk index");
        co_await window.slots.acquire(1);
        if (!window.status) break;
        co_await target_->ready_for(some[index].size);
        window.tasks.spawn(Window::one(&window, chunk(some[index], level, &window.status)));
      }
      co_await window.tasks.join();
      if (!window.status) co_return window.status;
    }
    co_return Status{};
  }

 private:
  // Each chunk is fetched and stored by a task of its own; the first that fails ends the others.
  struct Window {
    Window(Executor& executor, size_t at_once) : slots(executor, at_once), tasks(executor) {}
    Semaphore slots;
    Status status;
    TaskGroup tasks;
    static Task<void> one(Window* window, Task<Status> carry) {
      Status status = co_await carry;
      if (!status && window->status) window->status = std::move(status);
      window->slots.release(1);
    }
  };

  Task<Status> chunk(ChunkRefInfo ref, uint32_t level, const Status* so_far) {
    std::unique_ptr<LineWindow::Share> share;
    if (level == 0 && at_once_.line != nullptr) share = co_await at_once_.line->take(ref.size);
    if (share && !*so_far) {
      share->went_unused();
      co_return *so_far;
    }
    Status carried = co_await fetch_and_store(ref, level);
    if (share && !carried) share->failed();
    co_return carried;
  }

  Task<Status> fetch_and_store(ChunkRefInfo ref, uint32_t level) {
    CO_ASSIGN_OR_RETURN(Bytes bytes, co_await source_->chunk(ref, level));
    if (level > 0) {
      CO_ASSIGN_OR_RETURN(ChunkRefs below, parse_list(bytes, level - 1));
      CO_RETURN_IF_ERROR(co_await list(std::move(below), level - 1));
    }
    co_return co_await target_->store(ref, level, std::move(bytes));
  }

  Executor* executor_;
  ChunkSource* source_;
  ChunkTarget* target_;
  ChunksAtOnce at_once_;
};

struct CarriedFiles {
  static constexpr uint64_t kBytesAtOnce = 16 << 20, kFileBytesMin = 256 << 10;

  Task<void> file(std::span<const wire::VersionRecord*> versions, uint64_t weight) {
    for (const wire::VersionRecord* version : versions) {
      Status carried = reached;
      if (carried) carried = co_await carry(*version);
      if (carried) continue;
      if (carried.error().code == Code::kUnavailable) reached = carried;
      failed.emplace(version, std::move(carried).error());
      break;
    }
    room.release(weight);
  }

  CarryVersion carry;
  Semaphore room;
  Status reached;
  NotCarried failed;
};

}  // namespace

Task<NotCarried> carry_files(Executor* executor, std::vector<const wire::VersionRecord*> versions,
                             CarryVersion carry) {
  std::erase_if(versions, [](const auto* version) { return !is_big(*version); });
  CarriedFiles files{.carry = std::move(carry), .room = Semaphore(*executor, CarriedFiles::kBytesAtOnce)};
  TaskGroup tasks(*executor);
  for (auto first = versions.begin(), end = first; first != versions.end(); first = end) {
    uint64_t weight = CarriedFiles::kFileBytesMin;
    for (; end != versions.end() && (*end)->file_id() == (*first)->file_id(); ++end)
      weight = std::max(weight, (*end)->size_bytes());
    co_await files.room.acquire(weight);
    tasks.spawn(files.file({first, end}, weight));
  }
  co_await tasks.join();
  co_return std::move(files.failed);
}

std::vector<const wire::VersionRecord*> versions_in(const wire::FetchReply& fetched) {
  std::vector<const wire::VersionRecord*> versions;
  for (const auto& file : fetched.files()) {
    for (const auto& version : file.versions()) versions.push_back(&version);
  }
  return versions;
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
  co_return co_await carrier.list(std::move(top), version.list_level());
}

Task<Result<Bytes>> RemoteChunks::chunk(ChunkRefInfo ref, uint32_t) {
  wire::FetchChunkRequest request;
  request.set_file_id(file_id_);
  request.set_hash(Bytes(ref.hash.view()));
  *request.mutable_version() = version_;
  CO_ASSIGN_OR_RETURN(Reply reply, co_await ask(wire::FETCH_CHUNK, request.SerializeAsString(), {}));
  co_return std::move(reply.body);
}

Task<Result<std::vector<uint32_t>>> RemoteChunks::missing(ChunkRefs list, uint32_t) {
  wire::MissingChunksRequest request;
  request.set_file_id(file_id_);
  for (const ChunkRefInfo& ref : list) request.add_hashes(Bytes(ref.hash.view()));
  CO_ASSIGN_OR_RETURN(Reply reply, co_await ask(wire::MISSING_CHUNKS, request.SerializeAsString(), {}));
  CO_ASSIGN_OR_RETURN(auto missing, parse_message<wire::MissingChunksReply>(reply.message));
  co_return std::vector<uint32_t>(missing.missing().begin(), missing.missing().end());
}

Task<Status> RemoteChunks::store(ChunkRefInfo ref, uint32_t level, Bytes bytes) {
  wire::StoreChunkRequest request;
  request.set_file_id(file_id_);
  request.set_hash(Bytes(ref.hash.view()));
  request.set_epoch(acting_epoch());
  request.set_level(level);
  auto stored = co_await ask(wire::STORE_CHUNK, request.SerializeAsString(), std::move(bytes));
  if (!stored) co_return std::unexpected(stored.error());
  co_return Status{};
}

}  // namespace understudy
