#include "nm/replication/partition_pull.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint64_t kPulledBytes = 4 << 20;  // In one call.
constexpr Duration kPullAgainAfter = std::chrono::seconds(5);

}  // namespace

void PartitionPull::failed(const Error& why) {
  log_info(
      fmt::format("partition {} comes through the name node for a while: {}", move_.partition, why.message));
  not_before_ = env_.clock.now() + kPullAgainAfter;
  lent_to_.clear();
}

Task<Status> PartitionPull::lend(std::string server) {
  if (lent_to_ == server) co_return Status{};
  wire::LendPartitionRequest request;
  request.set_move(move_.begun);
  request.set_partition(move_.partition);
  request.set_epoch(number(catalogue_->pair(move_.from)->epoch));
  request.set_server(server);
  const auto type = static_cast<wire::MessageType>(wire::LEND_PARTITION);
  auto lent = co_await call_server<wire::Done>(links_, source_, type, request);
  if (!lent) co_return std::unexpected(lent.error());
  lent_to_ = std::move(server);
  co_return Status{};
}

Task<Result<std::vector<PartitionPull::Pulled>>> PartitionPull::pull(std::vector<Item> items) {
  const auto [pair, acting, other] = catalogue_->halves(move_.to);
  if (acting == nullptr) co_return fail(Code::kUnavailable, pair->name + " has no acting primary");
  const std::string first = acting->name;
  const std::string second = other == nullptr ? "" : other->name;
  std::vector<Pulled> pulled(items.size());
  CO_RETURN_IF_ERROR(co_await lend(first));
  CO_RETURN_IF_ERROR(co_await pull_to(first, source_, items, &pulled));
  if (second.empty()) co_return pulled;
  std::vector<Pulled> there(items.size());
  CO_RETURN_IF_ERROR(co_await pull_to(second, first, std::move(items), &there));
  for (size_t i = 0; i < pulled.size(); ++i) {
    Pulled& both = pulled[i];
    both.misfits |= there[i].misfits;
    if (both.fetched == wire::FetchedFile::OK) both.fetched = there[i].fetched;
    if (there[i].upto < both.upto) {
      both.upto = there[i].upto;
      both.named = there[i].named;
      both.fetched = wire::FetchedFile::NOT_YET;
    }
  }
  co_return pulled;
}

Task<Status> PartitionPull::pull_to(std::string target, std::string source, std::vector<Item> items,
                                    std::vector<Pulled>* pulled) {
  const Server* from = catalogue_->server(source);
  if (from == nullptr) co_return fail(Code::kUnavailable, source + " is unknown");
  wire::PullPartitionRequest request;
  request.set_move(move_.begun);
  request.set_epoch(number(catalogue_->pair(move_.to)->epoch));
  *request.mutable_source() = catalogue_->endpoint(*from);
  if (source == source_) request.set_source_epoch(number(catalogue_->pair(move_.from)->epoch));
  request.set_bytes_max(kPulledBytes);
  for (const Item& one : items) {
    auto* item = request.add_items();
    item->set_file_id(number(one.file));
    *item->mutable_from() = to_wire(one.from);  // Up to the newest.
    item->set_enclose(one.enclose);
    if (one.anew) request.add_anew(number(one.file));
  }
  const auto type = static_cast<wire::MessageType>(wire::PULL_PARTITION);
  CO_ASSIGN_OR_RETURN(auto reply,
                      co_await call_server<wire::PullPartitionReply>(links_, target, type, request));
  if (reply.pulled().files_size() != static_cast<int>(items.size()) ||
      reply.named_size() != static_cast<int>(items.size()))
    co_return fail(Code::kInternal, target + " answered for other files");
  for (size_t i = 0; i < items.size(); ++i) {
    const wire::PulledFile& file = reply.pulled().files(static_cast<int>(i));
    if (file.applied().outcome() == wire::ApplyOutcome::REFUSED)
      co_return fail(Code::kUnavailable, target + ": " + file.applied().text());
    (*pulled)[i] = {.fetched = file.fetched(),
                    .upto = from_wire(file.upto()),
                    .named = reply.named(static_cast<int>(i)),
                    .misfits = file.has_applied() && !is_taken(file.applied())};
  }
  co_return Status{};
}

}  // namespace understudy
