// How much of a session's big contents is on its way to one server, or from it: what the line carries in a
// second or two. More would only queue there, until the capabilities in the queue have expired.
// Who asks first goes first.
#pragma once

#include <list>
#include <memory>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy::client {

class LineWindow {
 public:
  // Held until the answer has come. The window outlives it.
  class Share {
   public:
    Share(LineWindow* window, uint64_t bytes);
    Share(const Share&) = delete;
    ~Share();
    // The bytes did not have to travel, so the time says nothing of the line.
    void went_unused() { unused_ = true; }

   private:
    friend class LineWindow;
    LineWindow* window_;
    uint64_t bytes_;
    bool unused_ = false;
    Promise<Unit> given_;
    std::optional<Instant> since_;  // Nothing: it waits.
  };

  explicit LineWindow(Env& env) : env_(env) {}
  Task<std::unique_ptr<Share>> take(uint64_t bytes);

 private:
  void let_in();

  Env& env_;
  uint64_t limit_ = 8 << 20;
  uint64_t used_ = 0;
  std::list<Share*> waiting_;
};

}  // namespace understudy::client
