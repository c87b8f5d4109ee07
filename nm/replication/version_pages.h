// Reads the versions of one file at a storage server, some at a time: a log that is appended to has millions.
#pragma once

#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/servers/server_links.h"

namespace understudy {

using VersionRecords = std::vector<wire::VersionRecord>;

// (from, to] of a file, oldest first, without inline contents.
class HeaderPages {
 public:
  // `links` outlives it.
  HeaderPages(ServerLinks* links, std::string server, FileId file, Version from, Version to)
      : links_(links), server_(std::move(server)), file_(file), from_(from), to_(to) {}

  // From now on a record that the server cannot read is no error: it comes as if it were trimmed.
  void list_damaged() { lists_damaged_ = true; }
  // Empty: there are no more. CONFLICT: the line has a gap.
  Task<Result<VersionRecords>> next();
  Task<Result<VersionRecords>> all();

 private:
  ServerLinks* links_;
  std::string server_;
  FileId file_;
  Version from_;
  Version to_;
  bool lists_damaged_ = false;
};

// The newest content of a line; none: there is none, or it was trimmed.
// kPassedOver: those of an UNDELETE do not count, nor rescued ones from before a missing version.
// kEvenGone: a trimmed one counts too, and so a damaged one of a line that lists those.
enum class OldContents : uint8_t { kCount, kPassedOver, kEvenGone };
Task<Result<Version>> newest_content(HeaderPages line, OldContents old = OldContents::kCount);

// With its inline content, wherever it stands. NOT_FOUND: it is not there any more.
Task<Result<wire::VersionRecord>> fetch_version(ServerLinks* links, std::string server, FileId file,
                                                Version version);
// Several files are read at once, over a line that may be slow.
inline constexpr uint64_t kWholePageBytes = 256 << 10;
// As fetch_version(), of some from the first on, and at least of that one. `headers` outlive it.
Task<Result<VersionRecords>> fetch_versions(ServerLinks* links, std::string server,
                                            std::span<const wire::VersionRecord* const> headers);
Task<Result<VersionRecords>> fetch_versions(ServerLinks* links, std::string server, FileId file,
                                            std::span<const Version> versions,
                                            uint64_t bytes_max = kWholePageBytes);

}  // namespace understudy
