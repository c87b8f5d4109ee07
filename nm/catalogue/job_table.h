// The catalogue's jobs. Most live for moments: what is queued and done between two commits never gets into
// SQLite.
//
// As long as there are few, all of them are in memory, and SQLite is only written. Of many (a half is away),
// only those stand here that changed since the last write().
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "common/sqlite/sqlite_db.h"
#include "nm/catalogue/types.h"

namespace understudy {

class JobTable {
 public:
  // What an SQL error is told to.
  using Note = std::function<void(const Error&)>;
  static constexpr size_t kFewMax = 8000;
  // few_max: how many are few.
  JobTable(SqliteDb* db, Note note, size_t few_max = kFewMax)
      : db_(db), note_(std::move(note)), few_max_(few_max) {}

  // Memory again as SQLite has it, where there are `count` jobs.
  void load(uint64_t count);
  // Everything is in SQLite's transaction.
  void write();
  // The same; count: of all jobs.
  void write_back(uint64_t count);

  std::optional<Job> find(ServerId target, FileId object);
  // In order of queueing, behind `after`. names: only those that bring a name or a removal.
  std::vector<Job> page(ServerId target, uint64_t after, uint32_t limit, bool names);
  // Of objects behind `first` up to `last`, in their order.
  std::vector<Job> between(ServerId target, FileId first, FileId last);
  // The smallest one that some server lacks; none: 0.
  uint64_t oldest_meta_version();
  // is_new: there is none of that target and object.
  void put(const Job& job, bool is_new);
  void erase(const Job& job);

 private:
  using Key = std::pair<ServerId, FileId>;
  struct Row {
    std::optional<Job> job;  // Nothing: it is to be erased.
    bool stored = false;     // SQLite may have one.
    bool waits = false;      // To be written.
  };
  Row& change(const Key& key, bool is_new);
  void forget_passed();
  void insert(const Job& job);

  SqliteDb* db_;
  Note note_;
  size_t few_max_;
  bool all_here_ = false;
  std::map<Key, Row> rows_;
  std::map<std::pair<ServerId, uint64_t>, FileId> order_;  // By sequence; only with all_here_.
  std::vector<Key> waiting_;
};

}  // namespace understudy
