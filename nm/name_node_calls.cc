// What the name node is asked: who may ask, and which part answers. The parts know nothing of frames.
#include <algorithm>
#include <tuple>

#include "common/base/log.h"
#include "common/base/path.h"
#include "common/wire/settled_names.pb.h"
#include "common/wire/trees.pb.h"
#include "common/wire/understudy.pb.h"
#include "nm/calls/answers.h"
#include "nm/access/capabilities.h"
#include "nm/catalogue/catalogue.h"
#include "nm/moves/partition_moves.h"
#include "nm/calls/balancer.h"
#include "nm/calls/cluster_calls.h"
#include "nm/failover/announcements.h"
#include "nm/failover/failover_driver.h"
#include "nm/failover/forced_promotion.h"
#include "nm/failover/registration.h"
#include "nm/failover/halves_keeper.h"
#include "nm/core/machines.h"
#include "nm/core/reachable_address.h"
#include "nm/name_node_session.h"
#include "nm/calls/namespace_calls.h"
#include "nm/calls/people_calls.h"
#include "common/wire/progress.h"
#include "nm/calls/read_notes.h"
#include "nm/calls/trash_calls.h"
#include "nm/raft/raft_node.h"
#include "nm/failover/sync_calls.h"
#include "nm/calls/trust_calls.h"
#include "common/wire/request_types.h"
#include "common/wire/name_nodes.pb.h"
#include "nm/calls/group_calls.h"
#include "nm/catalogue_scrub.h"
#include "nm/disk_news.h"
#include "nm/raft/member_links.h"
#include "nm/servers/address_checks.h"
#include "nm/servers/contacts.h"
#include "nm/servers/told_troubles.h"
#include "nm/servers/mark_teller.h"

namespace understudy {
namespace {

constexpr uint32_t kProtocolVersion = 1;

std::string not_who_it_says(const PeerIdentity& identity, const std::string& server) {
  if (identity.role == PeerIdentity::Role::kNone) {
    return printable(server) + " shows no certificate; let it join with --join-token";
  }
  return "a server whose certificate says " + printable(identity.name) + " cannot register as " + printable(server);
}

// Handlers hold no peer: it holds them.
LoginFrom login_from(std::weak_ptr<Peer> peer) {
  return {host_of(peer.lock()->address()), [peer] {
            auto there = peer.lock();
            return !there || there->closed();
          }};
}

Status check_question(const wire::KeptFilesRequest& request, const std::string& server) {
  constexpr int kFilesMax = 1024;
  if (server.empty()) return fail(Code::kUnavailable, "register first");
  if (request.file_ids_size() > kFilesMax) return fail(Code::kInvalid, "too many files in one question");
  return {};
}

}  // namespace

Status NameNode::Session::speaks_for(const std::string& name) const {
  if (!server.empty() && server == name) return {};
  return fail(Code::kDenied, printable(name) + " is not registered on this connection");
}

PeerIdentity NameNode::Session::identity() const {
  PeerIdentity identity = peer->identity();
  if (!new_key.empty()) identity.key = new_key;
  return identity;
}

Task<Result<wire::EnrollReply>> NameNode::enroll(wire::EnrollRequest request, Session* session) {
  if (!trust_) co_return without_certificates();
  const bool renewal = request.server() == session->peer->identity().name;
  auto key = check_certificate_request(request.request());
  auto reply = co_await trust_->enroll(std::move(request), session->identity());
  if (reply && renewal && key) session->new_key = *std::move(key);
  // Before the server has its new key: else a copy of this folder without that key would pass for the newest, and refuse it.
  if (reply && !session->server.empty()) co_await marks_->tell(session->server);
  co_return reply;
}

// ---- The calls: who may ask, and what answers ------------------------------------------
//
// A handler is a method of one of the parts. It takes the request and, where it wants them, the user who asks, the
// session, who the other end has proven to be, or a Progress. What a user may do with one file or folder is decided behind it.
struct NameNode::Calls {
  struct Row {
    uint16_t type;
    Asker who;
    Task<Result<Reply>> (*answer)(NameNode* node, Session* session, Bytes message);
  };

  template <class Part, class Answer, class Request, class... More>
  static Task<Result<Reply>> ask(Answer (Part::*method)(Request, More...), NameNode* node, Session* session, Bytes message) {
    Part* part = std::get<Part*>(std::tuple(node, node->names_.get(), node->cluster_.get(), node->people_.get(), node->trash_.get(),
                                            node->forced_promotion_.get(), node->trust_.get(), node->group_.get(),
                                            node->moves_.get(), node->balancer_.get()));
    if (part == nullptr) return refused(without_certificates().error());
    // An empty user stands for the name node itself, which may do everything.
    constexpr bool kAsksAsUser = (... || (std::is_same_v<std::decay_t<More>, std::string> || std::is_same_v<More, Caller>));
    if (kAsksAsUser && session->caller.user.empty()) return refused(node->sessions_->check(&session->caller).error());
    return with(part, method, std::move(message), about<std::decay_t<More>>(session)...);
  }
  template <class Wanted>
  static Wanted about(Session* session) {
    if constexpr (std::is_same_v<Wanted, PeerIdentity>) return session->identity();
    else if constexpr (std::is_same_v<Wanted, std::weak_ptr<Peer>>) return session->peer;
    else if constexpr (std::is_same_v<Wanted, Progress>) return Progress(session->hears_progress ? session->peer : nullptr);
    else return std::get<Wanted&>(std::tie(session, session->caller.user, session->caller));
  }
  template <auto kMethod>
  static Task<Result<Reply>> by(NameNode* node, Session* session, Bytes message) {
    return ask(kMethod, node, session, std::move(message));
  }

  template <auto kMethod>
  static Task<Result<Reply>> in_step_with_trash(NameNode* node, Session* session, Bytes message) {
    auto answering = by<kMethod>(node, session, std::move(message));
    co_await node->trash_->keep_in_step();
    co_return co_await answering;
  }

  // For what depends on which servers are there. The handler takes its user before the wait, in which that one may log out.
  template <auto kMethod>
  static Task<Result<Reply>> with_servers_heard(NameNode* node, Session* session, Bytes message) {
    auto answering = by<kMethod>(node, session, std::move(message));
    co_await node->failover_->until_servers_are_heard();
    co_return co_await answering;
  }

  // Capabilities that are signed after a session has ended are newer than those that the storage servers refuse.
  template <auto kAnswer>
  static Task<Result<Reply>> with_capabilities(NameNode* node, Session* session, Bytes message) {
    Caller caller = session->caller;
    auto answering = kAnswer(node, session, std::move(message));
    auto answer = co_await answering;
    if (answer) CO_RETURN_IF_ERROR(node->sessions_->check_not_ended(std::move(caller)));
    co_return answer;
  }

  // A small or busy machine takes longer to hash a password than a client waits for a silent name node.
  template <auto kMethod>
  static Task<Result<Reply>> hashing(NameNode* node, Session* session, Bytes message) {
    TaskGroup telling(node->env_.executor);
    telling.spawn(Progress::for_at_most(node->env_, about<Progress>(session), std::chrono::minutes(2)));
    auto answering = by<kMethod>(node, session, std::move(message));
    co_return co_await answering;
  }

  static Task<Result<Reply>> announce(NameNode* node, Session* session, Bytes message) {
    ToldContents contents = take_contents(message, std::exchange(session->body, {}));
    return with(node, &NameNode::announce, std::move(message), session, std::move(contents));
  }
  static Task<Result<Reply>> pass_chunk(NameNode* node, Session* session, Bytes message) {
    return with(node, &NameNode::pass_chunk, std::move(message), session, std::exchange(session->body, {}));
  }

  // What a folder says that may be an older copy is no answer, nor what one says that may lead no more.
  static Task<Result<Reply>> answer_proven(NameNode* node, Session* session, const Row* row, Bytes message) {
    if (row->who == Asker::kNames) CO_RETURN_IF_ERROR(co_await node->wait_for_voucher());
    CO_RETURN_IF_ERROR(co_await node->raft_->barrier());
    CO_RETURN_IF_ERROR(node->admit(session, row->who));  // It may have logged out meanwhile.
    auto answering = row->answer(node, session, std::move(message));
    co_return co_await answering;
  }

  // Nor is a refusal; what is done proves by its commit that this one still leads.
  static Task<Result<Reply>> answer_refusals_proven(NameNode* node, Session* session, const Row* row, Bytes message) {
    auto answering = row->answer(node, session, std::move(message));
    auto answer = co_await answering;
    if (!answer && answer.error().code != Code::kUnavailable) CO_RETURN_IF_ERROR(co_await node->raft_->barrier());
    co_return answer;
  }
  static Task<Result<Reply>> refuse_proven(NameNode* node, Error error) {
    CO_RETURN_IF_ERROR(co_await node->raft_->barrier());
    co_return std::unexpected(std::move(error));
  }

  static const Row kRows[];
};

const NameNode::Calls::Row NameNode::Calls::kRows[] = {
    {wire::HELLO, Asker::kAnybody, by<&NameNode::hello>},
    // Names.
    {wire::LOCATE, Asker::kNames, with_capabilities<by<&NamespaceCalls::locate>>},
    {wire::LOCATE_FILES, Asker::kNames, with_capabilities<in_step_with_trash<&NamespaceCalls::locate_files>>},
    {wire::CHANGE_NAMES, Asker::kNames, by<&NamespaceCalls::change_names>},
    {wire::CREATE_FOLDER, Asker::kNames, by<&NamespaceCalls::create_folder>},
    {wire::CREATE_LINK, Asker::kNames, by<&NamespaceCalls::create_link>},
    {wire::REMOVE, Asker::kNames, by<&NamespaceCalls::remove>},
    {wire::UNDELETE, Asker::kNames, by<&NamespaceCalls::undelete>},
    {wire::LIST_DELETED, Asker::kNames, by<&NamespaceCalls::list_deleted>},
    {wire::PURGE, Asker::kNames, by<&TrashCalls::purge>},
    {wire::MOVE, Asker::kNames, by<&NamespaceCalls::move>},
    {wire::SET_ATTRIBUTES, Asker::kNames, by<&NamespaceCalls::set_attributes>},
    {wire::SET_DURABILITY, Asker::kNames, by<&NamespaceCalls::set_durability>},
    {wire::SET_PLACE, Asker::kNames, by<&NamespaceCalls::set_place>},
    {wire::LIST_FOLDER, Asker::kNames, by<&NamespaceCalls::list_folder>},
    {wire::LIST_FOLDERS, Asker::kNames, with_capabilities<by<&NamespaceCalls::list_folders>>},
    {wire::VIEW, Asker::kNames, with_capabilities<by<&NamespaceCalls::view>>},
    {wire::SEARCH, Asker::kNames, by<&NamespaceCalls::search>},
    // The cluster.
    {wire::STATUS, Asker::kUser, by<&NameNode::status>},
    {wire::EVENTS, Asker::kUser, by<&ClusterCalls::events>},
    {wire::WAIT, Asker::kUser, by<&ClusterCalls::wait>},
    {wire::EXPLAIN, Asker::kNames, by<&NameNode::explain>},
    {wire::LOCKS, Asker::kUser, with_servers_heard<&ClusterCalls::locks>},
    {wire::PROMOTE, Asker::kAdministrator, by<&ForcedPromotion::promote>},
    {wire::MOVE_PRIMARY, Asker::kAdministrator, with_servers_heard<&ClusterCalls::move_primary>},
    {wire::REPLACE, Asker::kAdministrator, with_servers_heard<&ClusterCalls::replace>},
    {wire::BALANCE, Asker::kAdministrator, with_servers_heard<&Balancer::balance>},
    {wire::RETIRE, Asker::kAdministrator, with_servers_heard<&Balancer::retire>},
    {wire::BACKUP, Asker::kAdministrator, by<&NameNode::backup>},
    {wire::MOVE_PARTITION, Asker::kAdministrator, with_servers_heard<&PartitionMoves::move_partition>},
    // People.
    {wire::LOGIN, Asker::kAnybody, hashing<&NameNode::login>},
    {wire::LOGOUT, Asker::kLeaver, by<&NameNode::logout>},
    {wire::WHO_AM_I, Asker::kUser, by<&NameNode::who_am_i>},
    {wire::LIST_USERS, Asker::kUser, by<&PeopleCalls::list_users>},
    {wire::ADD_USER, Asker::kAdministrator, hashing<&PeopleCalls::add_user>},
    {wire::REMOVE_USER, Asker::kAdministrator, by<&PeopleCalls::remove_user>},
    {wire::SET_PASSWORD, Asker::kUser, hashing<&NameNode::set_password>},
    {wire::SET_ACCESS, Asker::kNames, by<&PeopleCalls::set_access>},
    {wire::REQUEST_ACCESS, Asker::kNames, by<&PeopleCalls::request_access>},
    {wire::LIST_REQUESTS, Asker::kNames, by<&PeopleCalls::list_requests>},
    {wire::ANSWER_REQUEST, Asker::kNames, by<&PeopleCalls::answer_request>},
    {wire::SET_OWNER, Asker::kNames, by<&PeopleCalls::set_owner>},
    {wire::SET_GROUP, Asker::kAdministrator, by<&PeopleCalls::set_group>},
    {wire::LIST_GROUPS, Asker::kUser, by<&PeopleCalls::list_groups>},
    {wire::ROTATE_KEYS, Asker::kAdministrator, by<&NameNode::rotate_keys>},
    // Certificates. ENROLL comes with a join token, or the key that a name belongs to.
    {wire::ENROLL, Asker::kAnybody, by<&NameNode::enroll>},
    {wire::AUTHORITY, Asker::kUser, by<&TrustCalls::authority>},
    {wire::ISSUE_TOKEN, Asker::kAdministrator, by<&TrustCalls::issue_token>},
    {wire::LIST_TOKENS, Asker::kAdministrator, by<&TrustCalls::list_tokens>},
    {wire::REVOKE_TOKEN, Asker::kAdministrator, by<&TrustCalls::revoke_token>},
    {wire::ROTATE_AUTHORITY, Asker::kAdministrator, by<&GroupCalls::rotate_authority>},
    // The name nodes. JOIN_NAME_NODES comes with a token of its own, STILL_MEMBER with a name node's certificate.
    {wire::JOIN_NAME_NODES, Asker::kAnybody, by<&GroupCalls::join>},
    {wire::STILL_MEMBER, Asker::kAnybody, by<&GroupCalls::still_member>},
    {wire::LIST_NAME_NODES, Asker::kUser, by<&GroupCalls::list>},
    {wire::CHANGE_NAME_NODES, Asker::kAdministrator, by<&GroupCalls::change>},
    // Storage servers.
    {wire::REGISTER, Asker::kServer, by<&NameNode::register_server>},
    {wire::HEARTBEAT, Asker::kServer, by<&NameNode::heartbeat>},
    {wire::SIDE_HEARTBEAT, Asker::kServer, by<&NameNode::side_heartbeat>},
    {wire::SETTLED_NAMES, Asker::kServer, by<&NameNode::settled_names>},
    {wire::KEPT_FILES, Asker::kServer, by<&NameNode::kept_files>},
    {wire::OWN_FILES, Asker::kServer, by<&NameNode::own_files>},
    {wire::ANNOUNCE, Asker::kServer, announce},
    {wire::PASS_CHUNK, Asker::kServer, pass_chunk},
    {wire::REPLICATE, Asker::kServer, by<&NameNode::replicate>},
    {wire::PARTNER_FETCH, Asker::kServer, by<&NameNode::partner_fetch>},
    {wire::REPORT_DAMAGE, Asker::kServer, by<&NameNode::report_damage>},
    {wire::LEAVE, Asker::kServer, by<&NameNode::leave>},
};

Task<Result<Reply>> NameNode::dispatch(Session* session, uint16_t type, Bytes message) {
  if (session->member != raft::kNobody) return from_member(session->member, type, std::move(message));
  if (type != wire::HELLO && !leading_) return refused(not_leading(session));
  auto row = std::ranges::find(Calls::kRows, type, &Calls::Row::type);
  const bool known = row != std::end(Calls::kRows);
  if (type != wire::HELLO) {
    if (auto admitted = admit(session, known ? row->who : Asker::kAdministrator); !admitted) {
      return has_others() ? Calls::refuse_proven(this, admitted.error()) : refused(admitted.error());
    }
  }
  if (!known) return refused({Code::kInvalid, "message type " + std::to_string(type) + " is not a name node's"});
  const bool looks = row->who == Asker::kUser || row->who == Asker::kNames || type == wire::LIST_TOKENS;
  const bool may_commit_nothing = !is_change(type) || type == wire::LOCATE || type == wire::PURGE;
  const bool proves = looks && has_others() && may_commit_nothing;
  if (proves || (row->who == Asker::kNames && !vouched_for())) return Calls::answer_proven(this, session, row, std::move(message));
  if (has_others() && type != wire::HELLO && row->who != Asker::kServer) return Calls::answer_refusals_proven(this, session, row, std::move(message));
  return row->answer(this, session, std::move(message));
}

// Another name node, or one that wants to be.
Status NameNode::greet_member(const wire::HelloRequest& request, Session* session) {
  const auto& other = request.name_node();
  if (other.member() == raft::kNobody) return {};
  if (!session->peer->identity().may_be(PeerIdentity::Role::kNameNode)) {
    return fail(Code::kDenied, printable(request.name()) + " is no name node, by its certificate");
  }
  if (has_given_up(me_.group, other.group(), other.to() == me_.id))
    return fail(Code::kStaleEpoch, (request.name() == me_.name() ? "a new " : "") + me_.name() + " went on without it");
  if (other.group() != me_.group) {
    return fail(Code::kConflict, printable(request.name()) + " belongs to another group of name nodes, which was given up; start it with an "
                                                             "empty --data and --join");
  }
  if (other.to() != raft::kNobody && other.to() != me_.id) return fail(Code::kUnavailable, me_.name() + " answers there");
  session->member = other.member();
  machines_[other.member()] = whole_machine(other.machine());
  levels_.heard(other.member(), other.commands());
  const Address at = other.address().empty() ? "" : reachable_address(other.address(), session->peer->address(), logged_address());
  members_->arrived(other.member(), {session->peer, at, other.dialled()});
  if (group_) group_->moved(other.member(), at);
  return {};
}

Task<Result<wire::HelloReply>> NameNode::hello(wire::HelloRequest request, Session* session) {
  if (request.protocol_version() != kProtocolVersion) {
    co_return fail(Code::kInvalid, "protocol version " + std::to_string(request.protocol_version()) +
                                    " is not spoken here, only " + std::to_string(kProtocolVersion));
  }
  if (request.role() == wire::HelloRequest::CLIENT && !session->greeted) CO_RETURN_IF_ERROR(crowd_.admit_client());
  const bool name_node = request.role() == wire::HelloRequest::NAME_NODE;
  if (!name_node || !request.has_name_node()) CO_RETURN_IF_ERROR(co_await until_somebody_leads());
  const std::string& cluster = catalogue_->cluster_id();
  if (!request.cluster_id().empty() && !cluster.empty() && request.cluster_id() != cluster) {
    co_return fail(Code::kInvalid, "this is cluster " + cluster + ", not " + printable(request.cluster_id()) +
                                       "; check the name node's address, and that it runs on its own data folder");
  }
  if (name_node) CO_RETURN_IF_ERROR(greet_member(request, session));
  if (!latest_.came(request.client(), request.connection(), session->peer.get())) {
    co_return fail(Code::kUnavailable, "this client has come by another connection since");
  }
  session->greeted = true;
  session->role = request.role();
  session->hears_progress = request.hears_progress();
  wire::HelloReply reply;
  if (request.role() == wire::HelloRequest::CLIENT && !request.token().empty()) {
    session->token = request.token();
    recognise(session);
    reply.set_user(session->caller.user);
    if (!session->caller.user.empty()) reply.set_token_left_ms(sessions_->left_ms(session->caller));
  }
  if (authority_) {
    for (const Bytes& fingerprint : authority_->fingerprints()) reply.add_authorities(fingerprint);
  }
  reply.set_protocol_version(kProtocolVersion);
  reply.set_cluster_id(cluster);
  reply.set_name(me_.name());
  if (session->member != raft::kNobody) members_->tell_sightings(&reply);
  if (has_others()) *reply.mutable_leadership() = leadership();
  if (request.hears_leadership()) hearers_[session->number] = session;
  if (request.role() == wire::HelloRequest::STORAGE_SERVER && is_server_name(request.name()) &&
      session->peer->identity().may_be(PeerIdentity::Role::kStorageServer, request.name())) {
    contacts_->greeted(request.name(), session->peer);
  }
  co_return reply;
}

// A token that does not hold is no reason to hang up: LOGIN comes next.
void NameNode::recognise(Session* session) {
  if (session->token.empty() || !leading_) return;
  const Bytes token = std::exchange(session->token, {});
  auto caller = sessions_->caller(token);
  if (!caller) {
    session->lapsed = sessions_->bearer(token).value_or(Caller());
    session->token_refused = caller.error();
    return;
  }
  session->caller = *std::move(caller);
  session->peer->set_caller(session->caller.user);
}

Status NameNode::admit(Session* session, Asker who) {
  if (!session->greeted) return fail(Code::kInvalid, "the first message must be HELLO");
  bool is_client = session->role == wire::HelloRequest::CLIENT;
  if (who == Asker::kAnybody) return {};
  if (who == Asker::kServer) return is_client ? fail(Code::kDenied, "only storage servers may ask for that") : Status{};
  if (!is_client) return fail(Code::kDenied, "only clients may ask for that");
  recognise(session);
  if (who == Asker::kLeaver && sessions_->check_not_ended(session->leaver())) return {};
  if (session->caller.user.empty() && session->token_refused) return std::unexpected(*session->token_refused);
  RETURN_IF_ERROR(sessions_->check(&session->caller));
  session->peer->set_caller(session->caller.user);
  if (who == Asker::kUser || who == Asker::kNames || catalogue_->is_administrator(session->caller.user)) return {};
  return fail(Code::kDenied, session->caller.user + " may not do that; an administrator may");
}

Task<Result<wire::LoginReply>> NameNode::login(wire::LoginRequest request, Session* session) {
  if (session->role != wire::HelloRequest::CLIENT) co_return fail(Code::kDenied, "only clients log in");
  CO_ASSIGN_OR_RETURN(auto reply, co_await sessions_->login(std::move(request), login_from(session->peer)));
  if (reply.token().empty()) co_return reply;  // It is to come again.
  CO_ASSIGN_OR_RETURN(session->caller, sessions_->caller(reply.token()));
  session->peer->set_caller(session->caller.user);
  co_return reply;
}

Task<Result<wire::ChangeReply>> NameNode::set_password(wire::SetPasswordRequest request, std::string user, Session* session) {
  return people_->set_password(std::move(request), std::move(user), login_from(session->peer));
}

Task<Result<wire::ChangeReply>> NameNode::logout(wire::LogoutRequest request, Session* session) {
  if (request.all()) CO_RETURN_IF_ERROR(admit(session, Asker::kUser));
  const Caller caller = session->leaver();
  CO_ASSIGN_OR_RETURN(auto ended, co_await sessions_->end(caller, request.all()));
  session->caller = session->lapsed = {};
  session->token_refused.reset();
  co_return co_await people_->session_over(std::move(ended), request.all() ? 0 : caller.session);
}

Task<wire::StatusReply> NameNode::status(wire::StatusRequest) {
  auto status = co_await cluster_->status();
  status.mutable_name_nodes(0)->set_catalogue_damaged(!catalogue_scrub_->damage().empty());
  group_->describe(&status);
  disk_news_->describe(&status);
  moves_->tell(&status);
  balancer_->describe(&status);
  for (auto& pair : *status.mutable_pairs()) {
    const auto compared = halves_->compared(pair.pair());
    pair.set_compared_us(compared.equal_us);
    pair.set_halves_differ(compared.differ);
    for (auto& member : *pair.mutable_members()) {
      if (trust_) trust_->describe(member.server(), &member);
    }
  }
  co_return status;
}

Task<Result<wire::ExplainReply>> NameNode::explain(wire::ExplainRequest request, std::string user) {
  CO_ASSIGN_OR_RETURN(auto reply, co_await cluster_->explain(std::move(request), std::move(user)));
  reply.add_lines(group_->what_if());
  co_return reply;
}

wire::WhoAmIReply NameNode::who_am_i(const wire::WhoAmIRequest&, Session* session) {
  wire::WhoAmIReply reply;
  reply.set_user(session->caller.user);
  reply.set_administrator(catalogue_->is_administrator(session->caller.user));
  reply.set_left_ms(sessions_->left_ms(session->caller));
  return reply;
}

Task<Result<wire::ChangeReply>> NameNode::rotate_keys(wire::RotateKeysRequest request, std::string user) {
  CO_ASSIGN_OR_RETURN(auto outcome, co_await capabilities_->rotate(user, request.request()));
  wire::ChangeReply reply;
  reply.set_raft_index(outcome.raft_index());
  reply.set_count(outcome.count());
  co_return reply;
}

Task<Result<wire::RegisterReply>> NameNode::register_server(wire::RegisterRequest request, Session* session) {
  if (session->role != wire::HelloRequest::STORAGE_SERVER) co_return fail(Code::kDenied, "only storage servers register");
  const std::string server = request.server();
  const PeerIdentity identity = session->identity();
  if (!identity.may_be(PeerIdentity::Role::kStorageServer, server)) co_return fail(Code::kDenied, not_who_it_says(identity, server));
  CO_RETURN_IF_ERROR(co_await check_newest(server, session->peer.get(), request));
  if (trust_) CO_RETURN_IF_ERROR(trust_->check_key(identity, request.store_id()));
  const Address shown = request.address();
  const bool advertises = request.advertises();
  request.set_address(reachable_address(shown, session->peer->address(), address_));
  if (request.address() != shown && is_this_machine(host_of(request.address()))) {
    log_warning(server + " listens on " + shown + " and reaches the name node by " + request.address() +
                ", so clients find it on this machine only; others need its --advertise HOST:PORT");
  }
  CO_ASSIGN_OR_RETURN(auto reply, co_await registration_->take(session->peer, session->number, std::move(request)));
  address_checks_->registered(server, shown, advertises);
  session->server = server;
  vouched_for_ = true;
  vouched_.notify_all();
  reply.set_edit_idle_limit_ms(options_.edit_idle_limit / std::chrono::milliseconds(1));
  *reply.mutable_second_copy() = second_copy_for(server);
  reply.set_takes_side_heartbeats(true);
  reply.set_takes_side_calls(true);
  reply.set_disk_told_full(troubles_->is_full(server));
  co_await capabilities_->keep_house();
  capabilities_->hand_out(server, &reply);
  // No crowd of clients holds up a storage server.
  session->peer->leave_crowd();
  co_return reply;
}

wire::SecondCopy NameNode::second_copy_for(const std::string& server) {
  wire::SecondCopy route = sync_->second_copy(server);
  if (ServerLink* link = links_.find(server)) {
    link->partner_told = route.other().server();
    link->partner_store_told = route.other().store_id();
  }
  return route;
}

Task<Result<wire::HeartbeatReply>> NameNode::heartbeat(wire::HeartbeatRequest request, Session* session) {
  CO_RETURN_IF_ERROR(session->speaks_for(request.server()));
  CO_RETURN_IF_ERROR(co_await raft_->barrier());
  auto reply = failover_->handle_heartbeat(request);
  if (ServerLink* link = links_.find(request.server()); link != nullptr && env_.clock.now() >= link->late_until) {
    link->clock_ahead_us = request.clock_us() - env_.clock.wall().time_since_epoch().count();
  }
  read_notes_->heard(request.reads());
  *reply.mutable_second_copy() = second_copy_for(request.server());
  capabilities_->hand_out(request, &reply);
  if (trust_) {
    trust_->heard(request.server(), request.trust_generation());
    reply.set_trust_generation(trust_->generation());
  }
  co_return reply;
}

Task<Result<wire::SideHeartbeatReply>> NameNode::side_heartbeat(wire::SideHeartbeatRequest request, Session* session) {
  const PeerIdentity& identity = session->peer->identity();
  if (!identity.may_be(PeerIdentity::Role::kStorageServer, request.server()))
    co_return fail(Code::kDenied, printable(request.server()) + " has not proven to be that server");
  // Keys are renewed over the other connection.
  if (trust_ && session->beats_for != request.incarnation()) CO_RETURN_IF_ERROR(trust_->check_key(identity, {}));
  CO_RETURN_IF_ERROR(co_await raft_->barrier());
  auto reply = failover_->handle_heartbeat(request);
  if (!reply) co_return reply;
  session->beats_for = request.incarnation();
  session->peer->leave_crowd();
  if (request.for_calls()) {
    const auto first = links_.peer(request.server());
    if (!first || !session->server.empty()) co_return fail(Code::kInvalid, "side calls need a connection of their own");
    first->set_side(session->peer);
    session->side_of = request.server();
  }
  // Any call may be waiting for that server, and its client would take this name node for silent.
  if (links_.line_is_full(request.server(), env_.clock.now())) {
    for (const auto& [number, client] : hearers_) {
      if (client->hears_progress && client->peer->handled_requests() > 0) client->peer->notify(wire::PROGRESS, {});
    }
  }
  co_return reply;
}

Task<Result<wire::SettledNamesReply>> NameNode::settled_names(wire::SettledNamesRequest request, Session* session) {
  CO_RETURN_IF_ERROR(session->speaks_for(request.server()));
  CO_RETURN_IF_ERROR(co_await raft_->barrier());
  co_return failover_->settled_names(request);
}

Task<Result<wire::KeptFilesReply>> NameNode::kept_files(wire::KeptFilesRequest request, Session* session) {
  constexpr int kRoundsMax = 8;
  CO_RETURN_IF_ERROR(check_question(request, session->server));
  Result<bool> more = true;
  for (int round = 0; round < kRoundsMax && more.value_or(false); ++round) more = co_await names_->forget_expired();
  // A disk that is too full for forgetting takes no UNDELETE either, and may be waiting for this very room.
  const bool full = !more && more.error().code == Code::kNoSpace;
  CO_RETURN_IF_ERROR(co_await raft_->barrier());
  // That one may know of an UNDELETE, and would not bring the file's past.
  const bool awaits_partner = std::ranges::count(catalogue_->awaited().servers, catalogue_->half(session->server).partner) > 0;
  wire::KeptFilesReply reply;
  const int64_t kept_upto_us = full ? catalogue_->expiry_spares_upto_us() : INT64_MAX;
  for (const uint64_t id : request.file_ids()) {
    const FileId file{id};
    const bool may_come_back = catalogue_->deleted_node(file) && catalogue_->deletion(file).value_or(DeletedFile{}).deleted_us <= kept_upto_us;
    if (catalogue_->node(file) || may_come_back || (awaits_partner && !catalogue_->gave_since_restore(file))) reply.add_file_ids(id);
  }
  reply.set_behind(reply.file_ids_size() > 0 && more.value_or(!full));
  co_return reply;
}

Task<Result<wire::KeptFilesReply>> NameNode::own_files(wire::KeptFilesRequest request, Session* session) {
  CO_RETURN_IF_ERROR(check_question(request, session->server));
  CO_RETURN_IF_ERROR(co_await raft_->barrier());
  const Pair* pair = catalogue_->half(session->server).pair;
  wire::KeptFilesReply reply;
  for (const uint64_t id : request.file_ids()) {
    auto node = catalogue_->node(FileId{id});
    if (!node) node = catalogue_->deleted_node(FileId{id});
    if (node && pair != nullptr && node->pair == pair->id) reply.add_file_ids(id);
  }
  co_return reply;
}

Task<Result<wire::AnnounceReply>> NameNode::announce(wire::AnnounceRequest request, Session* session, ToldContents contents) {
  CO_RETURN_IF_ERROR(session->speaks_for(request.server()));
  for (const auto& item : request.items()) {
    const FileId file{item.file_id()};
    if (catalogue_->never_gave(file) && !catalogue_->node(file)) co_return std::unexpected(noticed_copy(request.server()));
  }
  const std::string server = request.server();
  CO_ASSIGN_OR_RETURN(auto reply, co_await announcements_->take(std::move(request), std::move(contents)));
  const wire::SecondCopy route = sync_->second_copy(server);
  reply.set_relays(route.in_sync() && !route.direct());
  co_return reply;
}

Task<Result<wire::ReplicateReply>> NameNode::replicate(wire::ReplicateRequest request, Session* session) {
  const bool is_side_call = !session->side_of.empty() && session->side_of == request.server();
  if (!is_side_call) CO_RETURN_IF_ERROR(session->speaks_for(request.server()));
  co_return co_await sync_->replicate(std::move(request), is_side_call);
}

Task<Result<wire::Done>> NameNode::pass_chunk(wire::PassChunkRequest request, Session* session, Bytes chunk) {
  CO_RETURN_IF_ERROR(session->speaks_for(request.server()));
  co_return co_await announcements_->pass_chunk(std::move(request), std::move(chunk));
}

Task<Result<Reply>> NameNode::partner_fetch(wire::PartnerFetchRequest request, Session* session) {
  CO_RETURN_IF_ERROR(session->speaks_for(request.server()));
  co_return co_await halves_->partner_fetch(std::move(request));
}

Task<Result<Reply>> NameNode::report_damage(wire::ReportDamageRequest request, Session* session) {
  CO_RETURN_IF_ERROR(session->speaks_for(request.server()));
  co_return co_await halves_->report_damage(std::move(request));
}

Task<Result<wire::Done>> NameNode::leave(wire::LeaveRequest request, Session* session) {
  CO_RETURN_IF_ERROR(session->speaks_for(request.server()));
  co_await failover_->handle_leave(std::move(request));
  co_return wire::Done();
}

}  // namespace understudy
