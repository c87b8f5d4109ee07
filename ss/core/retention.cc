#include "ss/core/retention.h"

#include <algorithm>

namespace understudy {
namespace {

using namespace std::chrono_literals;

int64_t microseconds(std::chrono::milliseconds time) { return time.count() * 1000; }

}  // namespace

HeldBytes& HeldBytes::operator+=(const HeldBytes& other) {
  past += other.past;
  named += other.named;
  unreplicated += other.unreplicated;
  read += other.read;
  deleted += other.deleted;
  return *this;
}

bool is_expired(int64_t deleted_us, const RetentionFacts& facts) {
  return facts.retention.deleted.count() >= 0 && facts.now_us - deleted_us >= microseconds(facts.retention.deleted);
}

RetentionPlan choose_trims(const std::vector<PastVersion>& line, const RetentionFacts& facts, RetentionPassed* passed) {
  RetentionPlan plan;
  RetentionPassed whole;
  RetentionPassed& before = passed ? *passed : whole;
  const Retention& retention = facts.retention;
  if (!before.begun) before.expired = facts.deleted && !line.empty() && is_expired(line[0].time_us, facts);
  const bool expired = before.expired;
  const auto due_at = [&plan](int64_t time_us) { plan.due_us = std::min(plan.due_us, time_us); };
  if (!before.begun && facts.deleted && !line.empty() && !expired && retention.deleted.count() >= 0)
    due_at(line[0].time_us + microseconds(retention.deleted));
  for (size_t i = 0; i < line.size(); ++i) {
    const PastVersion& at = line[i];
    const bool head = !before.begun;
    if (!head && !before.last.checkpoint) before.replaced_us = before.last.time_us;
    // An epoch's first and last ones tell how far an old copy of the other half is in this line.
    const bool joins_epochs = at.version.counter == 1 || before.last.version.epoch != at.version.epoch;
    before.begun = true;
    before.last = at;
    const bool shared = at.end <= facts.replicated;
    const bool newest_common = shared && !before.met_common;
    before.met_common |= shared;
    if (at.trimmed) {
      const bool old = facts.now_us - at.time_us >= microseconds(kRecordsKept);
      // It tells until when a checkpoint's content was the newest, and so which readers may see that.
      const bool ends_named = !expired && (i + 1 == line.size() || line[i + 1].checkpoint);
      if (at.first || at.carries_name || head || ends_named || joins_epochs) continue;
      if (old && shared && !newest_common && !at.owed) {
        plan.steps.push_back({i, true});
      } else {
        due_at(at.time_us + microseconds(kRecordsKept));
      }
      continue;
    }
    if (head) continue;
    bool goes = expired;
    if (!expired && !at.named) {
      ++before.older;
      // A deleted file's last version is what comes back.
      const bool last_of_deleted = facts.deleted && before.older == 1;
      const bool many = retention.versions != 0 && before.older > retention.versions;
      const bool old = retention.age.count() > 0 && facts.now_us - before.replaced_us >= microseconds(retention.age);
      goes = (many || old) && !last_of_deleted;
      if (retention.age.count() > 0 && !last_of_deleted) due_at(before.replaced_us + microseconds(retention.age));
    }
    if (goes) due_at(kDueNow);
    // What the other half lacks of a file that both are to forget it need not get.
    if (goes && at.being_read) {
      plan.held.read += at.bytes;
    } else if (goes && !expired && (!shared || newest_common)) {
      plan.held.unreplicated += at.bytes;
    } else if (goes) {
      plan.steps.push_back({i, false});
    } else if (facts.deleted) {
      plan.held.deleted += at.bytes;
    } else {
      (at.named ? plan.held.named : plan.held.past) += at.bytes;
    }
  }
  return plan;
}

Duration retention_pass(const Retention& retention) {
  Duration shortest = 40min;
  if (retention.age.count() > 0) shortest = std::min<Duration>(shortest, retention.age);
  if (retention.deleted.count() >= 0) shortest = std::min<Duration>(shortest, retention.deleted);
  return std::clamp<Duration>(shortest / 4, 1s, 10min);
}

Duration rest_after_pass(const Retention& retention, uint64_t versions) {
  Retention by_age = retention;
  by_age.deleted = -1ms;
  if (retention_pass(by_age) == retention_pass(retention)) return {};
  return std::min<Duration>(retention_pass(by_age), static_cast<int64_t>(versions) * 1ms);
}

}  // namespace understudy
