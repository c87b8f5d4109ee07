// The signals that end a program which a person runs, with time to tidy up.
#pragma once

#include "common/uv/uv_runtime.h"

namespace understudy {

// The first of SIGTERM, SIGHUP (unless nohup says otherwise) and SIGINT (but at the prompt, where it ends
// only a command). The caller then has a few seconds to tidy up and exit, which further signals do not cut
// short. If it hangs, in a write to a full pipe say, the signal kills it. To be called once.
Future<int> ending_signal(UvRuntime* runtime, bool at_prompt);

// With status 128 + `number`. After ^C on a terminal the signal itself ends the process: only then does the
// script that started it end too.
[[noreturn]] void exit_after_signal(int number);

}  // namespace understudy
