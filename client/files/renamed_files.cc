#include "client/files/renamed_files.h"

#include <algorithm>
#include <array>
#include <map>
#include <string_view>
#include <tuple>

#include "client/files/quick_check.h"

namespace understudy::client {
namespace {

struct Unmatched {
  const LoneFile* file = nullptr;
  size_t at = 0;
  std::string_view ending{};  // Of its path, in this round.
};
// Of the target, and of the source.
using BothUnmatched = std::array<std::vector<Unmatched>, 2>;

// The last `names` of a path; all of it if it has no more.
std::string_view ending_of(std::string_view path, size_t names) {
  size_t begin = path.size() + 1;
  for (; names > 0 && begin > 1; --names) begin = path.rfind('/', begin - 2) + 1;
  return path.substr(std::min(begin, path.size()));
}

// Takes out of `left` those that have the same time, and end in the same `names`.
void match_by_ending(size_t names, BothUnmatched& left, std::vector<RenameGuess>* guesses) {
  auto order = [](const Unmatched& one) {
    return std::tuple(one.ending, one.file->modified, std::string_view(one.file->path));
  };
  for (auto& side : left) {
    for (Unmatched& one : side) one.ending = ending_of(one.file->path, names);
    std::ranges::sort(side, {}, order);
  }
  auto from = left[0].begin(), to = left[1].begin();
  while (from != left[0].end() && to != left[1].end()) {
    const bool alike = from->ending == to->ending && same_time(from->file->modified, to->file->modified);
    if (!alike) {
      ++(order(*from) < order(*to) ? from : to);
      continue;
    }
    guesses->push_back({from->at, to->at});
    from++->file = nullptr;
    to++->file = nullptr;
  }
  for (auto& side : left) std::erase_if(side, [](const Unmatched& one) { return one.file == nullptr; });
}

}  // namespace

std::vector<RenameGuess> guess_renames(std::span<const LoneFile> of_target,
                                       std::span<const LoneFile> of_source) {
  // By the second, because one side may keep no more of a time.
  auto key_of = [](const LoneFile& file) { return std::pair(file.size_bytes, second_of(file.modified)); };
  std::map<std::pair<uint64_t, int64_t>, BothUnmatched> groups;
  for (size_t at = 0; at < of_target.size(); ++at)
    groups[key_of(of_target[at])][0].push_back({&of_target[at], at});
  for (size_t at = 0; at < of_source.size(); ++at) {
    if (auto group = groups.find(key_of(of_source[at])); group != groups.end())
      group->second[1].push_back({&of_source[at], at});
  }
  std::vector<RenameGuess> guesses;
  for (auto& [key, left] : groups) {
    size_t rounds = 0;
    for (const Unmatched& one : left[1])
      rounds = std::max<size_t>(rounds, std::ranges::count(one.file->path, '/') + 2);
    while (rounds > 0 && !left[0].empty() && !left[1].empty()) match_by_ending(--rounds, left, &guesses);
  }
  std::ranges::sort(guesses, {}, &RenameGuess::to);
  return guesses;
}

}  // namespace understudy::client
