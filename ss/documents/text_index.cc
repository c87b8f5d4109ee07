#include "ss/documents/text_index.h"

#include <algorithm>
#include <cstring>

#include "common/base/chunk_cutter.h"

namespace understudy {
namespace {

// A text up to this size is scanned where it stands; a longer one by a worker.
constexpr size_t kScannedAtOnce = 64 << 10;
// Of a turn. Small chunks that are in memory wait for nothing.
constexpr uint32_t kStepsOfAChunk = 4, kBytesInAStep = 256;
constexpr uint64_t kChunkEntryBytes = sizeof(PartSummary) + 160;
// What edits have written since the last look. A walk that reads more has chunks read ahead, and its version kept.
constexpr uint64_t kShortWalkBytes = 1 << 20;
constexpr uint64_t kRunsOnBytes = 1 << 10;
constexpr TextForm kAsBytes{.encoding = Encoding::kBytes};

std::unexpected<Error> too_short() { return fail(Code::kCorrupt, "the file is shorter than its version says"); }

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
  if (form->encoding == Encoding::kBytes) return As::kBytes;
  const bool odd = offset % 2 != 0;
  if (form->encoding == Encoding::kUtf16Le) return odd ? As::kUtf16LeOdd : As::kUtf16Le;
  return odd ? As::kUtf16BeOdd : As::kUtf16Be;
}

Task<Result<PartSummary>> TextIndex::scan_bytes(Walk* walk, uint64_t offset, Bytes bytes) {
  const size_t size = bytes.size();
  auto scanning = std::make_shared<Scanning>(std::move(bytes));
  bytes_scanned_ += size;
  auto scan = [scanning, offset, form = walk->form] {
    scanning->summary = form ? PartSummary::of(scanning->piece, offset, form->encoding) : PartSummary::of_first(scanning->piece);
  };
  if (size > kScannedAtOnce) {
    auto scanned = env_.workers.run(scan);
    co_await scanned;
  } else {
    scan();
    if (walk->turns.is_over(kStepsOfAChunk + static_cast<uint32_t>(size / kBytesInAStep))) co_await walk->turns.others();
  }
  co_return std::move(scanning->summary);
}

Task<Result<PartSummary>> TextIndex::scan_chunk(Walk* walk, Part chunk) {
  walk->bytes_read += chunk.ref.size;
  const bool is_long = chunk.ref.size > kScannedAtOnce || walk->bytes_read > kShortWalkBytes;
  auto reading = is_long ? store_->read(walk->file, walk->version, chunk.offset, chunk.ref.size)
                         : store_->read_chunk(walk->file, walk->version, chunk.ref);
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await reading);
  if (bytes.size() != chunk.ref.size) co_return too_short();
  co_return co_await scan_bytes(walk, chunk.offset, std::move(bytes));
}

Task<Result<ChunkRefs>> TextIndex::entries_of(Walk* walk, Part list) {
  CO_ASSIGN_OR_RETURN(const Bytes bytes, co_await store_->read_chunk(walk->file, walk->version, list.ref));
  co_return parse_list(bytes, list.level - 1);
}

Task<Result<PartSummary>> TextIndex::add_up(Walk* walk, Part list) {
  CO_ASSIGN_OR_RETURN(const ChunkRefs entries, co_await entries_of(walk, list));
  std::optional<PartSummary> sum;
  for (Part part{{}, list.level - 1, list.offset}; const ChunkRefInfo& entry : entries) {
    part.ref = entry;
    CO_ASSIGN_OR_RETURN(PartSummary next, co_await summary_of(walk, part));
    if (sum) sum->append(next, walk->form->encoding);
    else sum = std::move(next);
    part.offset += entry.file_bytes();
  }
  co_return *std::move(sum);
}

Task<Result<PartSummary>> TextIndex::summary_of(Walk* walk, Part part) {
  if (walk->turns.is_over(kStepsOfAChunk)) co_await walk->turns.others();
  const bool tells_form = part.offset == 0 && walk->form != kAsBytes;
  if (tells_form) walk->form.reset();
  const ChunkKey key{walk->file, part.ref.hash, as_of(walk->form, part.offset), part.level > 0};
  PartSummary summary;
  if (const PartSummary* known = chunks_.find(key)) {
    summary = *known;
  } else {
    auto summing = part.level > 0 ? add_up(walk, part) : scan_chunk(walk, part);
    CO_ASSIGN_OR_RETURN(summary, co_await summing);
    chunks_.put(key, summary, kChunkEntryBytes + summary.before.size(), bytes_max_);
  }
  if (tells_form) walk->form = summary.form;
  co_return summary;
}

Task<Result<TextScan>> TextIndex::scan_all(Walk* walk, const Text* text_outliving) {
  const Text& text = *text_outliving;
  std::optional<TextScan> scan;
  if (walk->form) scan.emplace(*walk->form);
  if (text.top.entries.empty() && text.size_bytes > 0) {
    // Inline: not worth remembering but in `text`.
    CO_ASSIGN_OR_RETURN(Bytes bytes, co_await store_->read(walk->file, text.version, 0, static_cast<uint32_t>(text.size_bytes)));
    if (bytes.size() != text.size_bytes) co_return too_short();
    CO_ASSIGN_OR_RETURN(const PartSummary all, co_await scan_bytes(walk, 0, std::move(bytes)));
    if (!scan) scan.emplace(all.form);
    scan->add(all);
  }
  for (Part part{.level = text.top.level}; const ChunkRefInfo& entry : text.top.entries) {
    part.ref = entry;
    CO_ASSIGN_OR_RETURN(const PartSummary next, co_await summary_of(walk, part));
    if (!scan) scan.emplace(next.form);
    scan->add(next);
    part.offset += entry.file_bytes();
  }
  if (!scan) scan.emplace(TextForm());
  scan->end();
  co_return *std::move(scan);
}

Task<Result<TextIndex::TextRef>> TextIndex::build(FileId file, Version version) {
  Building building(this, file);
  CO_ASSIGN_OR_RETURN(VersionInfo info, store_->info(file, version));
  auto text = std::make_shared<Text>(Text{.version = version, .size_bytes = info.size_bytes});
  if (info.size_bytes > kInlineSizeMax) {
    CO_ASSIGN_OR_RETURN(text->top, co_await store_->top_list(file, version));
  }
  Walk walk{file, version, Turns(env_, kChunksInTurn)};
  CO_ASSIGN_OR_RETURN(TextScan scan, co_await scan_all(&walk, text.get()));
  const TextTraits traits = scan.whole().traits();
  text->style = TextStyle(scan.form(), traits, info.size_bytes);
  text->counting.is_plain = scan.form() == TextForm() && !traits.wide_closers;
  const bool is_unmarked = scan.form().encoding == Encoding::kUtf8 && scan.form().mark_size == 0;
  if (is_unmarked && traits.has_false_closers() && text->style.check()) {
    walk.form = kAsBytes;
    CO_ASSIGN_OR_RETURN(scan, co_await scan_all(&walk, text.get()));
    text->counting.number = 2;
  }
  text->counted_as = scan.form();
  text->end = scan.at();
  text->counts = scan.whole().counts();
  texts_.put(file, text, sizeof(Text) + 160 + text->top.entries.size() * sizeof(ChunkRefInfo), bytes_max_);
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
  TextStyle style;
  // Most that is no text shows it at once, and is slow to scan.
  for (const uint32_t size : {kFormSampleSize, kScannedAtOnce}) {
    CO_ASSIGN_OR_RETURN(const Bytes piece, co_await store_->read(file, version, 0, size));
    const PartSummary first = PartSummary::of_first(piece);
    bytes_scanned_ += size;
    style = TextStyle(first.form, first.whole.traits(), size_bytes);
    if (style.is_binary()) break;
  }
  beginnings_.put(file, {version, style}, sizeof style + 160, bytes_max_ / 4);
  co_return style;
}

Task<Result<TextIndex::Description>> TextIndex::describe(FileId file, Version version, uint64_t size_bytes) {
  const TextRef* known = texts_.find(file);
  const bool is_text = known != nullptr && (*known)->version == version && !(*known)->style.is_binary();
  if (size_bytes > kScannedAtOnce && !is_text) {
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

Task<Result<TextIndex::Counting>> TextIndex::counting(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  co_return text->counting;
}

Task<Result<ScanPoint>> TextIndex::end(FileId file, Version version) {
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  co_return text->end;
}

Task<Result<TextIndex::Part>> TextIndex::chunk_with(Walk* walk, TopList list, uint64_t ordinal, TextScan* scan) {
  for (Part part{.level = list.level};; --part.level) {
    for (const ChunkRefInfo& entry : list.entries) {
      part.ref = entry;
      if (&entry == &list.entries.back()) break;
      CO_ASSIGN_OR_RETURN(const PartSummary summary, co_await summary_of(walk, part));
      TextScan behind = *scan;
      behind.add(summary);
      if (behind.at().sentences > ordinal) break;
      *scan = std::move(behind);
      part.offset += entry.file_bytes();
    }
    if (part.level == 0) co_return part;
    CO_ASSIGN_OR_RETURN(list.entries, co_await entries_of(walk, part));
  }
}

Task<Status> TextIndex::prepare(FileId file, Version version, uint64_t ordinal) {
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  if (text->top.entries.empty()) co_return Status{};
  TextScan scan(text->counted_as);
  Walk walk{file, version, Turns(env_, kChunksInTurn), text->counted_as};
  CO_RETURN_IF_ERROR(co_await chunk_with(&walk, text->top, ordinal, &scan));
  co_return Status{};
}

Task<Result<Sentence>> TextIndex::find(FileId file, Version version, uint64_t ordinal) {
  CO_ASSIGN_OR_RETURN(TextRef text, co_await this->text(file, version));
  const TextForm form = text->counted_as;
  if (ordinal >= text->end.sentences) co_return SentenceFinder(ordinal, text->end, form.encoding).finish();
  TextScan scan(form);
  Part chunk{.ref = {.size = static_cast<uint32_t>(text->size_bytes)}};
  const bool is_inline = text->top.entries.empty();
  if (!is_inline) {
    Walk walk{file, version, Turns(env_, kChunksInTurn), form};
    CO_ASSIGN_OR_RETURN(chunk, co_await chunk_with(&walk, text->top, ordinal, &scan));
  }
  auto finding = std::make_shared<Finding>(Finding{SentenceFinder(ordinal, scan.at(), form.encoding), {}});
  finding->more = finding->finder.feed(scan.cut());
  // Few sentences run on behind their chunk, and most of those not far.
  for (uint64_t at = chunk.offset, size = chunk.ref.size; finding->more && at < text->size_bytes;) {
    auto reading = at == chunk.offset && !is_inline ? store_->read_chunk(file, version, chunk.ref)
                                                    : store_->read(file, version, at, static_cast<uint32_t>(size));
    CO_ASSIGN_OR_RETURN(finding->piece, co_await reading);
    if (finding->piece.size() != size) co_return too_short();
    if (at == 0) finding->piece.erase(0, form.mark_size);
    auto feed = [finding] { finding->more = finding->finder.feed(finding->piece); };
    if (size <= kScannedAtOnce) {
      feed();
    } else {
      auto fed = env_.workers.run(feed);
      co_await fed;
    }
    at += size;
    const uint64_t beyond = at - chunk.offset - chunk.ref.size;
    size = std::min(std::clamp<uint64_t>(4 * beyond, kRunsOnBytes, kChunkSizeMax), text->size_bytes - at);
  }
  co_return finding->finder.finish();
}

}  // namespace understudy
