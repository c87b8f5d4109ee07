#include "nm/replication/undeletes.h"

#include "common/env/wait_until.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"

namespace understudy {

Task<void> remove_again(Catalogue* catalogue, ServerLinks* links, Proposer* proposer,
                        wire::UndeleteFileRequest done) {
  PairId id = kNoPair;
  for (const auto& [one, pair] : catalogue->pairs()) {
    if (number(pair.epoch) == done.epoch()) id = one;
  }
  const auto [pair, acting, other] = catalogue->halves(id);
  if (acting == nullptr) co_return;
  const std::string other_name = other == nullptr ? "" : other->name;
  wire::DeleteFileRequest request;
  request.set_file_id(done.file_id());
  request.set_epoch(done.epoch());
  auto removed = co_await call_server<wire::VersionReply>(links, acting->name, wire::DELETE_FILE, request);
  if (!removed || other_name.empty()) co_return;
  wire::Command command;
  command.mutable_add_jobs()->set_target(other_name);
  auto* item = command.mutable_add_jobs()->add_items();
  item->set_object_id(done.file_id());
  item->set_kind(wire::JOB_DELETE);
  *item->mutable_to() = removed->version();
  (void)co_await proposer->propose(std::move(command));
}

Task<Result<Version>> undelete_again(Catalogue* catalogue, ServerLinks* links, Proposer* proposer,
                                     std::string acting, FileId file) {
  const auto node = catalogue->node(file);
  const Pair* pair = catalogue->half(acting).pair;
  if (!node || node->state != NodeState::kLive || pair == nullptr || node->pair != pair->id)
    co_return Version{};
  wire::UndeleteFileRequest ask;
  ask.set_file_id(number(file));
  ask.set_epoch(number(pair->epoch));
  *ask.mutable_name() = short_name_record(*catalogue, *node);
  const auto back = co_await call_server<wire::VersionReply>(links, acting, wire::UNDELETE_FILE, ask);
  if (!back) {
    const Code why = back.error().code;
    if (why == Code::kUnavailable || why == Code::kMoved || why == Code::kStaleEpoch)
      co_return fail(Code::kUnavailable, back.error().message);
    co_return Version{};
  }
  const Version version = from_wire(back->version());
  const auto after = catalogue->node(file);
  if (after && after->state != NodeState::kDeleting) co_return version;
  const auto buried = catalogue->deleted_node(file);
  if (!buried || buried->announced < version) co_await remove_again(catalogue, links, proposer, ask);
  co_return Version{};
}

Task<Result<BackAgain>> undelete_what_is_left(Env& env, Catalogue* catalogue, ServerLinks* links,
                                              Proposer* proposer, std::string acting, FileId file) {
  const auto before = catalogue->node(file);
  CO_ASSIGN_OR_RETURN(const Version back,
                      co_await undelete_again(catalogue, links, proposer, std::move(acting), file));
  const Instant end = env.clock.now() + std::chrono::seconds(10);
  auto node = catalogue->node(file);
  for (; node && node->announced < back && env.clock.now() < end; node = catalogue->node(file))
    co_await wait_until(env, {&catalogue->applied()}, end);
  const bool is_older = back && before && node && node->announced == back &&
                        (node->size_bytes != before->size_bytes || node->modified_us != before->modified_us);
  co_return BackAgain{back, is_older};
}

}  // namespace understudy
