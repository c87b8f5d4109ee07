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

namespace understudy::client {

class Upload {
 public:
  // All outlive it.
  Upload(Awake* awake, const SessionOptions* session, Locations* locations, ActingPrimary* primary,
         RequestNumbers* numbers, ChunkHasher* hasher, Source* source, UploadOptions options);

  Task<Result<wire::VersionReply>> run(std::string path);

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
                             const Chunk* chunk, uint32_t count, Staging* staging);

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
};

}  // namespace understudy::client
