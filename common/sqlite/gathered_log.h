// SQLite's write-ahead log, written in large pieces. By itself SQLite makes two calls for each page, none of
// which ends at a page of the file. Where the log is written over and the kernel has forgotten it, each would
// wait for a read.
//
// The frame that ends a transaction is never kept back, nor anything before it. So a commit meets its errors,
// and other connections find what it wrote. Only checked_vfs.cc uses it.
#pragma once

#include <cstdint>

#include "common/base/types.h"

struct sqlite3_file;

namespace understudy {

class GatheredLog {
 public:
  // Both answer with SQLite's codes. What could not be written is dropped, as its transaction is.
  int write(sqlite3_file* file, BytesView bytes, int64_t offset);
  // Before anything else is done with the file.
  int flush(sqlite3_file* file) { return write_out(file, kept_.size()); }

 private:
  int write_out(sqlite3_file* file, size_t size);

  Bytes kept_;
  int64_t offset_ = 0;         // Of that.
  bool page_is_next_ = false;  // It ends with the header of a frame that ends no transaction.
};

}  // namespace understudy
