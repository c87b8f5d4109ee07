// Commands by which all that one pair has of a partition goes to another:
// docs/decisions/0024-moving-partitions.md.
#include <fmt/format.h>

#include <algorithm>

#include "common/wire/moves.pb.h"
#include "nm/catalogue/change.h"
#include "nm/catalogue/given_up.h"
#include "nm/core/balance.h"

namespace understudy {
namespace {

// Nothing that counts is on one half alone, or on a disk that nobody can ask. Where a pair retires, a disk
// that was given up has nothing to say any more.
Status check_halves(const Catalogue& catalogue, const Pair& pair, bool without_given_up) {
  if (pair.acting == kNoServer) return fail(Code::kUnavailable, pair.name + " has no acting primary");
  for (ServerId half : {pair.home, pair.backup}) {
    const Server* server = catalogue.server(half);
    if (server == nullptr || (without_given_up && pair.retiring && is_given_up(*server))) continue;
    if (server->in_sync && !server->failed && !server->may_have_unannounced) continue;
    return fail(Code::kUnavailable, server->name + (server->failed ? " is away" : " is not in sync"));
  }
  return {};
}

}  // namespace

const PartitionMove* Catalogue::partition_move(uint64_t id) const {
  auto found = store_->moves().find(id);
  return found == store_->moves().end() ? nullptr : &found->second;
}

bool Catalogue::is_moving(PairId pair, uint32_t partition) const {
  return std::ranges::any_of(store_->moves(), [&](const auto& one) {
    const PartitionMove& move = one.second;
    return move.is_begun() && move.partition == partition && (move.from == pair || move.to == pair);
  });
}

bool Catalogue::is_elsewhere(FileId file, PairId pair) {
  auto node = store_->node(file);
  if (!node) node = store_->deleted_node(file);
  check_store();
  return node && node->kind == NodeKind::kFile && node->pair != pair;
}

// ---- New files --------------------------------------------------------------------------

// The next file's id is of a partition that its pair has something of, so that it can be there; and of one
// that stays there, if that is where somebody wants it.
void Catalogue::pass_over_ids(PairId pair, bool wanted_there) {
  constexpr uint32_t kLookedAtMax = 16 * kPartitions;
  if (places().empty() && !wanted_there) return;
  // A pair that was being emptied may have none of those left.
  bool staying = false;
  for (uint32_t partition = kPartitions - 1; wanted_there && stays_in_place(partition); --partition)
    staying = staying || places().holds(pair, partition);
  auto fits = [&](uint32_t partition) {
    return (!staying || stays_in_place(partition)) && places().holds(pair, partition);
  };
  uint64_t& next = store_->cluster.next_object;
  for (uint32_t i = 0; i < kLookedAtMax && !fits(partition_of(make_file_id(next))); ++i) ++next;
}

// A pair that has no partition any more gets no files: they are where its own went.
PairId Catalogue::place_for(PairId pair, FileId file) const {
  const uint32_t partition = partition_of(file);
  return places().holds(pair, partition) ? pair : places().at(pair, partition);
}

// Whoever a file is being copied to hears of its names too.
bool Catalogue::keeps_name(const Server& server, const Node& file) const {
  if (server.pair == file.pair) return true;
  return std::ranges::any_of(store_->moves(), [&](const auto& one) {
    const PartitionMove& move = one.second;
    return move.state == MoveState::kCopying && move.to == server.pair && move.from == file.pair &&
           move.partition == partition_of(file.id);
  });
}

// ---- Commands ---------------------------------------------------------------------------

void Catalogue::plan_moves(const wire::PlanMoves& command, Change& change) {
  for (const auto& wanted : command.moves()) {
    for (const std::string* name : {&wanted.from(), &wanted.to()}) {
      if (pair(*name) == nullptr)
        return change.refuse(Code::kNotFound, printable(*name) + ": no such pair; STATUS names them");
    }
    if (wanted.partition() >= kPartitions) {
      return change.refuse(Code::kInvalid, fmt::format("{}: partitions are numbered from 0 to {}",
                                                       wanted.partition(), kPartitions - 1));
    }
  }
  if (command.has_paused()) store_->cluster.moves_paused = command.paused();
  if (command.anew()) {
    std::vector<uint64_t> waiting;
    for (const auto& [id, move] : store_->moves()) {
      if (!move.is_begun()) waiting.push_back(id);
    }
    for (uint64_t id : waiting) store_->erase_move(id);
  }
  uint64_t count = 0;
  for (const auto& wanted : command.moves()) {
    const PairId from = pair(wanted.from())->id, to = pair(wanted.to())->id;
    const bool known = std::ranges::any_of(store_->moves(), [&](const auto& one) {
      const PartitionMove& move = one.second;
      return move.partition == wanted.partition() && move.from == from &&
             (move.state == MoveState::kWaiting || move.state == MoveState::kCopying);
    });
    if (known || from == to || !places().holds(from, wanted.partition())) continue;
    store_->put_move(
        {.id = store_->cluster.next_member++, .partition = wanted.partition(), .from = from, .to = to});
    ++count;
  }
  change.outcome.set_count(count);
}

void Catalogue::move_step(const wire::MoveStep& command, Change& change) {
  const PartitionMove* found = partition_move(command.move());
  if (found == nullptr) return change.refuse(Code::kNotFound, "no such move of a partition any more");
  PartitionMove move = *found;
  change.without_given_up = command.without_given_up();
  change.outcome.set_count(move.files);
  switch (command.step()) {
    case wire::MoveStep::BEGIN: return begin_move(move, change);
    case wire::MoveStep::SWITCH: return switch_move(move, command, change);
    case wire::MoveStep::LET_GO: {
      if (move.state != MoveState::kSwitched)
        return change.refuse(Code::kConflict, "the partition has not just been switched");
      if (auto whole = check_whole(store_->pairs[move.to]); !whole) return change.refuse(whole.error());
      PartitionPlace place = places().place(move.from, move.partition);
      place.let_go = place.left;
      store_->put_place(place);
      move.state = MoveState::kLettingGo;
      return store_->put_move(move);
    }
    case wire::MoveStep::END:
      if (move.state != MoveState::kLettingGo && move.state != MoveState::kCancelled) {
        return change.refuse(Code::kConflict, "the move of the partition is not at its end");
      }
      return store_->erase_move(move.id);
    case wire::MoveStep::CANCEL:
      if (move.state == MoveState::kWaiting) return store_->erase_move(move.id);
      if (move.state != MoveState::kCopying)
        return change.refuse(Code::kConflict, "the partition has been switched already");
      move.state = MoveState::kCancelled;
      return store_->put_move(move);
    default: return change.refuse(Code::kInvalid, "no such step of a move");
  }
}

Status Catalogue::check_whole(const Pair& pair) const { return check_halves(*this, pair, false); }

void Catalogue::begin_move(PartitionMove move, Change& change) {
  if (move.state != MoveState::kWaiting) return change.refuse(Code::kConflict, "the move has begun already");
  const Pair& from = store_->pairs[move.from];
  const Pair& to = store_->pairs[move.to];
  if (!places().holds(move.from, move.partition)) {
    return change.refuse(Code::kNotFound, from.name + " has nothing of the partition any more");
  }
  for (const Pair* pair : {&from, &to}) {
    // What arrives, leaves or is dropped at the same place at the same time could not be told apart.
    if (is_moving(pair->id, move.partition)) {
      return change.refuse(Code::kConflict,
                           "another move of the same partition has to do with " + pair->name);
    }
    if (auto whole = check_halves(*this, *pair, change.without_given_up); !whole)
      return change.refuse(whole.error());
  }
  if (from.backup != kNoServer && from.home != kNoServer &&
      (to.backup == kNoServer || to.home == kNoServer)) {
    return change.refuse(Code::kUnavailable, to.name + " has one server only");
  }
  const auto sizes = store_->sizes_of_partition(move.partition);
  if (auto size = sizes.find(move.from); size != sizes.end()) {
    move.files = size->second.files;
    move.bytes = size->second.bytes;
  }
  move.state = MoveState::kCopying;
  move.begun = change.index;
  store_->put_move(move);
  change.outcome.set_count(move.files);
}

void Catalogue::switch_move(PartitionMove move, const wire::MoveStep& command, Change& change) {
  if (move.state != MoveState::kCopying)
    return change.refuse(Code::kConflict, "the partition is not being copied");
  Pair& from = store_->pairs[move.from];
  Pair& to = store_->pairs[move.to];
  if (number(from.epoch) != command.from_epoch() || number(to.epoch) != command.to_epoch()) {
    return change.refuse(Code::kConflict, "another epoch has begun since");
  }
  // The next versions of its files would have smaller numbers than the last ones.
  if (to.epoch <= from.epoch)
    return change.refuse(Code::kConflict, to.name + " is yet to begin an epoch behind that of " + from.name);
  // Whoever registers anew goes on with what it held up, or may have a disk without what was copied.
  if (move.registered > command.held_index())
    return change.refuse(Code::kConflict, "a server of one of the pairs has registered anew");
  for (const Pair* pair : {&from, &to}) {
    if (auto whole = check_halves(*this, *pair, change.without_given_up); !whole)
      return change.refuse(whole.error());
  }
  for (const Job& job : store_->jobs_of_partition(from.acting, move.partition)) {
    if (job.to)
      return change.refuse(Code::kUnavailable,
                           "the acting primary of " + from.name + " is yet to get a version or a deletion");
  }
  drop_jobs_of_partition(from, move.partition);
  for (const PartitionPlace& place : places().after_move(move.partition, move.from, move.to, change.index))
    store_->put_place(place);
  store_->cluster.map_version = change.index;
  from.files -= std::min(from.files, move.files);
  from.bytes -= std::min(from.bytes, move.bytes);
  to.files += move.files;
  to.bytes += move.bytes;
  std::vector<std::pair<FileId, LostVersion>> lost;
  for (const auto& [file, version] : store_->lost) {
    if (version.pair == from.id && partition_of(file) == move.partition) lost.emplace_back(file, version);
  }
  for (auto& [file, version] : lost) {
    version.pair = to.id;
    store_->put_lost(file, version);
  }
  move.state = MoveState::kSwitched;
  move.switched = change.index;
  store_->put_move(move);
  change.outcome.set_count(move.files);
}

// Both halves of the target have all that these were to bring. Names of folders and links go on to everybody.
void Catalogue::drop_jobs_of_partition(const Pair& pair, uint32_t partition) {
  constexpr Version kAll{Epoch{UINT64_MAX}, UINT64_MAX};
  for (ServerId half : {pair.home, pair.backup}) {
    if (half == kNoServer) continue;
    for (const Job& job : store_->jobs_of_partition(half, partition)) {
      auto node = job.to ? std::nullopt : store_->node(job.object);
      if (!job.to && (!node || node->kind != NodeKind::kFile)) continue;
      end_hints(job.target, job.object, kAll);
      store_->erase_job(job);
    }
  }
}

void Catalogue::note_registration(PairId pair, const Change& change) {
  std::vector<PartitionMove> held;
  for (const auto& [id, move] : store_->moves()) {
    if (move.state == MoveState::kCopying && (move.from == pair || move.to == pair)) held.push_back(move);
  }
  for (PartitionMove& move : held) {
    move.registered = change.index;
    store_->put_move(move);
  }
}

}  // namespace understudy
