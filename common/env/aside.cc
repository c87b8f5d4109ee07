#include "common/env/aside.h"

#include <functional>
#include <memory>

#include "common/env/env_util.h"

namespace understudy {

Task<Status> sync_folder_aside(Env& env, std::string folder) {
  return aside(env, [disk = &env.disk, folder = std::move(folder)] { return disk->sync_folder(folder); });
}

Task<Status> make_folder_durably_aside(Env& env, std::string path) {
  CO_RETURN_IF_ERROR(env.disk.make_folder(path));  // It may draw on the reserve, which is the loop's.
  auto syncing = aside(env, [disk = &env.disk, path = std::move(path)] { return sync_folders_above(*disk, path); });
  co_return co_await syncing;
}

Task<Status> remove_aside(Env& env, std::string path) {
  return aside(env, [disk = &env.disk, path = std::move(path)] { return disk->remove(path); });
}

Task<Status> allocate_aside(Env& env, std::string path, uint64_t size) {
  return aside(env, [disk = &env.disk, path = std::move(path), size] { return disk->allocate(path, size); });
}

Task<void> aside_if_long(Env& env, size_t chunks, std::function<void()> work) {
  if (chunks <= kChunksInTurn) co_return work();
  co_await env.workers.run(std::move(work));
}

Task<uint64_t> bytes_added(Env& env, ChunkRefs chunks, ChunkRefs known) {
  const auto bytes = std::make_shared<uint64_t>();
  const size_t count = chunks.size() + known.size();
  auto counting = aside_if_long(env, count, [bytes, chunks = std::move(chunks), known = std::move(known)] { *bytes = bytes_not_among(chunks, known); });
  co_await counting;
  co_return *bytes;
}

Task<ChunkHash> hash_aside(Env& env, Bytes bytes) {
  constexpr size_t kHashedHereMax = 16 << 10;  // The way to a thread and back costs as much.
  if (bytes.size() <= kHashedHereMax) co_return chunk_hash(bytes);
  auto hashing = aside(env, [bytes = std::move(bytes)] { return chunk_hash(bytes); });
  co_return co_await hashing;
}

}  // namespace understudy
