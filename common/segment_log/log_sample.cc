#include "common/segment_log/log_sample.h"

#include <algorithm>

namespace understudy {

void LogSample::add(BytesView piece, Lsn from, Lsn to) {
  auto header_at = [&](uint64_t at) -> std::optional<RecordHeader> {
    if (at + kRecordHeaderSize > piece.size()) return std::nullopt;
    const Lsn lsn = lsn_in_header(piece.substr(at));
    RecordHeader header;
    if (lsn < from || lsn >= to || !decode_record_header(piece.substr(at), lsn, header)) return std::nullopt;
    return header;
  };
  bytes += piece.size();
  uint64_t at = 0;
  while (at < piece.size() && !header_at(at)) at += 8;
  bodies.emplace_back(piece.substr(0, at));  // The end of one that began before.
  while (const auto header = header_at(at)) {
    const uint64_t body_at = std::min<uint64_t>(at + kRecordHeaderSize + header->head_size, piece.size());
    bodies.emplace_back(piece.substr(body_at, header->body_size));
    at += record_size(header->payload_size());
  }
}

}  // namespace understudy
