#include "ss/store/changes.h"

#include <fmt/format.h>

#include "ss/core/purge.h"
#include "ss/core/version.h"

namespace understudy {
namespace {

bool purges(const Change& change) { return change.kind == wire::CHANGE_DELETE && change.attributes.modified == FileTime{kPurgedUs}; }

}  // namespace

Status Changes::check_change(const Change& change, const Head& head) {
  const bool deletes = change.kind == wire::CHANGE_DELETE;
  RETURN_IF_ERROR(deletes ? core_.writable() : core_.has_room());
  // One that the name node has decided long ago cannot be taken back.
  if (deletes && !purges(change) && change.deleted_at_index == 0)
    RETURN_IF_ERROR(core_.has_room_to_delete(head, core_.wall_us()));
  if (core_.options().may_append) RETURN_IF_ERROR(core_.options().may_append(change.epoch));
  if (head.deleted && change.kind != wire::CHANGE_UNDELETE && !purges(change))
    return fail(Code::kNotFound, name_of(change.file) + ": deleted");
  if (change.deleted_at_index != 0) RETURN_IF_ERROR(check_not_returned(change, head));
  if (head.version && change.exclusive)
    return fail(Code::kExists, name_of(change.file) + ": is there already");
  if (change.expected && change.expected != head.version) {
    ASSIGN_OR_RETURN(Version newest, versions_.newest_version(change.file, head));
    if (change.expected == newest) return check_epoch(change, head);
    return fail(Code::kConflict, fmt::format("{}: the newest version is {}, not {}", name_of(change.file),
                                             newest.to_string(), change.expected.to_string()));
  }
  return check_epoch(change, head);
}

// A file comes back with a new name, of which the index knows once that is durable. One whose access list is shortened
// bears the number before its own.
Status Changes::check_not_returned(const Change& change, const Head& head) {
  ASSIGN_OR_RETURN(const auto object, core_.index().object(change.file));
  const bool renamed = object && object->meta_version >= change.deleted_at_index;
  const bool in_flight = head.version && head.lsn >= core_.log().durable_end();
  if (renamed || in_flight) return fail(Code::kConflict, name_of(change.file) + ": has come back meanwhile");
  return {};
}

Status Changes::check_epoch(const Change& change, const Head& head) {
  if (head.version.epoch > change.epoch) {
    return fail(Code::kStaleEpoch,
                fmt::format("{}: has a version of epoch {}, newer than {}", name_of(change.file),
                            number(head.version.epoch), number(change.epoch)));
  }
  return {};
}

// Appends the fresh chunks and the version. Nothing waits, and on an error no version was appended.
Result<StoredVersionRef> Changes::append_change(const Change& change, const Head& head, Content content) {
  auto version = std::make_shared<StoredVersion>();
  version->local.set_originated(true);
  auto& record = *version->local.mutable_version();
  *record.mutable_version() = to_wire(next_version(change.epoch, head.version));
  if (head.version) *record.mutable_parent() = to_wire(head.version);
  record.set_file_id(number(change.file));
  record.mutable_request()->set_client(change.request.client);
  record.mutable_request()->set_sequence(change.request.sequence);
  record.set_kind(head.version || change.kind == wire::CHANGE_DELETE ? change.kind : wire::CHANGE_CREATE);
  record.set_user(change.user);
  record.set_time_us(purges(change) ? kPurgedUs : core_.wall_us());
  Attributes attributes = change.attributes;
  if (!attributes.mode) attributes.mode = head.version ? head.mode : attributes_of(change.name).mode;
  if (!attributes.modified) attributes.modified = FileTime{record.time_us()};
  put_attributes(record, attributes);
  if (change.name.object_id() != 0) *record.mutable_name() = change.name;
  record.set_edit_record(change.edit_record);
  record.set_tag(change.tag);
  if (change.sync) record.set_durability(wire::DURABILITY_SYNC);
  record.set_more_follow(change.more_follow);
  if (change.more_follow) record.set_made_us(change.made_us);
  if (change.before_missing != change.more_follow) record.set_before_missing(change.before_missing);
  if (change.came_from) *record.mutable_came_from() = to_wire(change.came_from);
  if (change.undo_target) *record.mutable_undo_target() = to_wire(change.undo_target);

  if (change.edit_record.size() > (1 << 20))
    return fail(Code::kInvalid, name_of(change.file) + ": an edit record too long");
  uint64_t new_bytes = 0;
  RETURN_IF_ERROR(append_content(change.file, content, record, &new_bytes));
  version->local.set_new_bytes(new_bytes);
  version->inline_content = std::move(content.inline_content);
  core_.append_version(version);
  if (content.appended) content.appended(version->version());
  return StoredVersionRef(version);
}

Task<Result<VersionInfo>> Changes::finish(StoredVersionRef version) {
  auto durable = core_.log().durable(version->end);
  CO_RETURN_IF_ERROR(co_await durable);
  if (core_.failure()) co_return fail(Code::kUnavailable, "outcome unknown: " + core_.failure()->message);
  const auto& record = version->record();
  VersionInfo info{.version = version->version(),
                   .parent = version->parent(),
                   .lsn = version->end,
                   .size_bytes = record.size_bytes(),
                   .time_us = record.time_us(),
                   .user = record.user(),
                   .sync = record.durability() == wire::DURABILITY_SYNC,
                   .more_follow = record.more_follow()};
  set_attributes_of_row(info, attributes_of(record));
  co_return info;
}

Task<Result<std::optional<VersionInfo>>> Changes::first_answer(FileId file, RequestId request) {
  if (!request) co_return std::nullopt;
  if (StoredVersionRef version = core_.in_flight(file, request)) {
    CO_ASSIGN_OR_RETURN(auto info, co_await finish(version));
    co_return std::optional<VersionInfo>(info);
  }
  CO_ASSIGN_OR_RETURN(auto row, core_.index().request(file, request));
  if (!row) co_return std::nullopt;
  co_return versions_.info_of(*row);
}

std::optional<VersionInfo> Changes::answered(FileId file, RequestId request) {
  auto row = core_.index().request(file, request);
  if (!row || !*row) return std::nullopt;
  return versions_.info_of(**row);
}

// Before a change that makes `content` the newest again.
Task<Status> Changes::check_room_for(Change change, StoredVersionRef content) {
  if (!core_.options().has_room_again || !change.sync || content->is_inline())
    co_return Status{};  // submit() sees what is inline.
  co_return co_await core_.options().has_room_again(std::move(change), content->version());
}

Task<Result<VersionInfo>> Changes::submit(Change change, Content content, FileGates::Hold turn) {
  if (change.request) {
    CO_ASSIGN_OR_RETURN(auto first, co_await first_answer(change.file, change.request));
    if (first) co_return *first;
  }
  CO_ASSIGN_OR_RETURN(Head head, core_.head_of(change.file));
  CO_RETURN_IF_ERROR(check_change(change, head));
  if (core_.options().has_room) {
    uint64_t new_bytes = content.inline_content.size() + (content.same ? 0 : content.new_bytes);
    for (const auto& chunk : content.fresh) new_bytes += chunk.bytes.size();
    CO_RETURN_IF_ERROR(core_.options().has_room(change, new_bytes));
  }
  CO_ASSIGN_OR_RETURN(auto version, append_change(change, head, std::move(content)));
  turn = {};
  co_return co_await finish(version);
}

Task<Result<VersionInfo>> Changes::remove(Change change) {
  change.kind = wire::CHANGE_DELETE;
  const FileId file = change.file;
  if (purges(change)) co_await core_.room().turn_to_purge(1);
  // The head of a file that is not deleted is not read: that would cost its content, and it may be damaged.
  if (purges(change) && core_.head_of(file).value_or(Head{}).deleted) {
    CO_ASSIGN_OR_RETURN(StoredVersionRef head, co_await contents_.load_head(file));
    if (head && head->purged()) co_return co_await finish(head);
  }
  auto done = co_await submit(std::move(change), {});
  if (done || done.error().code != Code::kNotFound) co_return done;
  // Another request deleted it: its tombstone answers this one too.
  CO_ASSIGN_OR_RETURN(StoredVersionRef tombstone, co_await contents_.load_head(file));
  if (!tombstone || !tombstone->deleted()) co_return done;
  co_return co_await finish(tombstone);
}

}  // namespace understudy
