#include "nm/calls/trust_calls.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/env_util.h"
#include "common/tls/tls_net.h"
#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr uint32_t kTokenSizeMax = 4096;
constexpr Duration kLookForTokens = 1s;
constexpr Duration kTokenLifetimeMin = 10s;
constexpr Duration kTokenLifetimeMax = std::chrono::hours(24 * 365);
constexpr size_t kTokensMax = 1000;

// In the log a name node's token stands under its id with this in front, so that neither kind counts as the other.
constexpr char kOfNameNode[] = "nm-";
constexpr char kOfServer[] = "for-";
constexpr size_t kTokenIdSizeMax = 24;  // Unless a server's name is in it.

// What stands in front of the id of a token that lets a name take another key. It names the present key, so the token ends with that.
std::string instead_of_key(const std::string& server, const ServerKeyRow& known) {
  return fmt::format("{}{}:{}:", kOfServer, server, hex_of(sha256(known.key).substr(0, 4)));
}

int64_t microseconds(WallTime time) { return time.time_since_epoch().count(); }

}  // namespace

TrustCalls::TrustCalls(Env& env, TrustOptions options, TlsNet* tls, ClusterAuthority* authority, Catalogue* catalogue,
                       Proposer* proposer)
    : env_(env), options_(std::move(options)), tls_(tls), catalogue_(catalogue), proposer_(proposer), authority_(authority),
      token_file_(env.executor, 1), changing_(env.executor, 1) {}

WallTime TrustCalls::now() const { return WallTime(std::chrono::microseconds(catalogue_->now_us())); }

Task<Status> TrustCalls::open() { return refresh_token_files(); }

Task<void> TrustCalls::run() {
  while (true) {
    auto pause = sleep_for(env_, kLookForTokens);
    co_await pause;
    token_files_.heard(co_await refresh_token_files());
  }
}

Task<Status> TrustCalls::refresh_token_files() {
  co_await token_file_.acquire(1);
  SemaphoreTurn turn(&token_file_);
  CO_RETURN_IF_ERROR(co_await refresh_token_file(kJoinTokenFile, ""));
  co_return co_await refresh_token_file(kNameNodeTokenFile, kOfNameNode);
}

// The token in such a file always has half of its time left, and is known here.
Task<Status> TrustCalls::refresh_token_file(std::string name, std::string kind) {
  const std::string path = options_.folder + name;
  auto text = co_await read_small_file(env_, path, kTokenSizeMax);
  auto token = text ? parse_join_token(*text) : fail(Code::kNotFound, "none");
  bool good = token && token->authority == authority_->fingerprint() &&
              token->expires - now() > options_.token_lifetime / 2 &&
              std::ranges::any_of(catalogue_->join_tokens(), [&](const JoinTokenRow& row) { return row.id == kind + token->id; });
  if (good) co_return Status();
  const WallTime expires = now() + std::chrono::duration_cast<std::chrono::microseconds>(options_.token_lifetime);
  auto adding = add_token(std::move(kind), make_join_token(authority_->fingerprint(), expires), {}, {});
  CO_ASSIGN_OR_RETURN(const JoinToken fresh, co_await adding);
  co_return co_await replace_small_file(env_, path, join_token_text(fresh) + "\n", kSecretFileMode);
}

Task<Result<JoinToken>> TrustCalls::add_token(std::string kind, JoinToken token, wire::RequestNumber request, std::string user) {
  const std::string id = kind + token.id;
  wire::Command command;
  *command.mutable_request() = std::move(request);
  command.set_user(std::move(user));
  auto* added = command.mutable_add_join_token();
  added->set_id(id);
  added->set_secret_hash(sha256(token.secret));
  added->set_expires_us(microseconds(token.expires));
  CO_ASSIGN_OR_RETURN(auto outcome, co_await proposer_->propose(std::move(command)));
  if (!outcome.repeat()) co_return token;
  const auto tokens = catalogue_->join_tokens();
  const auto first = std::ranges::find(tokens, id, &JoinTokenRow::id);
  if (first == tokens.end()) co_return fail(Code::kConflict, "the token was made, and holds no more; ask for another one");
  token.expires = WallTime(std::chrono::microseconds(first->expires_us));
  co_return token;
}

bool TrustCalls::token_holds(const std::string& kind, const std::string& id, BytesView secret) {
  const Bytes hash = sha256(secret);
  return std::ranges::any_of(catalogue_->join_tokens(), [&](const JoinTokenRow& row) {
    return row.id == kind + id && row.expires_us > catalogue_->now_us() && same_secret(row.secret_hash, hash);
  });
}

bool TrustCalls::admits_name_node(const std::string& token_id, const Bytes& secret) { return token_holds(kOfNameNode, token_id, secret); }

Task<Result<wire::EnrollReply>> TrustCalls::enroll(wire::EnrollRequest request, PeerIdentity identity) {
  const std::string& server = request.server();
  if (!is_server_name(server)) co_return fail(Code::kInvalid, printable(server) + ": a server's name is 1 to 100 letters, digits, '_', '-' or '.'");
  CO_ASSIGN_OR_RETURN(Bytes key, check_certificate_request(request.request()));
  ServerKeyRow known = catalogue_->server_key(server).value_or(ServerKeyRow{});
  bool shows_its_key = identity.may_be(PeerIdentity::Role::kStorageServer, server) && identity.secured &&
                       (known.key.empty() ? !catalogue_->server_key(server).has_value() : counts(identity, known));
  const bool has_own_token = token_holds(instead_of_key(server, known), request.token_id(), request.token_secret());
  const bool has_token = has_own_token || token_holds("", request.token_id(), request.token_secret());
  // With the key before, its last renewal never reached its disk.
  if (!known.key.empty() && key != known.key && key != known.previous && !shows_its_key && !has_own_token) {
    if (catalogue_->server(server) == nullptr) {
      co_return fail(Code::kUnauthenticated,
                     fmt::format("{0} has a key already, of a start that never registered; use the token of JOINTOKEN --for {0}", server));
    }
    co_return fail(Code::kUnauthenticated,
                   fmt::format("{0} has a key already, and this is another; start it with its own data folder (is its disk mounted?). If "
                               "the folder has its files but not that key, use the token of JOINTOKEN --for {0}; if they are gone, REPLACE {0}", server));
  }
  if (key != known.key && !shows_its_key && !has_token) {
    co_return fail(Code::kUnauthenticated, request.token_id().empty()
                                               ? printable(server) + " has no certificate and shows no join token; give --join-token FILE"
                                               : "the join token has expired, was revoked, or is another cluster's; the name node that leads keeps a "
                                                 "fresh one in its data folder");
  }
  CO_ASSIGN_OR_RETURN(ClusterAuthority::Issued issued,
                      authority_->issue(request.request(), PeerIdentity::Role::kStorageServer, server));
  if (shows_its_key && identity.key != known.key && key != known.key) {
    CO_RETURN_IF_ERROR(co_await go_back_to(server, identity.key, known));
    known.key = identity.key;
  }
  wire::Command command;
  auto* set = command.mutable_set_server_key();
  set->set_server(server);
  set->set_key(key);
  set->set_instead_of(known.key);
  set->set_authority(authority_->fingerprint());
  set->set_expires_us(microseconds(issued.expires));
  if (known.key != key) {
    auto* event = command.add_events();
    event->set_kind("certificate");
    event->set_server(server);
    event->set_text(server + (known.key.empty() ? " has its first certificate" : " has a certificate for a new key"));
  }
  CO_RETURN_IF_ERROR(co_await proposer_->propose(std::move(command)));
  wire::EnrollReply reply;
  for (Bytes& certificate : issued.certificates) reply.add_certificates(std::move(certificate));
  for (Bytes& certificate : authority_->believed()) reply.add_authorities(std::move(certificate));
  reply.set_trust_generation(authority_->generation());
  reply.set_lifetime_ms(std::chrono::duration_cast<std::chrono::milliseconds>(authority_->certificate_lifetime()).count());
  co_return reply;
}

// Two keys count, the newest and the one before. The one that a server shows has to stay among them: its last renewal may never have
// reached its disk, and nor may this one.
Task<Status> TrustCalls::go_back_to(std::string server, Bytes key, ServerKeyRow known) {
  wire::Command command;
  auto* set = command.mutable_set_server_key();
  set->set_server(std::move(server));
  set->set_key(std::move(key));
  set->set_instead_of(std::move(known.key));
  set->set_authority(std::move(known.authority));
  set->set_expires_us(known.expires_us);
  CO_RETURN_IF_ERROR(co_await proposer_->propose(std::move(command)));
  co_return Status();
}

// A server that was away when an older copy was made whole may have renewed its key since that copy.
bool TrustCalls::counts(const PeerIdentity& identity, const ServerKeyRow& known) const {
  return identity.key == known.key || identity.key == known.previous || catalogue_->was_not_listed(identity.name);
}

Status TrustCalls::check_key(const PeerIdentity& identity, const std::string& store_id) {
  auto known = catalogue_->server_key(identity.name);
  // A catalogue that was made anew without it knows no key; the authority's word counts then.
  if (!known || (!known->key.empty() && counts(identity, *known))) return {};
  const Server* server = catalogue_->server(identity.name);
  if (server == nullptr) return std::unexpected(has_retired(identity.name));
  if (!store_id.empty() && server->store_id == store_id) {
    return fail(Code::kDenied, fmt::format("{0}: its certificate counts no more, as in an older copy of its folder; to go on with this folder, "
                                           "remove its server.pem and start it with the token of JOINTOKEN --for {0}", identity.name));
  }
  return fail(Code::kDenied, identity.name + ": its place was taken, its certificate counts no more; start it with an empty folder and --join-token");
}

wire::AuthorityReply TrustCalls::authority(const wire::AuthorityRequest&) {
  wire::AuthorityReply reply;
  for (Bytes& certificate : authority_->believed()) reply.add_authorities(std::move(certificate));
  reply.set_trust_generation(authority_->generation());
  return reply;
}

Task<Result<wire::IssueTokenReply>> TrustCalls::issue_token(wire::IssueTokenRequest request, std::string user) {
  Duration lifetime = request.lifetime_ms() == 0 ? options_.token_lifetime : Duration(std::chrono::milliseconds(std::clamp<int64_t>(request.lifetime_ms(), 0, 1ll << 40)));
  if (lifetime < kTokenLifetimeMin || lifetime > kTokenLifetimeMax) co_return fail(Code::kInvalid, "a join token lasts 10 s to a year");
  std::string kind;
  if (!request.server().empty()) {
    const ServerKeyRow known = catalogue_->server_key(request.server()).value_or(ServerKeyRow{});
    if (catalogue_->server(request.server()) == nullptr && known.key.empty())
      co_return fail(Code::kNotFound, printable(request.server()) + ": no such server");
    kind = instead_of_key(request.server(), known);
  }
  const RequestId id = from_wire(request.request());
  if (catalogue_->join_tokens().size() >= kTokensMax && !catalogue_->first_answer(id, user)) {
    co_return fail(Code::kConflict, "1000 join tokens are out; revoke some");
  }
  JoinToken token = make_join_token(authority_->fingerprint(), now() + std::chrono::duration_cast<std::chrono::microseconds>(lifetime));
  // Its secret stands nowhere: a repeat has to lead to the same, at whichever name node.
  if (id) {
    const std::string text = fmt::format("{:x} {:x}", id.client, id.sequence);
    token.id = hex_of(authority_->secret_for("join token's id", text).substr(0, token.id.size() / 2));
    token.secret = authority_->secret_for("join token", text);
  }
  auto adding = add_token(std::move(kind), std::move(token), request.request(), std::move(user));
  CO_ASSIGN_OR_RETURN(token, co_await adding);
  wire::IssueTokenReply reply;
  reply.set_token(join_token_text(token));
  reply.set_expires_us(microseconds(token.expires));
  reply.set_server(request.server());
  co_return reply;
}

wire::ListTokensReply TrustCalls::list_tokens(const wire::ListTokensRequest&) {
  wire::ListTokensReply reply;
  for (const JoinTokenRow& row : catalogue_->join_tokens()) {
    if (row.expires_us <= catalogue_->now_us()) continue;
    auto* entry = reply.add_tokens();
    entry->set_id(row.id);
    entry->set_expires_us(row.expires_us);
  }
  return reply;
}

Task<Result<wire::Done>> TrustCalls::revoke_token(wire::RevokeTokenRequest request) {
  // It may hold a secret, which is to stand in no log and in no answer.
  if (request.id().size() > kTokenIdSizeMax && !request.id().starts_with(kOfServer))
    co_return fail(Code::kNotFound, "no such join token; JOINTOKENS lists their ids");
  wire::Command command;
  *command.mutable_request() = request.request();
  command.mutable_drop_join_token()->set_id(request.id());
  CO_RETURN_IF_ERROR(co_await proposer_->propose(std::move(command)));
  // The file's may have been it.
  CO_RETURN_IF_ERROR(co_await refresh_token_files());
  co_return wire::Done();
}

// The log knows what was issued; only the server knows whether it could keep that.
bool TrustCalls::has_old_authority(const std::string& server, const ServerKeyRow& known) const {
  const auto told = generations_.find(server);
  // Of a key that a restore or a rebuild has taken over, the log knows nothing else.
  if (known.authority.empty()) return authority_->replacing() && (told == generations_.end() || told->second != generation());
  if (known.authority != authority_->fingerprint()) return true;
  return authority_->replacing() && told != generations_.end() && told->second != 0 && told->second != generation();
}

std::vector<std::string> TrustCalls::without_new_certificate() {
  std::vector<std::string> names;
  for (const auto& [id, server] : catalogue_->servers()) {
    auto key = catalogue_->server_key(server.name);
    if (!server.store_id.empty() && (!key || key->key.empty() || has_old_authority(server.name, *key))) names.push_back(server.name);
  }
  return names;
}

Result<ClusterAuthority::Content> TrustCalls::end_of_replacement(bool force) {
  if (!authority_->replacing()) return fail(Code::kConflict, "no authority is being replaced");
  const auto left = without_new_certificate();
  const std::string advice = "; start it, wait some seconds if it runs, or give --force and let it join anew";
  if (!left.empty() && !force) {
    return fail(Code::kConflict, left.front() + (left.size() > 1 ? fmt::format(" and {} more have", left.size() - 1) : " has") +
                                     " no certificate by the new authority yet" + advice);
  }
  // What was issued may never have arrived.
  for (const auto& [id, server] : catalogue_->servers()) {
    if (!force && !server.store_id.empty() && !generations_.contains(server.name))
      return fail(Code::kConflict, server.name + " has not told this name node yet whether it has its new certificate" + advice);
  }
  return authority_->without_previous();
}

// Through the log: a key signs only once a majority of the name nodes has it, and a repeat gets its answer from there.
Task<Result<wire::RotateAuthorityReply>> TrustCalls::rotate(wire::RotateAuthorityRequest request, std::string user) {
  co_await changing_.acquire(1);
  SemaphoreTurn turn(&changing_);
  wire::RotateAuthorityReply reply;
  if (auto before = catalogue_->first_answer(from_wire(request.request()), user)) {
    if (before->code() != 0) co_return fail(code_from_number(before->code()), before->message());
    // Where a name node of before was there, the log has no words.
    reply.set_text(before->message().empty() ? "done before; the authority is " + fingerprint_text(authority_->fingerprint()) : before->message());
    co_return reply;
  }
  CO_ASSIGN_OR_RETURN(auto content, request.finish() ? end_of_replacement(request.force()) : authority_->replacement());
  const std::string fingerprint = fingerprint_text(content.fingerprint);
  reply.set_text(request.finish() ? "only " + fingerprint + " counts now; clients with the old one's file need DATA/ca.pem anew"
                                  : "the new authority is " + fingerprint +
                                        "; servers take certificates by it within seconds, both count until ROTATEAUTHORITY --finish");
  wire::Command command;
  *command.mutable_request() = request.request();
  command.set_user(std::move(user));
  auto* set = command.mutable_set_authority();
  set->set_content(content.pem);
  set->set_fingerprint(std::move(content.fingerprint));
  set->set_instead_of(authority_->fingerprint());
  if (proposer_->all_know(kLevelOfMoves)) set->set_answer(reply.text());
  auto* event = command.add_events();
  event->set_kind("keys");
  event->set_text(reply.text());
  CO_RETURN_IF_ERROR(co_await proposer_->propose(std::move(command)));
  log_info("ROTATEAUTHORITY: " + reply.text());
  // It is done. What a full disk does not take now comes there later: each name node follows the log.
  auto adopting = authority_->adopt(std::move(content.pem));
  const Status adopted = co_await adopting;
  if (adopted) token_files_.heard(co_await refresh_token_files());
  if (request.finish()) tls_->close_outdated();
  co_return reply;
}

void TrustCalls::describe(const std::string& server, wire::MemberStatus* status) {
  auto key = catalogue_->server_key(server);
  if (!key || key->key.empty()) return;
  status->set_certificate_expires_us(key->expires_us);
  status->set_old_authority(has_old_authority(server, *key));
}

}  // namespace understudy
