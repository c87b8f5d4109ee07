// The names in a name node's folder (docs/disk.md), for when another one is to begin there and join.
#pragma once

#include <algorithm>
#include <string_view>

namespace understudy {

// It stays: nobody else has it.
inline bool outlasts_name_node(std::string_view name) {
  const std::string_view unrotated = name.substr(0, name.find('.'));
  return unrotated == "audit" || unrotated == "log" || name == "backups" || name == "lost+found";
}

// What is in neither list is a user's.
inline bool goes_with_name_node(std::string_view name) {
  constexpr std::string_view kNames[] = {"address",
                                         "admin-credentials",
                                         "authority.pem",
                                         "ca.pem",
                                         "catalogue",
                                         "catalogue.db",
                                         "catalogue.incoming",
                                         "catalogue.mended",
                                         "catalogue.spare",
                                         "clocks",
                                         "copies",
                                         "hints",
                                         "join-token",
                                         "levels",
                                         "lock",
                                         "made-for",
                                         "member",
                                         "metrics",
                                         "name-node-token",
                                         "new-password",
                                         "new-password.answer",
                                         "notified",
                                         "pid",
                                         "raft",
                                         "rebuild.db",
                                         "removed",
                                         "reserve",
                                         "stderr"};
  for (const std::string_view ending : {"-wal", "-shm", "-journal", ".new"}) {
    if (name.ends_with(ending)) name.remove_suffix(ending.size());
  }
  return std::ranges::find(kNames, name) != std::end(kNames);
}

}  // namespace understudy
