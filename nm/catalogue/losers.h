// Who may have less of a node once other access lists stand above it. A thousand files can leave a folder of
// thousands of people by one entry of the log, so this remembers what it has read and worked out. It is good
// for as long as no list and no group changes.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "nm/catalogue/people_store.h"

namespace understudy {

class Losers {
 public:
  // `people` outlives it.
  explicit Losers(PeopleStore* people) : people_(people) {}

  // Those to whom a list of `before` gives more than any of `after`, and who have not lost anything yet.
  const std::vector<std::string>& between(const std::vector<FileId>& before,
                                          const std::vector<FileId>& after);
  void note_lost(const std::string& user) { lost_.insert(user); }

 private:
  using Rights = std::map<std::string, Right>;
  using Lists = std::set<size_t>;  // Places in by_user_.

  Lists lists_of(const std::vector<FileId>& objects);
  size_t list_of(FileId object);
  const std::vector<std::string>& members(const std::string& group);

  PeopleStore* people_;
  std::map<FileId, size_t> lists_;
  std::map<Rights, size_t> by_entries_;  // Many objects have the same list.
  std::vector<Rights> by_user_;          // Each list, with its groups' members in their place.
  std::map<std::string, std::vector<std::string>> members_;
  std::map<std::pair<Lists, Lists>, std::vector<std::string>> found_;
  std::set<std::string> lost_;
};

}  // namespace understudy
