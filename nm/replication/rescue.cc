#include "nm/replication/rescue.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/base/recovered.h"
#include "common/wire/chunk_carrier.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/replication_worker.h"

namespace understudy {
namespace {

constexpr uint64_t kFetchBytes = 4 << 20;
constexpr uint32_t kFilesInPage = 2000;
constexpr auto kSoon = std::chrono::milliseconds(300);  // A user waits meanwhile.
constexpr int kAttempts = 3;  // The file may change at the acting primary while it is being brought.

// The primary may just be getting its lease, or be giving it away, or its disk be full: to be tried again.
Error as_passing(const Error& error) {
  const bool passing = error.code == Code::kMoved || error.code == Code::kStaleEpoch || error.code == Code::kNoSpace;
  return passing ? Error{Code::kUnavailable, error.message} : error;
}

Fate fate_of(const wire::VersionRecord& version, Version as) {
  Fate fate{.as = as};
  if (version.kind() == wire::CHANGE_CHECKPOINT) fate.tag = fate.kept_as = version.tag();
  return fate;
}

}  // namespace

Result<uint64_t> Rescue::epoch() const {
  const Pair* pair = catalogue_->half(target_).pair;
  if (pair == nullptr) return fail(Code::kInternal, target_ + " has no pair");
  return number(pair->epoch);
}

Task<Result<Rescue::Records>> Rescue::headers(std::string server, FileId file, Version from, Version to) {
  Records all;
  while (from != to) {
    wire::FetchRequest fetch;
    fetch.set_bytes_max(kFetchBytes);
    fetch.set_headers_only(true);
    auto* item = fetch.add_items();
    item->set_file_id(number(file));
    *item->mutable_from() = to_wire(from);
    *item->mutable_to() = to_wire(to);
    CO_ASSIGN_OR_RETURN(auto fetched, co_await call_server<wire::FetchReply>(links_, server, wire::FETCH, fetch));
    if (fetched.files_size() != 1 || fetched.files(0).versions_size() == 0) {
      co_return fail(Code::kConflict, "what only " + server + " has cannot be fetched");
    }
    for (auto& version : *fetched.mutable_files(0)->mutable_versions()) {
      from = from_wire(version.version());
      all.push_back(std::move(version));
    }
  }
  co_return all;
}

Task<Result<wire::VersionRecord>> Rescue::record(std::string server, FileId file, Version version) {
  wire::FetchRequest fetch;
  fetch.set_bytes_max(kFetchBytes);
  auto* item = fetch.add_items();
  item->set_file_id(number(file));
  *item->mutable_to() = to_wire(version);
  item->set_alone(true);
  CO_ASSIGN_OR_RETURN(auto fetched, co_await call_server<wire::FetchReply>(links_, server, wire::FETCH, fetch));
  if (fetched.files_size() != 1 || fetched.files(0).versions_size() != 1) {
    co_return fail(Code::kNotFound, "version " + version.to_string() + " is not on " + server + " any more");
  }
  co_return std::move(*fetched.mutable_files(0)->mutable_versions(0));
}

Task<Status> Rescue::bring_back(std::string source, Ahead ahead) {
  CO_ASSIGN_OR_RETURN(Records versions, co_await headers(target_, ahead.file, ahead.common, ahead.newest));
  Version head = ahead.head;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    auto changes = co_await headers(source, ahead.file, ahead.common, head);
    if (!changes && changes.error().code == Code::kUnavailable) co_return std::unexpected(changes.error());
    // A line with a gap is one that has changed.
    RescuePlan plan{.came = std::vector<Version>(versions.size())};
    if (changes) plan = plan_rescue(*changes, versions);
    for (size_t i = 0; i < versions.size(); ++i) {
      if (plan.came[i]) fates_[{ahead.file, from_wire(versions[i].version())}] = fate_of(versions[i], plan.came[i]);
    }
    auto node = catalogue_->node(ahead.file);
    if (plan.bring && node && node->kind == NodeKind::kFile && node->state != NodeState::kDeleting) {
      Status brought = co_await bring(source, *node, head, versions, std::move(plan));
      if (brought || brought.error().code == Code::kUnavailable) co_return brought;
      log_info("set aside without a rescue: " + brought.error().to_string());
    }
    // What came of it, and what else came there.
    wire::MemberStatRequest ask;
    ask.set_file_id(number(ahead.file));
    CO_ASSIGN_OR_RETURN(auto stat, co_await call_server<wire::MemberStatReply>(links_, source, wire::MEMBER_STAT, ask));
    const Version now = from_wire(stat.head());
    if (now == head) break;
    head = now;
  }
  for (const auto& header : versions) {
    const Version version = from_wire(header.version());
    if (fates_.contains({ahead.file, version})) continue;
    if (header.kind() == wire::CHANGE_DELETE) {
      fates_[{ahead.file, version}] = {.deletion = true};
      continue;
    }
    CO_ASSIGN_OR_RETURN(auto whole, co_await record(target_, ahead.file, version));
    CO_RETURN_IF_ERROR(co_await keep_beside(target_, source, std::move(whole)));
    Fate fate = fate_of(header, {});
    fate.kept_as = recovered_tag(header.time_us(), version);
    fates_[{ahead.file, version}] = std::move(fate);
  }
  co_return Status{};
}

// Again as versions of the acting primary, compare-and-set on what it has, each under the request that
// made it: so a client that repeats one of them still gets one answer, and each checkpoint names
// what it named. Nobody reads them before the newest is there: an older content would have
// a newer number than what a session saw.
Task<Status> Rescue::bring(std::string source, Node node, Version head, Records versions, RescuePlan plan) {
  std::map<Version, Version> came;
  size_t last = versions.size();  // The newest content that is yet to come.
  size_t contents = 0;
  for (size_t i = 0; i < versions.size(); ++i) {
    if (plan.came[i]) {
      came[from_wire(versions[i].version())] = plan.came[i];
    } else if (versions[i].kind() != wire::CHANGE_CHECKPOINT) {
      last = i;
      ++contents;
    }
  }
  // The older ones are hidden for a while only, so no chunks travel in that time.
  std::vector<const wire::VersionRecord*> ahead;
  for (size_t i = 0; i < versions.size() && contents > 1; ++i) {
    if (!plan.came[i] && !versions[i].trimmed()) ahead.push_back(&versions[i]);
  }
  auto carrying = carry_all(executor_, std::move(ahead), std::bind_front(&ReplicationWorker::carry_big, worker_of_(source), target_));
  // Of any other error: what stands before that version still comes.
  if (const Status carried = co_await carrying; !carried) {
    if (Error why = as_passing(carried.error()); why.code == Code::kUnavailable) co_return std::unexpected(std::move(why));
  }
  for (size_t i = 0; i < versions.size(); ++i) {
    const Version version = from_wire(versions[i].version());
    if (plan.came[i]) continue;
    const bool checkpoint = versions[i].kind() == wire::CHANGE_CHECKPOINT;
    CO_ASSIGN_OR_RETURN(auto whole, co_await record(target_, node.id, version));
    if (whole.trimmed()) co_return fail(Code::kNotFound, "the content of version " + version.to_string() + " is gone");
    if (auto target = came.find(from_wire(whole.undo_target())); target != came.end()) {
      *whole.mutable_undo_target() = to_wire(target->second);
    }
    std::string tag = whole.tag();
    if (checkpoint) {
      auto named = co_await bring_checkpoint(source, node, head, whole);
      if (!named && named.error().code == Code::kExists) {
        // Somebody gave that name to another content since.
        tag = recovered_tag(whole.time_us(), version);
        whole.set_tag(tag);
        named = co_await bring_checkpoint(source, node, head, std::move(whole));
      }
      if (!named) co_return std::unexpected(as_passing(named.error()));
      head = *named;
    } else {
      auto brought = co_await bring_version(source, node, head, std::move(whole), i < last);
      if (!brought) co_return std::unexpected(as_passing(brought.error()));
      head = came[version] = *brought;
    }
    Fate fate = fate_of(versions[i], head);
    if (checkpoint) fate.kept_as = tag;
    fates_[{node.id, version}] = std::move(fate);
  }
  co_return Status{};
}

Task<Result<Version>> Rescue::bring_checkpoint(std::string source, Node node, Version expected, wire::VersionRecord record) {
  CO_ASSIGN_OR_RETURN(uint64_t under, epoch());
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

Task<Result<Version>> Rescue::bring_version(std::string source, Node node, Version expected, wire::VersionRecord record,
                                            bool more_follow) {
  if (is_big(record)) CO_RETURN_IF_ERROR(co_await worker_of_(source)->carry_big(target_, record));
  CO_ASSIGN_OR_RETURN(uint64_t under, epoch());
  wire::PutRequest put;
  put.set_file_id(number(node.id));
  put.set_epoch(under);
  *put.mutable_request() = record.request();
  *put.mutable_name() = short_name_record(*catalogue_, node);
  put_attributes(put, attributes_of(record));
  put.set_user(record.user());
  put.set_exclusive(!expected);
  if (expected) *put.mutable_expected() = to_wire(expected);
  put.set_more_follow(more_follow);
  auto* brought = put.mutable_brought();
  brought->set_kind(record.kind());
  *brought->mutable_undo_target() = record.undo_target();
  brought->set_tag(record.tag());
  brought->set_edit_record(record.edit_record());
  CO_ASSIGN_OR_RETURN(auto done, co_await this->put(std::move(source), std::move(put), std::move(record)));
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

// The newest content of a line; none: there is none, or it was trimmed.
static Version newest_content(const std::vector<wire::VersionRecord>& line) {
  for (auto record = line.rbegin(); record != line.rend(); ++record) {
    if (record->kind() == wire::CHANGE_DELETE || record->kind() == wire::CHANGE_CHECKPOINT) continue;
    return record->trimmed() ? Version{} : from_wire(record->version());
  }
  return {};
}

Task<Result<Rescue::Deleted>> Rescue::find_deleted(std::string source, FileId file, Version deleted) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  CO_ASSIGN_OR_RETURN(auto here, co_await call_server<wire::MemberStatReply>(links_, source, wire::MEMBER_STAT, ask));
  HalfView own = half_view(here);
  Deleted found{.head = own.head};
  if (own.present && !own.deleted && own.head < deleted) found.from = source, found.version = own.head;
  auto there = co_await call_server<wire::MemberStatReply>(links_, target_, wire::MEMBER_STAT, ask, kSoon);
  found.asked = there.has_value();
  HalfView other = there ? half_view(*there) : HalfView{};
  // What a half has of a file that nobody deleted there is the replication's.
  if (!other.present || (!other.deleted && !own.deleted)) co_return found;
  own.deleted = other.deleted = false;
  const HalvesPlan plan = compare_halves(own, other);
  if (!plan.set_aside) co_return found;
  CO_ASSIGN_OR_RETURN(auto line, co_await headers(target_, file, plan.keep, other.head));
  Version newest = plan.keep;
  if (plan.job) {
    CO_ASSIGN_OR_RETURN(auto changes, co_await headers(source, file, plan.keep, own.head));
    newest = std::max(newest, newest_content(changes));
  }
  if (const Version content = newest_content(line); content > newest) found.from = target_, found.version = content;
  co_return found;
}

Task<Result<wire::VersionReply>> Rescue::undelete(std::string source, Deleted found, wire::UndeleteFileRequest request) {
  CO_ASSIGN_OR_RETURN(auto record, co_await this->record(found.from, FileId{request.file_id()}, found.version));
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
Task<Status> Rescue::keep_beside(std::string from, std::string to, wire::VersionRecord record) {
  if (is_big(record)) {
    Status carried = co_await worker_of_(to)->carry_big(from, record);
    if (!carried) co_return std::unexpected(as_passing(carried.error()));
  }
  CO_ASSIGN_OR_RETURN(uint64_t under, epoch());
  wire::KeepAsideRequest request;
  request.set_epoch(under);
  *request.add_versions() = std::move(record);
  auto kept = co_await call_server<wire::KeepAsideReply>(links_, to, wire::KEEP_ASIDE, request);
  if (!kept) co_return std::unexpected(as_passing(kept.error()));
  co_return Status{};
}

Task<Result<Rescue::AsideFiles>> Rescue::list_aside(std::string server) {
  AsideFiles files;
  wire::ListAsideRequest request;
  request.set_limit(kFilesInPage);
  while (true) {
    CO_ASSIGN_OR_RETURN(auto page, co_await call_server<wire::ListAsideReply>(links_, server, wire::LIST_ASIDE, request));
    for (const auto& file : page.files()) {
      request.set_after_file_id(file.file_id());
      for (const auto& version : file.versions()) files[file.file_id()].push_back(from_wire(version));
    }
    if (!page.more() || page.files_size() == 0) co_return files;
  }
}

Task<void> Rescue::copy_aside_of(std::string from, std::string to, FileId file, std::vector<Version> versions,
                                 std::unique_ptr<LineWindow::Share> share, Status* reached) {
  for (Version version : versions) {
    auto whole = co_await record(from, file, version);
    Status copied = whole ? co_await keep_beside(from, to, *std::move(whole)) : std::unexpected(whole.error());
    if (copied) continue;
    share->failed();
    if (copied.error().code == Code::kUnavailable) {
      *reached = std::move(copied);
      co_return;
    }
    // It is readable where it is; a later comparison tries again.
    log_warning("kept on " + from + " only: version " + version.to_string() + ": " + copied.error().to_string());
  }
}

// Several files at once: each takes two round trips and a sync.
Task<Status> Rescue::copy_aside(Env& env, LineWindow* line, std::string from, std::string to, AsideFiles has, AsideFiles known) {
  Status reached;
  TaskGroup copying(env.executor);
  for (auto& [file, versions] : has) {
    std::erase_if(versions, [&](Version version) { return std::ranges::count(known[file], version) > 0; });
    if (versions.empty()) continue;
    auto share = co_await line->take(kBytesGuess);
    if (!reached) break;
    copying.spawn(copy_aside_of(from, to, FileId{file}, std::move(versions), std::move(share), &reached));
  }
  co_await copying.join();
  co_return reached;
}

Task<Status> Rescue::even_out(Env& env, LineWindow* line, std::string source) {
  auto here = co_await call_server<wire::DigestReply>(links_, source, wire::DIGEST, wire::DigestRequest());
  if (!here) co_return std::unexpected(here.error());
  auto there = co_await call_server<wire::DigestReply>(links_, target_, wire::DIGEST, wire::DigestRequest());
  if (!there) co_return std::unexpected(there.error());
  if (here->aside() == there->aside()) co_return Status{};
  CO_ASSIGN_OR_RETURN(AsideFiles at_source, co_await list_aside(source));
  CO_ASSIGN_OR_RETURN(AsideFiles at_target, co_await list_aside(target_));
  CO_RETURN_IF_ERROR(co_await copy_aside(env, line, source, target_, at_source, at_target));
  co_return co_await copy_aside(env, line, target_, source, std::move(at_target), std::move(at_source));
}

}  // namespace understudy
