// A wire::AnnouncedContents in the making. Contents stand four messages deep in it, and are copied once.
#pragma once

#include <vector>

#include "ss/store/stored_version.h"

namespace understudy {

class AnnouncedVersions {
 public:
  // `item`: which one of the announcement it is.
  void add(uint32_t item, StoredVersionRef version);
  // Serialized; 0 without versions.
  size_t size_bytes() const;
  void append_to(Bytes& bytes) const;

 private:
  Bytes items_;                                                // Packed.
  std::vector<std::pair<StoredVersionRef, size_t>> versions_;  // With their sizes as VersionRecords.
  size_t apply_bytes_ = 0;
};

}  // namespace understudy
