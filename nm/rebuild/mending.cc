#include "nm/rebuild/mending.h"

#include "nm/catalogue/catalogue.h"
#include "nm/raft/member_links.h"
#include "nm/rebuild/member_copies.h"

namespace understudy {
namespace {

constexpr uint64_t kLeavesFreeBytes = 1 << 20;
constexpr Duration kGiverSilence = std::chrono::seconds(5);
// No other is left to ask, and on a slow line its answers stand behind a piece of the copy.
constexpr Duration kLastGiverSilence = std::chrono::minutes(1);

using Copy = Result<raft::Snapshot>;

Task<void> tell_copy(Task<Copy> fetching, Promise<Copy> done) { done.try_set(co_await fetching); }

// A copy may take minutes to make, so one that hangs would be waited for as long.
Task<void> tell_silence(Env& env, MemberLinks* links_outliving, raft::MemberId giver, Duration silence,
                        Promise<Copy> done) {
  while (true) {
    co_await sleep_for(env, kGiverSilence / 5);
    const auto reply = co_await links_outliving->ask(giver, wire::CONTACTS, {}, silence);
    if (!reply && reply.error().code == Code::kUnavailable) break;
  }
  done.try_set(fail(Code::kUnavailable, "it does not answer"));
}

}  // namespace

Task<Result<Mending::Spare>> Mending::fetch(MemberLinks* links_outliving, std::vector<NameNodeMember> givers,
                                            raft::MemberId self, uint64_t index_min) {
  std::string refusals;
  for (const NameNodeMember& giver : givers) {
    Promise<Copy> done(env_.executor);
    TaskGroup either(env_.executor);
    either.spawn(tell_copy(fetch_catalogue(env_, links_outliving, giver.id, spare_path(),
                                           {.leaves_free_bytes = kLeavesFreeBytes}),
                           done));
    const Duration silence = &giver == &givers.back() ? kLastGiverSilence : kGiverSilence;
    either.spawn(tell_silence(env_, links_outliving, giver.id, silence, done));
    auto fetched = co_await done.future();
    either.cancel();
    const Status usable = fetched ? check(*fetched, self, index_min) : std::unexpected(fetched.error());
    if (usable) co_return Spare{*std::move(fetched), giver.name()};
    remove_database(env_, spare_path());
    if (usable.error().code == Code::kNoSpace && usable.error().message == kNoRoomForCopy)
      co_return std::unexpected(usable.error());
    refusals += (refusals.empty() ? "" : "; ") + giver.name() + ": " + usable.error().message;
  }
  co_return fail(Code::kUnavailable, "no other name node gives a whole catalogue (" + refusals + ")");
}

Status Mending::check(const raft::Snapshot& spare, raft::MemberId self, uint64_t index_min) {
  if (spare.index < index_min) return fail(Code::kUnavailable, "it is behind this one");
  if (raft::find(spare.membership, self) == nullptr)
    return fail(Code::kConflict, "it says that this one was taken out");
  // A newer program's has a format that is not known here.
  RETURN_IF_ERROR(Catalogue::open(env_, spare_path(), nullptr));
  return {};
}

Task<Status> Mending::adopt(raft::Snapshot spare, const RaftDisk::Found* log_outliving) {
  if (spare.index < log_outliving->snapshot.index)
    co_return fail(Code::kUnavailable, "the log has gone on too far meanwhile");
  // What the copy has is committed. So a log without its last entry has nothing behind that which counts.
  if (log_outliving->has(spare.index, spare.term))
    CO_RETURN_IF_ERROR(Catalogue::note_log_stays(env_, spare_path(), log_outliving->database_id));
  co_return decide_for(spare_path());
}

Status Mending::decide_for(const std::string& whole) {
  RETURN_IF_ERROR(remove_journals(whole));
  RETURN_IF_ERROR(env_.disk.rename(whole, mended_path()));
  return env_.disk.sync_folder(folder_);
}

Status Mending::remove_journals(const std::string& database) {
  for (const char* part : {"-wal", "-shm", "-journal"}) {
    Status removed = env_.disk.remove(database + part);
    if (!removed && removed.error().code != Code::kNotFound) return removed;
  }
  return {};
}

Status Mending::settle() {
  remove_database(env_, spare_path());
  if (const auto there = env_.disk.info(mended_path()); !there)
    return there.error().code == Code::kNotFound ? Status() : std::unexpected(there.error());
  // Without its write-ahead log the old one is not whole, and with it the new one would not be.
  const std::string path = folder_ + "/catalogue.db";
  RETURN_IF_ERROR(remove_journals(path));
  RETURN_IF_ERROR(env_.disk.sync_folder(folder_));
  RETURN_IF_ERROR(env_.disk.rename(mended_path(), path));
  return env_.disk.sync_folder(folder_);
}

}  // namespace understudy
