#include "common/segment_log/segment_files.h"

#include "common/base/log.h"
#include "common/env/aside.h"
#include "common/env/env_util.h"
#include "common/segment_log/packed_recovery.h"

namespace understudy {
namespace {

constexpr int kLookedForAtOnce = 16;
constexpr Duration kTableDoubtedAfter = std::chrono::seconds(5);  // To make one reads the whole segment.

uint64_t bytes_of(const PackedTable* table) { return table ? table->marks.capacity() * sizeof(PackedTable::Mark) : 0; }

}  // namespace

Task<Status> SegmentFiles::scan() {
  CO_RETURN_IF_ERROR(co_await make_folder_durably_aside(env_, folder_));
  CO_ASSIGN_OR_RETURN(auto names, env_.disk.list(folder_));
  std::vector<std::string> leftovers;
  for (const auto& name : names) {
    if (folder_ + "/" + name == packing_path()) leftovers.push_back(name);
    auto range = parse_packed_name(name);
    if (!range) continue;
    // Of two from one base the longer one is the later one.
    auto& packed_end = segments_[range->base].packed_end;
    if (!packed_end || *packed_end < range->end) packed_end = range->end;
  }
  // A packed segment had its name before the ones that it replaces lost theirs.
  Lsn covered = kNoLsn;
  for (auto at = segments_.begin(); at != segments_.end();) {
    if (*at->second.packed_end <= covered) {
      at = segments_.erase(at);
      continue;
    }
    covered = *at->second.packed_end;
    ++at;
  }
  for (const auto& name : names) {
    auto range = parse_packed_name(name);
    auto base = range ? range->base : parse_segment_name(name);
    if (!base) continue;
    auto above = segments_.upper_bound(*base);
    const bool inside = above != segments_.begin() && std::prev(above)->second.packed_end > *base &&
                        (!range || *base != std::prev(above)->first || range->end != std::prev(above)->second.packed_end);
    if (inside) {
      // Only what is whole replaces anything.
      auto whole = co_await open_any(std::prev(above)->first);
      if (!whole) co_return std::unexpected(std::move(whole).error());
      leftovers.push_back(name);
    } else {
      segments_.try_emplace(*base);
    }
  }
  for (const auto& [base, segment] : segments_) {
    auto next = segments_.upper_bound(base);
    if (!segment.packed_end || next == segments_.end() || next->first == *segment.packed_end) continue;
    co_return fail(Code::kCorrupt, path(base) + ": ends at another position than the next segment begins at");
  }
  for (const auto& name : leftovers) CO_RETURN_IF_ERROR(env_.disk.remove(folder_ + "/" + name));
  if (!leftovers.empty()) co_return env_.disk.sync_folder(folder_);
  co_return Status{};
}

std::string SegmentFiles::path(Lsn base) const {
  auto found = segments_.find(base);
  const bool packed = found != segments_.end() && found->second.packed_end;
  return folder_ + "/" + (packed ? packed_name(base, *found->second.packed_end) : segment_name(base));
}

std::optional<Lsn> SegmentFiles::end_of(Lsn base) const {
  auto found = segments_.find(base);
  if (found == segments_.end()) return std::nullopt;
  if (found->second.packed_end) return found->second.packed_end;
  auto next = std::next(found);
  if (next == segments_.end()) return std::nullopt;
  return next->first;
}

bool SegmentFiles::is_packed(Lsn base) const {
  auto found = segments_.find(base);
  return found != segments_.end() && found->second.packed_end;
}

Result<uint64_t> SegmentFiles::closed_bytes() {
  const bool has_only_grown = counted_.first == first() && counted_.packings == packings_ && segments_.contains(counted_.upto);
  if (!has_only_grown) counted_ = {.first = first(), .upto = first(), .packings = packings_};
  for (auto at = segments_.find(counted_.upto); at->first != last(); counted_.upto = (++at)->first) {
    uint64_t bytes = number(std::next(at)->first) - number(at->first);
    if (at->second.packed_end) {
      ASSIGN_OR_RETURN(bytes, packed_bytes(at->first));
    }
    counted_.bytes += bytes;
  }
  return counted_.bytes;
}

Result<uint64_t> SegmentFiles::packed_bytes(Lsn base) {
  Segment& segment = segments_.at(base);
  if (segment.bytes == 0) {
    ASSIGN_OR_RETURN(auto info, env_.disk.info(path(base)));
    segment.bytes = info.size_bytes;
  }
  return segment.bytes;
}

Task<Result<OpenSegment>> SegmentFiles::open_any(Lsn base) {
  auto found = segments_.find(base);
  if (found == segments_.end()) co_return fail(Code::kNotFound, path(base) + ": no such segment");
  const std::string path = this->path(base);
  if (!found->second.packed_end) {
    CO_ASSIGN_OR_RETURN(auto file, open_to_read(base));
    co_return OpenSegment{std::move(file), nullptr, path};
  }
  if (found->second.file) {
    note_use(found->second);
    co_return OpenSegment{found->second.file, found->second.packed, path};
  }
  const Lsn end = *found->second.packed_end;
  const uint64_t packings = packings_;
  CO_ASSIGN_OR_RETURN(std::shared_ptr<File> file, env_.disk.open(path, OpenMode::kRead));
  auto loaded = co_await load_packed(file, path);
  if (!loaded && loaded.error().code == Code::kCorrupt && !recover_as_.empty()) {
    log_error(loaded.error().message + "; it is read by what its records say");
    loaded = co_await recover_packed(file, path, {base, end}, recover_as_);
    if (loaded) recovered_.insert(base);
  }
  if (!loaded) co_return std::unexpected(std::move(loaded).error());
  auto packed = *std::move(loaded);
  if (packed->header.base != base || packed->header.end != end) {
    co_return fail(Code::kCorrupt, path + ": is another packed segment than its name says");
  }
  // Packed anew meanwhile, it is an older one: good for this reader only.
  found = segments_.find(base);
  if (packings == packings_ && found != segments_.end() && !found->second.file) hold(base, file, packed);
  co_return OpenSegment{std::move(file), std::move(packed), path};
}

Result<std::shared_ptr<File>> SegmentFiles::create_packing() {
  ASSIGN_OR_RETURN(std::shared_ptr<File> file, env_.disk.open(packing_path(), OpenMode::kCreate));
  RETURN_IF_ERROR(file->truncate(0));
  return file;
}

Status SegmentFiles::drop_packing() { return env_.disk.remove(packing_path()); }

Task<Status> SegmentFiles::put_packed(Lsn base, Lsn end) {
  std::vector<std::string> replaced;
  const std::string packed = folder_ + "/" + packed_name(base, end);
  for (auto at = segments_.lower_bound(base); at != segments_.end() && at->first < end; ++at) {
    if (path(at->first) != packed) replaced.push_back(path(at->first));
  }
  CO_RETURN_IF_ERROR(env_.disk.rename(packing_path(), packed));
  ++packings_;
  // From here on new readers take the new file, which holds all that they may ask for.
  forget(base, end);
  segments_[base].packed_end = end;
  recovered_.erase(recovered_.lower_bound(base), recovered_.lower_bound(end));
  CO_RETURN_IF_ERROR(co_await sync_folder_aside(env_, folder_));
  for (const auto& path : replaced) CO_RETURN_IF_ERROR(co_await remove_aside(env_, path));
  if (replaced.empty()) co_return Status{};
  co_return co_await sync_folder_aside(env_, folder_);
}

Result<std::shared_ptr<File>> SegmentFiles::open(Lsn base) {
  auto found = segments_.find(base);
  if (found == segments_.end()) return fail(Code::kNotFound, path(base) + ": no such segment");
  Segment& segment = found->second;
  if (segment.file && !segment.read_only) {
    note_use(segment);
    return segment.file;
  }
  ASSIGN_OR_RETURN(std::shared_ptr<File> file, env_.disk.open(path(base), OpenMode::kReadWrite));
  close(segment);
  hold(base, file, nullptr);
  return file;
}

Result<std::shared_ptr<File>> SegmentFiles::open_to_read(Lsn base) {
  if (const auto found = segments_.find(base); found != segments_.end() && found->second.file) {
    note_use(found->second);
    return found->second.file;
  }
  if (auto file = open(base); file || file.error().code != Code::kDenied) return file;
  ASSIGN_OR_RETURN(std::shared_ptr<File> file, env_.disk.open(path(base), OpenMode::kRead));
  hold(base, file, nullptr);
  segments_.at(base).read_only = true;
  return file;
}

Result<std::shared_ptr<File>> SegmentFiles::create(Lsn base) {
  ASSIGN_OR_RETURN(std::shared_ptr<File> file, env_.disk.open(path(base), OpenMode::kCreate));
  if (auto emptied = file->truncate(0); !emptied) {
    // A file that is no segment must not stand among them.
    RETURN_IF_ERROR(remove(base));
    return std::unexpected(std::move(emptied).error());
  }
  return file;
}

Task<Status> SegmentFiles::keep(Lsn base, std::shared_ptr<File> file) {
  CO_RETURN_IF_ERROR(co_await sync_folder_aside(env_, folder_));
  forget(base, Lsn{number(base) + 1});
  hold(base, std::move(file), nullptr);
  co_return Status{};
}

Status SegmentFiles::remove(Lsn base) {
  // Until it is gone it is known: the next one must not go before it.
  const Status removed = env_.disk.remove(path(base));
  if (!removed && removed.error().code != Code::kNotFound) return removed;
  forget(base, Lsn{number(base) + 1});
  return env_.disk.sync_folder(folder_);
}

Task<Status> SegmentFiles::remove_before(Lsn lsn) {
  while (true) {
    if (leaving_.empty()) {
      if (segments_.size() < 2 || std::next(segments_.begin())->first > lsn) co_return Status{};
      // Closed before it is removed: else its last close would free the blocks, here on the loop.
      leaving_ = path(first());
      forget(first(), Lsn{number(first()) + 1});
    }
    const Status removed = co_await remove_aside(env_, leaving_);
    if (!removed && removed.error().code != Code::kNotFound) co_return removed;
    CO_RETURN_IF_ERROR(co_await sync_folder_aside(env_, folder_));
    leaving_.clear();
  }
}

Status SegmentFiles::check_there(Lsn base) const {
  const std::string path = this->path(base);
  bool gone = false;
  if (const auto& file = segments_.at(base).file) {
    gone = file->is_not_at(path);
  } else if (const auto info = env_.disk.info(path); !info) {
    gone = info.error().code == Code::kNotFound;
  }
  if (!gone) return {};
  return fail(Code::kCorrupt, path + " was removed or replaced while the server ran");
}

void SegmentFiles::doubt_table(Lsn base) {
  const auto found = segments_.find(base);
  if (found == segments_.end() || !recovered_.contains(base)) return;
  if (env_.clock.now() - found->second.opened >= kTableDoubtedAfter) close(found->second);
}

Status SegmentFiles::check_opens(Lsn base) const {
  if (!segments_.contains(base)) return {};
  const auto file = env_.disk.open(path(base), OpenMode::kRead);
  const Code why = file ? Code{} : file.error().code;
  const bool leads_nowhere = why == Code::kNotFound && env_.disk.info(path(base));
  if (why != Code::kDenied && why != Code::kIsFolder && !leads_nowhere) return {};
  return fail(Code::kCorrupt, file.error().message + "; let the server open that file again");
}

Status SegmentFiles::look_for_gone() {
  if (empty()) return {};
  if (const auto& written = segments_.at(last()).file; written && written->has_lost_its_disk())
    return fail(Code::kCorrupt, folder_ + ": its disk has gone, or has turned read-only");
  auto at = segments_.lower_bound(looked_upto_);
  for (int i = 0; i < kLookedForAtOnce && at != segments_.end() && at->first != last(); ++i, ++at)
    RETURN_IF_ERROR(check_there(at->first));
  looked_upto_ = at == segments_.end() || at->first == last() ? kNoLsn : at->first;
  return check_there(last());
}

Lsn SegmentFiles::containing(Lsn lsn) const {
  auto above = segments_.upper_bound(lsn);
  return above == segments_.begin() ? above->first : std::prev(above)->first;
}

std::vector<Lsn> SegmentFiles::bases_from(Lsn from) const {
  std::vector<Lsn> bases;
  for (auto at = segments_.lower_bound(from); at != segments_.end(); ++at) bases.push_back(at->first);
  return bases;
}

void SegmentFiles::hold(Lsn base, std::shared_ptr<File> file, std::shared_ptr<const PackedTable> packed) {
  Segment& segment = segments_[base];
  table_bytes_ += bytes_of(packed.get());
  if (packed) segment.opened = env_.clock.now();
  segment.file = std::move(file);
  segment.packed = std::move(packed);
  segment.use = uses_.insert(uses_.end(), base);
  while (uses_.size() > 1 && (uses_.size() > limits_.files || table_bytes_ > limits_.table_bytes)) {
    close(segments_.at(uses_.front()));
  }
}

void SegmentFiles::close(Segment& segment) {
  if (!segment.file) return;
  uses_.erase(segment.use);
  table_bytes_ -= bytes_of(segment.packed.get());
  segment.file = nullptr;
  segment.read_only = false;
  segment.packed = nullptr;
}

void SegmentFiles::forget(Lsn from, Lsn to) {
  for (auto at = segments_.lower_bound(from); at != segments_.end() && at->first < to; at = segments_.erase(at)) close(at->second);
}

}  // namespace understudy
