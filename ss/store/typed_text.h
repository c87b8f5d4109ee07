// Text that was typed goes behind a file in the file's own encoding, with its ends of lines. Its first chunk
// says which those are; where that leaves a doubt, its end and its first MiB do: however long the file is.
#pragma once

#include <string>
#include <unordered_map>

#include "ss/core/text_summary.h"
#include "ss/store/contents.h"

namespace understudy {

class TypedText {
 public:
  TypedText(Env& env, Contents& contents) : env_(env), contents_(contents) {}

  // What goes behind `before` for `text`, which is UTF-8. `encoding`: of the file, if its writer says it.
  Task<Result<Bytes>> behind(StoredVersionRef before, std::string encoding, Bytes text);

 private:
  // The first chunks of files that text was appended to. Never iterated.
  using Beginnings = std::unordered_map<FileId, std::pair<ChunkRefs, PartSummary>>;

  // `letters`, `lines`: what is typed has some beyond ASCII, or ends of lines.
  Task<Result<TextStyle>> style_of(StoredVersionRef version, bool letters, bool lines);
  // Of the chunks that have so many first bytes.
  Task<Result<PartSummary>> beginning_of(StoredVersionRef version, uint64_t bytes, Beginnings* known);
  Task<Result<TextTraits>> end_of(StoredVersionRef version);

  Env& env_;
  Contents& contents_;
  Beginnings first_chunks_, first_mibs_;
};

}  // namespace understudy
