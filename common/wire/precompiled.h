// What nearly every file includes, parsed once for all of them: two fifths of the time of a clean build. For the
// Makefile only; a file includes what it uses as if this were not here (`make PCH=` builds without it).
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/base/log.h"
#include "common/base/path.h"
#include "common/env/env.h"
#include "common/env/env_util.h"
#include "common/env/sync.h"
#include "common/env/task.h"
#include "common/wire/call.h"
#include "common/wire/convert.h"
#include "common/wire/identity.pb.h"
#include "common/wire/understudy.pb.h"

// Nobody calls these. The templates that they use are made here, once, and not in each compilation.
namespace understudy::precompiled {

template <class T>
Task<Result<T>> waits(Env& env, Task<Result<T>> task, Task<Status> other, Future<Status> future, std::vector<T> some) {
  CO_ASSIGN_OR_RETURN(T value, co_await task);
  CO_RETURN_IF_ERROR(co_await other);
  CO_RETURN_IF_ERROR(co_await future);
  co_await sleep_for(env, std::chrono::seconds(1));
  some.push_back(value);
  const std::string text = std::to_string(some.size()) + " " + std::string(std::string_view());
  if (text == "") co_return fail(Code::kInvalid, fmt::format("{} {} {} {}", text, some.size(), 1, std::string_view()));
  co_return value;
}

inline auto made() { return std::tuple(&waits<Bytes>, &waits<Reply>, &waits<uint64_t>, &waits<bool>); }

}  // namespace understudy::precompiled
