// The reads that a READ_FILES stands for.
#pragma once

#include <vector>

#include "common/base/result.h"
#include "common/wire/trees.pb.h"

namespace understudy {

// Of the path below a folder by which a file is read.
inline constexpr size_t kPathByNameBytesMax = 2048;

// Of one request. The bytes that it asks for are one chunk at most.
inline constexpr int kFilesReadAtOnceMax = 256;
inline constexpr size_t kNamesReadAtOnceBytesMax = 64 << 10;

// `name_before`: that of the one added last, which this brings up to date.
void add_read(wire::ReadFilesRequest* request, std::string* name_before, const wire::ReadRequest& read);

// Only the first has the capability. INVALID: it is damaged, empty, or breaks a limit.
Result<std::vector<wire::ReadRequest>> parse_reads(BytesView message);

}  // namespace understudy
