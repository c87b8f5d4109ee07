#include "ss/calls/pull_calls.h"

#include <algorithm>

#include "common/wire/convert.h"
#include "common/wire/part_carrier.h"
#include "common/wire/pushed.h"
#include "ss/links/half_chunks.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kFetchTimeout = 30s;
// Then the name node is told how far it came, and asks for the rest: it waits no longer than for any other call.
constexpr Duration kPullFor = 10s;
constexpr Duration kChunksForMin = 5s;  // Behind a slow fetch, if that leaves time for the answer.
// A connection to another pair that nobody has used for so long is closed.
constexpr Duration kSourceKept = 60s;

class PulledParts final : public PartEnds {
 public:
  PulledParts(ServerState* state, DirectLink* link, wire::Endpoint source, Epoch epoch)
      : state_(state), link_(link), source_(std::move(source)), epoch_(epoch) {}

  Task<Result<wire::FetchReply>> fetch(wire::FetchRequest request) override {
    if (!goes_on()) co_return fail(Code::kUnavailable, "connection lost: " + source_.address());
    co_return co_await link_->fetch(source_, std::move(request), kFetchTimeout);
  }
  Task<Result<wire::ApplyReply>> apply(wire::ApplyRequest request) override {
    request.set_epoch(number(epoch_));
    const FileGates::Hold turn = co_await turn_to_apply(state_, &request);
    co_await store_enclosed(state_, &request);
    if (!goes_on()) co_return fail(Code::kStaleEpoch, "another epoch has begun");
    co_return co_await state_->store->apply(std::move(request));
  }
  bool goes_on() const override { return hang_ups_ == link_->hang_ups() && state_->fence.greatest_seen() == epoch_; }

 private:
  ServerState* state_;
  DirectLink* link_;
  wire::Endpoint source_;
  Epoch epoch_;
  uint64_t hang_ups_ = link_->hang_ups();
};

}  // namespace

Task<Result<wire::PullReply>> PullCalls::pull(wire::PullRequest request) {
  wire::ApplyRequest apply;
  apply.set_epoch(request.epoch());
  apply.set_pair(request.pair());
  apply.set_of_line(true);
  co_return co_await bring(direct_, std::move(request), std::move(apply), nullptr);
}

std::shared_ptr<DirectLink> PullCalls::link_to(const wire::PullPartitionRequest& request) {
  const Instant now = state_->env.clock.now();
  std::erase_if(sources_, [&](const auto& one) {
    return one.second.link.use_count() == 1 && now - one.second.used > kSourceKept;
  });
  const Lent lent{.move = request.move(), .epoch = request.source_epoch()};
  const auto [first, last] = sources_.equal_range(request.source().server());
  auto at = std::find_if(first, last, [&](const auto& one) { return one.second.link->lent() == lent; });
  if (at == last) at = std::find_if(first, last, [](const auto& one) { return one.second.link.use_count() == 1; });
  if (at == last) at = sources_.emplace(request.source().server(), Source{std::make_shared<DirectLink>(state_, lent)});
  at->second.link->ask_for(lent);
  at->second.used = now;
  return at->second.link;
}

Task<Result<wire::PullPartitionReply>> PullCalls::pull_partition(wire::PullPartitionRequest request) {
  CO_RETURN_IF_ERROR(state_->partitions.fence().check_arriving(request.move()));
  if (Epoch{request.epoch()} < state_->fence.greatest_seen())
    co_return fail(Code::kStaleEpoch, "this pair is in a later epoch");
  const std::shared_ptr<DirectLink> link = request.source_epoch() == 0 ? nullptr : link_to(request);
  wire::ApplyRequest apply;
  apply.set_arriving(request.move());
  *apply.mutable_anew() = std::move(*request.mutable_anew());
  wire::PullRequest pull;
  *pull.mutable_source() = std::move(*request.mutable_source());
  *pull.mutable_items() = std::move(*request.mutable_items());
  pull.set_bytes_max(request.bytes_max());
  std::vector<uint64_t> named;
  wire::PullPartitionReply reply;
  CO_ASSIGN_OR_RETURN(*reply.mutable_pulled(), co_await bring(link ? link.get() : direct_, std::move(pull), std::move(apply), &named));
  reply.mutable_named()->Assign(named.begin(), named.end());
  co_return reply;
}

Task<Status> PullCalls::pull_chunks(DirectLink* link, wire::Endpoint source, Instant until, bool first, wire::VersionRecord version) {
  OtherHalfChunks from(state_->env, link, std::move(source), version, kFetchTimeout, until);
  OwnChunks here(state_, version);
  co_return co_await carry_chunks(&state_->env.executor, &from, &here, std::move(version), {.line = link->chunks(), .first = first});
}

Task<Result<wire::PullReply>> PullCalls::bring(DirectLink* link, wire::PullRequest request, wire::ApplyRequest apply,
                                               std::vector<uint64_t>* named) {
  const Instant until = state_->env.clock.now() + kPullFor;
  PulledParts ends(state_, link, request.source(), Epoch{request.epoch()});
  wire::FetchRequest fetch;
  *fetch.mutable_items() = std::move(*request.mutable_items());
  fetch.set_bytes_max(request.bytes_max());
  fetch.set_unless_pushed(apply.arriving() == 0);
  const uint64_t fetch_bytes = link->fetch_bytes();
  CO_ASSIGN_OR_RETURN(auto fetched, co_await link->fetch(request.source(), fetch, kFetchTimeout));
  // Answered at once, the name node would come with the same jobs again, and with no others.
  while (is_all_pushed(fetched) && state_->env.clock.now() < until) {
    const uint64_t hang_ups = link->hang_ups();
    co_await sleep_for(state_->env, kPushedYet);
    if (hang_ups != link->hang_ups()) break;
    CO_ASSIGN_OR_RETURN(fetched, co_await link->fetch(request.source(), fetch, kFetchTimeout));
  }
  const Instant chunks_until = std::clamp(state_->env.clock.now() + kChunksForMin, until, until + kPullFor);
  const NotCarried failed = co_await carry_files(&state_->env.executor, versions_in(fetched),
                                                 std::bind_front(&PullCalls::pull_chunks, this, link, request.source(), chunks_until, request.first()), link->chunks());
  // Not while answers grow: all parts would stay as short as the first.
  const auto rest = link->fetch_bytes() > fetch_bytes ? std::nullopt : rest_in_parts(fetch, fetched);
  wire::PullReply reply;
  std::vector<int> file_of_item;
  for (auto& file : *fetched.mutable_files()) {
    auto* pulled = reply.add_files();
    pulled->set_file_id(file.file_id());
    if (file.set_aside() && apply.of_line()) {
      pulled->set_fetched(wire::FetchedFile::NOT_A_DESCENDANT);
      continue;
    }
    pulled->set_fetched(file.outcome());
    if (file.has_part()) *pulled->mutable_part() = file.part();
    if (named != nullptr) named->push_back(0);
    move_enclosed(&file, &apply);
    for (auto& version : *file.mutable_versions()) {
      if (const auto at = failed.find(&version); at != failed.end()) {
        if (at->second.code == Code::kNoSpace && named == nullptr) {
          // The others may fit. A partition moves whole or not at all.
          pulled->mutable_applied()->set_outcome(wire::ApplyOutcome::REFUSED);
          pulled->mutable_applied()->set_text(at->second.message);
        } else if (at->second.code == Code::kUnavailable && state_->env.clock.now() >= chunks_until) {
          pulled->set_fetched(wire::FetchedFile::NOT_YET);
        } else {
          co_return std::unexpected(at->second);
        }
        pulled->clear_part();
        break;
      }
      if (named != nullptr) named->back() = version.name().meta_version();
      *apply.add_items()->mutable_version() = std::move(version);
      file_of_item.push_back(reply.files_size() - 1);
    }
  }
  if (apply.items_size() == 0 && apply.anew_size() == 0) co_return reply;
  co_await store_enclosed(state_, &apply);
  std::vector<wire::VersionNumber> versions;
  for (const auto& item : apply.items()) versions.push_back(item.version().version());
  CO_ASSIGN_OR_RETURN(auto applied, co_await state_->store->apply(std::move(apply)));
  for (int i = 0; i < applied.outcomes_size(); ++i) {
    auto* pulled = reply.mutable_files(file_of_item[static_cast<size_t>(i)]);
    const auto& outcome = applied.outcomes(i);
    const bool refused_before = pulled->has_applied() && !is_taken(pulled->applied());
    if (refused_before) continue;
    *pulled->mutable_applied() = outcome;
    if (is_taken(outcome)) {
      *pulled->mutable_upto() = versions[static_cast<size_t>(i)];
    } else {
      pulled->clear_part();
    }
  }
  reply.set_lsn(applied.lsn());
  const bool all_taken = failed.empty() && std::ranges::all_of(applied.outcomes(), is_taken);
  if (!rest || !all_taken || state_->env.clock.now() >= until) co_return reply;
  const CarriedParts more = co_await carry_parts(state_->env, &ends, link->chunks(), *rest);
  if (!more.upto) co_return reply;
  *reply.mutable_files(0)->mutable_upto() = to_wire(more.upto);
  add_part(reply.mutable_files(0)->mutable_part(), more.part);
  reply.set_lsn(more.target_lsn);
  co_return reply;
}

}  // namespace understudy
