// What the index knows for moves of partitions: files that came with one and are not the pair's yet, and
// files that go as a whole, because they are another pair's now.
//
// What came is marked by its first version's record, and counts apart until the state `arriving`, which names
// the moves that are still on, names its move no more.
#include "common/base/coding.h"
#include "ss/index/index_rows.h"

namespace understudy {

std::vector<uint64_t> IndexDb::arriving_moves() const {
  std::vector<uint64_t> moves;
  for (const auto& [move, files] : arriving_) moves.push_back(move);
  return moves;
}

Status IndexDb::note_arriving(FileId file, uint64_t move) {
  if (!arriving_files_.emplace(file, move).second) return {};
  arriving_[move].partition = partition_of(file);
  return statement("INSERT OR REPLACE INTO arriving VALUES(?1, ?2)").bind(number(file)).bind(move).run();
}

Status IndexDb::end_arriving(BytesView still_arriving) {
  // It says nothing of moves that began later, also when it is appended once more behind their files.
  uint64_t as_of = 0;
  if (!get_fixed(still_arriving, as_of)) return {};
  std::set<uint64_t> still;
  for (uint64_t move = 0; get_fixed(still_arriving, move);) still.insert(move);
  for (auto at = arriving_.begin(); at != arriving_.end();) {
    const auto& [move, files] = *at;
    if (move > as_of || still.contains(move)) {
      ++at;
      continue;
    }
    totals_.files += files.files;
    totals_.bytes += files.bytes;
    digests_[files.partition] += files.digest;
    std::erase_if(arriving_files_, [move](const auto& one) { return one.second == move; });
    RETURN_IF_ERROR(statement("DELETE FROM arriving WHERE move = ?1").bind(move).run());
    at = arriving_.erase(at);
  }
  return {};
}

Status IndexDb::forget_arriving(FileId file) {
  if (arriving_files_.erase(file) == 0) return {};
  return statement("DELETE FROM arriving WHERE file_id = ?1").bind(number(file)).run();
}

Status IndexDb::restore_arriving() {
  arriving_files_.clear();
  arriving_.clear();
  std::vector<std::pair<FileId, uint64_t>> all;
  {
    auto find = statement("SELECT file_id, move FROM arriving");
    while (true) {
      ASSIGN_OR_RETURN(bool found, find.step());
      if (!found) break;
      all.emplace_back(FileId{find.column_uint64(0)}, find.column_uint64(1));
    }
  }
  for (const auto& [file, move] : all) {
    arriving_files_[file] = move;
    arriving_[move].partition = partition_of(file);
    ASSIGN_OR_RETURN(auto object, this->object(file));
    if (object) count(*object, 1);  // Into what counts apart, which nobody has written down.
  }
  return {};
}

Result<std::vector<FileId>> IndexDb::files_of_partition(uint32_t partition, uint64_t move, FileId after,
                                                        size_t count_max) {
  const uint64_t first = uint64_t{partition} << kPartitionShift;
  const uint64_t last = first | kObjectCountMask;
  const bool inside = number(after) >= first && number(after) <= last;
  std::vector<FileId> files;
  if (number(after) == last) return files;
  auto find = statement("SELECT id FROM objects WHERE id >= ?1 AND id <= ?2 AND kind = 1 ORDER BY id");
  find.bind(inside ? number(after) + 1 : first).bind(last);
  while (files.size() < count_max) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) break;
    const FileId file{find.column_uint64(0)};
    if (arriving(file) == move) files.push_back(file);
  }
  return files;
}

// By the log's positions: few have changed since somebody looked last.
Result<std::vector<FileId>> IndexDb::changed_files(uint32_t partition, Lsn from, FileId after,
                                                   size_t count_max) {
  std::set<FileId> changed;
  const uint64_t first = uint64_t{partition} << kPartitionShift;
  auto find = statement(
      "SELECT file_id FROM changes NOT INDEXED WHERE lsn >= ?1 AND file_id >= ?2 AND file_id <= ?3");
  find.bind(number(from)).bind(first).bind(first | kObjectCountMask);
  while (true) {
    ASSIGN_OR_RETURN(bool found, find.step());
    if (!found) break;
    const FileId file{find.column_uint64(0)};
    if (file > after && arriving(file) == 0) changed.insert(file);
  }
  std::vector<FileId> files(changed.begin(), changed.end());
  if (files.size() > count_max) files.resize(count_max);
  return files;
}

Status IndexDb::forget_aside(FileId file, Version version) {
  totals_.divergent -= std::min<uint64_t>(totals_.divergent, 1);
  if (purged_aside_ && purged_aside_->by_file.contains(file)) purged_aside_->changed.insert(file);
  return statement("DELETE FROM aside WHERE file_id = ?1 AND epoch = ?2 AND counter = ?3")
      .bind(number(file))
      .bind(number(version.epoch))
      .bind(version.counter)
      .run();
}

}  // namespace understudy
