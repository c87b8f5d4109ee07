// Whether an entry of one tree has to be carried to the other: by kind, size, time and mode, as rsync's quick
// check does. Pure; both directions use it.
#pragma once

#include <cstdint>

#include "common/env/env.h"

namespace understudy::client {

// Whatever of it is not known makes no difference.
struct TreeEntry {
  FileInfo::Kind kind = FileInfo::Kind::kFile;
  uint64_t size_bytes = 0;
  Attributes attributes;
  std::string link_target;
};
TreeEntry entry_of(const FileInfo& info);

enum class Difference : uint8_t {
  kNone,
  kAttributes,  // The same content, or a folder, with another mode or time.
  kContent,     // Of a file: another size or time. Of a link: another target.
  kKind,
};

Difference difference(const TreeEntry& wanted, const TreeEntry& there);

// In these bits, as far as it is known.
bool same_mode(const Attributes& one, const Attributes& other, uint32_t bits = UINT32_MAX);

// A side that keeps less of a time has rounded the other's down: to 100 ns (NTFS), a microsecond, 10 ms
// (exFAT) or a second.
bool same_time(const FileTime& one, const FileTime& other);
// Equal for all times that are the same.
int64_t second_of(const FileTime& time);

inline constexpr char kLostAndFound[] = "lost+found";

// Of a folder's names: it is empty, or the top of a disk that has just been formatted.
template <class Names>
bool is_blank(const Names& names) {
  return names.empty() || (names.size() == 1 && names.front() == kLostAndFound);
}

}  // namespace understudy::client
