#include <fmt/format.h>

#include <algorithm>

#include "common/base/content_lost.h"
#include "common/base/path.h"
#include "common/env/aside.h"
#include "ss/core/undo.h"
#include "ss/store/changes.h"

namespace understudy {
namespace {

constexpr uint32_t kChunksLookedUpInTurn = 256;

}  // namespace

// NOT_FOUND if there is none, or a tombstone. Durable: all its ancestors are in the index.
Task<Result<StoredVersionRef>> Changes::load_durable_head(FileId file) {
  CO_ASSIGN_OR_RETURN(StoredVersionRef head, co_await contents_.load_head(file));
  if (!head) co_return fail(Code::kNotFound, name_of(file) + ": no such file");
  auto durable = core_.log().durable(head->end);
  CO_RETURN_IF_ERROR(co_await durable);
  if (head->deleted()) co_return fail(Code::kNotFound, name_of(file) + ": deleted");
  co_return head;
}

// Of a damaged record the index knows enough, if it stands at itself.
Task<Result<std::pair<Version, Version>>> Changes::place_of_head(FileId file) {
  const auto head = co_await load_durable_head(file);
  if (head) co_return std::pair((*head)->version(), stands_at((*head)->record()));
  if (head.error().code != Code::kCorrupt) co_return std::unexpected(head.error());
  CO_ASSIGN_OR_RETURN(const auto row, core_.index().head(file));
  if (!row || row->deleted() || stands_elsewhere(static_cast<wire::ChangeKind>(row->kind)))
    co_return std::unexpected(head.error());
  co_return std::pair(row->version, row->version);
}

// For a change that takes nothing from it, so it may be damaged.
Task<Result<Version>> Changes::durable_head_version(FileId file) {
  const auto head = co_await load_durable_head(file);
  if (head) co_return (*head)->version();
  if (head.error().code != Code::kCorrupt) co_return std::unexpected(head.error());
  CO_ASSIGN_OR_RETURN(const auto row, core_.index().head(file));
  if (!row || row->deleted()) co_return std::unexpected(head.error());
  co_return row->version;
}

Status Changes::has_content(const StoredVersionRef& head) {
  if (!head || head->deleted() || !head->record().trimmed()) return {};
  return fail(Code::kCorrupt, fmt::format("{}: version {} {}", name_of(head->file()),
                                          head->version().to_string(), kContentLost));
}

Changes::Content Changes::content_of(StoredVersionRef version) {
  Content content;
  if (version->is_inline()) {
    content.inline_content = version->inline_content;
  } else {
    content.same = std::move(version);
  }
  return content;
}

Task<Result<VersionInfo>> Changes::undo(Change change) {
  change.kind = wire::CHANGE_UNDO;
  while (true) {
    if (change.request) {
      CO_ASSIGN_OR_RETURN(auto first, co_await first_answer(change.file, change.request));
      if (first) co_return *first;
    }
    CO_ASSIGN_OR_RETURN(const auto place, co_await place_of_head(change.file));
    const auto [newest, standing] = place;
    CO_ASSIGN_OR_RETURN(auto stands, core_.index().version(change.file, standing));
    if (stands && !stands->parent) {
      co_return fail(Code::kConflict,
                     fmt::format("{}: nothing is left to undo, it stands at its first version {}",
                                 name_of(change.file), standing.to_string()));
    }
    std::optional<VersionRow> parent;
    if (stands) {
      CO_ASSIGN_OR_RETURN(parent, core_.index().version(change.file, stands->parent));
    }
    if (parent && parent->trimmed && core_.may_be_owed(*parent)) {
      co_return fail(Code::kConflict,
                     fmt::format("{}: only the other half has version {}, and could not read it; see EVENTS",
                                 name_of(change.file), parent->version.to_string()));
    }
    if (!parent || parent->trimmed) {
      co_return fail(Code::kConflict,
                     fmt::format("{}: nothing is left to undo, what came before version {} is kept no more",
                                 name_of(change.file), standing.to_string()));
    }
    CO_ASSIGN_OR_RETURN(StoredVersionRef before, co_await contents_.load(parent->lsn, parent->size_bytes));
    CO_RETURN_IF_ERROR(co_await check_room_for(change, before));
    CO_ASSIGN_OR_RETURN(Head now, core_.head_of(change.file));
    // Somebody else's change came first: that one is the last.
    if (now.version != newest) continue;
    CO_ASSIGN_OR_RETURN(bool stays, core_.content_stays(change.file, before->version()));
    if (!stays) {
      co_await core_.not_trimming(change.file);
      continue;
    }
    change.undo_target = stands_at(before->record());
    change.attributes.mode = attributes_of(before->record()).mode;
    co_return co_await submit(std::move(change), content_of(before));
  }
}

Task<Result<VersionInfo>> Changes::undelete(Change change) {
  change.kind = wire::CHANGE_UNDELETE;
  while (true) {
    if (change.request) {
      CO_ASSIGN_OR_RETURN(auto first, co_await first_answer(change.file, change.request));
      if (first) co_return *first;
    }
    CO_ASSIGN_OR_RETURN(StoredVersionRef head, co_await contents_.load_head(change.file));
    if (head && !head->deleted()) co_return co_await finish(head);
    if (head) {
      auto durable = core_.log().durable(head->end);
      CO_RETURN_IF_ERROR(co_await durable);
    }
    if (head && head->purged()) co_return fail(Code::kNotFound, name_of(change.file) + ": was purged");
    co_await core_.not_trimming(change.file);
    Version content = head ? head->parent() : Version{};
    if (!content) {
      // What it had was only on the other half when it was deleted, and is kept beside since.
      CO_ASSIGN_OR_RETURN(auto beside, core_.index().recovered(change.file));
      for (const VersionRow& row : beside) {
        if (!row.trimmed && !row.deleted()) content = std::max(content, row.version);
      }
    }
    if (!content)
      co_return fail(Code::kNotFound,
                     name_of(change.file) + (head ? ": it never had a content" : ": no such file"));
    // NOT_FOUND would have the name node forget the file, while the partner may have that version.
    CO_ASSIGN_OR_RETURN(const auto row, core_.index().version(change.file, content));
    if (!row && core_.damage_at_start().past_lost)
      co_return fail(Code::kCorrupt, name_of(change.file) + ": the log lost version " + content.to_string());
    if (row && row->trimmed && core_.may_be_owed(*row))
      co_return fail(Code::kCorrupt, name_of(change.file) + ": its content has yet to come");
    CO_ASSIGN_OR_RETURN(StoredVersionRef before, co_await versions_.load_version(change.file, content));
    CO_RETURN_IF_ERROR(co_await check_room_for(change, before));
    CO_ASSIGN_OR_RETURN(Head now, core_.head_of(change.file));
    if (now.version != (head ? head->version() : Version{})) continue;
    CO_ASSIGN_OR_RETURN(bool stays, core_.content_stays(change.file, before->version()));
    if (!stays) continue;
    change.undo_target = stands_at(before->record());
    change.attributes.modified = attributes_of(before->record()).modified;
    co_return co_await submit(std::move(change), content_of(before));
  }
}

Task<Status> Changes::check_undamaged(StoredVersionRef version, std::function<bool(Lsn)> is_suspect) {
  if (version->is_inline()) co_return Status{};
  CO_ASSIGN_OR_RETURN(const ChunkRefs chunks, co_await contents_.all_chunks(version));
  Turns turns(core_.env(), kChunksLookedUpInTurn);
  for (const ChunkRefInfo& chunk : chunks) {
    CO_ASSIGN_OR_RETURN(auto place, contents_.whole_place_of(version->file(), chunk.hash));
    if (place && is_suspect && is_suspect(place->lsn)) {
      co_await contents_.verify_stored(version->file(), chunk);
      CO_ASSIGN_OR_RETURN(place, contents_.whole_place_of(version->file(), chunk.hash));
    }
    if (!place)
      co_return fail(Code::kCorrupt,
                     name_of(version->file()) + ": a part of it is damaged here; send the file");
    if (!turns.is_over()) continue;
    auto turn = turns.others();
    co_await turn;
  }
  co_return Status{};
}

Task<Result<VersionInfo>> Changes::put_same(Change change) {
  while (true) {
    CO_ASSIGN_OR_RETURN(auto first, co_await first_answer(change.file, change.request));
    if (first) co_return *first;
    CO_ASSIGN_OR_RETURN(StoredVersionRef head, co_await load_durable_head(change.file));
    CO_RETURN_IF_ERROR(has_content(head));
    CO_RETURN_IF_ERROR(co_await check_undamaged(head));
    CO_ASSIGN_OR_RETURN(Head now, core_.head_of(change.file));
    if (now.version != head->version()) continue;
    change.attributes.modified = attributes_of(head->record()).modified;
    co_return co_await submit(std::move(change), content_of(head));
  }
}

Task<Result<VersionInfo>> Changes::append_checkpoint(Change change) {
  change.kind = wire::CHANGE_CHECKPOINT;
  while (true) {
    if (change.request) {
      CO_ASSIGN_OR_RETURN(auto first, co_await first_answer(change.file, change.request));
      if (first) co_return *first;
    }
    CO_ASSIGN_OR_RETURN(StoredVersionRef head, co_await load_durable_head(change.file));
    CO_RETURN_IF_ERROR(has_content(head));
    CO_ASSIGN_OR_RETURN(Head now, core_.head_of(change.file));
    if (now.version != head->version()) continue;
    CO_ASSIGN_OR_RETURN(auto taken, core_.index().checkpoint(change.file, change.tag));
    if (taken) {
      co_return fail(Code::kExists,
                     name_of(change.file) + ": has a checkpoint " + printable(change.tag) + " already");
    }
    change.undo_target = stands_at(head->record());
    change.attributes.modified = attributes_of(head->record()).modified;
    co_return co_await submit(std::move(change), content_of(head));
  }
}

Task<Result<VersionInfo>> Changes::checkpoint(Change change) {
  const FileId file = change.file;
  CO_ASSIGN_OR_RETURN(VersionInfo made, co_await append_checkpoint(std::move(change)));
  CO_ASSIGN_OR_RETURN(VersionRow row, versions_.durable_row(file, made.version));
  CO_ASSIGN_OR_RETURN(VersionRow named, versions_.named_row(std::move(row)));
  VersionInfo info = versions_.info_of(named);
  info.lsn = made.lsn;
  co_return info;
}

Task<Result<VersionInfo>> Changes::revert(Change change) {
  change.kind = wire::CHANGE_REVERT;
  while (true) {
    if (change.request) {
      CO_ASSIGN_OR_RETURN(auto first, co_await first_answer(change.file, change.request));
      if (first) co_return *first;
    }
    CO_ASSIGN_OR_RETURN(const Version newest, co_await durable_head_version(change.file));
    CO_ASSIGN_OR_RETURN(auto found, co_await versions_.checkpoints(change.file, change.tag));
    const Version target = from_wire(found[0].version());
    CO_ASSIGN_OR_RETURN(StoredVersionRef named, co_await versions_.load_version(change.file, target));
    CO_RETURN_IF_ERROR(co_await check_room_for(change, named));
    CO_ASSIGN_OR_RETURN(Head now, core_.head_of(change.file));
    if (now.version != newest) continue;
    CO_ASSIGN_OR_RETURN(bool stays, core_.content_stays(change.file, target));
    if (!stays) {
      co_await core_.not_trimming(change.file);
      continue;
    }
    change.undo_target = target;
    co_return co_await submit(std::move(change), content_of(named));
  }
}

// The content of a version that only the other half had, and that is to be one of this half's line.
Task<Result<VersionInfo>> Changes::rescue(Change change, wire::Brought brought) {
  const FileId file = change.file;
  auto content = std::make_shared<StoredVersion>();
  uint64_t size = 0;
  for (const auto& chunk : brought.chunks()) {
    ChunkRefInfo ref;
    if (!chunk_ref_from_wire(chunk, brought.list_level(), ref))
      co_return fail(Code::kInvalid, "no chunk of a list");
    CO_ASSIGN_OR_RETURN(auto place, contents_.whole_place_of(file, ref.hash));
    if (!place || place->size != ref.size) {
      co_return fail(Code::kUnavailable,
                     name_of(file) + ": chunk " + ref.hash.to_hex() + " is not here any more");
    }
    size += ref.file_bytes();
  }
  if (size != brought.size_bytes() || brought.chunks_size() > kRecordChunksMax) {
    co_return fail(Code::kInvalid, name_of(file) + ": a version whose parts do not add up to its size");
  }
  auto& record = *content->local.mutable_version();
  *record.mutable_chunks() = std::move(*brought.mutable_chunks());
  record.set_list_level(brought.list_level());
  record.set_size_bytes(size);
  const auto newest = versions_.info(file, {});
  const uint64_t old = change.kind == wire::CHANGE_APPEND && newest ? std::min(size, newest->size_bytes) : 0;
  co_return co_await submit(std::move(change), {.same = std::move(content), .new_bytes = size - old});
}

}  // namespace understudy
