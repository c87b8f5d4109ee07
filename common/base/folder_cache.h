// Which folder stands under which name of which other one, in memory, so that a deep path does not cost a
// statement a name. Pure. It may know less than there is, never anything else: whoever moves or removes a
// folder says so.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/metrics.h"
#include "common/base/name_key.h"
#include "common/base/types.h"

namespace understudy {

struct PlacedFolder {
  FileId id = kNoFile;
  uint64_t meta_version = 0;  // Since then at the latest it is where it is.
};

class FolderCache {
 public:
  // A bound on memory: beyond it everything is forgotten.
  explicit FolderCache(size_t folders_max) : folders_max_(folders_max) {}
  FolderCache(const FolderCache&) = delete;
  FolderCache& operator=(const FolderCache&) = delete;

  std::optional<PlacedFolder> child(FileId above, std::string_view name) const {
    const auto known = by_name_.find(NameView{above, name});
    ++(known == by_name_.end() ? counts_.misses : counts_.hits);
    return known == by_name_.end() ? std::nullopt : std::optional(known->second);
  }
  std::optional<FileId> above(FileId folder) const {
    const auto known = places_.find(folder);
    return known == places_.end() ? std::nullopt : std::optional(known->second->folder);
  }
  // Of child().
  const CacheCounts& counts() const { return counts_; }
  bool empty() const { return places_.empty(); }

  void add(FileId above, std::string_view name, PlacedFolder folder) {
    if (const auto there = by_name_.find(NameView{above, name}); there != by_name_.end()) {
      if (there->second.id == folder.id) return;
      forget(there->second.id);
    }
    forget(folder.id);
    if (places_.size() >= folders_max_) clear();
    places_[folder.id] = &by_name_.emplace(NameKey{above, std::string(name)}, folder).first->first;
  }
  // It is not where it was; what is in it stays known.
  void forget(FileId folder) {
    if (const auto place = places_.extract(folder)) by_name_.erase(by_name_.find(*place.mapped()));
  }
  void clear() {
    by_name_.clear();
    places_.clear();
  }

 private:
  size_t folders_max_;
  // Never iterated.
  std::unordered_map<NameKey, PlacedFolder, NameHash, NameSame> by_name_;
  std::unordered_map<FileId, const NameKey*> places_;  // The keys of `by_name_`.
  mutable CacheCounts counts_;
};

}  // namespace understudy
