// The scrubber: reads the whole log at a gentle rate, over and over, and verifies what
// it reads: the checksum of each record and the hash of each chunk. Where it is survives a
// restart, in the file `scrub` (docs/disk.md); nothing else depends on that file. On its way it tells the
// index by which names files are found, where that does not know it yet, and the compactor what is dead.
// Beside that it has repairs tried again, and keeps in the file `damage` what the next start is to look for.
#pragma once

#include "common/sqlite/page_verifier.h"
#include "ss/store/damage_file.h"
#include "ss/store/empty_versions.h"
#include "ss/store/lost_chunks.h"
#include "ss/store/repair.h"

namespace understudy {

class Scrubber {
 public:
  Scrubber(StoreCore& core, Compactor& compactor, Repair& repair, EmptyVersions& empty_versions,
           LostChunks& lost_chunks, DamageFile& damage_file)
      : core_(core),
        env_(core.env()),
        compactor_(compactor),
        repair_(repair),
        empty_versions_(empty_versions),
        lost_chunks_(lost_chunks),
        damage_file_(damage_file),
        index_pages_(core.env(), core.options().folder + "/index.db") {}

  // Runs until destroyed.
  Task<void> run(ScrubOptions options);
  wire::ScrubStatus status() const;
  // Its segment had damage before this start, and is yet to be looked through.
  bool is_suspect(Lsn lsn) const;

 private:
  Task<void> load_state();
  Task<Status> save_state();
  Task<void> note_short_segments();
  DamageFile::Content known_damage() const;
  size_t lacking() const { return empty_versions_.lacking() + lost_chunks_.lacking(); }
  Task<void> bring_contents();
  Task<void> keep_repairing(Duration every);
  Task<void> until_due(Duration interval, bool since_start);
  Task<void> keep_scrubbing(ScrubOptions options);
  Task<Status> scrub_pass(ScrubOptions options);
  Task<Status> scrub_segment(Lsn base, Lsn upto, Pace* pace);
  Status learn_name(FileId file, uint64_t meta_version, const FolderName& place);
  Task<void> breathe(Pace* pace, uint64_t bytes);

  StoreCore& core_;
  Env& env_;
  Compactor& compactor_;
  Repair& repair_;
  EmptyVersions& empty_versions_;
  LostChunks& lost_chunks_;
  DamageFile& damage_file_;
  PageVerifier index_pages_;
  wire::ScrubStatus scrub_;       // But what repair knows.
  Lsn scrub_position_ = kNoLsn;   // kNoLsn: between two passes.
  std::set<Lsn> damaged_before_;  // Segments, of before the start; until they were looked through.
  bool lacked_before_ = false;    // Contents did; until they were found and asked for.
};

}  // namespace understudy
