#include "nm/raft/raft_wire.h"

#include "common/wire/call.h"
#include "common/wire/name_nodes.pb.h"

namespace understudy {
namespace {

struct Encoder {
  wire::RaftRequest* out;

  void operator()(const raft::VoteRequest& vote) const {
    auto* body = out->mutable_vote();
    body->set_pre(vote.pre);
    body->set_last_index(vote.last_index);
    body->set_last_term(vote.last_term);
  }
  void operator()(const raft::VoteAnswer& answer) const {
    auto* body = out->mutable_vote_answer();
    body->set_pre(answer.pre);
    body->set_granted(answer.granted);
    body->set_removed(answer.removed);
  }
  void operator()(const raft::Append& append) const {
    auto* body = out->mutable_append();
    body->set_round(append.round);
    body->set_previous_index(append.previous_index);
    body->set_previous_term(append.previous_term);
    body->set_commit(append.commit);
    body->set_slack_ms(static_cast<uint32_t>(append.slack / std::chrono::milliseconds(1)));
    for (const raft::Entry& entry : append.entries) {
      auto* one = body->add_entries();
      one->set_index(entry.index);
      one->set_term(entry.term);
      one->set_kind(static_cast<uint32_t>(entry.kind));
      one->set_content(*entry.bytes);
    }
  }
  void operator()(const raft::AppendAnswer& answer) const {
    auto* body = out->mutable_append_answer();
    body->set_round(answer.round);
    body->set_match(answer.match);
    body->set_refused(answer.refused);
    body->set_previous_index(answer.previous_index);
    body->set_hint_index(answer.hint_index);
    body->set_hint_term(answer.hint_term);
    body->set_fetching(answer.fetching);
    body->set_low(answer.room != raft::Room::kEnough);
    body->set_spent(answer.room == raft::Room::kSpent);
    body->set_applying(answer.applying);
  }
  void operator()(const raft::SnapshotOffer& offer) const {
    out->mutable_offer()->set_round(offer.round);
    out->mutable_offer()->set_log_begins_behind(offer.log_begins_behind);
  }
  void operator()(const raft::TimeoutNow& order) const {
    out->mutable_timeout_now()->set_chosen(order.chosen);
  }
};

Result<raft::Append> decode_append(wire::RaftAppend* body) {
  raft::Append append{.round = body->round(),
                      .previous_index = body->previous_index(),
                      .previous_term = body->previous_term(),
                      .commit = body->commit(),
                      .entries = {},
                      .slack = std::chrono::milliseconds(body->slack_ms())};
  append.entries.reserve(static_cast<size_t>(body->entries_size()));
  for (auto& entry : *body->mutable_entries()) {
    if (entry.kind() < 1 || entry.kind() > static_cast<uint32_t>(raft::EntryKind::kMembership)) {
      return fail(Code::kInvalid, "a log entry of a kind that is not known here");
    }
    append.entries.push_back({.index = entry.index(),
                              .term = entry.term(),
                              .kind = static_cast<raft::EntryKind>(entry.kind()),
                              .bytes = std::make_shared<const Bytes>(std::move(*entry.mutable_content()))});
  }
  return append;
}

}  // namespace

Bytes encode_raft(const raft::Message& message) {
  wire::RaftRequest out;
  out.set_from(message.from);
  out.set_to(message.to);
  out.set_term(message.term);
  for (const raft::Reach& reach : message.reaches) {
    auto* one = out.add_reaches();
    one->set_member(reach.member);
    one->set_term(reach.term);
    one->set_index(reach.index);
  }
  for (const raft::StartSpan& span : message.spans) {
    auto* one = out.add_spans();
    one->set_start(span.start);
    one->set_first_index(span.first);
    one->set_last_index(span.last);
  }
  std::visit(Encoder{&out}, message.body);
  return out.SerializeAsString();
}

Result<raft::Message> decode_raft(BytesView bytes) {
  ASSIGN_OR_RETURN(auto in, parse_message<wire::RaftRequest>(bytes));
  raft::Message message{.from = in.from(), .to = in.to(), .term = in.term(), .body = raft::TimeoutNow{}};
  for (const auto& reach : in.reaches())
    message.reaches.push_back({reach.member(), reach.term(), reach.index()});
  for (const auto& span : in.spans())
    message.spans.push_back({span.start(), span.first_index(), span.last_index()});
  using Body = wire::RaftRequest;
  switch (in.body_case()) {
    case Body::kVote:
      message.body = raft::VoteRequest{
          .pre = in.vote().pre(), .last_index = in.vote().last_index(), .last_term = in.vote().last_term()};
      break;
    case Body::kVoteAnswer: {
      const auto& answer = in.vote_answer();
      message.body =
          raft::VoteAnswer{.pre = answer.pre(), .granted = answer.granted(), .removed = answer.removed()};
      break;
    }
    case Body::kAppend: {
      ASSIGN_OR_RETURN(message.body, decode_append(in.mutable_append()));
      break;
    }
    case Body::kAppendAnswer: {
      const auto& answer = in.append_answer();
      message.body = raft::AppendAnswer{.round = answer.round(),
                                        .match = answer.match(),
                                        .refused = answer.refused(),
                                        .previous_index = answer.previous_index(),
                                        .hint_index = answer.hint_index(),
                                        .hint_term = answer.hint_term(),
                                        .fetching = answer.fetching(),
                                        .room = answer.spent() ? raft::Room::kSpent
                                                : answer.low() ? raft::Room::kLow
                                                               : raft::Room::kEnough,
                                        .applying = answer.applying()};
      break;
    }
    case Body::kOffer:
      message.body = raft::SnapshotOffer{.round = in.offer().round(),
                                         .log_begins_behind = in.offer().log_begins_behind()};
      break;
    case Body::kTimeoutNow: message.body = raft::TimeoutNow{in.timeout_now().chosen()}; break;
    default: return fail(Code::kInvalid, "a message among name nodes that is not known here");
  }
  return message;
}

}  // namespace understudy
