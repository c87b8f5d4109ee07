#include "nm/servers/contacts.h"

#include "common/wire/call.h"

namespace understudy {
namespace {

constexpr Duration kAnswersWithin = std::chrono::seconds(1);
constexpr Duration kLately = std::chrono::seconds(3);
constexpr Duration kOlderAskedEvery = std::chrono::minutes(1);  // It audits each refusal.

Task<void> note_answer(Future<Result<Reply>> reply, std::string name, Contacts::Names* answered) {
  if (co_await reply) answered->insert(std::move(name));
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
Task<void> Contacts::try_member(raft::MemberId member, std::string name, Names* answered) {
  const auto reply = co_await members_->ask(member, wire::CONTACTS, {}, kAnswersWithin);
  if (reply || reply.error().code == Code::kInvalid) answered->insert(std::move(name));
}

Task<Contacts::Names> Contacts::among(Names names) {
  Names answered;
  TaskGroup trying(env_.executor);
  for (const std::string& name : names) {
    if (const raft::MemberId member = members_->named(name); member != raft::kNobody)
      trying.spawn(try_member(member, name, &answered));
    const auto server = servers_.find(name);
    if (server == servers_.end()) continue;
    for (const auto& connection : server->second.peers) {
      // A LEADERSHIP that names nobody changes nothing.
      if (const auto peer = connection.lock())
        trying.spawn(note_answer(peer->call(wire::LEADERSHIP, {}, {}, kAnswersWithin), name, &answered));
    }
  }
  co_await trying.join();
  co_return answered;
}

Task<std::optional<Contacts::Names>> Contacts::among(Names names, raft::MemberId member) {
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
  if (!reply || !told.ParseFromString(reply->message)) co_return Names();
  co_return Names(told.names().begin(), told.names().end());
}

Task<Result<Reply>> Contacts::answer(wire::ContactsRequest request) {
  const Names answered = co_await among(Names(request.names().begin(), request.names().end()));
  wire::ContactsReply reply;
  reply.mutable_names()->Add(answered.begin(), answered.end());
  co_return make_reply(reply);
}

}  // namespace understudy
