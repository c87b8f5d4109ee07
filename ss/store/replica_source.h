// What the other half is given, by way of the name node: versions and chunks that it lacks, and what it lost.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "ss/store/contents.h"
#include "ss/store/empty_versions.h"
#include "ss/store/read_pins.h"
#include "ss/store/unreadable_versions.h"

namespace understudy {

class ReplicaSource {
 public:
  ReplicaSource(StoreCore& core, Contents& contents, ReadPins& pins, EmptyVersions* empty_versions)
      : core_(core), env_(core.env()), contents_(contents), pins_(pins), empty_versions_(empty_versions) {}

  // As FileStore has them.
  Task<Result<wire::FetchReply>> fetch(wire::FetchRequest request);
  Task<Result<Bytes>> fetch_chunk(wire::FetchChunkRequest request);

 private:
  // Of one file's new chunks, which count towards the reply while they are few enough to be enclosed.
  struct Enclosing {
    uint64_t bytes = 0;
    uint64_t few_bytes = 0;
    uint64_t counted_bytes = 0;
  };
  // How one FETCH is to be answered, and how much its answer has taken by now.
  struct Fetching {
    bool for_repair = false;
    bool headers_only = false;
    bool alone = false;  // And for no copy.
    bool moves = false;  // To another pair, and is then dropped here.
    uint64_t bytes_max = 0;
    uint64_t bytes_used = 0;
    std::map<Lsn, StoredVersionRef> ahead{};  // Read before their turn.
    std::optional<Enclosing> enclosing;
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

  Task<Status> fill_for_move(VersionRow* outliving);

  StoreCore& core_;
  Env& env_;
  Contents& contents_;
  ReadPins& pins_;
  EmptyVersions* empty_versions_;
  UnreadableVersions unreadable_{core_};
};

}  // namespace understudy
