#include "nm/catalogue/starts.h"

#include <algorithm>

#include "common/base/checksum.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/change.h"

namespace understudy {
namespace {

// Objects are counted in 54 bits. So many counts belong to each second since 2020: more than anybody can make
// in one, so a start's first lies above all that any other copy of this log gave before, as far as clocks are
// right.
constexpr int64_t kCountsBegan = 1'577'836'800;
constexpr uint32_t kCountsInSecondLog2 = 22;
constexpr uint64_t kCountMax = uint64_t{1} << 53;

uint64_t first_count_at(int64_t now_us) {
  const int64_t seconds = now_us / 1'000'000 - kCountsBegan;
  return seconds <= 0 ? 0 : std::min(static_cast<uint64_t>(seconds) << kCountsInSecondLog2, kCountMax);
}

bool never_gave(const CatalogueStore& store, FileId id) {
  const uint64_t count = number(id) & kObjectCountMask;
  if (count >= store.cluster.next_object) return true;
  return std::ranges::any_of(store.starts, [count](const StartRow& row) {
    return row.objects_before <= count && count < row.objects_from;
  });
}

// A mark is up to a second old. A name that lies beyond the mark's start may also be of a later start, whose
// mark was yet to be told; but then the catalogue has it.
bool has_unknown_name(CatalogueStore& store, const wire::NameRecord& name, wire::LogMark mark, bool alone) {
  mark.set_index(name.meta_version());
  if (stands_in_log(store, mark, alone)) return false;
  const FileId id{name.object_id()};
  auto node = store.node(id);
  // That a name is gone is told with any index.
  if (!node && name.kind() != wire::KIND_NONE) node = store.deleted_node(id);
  return node ? node->meta_version < name.meta_version() : never_gave(store, id);
}

}  // namespace

void Catalogue::note_start(const wire::NoteStart& command, Change& change) {
  uint64_t& next = store_->cluster.next_object;
  StartRow row{
      .first_index = change.index, .start = command.start(), .objects_before = next, .objects_from = 0};
  // A clock that is wrong gives no certainty; a random step leaves little to chance.
  next = std::max(first_count_at(change.now_us), next + 1 + (command.start() & UINT32_MAX));
  row.objects_from = next;
  store_->put_start(row);
}

wire::LogMark Catalogue::log_mark() const {
  wire::LogMark mark;
  if (store_->starts.empty()) return mark;
  mark.set_start(store_->starts.back().start);
  mark.set_index(applied_index());
  return mark;
}

std::optional<raft::StartSpan> Catalogue::start_span(uint64_t index) const {
  const std::vector<StartRow>& starts = store_->starts;
  const auto next = std::ranges::upper_bound(starts, index, {}, &StartRow::first_index);
  if (next == starts.begin()) return std::nullopt;
  const StartRow& row = *std::prev(next);
  return raft::StartSpan{row.start, row.first_index,
                         next == starts.end() ? applied_index() : next->first_index - 1};
}

bool is_behind(CatalogueStore& store, const wire::RegisterRequest& request, const wire::LogMark& mark,
               bool alone) {
  const uint64_t applied = store.cluster.applied_index;
  if (request.cluster_id() != store.cluster.cluster_id) return false;   // A new one, or one that is refused.
  if (store.retired_stores.contains(request.store_id())) return false;  // That one too.
  if (std::max(request.epoch(), request.epoch_seen()) > applied) return true;
  const Server* known = store.server_named(request.server());
  auto listed = known == nullptr ? store.listed.end() : store.listed.find(known->id);
  if (listed != store.listed.end()) {
    if (listed->second.absent) return true;
    if (mark.start() == listed->second.start && mark.index() <= listed->second.index) return false;
  }
  return !stands_in_log(store, mark, alone) || has_unknown_name(store, request.newest_name(), mark, alone);
}

bool stands_in_log(const CatalogueStore& store, const wire::LogMark& mark, bool alone) {
  if (mark.start() == 0) return true;  // Its program is older than marks, or the name node's was.
  auto start = std::ranges::find(store.starts, mark.start(), &StartRow::start);
  if (start == store.starts.end()) return false;
  auto next = std::next(start);
  if (next == store.starts.end()) return mark.index() <= store.cluster.applied_index;
  // Before a leader notes its start it writes an empty entry; a merge or a leap does not. One of several may
  // apply that entry while it still takes itself for the leader.
  const bool behind_empty_entry = alone && next->objects_from != 0;
  return mark.index() < next->first_index - behind_empty_entry;
}

bool Catalogue::is_behind(const wire::RegisterRequest& request, const wire::LogMark& mark, bool alone) const {
  return understudy::is_behind(*store_, request, mark, alone);
}

bool Catalogue::was_not_listed(const std::string& server) const {
  const Server* known = store_->server_named(server);
  const auto listed = known == nullptr ? store_->listed.end() : store_->listed.find(known->id);
  return listed != store_->listed.end() && listed->second.absent;
}

Catalogue::Awaited Catalogue::awaited() const {
  Awaited awaited;
  const auto restore = store_->listed.find(kNoServer);
  if (restore == store_->listed.end()) return awaited;
  for (const auto& [id, row] : store_->listed) {
    const Server* absent = row.absent ? server(id) : nullptr;
    if (absent == nullptr || absent->replaced) continue;
    awaited.servers.push_back(absent);
    awaited.upto_us =
        std::max(awaited.upto_us, static_cast<int64_t>(std::max(row.start, restore->second.start)));
  }
  return awaited;
}

int64_t Catalogue::expiry_spares_upto_us() const {
  int64_t upto_us = awaited().upto_us;
  for (const auto& [id, server] : store_->servers) {
    if (server.missed_leap_us != 0 && !server.replaced) upto_us = std::max(upto_us, server.missed_leap_us);
  }
  return upto_us;
}

// Messages that stand one behind the other are read as one, so only those of users who changed are made anew.
Bytes Catalogue::user_marks() {
  constexpr uint32_t kPage = 1000;
  auto& people = store_->people();
  const auto renew = [&](const UserRow& user) {
    wire::UserMarks one;
    auto* mark = one.add_users();
    mark->set_name(user.name);
    mark->set_generation(user.generation);
    mark->set_removed(user.removed);
    mark->set_created_us(user.created_us);
    mark->set_leaving(user.leaving());
    mark->set_administrator(user.administrator);
    if (!user.password.empty()) mark->set_password(checksum(user.password));
    for (const AccessRow& group : people.groups_of(user.name)) mark->add_groups(group.user.substr(1));
    user_marks_[user.name] = one.SerializeAsString();
  };
  if (const auto changed = people.take_changed_users()) {
    for (const std::string& name : *changed) {
      if (const auto user = people.user_ever(name)) renew(*user);
    }
  } else {
    user_marks_.clear();
    for (auto page = users("", kPage); !page.empty(); page = users(page.back().name, kPage))
      std::ranges::for_each(page, renew);
  }
  check_store();
  Bytes all;
  for (const auto& [name, mark] : user_marks_) all += mark;
  return all;
}

bool Catalogue::never_gave(FileId id) const { return understudy::never_gave(*store_, id); }

// A restore forgets where the starts before it began to count.
bool Catalogue::gave_since_restore(FileId id) const {
  const auto first = std::ranges::find_if(store_->starts, &StartRow::objects_from);
  return first != store_->starts.end() && (number(id) & kObjectCountMask) >= first->objects_from &&
         !never_gave(id);
}

bool Catalogue::has_servers() const {
  return std::ranges::any_of(store_->servers, [](const auto& one) { return !one.second.store_id.empty(); });
}

Status Catalogue::leap_to(uint64_t index) {
  RETURN_IF_ERROR(begin_if_needed());
  // Only the first counts, or nothing would expire at a machine that is started each day without its partner.
  for (auto& [id, server] : store_->servers) {
    if (server.missed_leap_us == 0) server.missed_leap_us = time_us();
  }
  // The last start ends here: a mark beyond it is of what this folder lacks.
  store_->put_start({.first_index = applied_index() + 1, .start = index});
  store_->cluster.applied_index = index;
  store_->set_copy(store_->is_copy, true);
  RETURN_IF_ERROR(commit());
  return store_->db().checkpoint_here();
}

Status Catalogue::set_copy(bool copy, bool log_begins_anew) {
  // A commit that has to draw on the reserve begins anew, with the commands of the log alone.
  do {
    RETURN_IF_ERROR(begin_if_needed());
    store_->set_copy(copy, log_begins_anew);
    if (!log_begins_anew) RETURN_IF_ERROR(store_->db().execute("DROP TABLE IF EXISTS begins_behind"));
    RETURN_IF_ERROR(commit());
  } while (store_->is_copy != copy || store_->log_begins_anew != log_begins_anew);
  return store_->db().checkpoint_here();
}

}  // namespace understudy
