#include "nm/catalogue/job_table.h"

#include <algorithm>

namespace understudy {
namespace {

#define JOB_COLUMNS                                                                                       \
  "target, object, sequence, kind, from_epoch, from_counter, to_epoch, to_counter, meta_version, bytes, " \
  "announce_lsn, newest_lsn, created_us"

Job job_of(const SqliteStatement& row) {
  Job job;
  job.target = ServerId{row.column_uint64(0)};
  job.object = FileId{row.column_uint64(1)};
  job.sequence = row.column_uint64(2);
  job.kind = static_cast<JobKind>(row.column_uint64(3));
  job.from = {Epoch{row.column_uint64(4)}, row.column_uint64(5)};
  job.to = {Epoch{row.column_uint64(6)}, row.column_uint64(7)};
  job.meta_version = row.column_uint64(8);
  job.bytes = row.column_uint64(9);
  job.oldest_lsn = Lsn{row.column_uint64(10)};
  job.newest_lsn = Lsn{row.column_uint64(11)};
  job.created_us = static_cast<int64_t>(row.column_uint64(12));
  return job;
}

bool brings_name(const Job& job) { return job.meta_version != 0 || job.kind == JobKind::kDelete; }

}  // namespace

void JobTable::load(uint64_t count) {
  rows_.clear();
  order_.clear();
  waiting_.clear();
  all_here_ = count <= few_max_ / 2;
  if (!all_here_) return;
  auto rows = db_->statement("SELECT " JOB_COLUMNS " FROM jobs");
  while (true) {
    auto found = rows.step();
    if (!found) return note_(found.error());
    if (!*found) return;
    const Job job = job_of(rows);
    order_[{job.target, job.sequence}] = job.object;
    rows_[{job.target, job.object}] = {.job = job, .stored = true};
  }
}

void JobTable::insert(const Job& job) {
  auto put = db_->statement("INSERT OR REPLACE INTO jobs VALUES(?1,?2,?3,?4,?5,?6,?7,?8,?9,?10,?11,?12,?13)");
  put.bind(number(job.target))
      .bind(number(job.object))
      .bind(job.sequence)
      .bind(static_cast<uint64_t>(job.kind));
  put.bind(number(job.from.epoch)).bind(job.from.counter).bind(number(job.to.epoch)).bind(job.to.counter);
  put.bind(job.meta_version).bind(job.bytes).bind(number(job.oldest_lsn)).bind(number(job.newest_lsn));
  put.bind(static_cast<uint64_t>(job.created_us));
  if (auto done = put.run(); !done) note_(done.error());
}

void JobTable::write() {
  if (waiting_.empty()) return;
  std::ranges::sort(waiting_);
  for (const Key& key : waiting_) {
    auto at = rows_.find(key);
    if (at == rows_.end() || !at->second.waits) continue;  // It came and went.
    Row& row = at->second;
    if (row.job) {
      insert(*row.job);
      row.stored = true;
      row.waits = false;
      if (all_here_) continue;
    } else {
      auto erase = db_->statement("DELETE FROM jobs WHERE target = ?1 AND object = ?2");
      erase.bind(number(key.first)).bind(number(key.second));
      if (auto done = erase.run(); !done) note_(done.error());
    }
    rows_.erase(at);
  }
  waiting_.clear();
  if (!all_here_ || rows_.size() <= few_max_) return;
  all_here_ = false;
  rows_.clear();
  order_.clear();
}

void JobTable::write_back(uint64_t count) {
  write();
  if (!all_here_ && count <= few_max_ / 2) load(count);
}

std::optional<Job> JobTable::find(ServerId target, FileId object) {
  if (auto known = rows_.find({target, object}); known != rows_.end()) return known->second.job;
  if (all_here_) return std::nullopt;
  auto find = db_->statement("SELECT " JOB_COLUMNS " FROM jobs WHERE target = ?1 AND object = ?2");
  find.bind(number(target)).bind(number(object));
  auto found = find.step();
  if (!found) note_(found.error());
  if (!found || !*found) return std::nullopt;
  return job_of(find);
}

std::vector<Job> JobTable::page(ServerId target, uint64_t after, uint32_t limit, bool names) {
  std::vector<Job> page;
  if (all_here_) {
    for (auto at = order_.upper_bound({target, after}); at != order_.end() && at->first.first == target;
         ++at) {
      if (page.size() == limit) break;
      const Job& job = *rows_.at({target, at->second}).job;
      if (!names || brings_name(job)) page.push_back(job);
    }
    return page;
  }
  write();
  auto rows =
      names ? db_->statement("SELECT " JOB_COLUMNS
                             " FROM jobs INDEXED BY jobs_of_names WHERE target = ?1 AND sequence > ?2 AND "
                             "(meta_version != 0 OR kind = 3) ORDER BY sequence LIMIT ?3")
            : db_->statement("SELECT " JOB_COLUMNS
                             " FROM jobs WHERE target = ?1 AND sequence > ?2 ORDER BY sequence LIMIT ?3");
  rows.bind(number(target)).bind(after).bind(uint64_t{limit});
  while (true) {
    auto found = rows.step();
    if (!found) note_(found.error());
    if (!found || !*found) return page;
    page.push_back(job_of(rows));
  }
}

std::vector<Job> JobTable::between(ServerId target, FileId first, FileId last) {
  std::vector<Job> jobs;
  if (all_here_) {
    for (auto at = rows_.upper_bound({target, first}); at != rows_.end() && at->first <= Key{target, last};
         ++at) {
      if (at->second.job) jobs.push_back(*at->second.job);
    }
    return jobs;
  }
  write();
  auto rows = db_->statement("SELECT " JOB_COLUMNS
                             " FROM jobs WHERE target = ?1 AND object > ?2 AND object <= ?3 ORDER BY object");
  rows.bind(number(target)).bind(number(first)).bind(number(last));
  while (true) {
    auto found = rows.step();
    if (!found) note_(found.error());
    if (!found || !*found) return jobs;
    jobs.push_back(job_of(rows));
  }
}

uint64_t JobTable::oldest_meta_version() {
  if (all_here_) {
    uint64_t oldest = 0;
    for (const auto& [key, row] : rows_) {
      if (!row.job || row.job->meta_version == 0) continue;
      if (oldest == 0 || row.job->meta_version < oldest) oldest = row.job->meta_version;
    }
    return oldest;
  }
  write();
  auto find = db_->statement("SELECT min(meta_version) FROM jobs WHERE meta_version > 0");
  auto found = find.step();
  if (!found) note_(found.error());
  return found && *found && !find.column_is_null(0) ? find.column_uint64(0) : 0;
}

JobTable::Row& JobTable::change(const Key& key, bool is_new) {
  auto [at, fresh] = rows_.try_emplace(key);
  Row& row = at->second;
  if (fresh) row.stored = !is_new;
  if (!std::exchange(row.waits, true)) waiting_.push_back(key);
  if (all_here_ && row.job) order_.erase({key.first, row.job->sequence});
  return row;
}

// Of jobs that came and went only their keys are left.
void JobTable::forget_passed() {
  waiting_.clear();
  for (const auto& [key, row] : rows_) {
    if (row.waits) waiting_.push_back(key);
  }
}

void JobTable::put(const Job& job, bool is_new) {
  change({job.target, job.object}, is_new).job = job;
  if (all_here_) order_[{job.target, job.sequence}] = job.object;
  // Rows that are to be erased do not count: to write for their sake would store all others, to be erased
  // next.
  if ((all_here_ ? order_.size() : rows_.size()) > few_max_) write();
  if (waiting_.size() > 4 * few_max_) forget_passed();
}

void JobTable::erase(const Job& job) {
  const Key key{job.target, job.object};
  Row& row = change(key, false);
  row.job.reset();
  if (!row.stored) rows_.erase(key);
}

}  // namespace understudy
