// An older copy of the name node's folder harms nobody: who serves from one finds out before anybody is
// answered about names, and takes over from the storage servers what the copy lacks.
//
// Every storage server that lives is told every second how far the log is. So any of them that comes with
// nothing newer vouches for the folder; one that comes later and knows more has the name node begin again,
// with what it knows.
//
// A server that went back to a snapshot together with the name node vouches in vain. So if all that come were
// started anew, and one stays away, the log leaps ahead (nm/core/log_leap.h): what happens from now on then
// counts for more than what only that one knows.
#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/wait_until.h"
#include "common/wire/call.h"
#include "common/wire/convert.h"
#include "common/wire/understudy.pb.h"
#include "nm/access/authority.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/log_leap.h"
#include "nm/failover/failover_driver.h"
#include "nm/failover/registration.h"
#include "nm/name_node_session.h"
#include "nm/raft/raft_node.h"
#include "nm/rebuild/backup.h"
#include "nm/rebuild/rebuild.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr Duration kVouchedWithin = std::chrono::seconds(2);
constexpr Duration kMarkCallTimeout = std::chrono::seconds(2);
constexpr Duration kRestWithin = std::chrono::seconds(1);
constexpr uint64_t kLeapNeedsBytes = 32 << 20;

}  // namespace

Task<Status> NameNode::take_over_names(const ClusterAuthority* authority) {
  if (catalogue_->has_servers()) {
    // What this finds is news for --notify.
    last_event_ = std::min(last_event_.value_or(UINT64_MAX), catalogue_->last_event());
    CO_RETURN_IF_ERROR(co_await close_log());
    RebuildOptions wanted{.folder = options_.folder,
                          .listen = options_.listen,
                          .id = me_.id,
                          .servers = {},
                          .without = {},
                          .authority = authority};
    if (copy_noticed_) wanted.servers.push_back(noticed_by_);
    wanted.onto = true;
    CO_RETURN_IF_ERROR(co_await list_servers(std::move(wanted)));
    CO_RETURN_IF_ERROR(co_await open_log());
    vouched_for_ = true;
    doubt_ = Doubt::kOver;
  } else {
    CO_RETURN_IF_ERROR(catalogue_->set_copy(false, false));
  }
  copy_noticed_ = false;
  co_return Status{};
}

Error NameNode::noticed_copy(std::string by) {
  if (has_others()) {
    const char* why = catalogue_->was_not_listed(by)
                          ? " was away when the name nodes took their names from the storage servers, and "
                            "only one that is alone can ask it for its own"
                          : " knows of names that none of the name nodes has: their folders are older copies";
    older_group_ =
        Error{Code::kUnavailable,
              by + why + "; start one with --alone, and let the others join it anew (docs/name-nodes.md)"};
    if (links_.turn_away(by, env_.clock.now())) tasks_.spawn(tell_turned_away(by, older_group_->message));
    return *older_group_;
  }
  if (!std::exchange(copy_noticed_, true)) {
    noticed_by_ = by;
    log_warning(by +
                " knows of names that are not here: this folder is an older copy, or did not have all from "
                "that server yet; "
                "taking over what it lacks");
  }
  ended_.try_set({});
  return {Code::kUnavailable,
          "the name node's folder is an older copy, and gets from the storage servers what it lacks"};
}

Task<void> NameNode::tell_turned_away(std::string server, std::string why) {
  log_warning(why);
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("set-back");
  event->set_server(std::move(server));
  event->set_text(std::move(why));
  (void)co_await propose(std::move(command));
}

bool NameNode::vouched_for() const { return vouched_for_ || !catalogue_->has_servers(); }

Task<Status> NameNode::wait_for_voucher() {
  const Instant end = env_.clock.now() + kVouchedWithin;
  while (!vouched_for()) {
    if (older_group_) co_return std::unexpected(*older_group_);
    if (env_.clock.now() >= end) {
      co_return fail(
          Code::kUnavailable,
          "no storage server has come since the name node was started, and only they can tell whether its "
          "folder is the newest copy; start one");
    }
    auto heard = vouched_.wait();
    co_await heard;
  }
  co_return Status{};
}

// Before a storage server is registered: whether it remembers what is not here.
// `peer` has the task that this is a part of, and outlives it; holding it here would keep it alive for ever.
Task<Status> NameNode::check_newest(std::string server, Peer* peer, wire::RegisterRequest request) {
  if (!catalogue_->has_servers()) doubt_ = Doubt::kOver;
  if (request.cluster_id().empty()) came_.insert(server);
  if (request.cluster_id() != catalogue_->cluster_id()) co_return Status{};  // New, or refused.
  auto kept =
      co_await call<wire::KeepMarkReply>(peer, wire::KEEP_MARK, wire::KeepMarkRequest(), kMarkCallTimeout);
  // One whose program is older remembers nothing.
  if (!kept && kept.error().code != Code::kInvalid) {
    co_return fail(
        Code::kUnavailable,
        printable(server) + " did not say what it remembers of the name node: " + kept.error().message);
  }
  if (!catalogue_->is_behind(request, kept ? kept->mark() : wire::LogMark(), !has_others()))
    co_return co_await wait_for_the_rest(server, request.incarnation());
  // That server has vouched for this log already. What only this folder remembers happened elsewhere, and a
  // merge would make its deletions and overwrites count here.
  if (registration_->knows_other_start(request)) {
    const std::string why =
        printable(server) + " at " + peer->address() +
        " has a data folder that was used with another copy of this name node, as in a test of "
        "a restore; keep it away, or restart the name node if it is the real one";
    co_await tell_turned_away(server, why);
    co_return fail(Code::kConflict, why);
  }
  co_return std::unexpected(noticed_copy(server));
}

// UNAVAILABLE: the log leaps first.
Task<Status> NameNode::wait_for_the_rest(std::string server, Incarnation incarnation) {
  const Server* known = catalogue_->server(server);
  const bool ran_on = known != nullptr && known->incarnation == incarnation;
  came_.insert(server);
  const bool all_came = std::ranges::all_of(catalogue_->servers(), [this](const auto& one) {
    return one.second.replaced || came_.contains(one.second.name);
  });
  if (doubt_ == Doubt::kOpen && (ran_on || all_came || !may_leap())) {
    doubt_ = Doubt::kOver;
    vouched_.notify_all();
  }
  // Nobody is to be taken for failed because of this.
  const Duration timeout = options_.monitor.failure_timeout;
  Instant end = env_.clock.now() + std::min(kRestWithin, timeout / 3);
  if (failover_->monitor().state(server) != MemberState::kFailed)
    end = std::min(end, failover_->began() + timeout / 6 * 5);
  while (doubt_ == Doubt::kOpen && env_.clock.now() < end) co_await wait_until(env_, {&vouched_}, end);
  if (doubt_ == Doubt::kOver) co_return Status{};
  doubt_ = Doubt::kLeapWanted;
  ended_.try_set({});
  co_return fail(Code::kUnavailable, me_.name() + " is starting");
}

// Several name nodes tell each other of older copies. On a full disk a new log might not fit.
bool NameNode::may_leap() const {
  const auto space = env_.disk.space(options_.folder);
  return !has_others() && !reserve_.drawn() && space && space->free_bytes >= kLeapNeedsBytes;
}

// Between the log's end and the catalogue's.
Status NameNode::leap() {
  if (doubt_ != Doubt::kLeapWanted) return {};
  doubt_ = Doubt::kOver;
  const uint64_t index =
      first_index_after(catalogue_->applied_index(), env_.clock.wall().time_since_epoch().count());
  if (copy_noticed_ || !may_leap()) return {};  // A merge leaps by itself.
  log_info(fmt::format("a storage server is away that may know of more, so the log goes on behind index {}",
                       index));
  const Status leapt = catalogue_->leap_to(index);
  return leapt || leapt.error().code == Code::kNoSpace ? Status() : leapt;
}

Task<Result<wire::BackupReply>> NameNode::backup(wire::BackupRequest request, std::string user) {
  co_await backing_up_.acquire(1);
  SemaphoreTurn turn(&backing_up_);
  const RequestId id = from_wire(request.request());
  if (id && last_backup_.first == id) co_return last_backup_.second;
  // Those of one that was cancelled go on, under the same names.
  while (at_backup_.use_count() > 1) co_await sleep_for(env_, std::chrono::milliseconds(20));
  CO_ASSIGN_OR_RETURN(
      const Backup made,
      co_await write_backup(env_, catalogue_.get(),
                            {me_.name(), options_.folder, request.folder(), id, options_.private_folders,
                             options_.behind_links, authority_ ? authority_->pem() : "", at_backup_}));
  wire::Command command;
  command.mutable_add_events();
  auto* event = command.add_events();
  event->set_kind("backup");
  event->set_text("a copy of this name node's folder was made by " + user + ": " + printable(made.folder));
  if (auto told = co_await propose(std::move(command)); !told)
    log_warning("an event is not noted: " + told.error().to_string());
  wire::BackupReply reply;
  reply.set_folder(made.folder);
  reply.set_bytes(made.bytes);
  reply.set_index(made.index);
  last_backup_ = {id, reply};
  co_return reply;
}

}  // namespace understudy
