// The small files of a local tree on their way into the store: gathered while the tree is walked, and put
// many at once.
#pragma once

#include <string>
#include <vector>

#include "client/commands/tree.h"

namespace understudy::client {

// With its attributes; counted in `tree`.
Task<Status> put_whole_file(Shell* shell, Tree* tree, std::string local, std::string remote,
                            UploadOptions options = {});

class SmallFiles {
 public:
  static constexpr uint64_t kSizeMax = kUnchunkedMax;  // Larger ones go by themselves, unless most is kept.

  // Both outlive it.
  SmallFiles(Shell* shell, Tree* tree) : shell_(shell), tree_(tree) {}

  // Waits while enough of them are under way. `mode`: in place of the file's own. `kept_bytes`: as in
  // SmallFile.
  Task<void> add(std::string local, std::string remote, uint64_t size_bytes, std::optional<uint32_t> mode,
                 uint32_t kept_bytes);
  // What was gathered goes now.
  Task<void> flush();

 private:
  struct Gathered {
    std::string local;
    std::string remote;
    Bytes content;
    Attributes attributes;
    uint32_t size_max = 0;
    uint32_t kept_bytes = 0;
    bool alone = false;  // Not to be put with others.
    Status read;
  };
  Task<Status> put(std::vector<Gathered> files);
  Task<void> read(Gathered* file);
  Task<void> put_alone(Gathered file);

  Shell* shell_;
  Tree* tree_;
  std::vector<Gathered> gathered_;
  uint64_t bytes_ = 0;
};

}  // namespace understudy::client
