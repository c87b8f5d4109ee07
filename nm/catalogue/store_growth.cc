// The catalogue's rows about folders whose files have a place, names that new servers are owed, and pairs
// that have retired.
#include <fmt/format.h>

#include "nm/catalogue/store.h"

namespace understudy {

void CatalogueStore::load_growth() {
  folder_places.clear();
  retired_pairs.clear();
  auto place = db_->statement("SELECT folder, pair FROM folder_places");
  while (step(place)) folder_places[FileId{place.column_uint64(0)}] = PairId{place.column_uint64(1)};
  auto retired = db_->statement("SELECT name, servers, time_us FROM retired_pairs ORDER BY time_us, name");
  while (step(retired)) {
    retired_pairs.push_back({std::string(retired.column_bytes(0)), std::string(retired.column_bytes(1)),
                             static_cast<int64_t>(retired.column_uint64(2))});
  }
  owed_names.clear();
  auto owed = db_->statement(
      "SELECT server, after, objects_before, sequence, at_once, about, since_us FROM owed_names");
  while (step(owed)) {
    owed_names[ServerId{owed.column_uint64(0)}] = {.after = FileId{owed.column_uint64(1)},
                                                   .objects_before = owed.column_uint64(2),
                                                   .sequence = owed.column_uint64(3),
                                                   .at_once = static_cast<uint32_t>(owed.column_uint64(4)),
                                                   .about = owed.column_uint64(5),
                                                   .since_us = static_cast<int64_t>(owed.column_uint64(6))};
  }
}

void CatalogueStore::put_owed_names(ServerId server, const OwedNames& owed) {
  auto put = db_->statement("INSERT OR REPLACE INTO owed_names VALUES(?1,?2,?3,?4,?5,?6,?7)");
  put.bind(number(server)).bind(number(*owed.after)).bind(owed.objects_before).bind(owed.sequence);
  put.bind(uint64_t{owed.at_once}).bind(owed.about).bind(static_cast<uint64_t>(owed.since_us));
  run(put);
  owed_names[server] = owed;
}

void CatalogueStore::erase_owed_names(ServerId server) {
  if (owed_names.erase(server) == 0) return;
  auto erase = db_->statement("DELETE FROM owed_names WHERE server = ?1");
  erase.bind(number(server));
  run(erase);
}

void CatalogueStore::set_folder_place(FileId folder, PairId pair) {
  const bool set = pair != kNoPair;
  auto change = db_->statement(set ? "INSERT OR REPLACE INTO folder_places VALUES(?1,?2)"
                                   : "DELETE FROM folder_places WHERE folder = ?1");
  change.bind(number(folder));
  if (set) change.bind(number(pair));
  run(change);
  if (set) {
    folder_places[folder] = pair;
  } else {
    folder_places.erase(folder);
  }
}

void CatalogueStore::put_retired_pair(const RetiredPairRow& row) {
  auto put = db_->statement("INSERT INTO retired_pairs VALUES(?1,?2,?3)");
  put.bind_text(row.name).bind_text(row.servers).bind(static_cast<uint64_t>(row.time_us));
  run(put);
  retired_pairs.push_back(row);
}

void CatalogueStore::erase_pair(PairId id) {
  auto pair = pairs.find(id);
  for (ServerId half : {pair->second.home, pair->second.backup}) {
    auto server = servers.find(half);
    if (server == servers.end()) continue;
    forget_jobs(half, /*hints_too=*/true);
    for (const char* table : {"listed WHERE server", "servers WHERE id"}) {
      auto forget = db_->statement(fmt::format("DELETE FROM {} = ?1", table));
      forget.bind(number(half));
      run(forget);
    }
    set_unfilled(half, false);
    listed.erase(half);
    stored_servers_.erase(half);
    gone_servers_.push_back(servers.extract(server));
  }
  auto forget = db_->statement("DELETE FROM pairs WHERE id = ?1");
  forget.bind(number(id));
  run(forget);
  auto keys = db_->statement("DELETE FROM signing_keys WHERE pair = ?1");
  keys.bind_text(pair->second.name);
  run(keys);
  stored_pairs_.erase(id);
  gone_pairs_.push_back(pairs.extract(pair));
}

}  // namespace understudy
