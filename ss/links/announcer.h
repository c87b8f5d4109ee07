// Tells the name node of every version that was made here (ANNOUNCE), in log
// order, from what it confirmed last: one call in flight, the next behind it
// (ss/core/announce_pace.h) with all that became durable meanwhile; of a backlog several at once. A lost
// answer is harmless: the name node says at the next registration where to go on.
#pragma once

#include "common/base/result.h"
#include "common/base/types.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "ss/core/announce_pace.h"
#include "ss/links/sync_writes.h"

namespace understudy {

class AnnouncedVersions;
class Peer;
struct AnnounceBatch;
struct ServerState;

class Announcer {
 public:
  static constexpr size_t kItemsMax = 2000;

  Announcer(ServerState* state, Incarnation incarnation);

  // What REGISTER's answer says.
  void go_on_after(Lsn confirmed);
  Lsn confirmed() const { return confirmed_; }
  bool may_have_more() const;

  // Announces over `peer` until that fails: then register again.
  Task<void> run(Peer* peer, Duration call_timeout);

  // Until all that is durable now is announced and confirmed. MOVED: this server
  // is not serving, so there is nobody to announce for.
  Task<Status> flush();
  // Somebody waits for the announcement of what is durable now.
  void hurry();

  // For who brings many files at once: until few enough wait to be announced that their contents are still in memory
  // then. Not for long, and not while the name node is silent.
  Task<void> keeps_up();

 private:
  struct Sent;
  Sent send(Peer* peer, Lsn from, AnnounceBatch batch, Duration call_timeout);
  Status take_answer(const Sent& sent, const Result<wire::AnnounceReply>& reply);
  SyncWrites::Held held(const wire::AnnounceItem& item) const;
  size_t mark_held(std::vector<wire::AnnounceItem>& items);
  AnnouncedVersions take_contents(AnnounceBatch& batch) const;

  ServerState* state_;
  Incarnation incarnation_;
  Lsn confirmed_ = kNoLsn;
  Lsn looked_through_ = kNoLsn;  // All below is announced, or was not to be.
  bool waits_for_space_ = false;
  Lsn waits_upto_ = kNoLsn;  // The confirmation of versions up to here is waited for,
  Instant waits_since_{};    // and since when.
  size_t items_max_ = kItemsMax;
  AnnouncePace pace_;
  Instant confirmed_at_{};
  Lsn awaited_ = kNoLsn;  // Somebody waits for all up to here: nothing gathers before that has gone.
  Notifier hurried_;
  Notifier progress_;
};

}  // namespace understudy
