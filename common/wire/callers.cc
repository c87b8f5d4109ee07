#include "common/wire/callers.h"

#include <algorithm>

namespace understudy {

void Callers::name(std::string_view user) {
  const Mark next = mark() + 1;
  if (named_.empty() || named_.back().user != user) {
    std::erase_if(named_, [user](const Named& named) { return named.user == user; });
    named_.push_back({std::string(user), next});
  }
  named_.back().at = next;
}

std::string Callers::since(Mark mark) const {
  if (named_.empty()) return {};
  std::string users;
  const auto last = named_.end() - 1;
  for (auto one = std::ranges::upper_bound(named_, mark, {}, &Named::at); one < last; ++one)
    users.append(one->user).push_back(',');
  return users.append(last->user);
}

}  // namespace understudy
