#include "nm/rebuild/mending.h"

#include "nm/catalogue/catalogue.h"
#include "nm/rebuild/member_copies.h"

namespace understudy {

Task<Result<Mending::Spare>> Mending::fetch(MemberLinks* links_outliving, std::vector<NameNodeMember> givers,
                                            raft::MemberId self, uint64_t index_min) {
  std::string refusals;
  for (const NameNodeMember& giver : givers) {
    auto fetching = fetch_catalogue(env_, links_outliving, giver.id, spare_path());
    auto fetched = co_await fetching;
    const Status usable = fetched ? check(*fetched, self, index_min) : std::unexpected(fetched.error());
    if (usable) co_return Spare{*std::move(fetched), giver.name()};
    remove_database(env_, spare_path());
    refusals += (refusals.empty() ? "" : "; ") + giver.name() + ": " + usable.error().message;
  }
  co_return fail(Code::kUnavailable, "no other name node gives a whole catalogue (" + refusals + ")");
}

Status Mending::check(const raft::Snapshot& spare, raft::MemberId self, uint64_t index_min) {
  if (spare.index < index_min) return fail(Code::kUnavailable, "it is behind this one");
  if (raft::find(spare.membership, self) == nullptr)
    return fail(Code::kConflict, "this one is none of its name nodes");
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
