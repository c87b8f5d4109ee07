#include "nm/replication/resync.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <span>

#include "common/base/amounts.h"
#include "common/base/log.h"
#include "common/env/side_by_side.h"
#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/aside_copies.h"
#include "nm/replication/aside_teller.h"
#include "nm/replication/hint_delivery.h"
#include "nm/replication/lost_names.h"
#include "nm/replication/lost_versions.h"
#include "nm/replication/old_copies.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/queued_differences.h"
#include "nm/replication/replication_worker.h"
#include "nm/replication/undeletes.h"
#include "nm/servers/partition_orders.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint32_t kFilesCompared = 2000;
constexpr uint64_t kRescuedBytesMin = 16 << 10;
constexpr uint64_t kRescuedLastBytes = 16 << 20;
constexpr uint64_t kRescuesNamed = 2000;
constexpr int kSetAsideInCall = 500;  // Files.
constexpr auto kShortRound = std::chrono::milliseconds(500);
constexpr auto kLookAgain = std::chrono::milliseconds(200);  // What goes without the worker: a connection, a deleted file's jobs.

HalfView view_of(const std::map<uint64_t, wire::FileDigest>& files, uint64_t id) {
  auto at = files.find(id);
  return at == files.end() ? HalfView{} : half_view(at->second);
}

// Then there is nothing to add to it. After a long absence that holds for nearly all files that differ.
bool does_it_all(const Job& queued, const HalvesPlan& plan, const HalfView& source) {
  if (!plan.job || plan.set_aside || source.deleted != (queued.kind == JobKind::kDelete)) return false;
  return queued.from == plan.from && queued.to == plan.to && (!plan.metadata || queued.meta_version >= source.meta_version);
}

// While it lives, no job is carried to the target: its heads are being set.
struct Paused {
  ReplicationWorker* worker;
  explicit Paused(ReplicationWorker* w) : worker(w) { worker->pause(true); }
  Paused(const Paused&) = delete;
  Paused& operator=(const Paused&) = delete;
  ~Paused() { worker->pause(false); }
};

}  // namespace

Resync::Resync(Env& env, std::string target, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
               Rescue::WorkerOf worker_of, std::set<std::string>* told)
    : env_(env),
      target_(std::move(target)),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links),
      worker_(worker_of(target_)),
      worker_of_(worker_of),
      rescue_(&env.executor, target_, catalogue, proposer, links, worker_of),
      told_(told) {}

Task<Status> Resync::run() {
  const auto [server, pair, partner, acting] = catalogue_->half(target_);
  if (acting == nullptr || acting->name == target_) co_return fail(Code::kUnavailable, "nobody to compare with");
  std::string source = acting->name;
  incarnation_ = server->incarnation;
  epoch_ = pair->epoch;
  doubts_ = worker_->doubts();
  const ServerId target_id = server->id;
  // What moved away or came with a move is settled first: only then do both halves list what is the pair's.
  if (!catalogue_->places().empty() || !catalogue_->moves().empty()) {
    CO_RETURN_IF_ERROR(co_await order_partitions(catalogue_, links_, source));
    CO_RETURN_IF_ERROR(co_await order_partitions(catalogue_, links_, target_));
  }
  std::optional<Backlog> backlog;
  {
    std::optional<Paused> paused(worker_);
    co_await worker_->idle();
    CO_RETURN_IF_ERROR(co_await worker_->hints()->bring_what_partner_lost(target_));
    CO_RETURN_IF_ERROR(co_await compare(source));
    progress_.compared = true;
    if (!last_there_.empty() || !left_.empty()) {
      std::set<FileId> files = left_;
      for (const auto& [id, file] : last_there_) files.insert(FileId{id});
      CO_RETURN_IF_ERROR(check_compared(source));
      held_back_ = std::make_unique<HeldBack>(worker_, std::move(files));
      paused.reset();
      CO_RETURN_IF_ERROR(co_await compare_listed(source, &last_here_, &last_there_, BigOnes::kNow));
    }
    // Else the source is compared when the two have changed places.
    if (left_.empty()) CO_RETURN_IF_ERROR(co_await settle(source));
    if (!left_.empty()) CO_RETURN_IF_ERROR(check_compared(source));
    held_back_ = std::make_unique<HeldBack>(worker_, left_);
    backlog.emplace(catalogue_, target_id);
  }
  filling_ = true;
  progress_.began = env_.clock.now();
  // Sync writes go on with hints meanwhile, and may have to wait while the last of these are brought. So there are to be few.
  for (Duration before = Duration::max();; backlog.emplace(catalogue_, target_id)) {
    const Instant began = env_.clock.now();
    const Lag lacked = catalogue_->lag(target_id);
    CO_RETURN_IF_ERROR(co_await until_jobs_done(source, *backlog));
    const Duration took = env_.clock.now() - began;
    const Lag lacks = catalogue_->lag(target_id);
    // Further rounds would gain little. At the last step the target holds the sync writes, which slows their writers.
    const bool is_outrun = took > before / 4 * 3 || (lacks.jobs >= lacked.jobs && lacks.bytes >= lacked.bytes);
    if (took < kShortRound || is_outrun || catalogue_->hint_totals(target_id).sync_hints == 0) co_return Status{};
    before = took;
  }
}

// Either half may have started anew, with less than it had.
Status Resync::check_compared(const std::string& source) const {
  if (worker_->doubts() == doubts_ && !worker_->may_have_lost(source)) return {};
  return fail(Code::kUnavailable, target_ + " or its partner went away during its resync");
}

// When all heads are compared, and nothing is in the target's line alone.
Task<Status> Resync::settle(std::string source) {
  AsideCopies copies(env_, catalogue_, proposer_, links_, worker_of_, &rescued_);
  const Status even = co_await copies.even_out(source, target_);
  if (copies.no_room() != kNoFile) not_set_aside_ = copies.no_room();
  CO_RETURN_IF_ERROR(even);
  CO_RETURN_IF_ERROR(check_compared(source));
  CO_RETURN_IF_ERROR(co_await settle_lost(env_, catalogue_, proposer_, links_, source, target_, /*gone=*/false));
  CO_RETURN_IF_ERROR(check_compared(source));
  worker_->set_compared(true);
  co_return Status{};
}

// The source's line is the beginning of the target's.
bool Resync::may_be_left(FileId id, const HalfView& source, const HalfView& target, const HalvesPlan& plan) {
  if (!leaves_ || !plan.set_aside || plan.job || source.deleted || target.deleted) return false;
  const auto node = catalogue_->node(id);
  const Server* server = catalogue_->server(target_);
  const auto job = server == nullptr ? std::nullopt : catalogue_->job(server->id, id);
  return node && node->state != NodeState::kDeleting && node->state != NodeState::kUndeleting && !(job && job->to);
}

bool Resync::is_filling(Incarnation incarnation) const {
  return filling_ && incarnation == incarnation_ && worker_->is_compared();
}

// Its partition has left, or what is here of it is an old copy, and the halves are yet to let go of it.
bool Resync::is_another_pairs(FileId id, PairId pair, const InLog& in_log) {
  const auto& [node, queued] = in_log;
  if (!catalogue_->places().holds(pair, partition_of(id)) || (queued && is_old_copy(*queued))) return true;
  return node ? node->kind == NodeKind::kFile && node->pair != pair : catalogue_->is_elsewhere(id, pair);
}

Task<Status> Resync::compare(std::string source) {
  // Everything that the source has committed is announced, and so queued, first:
  // the comparison then finds only what the queue cannot know.
  auto flushed = co_await call_server<wire::FlushReply>(links_, source, wire::FLUSH, wire::FlushRequest());
  if (!flushed) co_return std::unexpected(flushed.error());
  auto here = co_await call_server<wire::DigestReply>(links_, source, wire::DIGEST, wire::DigestRequest());
  if (!here) co_return std::unexpected(here.error());
  // What a former primary is still writing would else come into its line behind the comparison.
  wire::DigestRequest settled;
  settled.set_settled(true);
  auto there = co_await call_server<wire::DigestReply>(links_, target_, wire::DIGEST, settled);
  if (!there) co_return std::unexpected(there.error());
  if (here->partitions_size() != kPartitions || there->partitions_size() != kPartitions) {
    co_return fail(Code::kInternal, "a digest without its partitions");
  }
  std::vector<uint32_t> differing;
  for (uint32_t i = 0; i < kPartitions; ++i) {
    int at = static_cast<int>(i);
    if (here->partitions(at) != there->partitions(at)) differing.push_back(i);
  }
  std::vector<uint32_t> whole;
  for (std::span<const uint32_t> left = differing; !left.empty();) {
    CO_ASSIGN_OR_RETURN(const auto queued, co_await list_queued(catalogue_, links_, source, target_, left));
    left = left.subspan(queued.looked_at);
    whole.insert(whole.end(), queued.unexplained.begin(), queued.unexplained.end());
    CO_RETURN_IF_ERROR(co_await compare_listed(source, &queued.at_source, &queued.at_target, BigOnes::kLast));
    auto others = yield_now(env_);
    co_await others;
  }
  log_info(fmt::format("resync of {}: {} partitions differ, {} of them in more than what is queued", target_, differing.size(), whole.size()));
  const size_t at_once = partitions_listed_at_once(std::max(here->files(), there->files()));
  for (size_t at = 0; at < whole.size(); at += at_once) {
    const auto some = std::span(whole).subspan(at, std::min(at_once, whole.size() - at));
    CO_RETURN_IF_ERROR(co_await compare_partitions(source, {some.begin(), some.end()}));
    if (never_had_.is_full()) CO_RETURN_IF_ERROR(co_await queue_never_had());
  }
  co_return co_await queue_never_had();
}

bool Resync::is_forgotten(FileId id) const { return !catalogue_->node(id) && !catalogue_->deleted_node(id); }

Task<Status> Resync::queue_never_had() {
  while (!never_had_.empty()) {
    NewJobs jobs;
    while (!never_had_.empty() && jobs.size() < static_cast<int>(kFilesCompared)) {
      const FillingOrder::File file = never_had_.take();
      auto* job = jobs.Add();
      job->set_object_id(number(file.id));
      job->set_kind(file.is_tombstone ? wire::JOB_DELETE : wire::JOB_SYNC);
      *job->mutable_to() = to_wire(file.head);
      job->set_meta_version(file.meta_version);
      job->set_bytes(file.bytes);
    }
    CO_RETURN_IF_ERROR(co_await queue_jobs(proposer_, target_, std::move(jobs)));
  }
  co_return Status{};
}

Task<Status> Resync::compare_partitions(std::string source, std::vector<uint32_t> partitions) {
  // The target first: versions go from the source to it, also while they are listed (of sync writes), so
  // what it showed is in the source's line by then, if it came from there.
  auto there = co_await list_partitions(links_, target_, partitions);
  if (!there) co_return std::unexpected(there.error());
  auto here = co_await list_partitions(links_, source, partitions);
  if (!here) co_return std::unexpected(here.error());
  co_return co_await compare_listed(std::move(source), &*here, &*there, BigOnes::kLast);
}

// About. Of a version that was not announced nobody here knows the size.
uint64_t Resync::bytes_to_rescue(FileId file, Version newest) const {
  const auto node = catalogue_->node(file);
  if (node && node->announced == newest) return std::max(node->size_bytes, kRescuedBytesMin);
  const Server* acting = catalogue_->half(target_).acting;
  const auto lacking = acting == nullptr ? std::nullopt : catalogue_->job(acting->id, file);
  return std::max(lacking ? lacking->bytes : 0, Rescue::kBytesGuess);
}

Task<Status> Resync::compare_listed(std::string source, const Listed* here, const Listed* there, BigOnes big_ones) {
  const auto [server, pair, partner, acting] = catalogue_->half(target_);
  if (pair == nullptr) co_return fail(Code::kInternal, target_ + " has no pair");
  wire::SetAsideRequest aside;
  aside.set_epoch(number(pair->epoch));
  const ServerId target = server->id;
  const PairId pair_id = pair->id;
  wire::Command jobs;
  jobs.mutable_add_jobs()->set_target(target_);
  std::vector<Rescue::Ahead> ahead;
  std::map<uint64_t, wire::SetAsideDone> diverged;  // As far as the views name versions.
  auto one = [&](uint64_t id, const InLog& in_log, const HalfView& source_view, const HalfView& target_view, const HalvesPlan& plan) {
    if (plan.set_aside) {
      auto* item = aside.add_items();
      item->set_file_id(id);
      *item->mutable_keep() = to_wire(plan.keep);
      *item->mutable_head() = to_wire(target_view.head);
      wire::SetAsideDone& known = diverged[id];
      known.set_file_id(id);
      *known.add_versions() = to_wire(target_view.head);
      for (const Version& version : target_view.ancestors) {
        if (version <= plan.keep) break;
        *known.add_versions() = to_wire(version);
      }
      ahead.push_back({FileId{id}, plan.keep, target_view.head, plan.job ? source_view.head : plan.keep});
    }
    if (!plan.job && !plan.metadata) return;
    if (big_ones == BigOnes::kLast && !target_view.present && plan.job) {
      if (source_view.deleted && is_forgotten(FileId{id})) {
        return never_had_.add({.id = FileId{id}, .head = plan.to, .meta_version = source_view.meta_version, .is_tombstone = true});
      }
      if (!source_view.deleted && in_log.node && !in_log.job) {
        return never_had_.add({FileId{id}, plan.to, plan.metadata ? source_view.meta_version : 0, in_log.node->size_bytes});
      }
    }
    if (in_log.job && does_it_all(*in_log.job, plan, source_view)) return;
    auto* job = jobs.mutable_add_jobs()->add_items();
    job->set_object_id(id);
    job->set_kind(source_view.deleted ? wire::JOB_DELETE : wire::JOB_SYNC);
    if (plan.job) {
      *job->mutable_from() = to_wire(plan.from);
      *job->mutable_to() = to_wire(plan.to);
      // What was announced is queued with its bytes.
      if (in_log.node && !source_view.deleted && !in_log.job) job->set_bytes(in_log.node->size_bytes);
    }
    if (plan.metadata) job->set_meta_version(source_view.meta_version);
  };
  std::set<uint64_t> ids;
  for (const auto& [id, file] : *here) ids.insert(id);
  for (const auto& [id, file] : *there) ids.insert(id);
  std::map<std::string, std::vector<FileId>> left_behind, found_copies;  // By the half that has them.
  std::vector<FileId> came_back;  // At the target, while the source was away.
  std::vector<Rescue::Ahead> lost_deleted;
  uint32_t looked_at = 0;
  for (uint64_t id : ids) {
    if (++looked_at % kFilesCompared == 0) {
      auto others = yield_now(env_);
      co_await others;
    }
    if (big_ones == BigOnes::kLast) {
      // It may have been listed before.
      last_here_.erase(id);
      last_there_.erase(id);
      left_.erase(FileId{id});
    }
    HalfView source_view = view_of(*here, id), target_view = view_of(*there, id);
    const bool has_versions = source_view.head || target_view.head;
    const InLog in_log = has_versions ? InLog{catalogue_->node(FileId{id}), catalogue_->job(target, FileId{id})} : InLog{};
    const std::optional<Node>& node = in_log.node;
    if (has_versions && is_another_pairs(FileId{id}, pair_id, in_log)) {
      // A half lets go of a partition once, so a copy that reached it later would stay for good.
      const PartitionPlace place = catalogue_->places().place(pair_id, partition_of(FileId{id}));
      if (source_view.head && target_view.head) continue;
      const std::string& half = source_view.head ? source : target_;
      if (place.left != 0 && place.let_go == place.left) {
        left_behind[half].push_back(FileId{id});
      } else if (!catalogue_->is_moving(pair_id, place.partition)) {
        found_copies[half].push_back(FileId{id});
      }
      continue;
    }
    // A deletion that the log has stands, although the acting primary is yet to hear of it.
    if (target_view.deleted && !node) {
      if (const auto lost = lost_of_deleted(FileId{id}, source_view, target_view)) lost_deleted.push_back(*lost);
      continue;
    }
    // The source may be yet to get a name that the target's earlier disk has got.
    if (node && node->meta_version > source_view.meta_version) source_view.head_has_name = false;
    const HalvesPlan plan = compare_halves(source_view, target_view);
    // Where the target went on from that very tombstone, the rescue brings the file back.
    if (source_view.deleted && (plan.job || !plan.set_aside)) {
      if (node && node->state == NodeState::kLive && node->announced > source_view.head) came_back.push_back(FileId{id});
    }
    if (big_ones == BigOnes::kLast && may_be_left(FileId{id}, source_view, target_view, plan)) {
      left_.insert(FileId{id});
      one(id, in_log, source_view, target_view, {.metadata = plan.metadata});
    } else if (big_ones == BigOnes::kLast && plan.set_aside && bytes_to_rescue(FileId{id}, target_view.head) > kRescuedLastBytes) {
      if (here->contains(id)) last_here_[id] = here->at(id);
      last_there_[id] = there->at(id);
    } else {
      one(id, in_log, source_view, target_view, plan);
    }
  }
  CO_RETURN_IF_ERROR(co_await undelete_at_source(source, std::move(came_back)));
  // Or at the next comparison: nothing else depends on it.
  for (auto& [half, files] : left_behind) (void)co_await drop_old_copies(catalogue_, links_, half, std::move(files));
  for (auto& [half, files] : found_copies) {
    Rescue rescue(&env_.executor, half, catalogue_, proposer_, links_, worker_of_);
    co_await drop_found_copies(env_, &rescue, catalogue_, proposer_, links_, half, std::move(files));
  }
  CO_RETURN_IF_ERROR(co_await keep_for_undelete(source, std::move(lost_deleted)));
  const ListedHalf acts{source, here}, returns{target_, there};
  CO_RETURN_IF_ERROR(co_await queue_lost_names(catalogue_, proposer_, links_, acts, returns));
  CO_RETURN_IF_ERROR(co_await queue_lost_names(catalogue_, proposer_, links_, returns, acts));
  const bool rescues = !ahead.empty();
  CO_RETURN_IF_ERROR(co_await bring_back(source, std::move(ahead)));
  // Announced before the originals are set aside: if the source fails then, the log knows what the target lacks.
  if (rescues) CO_RETURN_IF_ERROR(co_await call_server<wire::FlushReply>(links_, source, wire::FLUSH, wire::FlushRequest()));
  for (int at = 0; at < aside.items_size(); at += kSetAsideInCall) {
    wire::SetAsideRequest some;
    some.set_epoch(aside.epoch());
    std::map<uint64_t, wire::SetAsideDone> known;
    for (int i = at; i < std::min(aside.items_size(), at + kSetAsideInCall); ++i) {
      known.insert(diverged.extract(aside.items(i).file_id()));
      *some.add_items() = aside.items(i);
    }
    CO_RETURN_IF_ERROR(co_await set_aside(source, std::move(some), std::move(known)));
  }
  // It lacks what both had, too. The job does not fit if it has a part of that, and is worked out anew.
  for (const FileId file : std::exchange(keep_less_, {})) {
    const HalfView source_view = view_of(*here, number(file));
    if (!source_view.head) continue;
    auto* job = jobs.mutable_add_jobs()->add_items();
    job->set_object_id(number(file));
    job->set_kind(source_view.deleted ? wire::JOB_DELETE : wire::JOB_SYNC);
    *job->mutable_to() = to_wire(source_view.head);
  }
  co_return co_await queue_jobs(proposer_, target_, std::move(*jobs.mutable_add_jobs()->mutable_items()));
}

// What the source's log has lost of a file that can come back, with its deletion. It is about to delete the file by itself
// (lost_names.h), and no comparison tells two tombstones apart.
std::optional<Rescue::Ahead> Resync::lost_of_deleted(FileId id, const HalfView& source, const HalfView& target) const {
  const Server* acting = catalogue_->half(target_).acting;
  if (source.deleted || acting == nullptr || catalogue_->job(acting->id, id) || !catalogue_->deleted_node(id)) return std::nullopt;
  const HalvesPlan plan = compare_halves(source, target);
  return plan.set_aside ? std::optional(Rescue::Ahead{id, plan.keep, target.head, {}}) : std::nullopt;
}

// A full disk does not hold the return up for them.
Task<Status> Resync::keep_for_undelete(std::string source, std::vector<Rescue::Ahead> files) {
  for (const Rescue::Ahead& file : files) {
    Rescue rescue(&env_.executor, target_, catalogue_, proposer_, links_, worker_of_);
    const Status kept = co_await rescue.keep_all_beside(source, file);
    if (!kept && kept.error().code == Code::kUnavailable && rescue.no_room() == kNoFile) co_return kept;
    if (!kept) log_warning("kept on " + target_ + " only: " + kept.error().to_string());
  }
  co_return Status{};
}

// Else its tombstone would go before the versions of a file that has a name. UNAVAILABLE: what was listed is not true any more.
Task<Status> Resync::undelete_at_source(std::string source, std::vector<FileId> files) {
  std::vector<Result<Version>> brought_back(files.size());
  std::vector<Task<void>> tasks;
  for (size_t i = 0; i < files.size(); ++i)
    tasks.push_back(result_into(undelete_again(catalogue_, links_, proposer_, source, files[i]), &brought_back[i]));
  co_await side_by_side(&env_.executor, std::move(tasks));
  bool any = false;
  for (const Result<Version>& one : brought_back) {
    CO_ASSIGN_OR_RETURN(const Version back, one);
    any = any || back;
  }
  if (any) co_return fail(Code::kUnavailable, source + " has brought back files that it had as deleted");
  co_return Status{};
}

// Several files at once: each takes some round trips and a sync. The smallest go first.
Task<Status> Resync::bring_back(std::string source, std::vector<Rescue::Ahead> files) {
  std::vector<std::pair<uint64_t, size_t>> by_size;
  by_size.reserve(files.size());
  for (size_t i = 0; i < files.size(); ++i) by_size.emplace_back(bytes_to_rescue(files[i].file, files[i].newest), i);
  std::ranges::sort(by_size);
  Status reached;
  TaskGroup bringing(env_.executor);
  for (const auto& sized : by_size) {
    auto share = co_await rescued_.take(sized.first);
    if (!reached) break;
    bringing.spawn(bring_one_back(source, files[sized.second], std::move(share), &reached));
  }
  co_await bringing.join();
  if (reached && met_damage()) co_return fail(Code::kUnavailable, *damage_);
  co_return reached;
}

Task<void> Resync::bring_one_back(std::string source, Rescue::Ahead file, std::unique_ptr<LineWindow::Share> share, Status* reached) {
  Status back = co_await rescue_.bring_back(std::move(source), file, damage_may_pass_);
  // A file without an announced version is kept among the deleted ones only if its deletion ends before this half is in sync.
  if (const auto node = catalogue_->node(file.file); back && node && node->state == NodeState::kDeleting && !node->announced)
    back = fail(Code::kUnavailable, "a file that only " + target_ + " has is being deleted");
  if (back) co_return;
  share->failed();
  if (back.error().code == Code::kUnavailable) {
    *reached = std::move(back);
  } else if (damage_may_pass_ && back.error().code == Code::kCorrupt) {
    damage_ = back.error().message;
  } else {
    log_warning("kept on " + target_ + " only: " + back.error().to_string());
  }
}

// Only so many events are kept, and those that ask nothing of anybody are not to push the others out.
void Resync::sum_up_rescued(wire::Command* command) {
  auto& events = *command->mutable_events();
  auto is_one_more = [this](const wire::Event& event) { return event.kind() == "rescued" && ++rescues_ > kRescuesNamed; };
  const auto rest = std::remove_if(events.begin(), events.end(), is_one_more);
  const auto more = static_cast<uint64_t>(events.end() - rest);
  if (more == 0) return;
  events.erase(rest, events.end());
  wire::Event* event = command->add_events();
  event->set_kind("rescued");
  event->set_server(target_);
  if (const Pair* pair = catalogue_->half(target_).pair) event->set_pair(pair->name);
  event->set_text(fmt::format("{} came back from {}, beside those that are named", counted(more, "version"), target_));
}

// What is to be set aside is listed first: once it is, a later comparison finds nothing.
Task<Status> Resync::set_aside(std::string source, wire::SetAsideRequest aside, std::map<uint64_t, wire::SetAsideDone> diverged) {
  wire::Command listed;
  listed.mutable_add_events();
  for (auto& item : *aside.mutable_items()) {
    const FileId file{item.file_id()};
    auto fate = rescue_.fates().lower_bound({file, Version{}});
    for (; fate != rescue_.fates().end() && fate->first.first == file; ++fate) {
      if ((fate->second.as && !fate->second.named_there) || fate->second.trimmed) *item.add_came() = to_wire(fate->first.second);
      if (!fate->second.overtaken) continue;
      wire::SetAsideDone own;
      own.set_file_id(item.file_id());
      *own.add_versions() = to_wire(fate->first.second);
      add_set_aside_events(*catalogue_, source, own, rescue_.fates(), &listed);
    }
  }
  for (const auto& [id, file] : diverged) add_set_aside_events(*catalogue_, target_, file, rescue_.fates(), &listed);
  auto& events = *listed.mutable_events();
  std::set<std::string> telling;
  const auto was_told = [&](const wire::Event& event) { return told_->contains(*telling.insert(event.SerializeAsString()).first); };
  events.erase(std::remove_if(events.begin(), events.end(), was_told), events.end());
  sum_up_rescued(&listed);
  CO_RETURN_IF_ERROR(co_await propose_with_events(proposer_, std::move(listed)));
  *told_ = std::move(telling);
  auto done = co_await call_server<wire::SetAsideReply>(links_, target_, wire::SET_ASIDE, aside);
  if (!done && done.error().code == Code::kNoSpace) not_set_aside_ = FileId{aside.items(0).file_id()};
  if (!done) co_return std::unexpected(done.error());
  told_->clear();
  const auto [server, pair, partner, acting] = catalogue_->half(target_);
  // The acting primary never gets what was set aside, so nothing waits for it any more.
  wire::Command settled;
  if (acting != nullptr) settled.mutable_jobs_done()->set_target(acting->name);
  std::vector<Job> jobs;
  for (const auto& file : done->files()) {
    FileId id{file.file_id()};
    if (file.keeps_less()) keep_less_.insert(id);
    add_set_aside_events(*catalogue_, target_, unlisted(file, diverged[file.file_id()]), rescue_.fates(), &settled);
    auto job = acting == nullptr ? std::nullopt : catalogue_->job(acting->id, id);
    // A deletion that the log has still stands, and only this job makes the acting primary carry it out.
    if (job && job->kind == JobKind::kDelete && !catalogue_->node(id)) continue;
    // A job for something newer than the target's head stays: that may be lost, and settle_lost() tells.
    const auto& had = diverged[file.file_id()].versions();
    if (job && job->to && (had.empty() || job->to <= from_wire(had[0]) || job->kind == JobKind::kDelete)) jobs.push_back(*job);
  }
  const Status ended = co_await end_settled(env_, catalogue_, proposer_, links_, target_, std::move(jobs), &rescue_.fates(), &settled);
  sum_up_rescued(&settled);
  if (settled.jobs_done().items_size() == 0) settled.mutable_add_events();
  CO_RETURN_IF_ERROR(co_await propose_with_events(proposer_, std::move(settled)));
  co_return ended;
}

std::optional<Duration> ResyncProgress::time_left(Instant now) const {
  const auto since = static_cast<double>((now - began).count());
  auto at_pace = [&](uint64_t total, uint64_t left) {
    const uint64_t done = total - std::min(total, left);
    return done == 0 ? 0.0 : since * static_cast<double>(left) / static_cast<double>(done);
  };
  const bool moved = files_left < files_total || bytes_left < bytes_total;
  if (files_left > 0 && !moved) return std::nullopt;
  // By their number alone, a few large files would seem to take ever longer.
  constexpr uint64_t kBytesLikeAFile = 16 << 10;
  const double with_files = at_pace(bytes_total + files_total * kBytesLikeAFile, bytes_left + files_left * kBytesLikeAFile);
  const double by_files = std::min(at_pace(files_total, files_left), with_files);
  return Duration(static_cast<int64_t>(std::max(by_files, at_pace(bytes_total, bytes_left))));
}

Status Resync::check_goes_on() {
  const auto [server, pair, partner, acting] = catalogue_->half(target_);
  // After a new start or a failure it is compared anew, and gets nothing before. It may be back already from that.
  const bool is_compared = left_.empty() ? worker_->is_compared() : worker_->doubts() == doubts_;
  if (pair == nullptr || server->incarnation != incarnation_ || !is_compared || server->failed || !links_->peer(target_))
    return fail(Code::kUnavailable, target_ + " went away during its resync");
  if (left_.empty()) return {};
  if (pair->epoch != epoch_) return fail(Code::kUnavailable, "another epoch has begun");
  if (worker_->holds_versions_back()) return fail(Code::kUnavailable, "a file has changed of which " + target_ + " has versions alone");
  if (!worker_->waiting_for_room().empty()) return fail(Code::kUnavailable, target_ + " does not take all that it lacks");
  return {};
}

Task<Status> Resync::until_jobs_done(std::string source, Backlog backlog) {
  while (true) {
    unfit_ = co_await unfit_files_.look(source);
    CO_RETURN_IF_ERROR(check_goes_on());
    const Server* server = catalogue_->server(target_);
    const Lag lag = catalogue_->lag(server->id);
    progress_.files_left = lag.jobs;
    progress_.bytes_total = std::max(progress_.bytes_total, lag.bytes);
    progress_.bytes_left = lag.bytes - std::min(lag.bytes, worker_->carried_bytes());
    progress_.files_total = std::max(progress_.files_total, progress_.files_left);
    if (backlog.is_done(unfit_)) co_return Status{};
    co_await wait_until(env_, {&worker_->jobs_ended()}, env_.clock.now() + kLookAgain);
  }
}

}  // namespace understudy
