// Users and groups of a catalogue that is rebuilt or made whole, by what storage servers remember of them.
#include <algorithm>

#include "common/base/checksum.h"
#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/starts.h"
#include "nm/rebuild/seen_object.h"

namespace understudy {
namespace {

// The mark is of that user's removal, or of a later user of the name.
bool tells_of_removal(const wire::UserMark& mark, const UserRow& user) {
  if (mark.created_us() == 0 || user.removed || user.name == kFirstUser) return false;
  return mark.removed() ? mark.created_us() >= user.created_us : mark.created_us() > user.created_us;
}

}  // namespace

void CatalogueRebuild::add_mark(const std::string& server, const wire::KeepMarkReply& kept) {
  Member& member = members_[server];
  member.mark = kept.mark();
  if (!member.people.ParseFromString(kept.people())) return member.people.Clear();
  for (const auto& mark : member.people.users()) {
    if (mark.created_us() != 0 && !mark.removed()) member.created_us[mark.name()] = mark.created_us();
    auto& newest = people_[mark.name()];
    if (mark.generation() > newest.generation()) newest = mark;
  }
}

// The index of this log's first start behind `index`.
std::optional<uint64_t> CatalogueRebuild::start_behind(uint64_t index) const {
  const auto start = std::ranges::upper_bound(store_->starts, index, {}, &StartRow::first_index);
  return start == store_->starts.end() ? std::nullopt : std::optional(start->first_index);
}

// Who has heard most of a lost log, if that is more than those before it. The log that took its place has
// leapt ahead: a mark beyond that tells of a further loss.
void CatalogueRebuild::choose_witness() {
  const auto row = store_->listed.find(kNoServer);
  const ListedRow lost = row == store_->listed.end() ? ListedRow{} : row->second;
  uint64_t heard = lost.index;
  for (const auto& [name, member] : members_) {
    if (member.mark.index() <= heard || stands_in_log(*store_, member.mark, /*alone=*/true)) continue;
    heard = member.mark.index();
    witness_ = &member;
  }
  const auto lost_us = static_cast<int64_t>(lost.start);
  const auto went_on = start_behind(heard);
  if (witness_ == nullptr) {
    if (!store_->is_copy && lost.index != 0) return;
    heard = std::max(heard, store_->cluster.applied_index);
  } else if (lost.index != 0 && went_on &&
             heard < std::max(lost.index + kRebuildMargin, index_of_time(lost_us))) {
    restored_us_ = lost_us;
  } else if (went_on >= kRebuildMargin) {
    // This log went back to a snapshot, and on from there.
    restored_us_ = std::min(time_of_index_us(*went_on), now_us_);
  }
  store_->put_listed(kNoServer,
                     {.start = static_cast<uint64_t>(restored_us_.value_or(now_us_)), .index = heard});
}

void CatalogueRebuild::note_users(const wire::NameRecord& name) {
  note_user(name.owner());
  for (const std::string& user : name.readers()) note_user(user);
  for (const std::string& user : name.writers()) note_user(user);
}

// Passwords stand in no server's log: nobody can log in as such a user before an administrator sets one.
void CatalogueRebuild::note_user(const std::string& name) {
  if (name.starts_with('@')) return store_->people().put_group(name.substr(1));
  if (name == kFirstUser || !check_user_name(name) || store_->people().user(name)) return;
  const auto before = store_->people().user_ever(name);
  store_->people().put_user({.name = name,
                             .administrator = false,
                             .generation = before ? before->generation + 1 : 1,
                             .created_us = now_us_,
                             .password = {}});
  without_password(name);
}

void CatalogueRebuild::without_password(const std::string& name) {
  constexpr uint64_t kNamesShown = 10;
  if (++summary_.users <= kNamesShown)
    summary_.user_names += (summary_.user_names.empty() ? "" : ", ") + printable(name);
}

// Nobody gets in who was removed since, or by a password that was changed since. `admin` does: somebody has
// to.
void CatalogueRebuild::take_people() {
  summary_.people_known = !people_.empty();
  for (const auto& [name, mark] : people_) {
    const auto user = store_->people().user_ever(name);
    if (!user || user->generation < mark.generation()) take_user(mark, user);
  }
  if (witness_ == nullptr) return;
  for (const wire::UserMark& mark : witness_->people.users()) {
    // What the others had told was raised by one, so this one's next generation bears the same number.
    const auto user = store_->people().user(mark.name());
    const bool other_password = user && user->generation == mark.generation() && !user->password.empty() &&
                                checksum(user->password) != mark.password();
    if (other_password || (user && tells_of_removal(mark, *user))) take_user(mark, user);
    take_groups(mark);
  }
}

void CatalogueRebuild::take_user(const wire::UserMark& mark, const std::optional<UserRow>& user) {
  const std::string& name = mark.name();
  if (!check_user_name(name) || (!user && name == kFirstUser)) return;
  const bool same_password = user && !user->password.empty() && checksum(user->password) == mark.password();
  const bool another =
      user ? mark.created_us() != 0 && mark.created_us() != user->created_us : mark.generation() > 1;
  if (another && name != kFirstUser) removed_since_.insert(name);
  if (user && tells_of_removal(mark, *user)) removed_users_.insert(name);
  if (mark.removed() || removed_since_.contains(name)) store_->people().forget_requests_of(name);
  UserRow row = user.value_or(
      UserRow{.name = name, .administrator = false, .generation = 0, .created_us = now_us_, .password = {}});
  if (mark.created_us() != 0) row.created_us = mark.created_us();
  row.generation = std::max(row.generation, mark.generation()) + 1;
  row.removed = mark.removed();
  row.administrator = mark.administrator();
  if (mark.leaving()) {
    row.mark_leaving();
  } else if (name != kFirstUser && !same_password) {
    row.password.clear();
    if (!row.removed) without_password(name);
  }
  store_->people().put_user(row);
}

// A late server puts nobody into a group: they may have been taken out since the others came.
void CatalogueRebuild::take_groups(const wire::UserMark& mark) {
  auto& people = store_->people();
  for (const AccessRow& row : people.groups_of(mark.name())) {
    const std::string group = row.user.substr(1);
    const bool knows = std::ranges::find(mark.groups(), group) != mark.groups().end();
    if (restored_us_ && (knows || row.since_us > *restored_us_)) continue;
    people.erase_member(group, mark.name());
    if (restored_us_) ++summary_.left_groups;
  }
  if (restored_us_) return;
  for (const std::string& group : mark.groups()) {
    people.put_group(group);
    people.put_member(group, mark.name(), now_us_);
  }
}

// A server that was away has not heard of a DELUSER since. What was that user's is not for the next one of
// that name.
wire::NameRecord CatalogueRebuild::without_removed_users(const Seen& named) {
  wire::NameRecord name = named.object.name();
  const Member& member = members_[named.server];
  if (summary_.onto && !member.late) return name;
  auto is_gone = [&](const std::string& who) {
    const auto user = who == kFirstUser ? std::nullopt : store_->people().user_ever(who);
    if (!user || user->removed) return user.has_value();
    const auto then = member.created_us.find(who);
    return then != member.created_us.end() && then->second != user->created_us;
  };
  auto take_out = [&](auto* users, auto* since_us) {
    for (int i = users->size() - 1; i >= 0; --i) {
      if (!is_gone(users->Get(i))) continue;
      users->erase(users->begin() + i);
      if (i < since_us->size()) since_us->erase(since_us->begin() + i);
    }
  };
  if (is_gone(name.owner())) name.set_owner(std::string(kFirstUser));
  take_out(name.mutable_readers(), name.mutable_readers_since_us());
  take_out(name.mutable_writers(), name.mutable_writers_since_us());
  return name;
}

// `name` takes the place of what the catalogue had.
void CatalogueRebuild::retell_if_changed(const Seen& named, const wire::NameRecord& name) {
  const wire::NameRecord& told = named.object.name();
  if (name.owner() != told.owner() ||
      name.readers_size() + name.writers_size() != told.readers_size() + told.writers_size())
    retold_.insert(FileId{name.object_id()});
  else
    retold_.erase(FileId{name.object_id()});
}

// When all have their places: the new number is not to decide between two of one name. Nor is it to stand
// above what a server knows that is yet to come.
void CatalogueRebuild::retell_names() {
  std::erase_if(retold_, [this](FileId id) { return !store_->node(id); });
  summary_.taken = retold_.size();
  const auto is_absent = [](const auto& member) { return member.second.absent; };
  if (!summary_.absent.empty() || std::ranges::any_of(members_, is_absent)) return;
  for (const FileId id : retold_) {
    const Node old = *store_->node(id);
    Node node = old;
    node.meta_version = summary_.index;
    store_->update_node(old, node);
  }
}

// The copy has not heard of a DELUSER either. This comes before the servers' newer names, which may know who
// got them.
void CatalogueRebuild::take_names_from_removed() {
  if (removed_users_.empty()) return;
  std::vector<std::pair<FileId, std::string>> theirs;
  for (const char* sql :
       {"SELECT id, owner FROM nodes WHERE state != 3", "SELECT object, user FROM access"}) {
    auto rows = store_->db().statement(sql);
    while (rows.step().value_or(false)) {  // Damage shows at the next statement.
      if (removed_users_.contains(rows.column_bytes(1)))
        theirs.emplace_back(FileId{rows.column_uint64(0)}, rows.column_bytes(1));
    }
  }
  for (const auto& [id, user] : theirs) {
    store_->people().give(id, user, kFirstUser);
    store_->people().erase_access(id, user);
    if (auto removed = store_->removed_folder(id); removed && removed->owner == user) {
      removed->owner = kFirstUser;
      store_->put_removed(*removed);
    }
    retold_.insert(id);
  }
}

// No server hears what becomes of deleted files when their user is removed. The next user of that name is not
// to get them. Nor is a new group that has an ended one's name, which nothing tells from the old one.
void CatalogueRebuild::take_deleted_from_removed() {
  constexpr uint32_t kAtOnce = 1000;
  auto& people = store_->people();
  // Earlier than now if a server has come late. This log knows what has become of the groups since.
  const auto restored_us = static_cast<int64_t>(store_->listed.at(kNoServer).start);
  auto is_gone = [&](const std::string& name) {
    if (name.starts_with('@')) return !people.has_group(name.substr(1));
    return removed_since_.contains(name) || !people.user(name);
  };
  for (auto page = store_->deleted(0, kNoFile, "", kAtOnce); !page.empty();
       page = store_->deleted(page.back().deleted_us, page.back().id, "", kAtOnce)) {
    for (const DeletedFile& file : page) {
      if (file.kind != NodeKind::kFile) continue;
      if (is_gone(file.owner)) people.give(file.id, file.owner, kFirstUser);
      const bool unheard =
          restored_us == now_us_ || file.deleted_us <= restored_us || file.deleted_us >= now_us_;
      for (const AccessRow& row : people.access_list(file.id, "", kAccessListMax)) {
        if (is_gone(row.user) || (unheard && row.user.starts_with('@')))
          people.erase_access(file.id, row.user);
      }
    }
    if (page.size() < kAtOnce) return;
  }
}

}  // namespace understudy
