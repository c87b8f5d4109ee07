#include "nm/joining.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/env/unknown_host.h"
#include "common/tls/tls_net.h"
#include "common/wire/call.h"
#include "common/wire/name_nodes.pb.h"
#include "nm/access/authority.h"
#include "nm/core/command_level.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kJoinTimeout = 10s;
constexpr Duration kJoinAgainMin = 50ms;
constexpr Duration kJoinAgainMax = 1s;
constexpr uint32_t kTokenFileMax = 4096;

Task<void> run_peer(std::shared_ptr<Peer> peer) { co_await peer->run(); }

template <class Answer>
struct Asked {
  Answer reply;
  Address leader;  // Ask that one instead.
};

// `known_outliving` gets the addresses of the group that it lacks.
template <class Answer, class Request>
Task<Result<Asked<Answer>>> ask_one(Env& env, Address address, uint16_t type, Request request,
                                    std::vector<Address>* known_outliving) {
  auto connecting = env.net.connect(address, 2s);
  CO_ASSIGN_OR_RETURN(auto connection, co_await connecting);
  if (!connection->identity().may_be(PeerIdentity::Role::kNameNode)) {
    co_return fail(Code::kInvalid,
                   address + ": is no name node of this cluster, by its certificate; check --join");
  }
  auto peer = std::make_shared<Peer>(env, std::move(connection), nullptr);
  TaskGroup running(env.executor);
  running.spawn(run_peer(peer));
  wire::HelloRequest hello;
  hello.set_protocol_version(1);
  hello.set_role(wire::HelloRequest::NAME_NODE);
  CO_ASSIGN_OR_RETURN(auto greeted,
                      co_await call<wire::HelloReply>(peer.get(), wire::HELLO, hello, kJoinTimeout));
  const auto& leadership = greeted.leadership();
  for (const Address& other : leadership.name_nodes()) {
    if (std::ranges::count(*known_outliving, other) == 0) known_outliving->push_back(other);
  }
  if (!leadership.leader().empty() && !leadership.here()) co_return Asked<Answer>{{}, leadership.leader()};
  CO_ASSIGN_OR_RETURN(auto reply, co_await call<Answer>(peer.get(), type, request, kJoinTimeout));
  co_return Asked<Answer>{std::move(reply), {}};
}

}  // namespace

Task<Result<JoinToken>> read_join_token(Env& env, std::string path) {
  CO_ASSIGN_OR_RETURN(const Bytes text, co_await read_small_file(env, path, kTokenFileMax));
  auto token = parse_join_token(text);
  if (!token) co_return fail(Code::kInvalid, path + ": " + token.error().message);
  co_return token;
}

Task<Result<MemberIdentity>> join_name_nodes(Env& env, JoinOptions options) {
  wire::JoinNameNodesRequest request;
  request.set_address(options.address);
  request.set_instead_of(options.instead_of);
  request.set_commands(kCommandLevel);
  if (options.tls) {
    if (options.token_file.empty()) {
      co_return fail(
          Code::kUnauthenticated,
          "a further name node shows a token: give --join-token FILE, a copy of name-node-token in the "
          "first one's data folder");
    }
    CO_ASSIGN_OR_RETURN(const JoinToken token, co_await read_join_token(env, options.token_file));
    request.set_token_id(token.id);
    request.set_token_secret(token.secret);
    TlsMaterial nobody;
    nobody.fingerprints = {token.authority};
    CO_RETURN_IF_ERROR(options.tls->credentials()->set(std::move(nobody)));
  }
  Duration again = kJoinAgainMin;
  Address next;
  std::string told;
  size_t unknown_hosts = 0;  // In a row.
  for (size_t turn = 0; !*options.stopped; ++turn) {
    const Address address =
        next.empty() ? options.name_nodes[turn % options.name_nodes.size()] : std::exchange(next, {});
    request.set_asked(address);
    auto asked = co_await ask_one<wire::JoinNameNodesReply>(env, address, wire::JOIN_NAME_NODES, request,
                                                            options.heard_of);
    if (asked && asked->leader.empty()) {
      const wire::JoinNameNodesReply& reply = asked->reply;
      if (options.tls) {
        CO_RETURN_IF_ERROR(co_await replace_small_file(env, options.folder + "/authority.pem",
                                                       reply.authority(), kSecretFileMode));
      }
      const MemberIdentity identity{.id = reply.member(), .number = reply.number(), .group = reply.group()};
      CO_RETURN_IF_ERROR(co_await write_member_file(env, options.folder, identity));
      log_info("joins the name nodes as " + identity.name());
      co_return identity;
    }
    unknown_hosts = !asked && is_unknown_host(asked.error()) ? unknown_hosts + 1 : 0;
    const bool others_may_be_known = unknown_hosts > 0 && unknown_hosts < options.name_nodes.size();
    if (asked) {
      next = asked->leader;
    } else if (const Code code = asked.error().code;
               code != Code::kUnavailable && code != Code::kNoSpace && !others_may_be_known) {
      const std::string& why = asked.error().message;
      co_return fail(
          code, why + (why.ends_with("not this cluster's") ? of_other_authority(options.token_file) : ""));
    } else if (std::exchange(told, asked.error().message) != told) {
      log_warning("no name node lets this one join, trying on: " + told);
    }
    auto pause = sleep_for(env, again);
    co_await pause;
    again = std::min(again * 2, kJoinAgainMax);
  }
  co_return fail(Code::kUnavailable, "stopped");
}

Task<bool> was_taken_out(Env& env, MemberIdentity self, uint64_t logged_term,
                         std::vector<Address>* known_outliving) {
  wire::StillMemberRequest request;
  request.set_member(self.id);
  request.set_group(self.group);
  request.set_logged_term(logged_term);
  for (size_t i = 0; i < known_outliving->size(); ++i) {
    auto asked = co_await ask_one<wire::Done>(env, (*known_outliving)[i], wire::STILL_MEMBER, request,
                                              known_outliving);
    if (asked && asked->leader.empty()) co_return false;
    if (!asked && asked.error().code == Code::kNotFound) co_return true;
  }
  co_return false;
}

}  // namespace understudy
