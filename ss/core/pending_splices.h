// The commits of sentences that are appended and not yet durable. Locks stand where their sentences are in
// the newest durable version; the next commit goes onto the newest appended one.
//
// Pure. Assumes that nothing else changes a file while it has any.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "common/base/version.h"
#include "ss/core/sentence_locks.h"

namespace understudy {

class PendingSplices {
 public:
  // Of one commit. Numbers of versions are given again after a refusal, and a refused writer may try again.
  enum class Ticket : uint64_t {};

  Ticket appended(FileId file, WriteId writer, Version version, const Splice& splice);
  // Where the writer's sentence stands in `newest`, the newest appended version; whatever was appended behind
  // that one was refused. Nothing: the writer's own commit is among those before it.
  std::optional<SentencePlace> place_in(FileId file, Version newest, WriteId writer, SentencePlace locked);
  struct Commit {
    Ticket ticket{};
    WriteId writer{};
    Version version;
    Splice splice;
  };
  // That commit is durable, and so are all before it. Gives those that were not given yet, oldest first.
  std::vector<Commit> durable(FileId file, Ticket ticket);
  void refused(FileId file, Ticket ticket);
  bool empty() const { return files_.empty(); }

 private:
  std::map<FileId, std::deque<Commit>> files_;  // None is empty.
  uint64_t tickets_ = 0;
};

}  // namespace understudy
