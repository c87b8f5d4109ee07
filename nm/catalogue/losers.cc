#include "nm/catalogue/losers.h"

#include <algorithm>

#include "nm/catalogue/catalogue.h"

namespace understudy {

const std::vector<std::string>& Losers::members(const std::string& group) {
  const auto [at, fresh] = members_.try_emplace(group);
  if (fresh) at->second = people_->members(group.substr(1));
  return at->second;
}

size_t Losers::list_of(FileId object) {
  if (const auto known = lists_.find(object); known != lists_.end()) return known->second;
  Rights entries;
  for (const AccessRow& row : people_->access_list(object, "", kAccessListMax)) entries[row.user] = row.right;
  const auto [list, fresh] = by_entries_.try_emplace(std::move(entries), by_user_.size());
  if (fresh) {
    Rights& given = by_user_.emplace_back();
    for (const auto& [name, right] : list->first) {
      const auto give = [&](const std::string& user) {
        Right& has = given[user];
        has = std::max(has, right);
      };
      if (name.starts_with('@')) {
        std::ranges::for_each(members(name), give);
      } else {
        give(name);
      }
    }
  }
  return lists_[object] = list->second;
}

Losers::Lists Losers::lists_of(const std::vector<FileId>& objects) {
  Lists lists;
  for (const FileId object : objects) {
    if (const size_t list = list_of(object); !by_user_[list].empty()) lists.insert(list);
  }
  return lists;
}

const std::vector<std::string>& Losers::between(const std::vector<FileId>& before,
                                                const std::vector<FileId>& after) {
  const Lists given = lists_of(before);
  const Lists kept = given.empty() ? Lists() : lists_of(after);
  const auto [at, fresh] = found_.try_emplace({given, kept});
  std::vector<std::string>& users = at->second;
  if (!fresh) {
    std::erase_if(users, [this](const std::string& user) { return lost_.contains(user); });
    return users;
  }
  for (const size_t list : given) {
    if (kept.contains(list)) continue;
    for (const auto& [user, right] : by_user_[list]) {
      const auto gives_as_much = [&](size_t other) {
        const auto there = by_user_[other].find(user);
        return there != by_user_[other].end() && there->second >= right;
      };
      if (!lost_.contains(user) && std::ranges::none_of(kept, gives_as_much)) users.push_back(user);
    }
  }
  return users;
}

}  // namespace understudy
