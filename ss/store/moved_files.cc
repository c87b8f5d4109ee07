#include "ss/store/moved_files.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <utility>

#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/env/aside.h"
#include "common/env/env_util.h"

namespace understudy {
namespace {

// Which switch of each partition was followed: pairs of partition and version.
constexpr std::string_view kLetGo = "let_go";
constexpr size_t kFilesInTurn = 64;
// On the way together, so that one sync of a slow disk takes many. They go through the index in one turn.
constexpr size_t kVersionsAtOnce = 512;
constexpr size_t kVersionsInTrim = 256;

std::map<uint32_t, uint64_t> read_followed(BytesView bytes) {
  std::map<uint32_t, uint64_t> followed;
  uint32_t partition = 0;
  for (uint64_t version = 0; get_fixed(bytes, partition) && get_fixed(bytes, version);)
    followed[partition] = version;
  return followed;
}

Bytes write_followed(const std::map<uint32_t, uint64_t>& followed) {
  Bytes bytes;
  for (const auto& [partition, version] : followed) {
    put_fixed(bytes, partition);
    put_fixed(bytes, version);
  }
  return bytes;
}

}  // namespace

Task<Status> MovedFiles::follow(wire::PartitionOrders orders) {
  co_await turn_.acquire(1);
  SemaphoreTurn turn(&turn_);
  CO_RETURN_IF_ERROR(co_await let_go(orders));
  CO_RETURN_IF_ERROR(co_await end_arrivals(std::move(orders)));
  core_.damage_at_start().moves_in_doubt = core_.damage_at_start().asks_about_moves = false;
  co_return Status{};
}

bool MovedFiles::is_over(uint64_t move) const {
  return move != 0 && move <= followed_index_ && !going_on_.contains(move);
}

Task<Result<wire::ApplyReply>> MovedFiles::arrive(uint64_t move, Task<Result<wire::ApplyReply>> applying) {
  if (is_over(move)) co_return fail(Code::kConflict, "that move of a partition is over");
  under_way_.insert(move);
  struct Ended {
    MovedFiles* files;
    uint64_t move;
    ~Ended() {
      files->under_way_.erase(files->under_way_.find(move));
      files->arrived_.notify_all();
    }
  } ended{this, move};
  co_return co_await applying;
}

Task<Status> MovedFiles::end_arrivals(wire::PartitionOrders orders) {
  if (orders.index() < followed_index_) co_return fail(Code::kUnavailable, "newer orders have come since");
  followed_index_ = orders.index();
  going_on_ = {orders.arriving().begin(), orders.arriving().end()};
  while (std::ranges::any_of(under_way_, [this](uint64_t move) { return is_over(move); })) {
    auto arrived = arrived_.wait();
    co_await arrived;
  }
  // Also those of which the index knows nothing yet: their first files may get into the log before this does.
  Bytes still;
  put_fixed(still, followed_index_);
  for (uint64_t move : going_on_) put_fixed(still, move);
  bool changed = false;
  for (uint64_t move : core_.index().arriving_moves()) {
    if (!is_over(move)) continue;
    changed = true;
    if (std::ranges::find(orders.arrived(), move) != orders.arrived().end()) continue;
    log_info("what came with move " + std::to_string(move) + " of a partition goes: it was given up");
    auto dropping = drop_files({core_.index().arriving_partition(move)}, move);
    CO_RETURN_IF_ERROR(co_await dropping);
  }
  if (!changed) co_return Status{};
  co_return co_await core_.set_state(std::string(IndexDb::kArriving), still);
}

Task<Status> MovedFiles::let_go(wire::PartitionOrders orders) {
  CO_ASSIGN_OR_RETURN(const Bytes known, core_.index().state(kLetGo));
  auto followed = read_followed(known);
  std::vector<uint32_t> due;
  for (const auto& left : orders.left()) {
    if (left.let_go() <= followed[left.partition()]) continue;
    due.push_back(left.partition());
    followed[left.partition()] = left.let_go();
  }
  if (due.empty()) co_return Status{};
  // What the other half sent before the switch may be on its way to the disk, and not in the index yet.
  auto durable = core_.log().flush();
  CO_RETURN_IF_ERROR(co_await durable);
  CO_RETURN_IF_ERROR(co_await drop_files(std::move(due), 0));
  co_return co_await core_.set_state(std::string(kLetGo), write_followed(followed));
}

Task<Status> MovedFiles::drop_copies(uint64_t move, std::vector<FileId> files) {
  Dropping under_way;
  for (FileId file : files) {
    if (core_.index().arriving(file) == move) CO_RETURN_IF_ERROR(co_await drop_file(file, &under_way));
  }
  co_return co_await all_of(std::move(under_way.records));
}

Status MovedFiles::check_no_old_copy(FileId file) {
  if (core_.index().arriving(file) != 0) return {};
  ASSIGN_OR_RETURN(auto object, core_.index().object(file));
  if (!object || !object->head) return {};
  return fail(Code::kUnavailable, name_of(file) + ": an old copy is here, and is yet to go");
}

// A log that has lost records may have lost that a move has arrived, or that a partition was let go of before
// it came back.
Task<Result<std::set<FileId>>> MovedFiles::own_after_all(std::vector<FileId> files) {
  auto& damage = core_.damage_at_start();
  if (files.empty() || !(damage.past_lost || damage.moves_in_doubt)) co_return std::set<FileId>();
  damage.asks_about_moves = true;
  if (!core_.partner()) co_return fail(Code::kUnavailable, "no name node is in reach");
  co_return co_await core_.partner()->own(std::move(files));
}

// All files of these partitions that came with that move; 0: that were the pair's.
Task<Status> MovedFiles::drop_files(std::vector<uint32_t> partitions, uint64_t arriving) {
  Dropping under_way;
  for (FileId after = kNoFile; !partitions.empty();) {
    CO_ASSIGN_OR_RETURN(auto files,
                        core_.index().files_of_partition(partitions.back(), arriving, after, kFilesInTurn));
    CO_ASSIGN_OR_RETURN(const auto staying, co_await own_after_all(files));
    for (FileId file : files) {
      after = file;
      if (!staying.contains(file)) CO_RETURN_IF_ERROR(co_await drop_file(file, &under_way));
    }
    if (!files.empty()) core_.files_left();
    if (files.size() < kFilesInTurn) {
      partitions.pop_back();
      after = kNoFile;
    }
    if (under_way.versions >= kVersionsAtOnce)
      CO_RETURN_IF_ERROR(co_await all_of(std::exchange(under_way, {}).records));
    auto turn = yield_now(env_);
    co_await turn;
  }
  co_return co_await all_of(std::move(under_way.records));
}

// Its oldest versions first: until the last record it is still found. Chunks that no version names go by
// themselves.
Task<Status> MovedFiles::drop_file(FileId file, Dropping* under_way) {
  while (true) {
    // A batch from before the move may come late.
    while ((core_.is_open(file) || core_.is_trimming(file)) && !core_.failure()) {
      auto fed = core_.index_fed();
      co_await fed;
    }
    CO_ASSIGN_OR_RETURN(const auto object, core_.index().object(file));
    if (!object) co_return Status{};
    CO_RETURN_IF_ERROR(core_.writable());
    CO_ASSIGN_OR_RETURN(const auto versions, core_.index().oldest_of(file, kVersionsInTrim + 1));
    wire::TrimRecord record;
    record.set_file_id(number(file));
    for (const auto& version : versions | std::views::take(kVersionsInTrim)) {
      auto* gone = record.add_versions();
      *gone->mutable_version() = to_wire(version.version);
      gone->set_lsn(number(version.lsn));
      gone->set_gone(true);
    }
    if (versions.size() <= kVersionsInTrim) {
      auto* name = record.add_names();
      name->set_object_id(number(file));
      name->set_lsn(number(object->name_lsn));
      under_way->records.push_back(core_.append_trim(std::move(record)));
      under_way->versions += std::max<size_t>(versions.size(), 1);
      co_return Status{};
    }
    // Records that become durable together go through the index in one turn.
    auto trimmed = core_.append_trim(std::move(record));
    CO_RETURN_IF_ERROR(co_await trimmed);
  }
}

}  // namespace understudy
