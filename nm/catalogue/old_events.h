// Which events go. The newest stay, and so does everything from the oldest one on that somebody may still
// need to find a lost or diverged version: promise 3 names each, however many there are.
#pragma once

#include <cstdint>

namespace understudy {

class CatalogueStore;

// Part of applying the log: it depends on the store and the log's time alone. Drops some thousands at most.
void drop_old_events(CatalogueStore* store, int64_t now_us);

}  // namespace understudy
