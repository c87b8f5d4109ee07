#include "ss/store/index_replay.h"

#include <algorithm>
#include <utility>

#include "ss/core/scarcity.h"

namespace understudy {
namespace {

constexpr uint64_t kBytesOfRecord = 2 * sizeof(IndexRecord);  // Until the commit, with its name.

}  // namespace

IndexReplay::IndexReplay(IndexDb* index, Disk* disk, std::string folder)
    : index_(index), disk_(disk), folder_(std::move(folder)) {
  plan_step();
}

Status IndexReplay::feed(const IndexRecord& record) {
  if (!std::holds_alternative<std::monostate>(record.row)) return index_->apply(record);
  index_->cover(record.end);
  return {};
}

bool IndexReplay::is_step_due() const {
  const size_t records = index_->uncommitted();
  return records >= records_min_ && index_->cached_bytes() + records * kBytesOfRecord >= step_bytes_;
}

Status IndexReplay::step() {
  Status done = index_->commit();
  if (done) {
    done = index_->checkpoint_here();
    // Somebody reads the index; a later step copies the rest.
    if (!done && done.error().code == Code::kUnavailable) done = {};
  }
  plan_step();
  return done;
}

void IndexReplay::plan_step() {
  const auto space = disk_->space(folder_);
  step_bytes_ = replay_step_bytes(space ? space->free_bytes : UINT64_MAX);
  index_->limit_write_ahead(step_bytes_);
  // So what is cached is what the step has read or changed.
  index_->empty_cache(2 * step_bytes_);
  // A commit that is refused applies all its records again, so such attempts get rarer.
  records_min_ = 2 * index_->uncommitted() + 1;
}

}  // namespace understudy
