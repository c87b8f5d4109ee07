// What was found damaged comes back from the other half of the pair: the same bytes are
// put into the same place of the log, durably, and everything that names that place
// goes on as it was. Names come from the name node. Where nothing is needed (any more)
// a GAP record says so, and the log is whole again.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "common/env/pace.h"
#include "common/env/sync.h"
#include "ss/core/known_damage.h"
#include "ss/store/compactor.h"
#include "ss/store/contents.h"
#include "ss/store/damage_file.h"
#include "ss/store/retelling.h"

namespace understudy {

// The other half cannot tell now, or there is no room here; any other answer is one.
inline bool may_come_later(Code code) { return code == Code::kUnavailable || code == Code::kNoSpace; }

class Repair final : public Mender {
 public:
  Repair(StoreCore& core, Contents& contents, Compactor& compactor, DamageFile& damage_file)
      : core_(core),
        env_(core.env()),
        contents_(contents),
        compactor_(compactor),
        damage_file_(damage_file),
        retelling_(core, contents),
        more_suspected_(env_.executor) {}

  bool is_damaged(Lsn lsn) const override { return damaged_.contains(lsn); }
  void suspect_chunk(FileId file, ChunkHash hash, ChunkPlace place) override;
  Task<StoredVersionRef> mend_version(Lsn lsn) override;
  Task<std::optional<Bytes>> mend_chunk(FileId file, ChunkHash hash, ChunkPlace place) override;
  Task<Result<Bytes>> bring_lost_chunk(FileId file, ChunkRefInfo ref) override;
  Task<Result<Bytes>> chunk_from_partner(FileId file, ChunkHash hash) override;

  // For as long as the store runs: repairs the packed segments in which a reader met damage.
  Task<void> keep();
  // Repairs what it can; tells of it, and of what it cannot, once.
  Task<void> found_damage(Lsn from, Lsn to) { return repair_together({{from, to}}); }
  Task<void> found_damage(SegmentLog::Stretches stretches);
  // It counts from now on, and is tried within a minute at the latest.
  void note_damage(Lsn from, Lsn to) {
    if (!is_damaged(from)) damaged_.note(from, to, "");
  }
  void no_longer_damaged(Lsn from, Lsn to) { damaged_.forget(from, to); }
  Task<void> try_damaged_again();
  // What frames the records of a segment; of all that were found damaged.
  Task<void> mend_frame(Lsn base);
  Task<void> mend_frames();
  // False: all of it counts as damaged until its file can be opened again. True: it is to be read now.
  bool opens(Lsn base);
  // Reads a segment at once: where the disk lost a block it may have lost more.
  Task<void> look_through(Lsn base);
  void look_through_soon(Lsn in_segment);
  // A chunk's bytes may have been wrong before they got their checksum.
  Task<bool> is_sound(LogRecord record);

  // Records and frames known to be damaged, and not repaired. What the log lost and nobody has looked for yet
  // is one at least.
  size_t damaged() const {
    const size_t known = damaged_.stretches().size() + core_.log().damaged_frames().size();
    return std::max<size_t>(known, core_.damage_at_start().past_lost);
  }
  std::set<Lsn> damaged_places() const;
  // So many records came back, ever.
  uint64_t repaired() const { return repaired_; }
  void add_repaired(uint64_t records) { repaired_ += records; }
  Retelling& retelling() { return retelling_; }

 private:
  struct Brought {
    FileId file = kNoFile;
    Version version;
    Lsn lsn{};
    std::string what, source;
  };
  struct Left {
    std::string why;
    FileId file = kNoFile;
  };
  struct Attempt {
    Lsn from{}, to{};
    std::vector<Brought> brought;
    std::vector<Left> left;
    std::vector<std::pair<Lsn, Lsn>> rest;  // Where nothing came back.
    std::map<Lsn, Bytes> pieces;            // What did.
    bool unknown = false;                   // The index was made without what stood there.
    // Records that only the index remembers may have stood in the rest, and nothing else that is needed.
    bool has_others() const;
  };
  // All in one segment: a packed one is written anew once for them. `are_all`: it has no other damage.
  Task<void> repair_together(SegmentLog::Stretches stretches, bool are_all = false);
  bool note_unreadable(Lsn base) { return unreadable_since_.try_emplace(base, env_.clock.now()).second; }
  SegmentLog::Unreadable what_of_unreadable(Lsn in_segment) const;
  void conclude(Attempt repair);
  bool is_being_repaired(Lsn from, Lsn to) const;
  Task<void> before_refusal(Lsn from, Lsn to);
  Task<void> mend_now(Lsn from, Lsn to);
  void mend_soon(Lsn from, Lsn to);
  Task<void> try_again(bool only_untried);
  void keep_as_damaged(const Attempt& repair);
  Task<Status> mend(std::vector<Attempt>* repairs);
  Task<Status> gather(Attempt* repair, std::span<const ChunkRow> chunks, const std::map<Lsn, FileId>* names);
  Task<Result<std::map<Lsn, FileId>>> names_in(Lsn from, Lsn to);
  Task<void> retell(std::vector<Attempt>* repairs);
  Task<Status> sync_index_past(Lsn lsn);
  Task<Status> bring_version(VersionRow row, Attempt* repair, std::map<Lsn, Bytes>* pieces);
  Task<Result<LogRecord>> version_from_partner(VersionRow row);
  Task<Status> bring_chunk(ChunkRow row, Attempt* repair, std::map<Lsn, Bytes>* pieces);
  Task<Status> bring_name(FileId object, Attempt* repair);
  Task<Result<std::vector<ChunkRow>>> chunks_in(Lsn from, Lsn to);

  StoreCore& core_;
  Env& env_;
  Contents& contents_;
  Compactor& compactor_;
  DamageFile& damage_file_;
  Retelling retelling_;
  KnownDamage damaged_;
  // Each expires with its task: a reader who waits for one may be cancelled.
  std::map<std::pair<Lsn, Lsn>, std::weak_ptr<Unit>> being_repaired_;
  std::set<Lsn> suspected_;  // Segments that are yet to be looked through.
  Notifier more_suspected_;
  // Segments of which the disk could not read a part. They are mended as a whole, and tried once a minute.
  std::map<Lsn, Instant> unreadable_since_;
  std::set<Lsn> unopened_;  // Segments whose files could not be opened when that was last tried.
  std::set<Lsn> unframed_;  // Those of which an event has told that their frames could not be written anew.
  bool unknown_said_ = false;  // What small records say was said again, for what the index was never told.
  uint64_t repaired_ = 0;
};

}  // namespace understudy
