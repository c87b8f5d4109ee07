// What a local file system does not keep of a tree. What it cannot keep is no difference between two trees.
#pragma once

#include <map>

#include "common/env/folder.h"

namespace understudy::client {

struct DiskTraits {
  bool modes = true;  // FAT, exFAT and NTFS show one mode for all files.
  bool links = true;
  bool odd_seconds = true;
  bool letter_case = true;  // Single folders of ext4 may ignore it all the same.

  // Of `bits`, those that are to be compared.
  uint32_t mode_bits(uint32_t bits) const { return modes ? bits : 0; }
  // `here`, with what the store has in the place of what this disk does not keep.
  FileInfo completed(FileInfo here, const Attributes& stored) const;
};

inline Status no_links() { return fail(Code::kInvalid, "this file system takes no links"); }

// Remembers each file system that it was asked about.
class LocalDisks {
 public:
  explicit LocalDisks(Env& env) : env_(env) {}
  // Where the kind of file system does not tell, it makes a file and a link in `folder` for a moment, and
  // puts the folder's time back. Where it cannot, the disk is taken for a stick, so that nothing is taken
  // from the store for what it lacks. `to_fill`: the folder is written to anyway.
  DiskTraits traits_of(Folder& folder, bool to_fill = false);
  DiskTraits traits_of(const std::string& folder);

 private:
  std::optional<DiskTraits> tried(Folder& folder, bool to_fill);

  Env& env_;
  std::map<uint64_t, std::optional<DiskTraits>> known_;  // Nothing: it could not be tried.
};

}  // namespace understudy::client
