// A file that takes space on the disk of a server so that deletions, and whatever else gives space back,
// still find some when somebody else has filled the disk to the last byte.
//
// It is given back step by step, never ahead of need: what lies free on such a disk is gone at once. Who
// meets a full disk draws (Disk does it for writes and new names; SQLite's owners do it themselves). While
// something is drawn, nothing is to be taken that only needs space: content waits until the reserve is
// whole again, and it comes first when there is room.
//
// The file is called `reserve`, its bytes mean nothing: if it is removed, it is made
// again. One to a process, on the disk of its data folder.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/env/task.h"

namespace understudy {

struct SpaceReserveOptions {
  std::string folder;
  std::optional<uint64_t> bytes;   // Not set: what suits the disk. 0: none.
  uint64_t leaves_free_bytes = 0;  // It is made only of what is free beyond this.
};

class SpaceReserve final : public DiskReserve {
 public:
  SpaceReserve(Env& env, SpaceReserveOptions options);
  SpaceReserve(const SpaceReserve&) = delete;
  ~SpaceReserve() override;

  // Takes what stands there, and gives back what a start needs if nothing is free. The folder is ours.
  void open();
  // Makes it, and makes it again, when there is room. `changed` hears whether it was drawn, or is whole again.
  // `heard_drawn`: that is the last it has heard, of an earlier start perhaps.
  Task<void> keep(std::function<void(bool drawn)> changed, bool heard_drawn = false);

  uint64_t held_bytes() const override { return held_; }
  uint64_t wanted_bytes() const override { return wanted_; }
  bool drawn() const override { return drawn_; }
  bool draw(uint64_t bytes) override;
  // How it stands, for EVENTS and for whoever is refused.
  std::string words() const;

 private:
  std::string path() const { return options_.folder + "/reserve"; }
  bool give_back(uint64_t bytes, bool needed);
  void look_at_file();
  Task<Status> make_more();

  Env& env_;
  SpaceReserveOptions options_;
  uint64_t wanted_ = 0;
  uint64_t held_ = 0;
  bool gave_ = false;     // Some was given back since it was last whole.
  bool drawn_ = false;    // As keep() last told: and there was no room to make it whole.
  bool making_ = false;   // A call aside has the file.
  bool verified_ = false; // Each byte that is held is known to have its place: a copied file may be all holes.
  Notifier draws_;
};

// Whether what failed so is worth another try: the disk was full, and something was given back.
inline bool draw_reserve_after(Disk& disk, const Status& status) {
  return !status && status.error().code == Code::kNoSpace && disk.reserve() && disk.reserve()->draw(1);
}

// Of a disk of that size, unless somebody says another: a thirty-second of it, at most 64 MiB.
uint64_t reserve_for(uint64_t disk_bytes);

}  // namespace understudy
