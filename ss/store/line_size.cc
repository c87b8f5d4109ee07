// How much a copy of some versions of a file takes: of each what its parent lacks, and no chunk twice.
#include <set>

#include "common/env/aside.h"
#include "ss/store/versions.h"

namespace understudy {
namespace {

class CountedChunks {
 public:
  CountedChunks(Env& env, Versions* versions, FileId file)
      : turns_(env, 4096), versions_(versions), file_(file) {}

  // What cannot be read counts as nothing.
  Task<uint64_t> add(VersionRow row) {
    const auto parent = content_of(row.parent);
    // A long log is not listed for each of its lines.
    const bool in_place = row.kind == wire::CHANGE_APPEND || row.kind == wire::CHANGE_EDIT;
    if (parent && in_place && row.size_bytes <= parent->size_bytes + kChunkSizeMax) co_return row.new_bytes;
    const auto own = co_await versions_->chunks(file_, row.version);
    if (!own) co_return 0;
    co_return co_await add(&*own, row.parent);
  }

  Task<uint64_t> add(const ChunkRefs* outliving, Version parent) {
    Result<ChunkRefs> before;
    if (content_of(parent)) before = co_await versions_->chunks(file_, parent);
    if (!before) co_return 0;
    std::set<ChunkHash> shared;
    for (const ChunkRefInfo& chunk : *before) {
      shared.insert(chunk.hash);
      if (turns_.is_over()) co_await turns_.others();
    }
    uint64_t bytes = 0;
    for (const ChunkRefInfo& chunk : *outliving) {
      if (!shared.contains(chunk.hash) && counted_.insert(chunk.hash).second) bytes += chunk.size;
      if (turns_.is_over()) co_await turns_.others();
    }
    co_return bytes;
  }

 private:
  std::optional<VersionRow> content_of(Version version) {
    auto row = versions_->durable_row(file_, version);
    if (!version || !row || row->trimmed || row->deleted()) return std::nullopt;
    return *std::move(row);
  }

  Turns turns_;
  Versions* versions_;
  FileId file_;
  std::set<ChunkHash> counted_;
};

}  // namespace

Task<Result<LineSize>> Versions::line_size(FileId file, LineSizing how) {
  LineSize size;
  CountedChunks counted(env_, this, file);
  Turns turns(env_, 256);
  CO_ASSIGN_OR_RETURN(std::optional<VersionRow> row, core_.index().head(file));
  if (how.next != nullptr && row && how.exact_below > 0) {
    size.bytes = co_await counted.add(how.next, row->version);
  } else if (how.next != nullptr) {
    for (const ChunkRefInfo& chunk : *how.next) size.bytes += chunk.size;
  }
  for (; row && row->version > how.after && size.versions < how.versions_max; ++size.versions) {
    if (size.versions > 0 && size.bytes > how.bytes_max) break;
    uint64_t bytes = row->trimmed || row->checkpoint() || row->deleted() ? 0 : row->size_bytes;
    if (bytes > kInlineSizeMax && size.bytes < how.exact_below) bytes = co_await counted.add(*row);
    size.bytes += bytes;
    if (turns.is_over()) co_await turns.others();
    CO_ASSIGN_OR_RETURN(row, core_.index().older(file, row->version));
  }
  co_return size;
}

}  // namespace understudy
