// Calls that change many names queue jobs faster than the workers do them. Once the queues no longer fit into
// memory, each job is written to SQLite, read and erased again, which costs more than the change itself
// (nm/catalogue/job_table.h). So such a call lets the queues shrink between its steps.
//
// It only saves work: nothing relies on it, and no wait is long.
#pragma once

#include <cstdint>

#include "common/env/env.h"
#include "common/env/task.h"

namespace understudy {

class Catalogue;

// Behind a step that changed so many names. The catalogue outlives the task.
Task<void> let_queues_shrink(Env& env, Catalogue* catalogue, uint64_t names);

}  // namespace understudy
