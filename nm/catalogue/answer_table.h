// The answers that requests got, for their repeats. New ones stand in memory until write(). Whoever asks
// counts its requests up, so of most it is known without a look that they are no repeats.
#pragma once

#include <functional>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/sqlite/sqlite_db.h"

namespace understudy {

class AnswerTable {
 public:
  // What an SQL error is told to.
  using Note = std::function<void(const Error&)>;
  AnswerTable(SqliteDb* db, Note note) : db_(db), note_(std::move(note)) {}

  std::optional<Bytes> find(RequestId request);
  void put(uint64_t index, RequestId request, int64_t time_us, BytesView outcome);
  // Of the oldest `limit` those from before that time.
  void prune(int64_t before_us, uint32_t limit);
  // Everything is in SQLite's transaction.
  void write();
  // What stands in memory counts no more.
  void clear();

 private:
  struct Row {
    RequestId request;
    uint64_t index = 0;
    int64_t time_us = 0;
    Bytes outcome;
  };
  std::optional<int64_t> greatest(uint64_t client);

  SqliteDb* db_;
  Note note_;
  std::vector<Row> waiting_;  // All their clients are in greatest_.
  std::unordered_map<uint64_t, std::optional<int64_t>>
      greatest_;  // Of each client that asked lately; never iterated.
};

}  // namespace understudy
