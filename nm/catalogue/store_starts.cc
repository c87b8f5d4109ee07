// The rows by which an older copy of the catalogue is told from the newest, and what such a copy has to
// forget.
#include "nm/catalogue/store.h"

namespace understudy {
namespace {

// A server that was away for more starts than these is listed anew, which harms nobody.
constexpr size_t kStartsKept = 10'000;

}  // namespace

void CatalogueStore::load_starts() {
  starts.clear();
  listed.clear();
  auto start = db_->statement(
      "SELECT first_index, start, objects_before, objects_from FROM starts ORDER BY first_index");
  while (step(start)) {
    starts.push_back(
        {start.column_uint64(0), start.column_uint64(1), start.column_uint64(2), start.column_uint64(3)});
  }
  auto server = db_->statement("SELECT server, absent, start, log_index FROM listed");
  while (step(server)) {
    listed[ServerId{server.column_uint64(0)}] = {server.column_uint64(1) != 0, server.column_uint64(2),
                                                 server.column_uint64(3)};
  }
  auto copied = db_->statement("SELECT is_copy, log_begins_anew FROM copied");
  if (!step(copied)) return;
  is_copy = copied.column_uint64(0) != 0;
  log_begins_anew = copied.column_uint64(1) != 0;
}

void CatalogueStore::put_start(const StartRow& row) {
  auto put = db_->statement("INSERT OR REPLACE INTO starts VALUES(?1, ?2, ?3, ?4)");
  put.bind(row.first_index).bind(row.start).bind(row.objects_before).bind(row.objects_from);
  run(put);
  starts.push_back(row);
  if (starts.size() <= kStartsKept) return;
  auto erase = db_->statement("DELETE FROM starts WHERE first_index = ?1");
  erase.bind(starts.front().first_index);
  run(erase);
  starts.erase(starts.begin());
}

void CatalogueStore::forget_gaps() {
  auto forget = db_->statement("UPDATE starts SET objects_before = 0, objects_from = 0");
  run(forget);
  for (StartRow& row : starts) row.objects_before = row.objects_from = 0;
}

void CatalogueStore::put_listed(ServerId server, const ListedRow& row) {
  listed[server] = row;
  auto put = db_->statement("INSERT OR REPLACE INTO listed VALUES(?1, ?2, ?3, ?4)");
  put.bind(number(server)).bind(uint64_t{row.absent}).bind(row.start).bind(row.index);
  run(put);
}

void CatalogueStore::set_copy(bool copy, bool anew) {
  is_copy = copy;
  log_begins_anew = anew;
  auto put = db_->statement("UPDATE copied SET is_copy = ?1, log_begins_anew = ?2");
  put.bind(uint64_t{copy}).bind(uint64_t{anew});
  run(put);
}

void CatalogueStore::forget_secrets() {
  for (const char* sql : {"DELETE FROM signing_keys", "DELETE FROM join_tokens"}) {
    auto forget = db_->statement(sql);
    run(forget);
  }
}

void CatalogueStore::forget_server_key(const std::string& server) {
  auto forget = db_->statement("DELETE FROM server_keys WHERE server = ?1");
  forget.bind_text(server);
  run(forget);
  server_keys_.erase(server);
}

// A hint's job stays with it: it tells that the hint is wanted.
void CatalogueStore::forget_jobs(ServerId target, bool hints_too) {
  settle();
  erase_owed_names(target);
  hinted_ranges.erase(target);
  if (hints_too) {
    auto hints = db_->statement("DELETE FROM hints WHERE target = ?1");
    hints.bind(number(target));
    run(hints);
    hint_totals.erase(target);
  }
  auto jobs = db_->statement(
      "DELETE FROM jobs WHERE target = ?1 AND object NOT IN (SELECT object FROM hints WHERE target = ?1)");
  jobs.bind(number(target));
  run(jobs);
  lags.erase(target);
  auto left = db_->statement("SELECT count(*), sum(kind != 4), sum(bytes) FROM jobs WHERE target = ?1");
  left.bind(number(target));
  if (step(left) && left.column_uint64(0) > 0) {
    lags[target] = {
        .jobs = left.column_uint64(0), .files = left.column_uint64(1), .bytes = left.column_uint64(2)};
  }
  jobs_.load(count_jobs());
}

}  // namespace understudy
