// Names of one folder of the store that differ only in letter case, where the local disk takes them for one
// name. One of them gets the place: the spelling that is there already, else the first.
#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/env/folder.h"

namespace understudy::client {

class Namesakes {
 public:
  // Both outlive it. `may_try`: of names that are not there yet it finds out by trying them in a temporary
  // folder.
  Namesakes(Env& env, Folder* folder, bool may_try) : env_(env), folder_(folder), may_try_(may_try) {}

  // Takes the next names of the folder, and tells of those that have no place why not.
  std::map<std::string, Error> without_place(const std::vector<std::string_view>& names);

 private:
  bool is_listed(const std::string& name);
  bool are_one(const std::string& one, const std::string& other);
  bool tried_as_one(const std::string& one, const std::string& other);

  Env& env_;
  Folder* folder_;
  const bool may_try_;
  struct Holder {
    std::string name;
    uint64_t call = 0;  // One that an earlier call has given the place keeps it.
  };
  std::unordered_map<std::u32string, Holder> holders_;
  uint64_t calls_ = 0;
  std::optional<std::vector<std::string>> listed_;  // Within one call.
};

}  // namespace understudy::client
