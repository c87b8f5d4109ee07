#include "nm/replication/aside_teller.h"

#include <ranges>
#include <set>

#include "nm/catalogue/catalogue.h"
#include "nm/replication/queue_jobs.h"
#include "nm/replication/version_pages.h"

namespace understudy {

wire::SetAsideDone unlisted(const wire::SetAsideDone& done, const wire::SetAsideDone& listed) {
  std::set<Version> known;
  for (const auto& version : listed.versions()) known.insert(from_wire(version));
  wire::SetAsideDone rest;
  rest.set_file_id(done.file_id());
  rest.set_name(done.name());
  for (const auto& version : done.versions()) {
    if (!known.contains(from_wire(version))) *rest.add_versions() = version;
  }
  return rest;
}

Task<Status> AsideTeller::set_aside(std::string target, FileId file, Version keep, Version head,
                                    Fates fates) {
  const std::pair key{target, file};
  CO_ASSIGN_OR_RETURN(const auto listed, co_await list(target, file, keep, head));
  CO_RETURN_IF_ERROR(co_await tell(target, unlisted(listed, told_[key]), &fates));
  told_[key] = listed;
  const Pair* pair = catalogue_->half(target).pair;
  if (pair == nullptr) co_return fail(Code::kUnavailable, target + " has no pair");
  wire::SetAsideRequest aside;
  aside.set_epoch(number(pair->epoch));
  auto* item = aside.add_items();
  item->set_file_id(number(file));
  *item->mutable_keep() = to_wire(keep);
  *item->mutable_head() = to_wire(head);
  CO_ASSIGN_OR_RETURN(const auto reply,
                      co_await call_server<wire::SetAsideReply>(links_, target, wire::SET_ASIDE, aside));
  told_.erase(key);
  for (const auto& done : reply.files())
    CO_RETURN_IF_ERROR(co_await tell(target, unlisted(done, listed), &fates));
  co_return Status{};
}

// As many as one call names, newest first; none if they cannot be read.
Task<Result<wire::SetAsideDone>> AsideTeller::list(std::string target, FileId file, Version keep,
                                                   Version head) {
  HeaderPages pages(links_, std::move(target), file, keep, head);
  const auto page = co_await pages.next();
  if (!page && page.error().code == Code::kUnavailable) co_return std::unexpected(page.error());
  wire::SetAsideDone listed;
  listed.set_file_id(number(file));
  if (!page || page->empty()) co_return listed;
  listed.set_name(page->back().name().name());
  for (const auto& version : *page | std::views::reverse) *listed.add_versions() = version.version();
  co_return listed;
}

Task<Status> AsideTeller::tell(std::string target, wire::SetAsideDone versions, const Fates* fates) {
  if (versions.versions().empty()) co_return Status{};
  wire::Command told;
  told.mutable_add_events();
  add_set_aside_events(*catalogue_, target, versions, *fates, &told);
  co_return co_await propose_with_events(proposer_, std::move(told));
}

}  // namespace understudy
