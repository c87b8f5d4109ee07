#include "ss/store/empty_heads.h"

#include "common/env/env_util.h"
#include "common/wire/chunk_carrier.h"
#include "ss/store/repair.h"

namespace understudy {
namespace {

constexpr size_t kObjectsAtOnce = 1024;
constexpr Duration kStepLasts = std::chrono::seconds(1);  // As on the way to a purged file's tombstone.

bool is_empty(const VersionRow& head) { return head.trimmed && !head.deleted(); }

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
    return target_->store_chunk(file_, ref.hash, level, std::move(bytes));
  }

 private:
  StoreCore* core_;
  ReplicaTarget* target_;
  FileId file_;
};

}  // namespace

void EmptyHeads::note(const VersionRow& version) {
  if (version.aside) return;
  if (is_empty(version)) {
    files_.insert(version.file);
  } else {
    forget(version.file);
  }
}

void EmptyHeads::came(const VersionRow& version) {
  note(version);
  const FileId file = version.file;
  if (files_.contains(file) && !lacking_.contains(file) && core_.index().arriving(file) == 0)
    unasked_[file] = {core_.env().clock.now(), core_.in_step()};
}

size_t EmptyHeads::lacking() const {
  size_t count = lacking_.size();
  for (const auto& [file, one] : unasked_)
    count += (one.in_step || core_.in_step()) && core_.env().clock.now() > one.at + kStepLasts;
  return count;
}

void EmptyHeads::forget(FileId file) {
  unasked_.erase(file);
  files_.erase(file);
  lacking_.erase(file);
}

Task<Status> EmptyHeads::find_all() {
  for (std::optional<FileId> after;;) {
    CO_ASSIGN_OR_RETURN(const auto objects,
                        core_.index().objects(!after, after.value_or(kNoFile), kObjectsAtOnce));
    if (objects.empty()) co_return Status{};
    after = objects.back().id;
    for (const ObjectRow& object : objects) {
      if (object.head) note(*object.head);
    }
    auto turn = yield_now(core_.env());
    co_await turn;
  }
}

void EmptyHeads::note_if_head(FileId file, Version version) {
  const auto head = core_.index().head(file);
  if (head && *head && (*head)->version == version) note(**head);
}

Task<void> EmptyHeads::fill_all() {
  const std::set<FileId> files = files_;
  for (const FileId file : files) {
    const auto head = core_.index().head(file);
    if (!head) co_return;
    if (!*head || !is_empty(**head)) {
      forget(file);
      continue;
    }
    // Where the partner has forgotten the content too, it is not asked before the scrubber comes by again.
    const Status filled = co_await fill(**head);
    if (filled) continue;
    unasked_.erase(file);
    if (filled.error().code == Code::kConflict) forget(file);
    if (files_.contains(file) && core_.index().arriving(file) == 0) lacking_.insert(file);
  }
}

Task<Status> EmptyHeads::fill_if_empty(FileId file) {
  CO_ASSIGN_OR_RETURN(const auto head, core_.index().head(file));
  if (!head || !is_empty(*head) || core_.index().arriving(file) != 0) co_return Status{};
  co_return co_await fill(*head);
}

Task<Status> EmptyHeads::fill(VersionRow head) {
  if (!core_.partner()) co_return no_partner();
  CO_ASSIGN_OR_RETURN(auto whole, co_await core_.partner()->version(head.file, head.parent, head.version));
  if (whole.trimmed() || FileId{whole.file_id()} != head.file)
    co_return fail(Code::kConflict, "the partner lacks its content too");
  Way way(&core_, &target_, head.file);
  if (is_big(whole)) CO_RETURN_IF_ERROR(co_await carry_chunks(&core_.env().executor, &way, &way, whole));
  if (head.meta_version != 0 && !whole.has_name()) *whole.mutable_name() = lost_name(head);
  wire::ApplyRequest request;
  *request.add_items()->mutable_version() = std::move(whole);
  // Its file may have gone meanwhile, and a first version would bring it back.
  CO_ASSIGN_OR_RETURN(const Head now, core_.head_of(head.file));
  if (now.lsn != head.lsn) co_return Status{};
  CO_ASSIGN_OR_RETURN(const auto reply, co_await target_.apply(std::move(request)));
  if (reply.outcomes(0).outcome() != wire::ApplyOutcome::APPLIED)
    co_return fail(Code::kUnavailable, reply.outcomes(0).text());
  wire::Event event;
  event.set_kind("repaired");
  event.set_file_id(number(head.file));
  *event.mutable_version() = to_wire(head.version);
  event.set_text("the content of version " + head.version.to_string() +
                 " was not lost after all, and came from its partner");
  core_.report(std::move(event));
  co_return Status{};
}

}  // namespace understudy
