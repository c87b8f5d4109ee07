// One of several name nodes replaces a damaged catalogue with the copy of another one. It stays the member
// that it is: its vote stays, and so does every entry of its log that may have counted.
//
// The copy is `catalogue.spare` while it comes, and is thrown away by a start. Once it is whole and fits the
// log it is `catalogue.mended`, which a start puts in place.
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/core/name_node_member.h"
#include "nm/raft/raft_disk.h"

namespace understudy {

class MemberLinks;

class Mending {
 public:
  struct Spare {
    raft::Snapshot snapshot;
    std::string giver;
  };

  Mending(Env& env, std::string folder) : env_(env), folder_(std::move(folder)) {}

  // Asks one after the other. The copy of one that has applied less than `index_min` is of no use.
  Task<Result<Spare>> fetch(MemberLinks* links_outliving, std::vector<NameNodeMember> givers,
                            raft::MemberId self, uint64_t index_min);
  // With the log and the catalogue closed. An error has changed neither.
  Task<Status> adopt(raft::Snapshot spare, const RaftDisk::Found* log_outliving);
  // That copy replaces the catalogue at the next settle(), whatever happens until then. Also for one that
  // was too far behind for the leader's log.
  Status decide_for(const std::string& whole);
  // Before the catalogue is opened.
  Status settle();

 private:
  Status check(const raft::Snapshot& spare, raft::MemberId self, uint64_t index_min);
  Status remove_journals(const std::string& database);
  std::string spare_path() const { return folder_ + "/catalogue.spare"; }
  std::string mended_path() const { return folder_ + "/catalogue.mended"; }

  Env& env_;
  std::string folder_;
};

}  // namespace understudy
