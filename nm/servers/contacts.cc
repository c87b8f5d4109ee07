#include "nm/servers/contacts.h"

#include "common/wire/call.h"

namespace understudy {
namespace {

constexpr Duration kAnswersWithin = std::chrono::seconds(1);
constexpr Duration kLately = std::chrono::seconds(3);
constexpr Duration kOlderAskedEvery = std::chrono::minutes(1);  // It audits each refusal.
constexpr Duration kShortestKept = std::chrono::hours(1);

Task<void> note_answer(Env& env, Future<Result<Reply>> reply, std::string name,
                       Contacts::RoundTrips* answered) {
  const Instant asked = env.clock.now();
  if (co_await reply) answered->emplace(std::move(name), env.clock.now() - asked);
}

Contacts::Names names_of(const Contacts::RoundTrips& all) {
  Contacts::Names names;
  for (const auto& [name, took] : all) names.insert(name);
  return names;
}

}  // namespace

void Contacts::greeted(const std::string& server, std::weak_ptr<Peer> peer) {
  if (env_.clock.now() >= forget_at_) forget_gone();
  Server& known = servers_[server];
  known.greeted_at = env_.clock.now();
  known.peers.push_back(std::move(peer));
}

void Contacts::forget_gone() {
  forget_at_ = env_.clock.now() + kLately;
  for (auto& [name, one] : servers_)
    std::erase_if(one.peers, [](const auto& peer) { return peer.expired(); });
  std::erase_if(servers_,
                [this](const auto& one) { return one.second.peers.empty() && !greeted_lately(one.first); });
}

bool Contacts::greeted_lately(const std::string& server) const {
  const auto known = servers_.find(server);
  return known != servers_.end() && env_.clock.now() < known->second.greeted_at + kLately;
}

// An older program answers that it does not know the call.
Task<void> Contacts::try_member(raft::MemberId member, std::string name, RoundTrips* answered) {
  const Instant asked = env_.clock.now();
  const auto reply = co_await members_->ask(member, wire::CONTACTS, {}, kAnswersWithin);
  if (reply || reply.error().code == Code::kInvalid)
    answered->emplace(std::move(name), env_.clock.now() - asked);
}

Task<Contacts::Names> Contacts::among(Names names) {
  co_return names_of(co_await round_trips(std::move(names)));
}

Task<std::optional<Contacts::Names>> Contacts::among(Names names, raft::MemberId member) {
  const auto answered = co_await round_trips(std::move(names), member);
  co_return answered.transform(names_of);
}

Task<Contacts::RoundTrips> Contacts::round_trips(Names names) {
  RoundTrips answered;
  TaskGroup trying(env_.executor);
  for (const std::string& name : names) {
    if (const raft::MemberId member = members_->named(name); member != raft::kNobody)
      trying.spawn(try_member(member, name, &answered));
    const auto server = servers_.find(name);
    if (server == servers_.end()) continue;
    for (const auto& connection : server->second.peers) {
      // A LEADERSHIP that names nobody changes nothing.
      if (const auto peer = connection.lock())
        trying.spawn(
            note_answer(env_, peer->call(wire::LEADERSHIP, {}, {}, kAnswersWithin), name, &answered));
    }
  }
  co_await trying.join();
  for (const auto& [name, took] : answered) {
    Shortest& known = shortest_[name];
    if (took <= known.took || env_.clock.now() >= known.until)
      known = {took, env_.clock.now() + kShortestKept};
  }
  co_return answered;
}

Contacts::RoundTrips Contacts::shortest_round_trips(const Names& names) const {
  RoundTrips all;
  for (const auto& [name, known] : shortest_) {
    if (names.contains(name) && env_.clock.now() < known.until) all[name] = known.took;
  }
  return all;
}

Task<std::optional<Contacts::RoundTrips>> Contacts::round_trips(Names names, raft::MemberId member) {
  if (env_.clock.now() < older_until_[member]) co_return std::nullopt;
  wire::ContactsRequest request;
  request.mutable_names()->Add(names.begin(), names.end());
  const auto reply =
      co_await members_->ask(member, wire::CONTACTS, request.SerializeAsString(), 2 * kAnswersWithin);
  if (!reply && reply.error().code == Code::kInvalid) {
    older_until_[member] = env_.clock.now() + kOlderAskedEvery;
    co_return std::nullopt;
  }
  wire::ContactsReply told;
  if (!reply || !told.ParseFromString(reply->message)) co_return RoundTrips();
  RoundTrips answered;
  for (int i = 0; i < told.names_size(); ++i)
    answered[told.names(i)] =
        i < told.round_trip_us_size() ? std::chrono::microseconds(told.round_trip_us(i)) : kAnswersWithin;
  co_return answered;
}

Task<Result<Reply>> Contacts::answer(wire::ContactsRequest request) {
  const RoundTrips answered = co_await round_trips(Names(request.names().begin(), request.names().end()));
  wire::ContactsReply reply;
  for (const auto& [name, took] : answered) {
    reply.add_names(name);
    reply.add_round_trip_us(static_cast<uint32_t>(took / std::chrono::microseconds(1)));
  }
  co_return make_reply(reply);
}

}  // namespace understudy
