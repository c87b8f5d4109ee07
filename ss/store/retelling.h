// Small records, appended again: where some of the log was lost, nobody knows which of them stood there. An
// index that is rebuilt from the log then has them all.
#pragma once

#include <map>
#include <vector>

#include "ss/store/contents.h"

namespace understudy {

class Retelling {
 public:
  Retelling(StoreCore& core, Contents& contents) : core_(core), env_(core.env()), contents_(contents) {}

  // Epochs, states, and what was set aside.
  Task<Status> repeat_small_records();
  // Versions behind the file's head, of which the index does not know it.
  Task<Status> set_aside_again(FileId file, std::vector<Version> versions);
  // What retention took of what stands in front of `before`.
  Task<Status> repeat_trims(Lsn before);

 private:
  Task<Status> repeat_aside(FileId file, StoredVersionRef keep, std::vector<Version> versions, bool rescued);
  Task<Status> append_trims_in_parts(wire::TrimRecord whole);
  Status note_trimmed(const LogRecord& record, std::map<FileId, wire::TrimRecord>* missing);

  StoreCore& core_;
  Env& env_;
  Contents& contents_;
  // The trims that stood in front of the first were said again, for the records in front of the second.
  Lsn trims_said_before_ = kNoLsn;
  Lsn trims_said_for_ = kNoLsn;
};

}  // namespace understudy
