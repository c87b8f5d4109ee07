// What the passes through the files with a past have found, so that the next one can leave out those that
// nothing has happened to. Pure, and in memory only.
//
// All ids are divided into spans of at most kFilesMax such files, in the index's order: as signed numbers.
// A span is due when one of its files has changed, or when its last look said so. At first all is due.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "ss/core/retention.h"

namespace understudy {

// What was found to be held.
struct Held {
  HeldBytes bytes;
  uint64_t deleted_files = 0;
  uint64_t set_aside = 0;
  int64_t due_us = kNeverDue;  // Until then that holds, unless a file changes.
  Held& operator+=(const Held& other);
};

class PastSpans {
 public:
  static constexpr size_t kFilesMax = 256;

  void make_due(FileId file);
  void make_all_due();

  // A pass is next_due(), take() and looked_at() for each span, and then end_pass().
  // The id behind which the next span begins that is due. Nothing: the pass is through.
  std::optional<FileId> next_due(int64_t now_us);
  // Of the next kFilesMax files behind that id, or all if they are fewer: those to look at.
  std::vector<FileId> take(std::vector<FileId> files);
  void looked_at(Held found);
  // Of all files.
  Held end_pass();

  size_t size() const { return spans_.size(); }

 private:
  struct Span {
    Held held{.due_us = kDueNow};
    size_t files = 0;
  };

  std::map<int64_t, Span> spans_{{INT64_MAX, Span{}}};  // By their last ids.
  int64_t passed_ = INT64_MIN;
};

}  // namespace understudy
