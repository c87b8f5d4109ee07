#include "ss/store/typed_text.h"

#include <algorithm>

namespace understudy {
namespace {

constexpr size_t kScannedAtOnce = 64 << 10;
constexpr size_t kKnownMax = 4096;

}  // namespace

Task<Result<Bytes>> TypedText::behind(StoredVersionRef before, std::string encoding, Bytes text) {
  const uint64_t size_bytes = before->record().size_bytes();
  PartSummary beginning;
  if (before->is_inline()) {
    beginning = PartSummary::of_first(before->inline_content);
  } else if (size_bytes > 0) {
    CO_ASSIGN_OR_RETURN(ChunkRun first, co_await contents_.chunk_run(before, 0, 1));
    CO_ASSIGN_OR_RETURN(beginning, co_await beginning_of(before->file(), first.chunks[0]));
  }
  TextTraits traits = beginning.whole.traits();
  const bool ascii = std::ranges::none_of(text, [](char c) { return static_cast<uint8_t>(c) >= 0x80; });
  if (!before->is_inline() && size_bytes > 0 && !ascii && beginning.form.encoding == Encoding::kUtf8) {
    CO_ASSIGN_OR_RETURN(ChunkRun last, co_await contents_.chunk_run(before, size_bytes - 1, size_bytes));
    CO_ASSIGN_OR_RETURN(Bytes end, co_await contents_.read_chunk(before->file(), last.chunks[0]));
    const auto tail = PartSummary::of(
        BytesView(end).substr(end.size() - std::min(end.size(), kScannedAtOnce)), 0, Encoding::kUtf8);
    traits.beyond_utf8 |= tail.whole.traits().beyond_utf8;
  }
  TextStyle style(beginning.form, traits, size_bytes);
  CO_RETURN_IF_ERROR(style.say(encoding));
  CO_ASSIGN_OR_RETURN(Bytes typed, style.typed(text));
  CO_ASSIGN_OR_RETURN(Bytes bytes, style.to_file(std::move(typed)));
  if (bytes.size() > kChunkSizeMax)
    co_return fail(Code::kInvalid, "more than 1 MiB in the file's encoding; use APPEND f -");
  co_return bytes;
}

Task<Result<PartSummary>> TypedText::beginning_of(FileId file, ChunkRefInfo first) {
  if (auto known = beginnings_.find(file); known != beginnings_.end() && known->second.first == first.hash) {
    co_return known->second.second;
  }
  struct Looking {
    Bytes chunk;
    PartSummary summary;
  };
  auto looking = std::make_shared<Looking>();
  CO_ASSIGN_OR_RETURN(looking->chunk, co_await contents_.read_chunk(file, first));
  auto look = [looking] { looking->summary = PartSummary::of_first(looking->chunk); };
  if (looking->chunk.size() <= kScannedAtOnce) {
    look();
  } else {
    auto looked = env_.workers.run(look);
    co_await looked;
  }
  if (beginnings_.size() >= kKnownMax) beginnings_.clear();
  beginnings_.insert_or_assign(file, std::pair(first.hash, looking->summary));
  co_return looking->summary;
}

}  // namespace understudy
