#include "nm/catalogue/old_events.h"

#include "common/wire/understudy.pb.h"
#include "nm/catalogue/store.h"

namespace understudy {
namespace {

constexpr uint64_t kEventsKept = 10'000;
constexpr int64_t kLossesKeptUs = int64_t{90} * 24 * 3600 * 1'000'000;
constexpr uint32_t kEventsInPage = 64;
constexpr int kEventPagesAtOnce = 256;

bool is_needed(const CatalogueStore& store, const EventRow& row, int64_t now_us) {
  wire::Event event;
  if (!event.ParseFromString(row.content)) return false;
  const bool lost = event.kind() == "lost";
  if (!lost && event.kind() != "lost-disk" && event.kind() != "divergent") return false;
  // STATUS counts such files, and says that EVENTS names them.
  return event.time_us() > now_us - kLossesKeptUs || (lost && store.lost.contains(FileId{event.file_id()}));
}

uint64_t last_to_drop(CatalogueStore* store, int64_t now_us) {
  uint64_t last = 0;
  for (int page = 0; page < kEventPagesAtOnce; ++page) {
    for (const EventRow& row : store->events(last, kEventsInPage)) {
      if (row.id + kEventsKept >= store->cluster.next_event || is_needed(*store, row, now_us)) return last;
      last = row.id;
    }
  }
  return last;
}

}  // namespace

void drop_old_events(CatalogueStore* store, int64_t now_us) {
  if (store->cluster.next_event <= kEventsKept) return;
  if (const uint64_t last = last_to_drop(store, now_us); last != 0) store->prune_events(last + 1);
}

}  // namespace understudy
