// One WRITE, from opening to ETIRW, that outlives the server it was begun at: what was
// typed is kept here, and when the server is lost the sentence is taken again from
// whoever serves now, if nobody changed it, and what was typed is put in once more.
//
// Call one at a time of open(), insert(), insert_all(), commit() and abort(); keep() beside them.
// Destroyed before commit() or abort(), it lets go of the sentence.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/session/patience.h"
#include "client/session/session.h"

namespace understudy::client {

class SentenceEdit {
 public:
  struct Line {
    uint64_t word = 0;
    Bytes content;
  };

  // `tell` gets a line for the user whenever the sentence was taken again. All outlive it. `encoding`: of the
  // file, if the user says it.
  SentenceEdit(Session* session, std::string path, uint64_t sentence, std::function<void(std::string)> tell,
               std::string encoding = {});
  ~SentenceEdit();
  SentenceEdit(const SentenceEdit&) = delete;
  SentenceEdit& operator=(const SentenceEdit&) = delete;

  Task<Status> open();
  // Refused with OUT_OF_RANGE or INVALID the editing goes on; with anything else it is over: lost().
  Task<Result<wire::EditInsertReply>> insert(Line line);
  // The same for many in few round trips, and without the text. It ends at one that is refused; lines() has those before.
  Task<Status> insert_all(std::vector<Line> lines);
  // Takes effect at most once, whatever was lost on the way.
  Task<Result<wire::VersionReply>> commit();
  Task<Status> abort();
  // Takes the sentence again as soon as its server is lost or hands its files over, while the user thinks. Until cancelled.
  Task<void> keep();

  const wire::EditOpenReply& opened() const { return edit_->opened; }
  bool lost() const { return error_.has_value(); }
  // What was put in so far.
  const std::vector<Line>& lines() const { return lines_; }

 private:
  class Turn;
  // kHandedOver: its server gave it up by itself. kRights: what the user may do has changed, here or elsewhere.
  enum class Cause : uint8_t { kLost, kHandedOver, kRights };
  static Cause cause_of(const Error& error);
  Task<Status> take_again(std::string reason, Patience* patience, Cause cause);
  // The first of `lines`, which outlive the task, and as many behind it as its reply says.
  Task<Result<wire::EditInsertReply>> send(std::span<const Line> lines, bool quiet);
  Task<Result<wire::EditInsertReply>> insert_some(std::span<const Line> lines, bool quiet);
  Task<Status> replay();
  Error over(Error error);

  Session* session_;
  std::string path_;
  uint64_t sentence_;
  std::string encoding_;
  std::function<void(std::string)> tell_;
  std::optional<Session::Edit> edit_;  // While it is open.
  std::vector<Line> lines_;
  bool takes_one_line_ = false;        // Of a request: its server seems to be an older one.
  wire::RequestNumber request_;        // Of the commit.
  std::optional<Error> error_;
  Semaphore turn_;                     // keep() and the calls take turns.
};

}  // namespace understudy::client
