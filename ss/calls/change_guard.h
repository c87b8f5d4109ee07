// The one way in which an acting primary changes a file, whoever asks for it:
//
//     what came earlier goes first                    PutOffChanges
//     may this server change anything now?            EpochFence::check_change
//     is the file's partition about to leave?         PartitionGate
//     a request and its repeats are carried out once  ChangeTable
//     two machines, where that is promised            SyncWrites
//     who else changes the file, may the asker still, is a sentence being written?
//     the change itself                               FileStore, EditSessions
//     may this server still speak for the file?       EpochFence
//
// The last question comes before every answer. A refusal says something of the newest
// version too (there is no such file, its tag is taken), and a server whose lease has run
// out does not know that version: it answers MOVED, and whoever acts now is asked.
#pragma once

#include "ss/serving/server_state.h"

namespace understudy {

class ChangeGuard {
 public:
  explicit ChangeGuard(ServerState* state) : state_(state) {}

  // How a change goes with those who write sentences of the file.
  enum class Writers : uint8_t {
    kNone,    // It replaces all that they see: LOCKED while there are any.
    kBeside,  // It leaves their sentences as they are, or looks for itself.
    kTheirs,  // It is one of their commits: nothing but those changes the file meanwhile.
  };

  struct Asked {
    explicit Asked(const Change& change)
        : file(change.file),
          request(change.request),
          epoch(change.epoch),
          user(change.user),
          access_generation(change.access_generation),
          taken_index(change.taken_index),
          sent_ms_ago(change.sent_ms_ago),
          sync(change.sync),
          of_many(change.of_many),
          is_told(change.is_told),
          rescued(change.rescued),
          deletes(change.kind == wire::CHANGE_DELETE),
          goes_back(change.kind == wire::CHANGE_UNDO || change.kind == wire::CHANGE_REVERT),
          keeps_content(change.kind == wire::CHANGE_APPEND || change.kind == wire::CHANGE_CHECKPOINT) {}
    FileId file;
    RequestId request;
    Epoch epoch;
    std::string user;
    uint64_t access_generation;
    uint64_t taken_index;
    uint64_t sent_ms_ago;
    bool sync;
    bool of_many;
    bool is_told;
    bool rescued;
    bool deletes;
    bool goes_back;  // It reads the past first, and no later change is to pass it meanwhile.
    bool keeps_content;
  };

  // `change`: not begun yet; it is, if it may be, as a task of its own that ends whatever becomes of the
  // asker.
  Task<Result<VersionInfo>> run(Asked asked, Writers writers, Task<Result<VersionInfo>> change);
  // What of that can be told now: run() asks it last, and whoever lets the answer wait for others asks again.
  Result<VersionInfo> told(Epoch epoch, Result<VersionInfo> done) const;

 private:
  Task<Result<VersionInfo>> carried(Asked asked, Task<Result<VersionInfo>> change);
  Task<Result<VersionInfo>> answered(Asked asked, Writers writers, Task<Result<VersionInfo>> change,
                                     PartitionGate::Change counted);
  Task<Status> check_late_repeat(Asked asked);
  Task<Result<VersionInfo>> in_turn(Asked asked, Writers writers, Task<Result<VersionInfo>> change);

  ServerState* state_;
};

}  // namespace understudy
