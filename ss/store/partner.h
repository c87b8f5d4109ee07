// What a store that lost something may ask of the other half of its pair, by way of the
// name node; what only the name node knows; and whom it tells of damage.
#pragma once

#include <set>
#include <vector>

#include "common/base/chunk_hash.h"
#include "common/base/result.h"
#include "common/base/types.h"
#include "common/env/task.h"
#include "common/wire/integrity.pb.h"

namespace understudy {

class Partner {
 public:
  virtual ~Partner() = default;
  // UNAVAILABLE: not in reach now. The partner's own damage comes back as CORRUPT. What
  // is returned is not verified.
  virtual Task<Result<Bytes>> chunk(FileId file, ChunkHash hash, Version version) = 0;
  virtual Task<Result<wire::VersionRecord>> version(FileId file, Version parent, Version version) = 0;
  // Of the file's line what stands behind `from` ({}: from its beginning) up to `to`, as much as one answer bears, the
  // oldest first: what is said of the versions, not what is in them.
  virtual Task<Result<wire::FetchedFile>> past(FileId file, Version from, Version to) = 0;
  // From the name node itself; without a kind: the name is gone.
  virtual Task<Result<wire::NameRecord>> name(FileId object) = 0;
  // From the name node too: which of these deleted files (1,024 at most) have come back, or still may.
  struct Kept {
    std::set<FileId> files;
    bool for_now = false;  // Some of them only for a moment.
  };
  virtual Task<Result<Kept>> kept(std::vector<FileId> deleted) = 0;
  // And which of these (as many) belong to this pair, deleted or not.
  virtual Task<Result<std::set<FileId>>> own(std::vector<FileId> files) = 0;
  // For EVENTS; kept until the name node has it, while the process lives.
  virtual void report(wire::Event event) = 0;
};

}  // namespace understudy
