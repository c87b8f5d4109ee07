#include "nm/replication/partition_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/base/disk_cannot_read.h"
#include "common/base/log.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/placement.h"
#include "nm/replication/several_targets.h"
#include "nm/replication/version_pages.h"
#include "nm/servers/server_calls.h"
#include "nm/servers/server_chunks.h"

namespace understudy {
namespace {

constexpr Duration kLongPull = std::chrono::seconds(1);
constexpr uint32_t kFilesInListing = 2000;
constexpr size_t kFilesCopiedAtOnce = 256;
constexpr int kAttemptsToCopy = 8;  // Of files that change all the time.
// On the line. Small versions take several times that in memory.
constexpr uint64_t kFetchedByAll = 16 << 20;
constexpr uint64_t kFetchedOfLongPast = 512 << 10;  // What any line bears.
constexpr uint64_t kFetchedAtLeast = 16 << 10;
// At most, as a storage server counts the records of its first version and its deletion.
constexpr uint64_t kFetchedOfDeleted = 2 << 10;

bool is_unreadable(const Status& status) {
  return !status && (status.error().code == Code::kCorrupt || status.error().code == Code::kNotFound);
}

}  // namespace

// What goes to one half of the target, as fast as it may.
class PartitionCopy::Receiving final : public ServerChunks {
 public:
  Receiving(PartitionCopy* copy, std::string target, const wire::VersionRecord& version)
      : ServerChunks(copy->links_, target, version), copy_(copy), target_(std::move(target)) {}

  Task<void> ready_for(uint64_t bytes) override {
    if (!copy_->hurry_ && copy_->may_go_on())
      co_await copy_->pace_->take(bytes, copy_->move_.from, copy_->move_.to);
  }

 protected:
  Task<Status> send(wire::StoreChunkRequest request, Bytes body, uint32_t size) override {
    CO_RETURN_IF_ERROR(copy_->may_go_on());
    CO_RETURN_IF_ERROR(copy_->check_room());
    auto storing = ServerChunks::send(std::move(request), std::move(body), size);
    CO_RETURN_IF_ERROR(co_await storing);
    copy_->progress_.relayed_bytes += size / copy_->targets_.size();
    copy_->progress_.advanced = true;
    co_return Status{};
  }
  uint64_t acting_epoch() const override {
    const auto [server, pair, partner, acting] = copy_->catalogue_->half(target_);
    return pair != nullptr && acting == server ? number(pair->epoch) : 0;
  }

 private:
  PartitionCopy* copy_;
  std::string target_;
};

Task<Result<PartitionCopy::Listing>> PartitionCopy::list(std::string server, uint64_t arriving,
                                                         uint64_t behind_lsn) {
  Listing listing;
  wire::ListPartitionRequest request;
  request.add_partitions(move_.partition);
  request.set_limit(kFilesInListing);
  request.set_arriving(arriving);
  request.set_behind_lsn(behind_lsn);
  while (true) {
    CO_ASSIGN_OR_RETURN(auto page, co_await call_server<wire::ListPartitionReply>(
                                       links_, server, wire::LIST_PARTITION, request));
    // What comes while it lists is behind the first page's position.
    if (listing.lsn == 0) listing.lsn = page.lsn();
    for (auto& file : *page.mutable_files()) {
      request.set_after_file_id(file.file_id());
      const uint64_t id = file.file_id();
      if (from_wire(file.head())) listing.files[id] = std::move(file);  // Folders and links have no versions.
    }
    if (!page.more() || page.files_size() == 0) co_return listing;
  }
}

Task<Status> PartitionCopy::run() {
  progress_.began = env_.clock.now();
  CO_RETURN_IF_ERROR(co_await compare());
  progress_.files_total = progress_.files_left = differing_.size();
  // What a fetch may bring is kept free on the line, which other moves share.
  const uint64_t deleted = differing_.size() - std::min<uint64_t>(differing_.size(), move_.files);
  const uint64_t expected = 2 * expected_bytes(move_) + deleted * kFetchedOfDeleted + kFetchedAtLeast;
  fetch_.bytes = fetch_.bytes_min = std::min(fetch_.bytes, expected);
  CO_RETURN_IF_ERROR(co_await bring_all(std::exchange(differing_, {})));
  co_return co_await bring_aside();
}

Task<Status> PartitionCopy::compare() {
  // The other half first: what comes to both meanwhile is then not taken for its own.
  Listing at_other;
  if (const Server* other = catalogue_->half(source_).partner; other != nullptr && !other->store_id.empty()) {
    other_ = other->name;
    CO_ASSIGN_OR_RETURN(at_other, co_await list(other_, 0, 0));
  }
  CO_ASSIGN_OR_RETURN(Listing here, co_await list(source_, 0, 0));
  looked_upto_ = here.lsn;
  CO_ASSIGN_OR_RETURN(apart_,
                      co_await deleted_apart(catalogue_, links_, &here.files, other_, &at_other.files));
  std::map<uint64_t, Wanted> wanted;
  for (const auto& [id, file] : here.files) have_[id] = from_wire(file.head());
  for (const std::string& target : targets_) {
    CO_ASSIGN_OR_RETURN(Listing there, co_await list(target, move_.begun, 0));
    for (const auto& [id, file] : here.files) {
      auto known = there.files.find(id);
      HalfView own = half_view(file);
      HalfView copy = known == there.files.end() ? HalfView{} : half_view(known->second);
      // Between halves any two tombstones are alike. Here the source's versions for an UNDELETE would go.
      if (own.deleted && copy.deleted && own.head != copy.head) own.deleted = copy.deleted = false;
      const HalvesPlan plan = compare_halves(own, copy);
      if (!plan.set_aside && !plan.job && !plan.metadata) continue;
      const Version head = from_wire(file.head());
      auto [at, fresh] = wanted.try_emplace(id, Wanted{.file = FileId{id}, .from = head, .listed = head});
      if (plan.job) at->second.from = std::min(at->second.from, plan.from);
      at->second.anew |= plan.set_aside;
      at->second.name |= plan.metadata;
    }
    for (const auto& [id, file] : there.files) {
      // Its source failed before anybody else had it.
      if (!here.files.contains(id)) wanted[id] = {.file = FileId{id}, .anew = true};
    }
  }
  for (auto& [id, file] : wanted) {
    if (file.anew) file.from = {};
    have_[id] = file.from;
    differing_.push_back(file);
  }
  co_return Status{};
}

Task<Result<uint64_t>> PartitionCopy::catch_up(bool hurry) {
  hurry_ = hurry;
  if (!hurry) lack_more_.clear();
  CO_ASSIGN_OR_RETURN(Listing changed, co_await list(source_, 0, std::max<uint64_t>(looked_upto_, 1)));
  std::vector<Wanted> wanted;
  for (const auto& [id, file] : changed.files) {
    const Version head = from_wire(file.head());
    if (have_[id] != head) wanted.push_back({.file = FileId{id}, .from = have_[id], .listed = head});
  }
  const uint64_t count = wanted.size();
  CO_RETURN_IF_ERROR(co_await bring_all(std::move(wanted)));
  if (aside_due_) CO_RETURN_IF_ERROR(co_await bring_aside());
  looked_upto_ = changed.lsn;
  co_return count;
}

Task<Status> PartitionCopy::bring_all(std::vector<Wanted> wanted) {
  for (size_t at = 0; at < wanted.size(); at += kFilesCopiedAtOnce) {
    const size_t end = std::min(wanted.size(), at + kFilesCopiedAtOnce);
    std::vector<Wanted> some(wanted.begin() + static_cast<long>(at), wanted.begin() + static_cast<long>(end));
    size_t left = some.size();
    for (int attempts = 0; !some.empty();) {
      CO_RETURN_IF_ERROR(co_await bring(&some));
      attempts = std::exchange(comes_in_parts_, false) || some.size() < left ? 0 : attempts + 1;
      progress_.advanced |= attempts == 0;
      progress_.files_left -= std::min<uint64_t>(progress_.files_left, left - some.size());
      left = some.size();
      if (attempts == kAttemptsToCopy) co_return co_await why_stuck(some.front());
    }
  }
  co_return Status{};
}

// Among others a file that cannot be read is only left out. Alone it is refused with the reason.
Task<Status> PartitionCopy::why_stuck(Wanted file) {
  std::vector<Wanted> alone{file};
  CO_RETURN_IF_ERROR(co_await relay(&alone));
  co_return fail(Code::kUnavailable,
                 fmt::format("file {:016x} cannot be copied to {}", number(file.file), targets_.front()));
}

Status PartitionCopy::may_go_on() const {
  const PartitionMove* move = catalogue_->partition_move(move_.id);
  if (move != nullptr && move->state == MoveState::kCopying) return {};
  return fail(Code::kUnavailable, "the move was given up");
}

Status PartitionCopy::check_room() const {
  for (const std::string& target : targets_) {
    const ServerLink* link = links_->find(target);
    if (link == nullptr || link->last_heartbeat.server().empty()) continue;
    const uint64_t free_bytes = link->last_heartbeat.disk_free_bytes();
    if (is_nearly_full(free_bytes, free_bytes + link->last_heartbeat.space().stored()))
      return fail(Code::kNoSpace, "the disk of " + target + " is nearly full");
  }
  return {};
}

PartitionCopy::Wanted PartitionCopy::anew(const Wanted& file) {
  return {.file = file.file, .anew = true, .name = true, .listed = file.listed};
}

// A round that ran after a file that is written as fast as it travels would never end.
bool PartitionCopy::is_left_to_next_round(const Wanted& file) const {
  return !hurry_ && file.listed && file.from >= file.listed;
}

// Not what is to come slowly: that is paced chunk by chunk.
bool PartitionCopy::encloses(const Wanted& file) const {
  return file.from && !lack_more_.contains(file.file) && (hurry_ || !pace_->limited());
}

// What was asked for did not go onto what a target has. All comes again, unless only a guess may be at fault.
PartitionCopy::Wanted PartitionCopy::after_misfit(const Wanted& file) {
  if (!encloses(file)) return anew(file);
  lack_more_.insert(file.file);
  return file;
}

// As much of these as goes in one call; what is left of them stays.
Task<Status> PartitionCopy::bring(std::vector<Wanted>* wanted) {
  CO_RETURN_IF_ERROR(may_go_on());
  CO_RETURN_IF_ERROR(check_room());
  aside_due_ |= std::ranges::any_of(*wanted, &Wanted::anew);
  if (direct_ && !hurry_ && pull_.is_possible()) {
    co_await pace_->take(0, move_.from, move_.to);
    const Status pulled = co_await pull(wanted);
    if (pulled) co_return pulled;
    pull_.failed(pulled.error());
  }
  co_return co_await relay(wanted);
}

Task<Status> PartitionCopy::pull(std::vector<Wanted>* wanted) {
  std::vector<PartitionPull::Item> items;
  for (const Wanted& file : *wanted)
    items.push_back({.file = file.file, .from = file.from, .anew = file.anew, .enclose = encloses(file)});
  const Instant asked = env_.clock.now();
  CO_ASSIGN_OR_RETURN(const auto pulled, co_await pull_.pull(std::move(items)));
  wire::ApplyRequest names;
  names.set_arriving(move_.begun);
  std::vector<Wanted> left;
  for (size_t i = 0; i < wanted->size(); ++i) {
    Wanted file = (*wanted)[i];
    const PartitionPull::Pulled& got = pulled[i];
    const bool in_part = got.fetched == wire::FetchedFile::NOT_YET;
    const bool gone = !in_part && got.fetched != wire::FetchedFile::OK;
    if (got.misfits || (gone && file.from)) {
      left.push_back(gone ? anew(file) : after_misfit(file));
      continue;
    }
    if (got.upto) file.from = got.upto;
    if (got.upto || !in_part) file.anew = false;
    have_[number(file.file)] = file.from;
    if (in_part && !(got.upto && is_left_to_next_round(file))) {
      // Chunks alone may take all the time of a call. What cannot be read is left out at once.
      comes_in_parts_ |= got.upto || env_.clock.now() - asked > kLongPull;
      left.push_back(file);
      continue;
    }
    const uint64_t named = got.upto ? got.named : UINT64_MAX;
    add_name(file.file, file.name ? 0 : named, &names);
  }
  std::set<uint64_t> misfits;
  CO_RETURN_IF_ERROR(co_await apply(std::move(names), {}, &misfits));
  *wanted = std::move(left);
  co_return Status{};
}

// By way of here.
Task<Status> PartitionCopy::relay(std::vector<Wanted>* wanted) {
  // It stays in memory here until both halves have it, and a move that seemed small may have a long past.
  const auto copies = std::ranges::count(catalogue_->moves() | std::views::values, MoveState::kCopying,
                                         &PartitionMove::state);
  fetch_.bytes =
      std::clamp<uint64_t>(kFetchedByAll / std::max<uint64_t>(copies, 1), fetch_.bytes_min, fetch_.bytes);
  wire::FetchRequest fetch;
  fetch.set_bytes_max(hurry_ ? kCopiedBytes : fetch_.bytes);
  for (const Wanted& file : *wanted) {
    auto* item = fetch.add_items();
    item->set_file_id(number(file.file));
    *item->mutable_from() = to_wire(file.from);  // Up to the newest.
    item->set_enclose(encloses(file));
  }
  auto share = co_await line()->take(fetch_.bytes);
  const Instant asked = env_.clock.now();
  CO_ASSIGN_OR_RETURN(auto fetched,
                      co_await call_server<wire::FetchReply>(links_, source_, wire::FETCH, fetch));
  slowest_ = env_.clock.now() - asked;
  const uint64_t size = fetched.ByteSizeLong();
  share->went_unused();  // The targets' lines may be narrower.
  share.reset();
  if (fetched.files_size() != static_cast<int>(wanted->size()))
    co_return fail(Code::kInternal, source_ + " answered for other files");
  wire::ApplyRequest apply;
  apply.set_arriving(move_.begun);
  std::vector<Wanted> left;
  std::map<uint64_t, Wanted> came;  // If it fits: what is left of each.
  Enclosures enclosed;
  bool comes_short = false;
  for (size_t i = 0; i < wanted->size(); ++i) {
    Wanted file = (*wanted)[i];
    auto& got = *fetched.mutable_files(static_cast<int>(i));
    const bool in_part = got.outcome() == wire::FetchedFile::NOT_YET;
    if (in_part && got.versions_size() == 0) {
      left.push_back(file);
      continue;
    }
    comes_short |= in_part;
    if (!in_part && got.outcome() != wire::FetchedFile::OK && file.from) {
      // What the target has is not in the source's line any more: all of it once again.
      file.from = {};
      file.anew = true;
      left.push_back(file);
      continue;
    }
    if (file.anew) apply.add_anew(number(file.file));
    file.anew = false;
    if (got.has_enclosed()) enclosed[number(file.file)] = std::move(*got.mutable_enclosed());
    uint64_t named = UINT64_MAX;  // Nothing of its name is to be told.
    for (auto& version : *got.mutable_versions()) {
      file.from = from_wire(version.version());
      named = version.name().meta_version();
      *apply.add_items()->mutable_version() = std::move(version);
    }
    const bool goes_on = in_part && !is_left_to_next_round(file);
    if (!goes_on) add_name(file.file, file.name ? 0 : named, &apply);
    file.name = file.name && goes_on;
    came[number(file.file)] = file;
    if (goes_on) left.push_back(file);
  }
  const auto anew = apply.anew();
  const uint64_t named_upto = catalogue_->applied_index();
  std::set<uint64_t> misfits;
  CO_RETURN_IF_ERROR(co_await this->apply(std::move(apply), std::move(enclosed), &misfits));
  fetch_.carried(size, slowest_, size > fetch_.bytes / 2);
  // It seemed small, but has a long past. Versions without content count for more than they take on the line.
  if (comes_short && slowest_ < fetch_.quick)
    fetch_.bytes = std::max(fetch_.bytes, std::min(4 * fetch_.bytes, kFetchedOfLongPast));
  // A name that the queue has brought meanwhile went with the first copy.
  wire::ApplyRequest renamed;
  renamed.set_arriving(move_.begun);
  for (const uint64_t id : anew) add_name(FileId{id}, named_upto, &renamed);
  CO_RETURN_IF_ERROR(co_await this->apply(std::move(renamed), {}, &misfits));
  for (const auto& [id, file] : came) {
    if (!misfits.contains(id)) {
      comes_in_parts_ |= file.from > have_[id];
      have_[id] = file.from;
      continue;
    }
    std::erase_if(left, [&](const Wanted& one) { return one.file == file.file; });
    // First, so that the next call gets on with it and does not make another wrong guess.
    left.insert(left.begin(), after_misfit(*std::ranges::find(*wanted, file.file, &Wanted::file)));
  }
  *wanted = std::move(left);
  co_return Status{};
}

// The newest one, if it is newer than what a version brings along.
void PartitionCopy::add_name(FileId file, uint64_t known, wire::ApplyRequest* request) {
  auto node = catalogue_->node(file);
  if (node && node->kind == NodeKind::kFile && node->meta_version > known) {
    *request->add_items()->mutable_name() = name_record(*catalogue_, *node);
  }
}

Task<Status> PartitionCopy::carry_chunks_from(std::string source, wire::VersionRecord version) {
  ServerChunks from(links_, std::move(source), version);
  SeveralTargets to(&env_.executor);
  for (const std::string& target : targets_)
    to.add(target, std::make_unique<Receiving>(this, target, version));
  auto carrying = carry_chunks(&env_.executor, &from, &to, version, {.line = line()});
  co_return co_await carrying;
}

// `request` outlives it.
Task<void> PartitionCopy::apply_at(std::string target, const wire::ApplyRequest* request,
                                   Result<wire::ApplyReply>* reply) {
  const auto share = co_await line()->take(request->ByteSizeLong());
  const Instant sent = env_.clock.now();
  *reply = co_await call_server<wire::ApplyReply>(links_, std::move(target), wire::APPLY, *request);
  slowest_ = std::max(slowest_, env_.clock.now() - sent);
}

Task<Status> PartitionCopy::apply_part(wire::ApplyRequest request, const Enclosures* enclosed,
                                       std::set<uint64_t>* misfits) {
  std::vector<const wire::VersionRecord*> versions;
  for (const auto& item : request.items()) {
    if (!enclosed->contains(item.version().file_id())) versions.push_back(&item.version());
  }
  auto carrying = carry_all(&env_.executor, std::move(versions),
                            std::bind_front(&PartitionCopy::carry_chunks_from, this, source_));
  CO_RETURN_IF_ERROR(co_await carrying);
  std::vector<Result<wire::ApplyReply>> replies(targets_.size());
  TaskGroup applying(env_.executor);
  for (size_t i = 0; i < targets_.size(); ++i) applying.spawn(apply_at(targets_[i], &request, &replies[i]));
  co_await applying.join();
  for (size_t i = 0; i < targets_.size(); ++i) {
    if (!replies[i]) co_return fail(replies[i].error().code, targets_[i] + ": " + replies[i].error().message);
    if (replies[i]->outcomes_size() != request.items_size())
      co_return fail(Code::kInternal, targets_[i] + " answered for other versions");
    for (int k = 0; k < request.items_size(); ++k) {
      const auto& outcome = replies[i]->outcomes(k);
      if (outcome.outcome() == wire::ApplyOutcome::REFUSED)
        co_return fail(Code::kUnavailable, targets_[i] + ": " + outcome.text());
      if (!is_taken(outcome)) misfits->insert(request.items(k).version().file_id());
    }
  }
  for (const auto& chunk : request.enclosed().chunks()) progress_.relayed_bytes += chunk.content().size();
  co_return Status{};
}

// In parts, each version soon behind its chunks: a server does not keep those for long that no version names.
Task<Status> PartitionCopy::apply(wire::ApplyRequest request, Enclosures enclosed,
                                  std::set<uint64_t>* misfits) {
  if (request.items_size() == 0 && request.anew_size() == 0) co_return Status{};
  if (!hurry_) co_await pace_->take(targets_.size() * request.ByteSizeLong(), move_.from, move_.to);
  wire::VersionRecord before;
  for (int at = 0; at < request.items_size() || request.anew_size() > 0;) {
    wire::ApplyRequest part;
    part.set_arriving(request.arriving());
    part.mutable_anew()->Swap(request.mutable_anew());
    for (uint64_t bytes = 0, name_bytes = 0; at < request.items_size() && name_bytes < kNameBytesAtOnce;
         ++at) {
      auto& item = *request.mutable_items(at);
      name_bytes += item.name().ByteSizeLong();
      if (const auto chunks = enclosed.find(item.version().file_id()); chunks != enclosed.end()) {
        for (auto& chunk : *chunks->second.mutable_chunks())
          *part.mutable_enclosed()->add_chunks() = std::move(chunk);
        chunks->second.Clear();
      } else if (is_big(item.version())) {
        const uint64_t more = bytes_to_carry(item.version(), &before);
        if (bytes > 0 && bytes + more > kCopiedBytes) break;
        bytes += more;
        before = item.version();
      }
      *part.add_items() = std::move(item);
    }
    CO_RETURN_IF_ERROR(co_await apply_part(std::move(part), &enclosed, misfits));
  }
  co_return Status{};
}

// Versions that diverged once, and are kept beside the line. Only a returning half brings new ones, and then
// this is begun anew.
Task<Status> PartitionCopy::bring_aside() {
  aside_due_ = false;
  for (auto at = apart_.begin(); at != apart_.end();) {
    const Status kept = co_await keep_aside(other_, at->file_id(), at->version(), Asked::kWhole);
    const bool damaged = is_unreadable(kept) && !disk_cannot_read(kept.error());  // Nobody could repair it.
    if (!kept && !damaged) co_return kept;
    if (damaged)
      log_warning("a version of a deleted file that only " + other_ +
                  " has cannot be read: " + kept.error().to_string());
    at = damaged ? apart_.erase(at) : std::next(at);
  }
  CO_ASSIGN_OR_RETURN(AsideFiles here, co_await list_aside(links_, source_, move_.partition));
  for (const auto& [file, versions] : here)
    CO_RETURN_IF_ERROR(co_await keep_all_aside(FileId{file}, versions));
  co_return co_await bring_lone_aside(std::move(here));
}

// What the source's other half could not read at its return is set aside there alone.
Task<Status> PartitionCopy::bring_lone_aside(AsideFiles at_source) {
  const Server* partner = catalogue_->half(source_).partner;
  if (partner == nullptr || partner->store_id.empty()) co_return Status{};
  const std::string other = partner->name;
  CO_ASSIGN_OR_RETURN(const AsideFiles there, co_await list_aside(links_, other, move_.partition));
  for (const auto& [file, versions] : only_in(there, at_source)) {
    if (!catalogue_->node(file) && !catalogue_->deleted_node(file)) continue;  // Purged.
    for (const Version version : versions) {
      Status kept = co_await keep_aside(other, number(file), to_wire(version), Asked::kIfThere);
      if (is_unreadable(kept))
        kept = co_await keep_aside(other, number(file), to_wire(version), Asked::kWhatIsLeft);
      CO_RETURN_IF_ERROR(kept);
    }
  }
  co_return Status{};
}

// Small ones go many at once. From the first on that is big or cannot be read, they go one by one.
Task<Status> PartitionCopy::keep_all_aside(FileId file, std::vector<Version> versions) {
  std::span left(versions);
  // Many moves share a line that may be narrow.
  LineBudget page{1, 1, kWholePageBytes, std::chrono::milliseconds(300)};
  while (left.size() > 1) {
    const Instant asked = env_.clock.now();
    auto some = co_await fetch_versions(links_, source_, file, left, page.bytes);
    if (!some && some.error().code == Code::kUnavailable) co_return std::unexpected(some.error());
    if (!some || is_big(some->front())) break;
    wire::KeepAsideRequest keep;
    keep.mutable_versions()->Assign(some->begin(), std::ranges::find_if(*some, is_big));
    left = left.subspan(static_cast<size_t>(keep.versions_size()));
    const uint64_t bytes = keep.ByteSizeLong();
    CO_RETURN_IF_ERROR(co_await keep_at_targets(source_, std::move(keep)));
    page.carried(bytes, env_.clock.now() - asked, /*more_waited=*/true);
    if (!hurry_) co_await pace_->take(targets_.size() * bytes, move_.from, move_.to);
  }
  for (const Version version : left)
    CO_RETURN_IF_ERROR(co_await keep_aside_of_either(number(file), to_wire(version)));
  co_return Status{};
}

// Its content is given up only when the source's other half cannot give it either.
Task<Status> PartitionCopy::keep_aside_of_either(uint64_t file, wire::VersionNumber number) {
  Status kept = co_await keep_aside(source_, file, number, Asked::kIfThere);
  if (!is_unreadable(kept)) co_return kept;
  if (const Server* other = catalogue_->half(source_).partner; other != nullptr && !other->store_id.empty()) {
    kept = co_await keep_aside(other->name, file, number, Asked::kWhole);
    if (!is_unreadable(kept)) co_return kept;
  }
  co_return co_await keep_aside(source_, file, number, Asked::kWhatIsLeft);
}

Task<Status> PartitionCopy::keep_aside(std::string source, uint64_t file, wire::VersionNumber number,
                                       Asked asked) {
  wire::FetchRequest fetch;
  auto* item = fetch.add_items();
  item->set_file_id(file);
  *item->mutable_to() = std::move(number);
  item->set_alone(true);
  item->set_for_copy(asked == Asked::kWhatIsLeft);
  CO_ASSIGN_OR_RETURN(auto fetched,
                      co_await call_server<wire::FetchReply>(links_, source, wire::FETCH, fetch));
  if (fetched.files_size() != 1) co_return fail(Code::kInternal, source + " answered for other files");
  if (asked == Asked::kWhole && fetched.files(0).versions().empty())
    co_return fail(Code::kNotFound, source + " does not have it");
  wire::KeepAsideRequest keep;
  keep.mutable_versions()->Swap(fetched.mutable_files(0)->mutable_versions());
  co_return co_await keep_at_targets(std::move(source), std::move(keep));
}

Task<Status> PartitionCopy::keep_at_targets(std::string source, wire::KeepAsideRequest keep) {
  keep.set_arriving(move_.begun);
  for (const auto& version : keep.versions()) {
    if (is_big(version)) CO_RETURN_IF_ERROR(co_await carry_chunks_from(source, version));
  }
  for (const std::string& target : targets_) {
    auto kept = co_await call_server<wire::KeepAsideReply>(links_, target, wire::KEEP_ASIDE, keep);
    if (!kept) co_return std::unexpected(kept.error());
  }
  co_return Status{};
}

}  // namespace understudy
