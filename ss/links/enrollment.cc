#include "ss/links/enrollment.h"

#include <algorithm>
#include <utility>

#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/env/unknown_host.h"
#include "common/tls/certificates.h"
#include "common/tls/tls_net.h"
#include "common/wire/call.h"
#include "common/wire/trust.pb.h"
#include "ss/serving/server_state.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr char kFile[] = "/server.pem";
constexpr std::string_view kSpentToken = "spent token ";  // Its last line; readers of PEM pass over it.
constexpr uint32_t kSecretMode = 0600;
constexpr uint32_t kFileSizeMax = 64 << 10;
constexpr uint32_t kTokenSizeMax = 4096;
constexpr size_t kAskedMax = 32;  // Addresses of name nodes.
constexpr Duration kTimeout = 5s;
constexpr Duration kBackoffMin = 50ms;
constexpr Duration kBackoffMax = 1s;
constexpr Duration kAgainAfter = 10s;

Task<void> run_peer(std::shared_ptr<Peer> peer) { co_await peer->run(); }

}  // namespace

Enrollment::Enrollment(Env& env, EnrollmentOptions options, TlsNet* tls) : env_(env), options_(std::move(options)), tls_(tls), asking_(env.executor, 1) {}

Task<Status> Enrollment::begin(std::string cluster_id) {
  Status loaded = co_await load();
  if (!loaded && loaded.error().code != Code::kNotFound) co_return loaded;
  auto read = co_await read_token();
  if (!read && loaded) {
    log_warning(read.error().message + "; going on with the certificate");
    co_return Status();
  }
  CO_ASSIGN_OR_RETURN(auto token, std::move(read));
  // A token of another authority than the one known: the cluster may have a new one, and the operator says so.
  bool other_cluster = loaded && token && leads_elsewhere(*token);
  // One that has expired is renewed over the connection, like any other: nobody is refused for what a clock says.
  if (loaded && !other_cluster) co_return Status();
  if (!loaded && !token) {
    co_return fail(Code::kUnauthenticated, options_.name + " has no certificate yet; give --join-token FILE (the name node keeps one in "
                                               "its data folder, as join-token), or run every part of the cluster with --insecure");
  }
  bool warned = false;
  for (Duration backoff = kBackoffMin;; backoff = std::min(backoff * 2, kBackoffMax)) {
    const Joining joining = co_await join_anywhere(*token, cluster_id);
    if (joining.status || joining.refused) co_return joining.status;
    // The token may be the one that it first joined with, and older than its certificate. If not, rejoin_if_told() goes on.
    if (loaded) co_return Status();
    if (joining.other_authority) co_return fail(Code::kUnauthenticated, joining.status.error().message + of_other_authority(options_.token_file));
    if (!std::exchange(warned, true)) log_warning("no name node gives this server a certificate, trying on: " + joining.status.error().to_string());
    auto pause = sleep_for(env_, backoff);
    co_await pause;
  }
}

// A service is started with its first token for ever. That must not lead it back to an authority that has ended.
bool Enrollment::leads_elsewhere(const JoinToken& token) const {
  return token.id != spent_token_ && token.id != outdated_token_ && !tls_->credentials()->believes(token.authority);
}

Task<Status> Enrollment::load() {
  std::string path = options_.folder + kFile;
  CO_ASSIGN_OR_RETURN(Bytes text, co_await read_small_file(env_, path, kFileSizeMax));
  if (const size_t line = text.rfind(kSpentToken); line != Bytes::npos) {
    const size_t id = line + kSpentToken.size();
    spent_token_ = text.substr(id, text.find_first_of("\r\n", id) - id);
  }
  auto blocks = parse_pem(text);
  Bytes key;
  std::vector<Bytes> certificates;
  if (blocks) {
    for (PemBlock& block : *blocks) {
      if (block.label == kPemPrivateKey) key = std::move(block.content);
      else certificates.push_back(std::move(block.content));
    }
  }
  if (blocks && certificates.empty() && !key.empty()) {
    // Nobody answered yet when it was asked for.
    private_key_ = std::move(key);
    co_return fail(Code::kNotFound, path + ": has a key only");
  }
  Status used = blocks ? use(std::move(key), std::move(certificates)) : std::unexpected(blocks.error());
  if (used) co_return used;
  co_return fail(Code::kCorrupt, path + ": " + used.error().message + "; remove it, and start with the token of JOINTOKEN --for " + options_.name);
}

// The first certificate is the server's; those that are self-signed are the authorities.
Status Enrollment::use(Bytes private_key, std::vector<Bytes> certificates) {
  if (certificates.empty()) return fail(Code::kInvalid, "has no certificate in it");
  ASSIGN_OR_RETURN(CertificateFacts own, read_certificate(certificates[0]));
  if (own.role != PeerIdentity::Role::kStorageServer || own.name != options_.name) {
    return fail(Code::kInvalid, "is the certificate of " + own.name + ", not of " + options_.name);
  }
  TlsMaterial material;
  Bytes all;
  for (const Bytes& certificate : certificates) {
    ASSIGN_OR_RETURN(CertificateFacts facts, read_certificate(certificate));
    if (facts.role != PeerIdentity::Role::kNone || !facts.self_signed) continue;
    material.authorities.push_back(certificate);
    all += sha256(certificate);
  }
  if (material.authorities.empty()) return fail(Code::kInvalid, "names no authority");
  material.private_key = private_key;
  material.certificates = std::move(certificates);
  RETURN_IF_ERROR(tls_->credentials()->set(std::move(material)));
  private_key_ = std::move(private_key);
  const auto [from, to] = own.validity;
  renewal_.loaded(std::min<WallTime>(from + kCertificateBackdated, to), to, env_.clock.wall(), env_.clock.now());
  pace_tries(std::min(to - env_.clock.wall(), to - from));
  generation_ = load_fixed<uint64_t>(sha256(all).data()) | 1;
  return {};
}

void Enrollment::pace_tries(Duration life_left) { try_again_after_ = std::clamp<Duration>(life_left / 10, 200ms, kAgainAfter); }

Task<Result<std::optional<JoinToken>>> Enrollment::read_token() {
  if (options_.token_file.empty()) co_return std::nullopt;
  auto text = co_await read_small_file(env_, options_.token_file, kTokenSizeMax);
  // Once there is a certificate the file may be gone.
  if (!text && text.error().code == Code::kNotFound && !private_key_.empty()) co_return std::nullopt;
  if (!text) co_return std::unexpected(text.error());
  auto token = parse_join_token(*text);
  if (!token) co_return fail(Code::kInvalid, options_.token_file + ": " + token.error().message);
  co_return std::move(*token);
}

Task<Enrollment::Joining> Enrollment::join_anywhere(JoinToken token, std::string cluster_id) {
  const bool has_certificate = generation_ != 0;
  Joining all{.other_authority = true};
  size_t unknown_hosts = 0;
  // Each may add the one that leads.
  for (size_t next = 0; next < options_.name_nodes.size(); ++next) {
    Joining one = co_await join(options_.name_nodes[next], token, cluster_id);
    if (one.status) co_return one;
    if (one.refused && (!is_unknown_host(one.status.error()) || ++unknown_hosts == options_.name_nodes.size())) co_return one;
    if (all.status || one.other_authority) all.status = std::move(one.status);
    all.other_authority = all.other_authority && one.other_authority;
  }
  if (has_certificate && all.other_authority) {
    outdated_token_ = token.id;
    log_info(options_.token_file + " is of an authority that no name node has; going on with the certificate");
  }
  co_return all;
}

Task<Enrollment::Joining> Enrollment::join(Address address, JoinToken token, std::string cluster_id) {
  const auto ended = [](Status status) {
    const bool passing = !status && (status.error().code == Code::kUnavailable || status.error().code == Code::kNoSpace);
    return Joining{.status = status, .refused = !status && !passing};
  };
  // This connection alone shows nothing, and believes nobody but the authority that the token names.
  TlsMaterial nobody;
  nobody.fingerprints.push_back(token.authority);
  TlsCredentials credentials;
  TlsNet tls(env_, &credentials);
  if (Status set = credentials.set(std::move(nobody)); !set) co_return ended(std::move(set));
  if (Status made = co_await make_first_key(); !made) co_return ended(std::move(made));
  auto connection = co_await tls.connect(address, kTimeout);
  if (connection) co_return ended(co_await join_over(*std::move(connection), std::move(address), std::move(token), std::move(cluster_id)));
  if (connection.error().code != Code::kUnauthenticated) co_return ended(std::unexpected(connection.error()));
  co_return Joining{.status = std::unexpected(connection.error()), .other_authority = true};
}

// The key of an earlier try is kept, and kept on disk: the name belongs to it if that one's answer was lost.
Task<Status> Enrollment::make_first_key() {
  if (!private_key_.empty()) co_return Status();
  CO_ASSIGN_OR_RETURN(Bytes key, make_private_key());
  CO_RETURN_IF_ERROR(co_await replace_small_file(env_, options_.folder + kFile, to_pem(kPemPrivateKey, key), kSecretMode));
  private_key_ = std::move(key);
  co_return Status();
}

Task<Status> Enrollment::join_over(std::unique_ptr<Connection> connection, Address address, JoinToken token, std::string cluster_id) {
  if (!connection->identity().may_be(PeerIdentity::Role::kNameNode)) {
    co_return fail(Code::kUnavailable, address + ": is no name node, by its certificate; check --nm");
  }
  auto peer = std::make_shared<Peer>(env_, std::move(connection), nullptr);
  TaskGroup running(env_.executor);
  running.spawn(run_peer(peer));
  wire::HelloRequest hello;
  hello.set_protocol_version(kProtocolVersion);
  hello.set_role(wire::HelloRequest::STORAGE_SERVER);
  hello.set_name(options_.name);
  hello.set_cluster_id(std::move(cluster_id));
  auto greeted = co_await call<wire::HelloReply>(peer.get(), wire::HELLO, hello, kTimeout);
  if (!greeted) co_return std::unexpected(greeted.error());
  if (!greeted->leadership().here()) learn(greeted->leadership().leader());
  co_return co_await ask(peer.get(), private_key_, std::move(token));
}

void Enrollment::learn(const Address& name_node) {
  auto& known = options_.name_nodes;
  if (!name_node.empty() && known.size() < kAskedMax && std::ranges::count(known, name_node) == 0) known.push_back(name_node);
}

Task<void> Enrollment::rejoin_if_told(std::string cluster_id, std::vector<Address> name_nodes) {
  auto token = co_await read_token();
  if (!token || !*token || !leads_elsewhere(**token)) co_return;
  for (const Address& address : name_nodes) learn(address);
  const Joining joining = co_await join_anywhere(**token, std::move(cluster_id));
  if (joining.status) co_return log_info("joined the cluster's new authority, as " + options_.token_file + " says");
  const Error& error = joining.status.error();
  if (!joining.other_authority && std::exchange(rejoin_refused_, error.message) != error.message) {
    log_warning("joining with " + options_.token_file + ": " + error.to_string());
  }
}

Task<Status> Enrollment::ask(Peer* name_node, Bytes private_key, std::optional<JoinToken> token) {
  co_await asking_.acquire(1);
  SemaphoreTurn turn(&asking_);
  wire::EnrollRequest request;
  request.set_server(options_.name);
  CO_ASSIGN_OR_RETURN(*request.mutable_request(), make_certificate_request(private_key));
  if (token) {
    request.set_token_id(token->id);
    request.set_token_secret(token->secret);
  }
  auto reply = co_await call<wire::EnrollReply>(name_node, wire::ENROLL, request, kTimeout);
  if (!reply) co_return std::unexpected(reply.error());
  std::vector<Bytes> certificates(reply->certificates().begin(), reply->certificates().end());
  std::string text = to_pem(kPemPrivateKey, private_key);
  for (const Bytes& certificate : certificates) text += to_pem(kPemCertificate, certificate);
  if (certificates.empty()) co_return fail(Code::kInternal, "the name node gave no certificate");
  if (!spent_token_.empty()) text.append(kSpentToken).append(spent_token_).append("\n");
  CO_RETURN_IF_ERROR(co_await replace_small_file(env_, options_.folder + kFile, std::move(text), kSecretMode));
  CO_RETURN_IF_ERROR(use(std::move(private_key), std::move(certificates)));
  const std::chrono::milliseconds life(std::min<int64_t>(reply->lifetime_ms(), 1ll << 40));
  if (life > 0ms) {
    renewal_.issued(life);
    pace_tries(life);
  }
  log_info("has a certificate as " + options_.name);
  co_return Status();
}

bool Enrollment::due() const {
  bool changed = generation_heard_ != 0 && generation_heard_ != generation_;
  const Instant now = env_.clock.now();
  return (changed || renewal_.is_due(env_.clock.wall(), now)) && now >= try_again_at_;
}

void Enrollment::close_outdated() { tls_->close_outdated(); }

Task<void> Enrollment::renew_if_due(Peer* name_node) {
  if (!due()) co_return;
  try_again_at_ = env_.clock.now() + try_again_after_;
  const Status renewed = co_await renew(name_node);
  if (!renewed) co_return log_warning("renewing the certificate: " + renewed.error().to_string());
  // An authority that ends is believed until the next renewal.
  generation_heard_ = 0;
  try_again_at_ = std::min(try_again_at_, env_.clock.now() + kBackoffMax);
}

// A name has two keys at most. Each try for another one would push out the key that is on the disk.
Task<Status> Enrollment::renew(Peer* name_node) {
  if (const auto token = (co_await read_token()).value_or(std::nullopt); token && tls_->credentials()->believes(token->authority))
    spent_token_ = token->id;
  if (next_key_.empty()) {
    CO_ASSIGN_OR_RETURN(next_key_, make_private_key());
  }
  CO_RETURN_IF_ERROR(co_await ask(name_node, next_key_, std::nullopt));
  next_key_.clear();
  co_return Status();
}

}  // namespace understudy
