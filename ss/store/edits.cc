// A run of bytes replaced in the newest version. Only the chunks that it touches are read, and only those in
// which it differs are written, and the lists above them.
#include <algorithm>

#include "common/env/aside.h"
#include "ss/core/pieces.h"
#include "ss/store/changes.h"

namespace understudy {
namespace {

// The chunks that have bytes in some run, where the first begins, and what the lists above them name besides.
struct Touched {
  ChunkRefs chunks;
  uint64_t begin = 0;
  std::vector<ListRest> rests;
};

// Leaves those that have bytes in [from, to).
ListRest narrow(Touched& touched, uint64_t from, uint64_t to) {
  ListRest rest;
  uint64_t at = touched.begin;
  for (const ChunkRefInfo& ref : std::exchange(touched.chunks, {})) {
    const uint64_t begin = std::exchange(at, at + ref.file_bytes());
    if (at <= from) touched.begin = at;
    (at <= from ? rest.before : begin < to ? touched.chunks : rest.behind).push_back(ref);
  }
  return rest;
}

Task<Result<Touched>> touched_by(Contents* contents, StoredVersionRef version, uint64_t from, uint64_t to) {
  Touched touched{.chunks = version->top()};
  for (uint32_t level = version->list_level();; --level) {
    touched.rests.insert(touched.rests.begin(), narrow(touched, from, to));
    if (level == 0) co_return touched;
    const ChunkRefs lists = std::exchange(touched.chunks, {});
    for (const ChunkRefInfo& list : lists) {
      CO_ASSIGN_OR_RETURN(ChunkRefs below, co_await contents->read_list(version->file(), list, level - 1));
      touched.chunks.insert(touched.chunks.end(), below.begin(), below.end());
    }
  }
}

// Leaves those that have bytes in [from, to), also of `text`, which is theirs.
void narrow_again(Touched& touched, Bytes& text, uint64_t from, uint64_t to) {
  const uint64_t begin = touched.begin;
  const ListRest more = narrow(touched, from, to);
  ListRest& rest = touched.rests.front();
  rest.before.insert(rest.before.end(), more.before.begin(), more.before.end());
  rest.behind.insert(rest.behind.begin(), more.behind.begin(), more.behind.end());
  for (const ChunkRefInfo& chunk : more.behind) text.resize(text.size() - chunk.size);
  text.erase(0, touched.begin - begin);
}

// Takes off both what they begin with alike, and what they end with. Returns the size of the beginning.
size_t drop_common_ends(BytesView& old, BytesView& fresh) {
  const auto front = static_cast<size_t>(std::ranges::mismatch(old, fresh).in1 - old.begin());
  old.remove_prefix(front);
  fresh.remove_prefix(front);
  const auto back = static_cast<size_t>(
      std::mismatch(old.rbegin(), old.rend(), fresh.rbegin(), fresh.rend()).first - old.rbegin());
  old.remove_suffix(back);
  fresh.remove_suffix(back);
  return front;
}

}  // namespace

Result<Appended> Changes::newest_appended(FileId file) {
  ASSIGN_OR_RETURN(const Head head, core_.head_of(file));
  return Appended{head.version, head.loaded ? head.loaded->record().size_bytes() : head.size_bytes};
}

Task<Result<VersionInfo>> Changes::edit(Change change, Edit edit, bool damage_is_known) {
  change.kind = wire::CHANGE_EDIT;
  CO_RETURN_IF_ERROR(core_.has_room());
  while (true) {
    const uint64_t refusals = core_.refusals();
    CO_ASSIGN_OR_RETURN(StoredVersionRef before, co_await contents_.load_head(change.file));
    if (!before || before->version() != change.expected)
      co_return fail(Code::kConflict, name_of(change.file) + ": was changed meanwhile");
    CO_RETURN_IF_ERROR(has_content(before));
    Status whole;
    if (damage_is_known) whole = co_await contents_.mend_known_damage(before);
    auto building = edited_content(before, &edit, &change.edit_record);
    Result<Content> content = co_await building;
    co_await core_.log().room_for(0);
    CO_ASSIGN_OR_RETURN(const bool unchanged, is_head(change.file, before, refusals));
    if (!unchanged) continue;
    CO_RETURN_IF_ERROR(whole);
    CO_RETURN_IF_ERROR(content);
    content->appended = std::move(edit.appended);
    co_return co_await submit(std::move(change), *std::move(content));
  }
}

Task<Result<Changes::Content>> Changes::edited_content(StoredVersionRef before, const Edit* edit,
                                                       Bytes* record) {
  const FileId file = before->file();
  const uint64_t size_bytes = before->record().size_bytes(), end = edit->offset + edit->size;
  if (end > size_bytes) co_return fail(Code::kConflict, name_of(file) + ": is shorter than it was");
  const uint64_t edge_before = std::min(edit->offset, Edit::kEdge);
  CO_ASSIGN_OR_RETURN(Touched touched,
                      co_await touched_by(&contents_, before, edit->offset - edge_before, end + Edit::kEdge));
  Bytes text = before->inline_content;
  text.reserve(edit->size);
  for (const ChunkRefInfo& chunk : touched.chunks) {
    CO_ASSIGN_OR_RETURN(const Bytes bytes, co_await contents_.read_chunk(file, chunk));
    text += bytes;
  }
  const uint64_t at = edit->offset - touched.begin;
  CO_ASSIGN_OR_RETURN(Edit::Written written,
                      edit->write(BytesView(text).substr(at - edge_before, edge_before),
                                  BytesView(text).substr(at + edit->size, Edit::kEdge)));
  *record = std::move(written.record);
  // A word may have gone into a sentence of many chunks.
  BytesView old = BytesView(text).substr(at, edit->size), fresh = written.content;
  const uint64_t from = edit->offset + drop_common_ends(old, fresh), replaced = old.size();
  narrow_again(touched, text, from - std::min(from, Edit::kEdge), from + replaced + Edit::kEdge);
  const uint64_t kept_bytes = size_bytes - text.size();
  text.replace(from - touched.begin, replaced, fresh);

  Content content;
  if (kept_bytes == 0 && text.size() <= kInlineSizeMax) {
    text.shrink_to_fit();  // It may stay in the cache.
    content.inline_content = std::move(text);
    co_return content;
  }
  content.spine_bytes = kept_bytes;
  content.fresh = co_await pieces_of(file, std::move(text), from - touched.begin + fresh.size());
  ChunkRefs pieces;
  for (const HashedChunk& piece : content.fresh) pieces.push_back(piece.ref());
  content.built = rebuild_list(std::move(touched.rests), std::move(pieces));
  for (const ListChunk& list : content.built->lists) co_await contents_.verify_stored(file, list.ref);
  co_return content;
}

Task<std::vector<HashedChunk>> Changes::pieces_of(FileId file, Bytes text, uint64_t written_end) {
  std::vector<HashedChunk> pieces;
  Turns turns(env_, kChunkSizeMax);
  uint64_t at = 0;
  for (const uint32_t size : piece_sizes(text.size(), written_end)) {
    auto hashed =
        co_await contents_.hash_chunks(text.substr(std::exchange(at, at + size), size), /*whole=*/true);
    co_await contents_.verify_stored(file, hashed[0].ref());
    pieces.push_back(std::move(hashed[0]));
    if (turns.is_over(size)) co_await turns.others();
  }
  co_return pieces;
}

}  // namespace understudy
