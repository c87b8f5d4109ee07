#include "ss/serving/ancestry.h"

#include <algorithm>
#include <vector>

#include "common/wire/convert.h"

namespace understudy {

// Of an epoch all versions stand in one line, so the last one of it that the newest goes back to tells.
Task<Result<bool>> goes_back_to(FileStore* store_outliving, FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(const wire::MemberStatReply stat, store_outliving->member_stat(file));
  auto is_it = [version](const wire::VersionNumber& one) { return from_wire(one) == version; };
  if (std::ranges::any_of(stat.came_back(), is_it)) co_return true;
  std::vector<Version> line{from_wire(stat.head())};  // Newest first.
  for (const auto& one : stat.recent()) line.push_back(from_wire(one));
  if (std::ranges::any_of(stat.divergent(), is_it)) {
    // It stays beside the line also when it is brought back from there.
    for (const Version later : line) {
      if (later > version && co_await store_outliving->came_from(file, later) == version) co_return true;
    }
    co_return false;
  }
  const auto older = std::ranges::find_if(line, [&](Version one) { return one.epoch <= version.epoch; });
  if (older == line.end() || !*older) {
    // The line may have begun in a later epoch. Behind a first tombstone, UNDELETE has brought the other
    // half's content.
    const auto oldest = store_outliving->info(file, line.back());
    if (!oldest || oldest->parent || oldest->is_tombstone) co_return true;
  } else if (*older >= version) {
    co_return true;
  }
  // Only the half that had it has `came_back`.
  line.erase(older, line.end());
  for (const Version later : line) {
    const auto from = co_await store_outliving->came_from(file, later);
    if (from && from->epoch == version.epoch) co_return *from >= version;
  }
  co_return false;
}

}  // namespace understudy
