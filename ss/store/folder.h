// The folder of a storage server: whose it is, and who has it open.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/base/types.h"
#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

// What the file `store` says.
struct StoreLabel {
  StoreId store_id;
  bool may_compress = false;  // Format 2, which programs refuse that could not read compressed contents.
};

struct StoreFolder {
  std::unique_ptr<FileLock> lock;
  StoreLabel label;
};

// NOT_FOUND: there is none. INVALID: another program's, or a newer format.
Task<Result<StoreLabel>> read_store_label(Env& env, std::string folder);

// Makes a missing folder, and a store id for an empty one. LOCKED: another process has it. INVALID: not a
// storage server's folder, or a newer format; nothing is written there then. A new one has format 2 unless
// `compress` is false; one of format 1 gets it only if `compress` is true.
Task<Result<StoreFolder>> claim_folder(Env& env, std::string path, std::optional<bool> compress);

}  // namespace understudy
