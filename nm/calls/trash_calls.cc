#include "nm/calls/trash_calls.h"

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "common/env/wait_until.h"
#include "nm/calls/delete_files.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kTrashLookedAtEvery = 500ms;
constexpr uint32_t kFilesAtOnce = 500;
constexpr uint32_t kFoldersAtOnce = 500;
constexpr uint32_t kEmptiedAtOnce = 64;  // Folders; each takes a call to every pair that has files of it.
// For each part of its time that this takes, so many are left to others, unless somebody waits for the space.
constexpr int kLeftToOthers = 4;
constexpr Duration kHurry = 5s;
constexpr uint64_t kOwedMax = 4 * kFilesAtOnce;
constexpr Duration kInStepWithin = 1s;
constexpr Duration kStuckTriedAgain = 10s;
constexpr Duration kWalkedAgain = 5min;  // A folder may have a million files of a pair that is away.
constexpr Duration kLookForRoom = 100ms;
constexpr Duration kRoomAwaited = 1s;  // A checkpoint may make some.

}  // namespace

Task<void> TrashCalls::run() {
  uint64_t left = 0;  // Names that are to go.
  uint64_t owed = 0;  // Of those, how many go without a pause.
  while (true) {
    const Instant began = env_.clock.now();
    const bool more = co_await empty_some();
    const Instant now = env_.clock.now();
    // More has come before the last was gone: at the usual pace the disk would fill.
    const TreeSize going = more ? catalogue_->going_size("") : TreeSize{};
    const uint64_t before = std::exchange(left, going.files + going.folders);
    owed = left > before ? owed + std::min(before, left - before) : owed - std::min(owed, before - left);
    behind_ = owed > kOwedMax && !in_vain_;
    step_taken_ = false;
    emptied_.notify_all();
    if (!more) empty_.notify_all();
    const bool hurry = (owed > 0 || now < hurry_until_) && !in_vain_;
    const Duration others = (now - began) * (hurry ? 0 : kLeftToOthers);
    const Duration pause =
        more && !no_room_since_ ? std::clamp<Duration>(others, 1ms, 5s) : kTrashLookedAtEvery;
    co_await wait_until(env_, {&forgotten_}, now + pause);
  }
}

void TrashCalls::note_room(const Result<wire::CommandOutcome>& outcome) {
  if (outcome) no_room_since_.reset();
  if (outcome || outcome.error().code != Code::kNoSpace) return;
  no_room_since_ = no_room_since_.value_or(env_.clock.now());
  no_room_at_ = env_.clock.now();
}

Task<void> TrashCalls::keep_in_step() {
  const Instant end = env_.clock.now() + kInStepWithin;
  while (behind_ && std::exchange(step_taken_, true) && env_.clock.now() < end) {
    auto emptied = wait_until(env_, {&emptied_}, end);
    co_await emptied;
  }
}

Task<Status> TrashCalls::forget_folders(std::vector<FileId> folders) {
  wire::Command command;
  for (FileId folder : folders) command.mutable_forget_folders()->add_object_ids(number(folder));
  const auto forgotten = co_await proposer_->propose(std::move(command));
  note_room(forgotten);
  CO_RETURN_IF_ERROR(forgotten);
  forgotten_.notify_all();
  co_return Status{};
}

Task<bool> TrashCalls::empty_some() {
  if (auto oldest = catalogue_->oldest_removed_us(); oldest && retention_.deleted.count() >= 0) {
    const int64_t over_us = catalogue_->age_now_us(*oldest) - retention_.deleted.count() * 1000;
    auto over = catalogue_->removed_folders(over_us, "", kFoldersAtOnce, catalogue_->expiry_spares_upto_us());
    if (!over.empty()) (void)co_await forget_folders(std::move(over));
  }
  if (no_room_since_) passed_.reset();
  if (passed_) co_return co_await empty_behind_passed();
  if (env_.clock.now() >= from_the_first_at_) stuck_.reset();
  if (!stuck_) from_the_first_at_ = env_.clock.now() + kStuckTriedAgain;
  // Small folders go side by side, and share their syncs.
  std::deque<std::pair<FileId, uint64_t>> gone;
  TaskGroup emptying(env_.executor);
  std::optional<FileId> last = stuck_;
  std::optional<Catalogue::Trash> cut;  // The last one, if it has more.
  size_t of_last = 0;
  for (uint32_t nodes = 0; nodes < kFilesAtOnce && gone.size() < kEmptiedAtOnce;) {
    Catalogue::Trash trash = catalogue_->trash(kFilesAtOnce - nodes, last);
    if (trash.empty()) break;
    last = trash.folder;
    nodes += static_cast<uint32_t>(trash.nodes.size());
    gone.emplace_back(trash.folder, 0);
    if (!trash.rest_behind.empty())
      cut = {.folder = trash.folder, .nodes = {}, .rest_behind = trash.rest_behind};
    of_last = trash.nodes.size();
    emptying.spawn(empty(std::move(trash), &gone.back().second));
  }
  if (gone.empty()) {
    stuck_.reset();
    co_return false;
  }
  co_await emptying.join();
  if (env_.clock.now() >= walk_again_at_) walked_.clear();
  if (cut && !no_room_since_ && 2 * gone.back().second < of_last && walked_.insert(cut->folder).second) {
    passed_ = std::move(cut);
    in_vain_ = std::ranges::all_of(gone, [](const auto& folder) { return folder.second == 0; });
    co_return true;
  }
  for (; !gone.empty() && gone.front().second == 0; gone.pop_front()) stuck_ = gone.front().first;
  in_vain_ = gone.empty();
  co_return true;
}

Task<bool> TrashCalls::empty_behind_passed() {
  const Catalogue::Trash passed = *std::exchange(passed_, std::nullopt);
  Catalogue::Trash trash = catalogue_->trash(kFilesAtOnce, FileId{number(passed.folder) - 1}, &passed);
  if (trash.folder != passed.folder) co_return true;
  if (trash.rest_behind.empty()) {
    stuck_ = trash.folder;
    from_the_first_at_ = env_.clock.now() + kStuckTriedAgain;
  } else {
    passed_ = {.folder = trash.folder, .nodes = {}, .rest_behind = trash.rest_behind};
  }
  walk_again_at_ = env_.clock.now() + kWalkedAgain;
  uint64_t gone = 0;
  co_await empty(std::move(trash), &gone);
  in_vain_ = gone == 0;
  co_return true;
}

Task<void> TrashCalls::empty(Catalogue::Trash trash, uint64_t* gone) {
  std::vector<Node> files;
  wire::Command names;
  for (Node& node : trash.nodes) {
    if (node.kind == NodeKind::kFile) {
      files.push_back(std::move(node));
    } else {
      names.mutable_purge_nodes()->add_object_ids(number(node.id));
    }
  }
  if (!files.empty()) {
    auto deleting = delete_files(std::move(files), trash.purged, trash.folder);
    const Gone deleted = co_await deleting;
    *gone += deleted.size.files;
  }
  if (names.purge_nodes().object_ids_size() > 0) {
    names.mutable_purge_nodes()->set_removed_folder(number(trash.folder));
    auto purged = co_await proposer_->propose(std::move(names));
    note_room(purged);
    if (purged) *gone += purged->count();
    failover_->wake_workers();
  }
}

bool TrashCalls::still_deleted(const Node& file) {
  const auto now = catalogue_->deleted_node(file.id);
  return now && now->access_generation == file.access_generation;
}

Task<TrashCalls::Gone> TrashCalls::delete_files(std::vector<Node> files, bool purged, FileId folder) {
  Gone gone;
  std::map<PairId, std::vector<Node>> of_pairs;
  for (Node& node : files) of_pairs[node.pair].push_back(std::move(node));
  for (auto& [id, nodes] : of_pairs) {
    // What is in a folder that is forgotten cannot come back; a deleted file can, until its acting primary
    // has purged it. That one knows only of the returns that it has seen itself.
    const bool may_return = folder == kNoFile;
    const uint64_t deleted_at_index = may_return ? catalogue_->applied_index() : 0;
    std::erase_if(nodes, [&](const Node& node) {
      if (may_return) return !still_deleted(node);
      // It leaves the folder if a DELETE of its own ends, and may be brought back then.
      const auto now = catalogue_->node(node.id);
      return !now || now->access_generation != node.access_generation;
    });
    const auto [pair, acting, other] = catalogue_->halves(id);
    if (nodes.empty() || pair == nullptr) continue;
    const std::string name = pair->name;
    if (acting == nullptr || !failover_->monitor().serving(name)) {
      gone.unreachable.insert(name);
      continue;
    }
    std::map<uint64_t, uint64_t> sizes;
    for (const Node& node : nodes) sizes[number(node.id)] = node.size_bytes;
    auto deleting =
        delete_files_at(env_, catalogue_, proposer_, links_, acting->name, nodes,
                        {.epoch = pair->epoch, .purged = purged, .deleted_at_index = deleted_at_index});
    auto removed = co_await deleting;
    wire::Command done;
    auto* ended = done.mutable_remove_done();
    ended->set_removed_folder(number(folder));
    TreeSize size;
    for (wire::RemovedFile& file : removed) {
      ++size.files;
      size.bytes += sizes[file.object_id()];
      *ended->add_files() = std::move(file);
    }
    // Refused: another primary acts by now, and is asked the next time.
    if (!removed.empty()) {
      const auto noted = co_await proposer_->propose(std::move(done));
      note_room(noted);
      if (!noted) size = {};
    }
    if (size.files > 0) {
      gone.size.files += size.files;
      gone.size.bytes += size.bytes;
      failover_->wake_workers();
    }
    if (may_return && std::ranges::any_of(nodes, [this](const Node& node) { return still_deleted(node); }))
      gone.unreachable.insert(name);
  }
  co_return gone;
}

// The awaited servers, if something of that owner's is kept for them.
std::vector<const Server*> TrashCalls::kept_for(const std::string& owner) {
  const auto [servers, upto_us] = catalogue_->awaited();
  if (servers.empty() || catalogue_->deleted(upto_us + 1, kNoFile, owner, 1).empty()) return {};
  return servers;
}

// Some of it each time; asked again until nothing is left.
Task<Result<wire::PurgeReply>> TrashCalls::purge(wire::PurgeRequest request, std::string user,
                                                 Progress progress) {
  if (request.all() && !catalogue_->is_administrator(user)) {
    co_return fail(Code::kDenied, user + " may not purge what belongs to others; an administrator may");
  }
  const std::string owner = request.all() ? "" : user;
  hurry_until_ = env_.clock.now() + kHurry;
  if (request.before_us() <= 0) walked_.clear();
  wire::PurgeReply reply;
  reply.set_before_us(request.before_us() > 0 ? request.before_us() : catalogue_->time_us() + 1);
  const int64_t kept_upto_us = catalogue_->awaited().upto_us;
  for (bool more = true; more; progress.made(env_)) {
    auto folders = catalogue_->removed_folders(reply.before_us(), owner, kFoldersAtOnce, kept_upto_us);
    if (folders.empty()) break;
    more = folders.size() == kFoldersAtOnce;
    if (co_await forget_folders(std::move(folders))) continue;
    reply.set_left(1);  // On a full disk the files below may make room for it.
    break;
  }
  std::set<std::string> unreachable;
  int64_t after_us = reply.before_us();  // Newest first.
  FileId after_id = kNoFile;
  while (true) {
    auto page = catalogue_->deleted(after_us, after_id, owner, kFilesAtOnce);
    std::erase_if(page, [&](const DeletedFile& file) { return file.deleted_us <= kept_upto_us; });
    const bool more = page.size() == kFilesAtOnce;
    if (page.empty()) break;
    after_us = page.back().deleted_us;
    after_id = page.back().id;
    std::vector<Node> files;
    for (const DeletedFile& file : page) {
      if (auto node = file.kind == NodeKind::kFile ? catalogue_->deleted_node(file.id) : std::nullopt)
        files.push_back(*std::move(node));
    }
    auto deleting = delete_files(std::move(files), /*purged=*/true, kNoFile);
    Gone gone = co_await deleting;
    unreachable.merge(gone.unreachable);
    reply.set_files(gone.size.files);
    reply.set_bytes(gone.size.bytes);
    if (more && reply.files() > 0) reply.set_left(1);
    if (!more || reply.files() > 0 || unreachable.size() >= catalogue_->pairs().size()) break;
    progress.made(env_);
    auto others = yield_now(env_);
    co_await others;
  }
  const TreeSize going = catalogue_->going_size(owner);
  // A pair may have an acting primary again in a moment.
  const uint64_t waiting = going.files + going.folders + unreachable.size();
  reply.set_left(reply.left() + waiting);
  const bool stays_full = no_room_since_ && no_room_at_ >= *no_room_since_ + kRoomAwaited &&
                          env_.clock.now() < no_room_at_ + kRoomAwaited;
  if (reply.left() > 0 && stays_full)
    co_return fail(Code::kNoSpace,
                   "a name node's disk is too full to note a purge; make room there, and PURGE again");
  if (waiting > 0 && reply.files() == 0) {
    co_await wait_until(env_, {&empty_}, env_.clock.now() + kLookForRoom);
  }
  if (going.files + going.folders > 0) {
    if (Catalogue::Trash next = catalogue_->trash(1);
        !next.empty() && next.nodes[0].kind == NodeKind::kFile) {
      const Pair* pair = catalogue_->pair(next.nodes[0].pair);
      if (pair != nullptr && !failover_->monitor().serving(pair->name)) unreachable.insert(pair->name);
    }
  }
  for (const Server* server : kept_for(owner)) {
    reply.add_awaited(server->name);
    if (const Pair* pair = catalogue_->pair(server->pair)) unreachable.insert(pair->name);
  }
  for (const std::string& pair : unreachable) reply.add_unreachable(pair);
  co_return reply;
}

}  // namespace understudy
