#include <fmt/format.h>

#include <algorithm>

#include "common/base/checksum.h"
#include "common/base/zeros.h"
#include "common/env/aside.h"
#include "ss/store/changes.h"

namespace understudy {
namespace {

// Of a file that grows by little: smaller chunks at its end are written again with what
// comes behind them, so that there are never many.
constexpr uint32_t kTailChunkMin = 1 << 10;
constexpr int kChecksInTurns = 3;

}  // namespace

Task<Result<VersionInfo>> Changes::put(Change change, Bytes bytes) {
  if (bytes.size() > kInlineSizeMax) return put_in_chunks(std::move(change), std::move(bytes));
  Content content;
  content.inline_content = std::move(bytes);
  if (core_.room().is_in_doubt()) return submit_if_it_fits(std::move(change), std::move(content));
  return submit(std::move(change), std::move(content));
}

Task<Result<VersionInfo>> Changes::submit_if_it_fits(Change change, Content content) {
  co_await core_.room().settled();
  co_return co_await submit(std::move(change), std::move(content));
}

Task<Result<VersionInfo>> Changes::put_in_chunks(Change change, Bytes bytes) {
  if (bytes.size() > kChunkSizeMax) co_return fail(Code::kInvalid, "more than a chunk in one PUT");
  Content content;
  content.fresh = co_await contents_.hash_chunks(std::move(bytes));
  for (const HashedChunk& chunk : content.fresh) co_await contents_.verify_stored(change.file, chunk.ref());
  if (change.kept_bytes > kInlineSizeMax) co_await note_kept(change.file, change.kept_bytes, &content.fresh);
  co_return co_await submit_if_it_fits(std::move(change), std::move(content));
}

// What did not have to come from the client need not go to the other half.
Task<void> Changes::note_kept(FileId file, uint32_t kept_bytes, const std::vector<HashedChunk>* fresh) {
  const auto before = co_await contents_.load_head(file);
  if (!before || !*before || (*before)->list_level() > 0 || (*before)->record().size_bytes() != kept_bytes)
    co_return;
  const ChunkRefs base = (*before)->top();
  uint32_t at = 0;
  for (const HashedChunk& chunk : *fresh) {
    const uint32_t kept = std::min(chunk.ref().size, kept_bytes - std::min(at, kept_bytes));
    const ChunkPatch patch{patch_of({{0, at, kept}}, base), chunk.bytes.substr(kept)};
    if (std::ranges::count(base, chunk.ref()) == 0 && patch.is_worth_passing_on())
      patches_.note(file, chunk.hash, patch.patch);
    at += chunk.ref().size;
  }
}

Task<Result<VersionInfo>> Changes::append(Change change, Bytes bytes) {
  if (bytes.size() > kChunkSizeMax) co_return fail(Code::kInvalid, "more than a chunk in one APPEND");
  change.kind = wire::CHANGE_APPEND;
  FileGates::Hold turn = co_await appending_.alone(change.file);
  while (true) {
    if (change.request) {
      // A repeat waits for the first one's sync, and nobody for the repeat.
      if (core_.in_flight(change.file, change.request)) turn = {};
      CO_ASSIGN_OR_RETURN(auto first, co_await first_answer(change.file, change.request));
      if (first) co_return *first;
    }
    const uint64_t refusals = core_.refusals();
    CO_ASSIGN_OR_RETURN(StoredVersionRef before, co_await contents_.load_head(change.file));
    // A file without a version here may have one on the other half.
    if (!before) co_return fail(Code::kNotFound, name_of(change.file) + ": no such file");
    if (before->deleted()) co_return fail(Code::kNotFound, name_of(change.file) + ": deleted");
    CO_RETURN_IF_ERROR(has_content(before));
    auto building =
        change.typed ? typed_content(before, change.encoding, bytes) : appended_content(before, bytes);
    Result<Content> content = co_await building;
    co_await core_.room().settled();
    CO_ASSIGN_OR_RETURN(const bool unchanged, is_head(change.file, before, refusals));
    // Somebody else's change came first, or the disk refused `before`: append behind what is there now.
    if (!unchanged) continue;
    CO_RETURN_IF_ERROR(content);
    co_return co_await submit(std::move(change), *std::move(content), std::move(turn));
  }
}

Result<bool> Changes::is_head(FileId file, const StoredVersionRef& before, uint64_t refusals) {
  ASSIGN_OR_RETURN(const Head head, core_.head_of(file));
  return refusals == core_.refusals() && head.version == (before ? before->version() : Version{});
}

// What build_list() needs to put more behind the version's chunks.
Task<Result<std::vector<ChunkRefs>>> Changes::spine_of(StoredVersionRef version) {
  std::vector<ChunkRefs> spine{version->top()};
  for (uint32_t level = version->list_level(); level > 0; --level) {
    const ChunkRefInfo last = spine.back().back();
    CO_ASSIGN_OR_RETURN(ChunkRefs below, co_await contents_.read_list(version->file(), last, level - 1));
    spine.push_back(std::move(below));
  }
  std::ranges::reverse(spine);
  co_return spine;
}

// The content of `before` with `bytes` behind it. The last chunks of `before` are written
// again while they are no larger than what comes behind them, so those that appends leave
// at the end are as few as the digits of its size.
Task<Result<Changes::Content>> Changes::appended_content(StoredVersionRef before, Bytes bytes) {
  Content content;
  Bytes tail = std::move(bytes);
  if (before->is_inline()) {
    // No more room than it needs: it may stay in the cache.
    Bytes whole;
    whole.reserve(before->inline_content.size() + tail.size());
    whole.append(before->inline_content).append(tail);
    tail = std::move(whole);
  } else {
    CO_ASSIGN_OR_RETURN(content.spine, co_await spine_of(before));
    content.spine_bytes = before->record().size_bytes();
    ChunkRefs& last = content.spine[0];
    while (!last.empty() && last.back().size < kChunkSizeMin &&
           last.back().size <= std::max<size_t>(tail.size(), kTailChunkMin)) {
      const ChunkRefInfo ref = last.back();
      CO_ASSIGN_OR_RETURN(Bytes piece, co_await contents_.read_chunk(before->file(), ref));
      tail.insert(0, piece);
      content.spine_bytes -= ref.size;
      last.pop_back();
    }
  }
  if (content.spine_bytes == 0 && tail.size() <= kInlineSizeMax) {
    content.spine = {{}};
    content.inline_content = std::move(tail);
  } else {
    content.fresh = co_await contents_.hash_chunks(std::move(tail));
    for (const HashedChunk& chunk : content.fresh)
      co_await contents_.verify_stored(before->file(), chunk.ref());
  }
  co_return content;
}

Task<Result<Changes::Content>> Changes::typed_content(StoredVersionRef before, std::string encoding,
                                                      Bytes text) {
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await typed_text_.behind(before, std::move(encoding), std::move(text)));
  co_return co_await appended_content(std::move(before), std::move(bytes));
}

Task<Result<ChunkRefInfo>> Changes::stage(FileId file, Bytes bytes, FileStore::NewChunk is_new,
                                          std::optional<ChunkHash> wanted) {
  if (bytes.empty() || bytes.size() > kChunkSizeMax)
    co_return fail(Code::kInvalid, "a chunk has 1 byte to 1 MiB");
  CO_RETURN_IF_ERROR(core_.has_room());
  auto hashed = co_await contents_.hash_chunks(std::move(bytes), /*whole=*/true);
  const ChunkRefInfo info = hashed[0].ref();
  if (wanted && info.hash != *wanted) co_return fail(Code::kNotFound, "that is another chunk; send it whole");
  co_await contents_.verify_stored(file, info);
  co_await core_.log().room_for(info.size);
  co_await core_.room().settled();
  CO_RETURN_IF_ERROR(core_.has_room());
  if (is_new) {
    CO_ASSIGN_OR_RETURN(const auto known, contents_.place_of(file, info.hash));
    if (!known) is_new(info.hash, hashed[0].bytes);
  }
  // Nobody waits for its sync here: it comes before its version in the log, and is
  // durable with that at the latest. If the append is refused, the pin goes with it.
  CO_ASSIGN_OR_RETURN(ChunkPlace place, contents_.store_once(file, std::move(hashed[0])));
  core_.pins().pin(file, info.hash, place);
  co_return info;
}

Task<Status> Changes::stage_known(FileId file, ChunkRefInfo chunk) {
  CO_RETURN_IF_ERROR(core_.has_room());
  CO_ASSIGN_OR_RETURN(const auto place, contents_.whole_place_of(file, chunk.hash));
  if (place && place->size == chunk.size) {
    // A zero chunk is read back once for an upload, not for each of its places.
    bool whole = names_zero_chunk(chunk) && core_.pins().is_held(file, chunk.hash);
    if (!whole) whole = (co_await contents_.read_chunk_here(file, chunk, Through::kPastCache)).has_value();
    // It may have been freed meanwhile.
    CO_ASSIGN_OR_RETURN(const auto still, contents_.whole_place_of(file, chunk.hash));
    if (whole && still && still->lsn == place->lsn) {
      core_.pins().pin(file, chunk.hash, *place);
      co_return Status{};
    }
  }
  co_return fail(Code::kNotFound, "the file has no such chunk; send it");
}

void Changes::unpin(FileId file, const ChunkRefs& chunks) {
  for (const auto& chunk : chunks) core_.pins().unpin(file, chunk.hash);
}

// That all are stored here, and how many of their bytes are new since `before` (may be null).
Task<Result<uint64_t>> Changes::check_stored(FileId file, const ChunkRefs* chunks, StoredVersionRef before,
                                             bool in_turns) {
  uint64_t new_bytes = 0;
  Turns turns(env_, kChunksInTurn);
  for (size_t i = 0; i < chunks->size(); ++i) {
    const ChunkRefInfo& chunk = (*chunks)[i];
    CO_ASSIGN_OR_RETURN(auto place, contents_.whole_place_of(file, chunk.hash));
    if (!place || place->size != chunk.size) {
      // Why, if the disk refused it behind the back of whoever staged it.
      CO_RETURN_IF_ERROR(core_.pins().check_not_refused(file, chunk.hash));
      co_return fail(Code::kNotFound,
                     fmt::format("{}: chunk {} of {} is not stored here", name_of(file), i, chunks->size()));
    }
    if (!before || place->lsn > before->lsn) new_bytes += chunk.size;
    if (in_turns && turns.is_over()) co_await turns.others();
  }
  co_return new_bytes;
}

// Builds the lists that name its chunks, and verifies those that are stored already.
Task<void> Changes::list_ahead(FileId file, std::shared_ptr<Listed> listed) {
  co_await aside_if_long(env_, listed->chunks.size(), [listed] {
    listed->built = build_list({{}}, listed->chunks);
    for (const ChunkRefInfo& chunk : listed->chunks) listed->bytes += chunk.size;
  });
  Turns turns(env_, kChunksInTurn);
  const ListChunk* last = nullptr;
  for (const ListChunk& list : listed->built.lists) {
    // Runs of zeros have the same list again and again.
    if (last == nullptr || last->ref != list.ref) co_await contents_.verify_stored(file, list.ref);
    last = &list;
    if (turns.is_over(kListSizeMin)) co_await turns.others();
  }
}

Task<Result<VersionInfo>> Changes::commit(Change change, ChunkRefs chunks, bool append) {
  const auto listed = std::make_shared<Listed>(std::move(chunks));
  FileGates::Hold turn;
  if (append) {
    change.kind = wire::CHANGE_APPEND;
    turn = co_await appending_.alone(change.file);
  } else {
    co_await list_ahead(change.file, listed);
  }
  std::optional<uint64_t> checked_at;  // So many refusals.
  uint64_t new_bytes = 0;              // At most: since the head of then.
  for (int checks = 0;;) {
    if (change.request) {
      // A repeat waits for the first one's sync, and nobody for the repeat.
      if (core_.in_flight(change.file, change.request)) turn = {};
      CO_ASSIGN_OR_RETURN(auto first, co_await first_answer(change.file, change.request));
      if (first) co_return *first;
    }
    const uint64_t refusals = core_.refusals();
    CO_ASSIGN_OR_RETURN(StoredVersionRef before, co_await contents_.load_head(change.file));
    if (append && !before) co_return fail(Code::kNotFound, name_of(change.file) + ": no such file");
    if (append) CO_RETURN_IF_ERROR(has_content(before));
    Content content;
    std::vector<HashedChunk> small;
    if (append && before && !before->inline_content.empty()) {
      // What stood inline becomes the first chunk.
      small = co_await contents_.hash_chunks(before->inline_content, /*whole=*/true);
    } else if (append && before) {
      CO_ASSIGN_OR_RETURN(content.spine, co_await spine_of(before));
      content.spine_bytes = before->record().size_bytes();
    }
    // Only a refusal of the disk takes pinned chunks away. If those come again and again, everybody has to
    // wait.
    if (std::exchange(checked_at, refusals) != refusals) {
      CO_ASSIGN_OR_RETURN(
          new_bytes, co_await check_stored(change.file, &listed->chunks, before, ++checks <= kChecksInTurns));
    }
    content.new_bytes = new_bytes;
    CO_ASSIGN_OR_RETURN(const bool unchanged, is_head(change.file, before, refusals));
    if (!unchanged) continue;
    if (append) {
      content.stored = std::move(listed->chunks);
    } else {
      content.built = std::move(listed->built);
      content.spine_bytes = listed->bytes;
    }
    if (!small.empty()) {
      CO_ASSIGN_OR_RETURN(const Head head, core_.head_of(change.file));
      CO_RETURN_IF_ERROR(check_change(change, head));
      const ChunkRefInfo first = small[0].ref();
      CO_RETURN_IF_ERROR(contents_.store_once(change.file, std::move(small[0])));
      content.stored.insert(content.stored.begin(), first);
      content.new_bytes += first.size;
    }
    co_return co_await submit(std::move(change), std::move(content), std::move(turn));
  }
}

// Appends what the content has that is not stored, and puts the list into the record.
// Nothing waits.
Status Changes::append_content(FileId file, Content& content, wire::VersionRecord& record,
                               uint64_t* new_bytes) {
  if (content.same) {
    *record.mutable_chunks() = content.same->record().chunks();
    record.set_list_level(content.same->list_level());
    record.set_size_bytes(content.same->record().size_bytes());
    *new_bytes = content.new_bytes;
    return {};
  }
  uint64_t size = content.spine_bytes + content.inline_content.size();
  *new_bytes = content.new_bytes + content.inline_content.size();
  ChunkRefs added = std::move(content.stored);
  for (auto& chunk : content.fresh) {
    const ChunkRefInfo ref = chunk.ref();
    *new_bytes += ref.size;
    added.push_back(ref);
    RETURN_IF_ERROR(contents_.store_once(file, std::move(chunk)));
  }
  for (const auto& ref : added) size += ref.size;
  BuiltList built = content.built ? *std::move(content.built) : build_list(std::move(content.spine), added);
  for (auto& list : built.lists) {
    ASSIGN_OR_RETURN(auto place, contents_.whole_place_of(file, list.ref.hash));
    if (place) continue;
    *new_bytes += list.bytes.size();
    const uint64_t sum = checksum(list.bytes);
    core_.append_chunk(file, {std::move(list.bytes), list.ref.hash, sum});
  }
  for (const auto& ref : built.top) {
    auto* chunk = record.add_chunks();
    chunk->set_hash(ref.hash.bytes.data(), ref.hash.bytes.size());
    chunk->set_size(ref.size);
    chunk->set_span(ref.span);
  }
  record.set_list_level(built.level);
  record.set_size_bytes(size);
  return {};
}

}  // namespace understudy
