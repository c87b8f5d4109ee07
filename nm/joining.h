// How a further name node comes into its group: it asks one that is there, by --join, and gets its number,
// the authority's key, and from then on everything else.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/tls/join_token.h"
#include "nm/raft/member_file.h"

namespace understudy {

class TlsNet;

struct JoinOptions {
  std::string folder;
  std::vector<Address> name_nodes;  // Any of the group.
  std::string token_file;
  Address address;                // Where the others reach this one.
  TlsNet* tls = nullptr;          // nullptr: without certificates.
  const bool* stopped = nullptr;  // Once it is true, the wait ends.
  raft::MemberId instead_of = raft::kNobody;
  std::vector<Address>* heard_of = nullptr;  // Gets the addresses of the group that it lacks.
};

Task<Result<JoinToken>> read_join_token(Env& env, std::string path);

// Goes on until one of them answers. What it got stands in the folder then: member, and authority.pem.
Task<Result<MemberIdentity>> join_name_nodes(Env& env, JoinOptions options);

// Whether the one that leads says so. It is sought at the known addresses, and at those that these name.
Task<bool> was_taken_out(Env& env, MemberIdentity self, uint64_t logged_term,
                         std::vector<Address>* known_outliving);

}  // namespace understudy
