#include "ss/store/typed_text.h"

#include <algorithm>

namespace understudy {
namespace {

constexpr size_t kScannedAtOnce = 64 << 10;
constexpr uint64_t kLookedAtInDoubt = 1 << 20;
constexpr size_t kKnownMax = 4096;

// Of a part that ends the file: no character goes on behind it.
TextTraits traits_at_end(const PartSummary& last, Encoding encoding) {
  TextTraits traits = last.whole.traits();
  if (encoding == Encoding::kUtf8) traits.beyond_utf8 += last.behind.size();
  return traits;
}

void add_letters(TextTraits& traits, const TextTraits& more) {
  traits.beyond_utf8 += more.beyond_utf8;
  traits.wide += more.wide;
}

}  // namespace

Task<Result<Bytes>> TypedText::behind(StoredVersionRef before, std::string encoding, Bytes text) {
  const bool letters = std::ranges::any_of(text, [](char c) { return static_cast<uint8_t>(c) >= 0x80; });
  CO_ASSIGN_OR_RETURN(TextStyle style, co_await style_of(std::move(before), letters, text.contains('\n')));
  CO_RETURN_IF_ERROR(style.say(encoding));
  CO_ASSIGN_OR_RETURN(Bytes typed, style.typed(text));
  CO_ASSIGN_OR_RETURN(Bytes bytes, style.to_file(std::move(typed)));
  if (bytes.size() > kChunkSizeMax)
    co_return fail(Code::kInvalid, "more than 1 MiB in the file's encoding; use APPEND f -");
  co_return bytes;
}

Task<Result<TextStyle>> TypedText::style_of(StoredVersionRef version, bool letters, bool lines) {
  const uint64_t size_bytes = version->record().size_bytes();
  if (version->is_inline() || size_bytes == 0) {
    const PartSummary all = PartSummary::of_first(version->inline_content);
    co_return TextStyle(all.form, traits_at_end(all, all.form.encoding), size_bytes);
  }
  CO_ASSIGN_OR_RETURN(const PartSummary first, co_await beginning_of(version, 1, &first_chunks_));
  TextTraits traits = first.whole.traits();
  letters = letters && first.form.encoding == Encoding::kUtf8;
  if (letters) {
    CO_ASSIGN_OR_RETURN(const TextTraits last, co_await end_of(version));
    add_letters(traits, last);
  }
  // A short last chunk of an older encoding may be UTF-8 by chance.
  letters = letters && traits.beyond_utf8 == 0 && first.whole.traits().wide == 0;
  lines = lines && traits.feeds + traits.returns == 0;
  if (!letters && !lines) co_return TextStyle(first.form, traits, size_bytes);
  // Damage there is no reason to refuse what goes behind the end.
  if (const auto more = co_await beginning_of(version, kLookedAtInDoubt, &first_mibs_)) {
    const TextTraits& found = more->whole.traits();
    if (letters) add_letters(traits, found);
    if (lines) {
      traits.feeds = found.feeds;
      traits.returns = found.returns;
      traits.returns_and_feeds = found.returns_and_feeds;
    }
  }
  co_return TextStyle(first.form, traits, size_bytes);
}

Task<Result<TextTraits>> TypedText::end_of(StoredVersionRef version) {
  const uint64_t size_bytes = version->record().size_bytes();
  CO_ASSIGN_OR_RETURN(const ChunkRun last, co_await contents_.chunk_run(version, size_bytes - 1, size_bytes));
  CO_ASSIGN_OR_RETURN(const Bytes chunk, co_await contents_.read_chunk(version->file(), last.chunks[0]));
  const BytesView end = BytesView(chunk).substr(chunk.size() - std::min(chunk.size(), kScannedAtOnce));
  co_return traits_at_end(PartSummary::of(end, 0, Encoding::kUtf8), Encoding::kUtf8);
}

Task<Result<PartSummary>> TypedText::beginning_of(StoredVersionRef version, uint64_t bytes,
                                                  Beginnings* known) {
  const FileId file = version->file();
  CO_ASSIGN_OR_RETURN(ChunkRun first, co_await contents_.chunk_run(version, 0, bytes));
  if (const auto same = known->find(file); same != known->end() && same->second.first == first.chunks)
    co_return same->second.second;
  struct Looking {
    Bytes text;
    PartSummary summary;
  };
  auto looking = std::make_shared<Looking>();
  for (const ChunkRefInfo& chunk : first.chunks) {
    CO_ASSIGN_OR_RETURN(const Bytes piece, co_await contents_.read_chunk(file, chunk));
    looking->text += piece;
  }
  auto look = [looking] { looking->summary = PartSummary::of_first(looking->text); };
  if (looking->text.size() <= kScannedAtOnce) {
    look();
  } else {
    auto looked = env_.workers.run(look);
    co_await looked;
  }
  if (known->size() >= kKnownMax) known->clear();
  known->insert_or_assign(file, std::pair(std::move(first.chunks), looking->summary));
  co_return looking->summary;
}

}  // namespace understudy
