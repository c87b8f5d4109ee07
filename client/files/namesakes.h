// Names of one folder of the store that differ only in letter case, where the local disk takes them for one
// name. One of them gets the place: the spelling that is there already, else the first.
#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "client/files/disk_traits.h"

namespace understudy::client {

class Namesakes {
 public:
  // `env` and `folder` outlive it. `may_try`: where neither the disk's traits nor the names that are there
  // tell, it tries the names in a temporary folder.
  Namesakes(Env& env, Folder* folder, DiskTraits traits, bool may_try)
      : env_(env), folder_(folder), traits_(traits), may_try_(may_try) {}

  // Takes the next names of the folder. Gives those that have no place, each with the name that has it.
  std::map<std::string, std::string> without_place(const std::vector<std::string_view>& names);

 private:
  const Result<std::vector<std::string>>& listed();
  bool is_listed(const std::string& name);
  bool are_one(const std::string& one, const std::string& other);
  bool tried_as_one(const std::string& one, const std::string& other);

  Env& env_;
  Folder* folder_;
  const DiskTraits traits_;
  const bool may_try_;
  struct Holder {
    std::string name;
    uint64_t call = 0;  // One that an earlier call has given the place keeps it.
  };
  std::unordered_map<std::u32string, Holder> holders_;
  uint64_t calls_ = 0;
  std::optional<Result<std::vector<std::string>>> listed_;  // Within one call.
};

Status taken_for(const std::string& other);

// Gives an entry of `folder` another spelling, by way of a temporary name: such disks ignore a direct rename.
Status respell(Env& env, Folder& folder, const std::string& from, const std::string& to);

}  // namespace understudy::client
