// The calls of clients about users and access: ADD_USER ... ANSWER_REQUEST. What a
// caller may do is decided where the command is applied (nm/catalogue/people.cc, rights.cc).
//
// Access that is taken away is gone for the name node once that is committed; the call
// answers when the servers of the file's pair know it too (docs/security.md). What was taken from a user the
// storage servers remember before the answer, so that no older copy of the name node's folder gives it back.
#pragma once

#include <string>

#include "common/base/types.h"
#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/identity.pb.h"
#include "common/wire/understudy.pb.h"
#include "nm/access/capabilities.h"
#include "common/wire/progress.h"
#include "nm/calls/own_changes.h"
#include "nm/calls/taken_access.h"
#include "nm/catalogue/people_store.h"
#include "nm/catalogue/proposer.h"
#include "nm/servers/mark_teller.h"
#include "nm/servers/server_links.h"
#include "nm/access/sessions.h"

namespace understudy {

class Catalogue;
class FailoverDriver;

class PeopleCalls {
 public:
  // All outlive it.
  PeopleCalls(Env& env, Catalogue* catalogue, Proposer* proposer, ServerLinks* links, FailoverDriver* failover,
              Sessions* sessions, MarkTeller* marks)
      : env_(env), catalogue_(catalogue), proposer_(proposer), failover_(failover), sessions_(sessions), marks_(marks),
        taken_(env, catalogue, links, failover) {}

  Task<Result<wire::ChangeReply>> add_user(wire::AddUserRequest request, std::string user);
  Task<Result<wire::ChangeReply>> set_password(wire::SetPasswordRequest request, std::string user, LoginFrom from);
  Task<Result<wire::ChangeReply>> remove_user(wire::RemoveUserRequest request, std::string user, Progress progress);
  wire::ListUsersReply list_users(const wire::ListUsersRequest& request);
  Task<Result<wire::ChangeReply>> set_access(wire::SetAccessRequest request, std::string user);
  Task<Result<wire::ChangeReply>> request_access(wire::RequestAccessRequest request, std::string user);
  wire::ListRequestsReply list_requests(const wire::ListRequestsRequest& request, const std::string& user);
  Task<Result<wire::ChangeReply>> answer_request(wire::AnswerRequestRequest request, std::string user);
  Task<Result<wire::ChangeReply>> set_owner(wire::SetOwnerRequest request, std::string user, Progress progress);
  Task<Result<wire::ChangeReply>> set_group(wire::SetGroupRequest request, std::string user);
  wire::ListGroupsReply list_groups(const wire::ListGroupsRequest& request);
  // The storage servers remember it, and end what the older sessions began.
  Task<Result<wire::ChangeReply>> password_changed(wire::CommandOutcome outcome);
  // After a command that ended log-ins: one session's, or all of the user's (0).
  Task<Result<wire::ChangeReply>> session_over(wire::CommandOutcome ended, uint64_t session);

 private:
  using Look = PeopleStore::Held (Catalogue::*)(std::string_view user, int64_t after);
  // Some thousand rows at a time, so that nobody waits. first_only: whether there is any.
  Task<std::vector<uint64_t>> find_held(Look look, std::string user, bool first_only, Progress progress);
  Task<Result<wire::CommandOutcome>> change(wire::Command command, wire::RequestNumber request, std::string user);
  Task<Result<wire::ChangeReply>> end_removal(wire::RemoveUserRequest request, std::string user, uint64_t count);
  std::string what_stays_open(FileId folder, const std::string& who, Right left);
  std::string what_else_gives(FileId object, const wire::SetAccessRequest& request, bool took_some);
  // The answer to a command that took something from somebody, and is done whether servers can be told or not.
  Task<wire::ChangeReply> less_than_before(wire::CommandOutcome outcome);
  Task<Result<uint64_t>> give_all_in(FileId top, std::string from, std::string to, std::string user, Progress progress);

  Env& env_;
  Catalogue* catalogue_;
  Proposer* proposer_;
  FailoverDriver* failover_;
  Sessions* sessions_;
  MarkTeller* marks_;
  TakenAccess taken_;
  OwnChanges giving_{env_};
};

}  // namespace understudy
