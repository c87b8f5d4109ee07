// Folders that were found by their names, in memory, so that a path does not cost a statement a name. Pure.
// It may know less than there is, never anything else: whoever takes a name record says so.
#pragma once

#include <string_view>
#include <unordered_map>
#include <utility>

#include "common/base/coding.h"
#include "ss/index/records.h"

namespace understudy {

class FoundFolders {
 public:
  const FolderBelow* find(FileId above, std::string_view name) const {
    const auto known = by_name_.find(key_of(above, name));
    return known == by_name_.end() ? nullptr : &known->second;
  }
  void add(FileId above, std::string_view name, FolderBelow folder) {
    if (keys_.size() >= kFoldersMax) *this = {};
    forget(folder.id);
    by_name_[keys_[folder.id] = key_of(above, name)] = folder;
  }
  // A folder that stays where it is keeps the meta_version with which it was found: it has been there since.
  // One that was ever moved may have been away in between.
  void renamed(const NameRow& row) {
    if (keys_.empty()) return;
    const FolderBelow* there = find(row.place.folder, row.place.name);
    if (there != nullptr && there->id == row.object && !row.was_moved) return;
    if (there != nullptr) forget(there->id);
    forget(row.object);
  }
  void forget(FileId folder) {
    if (auto key = keys_.extract(folder)) by_name_.erase(key.mapped());
  }

 private:
  static constexpr size_t kFoldersMax = 20'000;
  static Bytes key_of(FileId above, std::string_view name) {
    Bytes key;
    put_fixed<uint64_t>(key, number(above));
    return std::move(key.append(name));
  }

  // Never iterated.
  std::unordered_map<Bytes, FolderBelow> by_name_;
  std::unordered_map<FileId, Bytes> keys_;
};

}  // namespace understudy
