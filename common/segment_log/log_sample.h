// The bodies in a piece from anywhere in a segment's file: packing compresses each by itself, and nothing
// else. An estimate, since nothing is verified, and a body may hold what looks like a record.
#pragma once

#include <vector>

#include "common/segment_log/log_format.h"

namespace understudy {

struct LogSample {
  uint64_t bytes = 0;         // Of the pieces.
  std::vector<Bytes> bodies;  // As much of each as stands in its piece.

  // The piece begins at a multiple of 8 in its file; its records have positions in [from, to).
  void add(BytesView piece, Lsn from, Lsn to);
};

}  // namespace understudy
