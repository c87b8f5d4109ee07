// One upload of more than a chunk: its chunks on their way to one acting primary, then the commit that makes
// them a version. When another server acts, all is sent there again.
#pragma once

#include <optional>
#include <string>

#include "client/session/acting_primary.h"
#include "client/session/locations.h"
#include "client/session/request_numbers.h"
#include "client/session/session_options.h"
#include "client/session/transfer.h"
#include "common/env/chunk_hasher.h"
#include "common/env/sync.h"
#include "common/wire/patches.h"

namespace understudy::client {

class Upload {
 public:
  // All outlive it.
  Upload(Awake* awake, const SessionOptions* session, Locations* locations, ActingPrimary* primary,
         RequestNumbers* numbers, ChunkHasher* hasher, Source* source, UploadOptions options);

  Task<Result<wire::VersionReply>> run(std::string path);
  // Some of its bytes did not have to travel.
  bool has_spared() const { return has_spared_; }

 private:
  // What is under way to one server.
  struct Chunk;
  struct Staging;
  Task<void> keep_alive(std::string path, wire::Location location, const Staging* staging);
  Task<Status> stage_all(std::string path, wire::Location location, Staging* staging);
  Task<void> stage_next(std::string path, wire::Location location, Chunk chunk, uint32_t count,
                        Staging* staging);
  // `share`: of the line, or else of what the server reads to see whether it has the chunk.
  Task<void> stage_chunk(std::string path, wire::Location location, uint64_t index, Chunk chunk,
                         uint32_t count, uint64_t weight, std::unique_ptr<LineWindow::Share> share,
                         bool of_line, Staging* staging);
  Task<uint32_t> stage_known(std::string path, wire::Location location, const wire::StageRequest* stage,
                             Chunk* chunk, uint32_t count, Staging* staging);
  // `stage` and `patch` outlive the call.
  Task<CallOutcome> stage_patch(std::string path, wire::Location location, const wire::StageRequest* stage,
                                ChunkHash hash, const ChunkPatch* patch);

  Env& env_;
  Awake* awake_;
  const SessionOptions* session_;
  Locations* locations_;
  ActingPrimary* primary_;
  RequestNumbers* numbers_;
  ChunkHasher* hasher_;
  Source* source_;
  UploadOptions options_;
  uint64_t upload_id_;
  uint64_t made_ = 0;
  bool has_spared_ = false;
};

}  // namespace understudy::client
