// What only a lost disk had, or a part of one. The acting primary's own jobs tell of versions that the other half
// alone had when it went; once that half is settled, or is given up, nobody waits for
// what is left of them: EVENTS (`lost`), INFO and STATUS name it. So do they with what the acting primary announced, and its
// damaged log does not have any more.
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/server_calls.h"
#include "nm/servers/server_links.h"

namespace understudy {

class Catalogue;
struct Job;
struct Node;

// Adds the end of that job's versions to the JobsDone of `command`.
wire::JobDone* end_versions(const Job& job, wire::Command* command);

// The same of jobs of the acting primary, the target of `command`, whose versions its other half `holder` has settled (empty: that one is gone).
// SYNC compares with a file's row, so none is left to tell of another content than the newest: it is renewed, or else the file counts as lost,
// if the holder could not give that content. After an error `command` has the jobs that could be decided. `rescued`: null, or it spares some looks.
Task<Status> end_settled(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, std::string holder, std::vector<Job> jobs,
                         const Fates* rescued, wire::Command* command);

// `source` acts; `target` is its other half, compared and settled by now, or gone for good. All pointers outlive it.
Task<Status> settle_lost(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, std::string source, std::string target,
                         bool gone);

// Ends the jobs of the acting primary for versions that it has: the failover came before its confirmation, or a rescue
// was cut short behind them.
Task<Status> settle_held(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, std::string acting);

// STALE_EPOCH, so that the client asks again: the acting primary of that pair has lost a version of the file that is promised as a hint. No other hint
// fits behind that one, so no sync write of the file can be confirmed while the other half is away.
Status check_hints_fit(Catalogue* catalogue, PairId pair, FileId file);

// Whether neither half has it any more, nor had it in the line of its head.
bool lost_on_both(const wire::MemberStatReply& here, const wire::MemberStatReply& there, Version version);

// The newest version of the file that its acting primary lacks, or that is lost, as far as the log knows; or none.
Version known_to_be_missing(Catalogue* catalogue, const Node& file);

// `damaged` would be the newest content at `source`, which acts and stands at `head`, but its other half cannot give it. It is among `ahead`,
// which only that half has, and which outlive the call.
// If it was never announced, it is now: so it counts as missing, and then as lost. CONFLICT, UNAVAILABLE: the file has changed meanwhile.
Task<Status> announce_damaged(Catalogue* catalogue, Proposer* proposer, ServerLinks* links, std::string source, Version head,
                              const std::vector<wire::VersionRecord>* ahead, wire::VersionRecord damaged);

// That version was on `source` only, which acts, and is damaged where it stood; `left` is what it has.
Task<Status> tell_damaged(Catalogue* catalogue, Proposer* proposer, std::string source, Job job, wire::MemberStatReply left);

}  // namespace understudy
