// Opening, applying and committing; write_ahead.cc makes it durable. Commands: the other files of this folder, as catalogue.h lists them.
#include "nm/catalogue/catalogue.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "common/base/log.h"
#include "common/env/space_reserve.h"
#include "common/env/env_util.h"
#include "nm/catalogue/change.h"
#include "nm/catalogue/old_events.h"
#include "nm/core/command_level.h"

namespace understudy {
namespace {

using std::chrono::milliseconds;

constexpr size_t kUncommittedMax = 5000;
constexpr size_t kWriteEvery = 256;  // Commands. The rows of thousands at once would hold everybody up.
constexpr Duration kCommitEvery = milliseconds(200);
// A commit writes a page for each file that was made or changed, up to a thousand or so: while many are, it waits.
constexpr size_t kBusyCommandBytes = 4 << 10;
constexpr Duration kBusyCommitEvery = milliseconds(3000);
constexpr Duration kRetryEvery = milliseconds(1000);
constexpr int64_t kAnswersKeptUs = int64_t{3600} * 1'000'000;
constexpr uint64_t kPruneEvery = 512;
constexpr uint64_t kIdsInRun = 128;  // Part of what a command means: it never changes.

Bytes serialized(const wire::CommandOutcome& outcome) { return outcome.SerializeAsString(); }

Error of_newer_program(uint64_t index) {
  return {Code::kInternal, fmt::format("the command at {} is of a newer program; upgrade this name node", index)};
}

}  // namespace

Result<std::unique_ptr<Catalogue>> Catalogue::open(Env& env, std::string path, Fatal fatal) {
  auto id = fmt::format("{:016x}{:016x}", env.random.next(), env.random.next());
  const auto free_bytes = [&] {
    const auto space = env.disk.space(folder_of(path));
    const DiskReserve* reserve = env.disk.reserve();
    return space ? space->free_bytes + (reserve ? reserve->held_bytes() : 0) : UINT64_MAX;
  };
  ASSIGN_OR_RETURN(auto store, CatalogueStore::open(path, env.disk.sqlite_vfs(), std::move(id), free_bytes));
  store->db().keep_warm(env.disk);
  return std::unique_ptr<Catalogue>(new Catalogue(env, std::move(store), std::move(fatal)));
}

Catalogue::Catalogue(Env& env, std::unique_ptr<CatalogueStore> store, Fatal fatal)
    : env_(env), store_(std::move(store)), fatal_(std::move(fatal)), applied_(env.executor),
      people_changes_(std::max<uint64_t>(1, store_->cluster.applied_index)), last_grant_(store_->cluster.applied_index) {}

Catalogue::~Catalogue() {
  if (commit_timer_) env_.clock.cancel(*commit_timer_);
}

void Catalogue::broken(Error error) {
  if (std::exchange(broken_, true)) return;
  log_error("the catalogue failed: " + error.to_string());
  if (fatal_) fatal_(std::move(error));
}

void Catalogue::check_store() {
  if (store_->error()) broken(*store_->error());
}

// ---- Applying -------------------------------------------------------------------------

Bytes Catalogue::apply(uint64_t index, BytesView command) {
  if (index <= applied_index()) return {};
  auto begun = broken_ ? fail(Code::kInternal, "the catalogue failed") : begin_if_needed();
  if (!begun) {
    broken(begun.error());
    wire::CommandOutcome outcome;
    outcome.set_code(static_cast<uint32_t>(Code::kInternal));
    outcome.set_message("the name node's catalogue failed");
    return serialized(outcome);
  }
  if (uncommitted_.empty()) uncommitted_since_ = env_.clock.now();
  applied_bytes_ += command.size();
  uncommitted_.emplace_back(index, Bytes(command));
  Bytes outcome = apply_to_transaction(index, command);
  if (uncommitted_.size() % kWriteEvery == 0) {
    store_->write_finished();
    check_store();
  }
  // A checkpoint lets commits wait, within limits: then the write-ahead log can start over.
  size_t enough = checkpointing_ ? 4 * kUncommittedMax : kUncommittedMax;
  if (uncommitted_.size() >= enough && !out_of_space_) {
    (void)commit();  // Its failures are kept in broken_ and out_of_space_.
  } else {
    schedule_commit(kCommitEvery);
  }
  applied_.notify_all();
  return outcome;
}

Bytes Catalogue::apply_to_transaction(uint64_t index, BytesView bytes) {
  if (bytes.empty()) {
    store_->cluster.applied_index = index;
    return {};
  }
  wire::Command command;
  if (!command.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    broken({Code::kCorrupt, fmt::format("the command at {} cannot be read", index)});
    return {};
  }
  // It may have fields that are not known here, and change what it does.
  if (command.level() > kCommandLevel) {
    broken(of_newer_program(index));
    return {};
  }
  applied_level_ = std::max(applied_level_, command.level());
  auto& cluster = store_->cluster;
  cluster.applied_index = index;
  cluster.time_us = std::max(cluster.time_us, command.time_us());

  const RequestId request{command.request().client(), command.request().sequence()};
  if (auto first = first_answer(request, command.user())) return serialized(*first);
  Change change{.index = index, .now_us = cluster.time_us, .user = command.user()};
  if (command.clock_us() != 0) change.clock_us = command.clock_us();
  change.outcome.set_raft_index(index);
  dispatch(command, change);
  queue_owed_names();
  change.outcome.set_asker(command.user());
  Bytes outcome = serialized(change.outcome);
  if (!change.refused()) {
    if (request) store_->put_answer(index, request, change.now_us, outcome);
    change.events.insert(change.events.begin(), command.events().begin(), command.events().end());
    for (wire::Event& event : change.events) {
      event.set_id(cluster.next_event++);
      if (event.time_us() == 0) event.set_time_us(change.now_us);
      store_->put_event(event.id(), event.SerializeAsString());
    }
  }
  if (index % kPruneEvery == 0) {
    store_->prune_answers(change.now_us - kAnswersKeptUs, 4 * kPruneEvery);
    drop_old_events(store_.get(), change.now_us);
  }
  check_store();
  return outcome;
}

uint64_t Catalogue::lost_files(PairId pair) const {
  return static_cast<uint64_t>(std::ranges::count_if(lost(), [&](const auto& one) { return one.second.pair == pair; }));
}

std::optional<wire::CommandOutcome> Catalogue::first_answer(const RequestId& request, std::string_view asker) {
  auto first = request ? store_->answer(request) : std::nullopt;
  if (!first) return std::nullopt;
  wire::CommandOutcome outcome;
  if (!outcome.ParseFromString(*first)) broken({Code::kCorrupt, "an answer in the catalogue cannot be read"});
  // Answers of an earlier format tell no asker.
  if (!outcome.asker().empty() && outcome.asker() != asker) {
    outcome.Clear();
    outcome.set_code(static_cast<uint32_t>(Code::kDenied));
    outcome.set_message("this request was another user's");
    return outcome;
  }
  outcome.set_repeat(true);
  return outcome;
}

void Catalogue::dispatch(const wire::Command& command, Change& change) {
  using C = wire::Command;
  switch (command.change_case()) {
    case C::kInitCluster: return init_cluster(command.init_cluster(), change);
    case C::kAddUser: return add_user(command.add_user(), change);
    case C::kSetPassword: return set_password(command.set_password(), change);
    case C::kAddKeys: return add_keys(command.add_keys(), change);
    case C::kSetAccess: return set_access(command.set_access(), change);
    case C::kAskAccess: return ask_access(command.ask_access(), change);
    case C::kRemoveUser: return remove_user(command.remove_user(), change);
    case C::kEndSession: return end_session(command.end_session(), change);
    case C::kAnswerAccess: return answer_access(command.answer_access(), change);
    case C::kFollowTree: return follow_tree(command.follow_tree(), change);
    case C::kSetOwner: return set_owner(command.set_owner(), change);
    case C::kSetGroup: return set_group(command.set_group(), change);
    case C::kNoteReads: return note_reads(command.note_reads());
    case C::kCreateFile: return create_file(command.create_file(), change);
    case C::kCreateFileBeside: return create_file(command.create_file_beside(), change);
    case C::kCreateFileInRun:
      change.beside = make_file_id(store_->cluster.next_object / kIdsInRun + 1);
      return create_file(command.create_file_in_run(), change);
    case C::kCreateFolder: return create_folder(command.create_folder(), change);
    case C::kCreateLink: return create_link(command.create_link(), change);
    case C::kMove: return move(command.move(), change);
    case C::kSetAttributes: return set_attributes(command.set_attributes(), change);
    case C::kRemoveIntent: return remove_intent(command.remove_intent(), change);
    case C::kRemoveDone: return remove_done(command.remove_done(), change);
    case C::kRemoveCancel: return remove_cancel(command.remove_cancel(), change);
    case C::kRemoveFolder: return remove_folder(command.remove_folder(), change);
    case C::kRemoveLink: return remove_link(command.remove_link(), change);
    case C::kPurgeNodes: return purge_nodes(command.purge_nodes(), change);
    case C::kRegisterServer: return register_server(command.register_server(), change);
    case C::kMemberFailed: return member_failed(command.member_failed(), change);
    case C::kMemberInSync: return member_in_sync(command.member_in_sync(), change);
    case C::kBeginEpoch: return begin_epoch(command.begin_epoch(), change);
    case C::kAnnounced: return announced(command.announced(), change);
    case C::kJobsDone: return jobs_done(command.jobs_done(), change);
    case C::kAddJobs: return add_jobs(command.add_jobs(), change);
    case C::kReplaceServer: return replace_server(command.replace_server(), change);
    case C::kPreferPrimary: return prefer_primary(command.prefer_primary(), change);
    case C::kUndeleteIntent: return undelete_intent(command.undelete_intent(), change);
    case C::kUndeleteEnd: return undelete_end(command.undelete_end(), change);
    case C::kUndeleteFolder: return undelete_folder(command.undelete_folder(), change);
    case C::kForgetFolders: return forget_folders(command.forget_folders(), change);
    case C::kForgetDeleted: return forget_deleted(command.forget_deleted(), change);
    case C::kSetDurability: return set_durability(command.set_durability(), change);
    case C::kAddHints: return add_hints(command.add_hints(), change);
    case C::kDropHints: return drop_hints(command.drop_hints(), change);
    case C::kAddJoinToken: return add_join_token(command.add_join_token(), change);
    case C::kDropJoinToken: return drop_join_token(command.drop_join_token(), change);
    case C::kSetServerKey: return set_server_key(command.set_server_key(), change);
    case C::kSetAuthority: return set_authority(command.set_authority(), change);
    case C::kPlanMoves: return plan_moves(command.plan_moves(), change);
    case C::kMoveStep: return move_step(command.move_step(), change);
    case C::kSetBalance: return set_balance(command.set_balance());
    case C::kSetRetiring: return set_retiring(command.set_retiring(), change);
    case C::kDropPair: return drop_pair(command.drop_pair(), change);
    case C::kSetPlace: return set_place(command.set_place(), change);
    case C::kAddEvents: return;
    case C::kNoteLease: return note_lease(command.note_lease());
    case C::kNoteStart: return note_start(command.note_start(), change);
    case C::kTogether: return together(command.together(), change);
    default: break;  // Also those whose code is yet to come.
  }
  // Guessing would make this copy differ from the others for good.
  change.refuse(Code::kInternal, "a command that this program does not know");
  broken(of_newer_program(change.index));
}

void Catalogue::together(const wire::Together& command, Change& change) {
  FileId made_last = kNoFile;
  for (const wire::Command& each : command.commands()) {
    Change one{.index = change.index, .now_us = change.now_us, .clock_us = change.clock_us, .user = change.user};
    one.losers = std::move(change.losers);
    if (each.has_create_file_beside()) one.beside = made_last;
    if (each.has_together()) {
      one.refuse(Code::kInvalid, "what stands together stands in no other such command");
    } else {
      dispatch(each, one);
    }
    if (one.outcome.created() && one.outcome.kind() == wire::KIND_FILE) made_last = FileId{one.outcome.object_id()};
    if (!one.refused()) std::ranges::move(one.events, std::back_inserter(change.events));
    *change.outcome.add_each() = std::move(one.outcome);
    change.losers = std::move(one.losers);
  }
}

// ---- Committing -----------------------------------------------------------------------

Status Catalogue::begin_if_needed() {
  if (store_->in_transaction()) return {};
  return store_->begin();
}

void Catalogue::schedule_commit(Duration after) {
  if (commit_timer_ || broken_) return;
  commit_timer_ = env_.clock.schedule(env_.clock.now() + after, [this, before = applied_bytes_] {
    commit_timer_.reset();
    const Instant now = env_.clock.now();
    const bool busy = applied_bytes_ >= before + kBusyCommandBytes && now < uncommitted_since_ + kBusyCommitEvery;
    const bool waits = (busy || commit_pace_.rests(now)) && !out_of_space_ && !short_of_room_;
    if (checkpointing_ || waits) return schedule_commit(kCommitEvery);
    commit_pace_.committed(now);
    (void)commit();  // Its failures are kept in broken_ and out_of_space_.
  });
}

Status Catalogue::commit() {
  if (broken_) return fail(Code::kInternal, "the catalogue failed");
  auto committed = commit_once();
  // Each attempt applies all commands again, so each gets twice as much.
  for (int steps = 1; !committed; steps *= 2) {
    int drawn = 0;
    while (drawn < steps && room().may_draw() && draw_reserve_after(env_.disk, committed)) ++drawn;
    if (drawn == 0) break;
    if (committed = replay_uncommitted(); committed) committed = commit_once();
  }
  if (committed) {
    if (std::exchange(out_of_space_, false)) log_info("the name node's disk has space again");
    return {};
  }
  if (committed.error().code != Code::kNoSpace) {
    broken(committed.error());
    return committed;
  }
  if (!std::exchange(out_of_space_, true)) log_warning("the name node's disk is full: " + committed.error().message);
  auto replayed = replay_uncommitted();
  if (!replayed) {
    broken(replayed.error());
    return replayed;
  }
  schedule_commit(kRetryEvery);
  return committed;
}

Status Catalogue::commit_once() {
  if (!store_->in_transaction()) return {};
  store_->write_back();
  if (store_->error()) return std::unexpected(*store_->error());
  RETURN_IF_ERROR(store_->commit());
  uncommitted_.clear();
  ++commits_;
  committed_.notify_all();
  return {};
}

// The failed commit took the transaction with it; nothing in memory may be ahead of
// the database while the commands are applied again.
Status Catalogue::replay_uncommitted() {
  folders_.clear();
  reach_.clear();
  store_->rollback();
  RETURN_IF_ERROR(store_->reload());
  RETURN_IF_ERROR(store_->begin());
  for (const auto& [index, command] : uncommitted_) apply_to_transaction(index, command);
  if (store_->error()) return std::unexpected(*store_->error());
  return {};
}

Status Catalogue::accepts_changes() const {
  if (!out_of_space_) return {};
  return fail(Code::kNoSpace, "the name node's disk is full; free some space and try again");
}

}  // namespace understudy
