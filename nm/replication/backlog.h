// What was queued for a half at one moment, and whether it has all of that by now.
//
// A job keeps its place while it is carried in parts, and grows with its file. So of a file that is written
// to all the time only those versions count that its job had when it was first looked at.
#pragma once

#include <map>
#include <set>

#include "nm/catalogue/catalogue.h"

namespace understudy {

class Backlog {
 public:
  // `catalogue` outlives it.
  Backlog(Catalogue* catalogue, ServerId target)
      : catalogue_(catalogue), target_(target), last_sequence_(catalogue->last_job_sequence()) {}

  // Of the files in `but` only the names count.
  bool is_done(const std::set<FileId>& but = {}) {
    const auto looked_at = static_cast<uint32_t>(kLookedAt + but.size());
    const std::vector<Job> oldest = catalogue_->jobs(target_, 0, looked_at);
    std::map<FileId, Version> wanted;
    bool done = oldest.size() < looked_at || oldest.back().sequence > last_sequence_;
    for (const Job& job : oldest) {
      if (job.sequence > last_sequence_) break;
      if (job.meta_version == 0 && but.contains(job.object)) continue;
      const auto known = wanted_.find(job.object);
      const Version upto = known == wanted_.end() || !known->second ? job.to : known->second;
      wanted[job.object] = upto;
      done &= upto && job.from >= upto && job.from < job.to && job.meta_version == 0;
    }
    wanted_ = std::move(wanted);
    return done;
  }

 private:
  static constexpr uint32_t kLookedAt = 64;

  Catalogue* catalogue_;
  ServerId target_;
  uint64_t last_sequence_;
  std::map<FileId, Version> wanted_;  // Of the oldest jobs.
};

}  // namespace understudy
