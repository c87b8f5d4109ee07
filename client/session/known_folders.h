// Folders in which files are read by their names, at the acting primary itself, without a name node being
// asked where each of them is (InFolder in common/wire/understudy.proto). LOCATE tells of a folder beside the
// file that it was asked for. A session that goes from folder to folder is told of a whole tree too.
//
// A folder is known for as long as a file's location (locations.h). Where asking so is in vain, because the
// files lie at several pairs, say, it is done less and less. Whoever has a listing can say at which pair each
// file is: then a folder, or a tree, is known once for each pair.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/location_life.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/wire/understudy.pb.h"

namespace understudy::client {

// So long a location is good while no name node answers.
inline constexpr Duration kLocationLifeAlone = std::chrono::seconds(15);

class KnownFolders {
 public:
  explicit KnownFolders(Env& env) : env_(env) {}

  // While it lives, the file is first asked for at that pair. A wrong one costs time only.
  class Expected {
   public:
    Expected(KnownFolders* folders, std::string path, std::string pair)
        : folders_(folders), path_(std::move(path)) {
      folders_->expected_[path_] = std::move(pair);
    }
    Expected(const Expected&) = delete;
    ~Expected() { folders_->expected_.erase(path_); }

   private:
    KnownFolders* folders_;
    std::string path_;
  };

  // Has LOCATE tell of the folder that the file is in, unless that is known; of the tree around it, if
  // another folder was wanted just now; and of its neighbours, once so many of them were asked for one by one
  // that all together would have cost no more.
  void ask_along(wire::LocateRequest* request);
  // While it lives, the answer to such a LOCATE is on its way.
  class Coming {
   public:
    Coming(KnownFolders* folders, const std::string& path);
    Coming(const Coming&) = delete;
    ~Coming();

   private:
    KnownFolders* folders_;
    std::string key_;
    std::shared_ptr<Notifier> came_;  // Null: another one was first.
  };
  // Until then, if there is one for that file's folder, but not for long.
  Task<void> told_of(std::string path);
  // What it told, and how long that is good.
  void heard(const std::string& path, const wire::LocateReply& reply, Instant until);
  // This session's last change of names stands there in the log: what is older is no answer.
  void changed(uint64_t raft_index) { index_ = std::max(index_, raft_index); }
  // It may have changed some, and nobody can say where that stands: no folder is used before everybody sees
  // it.
  void pause();
  // Nothing counts that was known.
  void forget_all();

  // From which folder a file is asked for.
  struct Start {
    size_t path_size = 0;  // So much of the file's path names it.
    bool of_tree = false;
  };
  // A location that names the file by its folder (describe() puts that into a request), to be used before
  // anything is waited for. nullptr: ask the name node.
  const wire::Location* place_of(const std::string& path, Start* start);
  // What came of it.
  enum class End : uint8_t { kFound, kNotFound };
  void ended(const std::string& path, Start start, End end, uint64_t file_id = 0);
  // Nothing came in time. That server is asked by way of the name node, which knows whether another one acts,
  // until it answers in time again, or for a second.
  void was_silent(const std::string& server);
  void answered_in_time(const std::string& server) { silent_until_.erase(server); }
  // The location of a file that was found so some seconds ago, for when no name node can be asked.
  struct Place {
    wire::Location location;
    Instant until{};
  };
  std::optional<Place> last_place_of(const std::string& path) const;

 private:
  struct Way {
    wire::Location& to(std::string_view path) const;
    std::shared_ptr<wire::Location>
        location;  // Neighbours share it: it is of the file that was asked for last.
    uint64_t folder_id = 0;
    Bytes capability;
    size_t path_size = 0;  // Of the folder's.
  };
  struct Folder {
    std::shared_ptr<const Way> way;  // Null: none is to be had.
    Instant until{};
    // Each answer gives credit, each vain question takes some; without any, nobody is asked for a while.
    int credit = 1;
    Duration pause{};
    Instant not_before{};
  };
  struct Found {
    std::shared_ptr<const Way> way;
    uint64_t file_id = 0;
    Instant at{};
  };

  // Of the folders in one folder: how many were asked for lately.
  struct Asked {
    int count = 0;
    Instant until{};
  };

  struct PathHash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  using Folders =
      std::unordered_map<std::string, Folder, PathHash, std::equal_to<>>;  // By path. Never iterated.

  struct AtPair {
    Folders folders;
    Folders trees;
  };

  // Of the pair at which the file is expected.
  AtPair& known_for(const std::string& path);
  std::string pair_and_folder(const std::string& path) const;
  static const Folder* tree_around(const Folders& trees, std::string_view path, Instant now);

  Env& env_;
  std::unordered_map<std::string, Asked> asked_;           // By path. Never iterated.
  std::unordered_map<std::string, std::string> expected_;  // Pairs, by the paths of files. Never iterated.
  std::map<std::string, AtPair, std::less<>> known_;       // By the pair that was expected; empty: none.
  Instant roams_until_{};  // A second since the last folder was asked for, or a tree was of use.
  std::unordered_map<std::string, Found> found_;             // Files, by path. Never iterated.
  std::map<std::string, std::shared_ptr<Notifier>> coming_;  // By pair_and_folder().
  uint64_t index_ = 0;
  Instant not_before_{};
  std::map<std::string, Instant> silent_until_;  // By server.
};

// Whether it is by the name in its folder that the location says which file it is.
inline bool is_by_name(const wire::Location& location) {
  return location.name().object_id() == 0 && location.name().folder_id() != 0;
}

// Which file a request is about, and that it may be asked for.
template <class Request>
void describe(const wire::Location& location, Request* request) {
  request->set_file_id(location.file_id());
  request->set_capability(location.capability());
  if constexpr (requires { request->mutable_in_folder(); }) {
    if (!is_by_name(location)) return;
    request->mutable_in_folder()->set_folder_id(location.name().folder_id());
    request->mutable_in_folder()->set_name(location.name().name());
    request->mutable_in_folder()->set_index(location.name().meta_version());
  }
}

}  // namespace understudy::client
