// The verbs of a story that concern the simulated world, whatever runs in it:
//
//   start NAME [ARGUMENT…]        a process NAME on the host NAME; the resolver says what it runs
//   kill NAME, pause NAME, resume NAME
//   freeze NAME, thaw NAME        its virtual machine is paused: none of its clocks shows it
//   power-cut HOST, power-on HOST
//   same-machine HOST HOST        before either is used: one machine, which proves deaths
//   partition A B, partition A -> B, isolate HOST
//   heal [A B], cut A B           cut resets the connections between them
//   slow A B LATENCY
//   run TIME
//   clock HOST PERCENT            its clock runs by so much too fast (-5: too slow)
//   jump HOST TIME                its clock leaps forward
//   date-ahead HOST TIME          only its time of day does; date-back is the reverse
//   copy HOST FROM TO             a folder, as `cp -a` does; whoever uses either of them is stopped
//   slow-disk HOST TIME           each sync takes so long
//   disk-quota HOST BYTES|none, hide-quota HOST, disk-fail HOST read|write|sync|name N, bit-rot HOST FILE BYTE
//   rot HOST TEXT                 flips a bit wherever that text stands in its server's log
//   rot-asides HOST               the same in each record that sets versions aside
//   lose-index HOST               of a storage server that is down: its next start makes it anew
//   lose-file HOST FILE
//   cut-power-at HOST N           at the N-th crash point from now
//   alive [NAME]                  who runs
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "tests/sim/script.h"
#include "tests/sim/sim_world.h"

namespace understudy::sim {

// What "start NAME ARGUMENT…" runs; `arguments` without the name.
using ProgramResolver = std::function<Result<SimMain>(const std::string& name, const std::vector<std::string>& arguments)>;

// `world` outlives the runner.
void add_sim_verbs(ScriptRunner& runner, SimWorld* world, ProgramResolver resolve);

}  // namespace understudy::sim
