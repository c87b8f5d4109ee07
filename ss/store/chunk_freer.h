// The chunks of a file that none of its versions names any more, and that go. All versions are looked
// through, a page at a time, while the file is written to: what comes meanwhile is looked at behind the rest.
// Where no version has gone, and the new versions name all new chunks, the older ones are not read.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "common/env/aside.h"
#include "common/env/sync.h"
#include "ss/store/contents.h"

namespace understudy {

class ChunkFreer {
 public:
  ChunkFreer(StoreCore& core, Contents& contents)
      : core_(core), env_(core.env()), contents_(contents), let_in_(env_.executor) {}

  // A copy or an upload of before the start may go on, though its pins are gone. Its chunks are kept while
  // this half awaits its partner, and then as long as pins would last; unless their room is wanted.
  void keep_unfinished();
  // The same for copies whose line is down.
  void keep_unfinished(std::set<FileId> files) { unfinished_.merge(files); }
  void give_up_unfinished_if_due(bool awaits_partner);
  // Now, or at a later call if it is no good moment. One file at a time; its last record may still be on the
  // way.
  Task<Status> free_chunks(FileId file, std::vector<Future<Status>>* under_way);
  // A record that frees chunks needs a moment in which nothing of its file is on its way. Where writers leave
  // none, new changes are to wait for that record.
  bool holds_back(FileId file) const { return file == held_back_; }
  Future<Unit> let_in() { return let_in_.wait(); }
  // Versions of the file lose their content.
  void note_trim(FileId file);
  // Each became durable.
  void note_version(const VersionRow& version);
  void note_chunk(const ChunkRow& chunk);
  // A list chunk came that names these: they stay, because it is not among those that the walk frees first.
  void note_list(FileId file, ChunkRefs named, uint32_t level);

 private:
  Task<Status> look_and_free(FileId file, std::vector<Future<Status>>* under_way);
  bool is_to_be_left(FileId file) const;
  bool is_needed(FileId file, const ChunkHash& hash) const;
  bool is_in_flight(FileId file) const;
  Lsn staged_from(FileId file) const;
  Task<Result<bool>> quiet_moment(FileId file);
  // Chunks that versions name, into walk_.named.
  Task<Status> note_named_in_file(FileId file, Lsn from);
  Task<Status> note_named_in_new(size_t at_most);
  Task<Status> note_named_in_version(Lsn lsn);
  Task<Status> note_named(FileId file, ChunkRefs entries, uint32_t level);
  // Of the chunks and the versions from that position on.
  Task<Result<std::vector<ChunkRow>>> unnamed_chunks(FileId file, Lsn from);

  // Whose chunks are being looked through: what is named, and which versions and lists came meanwhile.
  struct Walk {
    FileId file = kNoFile;
    std::set<ChunkHash> named;
    // Apart from those: a file's own bytes may look like a list.
    std::set<ChunkHash> lists_read;
    size_t versions = 0;  // That were read,
    ChunkRefs last_top;   // and the list of the last one.
    std::deque<Lsn> fresh;
    std::deque<std::pair<ChunkRefs, uint32_t>> fresh_lists;
    std::optional<Lsn> fresh_chunks_from;  // Their versions may never come.
    size_t unread() const { return fresh.size() + fresh_lists.size(); }
  };

  StoreCore& core_;
  Env& env_;
  Contents& contents_;
  Walk walk_;
  std::set<FileId> trimmed_while_pinned_;  // And not looked through since.
  std::set<FileId> unfinished_;
  Instant unfinished_until_{};
  FileId held_back_ = kNoFile;
  Notifier let_in_;
  Turns turns_{env_, 4096};  // Of chunks: more than writers add in a turn of theirs.
  std::map<FileId, Instant> not_before_;
  std::set<FileId> unreadable_;  // At the last look, which has said so.
};

}  // namespace understudy
