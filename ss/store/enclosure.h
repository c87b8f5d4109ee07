// The chunks that travel with sync versions, so that the other half need not be asked which it lacks: those
// that stand in the log behind the version that they go onto. That is a guess. The other half looks for every
// chunk itself, and what it misses is carried the usual way (common/wire/chunk_carrier.h).
#pragma once

#include <optional>

#include "ss/store/contents.h"

namespace understudy {

// As FileStore::enclose(). The pointers outlive it.
Task<std::optional<wire::Enclosure>> enclose_new_chunks(StoreCore* core, Contents* contents,
                                                        const wire::FetchedFile* fetched, uint64_t bytes_max);

}  // namespace understudy
