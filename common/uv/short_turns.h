// Private to common/uv: how a process asks for the processor (docs/decisions/0034-busy-machines.md).
#pragma once

namespace understudy {

// The calling thread, and the threads and programs that it starts, get their turns sooner and shorter; their
// share of the processor stays. Linux before 6.12 ignores it. Priority and policy stay as the operator set
// them.
void ask_for_short_turns();

}  // namespace understudy
