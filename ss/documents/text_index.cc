#include "ss/documents/text_index.h"

#include <algorithm>
#include <cstring>

#include "common/env/aside.h"

namespace understudy {
namespace {

// A text up to this size is scanned where it stands; a longer one by a worker.
constexpr size_t kScannedAtOnce = 64 << 10;
// Of a turn. Small chunks that are in memory wait for nothing.
constexpr uint32_t kStepsOfAChunk = 4, kBytesInAStep = 256;
constexpr uint64_t kChunkEntryBytes = sizeof(PartSummary) + 160;

// What a worker works on; shared, because whoever waits may be cancelled.
struct Scanning {
  Bytes piece;
  PartSummary summary;
};
struct Finding {
  SentenceFinder finder;
  Bytes piece;
  bool more = true;
};

}  // namespace

template <class Key, class Value, class Hash>
const Value* TextIndex::Recent<Key, Value, Hash>::find(const Key& key) {
  auto found = entries.find(key);
  if (found == entries.end()) return nullptr;
  uses.splice(uses.begin(), uses, found->second.use);
  return &found->second.value;
}

template <class Key, class Value, class Hash>
void TextIndex::Recent<Key, Value, Hash>::put(const Key& key, Value value, uint64_t size, uint64_t bytes_max) {
  auto [at, fresh] = entries.try_emplace(key);
  if (fresh) {
    uses.push_front(key);
    at->second.use = uses.begin();
  } else {
    uses.splice(uses.begin(), uses, at->second.use);
    bytes -= at->second.bytes;
  }
  at->second.value = std::move(value);
  at->second.bytes = size;
  bytes += size;
  while (bytes > bytes_max && entries.size() > 1) {
    auto oldest = entries.find(uses.back());
    bytes -= oldest->second.bytes;
    entries.erase(oldest);
    uses.pop_back();
  }
}

size_t TextIndex::ChunkKeyHash::operator()(const ChunkKey& key) const {
  uint64_t part = 0;  // Of a hash any part is as good as the whole.
  std::memcpy(&part, key.hash.bytes.data(), sizeof part);
  return part ^ number(key.file);
}

// One build of a file, until it ends or is cancelled.
class TextIndex::Building {
 public:
  Building(TextIndex* index, FileId file) : index_(index), file_(file) { index_->building_.insert(file_); }
  Building(const Building&) = delete;
  Building& operator=(const Building&) = delete;
  ~Building() {
    index_->building_.erase(file_);
    index_->built_.notify_all();
  }

 private:
  TextIndex* index_;
  FileId file_;
};

TextIndex::TextIndex(Env& env, FileStore* store, uint64_t bytes_max)
    : env_(env), store_(store), bytes_max_(bytes_max), built_(env.executor) {}

TextIndex::ChunkKey::As TextIndex::as_of(const std::optional<TextForm>& form, uint64_t offset) {
  using As = ChunkKey::As;
  if (!form) return As::kFirst;
  if (form->encoding == Encoding::kUtf8) return As::kUtf8;
  const bool odd = offset % 2 != 0;
  if (form->encoding == Encoding::kUtf16Le) return odd ? As::kUtf16LeOdd : As::kUtf16Le;
  return odd ? As::kUtf16BeOdd : As::kUtf16Be;
}

Task<Result<PartSummary>> TextIndex::summarize(FileId file, Version version, uint64_t offset, uint32_t size,
                                               std::optional<TextForm> form) {
  auto scanning = std::make_shared<Scanning>();
  CO_ASSIGN_OR_RETURN(scanning->piece, co_await store_->read(file, version, offset, size));
  if (scanning->piece.size() != size) co_return fail(Code::kCorrupt, "the file is shorter than its version says");
  bytes_scanned_ += size;
  auto scan = [scanning, offset, form] {
    scanning->summary = form ? PartSummary::of(scanning->piece, offset, form->encoding) : PartSummary::of_first(scanning->piece);
  };
  if (size <= kScannedAtOnce) {
    scan();
  } else {
    auto scanned = env_.workers.run(scan);
    co_await scanned;
  }
  co_return std::move(scanning->summary);
}

Task<Result<TextIndex::TextRef>> TextIndex::build(FileId file, Version version) {
  Building building(this, file);
  CO_ASSIGN_OR_RETURN(VersionInfo info, store_->info(file, version));
  ChunkRefs chunks;
  if (info.size_bytes > kInlineSizeMax) {
    CO_ASSIGN_OR_RETURN(chunks, co_await store_->chunks(file, version));
  }
  // Inline: as long as a chunk may be, and not worth remembering but in `text`.
  const bool is_inline = chunks.empty() && info.size_bytes > 0;
  if (is_inline) chunks.push_back({{}, static_cast<uint32_t>(info.size_bytes)});
  auto text = std::make_shared<Text>();
  text->version = version;
  std::optional<TextScan> scan;
  uint64_t offset = 0;
  Turns turns(env_, kChunksInTurn);
  for (const auto& chunk : chunks) {
    const std::optional<TextForm> form = scan ? std::optional(scan->form()) : std::nullopt;
    const ChunkKey key{file, chunk.hash, as_of(form, offset)};
    PartSummary part;
    uint32_t steps = kStepsOfAChunk;
    if (const PartSummary* known = is_inline ? nullptr : chunks_.find(key)) {
      part = *known;
    } else {
      CO_ASSIGN_OR_RETURN(part, co_await summarize(file, version, offset, chunk.size, form));
      if (!is_inline) chunks_.put(key, part, kChunkEntryBytes, bytes_max_);
      if (chunk.size <= kScannedAtOnce) steps += kStepsOfAChunk + chunk.size / kBytesInAStep;
    }
    if (!scan) scan.emplace(part.form);
    offset += chunk.size;
    text->parts.push_back({scan->add(part), offset});
    if (turns.is_over(steps)) co_await turns.others();
  }
  if (!scan) scan.emplace(TextForm());
  scan->end();
  text->end = scan->at();
  text->counts = scan->whole().counts();
  text->style = TextStyle(scan->form(), scan->whole().traits(), info.size_bytes);
  text->as_before = scan->form() == TextForm() && !scan->whole().traits().wide_closers;
  texts_.put(file, text, sizeof(Text) + 160 + text->parts.size() * sizeof(Part), bytes_max_);
  co_return text;
}

Task<Result<TextIndex::TextRef>> TextIndex::text(FileId file, Version version) {
  for (;;) {
    if (const TextRef* known = texts_.find(file); known != nullptr && (*known)->version == version) co_return *known;
    if (!building_.contains(file)) break;
    auto built = built_.wait();
    co_await built;
  }
  co_return co_await build(file, version);
}

Task<Result<TextCounts>> TextIndex::counts(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  co_return text->counts;
}

Task<Result<TextStyle>> TextIndex::beginning(FileId file, Version version, uint64_t size_bytes) {
  if (const auto* known = beginnings_.find(file); known != nullptr && known->first == version) co_return known->second;
  CO_ASSIGN_OR_RETURN(const Bytes piece, co_await store_->read(file, version, 0, kScannedAtOnce));
  TextStyle style;
  // Most that is no text shows it at once, and is slow to scan.
  for (const size_t size : {kFormSampleSize, kScannedAtOnce}) {
    const PartSummary first = PartSummary::of_first(BytesView(piece).substr(0, size));
    bytes_scanned_ += size;
    style = TextStyle(first.form, first.whole.traits(), size_bytes);
    if (style.is_binary()) break;
  }
  beginnings_.put(file, {version, style}, sizeof style + 160, bytes_max_ / 4);
  co_return style;
}

Task<Result<TextIndex::Description>> TextIndex::describe(FileId file, Version version, uint64_t size_bytes) {
  if (size_bytes > kScannedAtOnce) {
    CO_ASSIGN_OR_RETURN(const TextStyle style, co_await beginning(file, version, size_bytes));
    if (style.is_binary()) co_return Description{.style = style};
  }
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  co_return Description{text->counts, text->style};
}

Task<Result<TextStyle>> TextIndex::style(FileId file, Version version, uint64_t size_bytes) {
  CO_ASSIGN_OR_RETURN(const Description described, co_await describe(file, version, size_bytes));
  co_return described.style;
}

Task<Result<bool>> TextIndex::counted_as_before(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  co_return text->as_before;
}

Task<Result<ScanPoint>> TextIndex::end(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  co_return text->end;
}

Task<Result<Sentence>> TextIndex::find(FileId file, Version version, uint64_t ordinal) {
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  const Encoding encoding = text->style.encoding();
  if (ordinal >= text->end.sentences) co_return SentenceFinder(ordinal, text->end, encoding).finish();
  // The last part in front of which not more than `ordinal` sentences have begun: it begins there.
  auto behind = std::ranges::upper_bound(text->parts, ordinal, {}, [](const Part& part) { return part.begin.sentences; });
  size_t i = static_cast<size_t>(behind - text->parts.begin()) - 1;
  uint64_t begin = text->parts[i].begin.offset;
  auto finding = std::make_shared<Finding>(Finding{SentenceFinder(ordinal, text->parts[i].begin, encoding), {}});
  for (; finding->more && i < text->parts.size(); begin = text->parts[i++].end) {
    const auto size = static_cast<uint32_t>(text->parts[i].end - begin);
    if (size == 0) continue;
    CO_ASSIGN_OR_RETURN(finding->piece, co_await store_->read(file, version, begin, size));
    if (finding->piece.size() != size) co_return fail(Code::kCorrupt, "the file is shorter than its version says");
    auto feed = [finding] { finding->more = finding->finder.feed(finding->piece); };
    if (finding->piece.size() <= kScannedAtOnce) {
      feed();
    } else {
      auto fed = env_.workers.run(feed);
      co_await fed;
    }
  }
  co_return finding->finder.finish();
}

}  // namespace understudy
