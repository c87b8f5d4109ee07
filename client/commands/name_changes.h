// Changes of names that a tree needs (links, modes and times, moves, deletions), gathered and made many at
// once.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "client/commands/tree.h"
#include "common/wire/trees.pb.h"

namespace understudy::client {

class NameChanges {
 public:
  using Change = wire::ChangeNamesRequest::Change;
  static constexpr int kAtOnce = 256;

  // Both outlive it.
  NameChanges(Shell* shell, Tree* tree) : shell_(shell), tree_(tree) {}

  // `path`: as in Tree::spawn(). done: raised once it is done; it outlives the tree's tasks. Waits while
  // enough of them are under way.
  Task<void> add(std::string path, Change change, uint64_t* done);
  // What was gathered goes now.
  Task<void> flush();

 private:
  struct Gathered {
    std::vector<std::string> paths;
    std::vector<uint64_t*> done;
    wire::ChangeNamesRequest request;
  };
  Task<Status> make(Gathered changes);

  Shell* shell_;
  Tree* tree_;
  Gathered gathered_;
  std::set<std::string> noted_;
};

}  // namespace understudy::client
