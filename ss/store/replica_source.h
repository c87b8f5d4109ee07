// What the other half is given, by way of the name node: versions and chunks that it lacks, and what it lost.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "ss/core/read_fault.h"
#include "ss/store/contents.h"
#include "ss/store/empty_heads.h"
#include "ss/store/read_pins.h"

namespace understudy {

class ReplicaSource {
 public:
  ReplicaSource(StoreCore& core, Contents& contents, ReadPins& pins, EmptyHeads* empty_heads)
      : core_(core), env_(core.env()), contents_(contents), pins_(pins), empty_heads_(empty_heads) {}

  // As FileStore has them.
  Task<Result<wire::FetchReply>> fetch(wire::FetchRequest request);
  Task<Result<Bytes>> fetch_chunk(wire::FetchChunkRequest request);

 private:
  // How one FETCH is to be answered, and how much its answer has taken by now.
  struct Fetching {
    bool for_repair = false;
    bool headers_only = false;
    bool alone = false;  // And for no copy.
    bool moves = false;  // To another pair, and is then dropped here.
    uint64_t bytes_max = 0;
    uint64_t bytes_used = 0;
    std::map<Lsn, StoredVersionRef> ahead{};  // Read before their turn.
  };
  // The pointers outlive the task.
  Task<Result<wire::FetchedFile>> fetch_file(wire::FetchItem item, Fetching* fetching);
  Task<Result<wire::FetchedFile::Outcome>> fetch_line(Version from, VersionRow to, wire::FetchedFile* fetched,
                                                      Fetching* fetching);
  Task<Result<wire::FetchedFile::Outcome>> fetch_back(Version from, VersionRow to, wire::FetchedFile* fetched,
                                                      Fetching* fetching);
  Task<void> load_ahead(FileId file, Fetching* fetching);
  Result<bool> are_linked(Version at, const std::vector<VersionRow>& rows);
  Task<Status> add_fetched(VersionRow row, std::optional<Version> onto, wire::FetchedFile* fetched,
                           Fetching* fetching);

  // What cannot be read here, and nobody else has: since when, and when that was seen last.
  struct Unreadable {
    Instant first{}, last{};
    std::optional<ChunkHash> chunk;  // That it was; none: the record.
    Instant spared_until{};          // Its disk may read again, or has just begun to.
    bool told = false;
  };
  void note_unreadable(FileId file, Version version, std::optional<ChunkHash> chunk, const Error& why);
  // Long enough that the other half goes without its content, and is in sync.
  bool is_given_up(const VersionRow& row, bool moves);
  Task<void> tell_if_disk_fails(Lsn at, Error* outliving);
  bool may_come_from_partner(const Error& why);
  Task<void> spare_for_partner(VersionRow row);
  Task<Status> fill_for_move(FileId file);

  StoreCore& core_;
  Env& env_;
  Contents& contents_;
  ReadPins& pins_;
  EmptyHeads* empty_heads_;
  ReadFault read_fault_;
  struct Probed {
    Lsn segment{};
    Instant until{};
    bool fails = false;
  } probed_;                                                     // Last.
  std::map<std::pair<FileId, Version>, Unreadable> unreadable_;  // What another half asked for in vain.
};

}  // namespace understudy
