// Changes of an acting primary. All waiting (hashing, reading the end of the
// version before) comes first; then, without a wait, the request is looked up
// once more, the parent is taken, the fence is asked and the records are appended.
//
//   changes.cc       how any version is appended
//   new_content.cc   bytes that users send: one chunk, uploads, appends
//   edits.cc         a run of bytes is replaced
//   past_content.cc  UNDO, UNDELETE, CHECKPOINT, REVERT, SET_MODE, and what comes back from the other half
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "ss/core/known_patches.h"
#include "ss/store/file_gates.h"
#include "ss/store/typed_text.h"
#include "ss/store/versions.h"

namespace understudy {

class Changes {
 public:
  Changes(StoreCore& core, Contents& contents, Versions& versions, KnownPatches& patches)
      : core_(core),
        env_(core.env()),
        contents_(contents),
        versions_(versions),
        patches_(patches),
        typed_text_(env_, contents),
        appending_(env_.executor) {}

  // As FileStore has them.
  Task<Result<VersionInfo>> put(Change change, Bytes content);
  Task<Result<VersionInfo>> append(Change change, Bytes content);
  // `damage_is_known`: anywhere in the store.
  Task<Result<VersionInfo>> edit(Change change, Edit edit, bool damage_is_known);
  Result<Appended> newest_appended(FileId file);
  Task<Result<VersionInfo>> remove(Change change);
  Task<Result<VersionInfo>> undo(Change change);
  Task<Result<VersionInfo>> undelete(Change change);
  Task<Result<VersionInfo>> checkpoint(Change change);
  Task<Result<VersionInfo>> revert(Change change);
  Task<Result<VersionInfo>> put_same(Change change);
  // NOT_FOUND: it has another hash than the `wanted` one.
  Task<Result<ChunkRefInfo>> stage(FileId file, Bytes content, FileStore::NewChunk is_new,
                                   std::optional<ChunkHash> wanted = {});
  Task<Status> stage_known(FileId file, ChunkRefInfo chunk);
  void unpin(FileId file, const ChunkRefs& chunks);
  Task<Result<VersionInfo>> commit(Change change, ChunkRefs chunks, bool append);
  Task<Result<VersionInfo>> rescue(Change change, wire::Brought brought);
  std::optional<VersionInfo> answered(FileId file, RequestId request);

  // As far as is known. Only chunks at suspect places are read.
  Task<Status> check_undamaged(StoredVersionRef version, std::function<bool(Lsn)> is_suspect = {});

 private:
  // The content of a change, ready to be appended without a wait: that of a version that is there (`same`),
  // or bytes in the record (`inline_content`), or chunks (`spine`, `stored`, `fresh`, in this order).
  struct Content {
    StoredVersionRef same;  // That version's, and nothing else; or:
    Bytes inline_content;
    std::vector<ChunkRefs> spine = {{}};  // Of what comes first (common/base/chunk_list.h),
    uint64_t spine_bytes = 0;             // which is so much,
    ChunkRefs stored;                     // then these chunks, which stand in the log;
    std::vector<HashedChunk> fresh;       // then these, which may not.
    std::optional<BuiltList> built;       // In place of the spine: all of it; `spine_bytes` without `fresh`.
    uint64_t new_bytes = 0;               // So much of `stored` is new since the version before.
    std::function<void(Version)> appended;  // As in Edit.
  };

  Status check_change(const Change& change, const Head& head);
  Status check_not_returned(const Change& change, const Head& head);
  static Status check_epoch(const Change& change, const Head& head);
  Result<StoredVersionRef> append_change(const Change& change, const Head& head, Content content);
  Task<Result<VersionInfo>> put_in_chunks(Change change, Bytes bytes);
  Task<Result<VersionInfo>> submit_if_it_fits(Change change, Content content);
  // `fresh` outlives the task.
  Task<void> note_kept(FileId file, uint32_t kept_bytes, const std::vector<HashedChunk>* fresh);
  Task<Result<VersionInfo>> finish(StoredVersionRef version);
  Task<Result<VersionInfo>> submit(Change change, Content content, FileGates::Hold turn = {});
  Task<Status> check_room_for(Change change, StoredVersionRef content);
  Task<Result<std::optional<VersionInfo>>> first_answer(FileId file, RequestId request);

  // Whether `before` is still the head, as it was after so many refusals.
  Result<bool> is_head(FileId file, const StoredVersionRef& before, uint64_t refusals);
  Task<Result<std::vector<ChunkRefs>>> spine_of(StoredVersionRef version);
  Task<Result<Content>> appended_content(StoredVersionRef before, Bytes content);
  Task<Result<Content>> typed_content(StoredVersionRef before, std::string encoding, Bytes text);
  // `edit` and `record` outlive the task.
  Task<Result<Content>> edited_content(StoredVersionRef before, const Edit* edit, Bytes* record);
  Task<std::vector<HashedChunk>> pieces_of(FileId file, Bytes text, uint64_t written_end);
  // `chunks` outlives the task.
  Task<Result<uint64_t>> check_stored(FileId file, const ChunkRefs* chunks, StoredVersionRef before,
                                      bool in_turns);
  struct Listed {
    ChunkRefs chunks;
    BuiltList built;
    uint64_t bytes = 0;
  };
  Task<void> list_ahead(FileId file, std::shared_ptr<Listed> listed);
  Status append_content(FileId file, Content& content, wire::VersionRecord& record, uint64_t* new_bytes);

  Task<Result<StoredVersionRef>> load_durable_head(FileId file);
  Task<Result<Version>> durable_head_version(FileId file);
  // The newest version, and where it stands (ss/core/undo.h).
  Task<Result<std::pair<Version, Version>>> place_of_head(FileId file);
  // CORRUPT: this head came without its content, which was damaged before it was copied.
  static Status has_content(const StoredVersionRef& head);
  static Content content_of(StoredVersionRef version);
  Task<Result<VersionInfo>> append_checkpoint(Change change);

  StoreCore& core_;
  Env& env_;
  Contents& contents_;
  Versions& versions_;
  KnownPatches& patches_;
  TypedText typed_text_;
  // Held from an append's look at the head until its version is appended, and not while that becomes durable.
  FileGates appending_;
};

}  // namespace understudy
