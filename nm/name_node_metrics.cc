// The name node as those see it who watch it: its metrics, and each event soon after it has happened.
#include "common/env/disk_metrics.h"
#include "common/env/env_util.h"
#include "common/wire/understudy.pb.h"
#include "nm/calls/balancer.h"
#include "nm/calls/cluster_calls.h"
#include "nm/calls/group_calls.h"
#include "nm/calls/trust_calls.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue_scrub.h"
#include "nm/failover/failover_driver.h"
#include "nm/failover/halves_keeper.h"
#include "nm/moves/partition_moves.h"
#include "nm/name_node.h"
#include "nm/raft/raft_node.h"

namespace understudy {
namespace {

constexpr uint32_t kEventsAtOnce = 256;
constexpr int kEventPagesAtOnce = 64;
constexpr auto kNoLeaderToldAfter = std::chrono::seconds(30);  // The machines may start one after the other.
constexpr auto kToldOnceMore = std::chrono::seconds(10);

// What of a member is one number.
struct MemberGauge {
  const char* name;
  const char* help;
  uint64_t (*value)(const wire::MemberStatus& member);
};
constexpr MemberGauge kMemberGauges[] = {
    {"member_up", "1: it is connected, and its heartbeats come.",
     [](auto& m) -> uint64_t {
       return m.state() == wire::MemberStatus::ALIVE || m.state() == wire::MemberStatus::RETURNING;
     }},
    {"member_unreachable", "1: the name node cannot connect to the address that clients are given for it.",
     [](auto& m) -> uint64_t { return m.address_unreached(); }},
    {"member_in_sync", "1: it has everything that was announced.",
     [](auto& m) -> uint64_t { return m.in_sync(); }},
    {"member_acting", "1: it acts as primary of its pair.",
     [](auto& m) -> uint64_t { return m.acting_primary(); }},
    {"member_jobs", "Versions and names that it is yet to get.", [](auto& m) { return m.jobs(); }},
    {"member_job_bytes", "Bytes of these.", [](auto& m) { return m.job_bytes(); }},
    {"member_hints", "Versions that the name node keeps for it, with their content.",
     [](auto& m) { return m.hints(); }},
    {"member_hint_bytes", "Bytes of these.", [](auto& m) { return m.hint_bytes(); }},
    {"member_resync_files", "Files that its resync is yet to bring; 0: none is under way.",
     [](auto& m) { return m.resync_total() - std::min(m.resync_total(), m.resync_done()); }},
    {"member_damaged_records", "Records of its disk found damaged and not repaired yet.",
     [](auto& m) { return m.scrub().damaged(); }},
    {"member_disk_free_bytes", "Free on its disk, as it told last.",
     [](auto& m) { return m.disk_free_bytes(); }},
    {"member_disk_reserve_bytes", "Held back on its disk for deletions, when others fill it.",
     [](auto& m) { return m.reserve_bytes(); }},
    {"member_disk_reserve_wanted_bytes", "How much that is to be.",
     [](auto& m) { return m.reserve_wanted_bytes(); }},
    {"member_set_aside_versions", "Versions that are on it alone, beside the newest ones.",
     [](auto& m) { return m.divergent(); }},
};

struct PairGauge {
  const char* name;
  const char* help;
  uint64_t (*value)(const wire::PairStatus& pair);
};
constexpr PairGauge kPairGauges[] = {
    {"pair_epoch", "The epoch of its acting primary; a greater one began with each failover or hand-over.",
     [](auto& p) { return p.epoch(); }},
    {"pair_serving", "1: it takes writes.", [](auto& p) -> uint64_t { return p.serving(); }},
    {"pair_at_risk_files", "Files whose newest version is on one half only.",
     [](auto& p) { return p.files_at_risk(); }},
    {"pair_at_risk_bytes", "Bytes of these.", [](auto& p) { return p.bytes_at_risk(); }},
    {"pair_lost_files", "Files whose newest version was lost with a disk, and that nobody has written since.",
     [](auto& p) { return p.lost_files(); }},
    {"pair_partitions", "Partitions, of 1024, of which it has files, or may get some.",
     [](auto& p) -> uint64_t { return p.partitions(); }},
    {"pair_retiring", "1: its files are moving to the other pairs.",
     [](auto& p) -> uint64_t { return p.retiring(); }},
    {"pair_halves_differ", "1: the last comparison of its halves found a difference, which is being settled.",
     [](auto& p) -> uint64_t { return p.halves_differ(); }},
};

}  // namespace

void NameNode::set_event_watcher(std::optional<uint64_t> after,
                                 std::function<void(const wire::Event&)> watcher) {
  last_event_ = after;
  event_watcher_ = std::move(watcher);
}

// New is what comes from here on. One that begins to lead tells the last seconds of the leader before it once
// more: that one may not have come to it.
void NameNode::begin_to_watch_events(int64_t led_until_us) {
  const uint64_t last = catalogue_->last_event();
  if (has_others()) {
    told_before_us_ = led_until_us - std::chrono::microseconds(kToldOnceMore).count();
    last_event_ = std::max(last_event_.value_or(0), last - std::min<uint64_t>(last, kEventsAtOnce));
  }
  watch_events();
}

void NameNode::watch_events() {
  const uint64_t last = catalogue_->last_event();
  // An older copy of the folder counts from further back.
  if (!last_event_ || *last_event_ > last) last_event_ = last;
  // A loss can bring a million events, and the next alarm stands behind them.
  for (int page = 0; page < kEventPagesAtOnce && *last_event_ < last; ++page) {
    for (const EventRow& row : catalogue_->events(*last_event_, kEventsAtOnce)) {
      last_event_ = row.id;
      wire::Event event;
      if (!event.ParseFromString(row.content) || event.time_us() < told_before_us_) continue;
      event.set_id(row.id);
      ++events_[event.kind()];
      if (event_watcher_) event_watcher_(event);
    }
  }
}

// Nobody can write an event then, so this one has no number, and only the watcher hears of it.
Task<void> NameNode::watch_for_leader() {
  for (Instant led_at = env_.clock.now();;) {
    co_await sleep_for(env_, std::chrono::seconds(1));
    const bool led = leading_ || !leadership().leader().empty() || !has_others();
    if (led) led_at = env_.clock.now();
    if (led) led_us_ = catalogue_->now_us();
    const bool lacks = env_.clock.now() >= led_at + kNoLeaderToldAfter;
    if (told_no_leader_ ? !led : !lacks) continue;
    told_no_leader_ = !led;
    wire::Event event;
    event.set_time_us(env_.clock.wall().time_since_epoch().count());
    event.set_kind(led ? "leader-back" : "no-leader");
    event.set_server(me_.name());
    event.set_text(me_.name() +
                   (led ? " knows of a leader again" : " knows of no leader: " + nobody_leads().message));
    event_watcher_(event);
  }
}

Status NameNode::ready() const {
  if (stopped_ || !raft_)
    return fail(Code::kUnavailable, stopped_ ? "it is stopping" : "it is still starting");
  if (!leading_) return leadership().leader().empty() ? std::unexpected(nobody_leads()) : Status();
  if (!vouched_for())
    return fail(Code::kUnavailable,
                "no storage server has come yet that can tell whether its folder is the newest copy");
  return {};
}

void NameNode::write_metrics(MetricsPage* page) {
  write_disk_metrics(env_, options_.folder, page);
  page->gauge("clients", "Connections of clients.", crowd_.size());
  page->counter("events_total", "Events, as EVENTS tells them, since this process began.");
  for (const auto& [kind, count] : events_) page->value({{"kind", kind}}, count);
  if (catalogue_scrub_) {
    page->gauge("catalogue_damaged", "1: a page of this name node's catalogue is damaged.",
                !catalogue_scrub_->damage().empty());
  }
  if (raft_) {
    LogMetrics log = raft_->metrics();
    log.snapshots_loaded = fetches_;
    write_log_metrics(log, page);
  }
  if (!cluster_) return;  // What follows is the leader's to say.

  failover_->metrics().write(page);
  group_->write_metrics(page);
  page->caches({{"catalogue_pages", catalogue_->page_counts()}, {"folders", catalogue_->folder_counts()}});

  wire::StatusReply status = cluster_->known_status();
  page->gauge("files", "Files in the store.", status.files());
  page->gauge("folders", "Folders in the store.", status.folders());
  page->gauge("hint_bytes", "Contents kept here for halves that are away.", status.hint_bytes());
  page->gauge("hint_bytes_max", "How much that may be.", status.hint_bytes_max());
  for (auto& pair : *status.mutable_pairs()) {
    pair.set_halves_differ(halves_->compared(pair.pair()).differ);
    for (auto& member : *pair.mutable_members()) {
      if (trust_) trust_->describe(member.server(), &member);
    }
  }
  moves_->tell(&status);
  balancer_->describe(&status);
  page->gauge("balance_left_bytes",
              "What is yet to move between pairs until each has its share, or one that retires has nothing.",
              status.balance_bytes_left());
  for (const PairGauge& gauge : kPairGauges) {
    page->gauge(gauge.name, gauge.help);
    for (const auto& pair : status.pairs()) page->value({{"pair", pair.pair()}}, gauge.value(pair));
  }
  page->gauge("pair_oldest_at_risk_seconds", "How long the oldest of what is on one half only has been so.");
  for (const auto& pair : status.pairs())
    page->seconds({{"pair", pair.pair()}}, std::chrono::milliseconds(pair.oldest_at_risk_ms()));
  for (const MemberGauge& gauge : kMemberGauges) {
    page->gauge(gauge.name, gauge.help);
    for (const auto& pair : status.pairs()) {
      for (const auto& member : pair.members())
        page->value({{"pair", pair.pair()}, {"server", member.server()}}, gauge.value(member));
    }
  }
  page->gauge("member_certificate_expiry_timestamp_seconds",
              "When its certificate ends, in seconds since 1970; it is renewed long before.");
  for (const auto& pair : status.pairs()) {
    for (const auto& member : pair.members()) {
      if (member.certificate_expires_us() == 0) continue;
      page->seconds({{"pair", pair.pair()}, {"server", member.server()}},
                    std::chrono::microseconds(member.certificate_expires_us()));
    }
  }
}

}  // namespace understudy
