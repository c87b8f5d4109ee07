#include "ss/store/unreadable_versions.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/no_partner.h"
#include "ss/store/repair.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// So long a version that its only half cannot read is asked for in vain, at least every so often, before it
// is given up.
constexpr Duration kGiveUpAfter = 20s;
constexpr Duration kAskedAgainWithin = 10s;
constexpr Duration kProbedEvery = 1s;

}  // namespace

void UnreadableVersions::note(FileId file, Version version, std::optional<ChunkHash> chunk,
                              const Error& why) {
  if (!version) return;  // It was asked for several, and is asked for each again.
  const Instant now = env_.clock.now();
  Unreadable& one = unreadable_[{file, version}];
  if (one.first == Instant{} || now - one.last > kAskedAgainWithin) {
    one.first = now;
    one.told = false;  // It may be for another disk, which gets the file's name by that event.
  }
  one.last = now;
  one.chunk = chunk;
  if (read_fault_.may_pass(why, now)) one.spared_until = now + kGiveUpAfter;
  // Each append names the chunks of the version before: they do not wait for the same one in turn.
  const auto at = unreadable_.find({file, version});
  if (!chunk || at == unreadable_.begin()) return;
  const auto& [key, before] = *std::prev(at);
  if (key.first == file && before.chunk == chunk && now - before.last <= kAskedAgainWithin)
    one.first = std::min(one.first, before.first);
}

bool UnreadableVersions::is_given_up(const VersionRow& row, bool moves) {
  auto at = unreadable_.find({row.file, row.version});
  const Instant now = env_.clock.now();
  if (at == unreadable_.end() || now - at->second.last > kAskedAgainWithin ||
      now - at->second.first < kGiveUpAfter)
    return false;
  // Nobody would ask for these again.
  if (now < at->second.spared_until &&
      (moves || row.checkpoint() || core_.head_of(row.file).value_or(Head{}).deleted))
    return false;
  if (std::exchange(at->second.told, true)) return true;
  wire::Event event;
  event.set_kind("damaged");
  event.set_file_id(number(row.file));
  *event.mutable_version() = to_wire(row.version);
  const char* what = row.aside ? "was set aside, and neither half has it whole; it moves without its content"
                               : "was damaged here before the other half had it; it is in sync without the "
                                 "content of that one";
  event.set_text(fmt::format("version {} {}, which is lost", row.version.to_string(), what));
  core_.report(std::move(event));
  return true;
}

Task<void> UnreadableVersions::tell_if_disk_fails(Lsn at, bool to_partner, Error* outliving) {
  if (outliving->code != Code::kCorrupt) co_return;
  const Lsn segment = core_.log().segment_of(at);
  if (segment != probed_.segment || env_.clock.now() >= probed_.until) {
    const bool fails = co_await core_.log().fails_widely(at);
    probed_ = {segment, env_.clock.now() + kProbedEvery, fails};
  }
  if (probed_.fails && (to_partner || read_fault_.is_waited_for(env_.clock.now())))
    outliving->message += kDiskCannotRead;
}

bool UnreadableVersions::may_come_from_partner(const Error& why) {
  // A move goes on without the partner only if that is given up.
  const bool alone = why.message.ends_with(kHasNoPartner) || why.message.ends_with(kIsNotConnected);
  const Instant now = env_.clock.now();
  // INTERNAL: it is out of descriptors or memory, say.
  const bool passes = may_come_later(why.code) || why.code == Code::kInternal;
  return passes ? !alone && read_fault_.is_waited_for(now) : read_fault_.may_pass(why, now);
}

Task<void> UnreadableVersions::spare_for_partner(VersionRow row) {
  const auto at = unreadable_.find({row.file, row.version});
  if (at == unreadable_.end() || env_.clock.now() - at->second.last > kAskedAgainWithin || !core_.partner())
    co_return;
  bool may_come = false;
  if (const std::optional<ChunkHash> chunk = at->second.chunk) {
    const auto got = co_await core_.partner()->chunk(row.file, *chunk, {});
    may_come = !got && may_come_from_partner(got.error());
  } else {
    const auto got = co_await core_.partner()->version(row.file, row.parent, row.version);
    may_come = !got && may_come_from_partner(got.error());
  }
  const auto still = unreadable_.find({row.file, row.version});
  if (may_come && still != unreadable_.end()) still->second.spared_until = env_.clock.now() + kGiveUpAfter;
}

void UnreadableVersions::chunk_was_read(FileId file, const ChunkHash& hash) {
  for (auto at = unreadable_.lower_bound({file, {}}); at != unreadable_.end() && at->first.first == file;)
    at = at->second.chunk == hash ? unreadable_.erase(at) : std::next(at);
}

}  // namespace understudy
