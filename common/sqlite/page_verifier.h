// Reads a database's file from the disk, page by page, as it lies there, whoever has it open, and verifies every
// page's checksum. Pages that are being written are looked at again. Those of a database that was made without
// checksums are not verified.
//
// It keeps the file open, and is to live as long as the connections to it: a process that closes any descriptor of a
// file loses all its locks on that file (fcntl(2)), SQLite's too. The next sqlite3 tool that looked into the database
// would take itself for the last one to have it open, and remove the write-ahead log under the server.
#pragma once

#include <memory>
#include <string>

#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

class PageVerifier {
 public:
  PageVerifier(Env& env, std::string path) : env_(env), path_(std::move(path)) {}
  // Says what does not fit; empty: nothing.
  Task<Result<std::string>> verify(uint64_t bytes_per_second);

 private:
  Env& env_;
  std::string path_;
  std::shared_ptr<File> file_;
  uint32_t page_size_ = 0;
};

}  // namespace understudy
