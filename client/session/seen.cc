#include "client/session/seen.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/session/patience.h"
#include "common/base/path.h"

namespace understudy::client {
namespace {

constexpr Duration kQuickly = std::chrono::seconds(2);
constexpr Duration kAskAgainAfter = 10 * kQuickly;

// Where the file went on, if it did not from `missed`.
std::string what_now(const Seen::Answer& answer, Version missed) {
  if (!answer.now.empty()) return answer.now;
  if (answer.parent && answer.parent < missed) return "this change went onto " + answer.parent.to_string();
  if (answer.parent) return "this change did not go onto it";
  return "this is version " + answer.version.to_string();
}

bool lost_with_disk(const wire::ExplainReply& told, Version missed) {
  return told.has_lost() && from_wire(told.lost().version()) >= missed;
}

bool has_aside(const wire::CopyStatus& copy, Version version) {
  return std::ranges::any_of(copy.divergent(),
                             [version](const auto& one) { return from_wire(one) == version; });
}

// Nothing: it does not say.
Task<std::optional<bool>> half_lacks(Links* links, wire::Location location, bool acting, Version version) {
  wire::ReadRequest request;
  request.set_file_id(location.file_id());
  request.set_epoch(acting ? location.epoch() : 0);
  request.set_capability(location.capability());
  *request.mutable_version() = *request.mutable_at_least() = to_wire(version);
  const auto half = acting ? location.primary() : location.other();
  if (half.address().empty()) co_return std::nullopt;
  auto outcome = co_await links->call(half, wire::READ, request.SerializeAsString(), {}, kQuickly);
  const Code refused = outcome.result ? Code{} : outcome.result.error().code;
  if (may_pass(refused)) co_return std::nullopt;
  co_return refused == Code::kConflict;  // An older server than that says nothing of it.
}

// The name node knows nothing of the loss of a version that was never announced. So both halves are asked,
// once nothing is on its way between them: only the one that had a version knows that it came back.
Task<bool> on_neither_half(Locations* locations, Links* links, std::string path, wire::ExplainReply told,
                           Version missed) {
  for (const wire::CopyStatus& copy : told.copies()) {
    if (!copy.reachable() || !copy.in_sync() || has_aside(copy, missed)) co_return false;
  }
  auto has_none = [](const wire::CopyStatus& copy) { return !from_wire(copy.head()); };
  if (std::ranges::all_of(told.copies(), has_none)) co_return !told.copies().empty();
  auto locating = locations->find(path, wire::RIGHT_READ);
  auto location = co_await locating;
  if (!location || location->file_id() != told.location().file_id()) co_return false;
  for (const bool acting : {false, true}) {
    const auto lacks = co_await half_lacks(links, *location, acting, missed);
    if (!lacks.value_or(false)) co_return false;
  }
  co_return true;
}

// It was set aside for good: its half is in sync, and does not know it to have come back.
Task<bool> stands_beside(Locations* locations, Links* links, std::string path, wire::ExplainReply told,
                         Version missed) {
  const auto has = std::ranges::find_if(told.copies(), [missed](const wire::CopyStatus& copy) {
    return copy.reachable() && (copy.in_sync() || copy.acting_primary()) && has_aside(copy, missed);
  });
  if (has == told.copies().end()) co_return false;
  auto locating = locations->find(path, wire::RIGHT_READ);
  auto location = co_await locating;
  if (!location || location->file_id() != told.location().file_id()) co_return false;
  const auto lacks = co_await half_lacks(links, *location, has->acting_primary(), missed);
  co_return lacks.value_or(false);
}

std::string which_you_saw(const std::string& path, Version missed) {
  return fmt::format("note: version {} of {}, which you saw, ", missed.to_string(), printable(path));
}

}  // namespace

Version Seen::newest(uint64_t file_id) const {
  auto found = files_.find(file_id);
  return found == files_.end() ? Version{} : found->second.newest;
}

Task<void> Seen::answered(Answer answer) {
  File& file = files_[answer.file_id];
  const Version before = file.newest;
  // Within an epoch there is one line, and a version behind it goes on from it.
  const bool same_line =
      answer.version == before || (answer.version.epoch == before.epoch && answer.version > before) ||
      (answer.parent.epoch == before.epoch && answer.parent >= before) || file.in_line_under == answer.epoch;
  if (before && number(before.epoch) < answer.epoch && !same_line)
    file.unsure = std::max(file.unsure, before);
  if (answer.version > before) file = {.newest = answer.version, .in_line_under = 0, .unsure = file.unsure};
  if (answer.missing > file.unsure && answer.certain) {
    note_(fmt::format("note: version {} of {} is missing on the acting primary; {}",
                      answer.missing.to_string(), printable(answer.path), what_now(answer, answer.missing)));
  }
  if (!file.unsure) co_return;
  const bool has_gone_on = answer.backup_preferred && answer.version.epoch > file.unsure.epoch;
  if (!answer.certain && (!has_gone_on || env_.clock.now() < ask_for_backup_at_)) co_return;
  const Version missed = std::exchange(file.unsure, {});
  std::optional<bool> lacks = true;
  const bool went_past = answer.parent && answer.parent < missed && missed < answer.version;
  if (!went_past) lacks = co_await this->lacks(answer.path, answer.file_id, missed);
  if (lacks && *lacks) co_return co_await tell(std::move(answer), missed);
  File& now = files_[answer.file_id];
  if (!lacks) {
    now.unsure = std::max(now.unsure, missed);
    ask_for_backup_at_ = env_.clock.now() + kAskAgainAfter;
  } else if (now.newest == missed) {
    now.in_line_under = answer.epoch;
  }
}

// Nothing: nobody says.
Task<std::optional<bool>> Seen::lacks(std::string path, uint64_t file_id, Version version) {
  auto locating = locations_->find(path, wire::RIGHT_READ);
  auto location = co_await locating;
  if (!location || location->file_id() != file_id || location->epoch() == 0) co_return std::nullopt;
  co_return co_await half_lacks(links_, *location, /*acting=*/true, version);
}

Task<void> Seen::tell(Answer answer, Version missed) {
  const std::string what = which_you_saw(answer.path, missed);
  const std::string now = what_now(answer, missed);
  auto told = co_await locations_->explain(answer.path, answer.file_id);
  if (told && lost_with_disk(*told, missed)) {
    File& file = files_[answer.file_id];
    if (file.newest == missed) file = {.newest = answer.version};
    co_return note_(what + "was lost with a disk (EVENTS and INFO tell); " + now);
  }
  bool away = !told, coming = false, beside = false;
  for (int i = 0; told && i < told->copies_size(); ++i) {
    const wire::CopyStatus& copy = told->copies(i);
    beside = beside || has_aside(copy, missed);
    if (copy.acting_primary()) continue;
    const Version head = from_wire(copy.head());
    away = away || !copy.reachable();
    coming = coming || (copy.reachable() && head.epoch == missed.epoch && head >= missed);
  }
  if (beside) co_return note_(what + "stands beside the newest one as a checkpoint; " + now);
  if (!away && !coming) {
    // Else it came back, as a newer version.
    if (co_await on_neither_half(locations_, links_, answer.path, *told, missed))
      note_(what + "is on neither half, and may have been lost with a disk (EVENTS tell); " + now);
    co_return;
  }
  // Else only a rescue that was cut short has raised the number.
  const bool changed_since =
      answer.version > missed && (answer.parent || !told || !told->location().newest_absent());
  note_(what + (away ? "is on a half that is away; " : "is on a half that is coming back; ") + now +
        (changed_since ? ", and the other will stand beside it as a checkpoint" : ""));
}

Task<Seen::Forgotten> Seen::forget_if_gone(std::string path, uint64_t file_id) {
  auto told = co_await locations_->explain(path, file_id);
  if (!told) co_return Forgotten::kNo;
  const Version missed = newest(file_id);
  bool lost = lost_with_disk(*told, missed);
  if (!lost) lost = co_await on_neither_half(locations_, links_, path, *told, missed);
  bool beside = false;
  if (!lost) beside = co_await stands_beside(locations_, links_, path, *told, missed);
  if ((!lost && !beside) || newest(file_id) != missed) co_return Forgotten::kNo;
  files_.erase(file_id);
  if (lost) co_return Forgotten::kLost;
  note_(which_you_saw(path, missed) +
        "stands beside the newest one as a checkpoint; the file goes on from an older version");
  co_return Forgotten::kBeside;
}

}  // namespace understudy::client
