// Fetches the changed chunks of one download as patches onto the local file that it replaces. Whatever comes
// of a patch has the chunk's hash, so that file may be anything.
#pragma once

#include <optional>
#include <string>

#include "client/session/patch_search.h"
#include "client/session/session.h"

namespace understudy::client {

class PatchedReads {
 public:
  // `local` has `local_bytes`, and is read at several places at once. It and `session` outlive this.
  PatchedReads(Session* session, Source* local, uint64_t local_bytes, uint64_t size_bytes);

  // A chunk that ends at `end` stands whole in the local file, up to `local_end`.
  void was_found(uint64_t end, uint64_t local_end) { search_.found(end, local_end); }
  // As Session::read() of one that does not, with all its bytes; `copied` tells which of them did not travel.
  Task<Result<ReadAnswer>> read(std::string path, ReadWant want, ChunkHash hash);
  bool has_found() const { return search_.has_found(); }

 private:
  struct Reading;
  // `reading` outlives the call. It has its answer afterwards, unless more than `body_max` would have to
  // travel.
  Task<PatchSearch::Lead> look(Reading* reading, uint32_t body_max, uint64_t place, uint32_t size);

  Session* session_;
  Source* local_;
  uint32_t block_size_;
  PatchSearch search_;
};

}  // namespace understudy::client
