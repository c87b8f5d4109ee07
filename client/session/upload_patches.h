// Makes the patches of one upload against what its acting primary has of the file.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/session/acting_primary.h"
#include "client/session/patch_search.h"
#include "common/wire/patches.h"

namespace understudy::client {

class UploadPatches {
 public:
  // `env` and `primary` outlive it. `size_bytes` 0: not known.
  UploadPatches(Env& env, ActingPrimary* primary, uint64_t size_bytes)
      : env_(env), primary_(primary), size_bytes_(size_bytes), search_(env.executor) {}

  // Of each chunk, before the server is asked whether it has it.
  void hashed(uint64_t offset, ChunkRefInfo chunk);
  void was_known() { search_.is_alike(); }
  // Of one that it lacks; `chunk` outlives the call. Nothing: it has to travel whole. UNAVAILABLE: the server
  // did not answer meanwhile.
  Task<Result<std::optional<ChunkPatch>>> make(std::string path, wire::Location location, uint64_t offset,
                                               const Bytes* chunk);

 private:
  struct Making;
  // `making` outlives the call.
  Task<PatchSearch::Lead> look(Making* making, uint64_t place, uint32_t size);
  void add_anchors(uint64_t offset, wire::PatchBaseRequest* request) const;

  Env& env_;
  ActingPrimary* primary_;
  uint64_t size_bytes_;
  PatchSearch search_;
  std::map<uint64_t, uint64_t> anchors_;  // Of the latest chunks, by where they end.
  bool has_base_ = true;
  uint64_t unanswered_ = 0;  // So many looks were,
  Error silence_;            // and the last one so.
};

}  // namespace understudy::client
