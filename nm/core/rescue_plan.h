// What is to become of the versions of one file that only a returning half has: the
// decision behind a rescue (nm/replication/rescue.h). Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "common/base/types.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

struct RescuePlan {
  // They go onto the acting primary's newest version, and the last of them is the newest again; else
  // they are kept beside its line.
  bool bring = false;
  // For each version of the target: as which one of the acting primary it came back already, by an
  // earlier rescue that was cut short; none: it is yet to come.
  std::vector<Version> came;
  std::set<size_t> stand_ins;  // Those of them for which only a stand-in came.
  // The acting primary's newest content that the target never had, if that is older than the target's newest.
  std::optional<wire::VersionRecord> overtaken{};
  // What the next one to come goes onto.
  enum class Onto : uint8_t { kItsParent, kOvertaken, kTombstone };
  Onto onto = Onto::kItsParent;
  // A request was carried out on both halves, and out of turn here: those that come are not each the parent of the next.
  bool passes_some = false;
  bool has_gaps = false;  // Nor are they if retention has taken some, or behind a stand-in.
};

inline bool is_checkpoint(const wire::VersionRecord& record) { return record.kind() == wire::CHANGE_CHECKPOINT; }

// Of a version in the acting primary's line; see in_place_of().
inline bool is_stand_in(const wire::VersionRecord& record) { return record.more_follow() && !record.has_came_from() && !record.tag().empty(); }

// Of a half's versions, oldest first: those before this index that have no content are passed over. Retention
// has taken it, as far as the partner once had them too.
size_t newest_whole_content(const std::vector<wire::VersionRecord>& versions);

// The content that `version` has or names, which is itself unless `versions` show it to be a checkpoint. None: it is before them.
Version content_of(const std::vector<wire::VersionRecord>& versions, Version version);

// Those of the target's `versions` that are yet to go onto the line, oldest first. A checkpoint is left out if the content
// that it names will not be the newest when its turn comes.
std::vector<const wire::VersionRecord*> yet_to_come(const std::vector<wire::VersionRecord>& versions, const RescuePlan& plan);

// For the next one to come. Unless it goes onto its parent, it is no append to that content and no edit of it, but a put.
void fit_onto_line(RescuePlan* plan, wire::VersionRecord* next);

// What comes for a damaged version: its request, with the content of `whole`. A *stand-in* changes nothing, and its
// tag is the name under which the damaged one is set aside. With a later content it would carry out requests
// that the line does not know yet.
wire::VersionRecord in_place_of(const wire::VersionRecord& damaged, wire::VersionRecord whole, bool stands_in);

// The file stood still at the acting primary if nothing happened there but checkpoints, which change no content,
// and what an earlier rescue brought: versions under the requests that made the target's, in their order.
// After two failovers each half may lack versions of the other. Then what happened there before the target's
// newest content is no change since.
class RescuePlanner {
 public:
  // What the returning half has behind the newest common version, oldest first.
  explicit RescuePlanner(const std::vector<wire::VersionRecord>& target);
  // The same of the acting primary, one by one: that is all that was written during the absence.
  void see(const wire::VersionRecord& change);
  const RescuePlan& plan() const { return plan_; }

 private:
  bool was_brought(const wire::VersionRecord& change) const;  // For one of the target's, by an earlier rescue.
  bool lets_them_come(const wire::VersionRecord& change);

  RescuePlan plan_;
  std::multimap<RequestId, size_t> made_by_;    // The target's versions.
  std::vector<std::pair<int64_t, Version>> made_;  // When, and as which.
  std::vector<RequestId> contents_;             // Of those that are no checkpoints and no deletions.
  size_t next_ = 0;                             // Of these: what the acting primary's next change of the content must be.
  Version newest_;                              // Of these.
  Version newest_written_;                      // The same, but no UNDELETE; none: they overtake no content.
  Version named_;                               // What an earlier rescue overtook.
  std::optional<wire::VersionRecord> deleted_;  // What was overtaken, and deleted then.
};

}  // namespace understudy
