// Where in the old content the changed chunks of one transfer have their bases
// (docs/decisions/0039-patches.md). Several chunks are searched for at once, in nearly their order.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "client/session/patch_luck.h"
#include "common/base/patch.h"
#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy::client {

class PatchSearch {
 public:
  // What one look has found of a chunk.
  struct Lead {
    Lead() = default;
    Lead(const CopiedRuns& runs, uint64_t base_offset);
    uint64_t copied = 0;
    uint32_t at = 0;      // This place of the chunk
    uint64_t old_at = 0;  // is that one of the old content.
    bool final = false;   // No further look is of use.
    uint64_t place() const { return old_at - std::min<uint64_t>(old_at, at); }  // Of the chunk's beginning.
  };
  // Into so many bytes of the old content from a place on, and a margin around them. Several may be under
  // way.
  using Look = std::function<Task<Lead>(uint64_t place, uint32_t size)>;
  // With less a better place is looked for.
  static uint32_t good_bytes(uint32_t chunk_size) { return chunk_size - chunk_size / 4; }

  explicit PatchSearch(Executor& executor) : executor_(executor), ended_(executor) {}
  // `size` 0: not known.
  void set_sizes(uint64_t size, uint64_t old_size);
  // That place of the new content is this one of the old.
  void found(uint64_t at, uint64_t old_at);
  // A chunk was there whole, wherever.
  void is_alike() { luck_.note(true); }
  // The last place up to `offset` that was found.
  uint64_t found_before(uint64_t offset) const { return std::prev(places_.upper_bound(offset))->first; }
  bool has_found() const { return has_found_; }

  // The best of its looks; it makes none if that is not worth trying.
  Task<Lead> run(uint64_t offset, uint32_t size, Look look);

 private:
  uint64_t expected(uint64_t offset) const;
  std::vector<uint64_t> far_places(uint64_t offset) const;
  Task<Lead> look_far(uint64_t offset, uint32_t size, const Look* look);

  Executor& executor_;
  PatchLuck luck_{4, 32};
  std::map<uint64_t, uint64_t> places_{{0, 0}};  // New and old: the latest, and both ends.
  uint64_t old_size_ = 0;
  bool has_found_ = false;
  std::multiset<uint64_t> searching_;  // Offsets.
  Notifier ended_;
};

}  // namespace understudy::client
