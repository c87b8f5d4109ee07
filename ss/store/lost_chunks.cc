#include "ss/store/lost_chunks.h"

#include <fmt/format.h>

#include "common/env/env_util.h"

namespace understudy {
namespace {

constexpr size_t kLookedUpAtOnce = 256;  // Rows of the index, in one turn of the loop.

bool names_chunks(const VersionRow& row) {
  return !row.trimmed && !row.checkpoint() && row.size_bytes > kInlineSizeMax;
}

}  // namespace

Task<Status> LostChunks::bring(FileId file, Version version, Pace* pace, StoredVersionRef at_hand) {
  CO_ASSIGN_OR_RETURN(const auto row, core_.index().version(file, version));
  Status whole;
  if (row && names_chunks(*row)) whole = co_await look_for(*row, pace, std::move(at_hand));
  if (whole || !has_content(file, version)) {
    forget(file, version);
    co_return Status{};
  }
  note(file, version, whole.error());
  co_return may_come_later(whole.error().code) ? whole : Status{};
}

Task<Status> LostChunks::look_for(VersionRow row, Pace* pace, StoredVersionRef at_hand) {
  // A record that cannot be read is counted as such.
  Result<StoredVersionRef> loaded = std::move(at_hand);
  if (!*loaded || (*loaded)->lsn != row.lsn) loaded = co_await contents_.load(row.lsn, 0);
  if (!loaded) co_return Status{};
  Status whole;
  size_t looked_up = 0;
  uint64_t lists_bytes = 0;
  // Each list is brought before it is read: a read does not tell whether it may come later.
  ChunkRefs entries = (*loaded)->top();
  for (uint32_t level = (*loaded)->list_level(); !entries.empty(); --level) {
    ChunkRefs below;
    for (const ChunkRefInfo ref : entries) {
      if (++looked_up % kLookedUpAtOnce == 0) {
        co_await pace->used(std::exchange(lists_bytes, 0));
        auto turn = yield_now(core_.env());
        co_await turn;
      }
      if (auto place = contents_.place_of(row.file, ref.hash); place && !*place) {
        if (!has_content(row.file, row.version)) co_return Status{};
        const auto brought = co_await repair_.bring_lost_chunk(row.file, ref);
        if (!brought) {
          whole = std::unexpected(brought.error());
          if (may_come_later(brought.error().code)) co_return whole;
          continue;
        }
      }
      if (level == 0) continue;
      lists_bytes += ref.size;
      const auto named = co_await contents_.read_list(row.file, ref, level - 1);
      if (named) below.insert(below.end(), named->begin(), named->end());
    }
    entries = std::move(below);
  }
  co_await pace->used(lists_bytes);
  co_return whole;
}

// Retention may take it at any time.
bool LostChunks::has_content(FileId file, Version version) {
  const auto row = core_.index().version(file, version);
  return row && *row && !(*row)->trimmed;
}

void LostChunks::note(FileId file, Version version, const Error& why) {
  Lack& lack = lacking_[file];
  lack.versions.insert(version);
  if (may_come_later(why.code) || std::exchange(lack.told, true)) return;
  wire::Event event;
  event.set_kind("damaged");
  event.set_file_id(number(file));
  event.set_text(fmt::format("a part of version {} is lost here, and its partner cannot give it: {}",
                             version.to_string(), why.message));
  core_.report(std::move(event));
}

void LostChunks::forget(FileId file, Version version) {
  const auto lack = lacking_.find(file);
  if (lack == lacking_.end()) return;
  lack->second.versions.erase(version);
  if (lack->second.versions.empty()) lacking_.erase(lack);
}

Task<Status> LostChunks::bring_all() {
  Pace pace(core_.env(), kBytesPerSecond);
  const Lsn upto = core_.log().durable_end();
  for (Lsn from{};;) {
    CO_ASSIGN_OR_RETURN(const auto rows, core_.index().versions_in(from, upto, kLookedUpAtOnce));
    if (rows.empty()) co_return Status{};
    from = Lsn{number(rows.back().lsn) + 1};
    for (const VersionRow& row : rows) {
      if (names_chunks(row)) (void)co_await bring(row.file, row.version, &pace);
    }
    auto turn = yield_now(core_.env());
    co_await turn;
  }
}

// Many versions of a file name the same chunk, so its older ones wait until the newer are whole.
Task<void> LostChunks::try_again() {
  Pace pace(core_.env(), kBytesPerSecond);
  const std::map<FileId, Lack> lacking = lacking_;
  for (const auto& [file, lack] : lacking) {
    for (const Version version : std::vector(lack.versions.rbegin(), lack.versions.rend())) {
      (void)co_await bring(file, version, &pace);
      auto turn = yield_now(core_.env());
      co_await turn;
      const auto still = lacking_.find(file);
      if (still == lacking_.end() || still->second.versions.contains(version)) break;
    }
  }
}

}  // namespace understudy
