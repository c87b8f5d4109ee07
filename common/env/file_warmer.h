// Brings a file into the page cache in one pass, once its scattered reads have waited for the disk long
// enough. A rotating disk takes as long for one page as for a megabyte, and SQLite reads on the thread that
// also sends heartbeats (docs/decisions/0032).
//
// It changes nothing but how long reads take. A Disk that can do so is a FileWarmers too.
#pragma once

#include <memory>
#include <string>

#include "common/env/env.h"

namespace understudy {

// It keeps the file open: see page_verifier.h for what closing it does to locks.
class FileWarmer {
 public:
  virtual ~FileWarmer() = default;
  // Around each read of the file. A pass goes on by itself, also while the caller's thread is held up.
  virtual void read_begins() = 0;
  virtual void read_ended() = 0;
  // For a start. If the disk is slow to seek, it blocks for a pass, or for the first seconds of a long one.
  virtual void warm_now() = 0;
};

class FileWarmers {
 public:
  virtual ~FileWarmers() = default;
  // nullptr: the file cannot be opened.
  virtual std::unique_ptr<FileWarmer> warmer_of(const std::string& path) = 0;
};

inline std::unique_ptr<FileWarmer> warmer_of(Disk& disk, const std::string& path) {
  auto* warmers = dynamic_cast<FileWarmers*>(&disk);
  return warmers != nullptr ? warmers->warmer_of(path) : nullptr;
}

}  // namespace understudy
