// What there is of each file, as its users count it: durable versions, by their numbers and tags.
#pragma once

#include <string>
#include <vector>

#include "ss/store/contents.h"

namespace understudy {

class Versions {
 public:
  Versions(StoreCore& core, Contents& contents) : core_(core), env_(core.env()), contents_(contents) {}

  // As FileStore has them.
  Result<VersionInfo> info(FileId file, Version version);
  Result<FileId> file_named(FileId folder, std::string_view name);
  Result<PlacedFolder> folder_below(FileId top, std::string_view way);
  Task<Result<ChunkRefs>> chunks(FileId file, Version version);
  Task<Result<std::vector<TextStep>>> text_steps(FileId file, Version since);
  std::vector<Version> divergent(FileId file);
  Task<Result<std::vector<wire::Checkpoint>>> checkpoints(FileId file, std::string tag);
  Task<Result<wire::HistoryReply>> history(wire::HistoryRequest request);
  Task<Result<int64_t>> made_us(FileId file, Version version);
  Task<Result<Version>> came_from(FileId file, Version version);
  Task<Result<LineSize>> line_size(FileId file, LineSizing how);
  Task<Result<LineSince>> line_since(FileId file, int64_t since_us, int64_t latest_us);
  Result<Version> content_version(FileId file, Version version);

  static VersionInfo info_of(const VersionRow& row);
  // NOT_FOUND: no such file or version.
  Result<VersionRow> durable_row(FileId file, Version version);
  // Of the version that a checkpoint names; of any other, its own.
  Result<VersionRow> named_row(VersionRow row);
  // The number that users know the head by.
  Result<Version> newest_version(FileId file, const Head& head);
  Task<Result<StoredVersionRef>> load_version(FileId file, Version version);
  // Why the content of a trimmed version is not to be had.
  Error content_gone(const VersionRow& row) const;

 private:
  Task<Result<Version>> true_parent(VersionRow row);
  // The records of checkpoints, oldest first; with a tag only that one.
  Task<Result<std::vector<VersionRow>>> tagged(FileId file, std::string tag);
  Task<Result<IndexDb::Target>> target_of(VersionRow row);

  StoreCore& core_;
  Env& env_;
  Contents& contents_;
};

}  // namespace understudy
