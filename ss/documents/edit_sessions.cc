#include "ss/documents/edit_sessions.h"

#include <algorithm>
#include <ranges>

#include "common/base/edit_lines.h"
#include "ss/documents/merge_sentence.h"
#include "common/wire/convert.h"

namespace understudy {
namespace {

// So often a text that changes meanwhile is looked at before its gate is closed for it.
constexpr int kLooks = 3;
constexpr uint32_t kCharacterSizeMax = 4;

std::string is_over(const std::string& why) {
  return "this WRITE is over" + (why.empty() ? "" : ": " + why) + "; nothing was changed, WRITE it again";
}

Status follow_all(SentencePlace& place, const std::vector<TextStep>& steps) {
  const std::string sentence = "sentence " + std::to_string(place.ordinal);
  for (const TextStep& step : steps) {
    std::optional<Splice> splice;
    if (step.kind == wire::CHANGE_CHECKPOINT) continue;
    // It goes with the content.
    if (step.kind == wire::CHANGE_EDIT && step.edit_record.empty())
      return fail(Code::kConflict, "this server cannot tell any more where " + sentence + " has got to; WRITE it again");
    if (step.kind == wire::CHANGE_EDIT) splice = decode_edit_record(step.edit_record);
    if (step.kind == wire::CHANGE_APPEND) splice = Splice{{UINT64_MAX, 0}, 0, 0};
    if (!splice || !follow(place, *splice)) {
      return fail(Code::kConflict, sentence + " was changed meanwhile by " + step.user + ", version " +
                                       step.version.to_string() + "; WRITE it again");
    }
  }
  return {};
}

}  // namespace

EditSessions::EditSessions(Env& env, FileStore* store, FileGates* gates, EpochFence* fence, TextIndex* index,
                           Duration idle_limit)
    : env_(env), store_(store), gates_(gates), fence_(fence), index_(index), locks_(idle_limit), turns_(env.executor) {}

// ---- Opening ------------------------------------------------------------------------

Task<Result<EditSessions::Opened>> EditSessions::place_in(FileId file, Version head, uint64_t sentence) {
  CO_ASSIGN_OR_RETURN(Sentence found, co_await index_->find(file, head, sentence));
  SentencePlace place{sentence, found.span, found.at_end, found.closed};
  co_return Opened{place, std::move(found.text)};
}

Task<Result<EditSessions::Opened>> EditSessions::place_again(VersionInfo head, wire::EditOpenRequest request) {
  const FileId file{request.file_id()};
  const Version then = from_wire(request.version());
  const uint64_t sentence = request.sentence();
  auto steps = co_await store_->text_steps(file, then);
  if (!steps && steps.error().code != Code::kNotFound) co_return std::unexpected(std::move(steps).error());
  auto sentence_then = co_await place_in(file, then, sentence);
  if (!steps || (!sentence_then && !request.has_place())) {
    co_return fail(Code::kConflict, "this server has not got version " + then.to_string() +
                                        ", in which the sentence was opened, or it is too long ago; WRITE it again");
  }
  // Whoever does not say how it was counted may have opened it at a server that counts otherwise.
  if (sentence_then) {
    CO_ASSIGN_OR_RETURN(const auto counting, co_await index_->counting(file, then));
    if (request.counting() != counting.number && !counting.is_plain) {
      co_return fail(Code::kConflict, "sentence " + std::to_string(sentence) +
                                          " may be another one here than where it was opened; WRITE it again");
    }
  }
  const wire::SentenceBytes& told = request.place();
  const bool trimmed = !sentence_then;
  Opened opened = trimmed ? Opened{{sentence, {told.offset(), told.size()}, told.at_end(), told.closed()}, {}} : *std::move(sentence_then);
  if (!trimmed && request.has_place() && !told.at_end()) {
    // It was taken again before. Words that its neighbour had left behind a full stop are no part of it.
    const ByteSpan found = opened.place.span, own{told.offset(), told.size()};
    if (opened.place.at_end || own.offset < found.offset || own.offset > found.end() || own.end() != found.end())
      co_return fail(Code::kConflict, "sentence " + std::to_string(sentence) + " is not the same any more; WRITE it again");
    opened.text.erase(0, own.offset - found.offset);
    opened.place.span = own;
  }
  CO_RETURN_IF_ERROR(follow_all(opened.place, *steps));
  if (trimmed && !opened.place.at_end) {
    // What a client has told counts only as far as the text bears it out.
    auto now = co_await place_in(file, head.version, opened.place.ordinal);
    if (!now && now.error().code != Code::kOutOfRange) co_return now;
    if (now && !now->place.at_end && now->place.span.offset == opened.place.span.offset && now->place.span.size == opened.place.span.size)
      co_return now;
    co_return fail(Code::kConflict, "sentence " + std::to_string(sentence) + " is not the same any more; WRITE it again");
  }
  const bool followed = !opened.place.at_end && opened.place.span.end() < head.size_bytes;
  if (followed && opened.place.closed) {
    CO_ASSIGN_OR_RETURN(TextStyle style, co_await index_->style(file, head.version, head.size_bytes));
    CO_ASSIGN_OR_RETURN(Bytes next, co_await store_->read(file, head.version, opened.place.span.end(), kCharacterSizeMax));
    if (first_character(style.encoding(), next).closes()) {
      co_return fail(Code::kConflict, "sentence " + std::to_string(sentence) + " was prolonged meanwhile; WRITE it again");
    }
  }
  if (opened.place.at_end) {
    CO_ASSIGN_OR_RETURN(ScanPoint end, co_await index_->end(file, head.version));
    if (end.state == SentenceState::kOpen) {
      co_return fail(Code::kConflict, "the last sentence is not closed any more; WRITE it instead");
    }
    opened.place.ordinal = end.sentences;
  }
  co_return opened;
}

Task<Result<wire::EditOpenReply>> EditSessions::open(ConnectionId owner, wire::EditOpenRequest request, uint64_t login) {
  FileId file{request.file_id()};
  Epoch epoch{request.epoch()};
  // The text is looked at before its file's gate is closed for it; what changes then is little.
  Version looked_at;
  for (int i = 0; i < kLooks; ++i) {
    CO_ASSIGN_OR_RETURN(VersionInfo head, store_->info(file, {}));
    if (head.version == looked_at) break;
    if (head.size_bytes > kDocumentSizeMax) {
      co_return fail(Code::kInvalid, "a file of more than 4 GiB is no document; use GET and PUT");
    }
    looked_at = head.version;
    const Status looked = co_await index_->prepare(file, head.version, request.sentence());
    // Retention may have taken that version meanwhile.
    if (!looked && looked.error().code != Code::kNotFound) co_return std::unexpected(looked.error());
  }
  const auto hold = co_await gates_->enter(file, FileGates::Party::kOpenings);
  const auto turn = co_await turns_.alone(file);
  CO_RETURN_IF_ERROR(fence_->check_change(epoch, env_.clock.now()));
  if (auto before = sessions_.find(WriteId{request.session()});
      before != sessions_.end() && before->second.file == file && before->second.user == request.user()) {
    end(before->first, {});
  }
  // Its writer may have been out of reach when that was told.
  if (const auto ended = ended_.find(WriteId{request.session()}); ended != ended_.end() && ended->second.for_good)
    co_return fail(Code::kConflict, is_over(ended->second.why));
  if (sessions_.size() >= kSessionsMax || text_bytes_ >= kTextBytesMax) {
    co_return fail(Code::kUnavailable, "too many sentences are open; try again later");
  }
  CO_ASSIGN_OR_RETURN(VersionInfo head, store_->info(file, {}));
  CO_ASSIGN_OR_RETURN(TextStyle style, co_await index_->style(file, head.version, head.size_bytes));
  CO_RETURN_IF_ERROR(style.check());
  CO_RETURN_IF_ERROR(style.say(request.encoding()));
  CO_ASSIGN_OR_RETURN(const auto counting, co_await index_->counting(file, head.version));
  auto placing = from_wire(request.version()) ? place_again(head, request) : place_in(file, head.version, request.sentence());
  CO_ASSIGN_OR_RETURN(Opened opened, co_await placing);
  CO_ASSIGN_OR_RETURN(opened.text, style.from_file(std::move(opened.text)));
  // A long text takes a while to look at; others have their turns between.
  const bool is_long = opened.text.size() > kTextShownMax;
  const int64_t begun = sentences_begun(opened.text, style.counted_as(opened.text));
  if (is_long) co_await yield_now(env_);
  WriteSession writing(opened.text);
  if (is_long) co_await yield_now(env_);
  // The epoch may have ended while the file was read.
  CO_RETURN_IF_ERROR(fence_->check_change(epoch, env_.clock.now()));

  WriteId id{};
  while (id == WriteId{} || sessions_.contains(id)) id = WriteId{env_.random.next()};
  CO_RETURN_IF_ERROR(locks_.lock({.id = id,
                                  .file = file,
                                  .user = request.user(),
                                  .place = opened.place,
                                  .since = env_.clock.wall(),
                                  .last_used = env_.clock.now()}));
  wire::EditOpenReply reply;
  reply.set_session(static_cast<uint64_t>(id));
  *reply.mutable_version() = to_wire(head.version);
  reply.set_sentence(opened.place.ordinal);
  reply.set_words(writing.words());
  reply.set_counting(counting.number);
  wire::SentenceBytes* place = reply.mutable_place();
  place->set_offset(opened.place.span.offset);
  place->set_size(opened.place.span.size);
  place->set_at_end(opened.place.at_end);
  place->set_closed(opened.place.closed);
  if (!is_long) reply.set_text(opened.text);
  owners_[owner].push_back(id);
  text_bytes_ += opened.text.size();
  sessions_.try_emplace(id, Session{.owner = owner,
                                    .file = file,
                                    .epoch = epoch,
                                    .user = request.user(),
                                    .login = login,
                                    .name = std::move(*request.mutable_name()),
                                    .style = style,
                                    .begun = begun,
                                    .writing = std::move(writing)});
  co_return reply;
}

// ---- Writing ------------------------------------------------------------------------

Result<EditSessions::Session*> EditSessions::find(ConnectionId owner, uint64_t session) {
  auto at = sessions_.find(WriteId{session});
  if (at == sessions_.end() || at->second.owner != owner) {
    auto ended = ended_.find(WriteId{session});
    return fail(Code::kConflict, is_over(ended == ended_.end() ? "" : ended->second.why));
  }
  return &at->second;
}

Result<wire::EditInsertReply> EditSessions::insert(ConnectionId owner,
                                                   const wire::EditInsertRequest& request) {
  if (WriteId id{request.session()}; !sessions_.contains(id) && !ended_.contains(id)) {
    // It ended with an epoch: its writer takes the sentence again at whoever serves now.
    return fail(Code::kMoved, "this server does not know the WRITE");
  }
  ASSIGN_OR_RETURN(Session * session, find(owner, request.session()));
  locks_.touch(WriteId{request.session()}, env_.clock.now());
  wire::EditLines more;
  if (request.more().size() > kMoreEditLinesBytesMax || !more.ParseFromString(request.more()))
    return fail(Code::kInvalid, "the message is damaged");
  RETURN_IF_ERROR(insert_line(session, request.word(), request.content()));
  wire::EditInsertReply reply;
  for (const auto& line : more.lines() | std::views::take(kEditLinesMax - 1)) {
    if (!insert_line(session, line.word(), line.content())) break;
    reply.set_more_taken(reply.more_taken() + 1);
  }
  const WriteSession& writing = session->writing;
  reply.set_words(writing.words());
  if (!request.quiet() && writing.size_bytes() <= kTextShownMax) reply.set_text(writing.text());
  return reply;
}

Status EditSessions::insert_line(Session* session, uint64_t word, BytesView typed) {
  WriteSession& writing = session->writing;
  const uint64_t size_before = writing.size_bytes();
  if (text_bytes_ + typed.size() > kTextBytesMax) {
    return fail(Code::kUnavailable, "too much text is open at this server; try again later");
  }
  ASSIGN_OR_RETURN(const Bytes content, session->style.typed(typed));
  RETURN_IF_ERROR(session->style.check_stays_text(content));
  RETURN_IF_ERROR(writing.insert(word, content));
  text_bytes_ += writing.size_bytes() - size_before;
  return {};
}

void EditSessions::abort(ConnectionId owner, uint64_t session) {
  if (find(owner, session)) end(WriteId{session}, {});
}

Task<Result<VersionInfo>> EditSessions::commit(ConnectionId owner, wire::EditCommitRequest request) {
  while (true) {
    CO_ASSIGN_OR_RETURN(auto done, co_await commit_in_turn(owner, request));
    if (done) co_return *std::move(done);
  }
}

Task<Result<std::optional<VersionInfo>>> EditSessions::commit_in_turn(ConnectionId owner, wire::EditCommitRequest request) {
  WriteId id{request.session()};
  FileId file{request.file_id()};
  RequestId request_id = from_wire(request.request());
  FileGates::Hold turn = co_await turns_.alone(file);
  // A repeat: the session went with the first one.
  if (auto first = store_->answered(file, request_id)) co_return first;
  // A hand-over may have taken the session while this waited for its turn: its writer goes on elsewhere.
  CO_RETURN_IF_ERROR(fence_->check_change(Epoch{request.epoch()}, env_.clock.now()));
  CO_ASSIGN_OR_RETURN(Session * session, find(owner, request.session()));
  if (session->file != file) co_return fail(Code::kInvalid, "this WRITE is of another file");
  CO_RETURN_IF_ERROR(fence_->check_change(session->epoch, env_.clock.now()));
  locks_.touch(id, env_.clock.now());
  const SentenceLock* lock = locks_.find(id);
  CHECK(lock != nullptr);  // Both end together.
  CO_ASSIGN_OR_RETURN(VersionInfo head, store_->info(file, {}));
  if (!session->writing.changed()) {
    end(id, {});
    co_return head;  // Nothing was written: no version, and nothing for UNDO.
  }
  CO_ASSIGN_OR_RETURN(const Appended base, store_->newest_appended(file));
  const std::optional<SentencePlace> place = pending_.place_in(file, base.version, id, lock->place);
  if (!place) co_return fail(Code::kConflict, "this WRITE is being committed already");
  // The session may end while the file is read (its connection may close), so what
  // is needed of it is taken now.
  Change change{.file = file, .epoch = session->epoch, .request = request_id, .kind = wire::CHANGE_EDIT,
                .user = session->user, .name = session->name,
                .sync = request.durability() == wire::DURABILITY_SYNC};
  WriteSession writing = session->writing;
  const TextStyle style = session->style;
  const int64_t begun = session->begun;
  session = nullptr;
  lock = nullptr;
  std::optional<PendingSplices::Ticket> ticket;
  auto appended = [&](Version version, const Splice& splice) {
    ticket = pending_.appended(file, id, version, splice);
    turn = {};
  };
  auto merging = merge_sentence(store_, std::move(change), base, style, *place, begun, std::move(writing), appended);
  Result<VersionInfo> merged = co_await merging;
  if (!merged) {
    if (ticket) pending_.refused(file, *ticket);
    const auto newest = store_->newest_appended(file);
    if (!ticket && newest && newest->version < base.version) co_return std::nullopt;
    co_return std::unexpected(std::move(merged).error());
  }
  if (!ticket) co_return *std::move(merged);  // A repeat: the first one has moved the locks.
  for (const PendingSplices::Commit& commit : pending_.durable(file, *ticket)) {
    end(commit.writer, {});
    locks_.on_commit(file, commit.splice);
  }
  co_return *std::move(merged);
}

Status EditSessions::may_append(FileId file, BytesView beginning, bool typed) const {
  if (!open_in(file)) return {};
  ASSIGN_OR_RETURN(VersionInfo head, store_->info(file, {}));
  const Encoding encoding = typed ? Encoding::kUtf8 : sessions_.at(locks_.of_file(file).front()).style.encoding();
  return locks_.may_append(file, head.size_bytes, first_character(encoding, beginning).closes());
}

Task<void> EditSessions::on_append(FileId file, VersionInfo done) {
  // Nobody else is moved by what comes behind the last sentence.
  if (!locks_.end_is_open(file)) co_return;
  auto end = co_await index_->end(file, done.version);
  // Only a number that is shown depends on it.
  if (end) locks_.end_moved(file, end->sentences);
}

// ---- Locks --------------------------------------------------------------------------

wire::LocksReply EditSessions::list(std::optional<FileId> file) const {
  wire::LocksReply reply;
  for (const SentenceLock& held : locks_.list(file)) {
    auto* open = reply.add_locks();
    open->set_file_id(number(held.file));
    open->set_sentence(held.place.ordinal);
    open->set_user(held.user);
    open->set_since_us(held.since.time_since_epoch().count());
  }
  return reply;
}

Status EditSessions::break_lock(FileId file, uint64_t sentence) {
  for (const SentenceLock& held : locks_.list(file)) {
    if (held.place.ordinal != sentence) continue;
    end_for_good(held.id, "its lock was broken by the file's owner");
    return {};
  }
  return fail(Code::kNotFound, "nobody is writing sentence " + std::to_string(sentence) + "; LOCKS lists who writes what");
}

// Else its writer would take the sentence again after a failover.
void EditSessions::end_for_good(WriteId id, std::string why) {
  const auto at = sessions_.find(id);
  if (at == sessions_.end()) return;
  if (on_dropped_) on_dropped_(at->second.owner, static_cast<uint64_t>(id), at->second.file, is_over(why));
  end(id, std::move(why));
  ended_.at(id).for_good = true;
}

void EditSessions::end(WriteId id, std::string why) {
  auto at = sessions_.find(id);
  if (at == sessions_.end()) return;
  locks_.release(id);
  text_bytes_ -= at->second.writing.size_bytes();
  auto owner = owners_.find(at->second.owner);
  std::erase(owner->second, id);
  if (owner->second.empty()) owners_.erase(owner);
  sessions_.erase(at);
  if (why.empty()) return;
  if (ended_order_.size() == kEndedMax) {
    ended_.erase(ended_order_.front());
    ended_order_.pop_front();
  }
  ended_order_.push_back(id);
  ended_[id] = {.why = std::move(why)};
}

void EditSessions::connection_closed(ConnectionId owner) {
  auto found = owners_.find(owner);
  if (found == owners_.end()) return;
  for (WriteId id : std::vector<WriteId>(found->second)) end(id, {});
}

void EditSessions::give_way(FileId file) {
  for (WriteId id : locks_.of_file(file)) end_for_good(id, "a newer version of the file came back with a failed server");
}

void EditSessions::drop(FileId file, const std::string& user, uint64_t login) {
  for (const SentenceLock& held : locks_.list(file)) {
    if (held.user != user || (login != 0 && sessions_.at(held.id).login != login)) continue;
    end(held.id, login == 0 ? "access to the file was taken away" : "its writer logged out");
  }
}

std::vector<FileId> EditSessions::files_of(const std::string& user) const {
  std::vector<FileId> files;
  for (const SentenceLock& held : locks_.list(std::nullopt)) {
    if (held.user == user && std::ranges::find(files, held.file) == files.end()) files.push_back(held.file);
  }
  return files;
}

void EditSessions::drop_all() {
  for (const auto& [id, session] : sessions_) {
    locks_.release(id);
    if (on_dropped_) on_dropped_(session.owner, static_cast<uint64_t>(id), session.file, {});
  }
  sessions_.clear();
  owners_.clear();
  text_bytes_ = 0;
}

void EditSessions::drop_partition(uint32_t partition) {
  std::vector<WriteId> gone;
  for (const auto& [id, session] : sessions_) {
    if (partition_of(session.file) == partition) gone.push_back(id);
  }
  for (WriteId id : gone) {
    const Session& session = sessions_.at(id);
    if (on_dropped_) on_dropped_(session.owner, static_cast<uint64_t>(id), session.file, {});
    end(id, {});
  }
}

void EditSessions::expire(Instant now) {
  for (WriteId id : locks_.expire(now)) end_for_good(id, "it was idle for too long");
}

}  // namespace understudy
