// What INFO and EXPLAIN say of the copy of a file on each half.
#pragma once

#include <string>
#include <vector>

#include "common/base/json.h"
#include "common/wire/understudy.pb.h"

namespace understudy::client {

std::vector<Json> copy_objects(const wire::ExplainReply& reply);
std::vector<std::string> copy_lines(const wire::ExplainReply& reply);

}  // namespace understudy::client
