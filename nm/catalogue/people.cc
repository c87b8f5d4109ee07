// Commands about people: users, groups, sessions, keys. What they may do with files is in rights.cc.
#include <fmt/format.h>

#include <algorithm>

#include "common/wire/identity.pb.h"
#include "nm/catalogue/change.h"

namespace understudy {

void Catalogue::add_user(const wire::AddUser& command, Change& change) {
  if (auto valid = check_user_name(command.name()); !valid) return change.refuse(valid.error());
  if (!is_administrator(change.user)) {
    return change.refuse(Code::kDenied, change.user + " may not add users; an administrator may");
  }
  if (auto free = check_not_leaving(command.name()); !free) return change.refuse(free.error());
  auto before = store_->people().user_ever(command.name());
  // One without a password came back with a catalogue that was rebuilt, and is taken over.
  if (before && !before->removed && !before->password.empty()) {
    return change.refuse(Code::kExists, command.name() + ": there is such a user already");
  }
  const bool same_person = command.same_person() && before && !before->removed;
  // Sessions of the one who had the name before are over for good.
  store_->people().put_user({.name = command.name(),
                             .administrator = command.administrator() || command.name() == kFirstUser,
                             .generation = before ? before->generation + 1 : 1,
                             .created_us = same_person ? before->created_us : change.now_us,
                             .password = command.password().SerializeAsString(),
                             .taken_index = change.index});
  people_changes_ = change.index;
  change.outcome.set_count(1);
}

void Catalogue::set_password(const wire::SetPassword& command, Change& change) {
  if (change.user != command.name() && !is_administrator(change.user)) {
    return change.refuse(Code::kDenied, change.user + " may not set another's password; an administrator may");
  }
  auto row = store_->people().user(command.name());
  if (!row) return change.refuse(Code::kNotFound, printable(command.name()) + ": no such user; LIST shows them");
  if (command.of_generation() != 0 && command.of_generation() != row->generation) {
    return change.refuse(Code::kUnauthenticated, fmt::format("the sessions of {} were ended meanwhile; log in again: LOGIN {}", row->name, row->name));
  }
  ++row->generation;
  row->password = command.password().SerializeAsString();
  row->taken_index = change.index;
  store_->people().put_user(*row);
  change.outcome.add_taken_from(command.name());
  people_changes_ = change.index;
  change.outcome.set_count(1);
}

Status Catalogue::check_not_leaving(std::string_view name) {
  const auto row = store_->people().user(name);
  if (!row || !row->leaving()) return {};
  return fail(Code::kConflict, fmt::format("{} is being removed; if that was interrupted, an administrator repeats DELUSER {}", name, name));
}

Status Catalogue::check_removal(std::string_view name, std::string_view give_to, std::string_view asker) {
  if (!is_administrator(asker)) return fail(Code::kDenied, std::string(asker) + " may not remove users; an administrator may");
  if (name == kFirstUser) return fail(Code::kInvalid, "admin stays an administrator for good");
  if (name == asker) return fail(Code::kInvalid, "you cannot remove yourself; another administrator can");
  if (!store_->people().user(name)) return fail(Code::kNotFound, printable(name) + ": no such user; LIST shows them");
  if (give_to == name) return fail(Code::kInvalid, "what a removed user owns cannot stay theirs; name another user");
  if (!give_to.empty() && !store_->people().user(give_to)) {
    return fail(Code::kNotFound, printable(give_to) + ": no such user; LIST shows them");
  }
  return check_not_leaving(give_to);
}

void Catalogue::remove_user(const wire::RemoveUser& command, Change& change) {
  if (auto may = check_removal(command.name(), command.give_to(), change.user); !may) return change.refuse(may.error());
  auto& people = store_->people();
  for (uint64_t object : command.objects()) {
    const FileId id{object};
    auto there = store_->node(id);
    if (!there || there->owner != command.name()) {
      // It may be deleted, and come back.
      if (!there && !command.give_to().empty()) people.give(id, command.name(), command.give_to());
      if (!there) people.erase_access(id, command.name());
      if (there && people.access(id, command.name()) != Right::kNone) change_access(*there, command.name(), Right::kNone, change);
      continue;
    }
    if (command.give_to().empty()) {
      return change.refuse(Code::kConflict, command.name() + " owns something; DELUSER --give-to says whose that is to be");
    }
    change_owner(*there, command.give_to(), change);
    if (!command.with_removed_folders() || there->parent != kTrashFolder) continue;
    if (auto removed = store_->removed_folder(id)) {
      removed->owner = command.give_to();
      store_->put_removed(*removed);
    }
  }
  rights_changed(change);
  change.outcome.set_count(static_cast<uint64_t>(command.objects_size()));
  if (command.objects_size() > 0) return;
  auto row = people.user(command.name());
  people.forget_requests_of(command.name());
  people.erase_limits_of(command.name());
  for (const AccessRow& group : people.groups_of(command.name())) people.erase_member(group.user.substr(1), command.name());
  row->removed = true;
  row->administrator = false;
  ++row->generation;
  row->password.clear();
  people.put_user(*row);
  people_changes_ = change.index;
}

void Catalogue::end_session(const wire::EndSession& command, Change& change) {
  store_->people().end_session(command.session(), command.expires_us(), change.now_us);
  take_from(command.user(), change);
  people_changes_ = change.index;
  change.outcome.set_count(1);
}

void Catalogue::add_keys(const wire::AddKeys& command, Change& change) {
  if (!is_administrator(change.user)) {
    return change.refuse(Code::kDenied, change.user + " may not change keys; an administrator may");
  }
  for (const auto& key : command.keys()) {
    auto known = store_->people().keys(key.pair());
    store_->people().put_key(key.pair(), {.id = known.empty() ? 1 : known.front().id + 1,
                                          .secret = key.secret(),
                                          .created_us = change.now_us});
  }
  people_changes_ = change.index;
  change.outcome.set_count(command.keys_size());
}

void Catalogue::set_group(const wire::SetGroup& command, Change& change) {
  if (!is_administrator(change.user)) {
    return change.refuse(Code::kDenied, change.user + " may not change groups; an administrator may");
  }
  if (auto valid = check_user_name(command.group()); !valid) return change.refuse(valid.error());
  auto& people = store_->people();
  const std::string shown = "@" + command.group();
  const bool known = people.has_group(command.group());
  if (command.drop()) {
    if (!known) return change.refuse(Code::kNotFound, shown + ": no such group; GROUPS shows them");
    std::vector<FileId> deleted;
    for (auto object = people.object_with(shown, {}); object; object = people.object_with(shown, FileId{number(*object) + 1})) {
      if (auto path = path_of(*object)) {
        return change.refuse(Code::kConflict, fmt::format("{} has access to {}; REMACCESS {} {} first", shown, printable(*path), printable(*path), shown));
      }
      command.tells_servers() ? deleted.push_back(*object) : people.erase_access(*object, shown);
    }
    // A deleted file tells the servers its list when it comes back. What is in a removed folder tells nothing then.
    for (const FileId object : deleted) {
      const auto there = store_->node(object);
      there ? change_access(*there, shown, Right::kNone, change) : people.erase_access(object, shown);
    }
    people.erase_group(command.group());
    people_changes_ = change.index;
    change.outcome.set_count(1);
    return;
  }
  for (const std::string& user : command.add()) {
    if (!people.user(user)) return change.refuse(Code::kNotFound, printable(user) + ": no such user; LIST shows them");
    if (auto stays = check_not_leaving(user); !stays) return change.refuse(stays.error());
  }
  const auto members = people.members(command.group());
  for (const std::string& user : command.remove()) {
    if (std::ranges::find(members, user) == members.end()) {
      return change.refuse(Code::kNotFound, fmt::format("{}: is not in {}", printable(user), shown));
    }
  }
  if (known && command.add().empty() && command.remove().empty()) {
    return change.refuse(Code::kExists, shown + ": there is such a group already");
  }
  people.put_group(command.group());
  for (const std::string& user : command.add()) people.put_member(command.group(), user, change.clock_us);
  for (const std::string& user : command.remove()) {
    people.erase_member(command.group(), user);
    take_from(user, change);
  }
  rights_changed(change);
  people_changes_ = change.index;
  change.outcome.set_count(static_cast<uint64_t>(command.add_size() + command.remove_size()));
}

void Catalogue::note_reads(const wire::NoteReads& command) {
  for (const auto& read : command.reads()) {
    const FileId file{read.file_id()};
    if (store_->node(file)) store_->people().note_read(file, {.user = read.user(), .time_us = read.time_us()});
  }
}

}  // namespace understudy
