#include "ss/core/chunk_census.h"

#include <algorithm>
#include <string_view>

#include "common/base/chunk_list.h"

namespace understudy {

ChunkCensus::ShortHash ChunkCensus::shortened(const ChunkHash& hash) {
  ShortHash first = 0;
  for (size_t i = 0; i < sizeof first; ++i) first = first << 8 | hash.bytes[i];
  return first;
}

// A file's own bytes may look like a list; what counts is who names them.
void ChunkCensus::add_chunk(FileId file, const ChunkHash& hash, BytesView bytes) {
  const Key key{file, shortened(hash)};
  chunks_.push_back(key);
  constexpr std::string_view kListMagic = "ULIST";
  if (!bytes.starts_with(kListMagic) || bytes.size() <= kListMagic.size()) return;
  const auto entries = parse_list(bytes, static_cast<uint8_t>(bytes[kListMagic.size()]));
  if (!entries) return;
  List& list = lists_[key] = {};
  list.chunks.reserve(entries->size());
  for (const auto& entry : *entries) list.chunks.push_back(shortened(entry.hash));
}

void ChunkCensus::add_version(Naming naming) {
  if (!naming.chunks.empty()) versions_.push_back(std::move(naming));
}

void ChunkCensus::add_trimmed(FileId file, Version version, Lsn lsn) {
  Lsn& last = trimmed_[{file, version}];
  last = std::max(last, lsn);
}

// Lists are followed to the file's own chunks, each once.
void ChunkCensus::tell_missing(const std::function<void(const Naming& by, ShortHash chunk)>& tell) {
  std::ranges::sort(chunks_);
  for (; !versions_.empty(); versions_.pop_back()) {
    const Naming& by = versions_.back();
    const auto gone = trimmed_.find({by.file, by.version});
    if (gone != trimmed_.end() && by.lsn <= gone->second) continue;
    std::vector<std::pair<ShortHash, uint32_t>> open;
    for (const ShortHash hash : by.chunks) open.emplace_back(hash, by.level);
    while (!open.empty()) {
      const auto [hash, level] = open.back();
      open.pop_back();
      const Key key{by.file, hash};
      const auto list = level > 0 ? lists_.find(key) : lists_.end();
      if (!std::ranges::binary_search(chunks_, key) || (level > 0 && list == lists_.end())) tell(by, hash);
      if (list == lists_.end() || std::exchange(list->second.followed, true)) continue;
      for (const ShortHash below : list->second.chunks) open.emplace_back(below, level - 1);
    }
  }
}

}  // namespace understudy
