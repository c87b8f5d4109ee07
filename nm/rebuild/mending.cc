#include "nm/rebuild/mending.h"

#include "nm/catalogue/catalogue.h"
#include "nm/raft/member_links.h"
#include "nm/rebuild/member_copies.h"

namespace understudy {
namespace {

constexpr uint64_t kLeavesFreeBytes = 1 << 20;
constexpr Duration kGiverSilence = std::chrono::seconds(5);

using Copy = Result<raft::Snapshot>;

Task<void> tell_copy(Task<Copy> fetching, Promise<Copy> done) { done.try_set(co_await fetching); }

// A copy may take minutes to make, so one that hangs would be waited for as long.
Task<void> tell_silence(Env& env, MemberLinks* links_outliving, raft::MemberId giver, Promise<Copy> done) {
  while (true) {
    co_await sleep_for(env, kGiverSilence / 5);
    const auto reply = co_await links_outliving->ask(giver, wire::CONTACTS, {}, kGiverSilence);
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
    // The last one is waited for: on a slow line its answers stand behind the copy.
    if (&giver != &givers.back()) either.spawn(tell_silence(env_, links_outliving, giver.id, done));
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
  CO_RETURN_IF_ERROR(env_.disk.rename(spare_path(), mended_path()));
  co_return env_.disk.sync_folder(folder_);
}

Status Mending::settle() {
  remove_database(env_, spare_path());
  if (!env_.disk.info(mended_path())) return {};
  return put_catalogue_in_place(env_, folder_, mended_path());
}

}  // namespace understudy
