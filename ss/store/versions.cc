#include "ss/store/versions.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/content_lost.h"
#include "common/base/path.h"
#include "common/base/recovered.h"
#include "common/env/aside.h"

namespace understudy {
namespace {

constexpr uint32_t kHistoryMax = 1000;   // Entries in one reply.
constexpr size_t kLookedUpAtOnce = 256;  // Versions, before others have their turn.
constexpr size_t kTagsAtOnce = 250;
constexpr size_t kTextStepsMax = 10'000;

}  // namespace

Result<VersionRow> Versions::durable_row(FileId file, Version version) {
  ASSIGN_OR_RETURN(auto row, version ? core_.index().version(file, version) : core_.index().head(file));
  if (!row) {
    return fail(Code::kNotFound,
                name_of(file) + (version ? ": no version " + version.to_string() + ", or it is kept no more"
                                         : ": no such file"));
  }
  return version ? *std::move(row) : named_row(*std::move(row));
}

VersionInfo Versions::info_of(const VersionRow& row) {
  return {row.version,     row.parent,      row.end,  row.size_bytes,  row.time_us,  row.user,
          row.mode_and_ns, row.modified_us, row.sync, row.more_follow, row.deleted()};
}

Result<VersionInfo> Versions::info(FileId file, Version version) {
  ASSIGN_OR_RETURN(VersionRow row, durable_row(file, version));
  if (!version && row.deleted()) return fail(Code::kNotFound, name_of(file) + ": deleted");
  VersionInfo info = info_of(row);
  ASSIGN_OR_RETURN(auto object, core_.index().object(file));
  info.head = object && object->head ? object->head->version : info.version;
  if (object) {
    info.created_us = object->created_us;
    info.versions = object->versions;
  }
  return info;
}

Result<PlacedFolder> Versions::folder_below(FileId top, std::string_view way) {
  ASSIGN_OR_RETURN(auto folder, core_.index().folder_below(top, way));
  if (folder) return *folder;
  return fail(Code::kNotFound, "no folder of that name below " + name_of(top) + " here");
}

Result<FileId> Versions::file_named(FileId folder, std::string_view name) {
  ASSIGN_OR_RETURN(auto object, core_.index().file_named(folder, name));
  if (object && object->head && !object->head->deleted()) return object->id;
  return fail(Code::kNotFound, "no file has that name here");
}

Task<Result<ChunkRefs>> Versions::chunks(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(VersionRow row, durable_row(file, version));
  if (row.trimmed) co_return std::unexpected(content_gone(row));
  CO_ASSIGN_OR_RETURN(StoredVersionRef stored, co_await contents_.load(row.lsn, 0));
  CO_ASSIGN_OR_RETURN(ChunkRun run, co_await contents_.chunk_run(stored, 0, row.size_bytes));
  co_return std::move(run.chunks);
}

std::vector<Version> Versions::divergent(FileId file) {
  auto versions = core_.index().aside(file);
  if (versions) return *std::move(versions);
  core_.broken(versions.error());
  return {};
}

Result<Version> Versions::content_version(FileId file, Version version) {
  ASSIGN_OR_RETURN(VersionRow row, durable_row(file, version));
  if (row.trimmed) return std::unexpected(content_gone(row));
  ASSIGN_OR_RETURN(VersionRow named, named_row(std::move(row)));
  if (named.trimmed) return std::unexpected(content_gone(named));
  return named.version;
}

Error Versions::content_gone(const VersionRow& row) const {
  // Retention takes no newest one.
  auto head = core_.index().head(row.file);
  if (head && *head && (*head)->version == row.version) {
    return {Code::kCorrupt, fmt::format("file {:016x}: version {} {}", number(row.file),
                                        row.version.to_string(), kContentLost)};
  }
  return {Code::kNotFound,
          fmt::format("file {:016x}: the content of version {} is kept no more; HISTORY lists those that are",
                      number(row.file), row.version.to_string())};
}

Task<Result<StoredVersionRef>> Versions::load_version(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(VersionRow row, durable_row(file, version));
  if (row.trimmed) co_return std::unexpected(content_gone(row));
  co_return co_await contents_.load(row.lsn, row.size_bytes);
}

Result<VersionRow> Versions::named_row(VersionRow row) {
  const FileId file = row.file;
  ASSIGN_OR_RETURN(auto named, core_.index().named(std::move(row)));
  if (!named) return fail(Code::kCorrupt, name_of(file) + ": a checkpoint of a version that is not here");
  return *std::move(named);
}

// Older versions of this program did not keep it in the index.
Task<Result<IndexDb::Target>> Versions::target_of(VersionRow row) {
  CO_ASSIGN_OR_RETURN(auto known, core_.index().target(row.lsn));
  if (known) co_return *std::move(known);
  CO_ASSIGN_OR_RETURN(StoredVersionRef version, co_await contents_.load(row.lsn, row.size_bytes));
  co_return IndexDb::Target{from_wire(version->record().undo_target()), version->record().tag()};
}

Result<Version> Versions::newest_version(FileId file, const Head& head) {
  Version at = head.version;
  if (head.loaded) {
    if (head.loaded->record().kind() != wire::CHANGE_CHECKPOINT) return at;
    at = head.loaded->parent();  // Durable before its checkpoint was appended.
  }
  ASSIGN_OR_RETURN(auto row, core_.index().version(file, at));
  if (!row) return at;
  ASSIGN_OR_RETURN(VersionRow named, named_row(*std::move(row)));
  return named.version;
}

Task<Result<std::vector<VersionRow>>> Versions::tagged(FileId file, std::string tag) {
  std::vector<VersionRow> rows;
  if (!tag.empty()) {
    CO_ASSIGN_OR_RETURN(auto row, core_.index().checkpoint(file, tag));
    if (row) rows.push_back(*std::move(row));
    co_return rows;
  }
  for (std::string after;;) {
    CO_ASSIGN_OR_RETURN(auto some, core_.index().checkpoints(file, after, kTagsAtOnce));
    if (some.empty()) break;
    after = some.back().tag;
    std::ranges::move(some, std::back_inserter(rows));
    auto turn = yield_now(env_);
    co_await turn;
  }
  std::ranges::sort(rows, {}, &VersionRow::version);
  co_return rows;
}

Task<Result<std::vector<wire::Checkpoint>>> Versions::checkpoints(FileId file, std::string tag) {
  CO_ASSIGN_OR_RETURN(auto rows, co_await tagged(file, tag));
  std::vector<VersionRow> recovered;
  if (tag.empty() || tag.starts_with(kRecoveredPrefix)) {
    CO_ASSIGN_OR_RETURN(recovered, core_.index().recovered(file));
  }
  for (VersionRow& row : recovered) {
    row.tag = recovered_tag(row.time_us, row.version);
    // A checkpoint's record has the content that it named, which may be kept nowhere else.
    row.kind = wire::CHANGE_PUT;
    if (tag.empty() || row.tag == tag) rows.push_back(std::move(row));
  }
  std::vector<wire::Checkpoint> all;
  Turns turns(env_, kTagsAtOnce);
  for (const auto& row : rows) {
    if (turns.is_over()) {
      auto turn = turns.others();
      co_await turn;
    }
    CO_ASSIGN_OR_RETURN(auto named, core_.index().named(row));
    if (!named) {
      CO_ASSIGN_OR_RETURN(auto still, core_.index().version(file, row.version));
      if (!still || still->trimmed) continue;  // It went meanwhile.
      co_return fail(Code::kCorrupt, name_of(file) + ": a checkpoint of a version that is not here");
    }
    wire::Checkpoint checkpoint;
    checkpoint.set_tag(row.tag);
    *checkpoint.mutable_version() = to_wire(named->version);
    checkpoint.set_time_us(row.time_us);
    checkpoint.set_user(row.user);
    checkpoint.set_size_bytes(named->size_bytes);
    all.push_back(std::move(checkpoint));
  }
  if (!tag.empty() && all.empty()) {
    co_return fail(Code::kNotFound,
                   name_of(file) + ": no checkpoint " + printable(tag) + "; LISTCHECKPOINTS lists them");
  }
  co_return all;
}

Task<Result<wire::HistoryReply>> Versions::history(wire::HistoryRequest request) {
  const FileId file{request.file_id()};
  const Version before = from_wire(request.before());
  wire::HistoryReply reply;
  // The record of `before` may have gone since the last page.
  CO_ASSIGN_OR_RETURN(VersionRow found, durable_row(file, {}));
  if (!before && found.deleted()) co_return fail(Code::kNotFound, name_of(file) + ": deleted");
  // The head may be a checkpoint of what was found.
  CO_ASSIGN_OR_RETURN(auto row, before ? core_.index().older(file, before) : core_.index().head(file));
  const auto limit = static_cast<int>(std::clamp<uint32_t>(request.limit(), 1, kHistoryMax));
  for (size_t looked_up = 1; row && reply.entries_size() < limit; ++looked_up) {
    if (looked_up % kLookedUpAtOnce == 0 || row->trimmed) {
      auto turn = yield_now(env_);
      co_await turn;
    }
    if (row->trimmed) {
      CO_ASSIGN_OR_RETURN(row, core_.index().older_kept(file, row->version));
      continue;
    }
    const Version last_checkpoint = row->version;
    CO_ASSIGN_OR_RETURN(row, named_row(*std::move(row)));
    auto* entry = reply.add_entries();
    *entry->mutable_version() = to_wire(row->version);
    entry->set_time_us(row->time_us);
    entry->set_user(row->user);
    entry->set_size_bytes(row->size_bytes);
    entry->set_kind(static_cast<wire::ChangeKind>(row->kind));
    entry->set_durability(row->sync ? wire::DURABILITY_SYNC : wire::DURABILITY_ASYNC);
    if (last_checkpoint != row->version) {
      CO_ASSIGN_OR_RETURN(const auto tags, core_.index().tags_behind(file, row->version, last_checkpoint));
      entry->mutable_checkpoints()->Assign(tags.begin(), tags.end());
    }
    if (row->kind == wire::CHANGE_UNDO || row->kind == wire::CHANGE_REVERT) {
      CO_ASSIGN_OR_RETURN(auto target, co_await target_of(*row));
      *entry->mutable_undo_target() = to_wire(target.version);
      entry->set_tag(target.tag);
    }
    CO_ASSIGN_OR_RETURN(row, core_.index().older(file, row->version));
  }
  reply.set_more(row.has_value());
  co_return reply;
}

// A copy for another disk puts a version whose parent has gone onto what is left before it. Of such a one
// the number is not known: it is its own then, which no older record has.
Task<Result<Version>> Versions::true_parent(VersionRow row) {
  if (row.version.counter > 1) co_return Version{row.version.epoch, row.version.counter - 1};
  if (!row.parent) co_return Version{};
  const auto stored = co_await contents_.load(row.lsn, 0);
  if (!stored && !is_damage(stored.error().code)) co_return std::unexpected(stored.error());
  co_return !stored || (*stored)->record().parent_trimmed() ? row.version : row.parent;
}

Task<Result<int64_t>> Versions::made_us(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(const VersionRow row, durable_row(file, version));
  if (!row.more_follow) co_return row.time_us;
  CO_ASSIGN_OR_RETURN(const StoredVersionRef stored, co_await contents_.load(row.lsn, 0));
  co_return stored->record().made_us() != 0 ? stored->record().made_us() : row.time_us;
}

Task<Result<Version>> Versions::came_from(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(const VersionRow row, durable_row(file, version));
  CO_ASSIGN_OR_RETURN(const StoredVersionRef stored, co_await contents_.load(row.lsn, 0));
  co_return from_wire(stored->record().came_from());
}

Task<Result<LineSince>> Versions::line_since(FileId file, int64_t since_us, int64_t latest_us) {
  LineSince line;
  Turns turns(env_, kLookedUpAtOnce);
  CO_ASSIGN_OR_RETURN(std::optional<VersionRow> row, core_.index().head(file));
  Version next = row ? row->version : Version{};
  while (row && row->time_us >= since_us && row->time_us <= latest_us) {
    line.whole = line.whole && row->version == next;
    line.any = true;
    CO_ASSIGN_OR_RETURN(next, co_await true_parent(*row));
    if (turns.is_over()) {
      auto turn = turns.others();
      co_await turn;
    }
    CO_ASSIGN_OR_RETURN(row, core_.index().older(file, row->version));
  }
  const bool follows = (row ? row->version : Version{}) == next;
  line.whole = line.whole && follows;
  if (!row) co_return line;
  line.met_future = row->time_us > latest_us;
  line.first = {row->version.epoch, row->version.counter + 1};
  if (!follows) co_return line;
  CO_ASSIGN_OR_RETURN(const auto named, core_.index().named(*row));
  line.first = named ? named->version : row->version;
  co_return line;
}

Task<Result<std::vector<TextStep>>> Versions::text_steps(FileId file, Version since) {
  std::vector<TextStep> steps;
  Turns turns(env_, kLookedUpAtOnce);
  CO_ASSIGN_OR_RETURN(std::optional<VersionRow> row, core_.index().head(file));
  // The record of `since` itself may have gone.
  Version reached = row ? row->version : Version{};
  while (row && reached != since && steps.size() < kTextStepsMax) {
    TextStep step{.version = row->version,
                  .kind = static_cast<wire::ChangeKind>(row->kind),
                  .size_bytes = row->size_bytes,
                  .user = row->user};
    if (step.kind == wire::CHANGE_EDIT) {
      CO_ASSIGN_OR_RETURN(StoredVersionRef version, co_await contents_.load(row->lsn, row->size_bytes));
      step.edit_record = version->record().edit_record();
    }
    steps.push_back(std::move(step));
    if (turns.is_over()) {
      auto turn = turns.others();
      co_await turn;
    }
    CO_ASSIGN_OR_RETURN(reached, co_await true_parent(*row));
    if (reached == row->version) break;
    CO_ASSIGN_OR_RETURN(row, core_.index().version(file, reached));
  }
  if (reached != since) {
    co_return fail(Code::kNotFound,
                   name_of(file) + ": no version " + since.to_string() + " behind the newest one");
  }
  std::ranges::reverse(steps);
  co_return steps;
}

}  // namespace understudy
