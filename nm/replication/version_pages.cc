#include "nm/replication/version_pages.h"

#include <algorithm>
#include <iterator>

#include "common/wire/convert.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr uint64_t kHeaderPageBytes = 4 << 20;
constexpr int kWholeInPage = 64;  // An older server gives them all, whatever their sizes.

void ask_for_version(wire::FetchRequest* fetch, FileId file, Version version) {
  auto* item = fetch->add_items();
  item->set_file_id(number(file));
  *item->mutable_to() = to_wire(version);
  item->set_alone(true);
}

}  // namespace

Task<Result<VersionRecords>> HeaderPages::next() {
  if (from_ == to_) co_return VersionRecords();
  wire::FetchRequest fetch;
  fetch.set_bytes_max(kHeaderPageBytes);
  fetch.set_headers_only(true);
  fetch.set_for_repair(lists_damaged_);
  auto* item = fetch.add_items();
  item->set_file_id(number(file_));
  *item->mutable_from() = to_wire(from_);
  *item->mutable_to() = to_wire(to_);
  CO_ASSIGN_OR_RETURN(auto fetched,
                      co_await call_server<wire::FetchReply>(links_, server_, wire::FETCH, fetch));
  if (fetched.files_size() != 1 || fetched.files(0).versions_size() == 0)
    co_return fail(Code::kConflict, "what only " + server_ + " has cannot be fetched");
  auto& versions = *fetched.mutable_files(0)->mutable_versions();
  from_ = from_wire(versions.rbegin()->version());
  co_return VersionRecords(std::move_iterator(versions.begin()), std::move_iterator(versions.end()));
}

Task<Result<VersionRecords>> HeaderPages::all() {
  VersionRecords all;
  while (true) {
    CO_ASSIGN_OR_RETURN(VersionRecords page, co_await next());
    if (page.empty()) co_return all;
    std::ranges::move(page, std::back_inserter(all));
  }
}

Task<Result<Version>> newest_content(HeaderPages line, OldContents old) {
  for (Version newest;;) {
    CO_ASSIGN_OR_RETURN(const VersionRecords page, co_await line.next());
    if (page.empty()) co_return newest;
    for (const auto& record : page) {
      if (record.kind() == wire::CHANGE_DELETE || record.kind() == wire::CHANGE_CHECKPOINT) continue;
      const bool is_old = record.kind() == wire::CHANGE_UNDELETE || is_before_missing(record);
      if (is_old && old == OldContents::kPassedOver) continue;
      newest = record.trimmed() && old != OldContents::kEvenGone ? Version{} : from_wire(record.version());
    }
  }
}

Task<Result<wire::VersionRecord>> fetch_version(ServerLinks* links, std::string server, FileId file,
                                                Version version) {
  wire::FetchRequest fetch;
  ask_for_version(&fetch, file, version);
  CO_ASSIGN_OR_RETURN(auto fetched,
                      co_await call_server<wire::FetchReply>(links, server, wire::FETCH, fetch));
  if (fetched.files_size() != 1 || fetched.files(0).versions_size() != 1)
    co_return fail(Code::kNotFound, "version " + version.to_string() + " is not on " + server + " any more");
  co_return std::move(*fetched.mutable_files(0)->mutable_versions(0));
}

Task<Result<VersionRecords>> fetch_versions(ServerLinks* links, std::string server,
                                            std::span<const wire::VersionRecord* const> headers) {
  std::vector<Version> versions;
  uint64_t bytes = 0;
  for (const wire::VersionRecord* header : headers) {
    if (bytes >= kWholePageBytes || versions.size() == kWholeInPage) break;
    bytes += header->ByteSizeLong() + (is_big(*header) ? 0 : header->size_bytes());
    versions.push_back(from_wire(header->version()));
  }
  co_return co_await fetch_versions(links, std::move(server), FileId{headers.front()->file_id()}, versions);
}

Task<Result<VersionRecords>> fetch_versions(ServerLinks* links, std::string server, FileId file,
                                            std::span<const Version> versions, uint64_t bytes_max) {
  wire::FetchRequest fetch;
  fetch.set_bytes_max(bytes_max);
  for (const Version version : versions.first(std::min<size_t>(versions.size(), kWholeInPage)))
    ask_for_version(&fetch, file, version);
  VersionRecords some;
  if (fetch.items_size() > 1) {
    auto fetched = co_await call_server<wire::FetchReply>(links, server, wire::FETCH, fetch);
    if (!fetched && fetched.error().code == Code::kUnavailable) co_return std::unexpected(fetched.error());
    for (int i = 0; fetched && i < std::min(fetched->files_size(), fetch.items_size()); ++i) {
      if (fetched->files(i).versions_size() != 1) break;
      some.push_back(std::move(*fetched->mutable_files(i)->mutable_versions(0)));
    }
  }
  if (!some.empty()) co_return some;
  // Asked for alone, it is told what is wrong with it.
  CO_ASSIGN_OR_RETURN(some.emplace_back(), co_await fetch_version(links, server, file, versions.front()));
  co_return some;
}

}  // namespace understudy
