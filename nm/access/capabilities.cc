#include "nm/access/capabilities.h"

#include <algorithm>

#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

constexpr size_t kKeySize = 32;

int64_t microseconds(Duration duration) { return std::chrono::duration_cast<std::chrono::microseconds>(duration).count(); }

}  // namespace

Capabilities::Capabilities(Env& env, const IdentityOptions& options, Catalogue* catalogue, Proposer* proposer, ServerLinks* links)
    : env_(env),
      life_us_(microseconds(options.capability_life)),
      key_life_us_(microseconds(options.key_life)),
      session_key_life_us_(microseconds(std::max(options.key_life, options.session_life))),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links) {}

Capabilities::PairKeys& Capabilities::keys_of(const std::string& pair) {
  PairKeys& known = pairs_[pair];
  if (known.looked_at == catalogue_->people_changes()) return known;
  known.looked_at = catalogue_->people_changes();
  known.keys.clear();
  for (auto& row : catalogue_->keys(pair)) known.keys.push_back({row.id, std::move(row.secret)});
  known.ring.set(known.keys);
  return known;
}

const Pair* Capabilities::pair_of(const std::string& server) const {
  return catalogue_->half(server).pair;
}

// The newest that both halves have, as far as they are here.
uint32_t Capabilities::signing_key(const Pair& pair, const PairKeys& keys) {
  uint32_t id = keys.ring.newest();
  for (ServerId member : {pair.home, pair.backup}) {
    const Server* server = catalogue_->server(member);
    const ServerLink* link = server == nullptr ? nullptr : links_->find(server->name);
    // Without a heartbeat yet: it has what it was given when it registered.
    if (link == nullptr || link->last_heartbeat.capability_key() == 0) continue;
    id = std::min(id, link->last_heartbeat.capability_key());
  }
  return keys.ring.has(id) ? id : keys.ring.newest();
}

Bytes Capabilities::sign(wire::Capability capability, const Node& node, const Pair& pair, const std::string& user) {
  PairKeys& keys = keys_of(pair.name);
  if (keys.ring.empty()) return {};
  const int64_t now = catalogue_->now_us();
  capability.set_file_id(number(node.id));
  capability.set_user(user);
  capability.set_access_generation(node.access_generation);
  capability.set_epoch(number(pair.epoch));
  capability.set_issued_us(now);
  capability.set_map_version(catalogue_->map_version());
  if (auto row = catalogue_->user(user)) capability.set_taken_index(std::max(capability.taken_index(), row->taken_index));
  capability.set_expires_us(now + life_us_);
  return keys.ring.sign(signing_key(pair, keys), capability.SerializeAsString());
}

Bytes Capabilities::issue(const Node& node, const Pair& pair, const std::string& user, const wire::NameRecord& name, uint64_t session) {
  const auto [right, past_from_us] = catalogue_->standing(node, user);
  if (right == Right::kNone) return {};
  wire::Capability capability;
  capability.set_right(static_cast<wire::Right>(right));
  capability.set_past_from_us(past_from_us);
  capability.set_session(session);
  if (right >= Right::kWrite) *capability.mutable_name() = name;
  return sign(std::move(capability), node, pair, user);
}

Bytes Capabilities::issue_in_folder(const Node& folder, const Pair& pair, const std::string& user) {
  const auto [right, past_from_us] = catalogue_->standing_in(folder.id, user);
  if (right < Right::kRead) return {};
  wire::Capability capability;
  capability.set_in_folder(true);
  // What left the folder before the user was let in must not be found there by a server that has not heard of it.
  if (!catalogue_->is_administrator(user)) capability.set_taken_index(catalogue_->last_grant());
  capability.set_right(wire::RIGHT_READ);
  capability.set_past_from_us(past_from_us);
  return sign(std::move(capability), folder, pair, user);
}

void Capabilities::hand_out(const std::string& server, wire::RegisterReply* reply) {
  reply->set_server_time_us(catalogue_->now_us());
  const Pair* pair = pair_of(server);
  if (pair == nullptr) return;
  for (const auto& key : keys_of(pair->name).keys) {
    auto* given = reply->add_capability_keys();
    given->set_id(key.id);
    given->set_secret(key.secret);
  }
}

void Capabilities::hand_out(const wire::HeartbeatRequest& request, wire::HeartbeatReply* reply) {
  reply->set_name_node_time_us(catalogue_->now_us());
  const Pair* pair = pair_of(request.server());
  if (pair == nullptr) return;
  PairKeys& keys = keys_of(pair->name);
  if (keys.ring.newest() == request.capability_key()) return;
  for (const auto& key : keys.keys) {
    auto* given = reply->add_capability_keys();
    given->set_id(key.id);
    given->set_secret(key.secret);
  }
}

Task<Result<wire::CommandOutcome>> Capabilities::rotate(std::string user, wire::RequestNumber request) {
  wire::Command command;
  *command.mutable_request() = request;
  command.set_user(user);
  auto add = [&](const std::string& pair) {
    auto* key = command.mutable_add_keys()->add_keys();
    key->set_pair(pair);
    key->set_secret(random_bytes(env_.random, kKeySize));
  };
  add("");
  for (const auto& [id, pair] : catalogue_->pairs()) add(pair.name);
  auto* event = command.add_events();
  event->set_kind("keys");
  event->set_text("the keys of sessions and capabilities were changed");
  co_return co_await proposer_->propose(std::move(command));
}

Task<void> Capabilities::keep_house() {
  co_await renewing_.acquire(1);
  const SemaphoreTurn turn(&renewing_);
  wire::Command command;
  auto look_at = [&](const std::string& pair, int64_t life_us) {
    auto keys = catalogue_->keys(pair);
    if (!keys.empty() && keys.front().created_us > catalogue_->now_us() - life_us) return;
    auto* key = command.mutable_add_keys()->add_keys();
    key->set_pair(pair);
    key->set_secret(random_bytes(env_.random, kKeySize));
  };
  look_at("", session_key_life_us_);
  for (const auto& [id, pair] : catalogue_->pairs()) look_at(pair.name, key_life_us_);
  if (command.add_keys().keys_size() == 0) co_return;
  auto outcome = co_await proposer_->propose(std::move(command));
  new_keys_.heard(outcome ? Status() : std::unexpected(outcome.error()));
}

}  // namespace understudy
