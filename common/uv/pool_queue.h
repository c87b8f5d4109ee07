// Private to common/uv: what waits for a thread of the pool, and whose turn is next
// (docs/decisions/0032-slow-disks.md).
#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "common/env/direct_io.h"

namespace understudy {

// work() runs on a pool thread and touches only the item's own plain data; done()
// runs on the loop, and the item is destroyed after it.
class PoolItem {
 public:
  virtual ~PoolItem() = default;
  virtual void work() = 0;
  virtual void done() = 0;
  // Nothing: it is no read.
  virtual std::optional<ReadFor> read_for() const { return std::nullopt; }
};

// Reads come last: clients can ask for any number at once, and a write behind them would wait for a seek for
// each. Those for users and those for copies take turns.
class PoolQueue {
 public:
  void add(std::unique_ptr<PoolItem> item) {
    const std::optional<ReadFor> read = item->read_for();
    (!read ? others_ : read == ReadFor::kCopy ? for_copies_ : for_users_).push_back(std::move(item));
  }

  // Null: nothing waits.
  std::unique_ptr<PoolItem> take() {
    Items* queue = &others_;
    if (queue->empty()) {
      if (for_users_.empty() && for_copies_.empty()) return nullptr;
      copy_went_last_ = for_users_.empty() || (!for_copies_.empty() && !copy_went_last_);
      queue = copy_went_last_ ? &for_copies_ : &for_users_;
    }
    std::unique_ptr<PoolItem> item = std::move(queue->front());
    queue->pop_front();
    return item;
  }

 private:
  using Items = std::deque<std::unique_ptr<PoolItem>>;

  Items others_, for_users_, for_copies_;
  bool copy_went_last_ = false;
};

}  // namespace understudy
