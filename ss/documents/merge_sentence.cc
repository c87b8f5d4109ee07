#include "ss/documents/merge_sentence.h"

#include <algorithm>

namespace understudy {

Task<Result<VersionInfo>> merge_sentence(FileStore* store, Change change, Appended base, TextStyle style,
                                         SentencePlace place, int64_t begun_before, WriteSession writing,
                                         std::function<void(Version, const Splice&)> appended) {
  Splice splice{.replaced = place.at_end ? ByteSpan{base.size_bytes, 0} : place.span};
  Edit edit{.offset = splice.replaced.offset, .size = splice.replaced.size};
  edit.write = [&](BytesView before, BytesView behind) -> Result<Edit::Written> {
    // A byte-order mark is no text.
    const uint64_t text_before = splice.replaced.offset - std::min<uint64_t>(splice.replaced.offset, style.form().mark_size);
    before.remove_prefix(before.size() - std::min<uint64_t>(before.size(), text_before));
    const Bytes written = writing.result(style.edge_from_file(before), style.edge_from_file(behind));
    ASSIGN_OR_RETURN(Bytes inserted, style.to_file(written));
    splice.inserted_size = inserted.size();
    splice.sentence_shift = sentences_begun(written, style.counted_as(written)) - begun_before;
    return Edit::Written{std::move(inserted), encode_edit_record(place.ordinal, splice)};
  };
  edit.appended = [&](Version version) { appended(version, splice); };
  change.expected = base.version;
  auto editing = store->edit(std::move(change), std::move(edit));
  co_return co_await editing;
}

}  // namespace understudy
