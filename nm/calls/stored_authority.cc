#include "nm/calls/stored_authority.h"

#include "common/env/sync.h"
#include "common/wire/trust.pb.h"
#include "nm/raft/member_links.h"

namespace understudy {
namespace {

constexpr Duration kAuthorityStoredWithin = std::chrono::milliseconds(1500);
constexpr Duration kAuthorityAskedEvery = std::chrono::milliseconds(100);

Task<bool> lacks_authority(MemberLinks* links, raft::MemberId member, uint64_t generation) {
  const auto reply = co_await links->ask(member, wire::AUTHORITY, {}, kAuthorityStoredWithin);
  // An older program does not know the call.
  if (!reply) co_return reply.error().code != Code::kInvalid && links->answers(member);
  wire::AuthorityReply stored;
  co_return !stored.ParseFromString(reply->message) || stored.trust_generation() != generation;
}

}  // namespace

Task<Status> check_authority_is_stored(Env& env, MemberLinks* links, std::vector<NameNodeMember> members,
                                       uint64_t generation) {
  const Instant end = env.clock.now() + kAuthorityStoredWithin;
  for (const NameNodeMember& member : members) {
    while (links->answers(member.id) && co_await lacks_authority(links, member.id, generation)) {
      if (env.clock.now() >= end) {
        co_return fail(Code::kConflict,
                       member.name() +
                           " has not stored the new authority yet; let it catch up, make room on its "
                           "disk, or give --force at the risk of locking it out");
      }
      co_await sleep_for(env, kAuthorityAskedEvery);
    }
  }
  co_return Status{};
}

}  // namespace understudy
