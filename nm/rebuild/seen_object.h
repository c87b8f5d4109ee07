// Inside the rebuilding only: what servers say of one object.
#pragma once

#include <algorithm>
#include <string>

#include "common/wire/convert.h"
#include "nm/rebuild/catalogue_rebuild.h"

namespace understudy {

// Above everything that was seen: a server that was away may have seen later epochs, and
// files may have been begun that nobody has. Neither number is ever given again.
inline constexpr uint64_t kRebuildMargin = 1'000'000;

// Where the log goes on. The same folder may have been made whole before, with other servers, which have
// epochs that nobody here knows. So a later time gives a greater index, and a wrong clock at least another
// one.
inline uint64_t first_index_after(uint64_t greatest, int64_t now_us) {
  constexpr int64_t kCountedFromMs = 1'767'225'600'000;  // 2026.
  const int64_t now_ms = std::max<int64_t>(now_us / 1000, 0);
  return std::max(greatest + kRebuildMargin + static_cast<uint64_t>(now_ms) % kRebuildMargin,
                  static_cast<uint64_t>(std::max<int64_t>(now_ms - kCountedFromMs, 0)));
}

struct CatalogueRebuild::Seen {
  std::string server;
  wire::ListedObject object;
};

struct CatalogueRebuild::Choice {
  const Seen* named = nullptr;   // Who knows its newest name,
  const Seen* held = nullptr;    // who its newest version: the acting primary if it has one,
  const Seen* newest = nullptr;  // and the newest that anybody has.
  int64_t created_us = 0;
};

}  // namespace understudy
