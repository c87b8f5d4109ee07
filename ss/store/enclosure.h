// The chunks that travel with their versions, so that the other half need not be asked which it lacks: those
// that stand in the log behind the version that they go onto. That is a guess. The other half looks for every
// chunk itself, and what it misses is carried the usual way (common/wire/chunk_carrier.h).
#pragma once

#include <optional>
#include <vector>

#include "ss/core/known_patches.h"
#include "ss/store/contents.h"

namespace understudy {

// So many bytes of new chunks may be enclosed for it, on the average. `moves`: it goes to another pair.
uint64_t few_bytes_for(const wire::VersionRecord& version, bool moves);

// As FileStore has them. The pointers outlive the calls.
Task<std::optional<wire::Enclosure>> enclose_new_chunks(StoreCore* core, Contents* contents,
                                                        const KnownPatches* patches,
                                                        const wire::FetchedFile* fetched, uint64_t bytes_max);
Task<void> enclose_few_chunks(StoreCore* core, Contents* contents, std::vector<wire::FetchedFile*> files,
                              uint64_t bytes_max, bool moves);

}  // namespace understudy
