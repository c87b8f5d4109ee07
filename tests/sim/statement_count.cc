#include "tests/sim/statement_count.h"

#include <sqlite3.h>

namespace understudy::sim {
namespace {

constexpr int kCountedTogether = 20;

uint64_t run = 0;
uint64_t instructions = 0;

int count(unsigned, void*, void*, void*) {
  ++run;
  return 0;
}

int count_instructions(void*) {
  instructions += kCountedTogether;
  return 0;
}

int watch(sqlite3* connection, const char**, const void*) {
  sqlite3_progress_handler(connection, kCountedTogether, count_instructions, nullptr);
  return sqlite3_trace_v2(connection, SQLITE_TRACE_STMT, count, nullptr);
}

}  // namespace

uint64_t statements_run() {
  static const int watching = sqlite3_auto_extension(reinterpret_cast<void (*)()>(watch));
  return watching == SQLITE_OK ? run : 0;
}

uint64_t instructions_run() {
  statements_run();
  return instructions;
}

}  // namespace understudy::sim
