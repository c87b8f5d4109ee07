// Inside the rebuilding only: what servers say of one object.
#pragma once

#include <string>

#include "common/wire/convert.h"
#include "nm/core/log_leap.h"
#include "nm/rebuild/catalogue_rebuild.h"

namespace understudy {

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
