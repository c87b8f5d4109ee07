#include "nm/replication/aside_copies.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/log.h"
#include "nm/catalogue/catalogue.h"
#include "nm/replication/queue_jobs.h"

namespace understudy {
namespace {

constexpr uint32_t kAsideFilesInPage = 2000;

}  // namespace

Task<Status> AsideCopies::even_out(std::string acting, std::string other) {
  acting_ = acting;
  const wire::DigestRequest ask;
  CO_ASSIGN_OR_RETURN(const auto here,
                      co_await call_server<wire::DigestReply>(links_, acting, wire::DIGEST, ask));
  CO_ASSIGN_OR_RETURN(const auto there,
                      co_await call_server<wire::DigestReply>(links_, other, wire::DIGEST, ask));
  if (here.aside() == there.aside()) co_return Status{};
  CO_ASSIGN_OR_RETURN(AsideFiles at_acting, co_await list_aside(links_, acting));
  CO_ASSIGN_OR_RETURN(AsideFiles at_other, co_await list_aside(links_, other));
  co_await copy(acting, other, at_acting, at_other);
  if (reached_) co_await copy(other, acting, std::move(at_other), std::move(at_acting));
  co_return reached_;
}

ServerLinks::LoneAside only_in(const AsideFiles& these, const AsideFiles& those) {
  ServerLinks::LoneAside alone;
  for (const auto& [file, versions] : these) {
    std::set<Version> rest(versions.begin(), versions.end());
    if (const auto shared = those.find(file); shared != those.end()) {
      for (const Version version : shared->second) rest.erase(version);
    }
    if (!rest.empty()) alone[FileId{file}] = std::move(rest);
  }
  return alone;
}

Task<Result<AsideFiles>> list_aside(ServerLinks* links, std::string server,
                                    std::optional<uint32_t> partition) {
  AsideFiles files;
  wire::ListAsideRequest request;
  request.set_limit(kAsideFilesInPage);
  if (partition) request.set_partition(*partition);
  while (true) {
    CO_ASSIGN_OR_RETURN(auto page,
                        co_await call_server<wire::ListAsideReply>(links, server, wire::LIST_ASIDE, request));
    for (const auto& file : page.files()) {
      request.set_after_file_id(file.file_id());
      if (partition && partition_of(FileId{file.file_id()}) != *partition) continue;  // Of an older server.
      for (const auto& version : file.versions()) files[file.file_id()].push_back(from_wire(version));
    }
    if (!page.more() || page.files_size() == 0) co_return files;
  }
}

// Several files at once: each takes some round trips and a sync.
Task<void> AsideCopies::copy(std::string from, std::string to, AsideFiles has, AsideFiles known) {
  TaskGroup copying(env_.executor);
  for (auto& [file, versions] : has) {
    std::vector<Version>& there = known[file];
    std::ranges::sort(there);
    std::erase_if(versions, [&](Version version) { return std::ranges::binary_search(there, version); });
    if (versions.empty()) continue;
    auto share = co_await line_->take(std::min(versions.size() * Rescue::kBytesGuess, kWholePageBytes));
    if (!reached_) break;
    copying.spawn(copy_file(from, to, FileId{file}, std::move(versions), std::move(share)));
  }
  co_await copying.join();
}

Task<void> AsideCopies::copy_file(std::string from, std::string to, FileId file,
                                  std::vector<Version> versions, std::unique_ptr<LineWindow::Share> share) {
  Rescue rescue(&env_.executor, from, catalogue_, proposer_, links_, worker_of_);
  const auto [oldest, newest] = std::ranges::minmax(versions);
  Status went = co_await make_newest(&rescue, from, to, file, oldest, newest);
  bool together = true;  // Until one is big, or fails.
  for (std::span left(versions); went && !left.empty();) {
    auto whole = co_await fetch_versions(links_, from, file, together ? left : left.first(1));
    if (whole && std::ranges::any_of(*whole, is_big)) {
      together = false;
      whole->resize(1);
    }
    const bool several = whole && whole->size() > 1;
    Result<size_t> copied = 0;
    if (whole) {
      copied = co_await rescue.keep_beside(from, to, *std::move(whole));
    } else {
      copied = std::unexpected(whole.error());
    }
    if (copied) {
      left = left.subspan(*copied);
    } else if (copied.error().code == Code::kUnavailable) {
      went = std::unexpected(copied.error());
    } else if (several) {
      together = false;
    } else {
      // It is readable where it is; a later comparison tries again.
      share->failed();
      log_warning("kept on " + from + " only: version " + left.front().to_string() + ": " +
                  copied.error().to_string());
      left = left.subspan(1);
    }
  }
  if (went) co_return;
  share->failed();
  if (rescue.no_room() != kNoFile) no_room_ = rescue.no_room();
  reached_ = std::move(went);
}

// OK also where they stay beside the line.
Task<Status> AsideCopies::make_newest(Rescue* rescue, std::string from, std::string to, FileId file,
                                      Version oldest, Version newest) {
  const Status brought = co_await rescue->bring_from_beside(acting_, to, file, oldest, newest);
  wire::Command told;
  told.mutable_add_events();
  for (const auto& [which, fate] : rescue->fates()) {
    if (fate.damaged && !fate.stand_in) continue;  // Nothing has changed for it since it was set aside.
    wire::SetAsideDone one;
    one.set_file_id(number(file));
    *one.add_versions() = to_wire(which.second);
    add_set_aside_events(*catalogue_, fate.overtaken ? acting_ : from, one, rescue->fates(), &told);
  }
  if (told.events_size() > 0) CO_RETURN_IF_ERROR(co_await propose_with_events(proposer_, std::move(told)));
  // A full disk must not keep the other half from being filled.
  const bool passes = !brought && brought.error().code == Code::kUnavailable && rescue->no_room() == kNoFile;
  co_return passes ? brought : Status{};
}

}  // namespace understudy
