// What keeps a server's ready loop free: calls of the disk that may take long, and turns in long walks.
#pragma once

#include <functional>
#include <string>

#include "common/base/chunk_hash.h"
#include "common/base/chunk_list.h"
#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

// On another thread. The call owns all that it uses: nobody may be waiting any more when it is made.
template <class Call, class Value = std::invoke_result_t<Call>>
Task<Value> aside(Env& env, Call call) {
  auto result = std::make_shared<Value>();
  auto done = env.workers.run([result, call = std::move(call)] { *result = call(); });
  co_await done;
  co_return std::move(*result);
}

// The same as the disk's, but away from the ready loop, which a busy disk would hold up.
Task<Status> sync_folder_aside(Env& env, std::string folder);
Task<Status> make_folder_durably_aside(Env& env, std::string path);
Task<Status> remove_aside(Env& env, std::string path);
Task<Status> allocate_aside(Env& env, std::string path, uint64_t size);
Task<ChunkHash> hash_aside(Env& env, Bytes bytes);

// Of a file's list of chunks, which may have millions: so many take a few milliseconds.
inline constexpr uint32_t kChunksInTurn = 8192;
// For work on such a list that touches nothing else: a long one goes to another thread. `work` owns what it uses.
Task<void> aside_if_long(Env& env, size_t chunks, std::function<void()> work);
// bytes_not_among(), in that way.
Task<uint64_t> bytes_added(Env& env, ChunkRefs chunks, ChunkRefs known);

// For whatever goes through many things in one go: counts steps, and says when it is the others' turn, for whom
// `auto turn = turns.others(); co_await turn;` waits. What is read may all be in memory, so that nothing else
// ever waits, and heartbeats may not stand behind work of a length that nobody knows.
class Turns {
 public:
  explicit Turns(Env& env, uint32_t steps_in_turn = 64) : env_(env), steps_in_turn_(steps_in_turn) {}
  // `steps`: what it counts for.
  bool is_over(uint32_t steps = 1) {
    taken_ += steps;
    if (taken_ < steps_in_turn_) return false;
    taken_ = 0;
    return true;
  }
  Future<Unit> others() { return yield_now(env_); }

 private:
  Env& env_;
  uint32_t steps_in_turn_;
  uint32_t taken_ = 0;
};

}  // namespace understudy
