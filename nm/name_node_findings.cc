// How the cluster hears of a name node's disk: what its scrubbers find, and that it is full or hangs.
#include "common/base/amounts.h"
#include "common/base/log.h"
#include "common/env/env_util.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue_scrub.h"
#include "nm/disk_news.h"
#include "nm/disk_scrub.h"
#include "nm/name_node.h"
#include "nm/raft/member_links.h"
#include "nm/raft/raft_node.h"
#include "nm/replication/hint_store.h"
#include "nm/servers/told_troubles.h"

namespace understudy {
namespace {

constexpr Duration kDiskLookedAtEvery = std::chrono::seconds(2);
constexpr int kLooksUntilSure = 30;  // Counted, because a process that was suspended has not waited.

}  // namespace

Task<Result<HintStore*>> NameNode::hints_if_any() {
  auto is_listed = [this](bool sync) { return catalogue_->hints_outside(sync, me_.id, kNoLsn, kNoLsn) > 0; };
  if (!hint_store_ && !env_.disk.info(options_.folder + "/hints") && !is_listed(false) && !is_listed(true))
    co_return nullptr;
  CO_RETURN_IF_ERROR(co_await open_hints());
  co_return hint_store_.get();
}

// A log cannot tell by itself that it was longer. Its end is looked at before other hints take those
// positions; its beginning only by a leader, because a catalogue that is behind still lists what was trimmed.
void NameNode::look_for_lost_hints(LogSide side) {
  for (const bool sync : {false, true}) {
    const Lsn begin = side == LogSide::kBeginning ? hint_store_->begin(sync) : kNoLsn;
    const Lsn end = side == LogSide::kEnd ? hint_store_->end(sync) : Lsn{INT64_MAX};
    const uint64_t lost = catalogue_->hints_outside(sync, me_.id, begin, end);
    if (lost > 0) found_on_disk(false, hints_are_damaged(sync, "by the loss of " + counted(lost, "version")));
  }
}

void NameNode::found_on_disk(bool repaired, std::string text) {
  log_error((repaired ? "repaired: " : "damaged: ") + text);
  wire::DiskFinding* finding = untold_.add_findings();
  finding->set_repaired(repaired);
  finding->set_text(std::move(text));
}

// Only the one that leads can write an event, and answers STATUS.
Task<void> NameNode::tell_of_disk() {
  while (true) {
    co_await sleep_for(env_, DiskNews::kToldEvery);
    untold_.set_catalogue_damage(catalogue_scrub_->damage());
    const int count = untold_.findings_size();
    if (count == 0 && untold_.catalogue_damage().empty()) continue;
    if (leading_) {
      disk_news_->heard(me_.name(), has_others(), untold_);
    } else {
      auto telling = members_->ask(raft_->raft().leader(), wire::DISK_NEWS, untold_.SerializeAsString(),
                                   DiskNews::kToldEvery);
      const auto told = co_await telling;
      // An older program does not know the call.
      if (!told && told.error().code != Code::kInvalid) continue;
    }
    untold_.mutable_findings()->DeleteSubrange(0, count);
  }
}

bool NameNode::lacks_room_for_names() {
  raft_->look_at_space();
  return raft_->raft().room() != raft::Room::kEnough;
}

// Names are refused before the reserve, which tells of itself, is drawn on. The room goes up and down with
// the catalogue's checkpoints, so it has to last.
Task<void> NameNode::watch_room() {
  for (int looks_with_room = 0, looks_wanted = 1;;) {
    co_await sleep_for(env_, kDiskLookedAtEvery);
    const bool full = lacks_room_for_names();
    const bool whole = reserve_.held_bytes() >= reserve_.wanted_bytes();
    looks_with_room = full || !whole ? 0 : std::min(looks_with_room + 1, kLooksUntilSure);
    const bool is_news = troubles_->is_full(me_.name()) ? looks_with_room >= looks_wanted : full;
    if (!is_news || reserve_.drawn()) continue;
    looks_wanted = full ? kLooksUntilSure : 1;
    wire::Command command;
    command.mutable_add_events();
    auto* event = command.add_events();
    event->set_kind(full ? "disk-full" : "disk-has-room");
    event->set_server(me_.name());
    event->set_text(me_.name() + (full ? ": the disk is full; make room" : ": the disk has room"));
    (void)co_await propose(std::move(command));
  }
}

// No event can be written then, so only --notify hears of it.
Task<void> NameNode::watch_proposals() {
  uint64_t ended_before = 0;
  for (int looks = 0;;) {
    co_await sleep_for(env_, kDiskLookedAtEvery);
    const Attempts proposals = raft_->metrics().proposals;
    const bool none_done = std::exchange(ended_before, proposals.done) == proposals.done;
    looks = none_done && proposals.active > 0 ? std::min(looks + 1, kLooksUntilSure + 1) : 0;
    if (looks != kLooksUntilSure || !event_watcher_) continue;
    wire::Event event;
    event.set_time_us(env_.clock.wall().time_since_epoch().count());
    event.set_kind("disk-hangs");
    event.set_server(me_.name());
    event.set_text(
        me_.name() +
        ": its log has taken no change for a minute, so no server can fail over; look at its disk");
    event_watcher_(event);
  }
}

}  // namespace understudy
