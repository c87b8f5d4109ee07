// A local file may be the last copy of a version that the store lacks. What tree commands do about that.
#pragma once

#include <optional>
#include <string>

#include "client/commands/listing.h"
#include "client/commands/tree.h"
#include "client/files/quick_check.h"

namespace understudy::client {

// A stored file as it was listed, and the local one of its name.
struct FileOnBothSides {
  std::string local, remote, pair;
  std::optional<FileInfo> here;
  Version listed;
  TreeEntry newest;   // The listed size and time.
  bool lost = false;  // Its newest version is.
};

FileOnBothSides both_sides(const StoredEntry& stored, std::optional<FileInfo> here, std::string local,
                           std::string remote);

// Whether who answered lacks the newest version of a file that was listed.
bool lacks_listed(const ReadAnswer& answer, Version listed);

// Tells of a version that `got` lacks, and counts it. True: the local file may be that one, or nearer to it,
// and stays. `got` outlives it.
Task<bool> local_file_stays(Tree* tree, FileOnBothSides file, ReadAnswer* got);

// Of a local file that has the listed size and time of a `lost` one.
Task<Status> tell_if_last_copy(Tree* tree, FileOnBothSides file);

// Of a name without a version, beside a local file.
void tell_if_never_announced(Tree* tree, const std::string& remote, const std::string& pair);

// Whether the local file only has the size and time of what is left in place of a missing version. To store
// it would pass that off as the newest, and other mirrors would give up their copies of the missing one.
Task<bool> is_what_is_left(Tree* tree, FileOnBothSides file);

// Whether it has the size and time of a lost version that this command has met, under whatever name.
bool is_like_a_lost_version(const Tree& tree, const FileInfo& here);

}  // namespace understudy::client
