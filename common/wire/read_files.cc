#include "common/wire/read_files.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/chunk_hash.h"
#include "common/base/path.h"

namespace understudy {

void add_read(wire::ReadFilesRequest* request, std::string* name_before, const wire::ReadRequest& read) {
  const std::string& name = read.in_folder().name();
  const auto shared = static_cast<uint32_t>(std::ranges::mismatch(name, *name_before).in1 - name.begin());
  if (request->names().empty()) {
    request->set_epoch(read.epoch());
    request->set_capability(read.capability());
    request->set_folder_id(read.in_folder().folder_id());
    request->set_hashed(read.hashed());
    request->set_hash_key(read.hash_key());
  }
  request->set_index(std::max(request->index(), read.in_folder().index()));
  request->add_shared(shared);
  request->add_names(name.substr(shared));
  request->add_lengths(read.length());
  *name_before = name;
}

Result<std::vector<wire::ReadRequest>> parse_reads(BytesView message) {
  constexpr size_t kHashKeyBytesMax = 32;
  const auto damaged = [] { return fail(Code::kInvalid, "the message is damaged"); };
  const auto too_many = [] {
    return fail(Code::kInvalid,
                fmt::format("at most {} files are read at once, with {} bytes of names and {} of contents",
                            kFilesReadAtOnceMax, kNamesReadAtOnceBytesMax, kChunkSizeMax));
  };
  if (message.size() > 2 * kNamesReadAtOnceBytesMax) return too_many();
  wire::ReadFilesRequest request;
  if (!request.ParseFromArray(message.data(), static_cast<int>(message.size()))) return damaged();
  const int count = request.names_size();
  if (request.shared_size() != count || request.lengths_size() != count) return damaged();
  if (request.hash_key().size() > kHashKeyBytesMax) return damaged();
  if (count == 0) return fail(Code::kInvalid, "no file is named");
  if (count > kFilesReadAtOnceMax) return too_many();
  std::vector<wire::ReadRequest> reads(static_cast<size_t>(count));
  std::string name;
  uint64_t name_bytes = 0, bytes = 0;
  for (int i = 0; wire::ReadRequest & read : reads) {
    if (request.shared(i) > name.size()) return damaged();
    name.replace(request.shared(i), name.npos, request.names(i));
    name_bytes += name.size();
    bytes += request.lengths(i);
    if (name_bytes > kNamesReadAtOnceBytesMax || bytes > kChunkSizeMax) return too_many();
    if (!is_valid_utf8(name)) return damaged();
    read.set_epoch(request.epoch());
    read.set_length(request.lengths(i++));
    read.set_hashed(request.hashed());
    read.set_hash_key(request.hash_key());
    read.mutable_in_folder()->set_folder_id(request.folder_id());
    read.mutable_in_folder()->set_name(name);
    read.mutable_in_folder()->set_index(request.index());
  }
  reads.front().set_capability(std::move(*request.mutable_capability()));
  return reads;
}

}  // namespace understudy
