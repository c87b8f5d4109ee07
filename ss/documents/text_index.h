// Which sentences stand where in the versions of files, without reading them again:
// what every chunk and list of chunks contains is remembered by its hash, so a version costs
// only those that no version before it had, and finding a sentence reads about one of each level.
//
// Kept in memory, within bounds, by whoever is asked for sentences or words; built
// when first needed (a server that has just become acting primary reads a document
// once), a chunk at a time, scanned by a worker.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "common/env/aside.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "ss/core/text_summary.h"
#include "ss/store/file_store.h"

namespace understudy {

class TextIndex {
 public:
  // About so much memory for chunks, again for whole versions, and a quarter of it for beginnings.
  static constexpr uint64_t kBytesMax = 32 << 20;

  TextIndex(Env& env, FileStore* store, uint64_t bytes_max = kBytesMax);

  // NOT_FOUND: no such version. Of a version number, never of "the newest".
  Task<Result<TextCounts>> counts(FileId file, Version version);
  // Both, for INFO. Of a large file that begins as no text only the beginning is read, and nothing counted.
  struct Description {
    TextCounts counts;
    TextStyle style;
  };
  Task<Result<Description>> describe(FileId file, Version version, uint64_t size_bytes);
  // Whether it is text, and how to write in it.
  Task<Result<TextStyle>> style(FileId file, Version version, uint64_t size_bytes);
  // The rules by which its sentences are counted. A new number is added whenever some texts get others.
  struct Counting {
    uint32_t number = 1;  // 2: byte by byte.
    // They are the same to a server that knows only '.', '!' and '?', and no encoding but its own.
    bool is_plain = false;
  };
  Task<Result<Counting>> counting(FileId file, Version version);
  // How a scan of the whole version ends.
  Task<Result<ScanPoint>> end(FileId file, Version version);
  // Scans what find() would have to, but for the sentence's own chunk.
  Task<Status> prepare(FileId file, Version version, uint64_t ordinal);
  // As SentenceFinder::finish(); its text in the file's encoding.
  Task<Result<Sentence>> find(FileId file, Version version, uint64_t ordinal);

  uint64_t bytes_scanned() const { return bytes_scanned_; }
  // For tests.
  uint64_t bytes_held() const { return chunks_.bytes + texts_.bytes + beginnings_.bytes; }

 private:
  struct Text {
    Version version;
    uint64_t size_bytes = 0;
    TopList top;
    ScanPoint end;
    TextCounts counts;
    TextStyle style;
    TextForm counted_as;
    Counting counting;
  };
  using TextRef = std::shared_ptr<const Text>;
  // The most recently used of something, up to so many bytes.
  template <class Key, class Value, class Hash>
  struct Recent {
    struct Entry {
      Value value;
      uint64_t bytes = 0;
      std::list<Key>::iterator use;
    };
    const Value* find(const Key& key);
    void put(const Key& key, Value value, uint64_t bytes, uint64_t bytes_max);
    uint64_t bytes = 0;
    std::list<Key> uses;                           // Most recent first.
    std::unordered_map<Key, Entry, Hash> entries;  // Never iterated.
  };
  struct ChunkKey {
    FileId file = kNoFile;
    ChunkHash hash;
    // What was looked for: the form of a file that begins with it, or characters from there on.
    enum class As : uint8_t { kFirst, kUtf8, kUtf16Le, kUtf16LeOdd, kUtf16Be, kUtf16BeOdd, kBytes } as = As::kFirst;
    bool is_list = false;
    bool operator==(const ChunkKey&) const = default;
  };
  struct ChunkKeyHash {
    size_t operator()(const ChunkKey& key) const;
  };
  class Building;
  // A look through some of a version. It outlives the tasks that it is given to.
  struct Walk {
    FileId file;
    Version version;
    Turns turns;
    std::optional<TextForm> form = std::nullopt;  // None: the first chunk is yet to say it.
    uint64_t bytes_read = 0;
  };
  // A chunk (level 0) or a list, and where its bytes begin in the file.
  struct Part {
    ChunkRefInfo ref;
    uint32_t level = 0;
    uint64_t offset = 0;
  };

  Task<Result<TextRef>> text(FileId file, Version version);
  Task<Result<TextRef>> build(FileId file, Version version);
  // `walk`: without a form, or with that of kBytes.
  Task<Result<TextScan>> scan_all(Walk* walk, const Text* text_outliving);
  // By the first bytes of a large file alone.
  Task<Result<TextStyle>> beginning(FileId file, Version version, uint64_t size_bytes);
  static ChunkKey::As as_of(const std::optional<TextForm>& form, uint64_t offset);
  // Remembered, or read and remembered from now on.
  Task<Result<PartSummary>> summary_of(Walk* walk, Part part);
  Task<Result<PartSummary>> add_up(Walk* walk, Part list);
  Task<Result<PartSummary>> scan_chunk(Walk* walk, Part chunk);
  Task<Result<PartSummary>> scan_bytes(Walk* walk, uint64_t offset, Bytes bytes);
  Task<Result<ChunkRefs>> entries_of(Walk* walk, Part list);
  // The chunk in which that sentence begins; `scan` is led up to it.
  Task<Result<Part>> chunk_with(Walk* walk, TopList list, uint64_t ordinal, TextScan* scan);

  Env& env_;
  FileStore* store_;
  uint64_t bytes_max_;
  Recent<ChunkKey, PartSummary, ChunkKeyHash> chunks_;
  Recent<FileId, TextRef, std::hash<FileId>> texts_;  // The last asked for of each file.
  std::unordered_set<FileId> building_;               // Never iterated. One build of a file at a time.
  Recent<FileId, std::pair<Version, TextStyle>, std::hash<FileId>> beginnings_;
  Notifier built_;
  uint64_t bytes_scanned_ = 0;
};

}  // namespace understudy
