// What a pipe has given, kept on a local disk so that its upload can begin again
// (docs/decisions/0035-spool.md). The file has no name and is encrypted. When the disk fails or has little
// room left, all of it is given up: that ends no upload which need not go back.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/env/folder.h"
#include "common/env/sync.h"
#include "common/tls/block_key.h"

namespace understudy::client {

class Spool {
 public:
  static constexpr uint32_t kBlockSize = 1 << 20;
  using OnGivenUp = std::function<void(const std::string& why)>;

  // The folder is not touched before the first block comes, and not at all if it is in memory.
  Spool(Env& env, std::string folder, OnGivenUp on_given_up);
  // For a folder that the user has named: makes the file now, wherever that is.
  Status open() { return make_file(/*in_memory_too=*/true); }

  // The next whole block. It waits only while the disk is some blocks behind.
  Task<void> add(Bytes block);
  // One that was added. UNAVAILABLE says why all were given up.
  Task<Result<Bytes>> read(uint64_t number);

 private:
  struct Place {
    uint64_t offset = 0;
    BlockKey::Tag tag{};
  };
  Status make_file(bool in_memory_too);
  Task<void> write(uint64_t number, Bytes block);
  Status check_room() const;
  Task<void> watch_room();
  void give_up_unless(const Status& status);

  Env& env_;
  const std::string folder_;
  const std::string name_;
  const OnGivenUp on_given_up_;
  const BlockKey key_;
  std::unique_ptr<LocalFile> file_;
  uint64_t size_bytes_ = 0;
  std::deque<std::optional<Place>> places_;  // Nothing: a block of zeros.
  std::optional<std::string> given_up_;
  Semaphore window_;
  TaskGroup writing_;  // Last: their tasks use the rest.
  TaskGroup watching_;
};

}  // namespace understudy::client
