// Counts the work of SQLite: what grows faster than it should shows here, and not in a time.
#pragma once

#include <cstdint>

namespace understudy::sim {

// Statements run so far on connections that were opened since the first call, in the whole process.
uint64_t statements_run();
// The same for the instructions that they took: a statement that goes through many rows takes some for each.
uint64_t instructions_run();

}  // namespace understudy::sim
