#include "nm/replication/old_copies.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/env/side_by_side.h"
#include "common/wire/moves.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/rescue.h"
#include "nm/servers/partition_orders.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint32_t kNodesAtOnce = 1000;

// Of a pair: the acting primary, else the other half, if it is connected; or empty.
std::string half_to_ask(const Catalogue& catalogue, ServerLinks* links, PairId id) {
  const Pair* pair = catalogue.pair(id);
  if (pair == nullptr) return "";
  for (const ServerId half : {pair->acting, pair->home, pair->backup}) {
    const Server* server = catalogue.server(half);
    if (server != nullptr && links->peer(server->name)) return server->name;
  }
  return "";
}

// Tells which versions were kept.
Task<Result<wire::SetAsideDone>> keep_beside(Rescue* rescue, Catalogue* catalogue, ServerLinks* links,
                                             std::string server, Node file) {
  const std::string asked = half_to_ask(*catalogue, links, file.pair);
  if (asked.empty()) co_return fail(Code::kUnavailable, "that pair is away");
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file.id));
  CO_ASSIGN_OR_RETURN(const auto copy,
                      co_await call_server<wire::MemberStatReply>(links, server, wire::MEMBER_STAT, ask));
  CO_ASSIGN_OR_RETURN(const auto own,
                      co_await call_server<wire::MemberStatReply>(links, asked, wire::MEMBER_STAT, ask));
  const Version head = from_wire(copy.head());
  const HalvesPlan plan = compare_halves(half_view(own), half_view(copy));
  wire::SetAsideDone kept;
  if (!plan.set_aside) co_return kept;
  const auto [half, pair, partner, acting] = catalogue->half(asked);
  if (acting != half) co_return fail(Code::kUnavailable, "the acting primary of that pair is away");
  const std::string other = partner == nullptr ? "" : partner->name;
  const Rescue::Ahead ahead{file.id, plan.keep, head, {}};
  CO_RETURN_IF_ERROR(co_await rescue->keep_all_beside(asked, ahead));
  kept.set_file_id(number(file.id));
  const bool told_before =
      std::ranges::any_of(own.divergent(), [head](const auto& one) { return from_wire(one) == head; });
  if (!told_before) {
    for (const auto& [version, fate] : rescue->fates()) *kept.add_versions() = to_wire(version.second);
  }
  // Or at the next comparison of the halves, which one that is away now has yet to go through.
  if (Rescue second = *rescue; links->peer(other)) (void)co_await second.keep_all_beside(other, ahead);
  co_return kept;
}

Task<Status> keep_and_tell(Rescue rescue, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                           std::string server, Node file) {
  CO_ASSIGN_OR_RETURN(const auto kept,
                      co_await keep_beside(&rescue, catalogue, links, server, std::move(file)));
  if (kept.versions().empty()) co_return Status{};
  wire::Command told;
  told.mutable_add_events();
  add_set_aside_events(*catalogue, server, kept, rescue.fates(), &told);
  const Status noted = co_await propose_with_events(proposer, std::move(told));
  co_return noted ? noted : fail(Code::kUnavailable, noted.error().message);
}

std::optional<Node> live_or_deleted(Catalogue* catalogue, FileId file) {
  auto node = catalogue->node(file);
  return node ? node : catalogue->deleted_node(file);
}

std::optional<Node> of_another_pair(Catalogue* catalogue, const std::string& server, FileId file) {
  const auto node = live_or_deleted(catalogue, file);
  const Pair* pair = catalogue->half(server).pair;
  return node && pair != nullptr && node->pair != pair->id ? node : std::nullopt;
}

}  // namespace

Task<Status> keep_what_diverged(Rescue* rescue, Catalogue* catalogue, Proposer* proposer, ServerLinks* links,
                                std::string server, Job job) {
  const auto node = of_another_pair(catalogue, server, job.object);
  if (!node) co_return Status{};
  // The versions of one epoch stand in one line.
  if (job.from.epoch == node->announced.epoch && job.from <= node->announced) co_return Status{};
  const Status kept = co_await keep_and_tell(*rescue, catalogue, proposer, links, server, *node);
  if (!kept && kept.error().code == Code::kUnavailable)
    co_return fail(Code::kUnavailable,
                   "it may have versions of a file that belongs to another pair: " + kept.error().message);
  if (!kept) log_warning("an old copy on " + server + " goes uncompared: " + kept.error().to_string());
  co_return Status{};
}

Task<void> drop_found_copies(Env& env, Rescue* rescue, Catalogue* catalogue, Proposer* proposer,
                             ServerLinks* links, std::string server, std::vector<FileId> files) {
  std::vector<Status> outcomes(files.size(), fail(Code::kNotFound, ""));
  std::vector<Task<void>> tasks;
  for (size_t i = 0; i < files.size(); ++i) {
    if (const auto node = of_another_pair(catalogue, server, files[i]))
      tasks.push_back(
          result_into(keep_and_tell(*rescue, catalogue, proposer, links, server, *node), &outcomes[i]));
  }
  co_await side_by_side(&env.executor, std::move(tasks));
  std::vector<FileId> kept;
  for (size_t i = 0; i < files.size(); ++i) {
    if (outcomes[i]) kept.push_back(files[i]);
  }
  if (!kept.empty()) (void)co_await drop_old_copies(catalogue, links, std::move(server), std::move(kept));
}

bool keeps_name(const Catalogue& catalogue, PairId pair, const Node& file) {
  if (file.kind != NodeKind::kFile || file.pair == pair) return true;
  return std::ranges::any_of(catalogue.moves(), [&](const auto& one) {
    const PartitionMove& move = one.second;
    return move.state == MoveState::kCopying && move.to == pair && move.from == file.pair &&
           move.partition == partition_of(file.id);
  });
}

Task<Status> drop_old_copies(Catalogue* catalogue, ServerLinks* links, std::string server,
                             std::vector<FileId> files) {
  // What came with a move that is over is its pair's, or gone, before anybody asks which of both.
  CO_RETURN_IF_ERROR(co_await order_partitions(catalogue, links, server));
  const Pair* pair = catalogue->half(server).pair;
  if (pair == nullptr) co_return fail(Code::kUnavailable, server + " is unknown");
  wire::DropCopiesRequest request;
  request.set_index(catalogue->applied_index());
  for (FileId file : files) {
    const auto node = live_or_deleted(catalogue, file);
    if (!node || (node->kind == NodeKind::kFile && node->pair != pair->id))
      request.add_file_ids(number(file));
  }
  if (request.file_ids().empty()) co_return Status{};
  const auto type = static_cast<wire::MessageType>(wire::DROP_COPIES);
  auto done = co_await call_server<wire::Done>(links, server, type, request);
  if (!done && done.error().code == Code::kInvalid) {
    log_warning(server + " runs an older program, and keeps old copies of files that are another pair's");
    co_return Status{};
  }
  if (!done) co_return std::unexpected(done.error());
  co_return Status{};
}

Task<Status> drop_old_names(Catalogue* catalogue, ServerLinks* links, std::string server,
                            PartitionMove move) {
  std::vector<FileId> files;
  for (FileId after = kNoFile;;) {
    const auto nodes = catalogue->nodes_of_partition(move.partition, after, kNodesAtOnce);
    for (const Node& node : nodes) {
      if (node.kind == NodeKind::kFile && node.meta_version > move.begun) files.push_back(node.id);
    }
    if (nodes.size() < kNodesAtOnce) break;
    after = nodes.back().id;
  }
  if (files.empty()) co_return Status{};
  co_return co_await drop_old_copies(catalogue, links, std::move(server), std::move(files));
}

}  // namespace understudy
