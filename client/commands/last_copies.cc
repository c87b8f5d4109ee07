#include "client/commands/last_copies.h"

namespace understudy::client {
namespace {

constexpr int64_t kClocksDifferUs = 60'000'000;
constexpr const char* kWasLost = "its newest version was lost with a disk; ";

std::string note_about(const std::string& remote) { return "note: " + printable_whole(remote) + ": "; }

bool has_size_and_time(const FileInfo& here, uint64_t size_bytes, const std::optional<FileTime>& time) {
  const auto own = here.attributes().modified;
  return here.kind == FileInfo::Kind::kFile && here.size_bytes == size_bytes && own && time &&
         same_time(*own, *time);
}

// After an UNDELETE the listing tells of what is left, not of the lost version.
bool lists_another(const FileOnBothSides& file, const ReadAnswer& got) {
  return file.newest.size_bytes != got.size_bytes ||
         file.newest.attributes.modified != got.attributes.modified || !got.linearizable || got.newer_away;
}

bool is_like_the_missing_one(const FileOnBothSides& file, const ReadAnswer& got) {
  return file.here && lists_another(file, got) &&
         has_size_and_time(*file.here, file.newest.size_bytes, file.newest.attributes.modified);
}

bool is_later(const FileOnBothSides& file, const ReadAnswer& got) {
  return file.here && file.here->kind == FileInfo::Kind::kFile &&
         file.here->attributes().modified > got.attributes.modified;
}

bool brings_content(const wire::HistoryEntry& entry) {
  return entry.kind() != wire::CHANGE_DELETE && entry.kind() != wire::CHANGE_UNDELETE;
}

// The stored content and the local file are both from before a failure.
Task<bool> may_be_unannounced(Tree* tree, const FileOnBothSides* file, const ReadAnswer* got) {
  const auto doubt = tree->doubts.about(file->pair);
  if (!doubt || !file->here || !is_later(*file, *got)) co_return false;
  FileTime changed = file->here->attributes().modified.value_or(FileTime{});
  if (const auto open = FileSource::open(tree->shell->env, file->local))
    changed = (*open)->changed_at().value_or(changed);
  if (changed.us - kClocksDifferUs > doubt->until_us()) co_return false;
  const auto past = (co_await tree->shell->session.history(file->remote, {})).value_or(wire::HistoryReply());
  const auto written = std::ranges::find_if(past.entries(), brings_content);
  if (written == past.entries().end()) co_return number(got->version.epoch) < doubt->before_epoch();
  co_return written->version().epoch() < doubt->before_epoch();
}

Task<Result<ReadAnswer>> what_is_left(Tree* tree, std::string remote) {
  auto reading = tree->shell->session.read(std::move(remote), {.length = 1});
  co_return co_await reading;
}

}  // namespace

FileOnBothSides both_sides(const StoredEntry& stored, std::optional<FileInfo> here, std::string local,
                           std::string remote) {
  FileOnBothSides file{std::move(local),
                       std::move(remote),
                       stored.pair,
                       std::move(here),
                       stored.version,
                       stored.info,
                       stored.lost_bytes.has_value()};
  file.newest.size_bytes = stored.lost_bytes.value_or(stored.info.size_bytes);
  return file;
}

bool lacks_listed(const ReadAnswer& answer, Version listed) {
  return answer.newer_away || (!answer.linearizable && answer.version < listed);
}

Task<bool> local_file_stays(Tree* tree, FileOnBothSides file, ReadAnswer* got) {
  const bool lacks = lacks_listed(*got, file.listed), lost = file.lost && got->version <= file.listed;
  bool stays = is_later(file, *got) || is_like_the_missing_one(file, *got);
  if (!lacks && !lost) stays = co_await may_be_unannounced(tree, &file, got);
  const std::string note = note_about(file.remote), older = "this is version " + got->version.to_string();
  Output& out = tree->shell->out;
  if (lacks) {
    ++tree->outdated;
    if (stays && !got->newer_away) got->newer_away = file.listed;
    if (got->newer_away)
      out.urgent_note(note + missing_words(*got) + "; " + (stays ? "the local file stays" : older));
  } else if (stays) {
    ++tree->spared;
    out.urgent_note(note + (lost ? kWasLost : "a half that failed may have had a newer version; ") +
                    "the local file may be newer, and stays: PUT it, or remove it");
  } else if (lost) {
    ++tree->lost;
    if (lists_another(file, *got))
      tree->lost_versions.emplace(file.newest.size_bytes, file.newest.attributes.modified);
    out.note(note + kWasLost + older);
  }
  co_return stays;
}

Task<Status> tell_if_last_copy(Tree* tree, FileOnBothSides file) {
  const auto left = co_await what_is_left(tree, file.remote);
  if (left && (left->version > file.listed || !lists_another(file, *left))) co_return Status{};
  if (!left && left.error().code != Code::kNotFound) co_return Status{};
  ++tree->lost;
  tree->shell->out.urgent_note(note_about(file.remote) + kWasLost +
                               "the local file has its size and time: PUT it");
  co_return Status{};
}

void tell_if_never_announced(Tree* tree, const std::string& remote, const std::string& pair) {
  if (!tree->doubts.has(pair)) return;
  tree->shell->out.urgent_note(note_about(remote) +
                               "it is being written, or its content went with a half that failed; the local "
                               "file may be the last copy: PUT it");
}

Task<bool> is_what_is_left(Tree* tree, FileOnBothSides file) {
  const auto left = co_await what_is_left(tree, file.remote);
  co_return left&& file.here && (file.lost || left->newer_away) && !is_like_the_missing_one(file, *left) &&
      has_size_and_time(*file.here, left->size_bytes, left->attributes.modified);
}

bool is_like_a_lost_version(const Tree& tree, const FileInfo& here) {
  const auto [first, end] = tree.lost_versions.equal_range(here.size_bytes);
  return std::any_of(first, end,
                     [&here](const auto& lost) { return has_size_and_time(here, lost.first, lost.second); });
}

}  // namespace understudy::client
