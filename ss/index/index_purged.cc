// How many of the versions that were set aside still matter. Those of a purged file keep their rows, without
// a content.
#include "ss/core/purge.h"
#include "ss/index/index_rows.h"

namespace understudy {
namespace {

bool is_purged(const ObjectRow& object) {
  return object.head && object.head->deleted() && object.head->time_us == kPurgedUs;
}

}  // namespace

void IndexDb::note_if_purged(const ObjectRow& object) {
  if (purged_aside_ && totals_.divergent > 0 && is_purged(object)) purged_aside_->changed.insert(object.id);
}

Result<uint64_t> IndexDb::aside_count() {
  if (totals_.divergent == 0) return 0;
  if (!purged_aside_) {
    ASSIGN_OR_RETURN(const std::vector<FileId> all, files_with_aside());
    purged_aside_ = PurgedAside{.changed = {all.begin(), all.end()}};
  }
  auto& [changed, by_file, versions] = *purged_aside_;
  for (auto file = changed.begin(); file != changed.end(); file = changed.erase(file)) {
    if (const auto before = by_file.extract(*file)) versions -= before.mapped();
    ASSIGN_OR_RETURN(const std::vector<Version> beside, aside(*file));
    if (beside.empty()) continue;
    ASSIGN_OR_RETURN(const auto now, object(*file));
    if (now && is_purged(*now)) versions += by_file[*file] = beside.size();
  }
  return totals_.divergent - std::min(totals_.divergent, versions);
}

}  // namespace understudy
