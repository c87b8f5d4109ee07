#include "ss/store/empty_versions.h"

#include "common/env/env_util.h"
#include "common/wire/chunk_carrier.h"
#include "ss/core/purge.h"
#include "ss/store/repair.h"

namespace understudy {
namespace {

constexpr size_t kObjectsAtOnce = 1024;
constexpr Duration kStepLasts = std::chrono::seconds(1);  // As on the way to a purged file's tombstone.

bool is_empty(const VersionRow& row) { return row.trimmed && !row.deleted(); }

bool had_content_here(const VersionRow& row) { return row.originated || row.new_bytes != 0; }

std::unexpected<Error> no_partner() { return fail(Code::kUnavailable, "no partner is in reach"); }

// From the partner into this store.
class Way final : public ChunkSource, public ChunkTarget {
 public:
  Way(StoreCore* core, ReplicaTarget* target, FileId file) : core_(core), target_(target), file_(file) {}

  Task<Result<Bytes>> chunk(ChunkRefInfo ref, uint32_t) override {
    if (!core_->partner()) co_return no_partner();
    co_return co_await core_->partner()->chunk(file_, ref.hash, {});
  }
  Task<Result<std::vector<uint32_t>>> missing(ChunkRefs list, uint32_t) override {
    wire::MissingChunksRequest request;
    request.set_file_id(number(file_));
    for (const ChunkRefInfo& ref : list) request.add_hashes(Bytes(ref.hash.view()));
    CO_ASSIGN_OR_RETURN(auto missing, co_await target_->missing_chunks(std::move(request)));
    co_return std::vector<uint32_t>(missing.missing().begin(), missing.missing().end());
  }
  Task<Status> store(ChunkRefInfo ref, uint32_t level, Bytes bytes) override {
    return target_->store_chunk(file_, ref.hash, level, std::move(bytes), /*enclosed=*/false);
  }

 private:
  StoreCore* core_;
  ReplicaTarget* target_;
  FileId file_;
};

}  // namespace

bool EmptyVersions::is_head(const VersionRow& version) {
  const auto head = core_.index().head(version.file);
  return head && *head && (*head)->version == version.version;
}

void EmptyVersions::note(const VersionRow& version) {
  if (version.aside) return;
  if (is_empty(version)) {
    files_.insert(version.file);
    if (const auto lost = lost_.find(version.file); lost != lost_.end()) lost->second = true;
  } else {
    forget(version.file);
    if (version.deleted() && version.time_us != kPurgedUs &&
        given_up_.contains({version.file, version.parent}))
      deleted_[version.file] = version.parent;
  }
}

void EmptyVersions::came(const VersionRow& version) {
  const FileId file = version.file;
  if (version.given_up) given_up_.emplace(file, version.version);
  if (!version.trimmed) given_up_.erase({file, version.version});
  if ((files_.contains(file) || deleted_.contains(file)) && !is_head(version)) return;
  lost_.erase(file);
  note(version);
  if (files_.contains(file) && !lacking_.contains(file) && core_.index().arriving(file) == 0)
    unasked_[file] = {core_.env().clock.now(), core_.in_step() || version.given_up};
}

size_t EmptyVersions::lacking() const {
  size_t count = lacking_.size() + deleted_.size();
  for (const auto& [file, one] : unasked_)
    count += (one.counts || core_.in_step()) && core_.env().clock.now() > one.at + kStepLasts;
  return count;
}

void EmptyVersions::forget(FileId file) {
  unasked_.erase(file);
  files_.erase(file);
  lacking_.erase(file);
  deleted_.erase(file);
  lost_.erase(file);
}

void EmptyVersions::note_lost(const VersionRow& head) {
  lacking_.erase(head.file);
  given_up_.erase({head.file, head.version});
  if (!lost_.insert_or_assign(head.file, false).second) return;
  wire::Event event;
  event.set_kind("damaged");
  event.set_file_id(number(head.file));
  *event.mutable_version() = to_wire(head.version);
  event.set_text("neither half has the content of version " + head.version.to_string() +
                 "; PUT, UNDO or DELETE the file");
  core_.report(std::move(event));
}

Task<Status> EmptyVersions::find_all() {
  for (std::optional<FileId> after;;) {
    CO_ASSIGN_OR_RETURN(const auto objects,
                        core_.index().objects(!after, after.value_or(kNoFile), kObjectsAtOnce));
    all_known_ |= objects.empty();
    if (objects.empty()) co_return Status{};
    after = objects.back().id;
    for (const ObjectRow& object : objects) {
      if (object.head) note(*object.head);
    }
    for (const ObjectRow& object : objects) {
      if (!object.head || !(object.head->parent || object.head->trimmed)) continue;
      CO_RETURN_IF_ERROR(co_await find_in_past(object.id));
      if (given_up_.contains({object.id, object.head->parent}) && is_head(*object.head)) note(*object.head);
    }
    auto turn = yield_now(core_.env());
    co_await turn;
  }
}

Task<Status> EmptyVersions::find_in_past(FileId file) {
  for (Version below;;) {
    CO_ASSIGN_OR_RETURN(const auto rows, core_.index().versions_of(file, below, kObjectsAtOnce));
    for (const VersionRow& row : rows) {
      if (row.trimmed && co_await is_owed(row)) given_up_.emplace(file, row.version);
    }
    if (rows.size() < kObjectsAtOnce) co_return Status{};
    below = rows.back().version;
    auto turn = yield_now(core_.env());
    co_await turn;
  }
}

void EmptyVersions::found(const VersionRow& version) {
  const auto row = core_.index().version(version.file, version.version);
  if (!row || !*row || !is_empty(**row)) return;
  if (version.given_up) given_up_.emplace(version.file, version.version);
  if (is_head(version)) note(**row);
}

Task<bool> EmptyVersions::is_owed(VersionRow row) {
  if (!is_empty(row) || row.aside || core_.index().arriving(row.file) != 0) co_return false;
  const auto head = core_.index().head(row.file);
  if (!head) co_return true;
  if (!*head || ((*head)->deleted() && (*head)->time_us == kPurgedUs)) co_return false;
  if ((*head)->version == row.version || given_up_.contains({row.file, row.version})) co_return true;
  if (had_content_here(row)) co_return false;
  const auto loaded = co_await contents_.load_here(row.lsn, 0);
  co_return loaded && (*loaded)->record().given_up();
}

bool EmptyVersions::may_be_owed(const VersionRow& row) const {
  return given_up_.contains({row.file, row.version}) || (!all_known_ && !had_content_here(row));
}

Task<void> EmptyVersions::fill_all() {
  co_await fill_heads();
  co_await fill_past();
  std::erase_if(deleted_, [this](const auto& one) { return !given_up_.contains(one); });
}

Task<void> EmptyVersions::fill_past() {
  const auto versions = given_up_;
  for (const auto& [file, version] : versions) {
    const auto row = core_.index().version(file, version);
    if (!row) co_return;
    if (*row && is_head(**row) && files_.contains(file)) continue;
    if (*row && co_await is_owed(**row)) {
      const Status filled = co_await fill(**row);
      if (!filled && filled.error().code != Code::kConflict && filled.error().code != Code::kNotFound)
        continue;
    }
    given_up_.erase({file, version});
  }
}

Task<void> EmptyVersions::fill_heads() {
  const std::set<FileId> files = files_;
  for (const FileId file : files) {
    const auto head = core_.index().head(file);
    if (!head) co_return;
    if (!*head || !is_empty(**head)) {
      forget(file);
      continue;
    }
    if (const auto lost = lost_.find(file); lost != lost_.end() && !lost->second) continue;
    const Status filled = co_await fill(**head);
    if (filled) continue;
    unasked_.erase(file);
    if (!files_.contains(file) || core_.index().arriving(file) != 0) continue;
    if (filled.error().code == Code::kConflict && is_head(**head)) note_lost(**head);
    if (!lost_.contains(file)) lacking_.insert(file);
  }
}

Task<Status> EmptyVersions::fill(VersionRow row) {
  if (!core_.partner()) co_return no_partner();
  CO_ASSIGN_OR_RETURN(auto whole, co_await core_.partner()->version(row.file, row.parent, row.version));
  if (whole.trimmed() || FileId{whole.file_id()} != row.file)
    co_return fail(Code::kConflict, "the partner lacks its content too");
  Way way(&core_, &target_, row.file);
  if (is_big(whole)) CO_RETURN_IF_ERROR(co_await carry_chunks(&core_.env().executor, &way, &way, whole));
  if (row.meta_version != 0 && !whole.has_name()) *whole.mutable_name() = lost_name(row);
  CO_RETURN_IF_ERROR(co_await target_.fill(row, std::move(whole)));
  wire::Event event;
  event.set_kind("repaired");
  event.set_file_id(number(row.file));
  *event.mutable_version() = to_wire(row.version);
  event.set_text("the content of version " + row.version.to_string() +
                 " was not lost after all, and came from its partner");
  core_.report(std::move(event));
  co_return Status{};
}

}  // namespace understudy
