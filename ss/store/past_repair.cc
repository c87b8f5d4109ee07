#include "ss/store/past_repair.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "common/base/no_partner.h"
#include "common/env/env_util.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLookEvery = 1s;
constexpr Duration kAfterFailure = 60s;
constexpr size_t kRowsAtOnce = 256;

// This server is stopping.
std::unexpected<Error> no_partner() { return fail(Code::kUnavailable, "no partner is in reach"); }

}  // namespace

Task<void> PastRepair::keep() {
  const std::string lost(StoreCore::kPastLost);
  core_.damage_at_start().moves_in_doubt = true;
  // The log is to know it too.
  (void)co_await core_.set_state(lost, "yes");
  while (core_.damage_at_start().past_lost && !core_.failure()) {
    auto pause = sleep_for(env_, kLookEvery);
    co_await pause;
    // Before, either half may lack what it is about to get.
    if (!core_.partner() || !core_.in_step() || core_.damage_at_start().asks_about_moves) continue;
    auto brought = co_await bring_lost_past();
    if (brought) brought = co_await core_.set_state(lost, "");
    core_.damage_at_start().past_lost = !brought;
    if (brought) break;
    core_.damage_at_start().past_out_of_reach = brought.error().code != Code::kUnavailable || brought.error().message.ends_with(kHasNoPartner);
    log_warning("looking for what the log lost of the past: " + brought.error().to_string());
    auto rest = sleep_for(env_, kAfterFailure);
    co_await rest;
  }
  if (core_.failure()) co_return;
  core_.damage_at_start().unknown.clear();
  co_await repair_.try_damaged_again();
}

Task<Status> PastRepair::bring_lost_past() {
  const Lsn upto = core_.log().durable_end();
  uint64_t brought = 0;
  bool gaps = false;
  Pace pace(env_, LostChunks::kBytesPerSecond);
  for (Lsn from{};;) {
    CO_ASSIGN_OR_RETURN(auto rows, core_.index().versions_in(from, upto, kRowsAtOnce));
    if (rows.empty()) break;
    from = Lsn{number(rows.back().lsn) + 1};
    for (const VersionRow& row : rows) {
      if (row.size_bytes > kInlineSizeMax)
        CO_RETURN_IF_ERROR(co_await lost_chunks_.bring(row.file, row.version, &pace));
      CO_RETURN_IF_ERROR(co_await set_aside_before(row.file, row.version));
      if (row.aside || !row.parent) continue;
      CO_ASSIGN_OR_RETURN(auto parent, core_.index().version(row.file, row.parent));
      if (parent) continue;
      gaps = true;
      CO_ASSIGN_OR_RETURN(const uint64_t versions, co_await bring_past_before(row));
      brought += versions;
    }
    auto turn = yield_now(env_);
    co_await turn;
  }
  repair_.add_repaired(brought);
  std::string text = "what the log lost was looked for at its partner";
  if (brought > 0)
    text = fmt::format("{} versions of the past that the log lost came back from its partner", brought);
  if (gaps) text += "; versions of the past may be missing here that it had not got by then";
  wire::Event event;
  event.set_kind("repaired");
  event.set_text(std::move(text));
  core_.report(std::move(event));
  co_return Status{};
}

// What lies between the first version of an epoch and its parent was set aside by a record that is lost.
// Whether it came back since is not known, so it counts as a checkpoint.
Task<Status> PastRepair::set_aside_before(FileId file, Version version) {
  if (version.counter != 1) co_return Status{};
  CO_ASSIGN_OR_RETURN(const auto row, core_.index().version(file, version));
  std::vector<Version> passed;
  for (Version at = version; row && !row->aside;) {
    CO_ASSIGN_OR_RETURN(const auto older, core_.index().older(file, at));
    if (!older || older->version <= row->parent) break;
    passed.push_back(at = older->version);
  }
  if (passed.empty()) co_return Status{};
  co_return co_await repair_.retelling().set_aside_again(file, std::move(passed));
}

// What the other half has between that version and the one before it here: so many.
Task<Result<uint64_t>> PastRepair::bring_past_before(VersionRow row) {
  CO_ASSIGN_OR_RETURN(auto older, core_.index().older(row.file, row.version));
  Version from = older ? older->version : Version{};
  bool from_its_beginning = !from;
  Version to = row.version;  // None: its newest.
  uint64_t brought = 0;
  while (from < row.version) {
    if (!core_.partner()) co_return no_partner();
    auto past = co_await core_.partner()->past(row.file, from, to);
    if (!past && may_come_later(past.error().code)) co_return std::unexpected(past.error());
    if (!past || past->versions().empty()) {
      // It may have forgotten either of the two that are still here.
      if (std::exchange(from_its_beginning, true) && !std::exchange(to, {})) break;
      from = {};
      continue;
    }
    for (auto& version : *past->mutable_versions()) {
      from = from_wire(version.version());
      if (from > row.version) break;
      CO_ASSIGN_OR_RETURN(const bool came, co_await bring_old_version(std::move(version)));
      brought += came;
    }
  }
  co_return brought;
}

// `about`: what is said of it. False: it is here, or what it had is gone there too.
Task<Result<bool>> PastRepair::bring_old_version(wire::VersionRecord about) {
  const FileId file{about.file_id()};
  const Version wanted = from_wire(about.version());
  CO_ASSIGN_OR_RETURN(auto here, core_.index().version(file, wanted));
  if (here || about.trimmed()) co_return false;
  if (!core_.partner()) co_return no_partner();
  auto record = co_await core_.partner()->version(file, from_wire(about.parent()), wanted);
  if (!record && may_come_later(record.error().code)) co_return std::unexpected(record.error());
  if (!record || record->trimmed()) co_return false;
  auto stored = std::make_shared<StoredVersion>();
  stored->inline_content = std::move(*record->mutable_inline_content());
  record->clear_inline_content();
  *stored->local.mutable_version() = *std::move(record);
  auto whole = decode_stored_version({kNoLsn, kNoLsn, static_cast<uint32_t>(RecordType::kVersion),
                                      stored->local.SerializeAsString(), stored->inline_content});
  if (!whole || stored->file() != file || stored->version() != wanted) co_return false;
  // From here to the append nothing waits.
  CO_RETURN_IF_ERROR(core_.has_room());
  CO_ASSIGN_OR_RETURN(here, core_.index().version(file, wanted));
  CO_ASSIGN_OR_RETURN(const Head head, core_.head_of(file));
  if (here || head.version <= wanted) co_return false;
  // A half that is compared anew is told what stands beside its line, and this would be taken for it.
  if (!core_.in_step()) co_return no_partner();
  auto appended = core_.append_beside(stored);
  CO_RETURN_IF_ERROR(co_await appended);
  CO_RETURN_IF_ERROR(co_await set_aside_before(file, wanted));
  // Chunks that nothing named may just be on their way out.
  co_await core_.not_trimming(file);
  Pace pace(env_, LostChunks::kBytesPerSecond);
  CO_RETURN_IF_ERROR(co_await lost_chunks_.bring(file, wanted, &pace));
  co_return true;
}

}  // namespace understudy
