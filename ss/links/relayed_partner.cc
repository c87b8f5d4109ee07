#include "ss/links/relayed_partner.h"

#include "common/base/log.h"
#include "common/wire/call.h"
#include "common/wire/convert.h"
#include "common/wire/settled_names.pb.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kFetchTimeout = 10s;
constexpr Duration kReportAgain = 1s;
constexpr size_t kEventsMax = 1000;
constexpr int kEventsInCall = 100;

}  // namespace

Task<Result<Reply>> RelayedPartner::fetch(wire::PartnerFetchRequest request) {
  request.set_server(state_->options.name);
  auto asking = link_->ask(wire::PARTNER_FETCH, request.SerializeAsString(), kFetchTimeout);
  co_return co_await asking;
}

Task<Result<Bytes>> RelayedPartner::chunk(FileId file, ChunkHash hash, Version version) {
  wire::PartnerFetchRequest request;
  auto* chunk = request.mutable_chunk();
  chunk->set_file_id(number(file));
  chunk->set_hash(Bytes(hash.view()));
  *chunk->mutable_version() = to_wire(version);
  chunk->set_for_repair(true);
  CO_ASSIGN_OR_RETURN(Reply reply, co_await fetch(std::move(request)));
  co_return std::move(reply.body);
}

Task<Result<wire::VersionRecord>> RelayedPartner::version(FileId file, Version parent, Version version) {
  wire::PartnerFetchRequest request;
  auto* item = request.mutable_versions()->add_items();
  item->set_file_id(number(file));
  *item->mutable_from() = to_wire(parent);
  *item->mutable_to() = to_wire(version);
  request.mutable_versions()->set_for_repair(true);
  CO_ASSIGN_OR_RETURN(Reply reply, co_await fetch(std::move(request)));
  CO_ASSIGN_OR_RETURN(auto answer, parse_message<wire::PartnerFetchReply>(reply.message));
  if (answer.versions().files_size() == 1) {
    for (auto& record : *answer.mutable_versions()->mutable_files(0)->mutable_versions()) {
      if (from_wire(record.version()) == version) co_return std::move(record);
    }
  }
  co_return fail(Code::kNotFound, "the partner does not have version " + version.to_string());
}

Task<Result<wire::FetchedFile>> RelayedPartner::past(FileId file, Version from, Version to) {
  wire::PartnerFetchRequest request;
  auto* item = request.mutable_versions()->add_items();
  item->set_file_id(number(file));
  *item->mutable_from() = to_wire(from);
  *item->mutable_to() = to_wire(to);
  request.mutable_versions()->set_for_repair(true);
  request.mutable_versions()->set_headers_only(true);
  CO_ASSIGN_OR_RETURN(Reply reply, co_await fetch(std::move(request)));
  CO_ASSIGN_OR_RETURN(auto answer, parse_message<wire::PartnerFetchReply>(reply.message));
  if (answer.versions().files_size() != 1) co_return fail(Code::kInternal, "the partner tells of another file");
  co_return std::move(*answer.mutable_versions()->mutable_files(0));
}

Task<Result<wire::NameRecord>> RelayedPartner::name(FileId object) {
  wire::PartnerFetchRequest request;
  request.set_name_of(number(object));
  CO_ASSIGN_OR_RETURN(Reply reply, co_await fetch(std::move(request)));
  CO_ASSIGN_OR_RETURN(auto answer, parse_message<wire::PartnerFetchReply>(reply.message));
  co_return std::move(*answer.mutable_name());
}

Task<Result<Partner::Kept>> RelayedPartner::kept(std::vector<FileId> deleted) { return ask_which(wire::KEPT_FILES, std::move(deleted)); }

Task<Result<std::set<FileId>>> RelayedPartner::own(std::vector<FileId> files) {
  CO_ASSIGN_OR_RETURN(Kept own, co_await ask_which(wire::OWN_FILES, std::move(files)));
  co_return std::move(own.files);
}

Task<Result<Partner::Kept>> RelayedPartner::ask_which(uint16_t type, std::vector<FileId> files) {
  wire::KeptFilesRequest request;
  for (const FileId file : files) request.add_file_ids(number(file));
  auto asking = link_->ask(type, request.SerializeAsString(), kFetchTimeout);
  auto reply = co_await asking;
  Kept kept;
  // A name node of before takes a call that it does not know for an administrator's. With it this server decides alone.
  if (!reply && reply.error().code == Code::kDenied) co_return kept;
  if (!reply) co_return fail(Code::kUnavailable, reply.error().message);
  CO_ASSIGN_OR_RETURN(auto answer, parse_message<wire::KeptFilesReply>(reply->message));
  for (const uint64_t id : answer.file_ids()) kept.files.insert(FileId{id});
  kept.for_now = answer.behind();
  co_return kept;
}

void RelayedPartner::report(wire::Event event) {
  (event.kind() == "compacted" ? log_info : log_warning)(event.kind() + ": " + event.text());
  if (events_.size() >= kEventsMax) events_.pop_front();
  events_.push_back(std::move(event));
  reported_.notify_all();
}

Task<void> RelayedPartner::run() {
  while (true) {
    while (events_.empty()) {
      auto reported = reported_.wait();
      co_await reported;
    }
    wire::ReportDamageRequest request;
    request.set_server(state_->options.name);
    const auto count = std::min<size_t>(events_.size(), kEventsInCall);
    for (size_t i = 0; i < count; ++i) *request.add_events() = events_[i];
    auto asking = link_->ask(wire::REPORT_DAMAGE, request.SerializeAsString(), kFetchTimeout);
    auto told = co_await asking;
    if (told) {
      events_.erase(events_.begin(), events_.begin() + static_cast<long>(std::min(count, events_.size())));
    } else {
      auto pause = sleep_for(state_->env, kReportAgain);
      co_await pause;
    }
  }
}

}  // namespace understudy
