// Names that were made for a content that has not come: who still wants them, and when they go.
#include <algorithm>

#include "common/base/path.h"
#include "common/env/side_by_side.h"
#include "nm/calls/namespace_calls.h"
#include "nm/calls/version_doubts.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"

namespace understudy {
namespace {

constexpr uint32_t kUnbornAtOnce = 64;
constexpr size_t kMadeMax = 20'000;
constexpr auto kForgetPatience = std::chrono::seconds(1);
constexpr int64_t kPendingLifeUs = int64_t{3600} * 1'000'000;
// A client that uploads asks for the file again every 20 s; a storage server keeps an idle upload for so
// long.
constexpr auto kSoughtFor = std::chrono::minutes(10);
constexpr auto kWantedFor = std::chrono::minutes(1);

}  // namespace

void NamespaceCalls::note_made(uint64_t file, std::weak_ptr<Peer> by) {
  const Instant now = env_.clock.now();
  made_.emplace_back(file, Sought{now, std::move(by)});
  // Each keeps the memory of its connection.
  while (made_.size() > kMadeMax || made_.front().second.at + kSoughtFor < now) made_.pop_front();
}

// Whether somebody else than `asker` is still connected, and has asked to write that file within that time.
bool NamespaceCalls::is_wanted(uint64_t file, const std::weak_ptr<Peer>& asker, Duration within) const {
  auto wants = [&](const Sought& sought) {
    auto peer = sought.by.lock();
    return peer && !peer->closed() && peer != asker.lock() && env_.clock.now() - sought.at < within;
  };
  auto sought = sought_.find(file);
  return (sought != sought_.end() && std::ranges::any_of(sought->second, wants)) ||
         std::ranges::any_of(made_,
                             [&](const auto& made) { return made.first == file && wants(made.second); });
}

// Names that never got a version, and that nobody else wants to write, keep no folder from being removed.
Task<void> NamespaceCalls::forget_unborn_in(FileId folder, std::string user, std::weak_ptr<Peer> asker,
                                            Progress progress) {
  while (true) {
    auto names = catalogue_->children(folder, "", kUnbornAtOnce);
    const bool unborn = std::ranges::all_of(names, [&](const Node& node) {
      return node.kind == NodeKind::kFile && node.state == NodeState::kPending &&
             !is_wanted(number(node.id), asker, kWantedFor);
    });
    if (names.empty() || !unborn) co_return;
    std::vector<Result<wire::ChangeReply>> gone(names.size());
    TaskGroup forgetting(env_.executor);
    for (size_t i = 0; i < names.size(); ++i)
      forgetting.spawn(result_into(
          forget_unborn(number(names[i].id), user, env_.clock.now() + kForgetPatience), &gone[i]));
    co_await forgetting.join();
    if (std::ranges::any_of(gone, std::logical_not())) co_return;
    progress.made(env_);
  }
}

Task<Result<wire::ChangeReply>> NamespaceCalls::take_back(FileId file, std::string user,
                                                          std::weak_ptr<Peer> asker) {
  if (const auto node = catalogue_->node(file))
    CO_RETURN_IF_ERROR(catalogue_->check_right(*node, node->name, user, Right::kOwn));
  if (is_wanted(number(file), asker, kWantedFor))
    co_return fail(Code::kConflict, "somebody else is writing it");
  co_return co_await forget_unborn(number(file), user, env_.clock.now() + kForgetPatience);
}

// If it stays, the command that needs the name says so.
Task<void> NamespaceCalls::make_way(std::string path, std::string user) {
  const auto there = catalogue_->find(path);
  if (!there || there->kind != NodeKind::kFile || there->state != NodeState::kPending) co_return;
  // Who was asking an earlier leader is not known.
  if (env_.clock.now() < began_ + kSoughtFor && (number(there->id) & kObjectCountMask) < objects_before_)
    co_return;
  // A writer that is stopped, by ^Z say, may go on for as long as its server keeps the upload.
  if (!is_wanted(number(there->id), {}, kSoughtFor)) (void)co_await take_back(there->id, user, {});
}

Task<void> NamespaceCalls::make_way(wire::CreateFolderRequest creation, std::string user) {
  std::string path = creation.path();
  while (creation.parents()) {
    const auto there = catalogue_->find(path);
    if (there || there.error().code != Code::kNotFolder) break;
    path.resize(path.rfind('/'));
  }
  co_await make_way(std::move(path), std::move(user));
}

Task<void> NamespaceCalls::make_way(wire::MoveRequest move, std::string user) {
  const auto from = catalogue_->find(move.from());
  if (!from || from->state == NodeState::kPending) co_return;  // It may be moved onto itself.
  const auto to = catalogue_->find(move.to(), true);
  const bool into = to && to->kind == NodeKind::kFolder;
  co_await make_way(into ? (move.to() == "/" ? "" : move.to()) + "/" + from->name : move.to(), user);
}

Task<void> NamespaceCalls::expire_names() {
  const Instant now = env_.clock.now();
  if (now < began_ + kSoughtFor) co_return;  // Who was asking before is not known.
  std::erase_if(sought_, [&](const auto& one) { return one.second.front().at + kSoughtFor < now; });
  for (const Node& node : pending_pages_.next(catalogue_, catalogue_->now_us() - kPendingLifeUs)) {
    if (sought_.contains(number(node.id)) || may_have_gone_with_a_disk(*catalogue_, node)) continue;
    (void)co_await forget_unborn(number(node.id), node.owner, env_.clock.now());
  }
}

// A name that never got a version goes, and its id with it: the tombstone makes sure that
// no version comes after all.
Task<Result<wire::ChangeReply>> NamespaceCalls::forget_unborn(uint64_t object_id, std::string user,
                                                              Instant end) {
  auto node = catalogue_->node(FileId{object_id});
  if (!node || node->kind != NodeKind::kFile) co_return fail(Code::kNotFound, "no such file any more");
  if (node->announced) co_return fail(Code::kExists, "the file has a version");
  auto removed = co_await remove_at_primary(object_id, {}, user, end, /*only_unborn=*/true);
  if (!removed) co_return std::unexpected(removed.error());
  wire::Command done;
  done.set_user(user);
  *done.mutable_remove_done()->add_files() = *std::move(removed);
  auto ended = co_await proposer_->propose(std::move(done));
  if (!ended) co_return std::unexpected(ended.error());
  failover_->wake_workers();
  wire::ChangeReply reply;
  reply.set_object_id(object_id);
  reply.set_count(1);
  co_return reply;
}

}  // namespace understudy
