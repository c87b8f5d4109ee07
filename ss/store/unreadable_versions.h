// Versions that the other half, or a move, has asked for in vain. Decides when such a one is given up: it
// then goes without its content, and holds nothing up any more.
#pragma once

#include <map>
#include <optional>
#include <utility>

#include "ss/core/read_fault.h"
#include "ss/store/core.h"

namespace understudy {

class UnreadableVersions {
 public:
  explicit UnreadableVersions(StoreCore& core) : core_(core), env_(core.env()) {}

  bool empty() const { return unreadable_.empty(); }
  // Without a chunk it is the record that cannot be read.
  void note(FileId file, Version version, std::optional<ChunkHash> chunk, const Error& why);
  // Whichever version it was asked for in vain.
  void chunk_was_read(FileId file, const ChunkHash& hash);
  // The first yes is told as an event.
  bool is_given_up(const VersionRow& row, bool moves);
  // Adds kDiskCannotRead to the error of a read at that place. The partner counts for itself how long it
  // waits; others are told for as long as they should.
  Task<void> tell_if_disk_fails(Lsn at, bool to_partner, Error* outliving);
  // Of an error that the partner was asked with.
  bool may_come_from_partner(const Error& why);
  // Before a move: what is damaged here may be whole at the partner, which will let go of it too.
  Task<void> spare_for_partner(VersionRow row);

 private:
  struct Unreadable {
    Instant first{}, last{};  // When it was asked for.
    std::optional<ChunkHash> chunk;
    Instant spared_until{};  // Its disk may read again, or has just begun to.
    bool told = false;
  };
  struct Probed {
    Lsn segment{};
    Instant until{};
    bool fails = false;
  };

  StoreCore& core_;
  Env& env_;
  ReadFault read_fault_;
  Probed probed_;  // Last.
  std::map<std::pair<FileId, Version>, Unreadable> unreadable_;
};

}  // namespace understudy
