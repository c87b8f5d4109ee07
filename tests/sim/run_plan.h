// Makes a run from a seed: a cluster, workloads and faults, composed. Each seed chooses
// some kinds of each, so that rare ones meet each other.
#pragma once

#include "tests/sim/run_script.h"

namespace understudy::sim {

struct PlanOptions {
  Duration faulty_for{};  // 0: as the seed says.
  uint32_t pairs = 0;     // 0: as the seed says.
  bool real = false;      // Only what can be done to real processes on one machine.
  bool moves = false;     // Partitions move all the time, whatever the seed says.
  bool disks = false;     // Disks hang and cannot read for a while, and none loses anything.
  bool turns = false;     // The halves fail in turn, each with versions of its own, of files that are seldom touched.
  bool copies = false;    // Old copies of halves are put back, after retention has dropped the records of what they hold.
  bool lines = false;     // The lines between storage servers and name nodes are narrow for a while.
  bool far = false;       // The backups are far, and many write with sync to the same few files.
  bool fills = false;     // Halves catch up slowly, beside sync writes for which hints are off or short of room.
  bool sides = false;     // Big files keep the lines busy beside sync writes, and single connections lag behind the others.
  bool trees = false;     // Many files are read at once, by listings that are out of date.
  bool patches = false;   // Big files are put again and again with few changes, and fetched over copies that are alike.
  bool tls = false;       // All speak TLS, certificates are renewed, and the authority is replaced again and again.
};

RunScript plan_run(uint64_t seed, const PlanOptions& options = {});

}  // namespace understudy::sim
