#include "nm/replication/rescue.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/disk_cannot_read.h"
#include "common/base/log.h"
#include "common/base/recovered.h"
#include "common/wire/chunk_carrier.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/lost_versions.h"

namespace understudy {
namespace {

constexpr auto kSoon = std::chrono::milliseconds(300);  // A user waits meanwhile.
constexpr int kAttempts = 3;  // The file may change at the acting primary while it is being brought.

// NOT_FOUND: it was lost with a damaged part of the log.
bool is_beyond_reach(const Error& error, bool damage_may_pass) {
  return error.code == Code::kNotFound || (error.code == Code::kCorrupt && !damage_may_pass);
}

// What the file holds at `head`, or held before that deletion; else an empty content.
Task<Result<wire::VersionRecord>> content_at(ServerLinks* links, std::string server, FileId file, Version head) {
  if (!head) co_return wire::VersionRecord();
  CO_ASSIGN_OR_RETURN(auto record, co_await fetch_version(links, server, file, head));
  if (record.kind() != wire::CHANGE_DELETE) co_return record;
  auto before = co_await fetch_version(links, server, file, from_wire(record.parent()));
  if (before ? !before->trimmed() : before.error().code == Code::kUnavailable) co_return before;
  co_return wire::VersionRecord();
}

// Where a version that `server` has set aside left the line. Those before it that came back stand there under other numbers.
Task<Result<Version>> fork_before(ServerLinks* links, std::string server, FileId file, Version version) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  CO_ASSIGN_OR_RETURN(const auto stat, co_await call_server<wire::MemberStatReply>(links, server, wire::MEMBER_STAT, ask));
  std::set<Version> came_back;
  for (const auto& one : stat.came_back()) came_back.insert(from_wire(one));
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto record, co_await fetch_version(links, server, file, version));
    const Version parent = from_wire(record.parent());
    if (parent >= version || !came_back.contains(parent)) co_return parent;
    version = *came_back.lower_bound({parent.epoch, 0});  // Within an epoch there is one line.
  }
}

Fate fate_of(const wire::VersionRecord& version, Version as) {
  Fate fate{.as = as};
  if (version.kind() == wire::CHANGE_CHECKPOINT) fate.tag = fate.kept_as = version.tag();
  return fate;
}

const wire::VersionRecord* last_content(const std::vector<const wire::VersionRecord*>& headers) {
  const auto last = std::find_if(headers.rbegin(), headers.rend(), [](const auto* header) { return !is_checkpoint(*header); });
  return last == headers.rend() ? nullptr : *last;
}

Fate damaged_fate(const wire::VersionRecord& version) { return {.tag = fate_of(version, {}).tag, .damaged = true}; }

}  // namespace

// A file's line at the acting primary, while versions go onto it.
struct Rescue::Line {
  std::string source;
  Node node;
  Version head;
  RescuePlan plan;
  std::map<Version, Version> came{};  // As which the target's versions stand in it.
  Version last{};                     // The target's newest content that is to come.
  std::optional<Version> missing{};   // If the line lacks an announced version: its content.
};

// The primary may just be getting its lease, or be giving it away, or its disk be full: to be tried again. Nobody
// waits for room for a file that was purged.
Error Rescue::as_passing(FileId file, const Error& error) {
  const bool needs_room = error.code == Code::kNoSpace && (catalogue_->node(file) || catalogue_->deleted_node(file));
  if (needs_room) no_room_ = file;
  const bool passing = needs_room || error.code == Code::kMoved || error.code == Code::kStaleEpoch;
  return passing ? Error{Code::kUnavailable, error.message} : error;
}

Result<uint64_t> Rescue::epoch_at(const std::string& server) const {
  const Pair* pair = catalogue_->half(server).pair;
  if (pair == nullptr) return fail(Code::kInternal, server + " has no pair");
  return number(pair->epoch);
}

Task<Result<RescuePlan>> Rescue::make_plan(HeaderPages at_source, const VersionRecords* versions, bool damage_may_pass) {
  RescuePlanner planner(*versions);
  if (!damage_may_pass) at_source.list_damaged();
  while (true) {
    auto changes = co_await at_source.next();
    const Code why = changes ? Code{} : changes.error().code;
    if (why == Code::kUnavailable || (why == Code::kCorrupt && damage_may_pass)) co_return std::unexpected(changes.error());
    // A line with a gap is one that has changed.
    if (!changes) co_return RescuePlan{.came = std::vector<Version>(versions->size())};
    if (changes->empty()) co_return planner.plan();
    for (const auto& change : *changes) planner.see(change);
  }
}

// Of a damaged record it has what the index knows.
Task<Result<VersionRecords>> Rescue::list_ahead(Ahead ahead, bool damage_may_pass) {
  HeaderPages at_target(links_, target_, ahead.file, ahead.common, ahead.newest), with_damaged = at_target;
  auto whole = co_await at_target.all();
  if (whole || whole.error().code != Code::kCorrupt || damage_may_pass) co_return whole;
  with_damaged.list_damaged();
  CO_ASSIGN_OR_RETURN(VersionRecords versions, co_await with_damaged.all());
  for (wire::VersionRecord& header : versions) {
    if (!header.trimmed()) continue;
    const auto record = co_await fetch_version(links_, target_, ahead.file, from_wire(header.version()));
    if (!record && record.error().code != Code::kCorrupt) co_return std::unexpected(record.error());
    header.set_trimmed(record && record->trimmed());
  }
  co_return versions;
}

Task<Status> Rescue::bring_back(std::string source, Ahead ahead, bool damage_may_pass) {
  CO_ASSIGN_OR_RETURN(const VersionRecords versions, co_await list_ahead(ahead, damage_may_pass));
  Version head = ahead.head;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const HeaderPages at_source(links_, source, ahead.file, ahead.common, head);
    CO_ASSIGN_OR_RETURN(RescuePlan plan, co_await make_plan(at_source, &versions, damage_may_pass));
    for (size_t i = 0; i < versions.size(); ++i) {
      if (!plan.came[i]) continue;
      fates_[{ahead.file, from_wire(versions[i].version())}] =
          plan.stand_ins.contains(i) ? Fate{.damaged = true, .stand_in = plan.came[i]} : fate_of(versions[i], plan.came[i]);
    }
    if (std::ranges::any_of(plan.came, [](Version as) { return static_cast<bool>(as); })) CO_RETURN_IF_ERROR(co_await note_named(source, ahead.file));
    auto node = catalogue_->node(ahead.file);
    if (plan.bring && node && node->kind == NodeKind::kFile && node->state != NodeState::kDeleting) {
      Status brought = co_await bring(source, *node, head, &versions, std::move(plan), damage_may_pass);
      if (brought) break;
      if (brought.error().code == Code::kUnavailable) co_return brought;
      if (damage_may_pass && brought.error().code == Code::kCorrupt) co_return brought;
      log_info("a rescue stops short: " + brought.error().to_string());
    }
    // What came of it, and what else came there.
    wire::MemberStatRequest ask;
    ask.set_file_id(number(ahead.file));
    CO_ASSIGN_OR_RETURN(auto stat, co_await call_server<wire::MemberStatReply>(links_, source, wire::MEMBER_STAT, ask));
    const Version now = from_wire(stat.head());
    if (now == head) break;
    head = now;
  }
  co_return co_await keep_rest_beside(std::move(source), ahead.file, &versions);
}

// An old copy may bring again what was set aside before it came back. Both halves are to list the same checkpoints.
Task<Status> Rescue::note_named(std::string source, FileId file) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  CO_ASSIGN_OR_RETURN(const auto stat, co_await call_server<wire::MemberStatReply>(links_, source, wire::MEMBER_STAT, ask));
  std::set<Version> named;
  for (const auto& version : stat.divergent()) named.insert(from_wire(version));
  for (const auto& version : stat.came_back()) named.erase(from_wire(version));
  for (const Version version : named) {
    if (const auto fate = fates_.find({file, version}); fate != fates_.end()) fate->second.named_there = true;
  }
  co_return Status{};
}

Task<Status> Rescue::bring_from_beside(std::string source, std::string other, FileId file, Version oldest, Version newest) {
  const auto node = catalogue_->node(file);
  if (!node || node->state != NodeState::kLive) co_return Status{};
  // Something newer is missing, and the file is to say so.
  const auto lost = catalogue_->lost().find(file);
  const bool loses_other = lost != catalogue_->lost().end() && (lost->second.version < oldest || lost->second.version > newest);
  if (loses_other || catalogue_->lacked_by_acting(*node) > newest) co_return Status{};
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  CO_ASSIGN_OR_RETURN(const auto stat, co_await call_server<wire::MemberStatReply>(links_, source, wire::MEMBER_STAT, ask));
  CO_ASSIGN_OR_RETURN(const Version common, co_await fork_before(links_, target_, file, oldest));
  const Version head = from_wire(stat.head());
  HeaderPages beside(links_, target_, file, common, newest);
  CO_ASSIGN_OR_RETURN(const VersionRecords versions, co_await beside.all());
  const HeaderPages line(links_, source, file, common, head);
  CO_ASSIGN_OR_RETURN(RescuePlan plan, co_await make_plan(line, &versions, /*damage_may_pass=*/false));
  if (!plan.bring) co_return Status{};
  if (source == target_) {
    // Else nothing would read their chunks, and a damaged content would take the place of a whole one.
    Headers whole;
    for (const auto& version : versions) {
      if (!version.trimmed()) whole.push_back(&version);
    }
    auto carrying = carry_all(executor_, std::move(whole), std::bind_front(&ReplicationWorker::carry_big, worker_of_(other), source));
    CO_RETURN_IF_ERROR(co_await carrying);
  }
  co_return co_await bring(std::move(source), *node, head, &versions, std::move(plan), /*damage_may_pass=*/true);
}

Task<Status> Rescue::keep_all_beside(std::string source, Ahead ahead) {
  fates_.clear();
  HeaderPages at_target(links_, target_, ahead.file, ahead.common, ahead.newest);
  CO_ASSIGN_OR_RETURN(const VersionRecords versions, co_await at_target.all());
  co_return co_await keep_rest_beside(std::move(source), ahead.file, &versions);
}

Task<Status> Rescue::keep_rest_beside(std::string source, FileId file, const VersionRecords* versions) {
  Headers beside;
  const size_t newest_whole = newest_whole_content(*versions);
  for (size_t i = 0; i < versions->size(); ++i) {
    const wire::VersionRecord& header = (*versions)[i];
    const Version version = from_wire(header.version());
    if (fates_.contains({file, version})) continue;
    if (header.kind() == wire::CHANGE_DELETE) {
      fates_[{file, version}] = {.deletion = true};
    } else if (i < newest_whole && header.trimmed()) {
      fates_[{file, version}] = {.trimmed = true};
    } else {
      beside.push_back(&header);
    }
  }
  for (std::span left(beside); !left.empty();) {
    CO_ASSIGN_OR_RETURN(VersionRecords some, co_await fetch_versions(links_, target_, left));
    CO_ASSIGN_OR_RETURN(const size_t kept, co_await keep_beside(target_, source, std::move(some)));
    for (const wire::VersionRecord* header : left.first(kept)) {
      const Version version = from_wire(header->version());
      Fate fate = fate_of(*header, {});
      fate.kept_as = recovered_tag(header->time_us(), version);
      fates_[{file, version}] = std::move(fate);
    }
    left = left.subspan(kept);
  }
  co_return Status{};
}

Task<Status> Rescue::name_overtaken(std::string source, Node node, Version head, RescuePlan plan) {
  wire::VersionRecord own = *std::move(plan.overtaken);
  if (own.trimmed()) co_return Status{};  // It cannot be read, so no name would lead to it.
  const Version version = from_wire(own.version());
  own.set_tag(recovered_tag(own.time_us(), version));
  // The same at each attempt, and no client's: theirs are odd.
  own.mutable_request()->set_client(2 * number(version.epoch));
  own.mutable_request()->set_sequence(version.counter);
  if (plan.onto == RescuePlan::Onto::kOvertaken) {
    const auto named = co_await bring_checkpoint(std::move(source), node, head, own);
    if (!named && named.error().code != Code::kExists) co_return std::unexpected(as_passing(node.id, named.error()));
  }
  fates_[{node.id, version}] = {.kept_as = own.tag(), .overtaken = true};
  co_return Status{};
}

// Again as versions of the acting primary, compare-and-set on what it has, each under the request that
// made it: so a client that repeats one of them still gets one answer, and each checkpoint names
// what it named. Nobody reads them before the newest is there: an older content would have
// a newer number than what a session saw.
Task<Status> Rescue::bring(std::string source, Node node, Version head, const VersionRecords* versions, RescuePlan plan,
                           bool damage_may_pass) {
  Headers to_come = yet_to_come(*versions, plan);
  const wire::VersionRecord* newest = last_content(to_come);
  CO_RETURN_IF_ERROR(co_await get_ready(source, node.id, &to_come, damage_may_pass));
  if (newest != last_content(to_come) && !newest->trimmed())
    CO_RETURN_IF_ERROR(co_await announce_damaged(catalogue_, proposer_, links_, source, head, versions, *newest));
  Line line{.source = source, .node = node, .head = head, .plan = plan};
  for (size_t i = 0; i < versions->size(); ++i) {
    if (plan.came[i]) line.came[from_wire((*versions)[i].version())] = plan.came[i];
  }
  if (const wire::VersionRecord* last = last_content(to_come)) line.last = from_wire(last->version());
  // The one that was to overtake may have turned out to be damaged.
  const bool too_old = plan.onto == RescuePlan::Onto::kOvertaken && line.last < from_wire(plan.overtaken->version());
  if (to_come.empty() || too_old) co_return Status{};
  if (const Version announced = known_to_be_missing(catalogue_, node)) line.missing = content_of(*versions, announced);
  if (plan.overtaken) CO_RETURN_IF_ERROR(co_await name_overtaken(source, node, head, std::move(plan)));
  for (std::span left(to_come); !left.empty();) {
    size_t damaged = 0;
    auto next = co_await next_whole(source, left, damage_may_pass, &damaged);
    if (!next && is_beyond_reach(next.error(), damage_may_pass)) {
      for (const wire::VersionRecord* header : left) fates_[{node.id, from_wire(header->version())}] = damaged_fate(*header);
    }
    CO_ASSIGN_OR_RETURN(VersionRecords some, std::move(next));
    if (!some.front().trimmed()) CO_RETURN_IF_ERROR(co_await pass_damaged(&line, left.first(damaged), &some.front()));
    left = left.subspan(damaged + some.size());
    for (wire::VersionRecord& whole : some) CO_RETURN_IF_ERROR(co_await bring_whole(&line, std::move(whole)));
  }
  co_return Status{};
}

Task<Status> Rescue::get_ready(std::string source, FileId file, Headers* to_come, bool damage_may_pass) {
  // The older ones are hidden for a while only, so no chunks travel in that time.
  const auto contents = std::ranges::count_if(*to_come, [](const auto* header) { return !is_checkpoint(*header); });
  Headers ahead = contents > 1 ? *to_come : Headers();
  std::erase_if(ahead, [](const auto* header) { return header->trimmed(); });
  auto carrying = carry_all(executor_, std::move(ahead), std::bind_front(&ReplicationWorker::carry_big, worker_of_(source), target_));
  // Of any other error: the whole ones still come.
  const Status carried = co_await carrying;
  if (!carried) {
    Error why = as_passing(file, carried.error());
    if (why.code == Code::kUnavailable || (why.code == Code::kCorrupt && damage_may_pass)) co_return std::unexpected(std::move(why));
  }
  // The look costs round trips. While damage may pass, the listing or the carrying has met any that there is.
  if (damage_may_pass && carried && (to_come->empty() || !to_come->back()->trimmed())) co_return Status{};
  co_return co_await leave_damaged_end(std::move(source), file, to_come, damage_may_pass);
}

// A damaged content cannot just be left out: its request would take effect again if it were repeated.
Task<Status> Rescue::pass_damaged(Line* line, std::span<const wire::VersionRecord*> damaged, const wire::VersionRecord* next) {
  const FileId file = line->node.id;
  for (size_t i = 0; i < damaged.size(); ++i) {
    const Version version = from_wire(damaged[i]->version());
    if (is_checkpoint(*damaged[i])) {
      fates_[{file, version}] = damaged_fate(*damaged[i]);
      continue;
    }
    // A whole checkpoint of it has its very content.
    const bool named =
        is_checkpoint(*next) && std::ranges::all_of(damaged.subspan(i + 1), [](const auto* later) { return is_checkpoint(*later); });
    Result<wire::VersionRecord> content = *next;
    if (!named) content = co_await content_at(links_, line->source, file, line->head);
    if (!content) co_return std::unexpected(content.error());
    wire::VersionRecord record = in_place_of(*damaged[i], *std::move(content), /*stands_in=*/!named);
    if (std::exchange(line->plan.onto, RescuePlan::Onto::kItsParent) == RescuePlan::Onto::kTombstone) record.set_kind(wire::CHANGE_UNDELETE);
    const auto put = co_await bring_version(line, std::move(record));
    if (!put) co_return std::unexpected(as_passing(file, put.error()));
    line->head = line->came[version] = *put;
    fates_[{file, version}] = named ? Fate{.as = *put} : Fate{.damaged = true, .stand_in = *put};
    line->plan.has_gaps = true;
  }
  co_return Status{};
}

Task<Status> Rescue::bring_whole(Line* line, wire::VersionRecord whole) {
  const FileId file = line->node.id;
  const Version version = from_wire(whole.version());
  if (whole.trimmed()) co_return fail(Code::kNotFound, "the content of version " + version.to_string() + " is gone");
  if (auto target = line->came.find(from_wire(whole.undo_target())); target != line->came.end())
    *whole.mutable_undo_target() = to_wire(target->second);
  const bool is_content = !is_checkpoint(whole);
  fit_onto_line(&line->plan, &whole);
  auto fate = co_await bring_one(line, std::move(whole));
  if (!fate) co_return std::unexpected(as_passing(file, fate.error()));
  line->head = fate->as;
  if (is_content) line->came[version] = fate->as;
  fates_[{file, version}] = *std::move(fate);
  co_return Status{};
}

Task<Status> Rescue::leave_damaged_end(std::string source, FileId file, Headers* to_come, bool damage_may_pass) {
  for (; !to_come->empty(); to_come->pop_back()) {
    size_t damaged = 0;
    const auto newest = co_await next_whole(source, std::span(*to_come).last(1), damage_may_pass, &damaged);
    if (newest && !newest->front().trimmed()) break;
    if (!newest && !is_beyond_reach(newest.error(), damage_may_pass)) co_return std::unexpected(newest.error());
    if (!newest) fates_[{file, from_wire(to_come->back()->version())}] = damaged_fate(*to_come->back());
  }
  co_return Status{};
}

Task<Result<VersionRecords>> Rescue::next_whole(std::string source, std::span<const wire::VersionRecord*> headers, bool damage_may_pass,
                                                size_t* damaged) {
  for (;; ++*damaged) {
    auto some = co_await fetch_versions(links_, target_, headers.subspan(*damaged));
    if (some) some = co_await with_chunks(target_, source, *std::move(some));
    if (some || !is_beyond_reach(some.error(), damage_may_pass) || *damaged + 1 == headers.size()) co_return some;
  }
}

Task<Result<Fate>> Rescue::bring_one(const Line* line, wire::VersionRecord record) {
  Fate fate = fate_of(record, {});
  if (record.kind() != wire::CHANGE_CHECKPOINT) {
    CO_ASSIGN_OR_RETURN(fate.as, co_await bring_version(line, std::move(record)));
    co_return fate;
  }
  auto named = co_await bring_checkpoint(line->source, line->node, line->head, record);
  if (!named && named.error().code == Code::kExists) {
    // Somebody gave that name to another content since.
    fate.kept_as = recovered_tag(record.time_us(), from_wire(record.version()));
    record.set_tag(fate.kept_as);
    named = co_await bring_checkpoint(line->source, line->node, line->head, std::move(record));
  }
  CO_ASSIGN_OR_RETURN(fate.as, std::move(named));
  co_return fate;
}

Task<Result<VersionRecords>> Rescue::with_chunks(std::string from, std::string to, VersionRecords records) {
  auto carrying = carry_files(executor_, versions_in(records), std::bind_front(&ReplicationWorker::carry_big, worker_of_(to), from));
  const NotCarried failed = co_await carrying;
  const auto end = std::ranges::find_if(records, [&](const auto& record) { return failed.contains(&record); });
  if (end == records.begin()) co_return std::unexpected(as_passing(FileId{end->file_id()}, failed.at(&*end)));
  records.erase(end, records.end());
  co_return records;
}

Task<Result<Version>> Rescue::bring_checkpoint(std::string source, Node node, Version expected, wire::VersionRecord record) {
  CO_ASSIGN_OR_RETURN(uint64_t under, epoch_at(source));
  wire::CheckpointRequest request;
  request.set_file_id(number(node.id));
  request.set_epoch(under);
  *request.mutable_request() = record.request();
  *request.mutable_name() = short_name_record(*catalogue_, node);
  request.set_user(record.user());
  request.set_tag(record.tag());
  *request.mutable_expected() = to_wire(expected);
  CO_ASSIGN_OR_RETURN(auto done, co_await call_server<wire::VersionReply>(links_, source, wire::CHECKPOINT, request));
  co_return from_wire(done.version());
}

Task<Result<Version>> Rescue::bring_version(const Line* line, wire::VersionRecord record) {
  CO_ASSIGN_OR_RETURN(uint64_t under, epoch_at(line->source));
  const Version version = from_wire(record.version());
  wire::PutRequest put;
  put.set_file_id(number(line->node.id));
  put.set_epoch(under);
  *put.mutable_request() = record.request();
  *put.mutable_name() = short_name_record(*catalogue_, line->node);
  put_attributes(put, attributes_of(record));
  put.set_user(record.user());
  put.set_exclusive(!line->head);
  if (line->head) *put.mutable_expected() = to_wire(line->head);
  put.set_more_follow(version < line->last);
  auto* brought = put.mutable_brought();
  brought->set_kind(record.kind());
  *brought->mutable_undo_target() = record.undo_target();
  brought->set_tag(record.tag());
  brought->set_edit_record(record.edit_record());
  brought->set_time_us(record.time_us());
  const bool stands_in = record.tag() == recovered_tag(record.time_us(), version);
  if (!stands_in) *brought->mutable_came_from() = record.version();
  // The copy of a copy is still older than what is lost.
  const bool before_lost = is_before_missing(record) && catalogue_->lost().contains(line->node.id);
  if (line->missing) brought->set_before_missing(stands_in || before_lost || version < *line->missing);
  CO_ASSIGN_OR_RETURN(auto done, co_await this->put(line->source, std::move(put), std::move(record)));
  co_return from_wire(done.version());
}

Task<Result<wire::VersionReply>> Rescue::put(std::string source, wire::PutRequest put, wire::VersionRecord record) {
  if (is_big(record)) {
    auto* brought = put.mutable_brought();
    *brought->mutable_chunks() = std::move(*record.mutable_chunks());
    brought->set_list_level(record.list_level());
    brought->set_size_bytes(record.size_bytes());
  }
  std::shared_ptr<Peer> primary = links_->peer(source);
  if (!primary) co_return fail(Code::kUnavailable, source + " is not connected");
  co_return co_await call<wire::VersionReply>(primary.get(), wire::PUT, put, kServerCallTimeout,
                                              std::move(*record.mutable_inline_content()));
}

// The newest content before `deleted` that stands beside the line of `server`, if that line has no newer one; or none.
static Task<Result<Version>> newer_beside(ServerLinks* links, std::string server, FileId file, wire::MemberStatReply stat, Version deleted) {
  std::set<Version, std::greater<>> aside;
  for (const auto& one : stat.divergent()) aside.insert(from_wire(one));
  for (const auto& one : stat.came_back()) aside.erase(from_wire(one));
  for (auto at = aside.upper_bound(deleted); at != aside.end(); ++at) {
    CO_ASSIGN_OR_RETURN(const auto record, co_await fetch_version(links, server, file, *at));
    if (record.kind() == wire::CHANGE_DELETE || record.kind() == wire::CHANGE_CHECKPOINT) continue;
    const HeaderPages line(links, server, file, {}, from_wire(stat.head()));
    CO_ASSIGN_OR_RETURN(const Version own, co_await newest_content(line));
    co_return !record.trimmed() && *at > own ? *at : Version{};
  }
  co_return Version{};
}

struct NewestContent {
  Version version;
  bool damaged = false;
  bool may_pass = false;
};

// A damaged record before it does not hide it.
static Task<Result<NewestContent>> newest_despite_damage(HeaderPages line) {
  const auto whole = co_await newest_content(line);
  if (whole) co_return NewestContent{*whole};
  if (whole.error().code != Code::kCorrupt) co_return std::unexpected(whole.error());
  line.list_damaged();
  CO_ASSIGN_OR_RETURN(const Version readable, co_await newest_content(line));
  if (readable) co_return NewestContent{readable};
  CO_ASSIGN_OR_RETURN(const Version newest, co_await newest_content(line, OldContents::kEvenGone));
  co_return NewestContent{newest, true, disk_cannot_read(whole.error())};
}

Task<Result<Rescue::Deleted>> Rescue::find_deleted(std::string source, FileId file, Version deleted) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  CO_ASSIGN_OR_RETURN(auto here, co_await call_server<wire::MemberStatReply>(links_, source, wire::MEMBER_STAT, ask));
  HalfView own = half_view(here);
  Deleted found{.head = own.head};
  if (own.present && !own.deleted && own.head < deleted) found.from = source, found.version = own.head;
  // The line in which it was deleted may have come beside this one with a move (nm/replication/deleted_apart.h).
  Version beside_line;
  if (own.deleted && own.head != deleted) {
    auto beside = co_await newer_beside(links_, source, file, here, deleted);
    if (!beside && beside.error().code == Code::kUnavailable) co_return std::unexpected(beside.error());
    if (beside && *beside) found.from = source, found.version = beside_line = *beside;
  }
  auto there = co_await call_server<wire::MemberStatReply>(links_, target_, wire::MEMBER_STAT, ask, kSoon);
  found.asked = there.has_value();
  HalfView other = there ? half_view(*there) : HalfView{};
  // What a half has of a file that nobody deleted there is the replication's.
  if (!other.present || (!other.deleted && !own.deleted)) co_return found;
  own.deleted = other.deleted = false;
  const HalvesPlan plan = compare_halves(own, other);
  if (!plan.set_aside) co_return found;
  const HeaderPages at_target(links_, target_, file, plan.keep, other.head);
  const HeaderPages at_source(links_, source, file, plan.keep, plan.job ? own.head : plan.keep);
  CO_ASSIGN_OR_RETURN(const NewestContent content, co_await newest_despite_damage(at_target));
  CO_ASSIGN_OR_RETURN(const NewestContent changed, co_await newest_despite_damage(at_source));
  if (content.version <= std::max({plan.keep, changed.version, beside_line})) co_return found;
  if (content.damaged) {
    found.damaged = content.version, found.may_pass = content.may_pass;
  } else {
    found.from = target_, found.version = content.version;
  }
  co_return found;
}

Task<Result<wire::VersionReply>> Rescue::undelete(std::string source, Deleted found, wire::UndeleteFileRequest request) {
  CO_ASSIGN_OR_RETURN(auto record, co_await fetch_version(links_, found.from, FileId{request.file_id()}, found.version));
  if (is_big(record)) CO_RETURN_IF_ERROR(co_await worker_of_(source)->carry_big(found.from, record));
  wire::PutRequest put;
  put.set_file_id(request.file_id());
  put.set_epoch(request.epoch());
  *put.mutable_request() = request.request();
  *put.mutable_name() = std::move(*request.mutable_name());
  put_attributes(put, attributes_of(record));
  put.set_user(request.user());
  put.set_durability(request.durability());
  put.set_exclusive(!found.head);
  if (found.head) *put.mutable_expected() = to_wire(found.head);
  put.mutable_brought()->set_kind(wire::CHANGE_UNDELETE);
  if (found.from == source) {
    // Where the file stood (ss/core/undo.h): versions of these kinds stand elsewhere.
    const bool elsewhere = record.kind() == wire::CHANGE_UNDO || record.kind() == wire::CHANGE_CHECKPOINT ||
                           record.kind() == wire::CHANGE_UNDELETE;
    *put.mutable_brought()->mutable_undo_target() = elsewhere ? record.undo_target() : record.version();
  }
  co_return co_await this->put(std::move(source), std::move(put), std::move(record));
}

// Not in the line of the head: nobody sees it who does not ask for it by its number or name.
Task<Result<size_t>> Rescue::keep_beside(std::string from, std::string to, VersionRecords records) {
  CO_ASSIGN_OR_RETURN(VersionRecords some, co_await with_chunks(from, to, std::move(records)));
  CO_ASSIGN_OR_RETURN(uint64_t under, epoch_at(to));
  wire::KeepAsideRequest request;
  request.set_epoch(under);
  for (auto& record : some) *request.add_versions() = std::move(record);
  auto kept = co_await call_server<wire::KeepAsideReply>(links_, to, wire::KEEP_ASIDE, request);
  if (!kept) co_return std::unexpected(as_passing(FileId{request.versions(0).file_id()}, kept.error()));
  co_return some.size();
}

}  // namespace understudy
