#include "nm/replication/remote_hints.h"

#include "common/wire/call.h"
#include "common/wire/convert.h"
#include "nm/raft/member_links.h"
#include "nm/replication/hint_store.h"

namespace understudy {
namespace {

constexpr Duration kHintTimeout = std::chrono::seconds(10);

}  // namespace

class HintPlaces::Remote final : public HintReader {
 public:
  Remote(MemberLinks* links, raft::MemberId keeper) : links_(links), keeper_(keeper) {}

  Task<Result<wire::HintRecord>> version(bool sync, Lsn lsn) override {
    CO_ASSIGN_OR_RETURN(Reply answer, co_await ask(sync, lsn, {}));
    CO_ASSIGN_OR_RETURN(auto reply, parse_message<wire::ReadHintReply>(answer.message));
    CO_ASSIGN_OR_RETURN(auto record, parse_message<wire::HintRecord>(reply.head()));
    *record.mutable_version()->mutable_inline_content() = std::move(answer.body);
    co_return record;
  }

  Task<Result<Chunk>> chunk(bool sync, Lsn lsn, Bytes hash) override {
    CO_ASSIGN_OR_RETURN(Reply answer, co_await ask(sync, lsn, std::move(hash)));
    CO_ASSIGN_OR_RETURN(auto reply, parse_message<wire::ReadHintReply>(answer.message));
    CO_ASSIGN_OR_RETURN(auto head, parse_message<wire::HintChunk>(reply.head()));
    co_return Chunk{std::move(head), std::move(answer.body)};
  }

  // Its connection may stand for ever. One that is merely slow is heard from again.
  bool hangs() {
    unanswered_ = unanswered_ && !links_->answers(keeper_);
    return unanswered_;
  }

 private:
  Task<Result<Reply>> ask(bool sync, Lsn lsn, Bytes hash) {
    wire::ReadHintRequest request;
    request.set_sync(sync);
    request.set_lsn(number(lsn));
    request.set_hash(std::move(hash));
    auto asking = links_->ask(keeper_, wire::READ_HINT, request.SerializeAsString(), kHintTimeout);
    auto answer = co_await asking;
    unanswered_ = !answer && answer.error().code == Code::kUnavailable;
    co_return answer;
  }

  MemberLinks* links_;
  raft::MemberId keeper_;
  bool unanswered_ = false;  // The last call.
};

HintPlaces::HintPlaces(raft::MemberId self, HintStore* own, MemberLinks* links)
    : self_(self), own_(own), links_(links) {}

HintPlaces::~HintPlaces() = default;

HintReader* HintPlaces::reader(raft::MemberId keeper) {
  if (keeper == self_) return own_;
  if (links_ == nullptr || !links_->reaches(keeper)) return nullptr;
  auto& remote = remote_[keeper];
  if (!remote) remote = std::make_unique<Remote>(links_, keeper);
  return remote->hangs() ? nullptr : remote.get();
}

Task<Result<wire::HintRecord>> HintPlaces::record_of(Hint hint) {
  HintReader* keeper = reader(hint.name_node);
  if (keeper == nullptr) co_return fail(Code::kUnavailable, "the name node that keeps it is away");
  CO_ASSIGN_OR_RETURN(wire::HintRecord record, co_await keeper->version(hint.sync, hint.lsn));
  // A log that has lost its end gives those positions to other hints.
  if (FileId{record.version().file_id()} != hint.object ||
      from_wire(record.version().version()) != hint.version)
    co_return fail(Code::kCorrupt, "the hint store has lost it, and another one stands in its place");
  co_return record;
}

std::string HintPlaces::away(raft::MemberId keeper) const {
  return links_ == nullptr || links_->answers(keeper) ? "" : links_->name_of(keeper);
}

Status HintPlaces::check_there(raft::MemberId keeper) {
  const std::string name = links_ == nullptr ? "" : links_->name_of(keeper);
  if (name.empty() || reader(keeper) != nullptr) return {};
  return fail(
      Code::kUnavailable,
      name + " keeps acknowledged versions, and is away: start it, or give them up with NAMENODES --remove " +
          name + " --force");
}

Task<Result<Reply>> read_hint(HintStore* store, wire::ReadHintRequest request) {
  wire::ReadHintReply reply;
  if (request.hash().empty()) {
    CO_ASSIGN_OR_RETURN(auto record, co_await store->version(request.sync(), Lsn{request.lsn()}));
    Bytes content = std::move(*record.mutable_version()->mutable_inline_content());
    record.mutable_version()->clear_inline_content();
    reply.set_head(record.SerializeAsString());
    co_return make_reply(reply, std::move(content));
  }
  CO_ASSIGN_OR_RETURN(auto chunk, co_await store->chunk(request.sync(), Lsn{request.lsn()}, request.hash()));
  reply.set_head(chunk.head.SerializeAsString());
  co_return make_reply(reply, std::move(chunk.bytes));
}

}  // namespace understudy
