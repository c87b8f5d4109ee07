#include "client/session/sentence_edit.h"

#include <algorithm>

#include "client/session/patience.h"
#include "common/base/edit_lines.h"
#include "common/base/path.h"

namespace understudy::client {
namespace {

constexpr size_t kBytesAroundLine = 24;  // In a message, at most.

// An answer about the line itself: the editing goes on.
bool of_the_line(Code code) { return code == Code::kOutOfRange || code == Code::kInvalid; }

}  // namespace

class SentenceEdit::Turn {
 public:
  explicit Turn(Semaphore* turn) : turn_(turn) {}
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;
  ~Turn() { turn_->release(1); }

 private:
  Semaphore* turn_;
};

SentenceEdit::SentenceEdit(Session* session, std::string path, uint64_t sentence,
                           std::function<void(std::string)> tell, std::string encoding)
    : session_(session), path_(std::move(path)), sentence_(sentence), encoding_(std::move(encoding)), tell_(std::move(tell)),
      turn_(session->env().executor, 1) {}

SentenceEdit::~SentenceEdit() {
  if (edit_ && !error_) session_->edit_drop(*std::move(edit_));
}

Task<Status> SentenceEdit::open() {
  auto opening = session_->edit_open(path_, sentence_, std::nullopt, encoding_);
  CO_ASSIGN_OR_RETURN(edit_, co_await opening);
  co_return Status{};
}

SentenceEdit::Cause SentenceEdit::cause_of(const Error& error) {
  return error.code == Code::kUnauthenticated ? Cause::kRights : Cause::kLost;
}

// Its server may still hold the sentence for it.
Error SentenceEdit::over(Error error) {
  if (!error_) {
    static_cast<void>(session_->edit_ended(*edit_));
    session_->edit_drop(*edit_);
  }
  error_ = error;
  return error;
}

Task<Result<wire::EditInsertReply>> SentenceEdit::send(std::span<const Line> lines, bool quiet) {
  wire::EditInsertRequest request;
  request.set_word(lines.front().word);
  request.set_content(lines.front().content);
  request.set_quiet(quiet);
  wire::EditLines more;
  size_t bytes = 0;
  for (const Line& line : lines.first(std::min(lines.size(), kEditLinesMax)).subspan(1)) {
    bytes += line.content.size() + kBytesAroundLine;
    if (bytes + request.content().size() > kMoreEditLinesBytesMax || takes_one_line_) break;
    auto* added = more.add_lines();
    added->set_word(line.word);
    added->set_content(line.content);
  }
  request.set_more(more.SerializeAsString());
  const auto more_sent = static_cast<uint32_t>(more.lines_size());
  auto inserting = session_->edit_insert(*edit_, std::move(request));
  auto outcome = co_await inserting;
  if (!outcome.result) {
    takes_one_line_ = false;  // It was the line that was not taken, or another server comes next.
    co_return std::unexpected(std::move(outcome.result.error()));
  }
  wire::EditInsertReply reply;
  if (!reply.ParseFromString(outcome.result->message) || reply.more_taken() > more_sent) co_return std::unexpected(garbled());
  if (more_sent > 0 && reply.more_taken() == 0) takes_one_line_ = true;
  co_return reply;
}

// Every line again, at the server that has the sentence now.
Task<Status> SentenceEdit::replay() {
  for (size_t done = 0; done < lines_.size();) {
    CO_ASSIGN_OR_RETURN(const auto reply, co_await send(std::span(lines_).subspan(done), /*quiet=*/true));
    done += 1 + reply.more_taken();
  }
  co_return Status{};
}

// `reason`: why it is to be taken again. Refused, the editing is over.
Task<Status> SentenceEdit::take_again(std::string reason, Patience* patience, Cause cause) {
  const std::string before = edit_->location.primary().server();
  const uint64_t number_before = edit_->opened.sentence();
  for (;;) {
    if (auto why = session_->edit_ended(*edit_)) co_return std::unexpected(over({Code::kConflict, *std::move(why)}));
    auto going_on = patience->again(reason);
    if (!co_await going_on) co_return std::unexpected(over(patience->error()));
    auto opening = session_->edit_open(path_, sentence_, *edit_, encoding_);
    auto again = co_await opening;
    if (!again) co_return std::unexpected(over(std::move(again).error()));
    // Servers of different versions may count sentences, or read the text, in different ways.
    const bool same = again->opened.text() == edit_->opened.text() && again->opened.words() == edit_->opened.words();
    edit_ = *std::move(again);
    if (!same) {
      co_return std::unexpected(over({Code::kConflict, "another sentence has its number at " + edit_->location.primary().server() +
                                                           "; WRITE it again"}));
    }
    auto replayed = co_await replay();
    if (replayed) break;
    if (!may_pass(replayed.error().code)) co_return std::unexpected(over(std::move(replayed).error()));
    reason = std::move(replayed).error().message;
  }
  const std::string& now = edit_->location.primary().server();
  const uint64_t number = edit_->opened.sentence();
  // Something else was taken from its writer, who goes on here as before.
  if (cause == Cause::kRights && number == number_before) co_return Status{};
  const std::string moved = now == before ? before + " gave its sentences up and serves again" : before + " has handed over to " + now;
  const std::string lost = now == before ? "the connection to " + before + " was lost and made again" : before + " was lost, " + now + " serves now";
  tell_((cause == Cause::kHandedOver ? moved : lost) +
        ": nobody had changed your sentence, it is yours again with all you typed" +
        (number == number_before ? "" : ", as sentence " + std::to_string(number)));
  co_return Status{};
}

Task<Result<wire::EditInsertReply>> SentenceEdit::insert(Line line) {
  co_return co_await insert_some(std::span(&line, 1), /*quiet=*/false);
}

Task<Status> SentenceEdit::insert_all(std::vector<Line> lines) {
  for (size_t done = 0; done < lines.size();) {
    CO_ASSIGN_OR_RETURN(const auto reply, co_await insert_some(std::span(lines).subspan(done), /*quiet=*/true));
    done += 1 + reply.more_taken();
  }
  co_return Status{};
}

Task<Result<wire::EditInsertReply>> SentenceEdit::insert_some(std::span<const Line> lines, bool quiet) {
  co_await turn_.acquire(1);
  Turn turn(&turn_);
  if (error_) co_return std::unexpected(*error_);
  Patience patience(session_->awake(), session_->options().timeout, printable(path_), false);
  for (;;) {
    auto reply = co_await send(lines, quiet);
    if (reply) {
      std::ranges::copy(lines.first(1 + reply->more_taken()), std::back_inserter(lines_));
      co_return reply;
    }
    Error error = std::move(reply).error();
    if (of_the_line(error.code)) co_return std::unexpected(std::move(error));
    if (!may_pass(error.code)) co_return std::unexpected(over(std::move(error)));
    const Cause cause = cause_of(error);
    CO_RETURN_IF_ERROR(co_await take_again(std::move(error.message), &patience, cause));
  }
}

Task<Result<wire::VersionReply>> SentenceEdit::commit() {
  co_await turn_.acquire(1);
  Turn turn(&turn_);
  if (error_) co_return std::unexpected(*error_);
  if (request_.client() == 0) request_ = session_->next_request();
  Patience patience(session_->awake(), session_->options().timeout, printable(path_), true);
  for (;;) {
    auto outcome = co_await session_->edit_commit(*edit_, request_);
    if (outcome.result) {
      wire::VersionReply reply;
      if (!reply.ParseFromString(outcome.result->message)) co_return std::unexpected(over(garbled()));
      edit_.reset();
      co_return reply;
    }
    Error error = std::move(outcome.result.error());
    if (!may_pass(error.code)) co_return std::unexpected(over(patience.unless_sent(std::move(error))));
    if (outcome.sent) {
      patience.was_sent();
      // It may have been committed: then whoever serves now has the answer.
      auto asking = session_->edit_committed(*edit_, request_);
      auto committed = co_await asking;
      if (committed) {
        edit_.reset();
        co_return committed;
      }
      if (committed.error().code != Code::kConflict) {
        co_return std::unexpected(over(patience.unless_sent(std::move(committed).error())));
      }
    }
    // Nothing was appended, and the same server serves as before: the sentence is still this one's there.
    const bool refused = !outcome.sent && error.code == Code::kStaleEpoch;
    if (refused && !co_await session_->has_moved(path_, edit_->location)) {
      auto going_on = patience.again(std::move(error.message));
      if (co_await going_on) continue;
      co_return std::unexpected(over(patience.error()));
    }
    const Cause cause = cause_of(error);
    auto taken = co_await take_again(std::move(error.message), &patience, cause);
    if (taken) continue;
    co_return std::unexpected(over(patience.unless_sent(std::move(taken).error())));
  }
}

Task<Status> SentenceEdit::abort() {
  co_await turn_.acquire(1);
  Turn turn(&turn_);
  if (!edit_ || error_) co_return Status{};
  Session::Edit edit = *std::exchange(edit_, std::nullopt);
  auto aborting = session_->edit_abort(std::move(edit));
  co_return co_await aborting;
}

Task<void> SentenceEdit::keep() {
  while (edit_ && !error_) {
    const uint64_t watched = edit_->opened.session();
    auto losing = session_->edit_lost(*edit_);
    const bool handed_over = co_await losing;
    co_await turn_.acquire(1);
    Turn turn(&turn_);
    if (!edit_ || error_ || edit_->opened.session() != watched) continue;
    Patience patience(session_->awake(), session_->options().timeout, printable(path_), false);
    // If the writer gives up meanwhile, nobody learns of the sentence that is being opened. It ends with its connection.
    struct Asking {
      Session* session;
      ~Asking() {
        if (session != nullptr) session->drop_unsent();
      }
    } asking{session_};
    auto taking = take_again(handed_over ? "its server handed over" : "its connection was lost", &patience,
                             handed_over ? Cause::kHandedOver : Cause::kLost);
    auto taken = co_await taking;
    asking.session = nullptr;
    if (!taken) tell_("your sentence is lost (" + taken.error().message + "); what you typed is shown at your next line");
  }
}

}  // namespace understudy::client
