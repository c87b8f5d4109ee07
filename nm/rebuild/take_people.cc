// Users and groups of a catalogue that is rebuilt or made whole, by what storage servers remember of them.
#include <algorithm>

#include "common/base/checksum.h"
#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/starts.h"
#include "nm/rebuild/catalogue_rebuild.h"

namespace understudy {

void CatalogueRebuild::add_mark(const std::string& server, const wire::KeepMarkReply& kept) {
  Member& member = members_[server];
  member.mark = kept.mark();
  if (!member.people.ParseFromString(kept.people())) return member.people.Clear();
  for (const auto& mark : member.people.users()) {
    auto& newest = people_[mark.name()];
    if (mark.generation() > newest.generation()) newest = mark;
  }
}

// One that comes late counts only if it heard more of the lost log than the copy and those before it.
void CatalogueRebuild::choose_witness() {
  uint64_t heard = 0;
  for (const auto& [id, row] : store_->listed) heard = std::max(heard, row.index);
  for (const auto& [name, member] : members_) {
    const bool news = first_time() || (member.mark.index() > heard && !stands_in_log(*store_, member.mark));
    if (!news || member.people.users().empty()) continue;
    if (witness_ == nullptr || member.mark.index() > witness_->mark.index()) witness_ = &member;
  }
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
    const auto user = first_time() ? std::nullopt : store_->people().user(mark.name());
    if (user && user->generation == mark.generation() && !user->password.empty() &&
        checksum(user->password) != mark.password())
      take_user(mark, user);
    take_groups(mark);
  }
}

void CatalogueRebuild::take_user(const wire::UserMark& mark, const std::optional<UserRow>& user) {
  const std::string& name = mark.name();
  if (!check_user_name(name) || (!user && name == kFirstUser)) return;
  const bool same_password = user && !user->password.empty() && checksum(user->password) == mark.password();
  const bool another = user && mark.created_us() != 0 && mark.created_us() != user->created_us;
  if (user && !user->removed && name != kFirstUser && (mark.removed() || another))
    removed_since_.push_back(name);
  UserRow row = user.value_or(
      UserRow{.name = name, .administrator = false, .generation = 0, .created_us = now_us_, .password = {}});
  if (mark.created_us() != 0) row.created_us = mark.created_us();
  row.generation = mark.generation() + 1;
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

// Groups may have been changed since the first time, so a server that comes late puts nobody into one.
void CatalogueRebuild::take_groups(const wire::UserMark& mark) {
  auto& people = store_->people();
  for (const AccessRow& row : people.groups_of(mark.name())) {
    const std::string group = row.user.substr(1);
    if (!first_time() && std::ranges::find(mark.groups(), group) != mark.groups().end()) continue;
    people.erase_member(group, mark.name());
    summary_.left_groups += first_time() ? 0 : 1;
  }
  if (!first_time()) return;
  for (const std::string& group : mark.groups()) {
    people.put_group(group);
    people.put_member(group, mark.name(), now_us_);
  }
}

// No server hears what becomes of deleted files when their user is removed. The next user of that name is not
// to get them.
void CatalogueRebuild::take_deleted_from_removed() {
  auto& people = store_->people();
  for (const std::string& user : removed_since_) {
    for (auto look : {&PeopleStore::owned, &PeopleStore::accessible}) {
      for (std::optional<int64_t> after = INT64_MIN; after;) {
        const PeopleStore::Held held = (people.*look)(user, *after);
        after = held.next_after;
        for (uint64_t object : held.objects) {
          if (store_->node(FileId{object})) continue;
          people.give(FileId{object}, user, kFirstUser);
          people.erase_access(FileId{object}, user);
        }
      }
    }
  }
}

}  // namespace understudy
