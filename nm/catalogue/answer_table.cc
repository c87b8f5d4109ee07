#include "nm/catalogue/answer_table.h"

#include <algorithm>

namespace understudy {
namespace {

constexpr size_t kClientsMax = 20'000;
constexpr size_t kWaitingMax = 512;

}  // namespace

// SQLite counts them with a sign.
std::optional<int64_t> AnswerTable::greatest(uint64_t client) {
  if (auto known = greatest_.find(client); known != greatest_.end()) return known->second;
  if (greatest_.size() >= kClientsMax) {
    write();
    greatest_.clear();
  }
  auto find = db_->statement("SELECT max(sequence) FROM requests WHERE client = ?1");
  find.bind(client);
  auto found = find.step();
  if (!found) note_(found.error());
  std::optional<int64_t> greatest;
  if (found && *found && !find.column_is_null(0)) greatest = static_cast<int64_t>(find.column_uint64(0));
  return greatest_[client] = greatest;
}

std::optional<Bytes> AnswerTable::find(RequestId request) {
  const auto known = greatest(request.client);
  if (!known || static_cast<int64_t>(request.sequence) > *known) return std::nullopt;
  write();
  auto find = db_->statement("SELECT outcome FROM requests WHERE client = ?1 AND sequence = ?2");
  find.bind(request.client).bind(request.sequence);
  auto found = find.step();
  if (!found) note_(found.error());
  if (!found || !*found) return std::nullopt;
  return Bytes(find.column_bytes(0));
}

void AnswerTable::put(uint64_t index, RequestId request, int64_t time_us, BytesView outcome) {
  const auto known = greatest(request.client);
  greatest_[request.client] = std::max(known, std::optional(static_cast<int64_t>(request.sequence)));
  waiting_.push_back({request, index, time_us, Bytes(outcome)});
  if (waiting_.size() >= kWaitingMax) write();
}

void AnswerTable::write() {
  if (waiting_.empty()) return;
  auto bind = [this](SqliteStatement& put, size_t i) {
    const Row& row = waiting_[i];
    put.bind(row.index)
        .bind(row.request.client)
        .bind(row.request.sequence)
        .bind(static_cast<uint64_t>(row.time_us))
        .bind_blob(row.outcome);
  };
  if (auto done = db_->insert_rows("INSERT OR FAIL INTO requests ROWS", 5, waiting_.size(), bind); !done)
    note_(done.error());
  waiting_.clear();
}

void AnswerTable::prune(int64_t before_us, uint32_t limit) {
  if (!waiting_.empty() && waiting_.front().time_us < before_us) write();
  uint64_t last = 0;
  {
    // Time never goes back from one index to the next, so the old ones stand first.
    auto oldest = db_->statement("SELECT raft_index, time_us FROM requests ORDER BY raft_index LIMIT ?1");
    oldest.bind(uint64_t{limit});
    while (true) {
      auto found = oldest.step();
      if (!found) note_(found.error());
      if (!found || !*found || static_cast<int64_t>(oldest.column_uint64(1)) >= before_us) break;
      last = oldest.column_uint64(0);
    }
  }
  if (last == 0) return;
  auto erase = db_->statement("DELETE FROM requests WHERE raft_index <= ?1");
  erase.bind(last);
  if (auto done = erase.run(); !done) note_(done.error());
}

void AnswerTable::clear() {
  waiting_.clear();
  greatest_.clear();
}

}  // namespace understudy
