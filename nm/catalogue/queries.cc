// What the name node's server asks of the catalogue.
#include <algorithm>
#include <ranges>

#include "common/base/name_match.h"
#include "nm/catalogue/change.h"
#include "nm/catalogue/children.h"

namespace understudy {
namespace {

constexpr uint32_t kNodesLookedAtMax = 2000;
constexpr uint32_t kWaitingMax = 2000;
constexpr size_t kBehindMax = 256;  // They go with each heartbeat, for which a lease waits.
constexpr int64_t kWaitedLongUs = 5'000'000;

}  // namespace

Result<Node> Catalogue::find(std::string_view path, bool follow_link, std::vector<FileId>* links) {
  auto found = place(path, follow_link, links);
  check_store();
  if (!found) return std::unexpected(found.error());
  if (!found->there) return fail(Code::kNotFound, printable(path) + ": no such file or folder");
  return *std::move(found->there);
}

Result<std::string> Catalogue::path_of(FileId id) {
  std::vector<std::string> names;
  FileId at = id;
  while (at != kRootFolder) {
    auto node = at == kTrashFolder ? std::nullopt : store_->node(at);
    check_store();
    if (!node) return fail(Code::kNotFound, "no such file or folder any more");
    names.push_back(node->name);
    at = node->parent;
  }
  std::reverse(names.begin(), names.end());
  return join_path(names);
}

std::vector<PairId> Catalogue::pair_ids() const {
  std::vector<PairId> all;
  all.reserve(pairs().size());
  for (const auto& [id, pair] : pairs()) all.push_back(id);
  return all;
}

std::string Catalogue::last_path(FileId id) {
  const auto there = node(id);
  return there ? answered(path_when_deleted(*store_, *there)) : deleted_path(id);
}

bool Catalogue::is_under(FileId id, FileId folder) {
  FileId at = id;
  while (at != folder && at != kNoFile) at = folder_above(at);
  check_store();
  return at == folder;
}

Result<std::vector<Node>> Catalogue::list_folder(std::string_view path, std::string_view after, uint32_t limit) {
  ASSIGN_OR_RETURN(Node folder, find(path, true));
  if (folder.kind != NodeKind::kFolder) return fail(Code::kNotFolder, printable(path) + ": is no folder");
  return answered(store_->children(folder.id, after, limit));
}

template <class Row>
Catalogue::Page Catalogue::walk(std::string_view after, uint32_t limit, size_t depth, const std::function<std::optional<Node>(Row)>& if_wanted) {
  Page page;
  struct Level {
    std::string path;  // Without the slash at the end: "" for the root.
    Children<Row> children;
  };
  std::vector<Level> open;
  if (!after.empty() && !after.starts_with('/')) return page;
  // Down along `after` as far as it exists: what comes behind it is still to do at every level.
  FileId folder = kRootFolder;
  std::string path;
  // It may be longer than a path that can be typed: links lead that deep.
  for (const auto part : std::views::split(after, '/')) {
    const std::string name(part.begin(), part.end());
    if (name.empty()) continue;
    open.push_back({path, Children<Row>(store_.get(), folder, name)});
    const auto node = store_->child(folder, name);
    folder = node && node->kind == NodeKind::kFolder ? node->id : kNoFile;
    if (folder == kNoFile) break;
    path += "/" + name;
  }
  if (folder != kNoFile) open.push_back({path, Children<Row>(store_.get(), folder)});
  for (uint32_t looked_at = 0; open.size() > depth;) {
    auto child = open.back().children.next();
    if (!child) {
      open.pop_back();
      continue;
    }
    if (page.found.size() >= limit || looked_at++ >= kNodesLookedAtMax) {
      page.more = true;
      return page;
    }
    page.next_after = open.back().path + "/" + child->name;
    if (child->kind == NodeKind::kFolder) open.push_back({page.next_after, Children<Row>(store_.get(), child->id)});
    if (auto node = if_wanted(*std::move(child))) page.found.push_back({page.next_after, *std::move(node)});
  }
  page.next_after.clear();
  return page;
}

Catalogue::Page Catalogue::view(std::string_view after, uint32_t limit, std::string_view owner, size_t depth) {
  return answered(walk<Node>(after, limit, depth, [&](Node node) {
    const bool wanted = node.kind != NodeKind::kFolder && (owner.empty() || node.owner == owner);
    return wanted ? std::optional(std::move(node)) : std::nullopt;
  }));
}

Catalogue::Page Catalogue::search(std::string_view text, std::string_view after, uint32_t limit, size_t depth) {
  const NameMatch wanted(text);
  using Name = CatalogueStore::Name;
  return answered(walk<Name>(after, limit, depth, [&](const Name& one) { return wanted(one.name) ? store_->node(one.id) : std::nullopt; }));
}

std::vector<Node> Catalogue::nodes_of_partition(uint32_t partition, FileId after, uint32_t limit) {
  return answered(store_->nodes_of_partition(partition, after, limit));
}

std::vector<Node> Catalogue::unsettled_files(NodeState state, uint32_t limit, int64_t created_before_us, Made after) {
  return answered(store_->unsettled(state, created_before_us, after, limit));
}

Replicated Catalogue::replicated(const Server& server, bool other_only_lags) {
  const auto [self, pair, other, acting] = half(server.name);
  if (pair == nullptr || pair->acting != server.id) return {};
  Replicated replicated{.all = server.announced_lsn, .others = server.announced_lsn};
  if (other == nullptr) return replicated;
  if ((!other->in_sync && !other_only_lags) || lag(other->id).jobs > kWaitingMax) return {};
  const int64_t long_ago_us = now_us() - kWaitedLongUs;
  for (const Job& job : jobs(other->id, 0, kWaitingMax)) {
    if (!job.to) continue;
    // A comparison may have found that it lacks more than the job was made for.
    const uint64_t oldest = other->in_sync ? number(job.oldest_lsn) : 0;
    const Lsn before{oldest - std::min<uint64_t>(oldest, 1)};
    replicated.all = std::min(replicated.all, before);
    if ((job.created_us <= long_ago_us || !other->in_sync) && replicated.behind.size() < kBehindMax) {
      replicated.behind.emplace(job.object, std::min(before, server.announced_lsn));
    } else {
      replicated.others = std::min(replicated.others, before);
    }
  }
  if (!other->in_sync) replicated.all = kNoLsn;
  return replicated;
}

const Server* Catalogue::server(ServerId id) const {
  auto found = store_->servers.find(id);
  return found == store_->servers.end() ? nullptr : &found->second;
}

Catalogue::Halves Catalogue::halves(PairId id) const {
  const Pair* pair = this->pair(id);
  if (pair == nullptr) return {};
  return {.pair = pair, .acting = server(pair->acting), .other = server(pair->other_half(pair->acting))};
}

Catalogue::Halves Catalogue::halves(std::string_view name) const {
  const Pair* pair = this->pair(name);
  return pair == nullptr ? Halves{} : halves(pair->id);
}

Catalogue::Half Catalogue::half(std::string_view name) const {
  const Server* server = this->server(name);
  const Pair* pair = server == nullptr ? nullptr : this->pair(server->pair);
  if (pair == nullptr) return {.server = server};
  return {.server = server, .pair = pair, .partner = this->server(pair->other_half(server->id)), .acting = this->server(pair->acting)};
}

const Pair* Catalogue::pair(PairId id) const {
  auto found = store_->pairs.find(id);
  return found == store_->pairs.end() ? nullptr : &found->second;
}

std::vector<Job> Catalogue::jobs(ServerId target, uint64_t after_sequence, uint32_t limit) {
  return answered(store_->jobs(target, after_sequence, limit));
}

std::vector<Job> Catalogue::jobs_of_names(ServerId target, uint64_t after_sequence, uint32_t limit) {
  return answered(store_->jobs_of_names(target, after_sequence, limit));
}

Lag Catalogue::lag(ServerId target) {
  auto known = store_->lags.find(target);
  if (known == store_->lags.end() || known->second.jobs == 0) return {};
  Lag lag = known->second;
  if (auto owed = store_->owed_names.find(target); owed != store_->owed_names.end()) lag.jobs += owed->second.about;
  lag.oldest_us = answered(store_->oldest_job_us(target));
  return lag;
}

// Each half may lack a version of the other's. The acting one lacks few, so only so many are looked at.
uint64_t Catalogue::files_lacked_by_both(const Pair& pair) {
  constexpr uint32_t kLookedAtMax = 1000;
  const ServerId other = pair.other_half(pair.acting);
  if (lag(pair.acting).files == 0 || lag(other).files == 0) return 0;
  return static_cast<uint64_t>(std::ranges::count_if(jobs(pair.acting, 0, kLookedAtMax), [&](const Job& here) {
    const auto there = here.kind == JobKind::kMetadata ? std::nullopt : job(other, here.object);
    return there && there->kind != JobKind::kMetadata;
  }));
}

// Nothing of a file that is gone is left but its DELETE job, and that bears its id.
bool Catalogue::has_many_jobs(FileId scope) {
  if (scope == kRootFolder) return true;
  const auto node = answered(store_->node(scope));
  return node && node->kind == NodeKind::kFolder;
}

Lag Catalogue::jobs_left(ServerId target, QueuedBy then, FileId scope, uint64_t after, const std::function<void(const Job&)>& found) {
  Lag left;
  auto count = [&](const Job& job) {
    const bool for_versions = job.to && job.oldest_lsn <= then.lsn;
    const bool for_name = (!job.to || job.meta_version != 0) && (job.sequence <= then.sequence || job.created_us <= then.time_us);
    if (!for_versions && !for_name) return;
    if (found) found(job);
    ++left.jobs;
    left.files += job.kind == JobKind::kMetadata ? 0 : 1;
    left.versions += job.to ? 1 : 0;
    left.bytes += job.bytes;
    if (left.oldest_us == 0) left.oldest_us = job.created_us;
  };
  if (!has_many_jobs(scope)) {
    if (auto job = store_->job(target, scope)) count(*job);
    check_store();
    return left;
  }
  const auto page = store_->jobs(target, after, kJobsInPage);
  for (const auto& job : page) {
    // Where what is removed hung is not known any more: it counts everywhere.
    bool inside = scope == kRootFolder || job.kind == JobKind::kDelete || is_under(job.object, scope);
    if (inside) count(job);
  }
  if (page.size() == kJobsInPage) left.go_on_after = page.back().sequence;
  left.cut_short = left.go_on_after != 0 || store_->owed_names.contains(target);
  check_store();
  return left;
}

std::vector<EventRow> Catalogue::events(uint64_t after, uint32_t limit) {
  return answered(store_->events(after, limit));
}

}  // namespace understudy
