// When one of several name nodes gets a whole catalogue for its damaged one (nm/rebuild/mending.h).
//
// Damage that only the scrubber has met stops nothing: the copy comes while this one serves, and it goes on
// serving if none comes. After damage that it has run into, it is away until it has one.
#include <algorithm>

#include "common/base/log.h"
#include "common/base/log_once.h"
#include "common/env/env_util.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue_scrub.h"
#include "nm/joining.h"
#include "nm/name_node.h"
#include "nm/raft/member_links.h"
#include "nm/raft/raft_node.h"

namespace understudy {
namespace {

constexpr Duration kMendAgainMin = std::chrono::seconds(1);
constexpr Duration kMendAgainMax = std::chrono::minutes(10);  // Each try makes another one copy all it has.
constexpr Duration kGiversWithin = std::chrono::seconds(20);
constexpr Duration kMendedLately = std::chrono::minutes(10);

std::vector<NameNodeMember> others_in(const raft::Membership& membership, raft::MemberId self) {
  auto members = name_node_members(membership);
  std::erase_if(members, [self](const NameNodeMember& member) { return member.id == self; });
  return members;
}

}  // namespace

bool NameNode::mended_lately() const { return mended_at_ && env_.clock.now() < *mended_at_ + kMendedLately; }

Task<void> NameNode::fetch_spare_for_damage() {
  LogOnce fetching("the damaged catalogue stays");
  bool told_of_room = false;
  for (Duration again = kMendAgainMin;;) {
    while (catalogue_scrub_->damage().empty()) {
      auto changed = catalogue_scrub_->changed().wait();
      co_await changed;
    }
    co_await sleep_for(env_, again);
    if (!has_others() || mended_lately()) continue;
    again = std::min(again * 2, kMendAgainMax);
    auto givers = others_in(raft_->raft().membership(), me_.id);
    std::erase_if(givers, [this](const NameNodeMember& member) { return raft_->has_forked(member.id); });
    if (auto leader = std::ranges::find(givers, raft_->raft().leader(), &NameNodeMember::id);
        leader != givers.end())
      std::iter_swap(givers.begin(), leader);
    // The log has to reach back to the copy.
    const auto hold = co_await raft_->hold_snapshots();
    auto spare = co_await mending_.fetch(members_.get(), std::move(givers), me_.id, raft_->snapshot_index());
    fetching.heard(spare ? Status() : std::unexpected(spare.error()));
    if (!spare && spare.error().code == Code::kNoSpace && !std::exchange(told_of_room, true))
      found_on_disk(false, "the damaged catalogue stays: " + spare.error().message);
    if (!spare) continue;
    co_await let_another_lead();
    damage_ = Error{Code::kCorrupt, catalogue_scrub_->damage()};
    spare_ = *std::move(spare);
    ended_.try_set({});
    co_return;
  }
}

Task<Result<Mending::Spare>> NameNode::fetch_spare_while_away(const RaftDisk::Found* log_outliving) {
  const auto givers = others_in(log_outliving->membership(), me_.id);
  MemberLinks links(
      env_, [this] { return member_hello(); },
      [this](raft::MemberId from, uint16_t type, Bytes message) {
        return from_member(from, type, std::move(message));
      },
      [](const std::string&) {});
  links.look_also_at(options_.join, [] { return true; });
  links.set_members(givers);
  const Instant end = env_.clock.now() + kGiversWithin;
  for (Duration again = kMendAgainMin / 4;; again *= 2) {
    co_await sleep_for(env_, std::min(again, kGiversWithin / 4));
    auto spare = co_await mending_.fetch(&links, givers, me_.id, log_outliving->snapshot.index);
    if (spare) co_return spare;
    if (env_.clock.now() < end) continue;
    // No copy will ever come then, so a start at a better time would not help.
    std::vector<Address> known = options_.join;
    for (const NameNodeMember& giver : givers) known.push_back(giver.address);
    const auto& entries = log_outliving->entries;
    const uint64_t term = entries.empty() ? log_outliving->snapshot.term : entries.back().term;
    auto asking = was_taken_out(env_, me_, term, &known);
    if (co_await asking) co_return fail(Code::kConflict, me_.name() + " was taken out, as the others say");
    co_return spare;
  }
}

Task<void> NameNode::mend_while_away(const RaftDisk::Found* log_outliving, Promise<Status> done) {
  auto spare = co_await fetch_spare_while_away(log_outliving);
  if (spare) spare_ = *spare;
  done.try_set(spare ? Status() : std::unexpected(spare.error()));
}

// With the log and the catalogue closed. OK: it can be opened again.
Task<Status> NameNode::mend() {
  const Error damage = *std::exchange(damage_, std::nullopt);
  const bool served = spare_.has_value();
  const auto log = co_await RaftNode::look(env_, log_options());
  if (stopped_) co_return Status{};
  if (!log || log->membership().size() < 2) {
    if (served) co_return Status{};
    // It had not got everything yet.
    if (!options_.join.empty() && (!log || log->membership().empty()))
      co_return fail(damage.code, damage.message + kJoinAnew);
    const bool log_too = !log && log.error().code == Code::kCorrupt;
    co_return std::unexpected(
        with_way_back({damage.code, damage.message + (log_too ? "; " + log.error().message : "")}));
  }
  auto give_up = [&](const std::string& why) {
    return fail(Code::kCorrupt, damage.message + "; " + why +
                                    "; see \"The name node's disk is damaged\" in docs/operations.md");
  };
  if (!served) {
    if (mended_lately()) co_return give_up("it was replaced a moment ago, so the disk is failing");
    log_warning(damage.message + "; asking the other name nodes for their catalogue");
    ended_ = Promise<Status>(env_.executor);
    TaskGroup fetching(env_.executor);
    fetching.spawn(mend_while_away(&*log, ended_));
    auto ended = ended_.future();
    const Status fetched = co_await ended;
    if (stopped_) co_return Status{};
    if (!fetched && fetched.error().code == Code::kConflict)
      co_return fail(Code::kCorrupt, damage.message + "; " + fetched.error().message + kJoinAnew);
    if (!fetched) co_return give_up(fetched.error().message);
  }
  const Mending::Spare spare = *std::exchange(spare_, std::nullopt);
  mended_at_ = env_.clock.now();
  if (const Status adopted = co_await mending_.adopt(spare.snapshot, &*log); !adopted) {
    if (!served) co_return give_up(adopted.error().message);
    log_warning("the damaged catalogue stays: " + adopted.error().to_string());
    co_return Status{};
  }
  found_on_disk(true,
                fmt::format("the catalogue was damaged ({}); nothing is lost: it is replaced with that of "
                            "{}, up to entry {}",
                            damage.message, spare.giver, spare.snapshot.index));
  co_return Status{};
}

}  // namespace understudy
