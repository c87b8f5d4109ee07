// Which files that only the source of a SYNC has may be those that only its target has, under another path.
// Pure. It guesses by size, time and path; whoever acts on a guess compares the contents first.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "common/env/env.h"

namespace understudy::client {

// A file under a path that the other tree does not have.
struct LoneFile {
  std::string path;  // From the top of its tree.
  uint64_t size_bytes = 0;
  FileTime modified;
  std::optional<uint32_t> mode{};
};

struct RenameGuess {
  size_t from = 0;  // In `of_target`.
  size_t to = 0;    // In `of_source`.
  bool operator==(const RenameGuess&) const = default;
};

// No file stands in two guesses; they are in the order of `of_source`. Of several files with one size and
// time, those belong together whose paths end in the most names alike.
std::vector<RenameGuess> guess_renames(std::span<const LoneFile> of_target,
                                       std::span<const LoneFile> of_source);

}  // namespace understudy::client
