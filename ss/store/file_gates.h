// Who may change a file side by side. Those of one party share its gate; all others wait, in the order in which
// they came. The store has gates of its own, at which appends take turns.
//
// A hold is given back by its destructor, also when its coroutine is cancelled.
#pragma once

#include <list>
#include <unordered_map>
#include <utility>

#include "common/base/types.h"
#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy {

class FileGates {
 public:
  explicit FileGates(Executor& executor) : executor_(&executor) {}

  enum class Party : uint8_t {
    kAlone,    // UNDO, REVERT: they look at the newest version first, and act on what they saw.
    kSharing,  // PUT, APPEND, COMMIT, DELETE: the engine orders them.
    // Of sentences. These two pass each other to join their own party, so that many commits share a sync.
    kOpenings,
    kCommits,
  };

  class Hold {
   public:
    Hold() = default;
    Hold(Hold&& other) noexcept : gates_(std::exchange(other.gates_, nullptr)), file_(other.file_) {}
    Hold& operator=(Hold&& other) noexcept {
      std::swap(gates_, other.gates_);
      std::swap(file_, other.file_);
      return *this;
    }
    ~Hold() { if (gates_) gates_->release(file_); }

   private:
    friend class FileGates;
    Hold(FileGates* gates, FileId file) : gates_(gates), file_(file) {}
    FileGates* gates_ = nullptr;
    FileId file_ = kNoFile;
  };

  Task<Hold> enter(FileId file, Party party);
  Task<Hold> share(FileId file) { return enter(file, Party::kSharing); }
  Task<Hold> alone(FileId file) { return enter(file, Party::kAlone); }
  // The usual case, without a coroutine: false if it would have to wait.
  [[nodiscard]] bool try_share(FileId file, Hold& hold) { return try_enter(file, Party::kSharing, hold); }
  bool is_open(FileId file) const { return gates_.contains(file); }  // Somebody holds or awaits it.
  size_t open() const { return gates_.size(); }

 private:
  class Waiter;
  // It has a holder.
  struct Gate {
    Party party = Party::kAlone;
    uint32_t holders = 0;
    std::list<Waiter*> line;
    bool takes(Party next) const { return holders == 0 || (next == party && party != Party::kAlone); }
  };
  bool try_enter(FileId file, Party party, Hold& hold);
  void release(FileId file);
  void let_in(FileId file);

  Executor* executor_;
  std::unordered_map<FileId, Gate> gates_;  // Never iterated.
};

}  // namespace understudy
