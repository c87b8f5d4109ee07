#include "client/session/session.h"

#include <algorithm>
#include <map>
#include <span>

#include "client/session/half_away.h"
#include "client/session/patience.h"
#include "client/session/upload.h"
#include "common/base/chunk_hash.h"
#include "common/base/path.h"
#include "common/base/writer_watch.h"
#include "common/wire/patches.h"
#include "common/wire/trees.pb.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

constexpr uint32_t kHistoryPage = 500;

class HeldSource final : public Source {
 public:
  explicit HeldSource(Bytes content) : content_(std::move(content)) {}
  Task<Result<Bytes>> read(uint64_t offset, uint32_t size) override { co_return content_.substr(std::min(offset, content_.size()), size); }

 private:
  Bytes content_;
};

ReadAnswer read_answer(const wire::ReadReply& reply) {
  ReadAnswer answer;
  answer.version = from_wire(reply.version());
  answer.size_bytes = reply.size_bytes();
  answer.attributes = attributes_of(reply);
  answer.linearizable = reply.linearizable();
  answer.newer_waits = reply.newer_waits();
  if (ChunkHash hash; reply.hashed_bytes() <= kChunkSizeMax && parse_chunk_hash(reply.hash(), hash)) answer.hashed = {reply.hashed_bytes(), hash};
  if (reply.hashed_bytes() <= kChunkSizeMax && !reply.keyed_hash().empty())
    answer.keyed = {reply.hashed_bytes(), reply.keyed_hash()};
  for (const wire::ChunkRef& chunk : reply.chunks()) {
    ChunkHash hash;
    if (chunk.size() == 0 || chunk.size() > kChunkSizeMax || !parse_chunk_hash(chunk.hash(), hash)) break;
    answer.chunks.push_back({chunk.size(), hash});
  }
  return answer;
}

}  // namespace

Version missing_at_primary(const wire::Location& location, Version present) {
  const Version lacked = from_wire(location.lacked());
  const bool is_older = location.newest_absent() && present.epoch > lacked.epoch && present <= from_wire(location.announced());
  return present && (lacked > present || is_older) ? lacked : Version{};
}

Session::Session(Env& env, SessionOptions options)
    : env_(env),
      options_(std::move(options)),
      numbers_(env.random.next() | 1),
      links_(env, options_.user, numbers_.client(), options_.name_nodes),
      awake_(env),
      name_nodes_(&awake_, &links_, options_.name_nodes, options_.timeout),
      account_(env, &options_, &links_, &name_nodes_, &numbers_, [this] { locations_.forget_all(); },
               [this](std::string text) { note(std::move(text)); }),
      locations_(env, &account_, &name_nodes_, [this](std::string text) { note(std::move(text)); }),
      seen_(env, &locations_, &links_, [this](std::string text) { note(std::move(text)); }),
      primary_(&awake_, &options_, &links_, &name_nodes_, &locations_, &numbers_),
      halves_(&awake_, &options_, &links_, &locations_, &seen_),
      dropping_(env.executor) {
  links_.on_authorities(options_.on_authorities);
  links_.on_distrust(options_.believes_anew);
  name_nodes_.on_unreached(options_.why_no_name_node);
  name_nodes_.on_known(options_.on_name_nodes);
  name_nodes_.on_heard(options_.on_name_node_heard);
}

// The name node knows nothing of a version that was never announced, so its refusal does not tell of that one's loss.
Task<Error> Session::with_loss(std::string path, Error refusal) {
  if (refusal.code != Code::kNotFound || !locations_.knows(path)) co_return refusal;
  auto locating = locations_.find(path, wire::RIGHT_WRITE);
  const auto location = co_await locating;
  const Version saw = location && location->pending() ? seen_.newest(location->file_id()) : Version{};
  if (!saw) co_return refusal;
  const Seen::Forgotten forgotten = co_await seen_.forget_if_gone(std::move(path), location->file_id());
  if (forgotten == Seen::Forgotten::kLost) refusal.message += lost_words(saw);
  co_return refusal;
}

Task<Result<wire::VersionReply>> Session::change_file(ActingPrimary::Call call) {
  const std::string path = call.path;
  const wire::MessageType call_type = call.type;
  auto calling = primary_.call(std::move(call));
  auto answer = co_await calling;
  if (!answer) co_return std::unexpected(co_await with_loss(path, std::move(answer).error()));
  wire::VersionReply reply;
  if (!reply.ParseFromString(answer->reply.message)) co_return std::unexpected(garbled());
  reply.set_file_id(answer->location.file_id());
  // A checkpoint changes nothing.
  const bool names = call_type == wire::CHECKPOINT;
  const bool builds_on_parent = call_type == wire::APPEND || call_type == wire::UNDO;
  const Version base = names ? from_wire(reply.version()) : builds_on_parent ? from_wire(reply.parent()) : Version{};
  auto comparing = changed(path, reply, names ? "the checkpoint names version " + from_wire(reply.version()).to_string() : "",
                           missing_at_primary(answer->location, base));
  co_await comparing;
  co_return reply;
}

// Every answer about a version that this session made comes by here.
Task<void> Session::changed(std::string path, wire::VersionReply reply, std::string now, Version missing) {
  primary_.written(reply.file_id());
  return seen_.answered({.path = std::move(path),
                         .file_id = reply.file_id(),
                         .epoch = std::max(reply.epoch(), reply.version().epoch()),
                         .version = from_wire(reply.version()),
                         .parent = from_wire(reply.parent()),
                         .now = std::move(now),
                         .missing = missing});
}

// Whatever is answered but a version that is new enough: ask as ever.
template <class ReplyMessage, class Request>
Task<std::optional<Session::Named<ReplyMessage>>> Session::ask_by_name(std::string path, wire::MessageType type,
                                                                       Request request, Duration patience, std::optional<Hedges::One>* of_many) {
  KnownFolders* folders = locations_.folders();
  if (options_.read_from != ReadFrom::kPrimary || locations_.knows_now(path)) co_return std::nullopt;
  KnownFolders::Start start;
  const wire::Location* place = folders->place_of(path, &start);
  if (place == nullptr && of_many) {
    co_await folders->told_of(path);
    place = folders->place_of(path, &start);
  }
  if (place != nullptr && of_many && !links_.connected_to(place->primary().address())) {
    const wire::Endpoint primary = place->primary();
    co_await links_.reach_soon(primary.address(), patience);
    if (!links_.connected_to(primary.address())) folders->was_silent(primary.server());
    place = folders->place_of(path, &start);
  }
  // To dial may take long.
  if (place == nullptr || !links_.connected_to(place->primary().address())) co_return std::nullopt;
  Named<ReplyMessage> answer;
  answer.epoch = place->epoch();
  answer.server = place->primary().server();
  request.set_epoch(place->epoch());
  describe(*place, &request);
  const Instant silent_at = env_.clock.now() + patience;
  auto calling = [&] {
    if constexpr (std::is_same_v<Request, wire::ReadRequest>) {
      if (of_many) return gathered_.read(place->primary(), std::move(request), patience, of_many);
    }
    return links_.call(place->primary(), type, request.SerializeAsString(), {}, patience);
  }();
  auto outcome = co_await calling;
  using End = KnownFolders::End;
  if (!outcome.result || !answer.message.ParseFromString(outcome.result->message)) {
    if (!outcome.result && may_pass(outcome.result.error().code) && env_.clock.now() >= silent_at) {
      folders->was_silent(answer.server);
    } else {
      folders->ended(path, start, End::kNotFound);
    }
    co_return std::nullopt;
  }
  const uint64_t file_id = answer.message.file_id();
  const bool new_enough = from_wire(answer.message.version()) >= seen_.newest(file_id);
  folders->ended(path, start, new_enough ? End::kFound : End::kNotFound, file_id);
  if (!new_enough) co_return std::nullopt;
  answer.body = std::move(outcome.result->body);
  co_return answer;
}

template <class ReplyMessage, class Request>
Task<Result<ReplyMessage>> Session::look_at(std::string path, wire::MessageType type, Request request, FileId* file) {
  FileId any = kNoFile;
  if (file == nullptr) file = &any;
  Halves::Question question{
      .type = type, .message = {}, .of_version = false, .patience = 2 * options_.hedge_after, .file = *file};
  // To count the words of a large text takes a while.
  if constexpr (requires { request.count_words(); }) question.patience *= request.count_words() ? 10 : 1;
  if constexpr (requires { request.in_folder(); }) {
    question.by_name = true;
    auto asking = ask_by_name<ReplyMessage>(path, type, request, question.patience);
    if (auto found = co_await asking; found && (*file == kNoFile || number(*file) == found->message.file_id())) {
      *file = FileId{found->message.file_id()};
      auto comparing = seen_.answered({.path = std::move(path),
                                       .file_id = found->message.file_id(),
                                       .epoch = found->epoch,
                                       .version = from_wire(found->message.version())});
      co_await comparing;
      co_return std::move(found->message);
    }
  }
  bool of_newest = true;  // Not an older page, nor what a tag names.
  if constexpr (requires { request.before(); }) of_newest = !from_wire(request.before());
  if constexpr (requires { request.tag(); }) of_newest = request.tag().empty();
  question.message = [request, of_newest, this](const wire::Location& location, uint64_t epoch) {
    Request filled = request;
    filled.set_epoch(epoch);
    describe(location, &filled);
    const wire::VersionNumber at_least = to_wire(of_newest ? seen_.newest(location.file_id()) : Version{});
    if constexpr (requires { filled.mutable_at_least(); }) *filled.mutable_at_least() = at_least;
    return filled.SerializeAsString();
  };
  auto looking = halves_.ask(path, std::move(question));
  auto looked = co_await looking;
  if (!looked) co_return std::unexpected(std::move(looked).error());
  ReplyMessage message;
  if (!message.ParseFromString(looked->reply.message)) co_return std::unexpected(garbled());
  const wire::Location& location = looked->location;
  *file = FileId{location.file_id()};
  Seen::Answer answer{.path = path,
                      .file_id = location.file_id(),
                      .epoch = location.epoch(),
                      .certain = message.linearizable(),
                      .backup_preferred = options_.read_from != ReadFrom::kPrimary};
  if constexpr (requires { message.version(); }) {
    answer.version = from_wire(message.version());
  } else {
    answer.now = "this is the past without it";
    if constexpr (requires { message.entries(); }) {
      if (message.entries_size() > 0) answer.version = from_wire(message.entries(0).version());
      answer.missing = missing_at_primary(location, answer.version);
    }
  }
  if (looked->lost && of_newest) {
    note("note: version " + looked->lost.to_string() + " of " + printable(path) +
         ", which you saw, was lost with a disk (EVENTS and INFO tell)");
  }
  if (of_newest) {
    auto comparing = seen_.answered(std::move(answer));
    co_await comparing;
  }
  bool may_be_old = !message.linearizable();
  if constexpr (requires { request.tag(); })
    may_be_old = may_be_old && request.tag().empty();  // What a tag names stays the same.
  if constexpr (requires { message.entries(); }) may_be_old = may_be_old && of_newest;  // Once for all pages.
  if (may_be_old) note("note: " + looked->server + " answered, which may not know the newest");
  co_return message;
}

// ---- Names -------------------------------------------------------------------------

template <class Request>
Task<void> Session::change_one(wire::MessageType type, Request request,
                               std::optional<Result<wire::ChangeReply>>* done) {
  auto changing = change(type, std::move(request));
  *done = co_await changing;
}

Task<std::vector<Result<wire::ChangeReply>>> Session::change_names(wire::ChangeNamesRequest request) {
  std::vector<Result<wire::ChangeReply>> outcomes;
  *request.mutable_request() = next_request();
  *request.mutable_tree() = locations_.tree();
  locations_.forget_all();
  Result<wire::ChangeNamesReply> reply = fail(Code::kInvalid, "");
  const bool moves = std::ranges::any_of(request.changes(), &wire::ChangeNamesRequest::Change::has_move);
  if (changes_names_ && (moves_names_ || !moves)) {
    auto asking = ask<wire::ChangeNamesReply>(static_cast<wire::MessageType>(wire::CHANGE_NAMES),
                                              request.SerializeAsString());
    reply = co_await asking;
    locations_.forget_all();
  }
  if (!reply && reply.error().code == Code::kUnavailable) locations_.folders()->pause();
  if (reply && reply->changes_size() != request.changes_size()) reply = std::unexpected(garbled());
  const Code code = reply ? Code{} : reply.error().code;
  if (code == Code::kInvalid || code == Code::kDenied) {
    // So refuses a name node that does not know the call, or no moves in it.
    (moves ? moves_names_ : changes_names_) = false;
    std::vector<std::optional<Result<wire::ChangeReply>>> done(static_cast<size_t>(request.changes_size()));
    TaskGroup one_by_one(env_.executor);
    for (size_t i = 0; i < done.size(); ++i) {
      const auto& one = request.changes(static_cast<int>(i));
      if (one.has_create_folder())
        one_by_one.spawn(change_one(wire::CREATE_FOLDER, one.create_folder(), &done[i]));
      if (one.has_create_link()) one_by_one.spawn(change_one(wire::CREATE_LINK, one.create_link(), &done[i]));
      if (one.has_set_attributes())
        one_by_one.spawn(change_one(wire::SET_ATTRIBUTES, one.set_attributes(), &done[i]));
      if (one.has_remove()) one_by_one.spawn(change_one(wire::REMOVE, one.remove(), &done[i]));
      if (one.has_move()) one_by_one.spawn(change_one(wire::MOVE, one.move(), &done[i]));
    }
    auto ended = one_by_one.join();
    co_await ended;
    for (auto& one : done) outcomes.push_back(*std::move(one));
    co_return outcomes;
  }
  for (int i = 0; i < request.changes_size(); ++i) {
    if (!reply) {
      outcomes.push_back(std::unexpected(reply.error()));
    } else if (auto* one = reply->mutable_changes(i); one->code() != 0) {
      outcomes.push_back(fail(code_from_number(one->code()), std::move(*one->mutable_text())));
    } else {
      locations_.folders()->changed(one->reply().raft_index());
      outcomes.push_back(std::move(*one->mutable_reply()));
    }
  }
  co_return outcomes;
}

// ---- Files -------------------------------------------------------------------------

Task<Result<wire::VersionReply>> Session::create(std::string path) {
  wire::PutRequest request;
  *request.mutable_request() = numbers_.next();
  request.set_exclusive(true);
  ActingPrimary::Call call{
      std::move(path), wire::LocateRequest::EXCLUSIVE, wire::PUT, primary_.filled(request), {}, true};
  return change_file(std::move(call));
}

Task<Result<wire::VersionReply>> Session::put(std::string path, Bytes content, Attributes attributes) {
  CHECK(content.size() <= kChunkSizeMax);
  wire::PutRequest request;
  *request.mutable_request() = numbers_.next();
  put_attributes(request, attributes);
  ActingPrimary::Call call{std::move(path),    wire::LocateRequest::IF_MISSING,
                           wire::PUT,          primary_.filled(std::move(request)),
                           std::move(content), true};
  return change_file(std::move(call));
}

Task<void> Session::go_on(PutFiles::File* file) {
  ActingPrimary::Call call{file->path,               wire::LocateRequest::IF_MISSING,
                           wire::PUT,                primary_.filled(std::move(file->request)),
                           std::move(file->content), true};
  call.made = file->made;
  call.sent_to = file->sent_to;
  call.sent_at = file->sent_at;
  auto putting = change_file(std::move(call));
  file->done = co_await putting;
}

Task<void> Session::upload_changed(PutFiles::File* file) {
  HeldSource source(std::move(file->content));
  file->done = co_await upload(file->path, &source, {.attributes = attributes_of(file->request), .likely_same = true});
}

Task<void> Session::give_up(PutFiles::File* file, const PutFiles::File* like) {
  if (file->made != 0 && file->sent_to == 0) co_await primary_.remove_unborn(file->made);
  file->done = std::unexpected(
      given_up_alike(like->done->error(), printable(like->path), printable(file->path), file->sent_to != 0));
}

// One goes ahead, and finds out when their pair takes writes again. If each asked the name node ten times a
// second, a few trees would keep heartbeats out.
Task<void> Session::go_on_in_turns(std::vector<PutFiles::File*> files) {
  constexpr size_t kPutAgainAtOnce = 32;
  const PutFiles::File* unanswered = nullptr;
  size_t at_once = puts_.calls ? 1 : files.size();
  for (std::span left(files); !left.empty(); at_once = unanswered ? left.size() : kPutAgainAtOnce) {
    const auto some = left.first(std::min(at_once, left.size()));
    left = left.subspan(some.size());
    TaskGroup putting(env_.executor);
    for (PutFiles::File* file : some) putting.spawn(unanswered ? give_up(file, unanswered) : go_on(file));
    co_await putting.join();
    const auto is_unanswered = [](const auto* file) { return !*file->done && nobody_answered(file->done->error()); };
    if (std::ranges::all_of(some, is_unanswered)) unanswered = some.front();
  }
}

Task<std::vector<Result<wire::VersionReply>>> Session::put_files(std::vector<SmallFile> files) {
  PutFiles together(env_, &account_, &locations_, &primary_, &numbers_, &puts_);
  auto putting = together.run(std::move(files));
  std::vector<PutFiles::File> begun = co_await putting;
  std::map<std::string, std::vector<PutFiles::File*>> left;  // By their pairs.
  TaskGroup alone(env_.executor);
  for (PutFiles::File& file : begun) {
    if (file.changed_inside) {
      alone.spawn(upload_changed(&file));
    } else if (!file.done) {
      left[file.pair].push_back(&file);
    } else if (*file.done) {
      auto comparing = changed(file.path, **file.done);
      co_await comparing;
    }
  }
  for (auto& [pair, of_pair] : left) alone.spawn(go_on_in_turns(std::move(of_pair)));
  auto ended = alone.join();
  co_await ended;
  std::vector<Result<wire::VersionReply>> outcomes;
  for (PutFiles::File& file : begun) outcomes.push_back(*std::move(file.done));
  co_return outcomes;
}

Task<Result<wire::VersionReply>> Session::append(std::string path, Bytes content) {
  CHECK(content.size() <= kChunkSizeMax);
  wire::AppendRequest request;
  *request.mutable_request() = numbers_.next();
  ActingPrimary::Call call{std::move(path),          wire::LocateRequest::LOOK_UP, wire::APPEND,
                           primary_.filled(request), std::move(content),           true};
  return change_file(std::move(call));
}

Task<Result<wire::VersionReply>> Session::append_text(std::string path, Bytes text, std::string encoding) {
  CHECK(text.size() <= kChunkSizeMax);
  wire::AppendRequest request;
  *request.mutable_request() = numbers_.next();
  request.set_typed(true);
  request.set_encoding(std::move(encoding));
  ActingPrimary::Call call{std::move(path),          wire::LocateRequest::LOOK_UP, wire::APPEND,
                           primary_.filled(request), std::move(text),              true};
  return change_file(std::move(call));
}

// A pipe may take hours to give its first bytes.
Task<void> Session::stay_logged_in(std::string path) {
  while (true) {
    co_await sleep_for(env_, kSignOfLifeEvery);
    (void)co_await locations_.look_up(path, true);
  }
}

Task<Result<wire::VersionReply>> Session::upload(std::string path, Source* source, UploadOptions options) {
  TaskGroup keeping(env_.executor);
  keeping.spawn(stay_logged_in(path));
  const uint32_t in_one_piece = options.likely_same ? kUnchunkedMax + 1 : kChunkSizeMax;  // Anything shorter.
  auto reading = source->read(0, in_one_piece);
  auto first = co_await reading;
  keeping.cancel();
  if (!first) co_return std::unexpected(std::move(first).error());
  const bool has_all = first->size() < in_one_piece;
  bool is_one_piece = has_all;
  if (is_one_piece && options.looks_first && first->size() > kUnchunkedMax && tries_to_patch_small()) {
    const auto there = co_await locations_.find(path, wire::RIGHT_WRITE);
    if (!there && there.error().code == Code::kUnavailable) co_return std::unexpected(there.error());
    is_one_piece = !there || there->pending();
  }
  if (is_one_piece) {
    auto small =
        options.append ? append(path, *std::move(first)) : put(path, *std::move(first), options.attributes);
    auto done = co_await small;
    if (done && options.progress) options.progress(done->size_bytes());
    co_return done;
  }
  HeldSource held(has_all ? *std::move(first) : Bytes());
  first = Bytes();
  Upload upload(&awake_, &options_, &locations_, &primary_, &numbers_, &hasher_, has_all ? &held : source, std::move(options));
  auto uploading = upload.run(path);
  auto done = co_await uploading;
  if (done) {
    if (done->size_bytes() < kChunkSizeMax) puts_.luck.note(upload.has_spared());
    co_await locations_.note_if_moved(path, done->file_id());
    auto comparing = changed(path, *done);
    co_await comparing;
  }
  co_return done;
}

Task<Result<wire::StatReply>> Session::stat(std::string path, bool count_words, FileId* file) {
  FileId any = kNoFile;
  if (file == nullptr) file = &any;
  wire::StatRequest request;
  request.set_count_words(count_words);
  request.set_checkpoints_apart(true);
  auto asking = look_at<wire::StatReply>(path, wire::STAT, std::move(request), file);
  auto stat = co_await asking;
  if (!stat || !stat->checkpoints_apart()) co_return stat;
  auto listing = checkpoints(std::move(path), "", file);
  CO_ASSIGN_OR_RETURN(auto all, co_await listing);
  stat->mutable_checkpoints()->Swap(all.mutable_checkpoints());
  co_return stat;
}

Task<Result<ReadAnswer>> Session::read(std::string path, ReadWant want) {
  CHECK(want.length <= kChunkSizeMax);
  Halves::Question question{.type = wire::READ,
                            .message = {},
                            .of_version = static_cast<bool>(want.version),
                            .by_name = true,
                            .patience = options_.hedge_after,
                            .file = want.file};
  // A read inside a download only fills a window: asking twice early would only double the load.
  if (want.version) question.patience *= 8;
  wire::ReadRequest range;
  range.set_offset(want.offset);
  range.set_length(want.length);
  range.set_hashed(want.hashed);
  if (want.key && want.hashed) range.set_hash_key(Bytes(want.key->bytes()));
  range.set_listed(want.listed);
  range.set_body_max(want.body_max);
  if (want.sums) *range.mutable_sums() = *std::exchange(want.sums, std::nullopt);
  range.set_counts_zeros(static_cast<bool>(want.version));
  range.set_tells_hole(want.hole && want.version);
  std::optional<Hedges::One> hedge;
  if (!want.version) {
    auto asking = ask_by_name<wire::ReadReply>(path, wire::READ, range, question.patience, want.of_many ? &hedge : nullptr);
    if (auto found = co_await asking) {
      ReadAnswer answer = read_answer(found->message);
      answer.bytes = std::move(found->body);
      answer.file = FileId{found->message.file_id()};
      answer.server = std::move(found->server);
      auto comparing = seen_.answered({.path = std::move(path),
                                       .file_id = found->message.file_id(),
                                       .epoch = found->epoch,
                                       .version = answer.version});
      co_await comparing;
      co_return answer;
    }
  }
  question.message = [range, want, this](const wire::Location& location, uint64_t epoch) {
    wire::ReadRequest request = range;
    request.set_epoch(epoch);
    describe(location, &request);
    if (want.version) {
      *request.mutable_version() = to_wire(want.version);
    } else {
      *request.mutable_at_least() = to_wire(seen_.newest(location.file_id()));
    }
    return request.SerializeAsString();
  };
  auto looking = halves_.ask(path, std::move(question));
  auto looked = co_await looking;
  if (hedge) hedge->won();
  if (!looked) co_return std::unexpected(std::move(looked).error());
  wire::ReadReply reply;
  if (!reply.ParseFromString(looked->reply.message)) co_return std::unexpected(garbled());
  if (!want.version) {
    auto comparing = seen_.answered({.path = std::move(path),
                                     .file_id = looked->location.file_id(),
                                     .epoch = std::max(looked->location.epoch(), reply.version().epoch()),
                                     .version = from_wire(reply.version()),
                                     .certain = reply.linearizable(),
                                     .backup_preferred = options_.read_from != ReadFrom::kPrimary});
    co_await comparing;
  }
  ReadAnswer answer = read_answer(reply);
  if (reply.zeros() > want.length) co_return std::unexpected(garbled());
  answer.hole = reply.hole();
  answer.left_out = reply.left_out();
  answer.copied = runs_of(reply.patch());
  answer.counted = reply.zeros() > 0;
  answer.bytes = answer.counted ? Bytes(reply.zeros(), '\0') : std::move(looked->reply.body);
  answer.file = FileId{looked->location.file_id()};
  answer.server = std::move(looked->server);
  answer.lost = looked->lost;
  answer.beside = looked->beside;
  const Version announced = from_wire(looked->location.announced());
  answer.outdated = !want.version && announced > answer.version;
  if (answer.outdated && looked->location.newest_absent()) answer.newer_away = announced;
  const Version lacked = missing_at_primary(looked->location, answer.version);
  if (!want.version && lacked) answer.newer_away = lacked;
  co_return answer;
}

// ---- The past ------------------------------------------------------------------------

Task<Result<wire::VersionReply>> Session::undo(std::string path) {
  wire::UndoRequest request;
  *request.mutable_request() = numbers_.next();
  ActingPrimary::Call call{
      std::move(path), wire::LocateRequest::LOOK_UP, wire::UNDO, primary_.filled(request), {}, true};
  return change_file(std::move(call));
}

Task<Result<wire::VersionReply>> Session::checkpoint(std::string path, std::string tag) {
  wire::CheckpointRequest request;
  *request.mutable_request() = numbers_.next();
  request.set_tag(std::move(tag));
  ActingPrimary::Call call{
      std::move(path), wire::LocateRequest::LOOK_UP, wire::CHECKPOINT, primary_.filled(request), {}, true};
  return change_file(std::move(call));
}

Task<Result<wire::VersionReply>> Session::set_mode(std::string path, uint32_t mode, FileId file, Version newest) {
  wire::SetModeRequest request;
  *request.mutable_request() = numbers_.next();
  request.set_mode(mode);
  request.set_expected_file(number(file));
  *request.mutable_expected() = to_wire(newest);
  ActingPrimary::Call call{
      std::move(path), wire::LocateRequest::LOOK_UP, wire::SET_MODE, primary_.filled(request), {}, true};
  return change_file(std::move(call));
}

Task<Result<wire::VersionReply>> Session::revert(std::string path, std::string tag) {
  wire::RevertRequest request;
  *request.mutable_request() = numbers_.next();
  request.set_tag(std::move(tag));
  ActingPrimary::Call call{
      std::move(path), wire::LocateRequest::LOOK_UP, wire::REVERT, primary_.filled(request), {}, true};
  return change_file(std::move(call));
}

Task<Result<wire::ListCheckpointsReply>> Session::checkpoints(std::string path, std::string tag, FileId* file) {
  FileId any = kNoFile;
  if (file == nullptr) file = &any;
  wire::ListCheckpointsRequest request;
  request.set_tag(std::move(tag));
  request.set_after("");
  for (wire::ListCheckpointsReply all;;) {
    auto asking = look_at<wire::ListCheckpointsReply>(path, wire::LIST_CHECKPOINTS, request, file);
    CO_ASSIGN_OR_RETURN(auto page, co_await asking);
    all.set_linearizable(page.linearizable() && (request.after().empty() || all.linearizable()));
    all.mutable_checkpoints()->MergeFrom(page.checkpoints());
    if (!page.more() || page.checkpoints().empty()) co_return all;
    request.set_after(page.checkpoints().rbegin()->tag());
  }
}

Task<Result<wire::HistoryReply>> Session::history(std::string path, Version before, FileId* file) {
  wire::HistoryRequest request;
  *request.mutable_before() = to_wire(before);
  request.set_limit(kHistoryPage);
  return look_at<wire::HistoryReply>(std::move(path), wire::HISTORY, std::move(request), file);
}

// ---- Editing a sentence --------------------------------------------------------------

Task<Result<Session::Edit>> Session::edit_open(std::string path, uint64_t sentence,
                                               std::optional<Edit> before, std::string encoding) {
  wire::EditOpenRequest request;
  request.set_sentence(sentence);
  request.set_encoding(std::move(encoding));
  if (before) {
    request.set_sentence(before->opened.sentence());
    *request.mutable_version() = before->opened.version();
    request.set_session(before->opened.session());
    request.set_counting(before->opened.counting());
    if (before->opened.has_place()) *request.mutable_place() = before->opened.place();
  }
  ActingPrimary::Call call{path, wire::LocateRequest::LOOK_UP, wire::EDIT_OPEN, primary_.filled(request), {},
                           false};
  if (before) call.follows = before->location.file_id();
  auto calling = primary_.call(std::move(call));
  auto answer = co_await calling;
  if (!answer) co_return std::unexpected(co_await with_loss(path, std::move(answer).error()));
  Edit edit;
  if (!edit.opened.ParseFromString(answer->reply.message)) co_return std::unexpected(garbled());
  edit.path = std::move(path);
  edit.location = std::move(answer->location);
  edit.connection = links_.connection_to(edit.location.primary().address());
  // One that tells no counting would put UTF-8 into the file.
  if (!request.encoding().empty() && edit.opened.counting() == 0) {
    const std::string server = edit.location.primary().server();
    auto dropping = edit_drop_now(std::move(edit));
    co_await dropping;
    co_return fail(Code::kInvalid, "the program of " + server + " does not know --encoding; upgrade it");
  }
  const Version version = from_wire(edit.opened.version());
  auto comparing = seen_.answered({.path = edit.path,
                                   .file_id = edit.location.file_id(),
                                   .epoch = edit.location.epoch(),
                                   .version = version,
                                   .now = "this sentence is of version " + version.to_string(),
                                   .missing = missing_at_primary(edit.location, version)});
  co_await comparing;
  co_return edit;
}

// Over a later connection the server knows the sentence no more, which is no conflict with anybody.
Task<CallOutcome> Session::call_for_edit(Edit edit, wire::MessageType type, Bytes message) {
  auto outcome = co_await primary_.call_at(edit.path, edit.location, type, std::move(message), {});
  const bool refused = !outcome.result && outcome.result.error().code == Code::kConflict;
  if (refused && links_.connection_to(edit.location.primary().address()) != edit.connection)
    co_return CallOutcome{fail(Code::kUnavailable, "its connection was lost")};
  co_return outcome;
}

Task<CallOutcome> Session::edit_insert(Edit edit, uint64_t word, Bytes content) {
  wire::EditInsertRequest request;
  request.set_word(word);
  request.set_content(std::move(content));
  return edit_insert(std::move(edit), std::move(request));
}

Task<CallOutcome> Session::edit_insert(Edit edit, wire::EditInsertRequest request) {
  request.set_session(edit.opened.session());
  return call_for_edit(std::move(edit), wire::EDIT_INSERT, request.SerializeAsString());
}

Task<CallOutcome> Session::edit_commit(Edit edit, wire::RequestNumber number) {
  wire::EditCommitRequest request;
  request.set_session(edit.opened.session());
  *request.mutable_request() = number;
  // The sentence was opened a while ago: what its folder says now counts, and the old capability may be over.
  const std::string opened_as = edit.path;
  auto locating = locations_.follow(&edit.path, edit.location.file_id(), wire::RIGHT_WRITE);
  auto located = co_await locating;
  // Its server does not hear of the removal of its folder.
  if (!located && (located.error().code == Code::kDenied || located.error().code == Code::kNotFound))
    co_return CallOutcome{std::unexpected(located.error()), false};
  const bool same = located && located->epoch() == edit.location.epoch();
  wire::Location location = same ? *located : edit.location;
  if (located) location.set_durability(located->durability());
  if (!located && located.error().code != Code::kUnauthenticated) locations_.note_no_answer(edit.path);
  Bytes message = primary_.filled(request)(location);
  auto outcome = co_await call_for_edit(edit, wire::EDIT_COMMIT, std::move(message));
  wire::VersionReply reply;
  if (outcome.result && reply.ParseFromString(outcome.result->message)) {
    if (edit.path != opened_as) co_await locations_.note_if_moved(opened_as, edit.location.file_id());
    reply.set_file_id(edit.location.file_id());  // As in every answer about a version.
    auto comparing = changed(edit.path, reply);
    co_await comparing;
    outcome.result->message = reply.SerializeAsString();
  }
  co_return outcome;
}

Task<Result<wire::VersionReply>> Session::edit_committed(Edit edit, wire::RequestNumber number) {
  wire::EditCommitRequest request;
  request.set_session(edit.opened.session());
  *request.mutable_request() = number;
  ActingPrimary::Call call{
      edit.path, wire::LocateRequest::LOOK_UP, wire::EDIT_COMMIT, primary_.filled(request), {}, true};
  call.follows = edit.location.file_id();
  call.asks_whether_done = true;
  return change_file(std::move(call));
}

Task<Status> Session::edit_abort(Edit edit) {
  wire::EditAbortRequest request;
  request.set_session(edit.opened.session());
  auto outcome = co_await links_.call(edit.location.primary(), wire::EDIT_ABORT, request.SerializeAsString(), {}, 2s);
  // A server that is gone has dropped the edit too.
  if (!outcome.result && !may_pass(outcome.result.error().code)) {
    co_return std::unexpected(std::move(outcome.result.error()));
  }
  co_return Status{};
}

Task<void> Session::edit_drop_now(Edit edit) {
  auto aborting = edit_abort(std::move(edit));
  static_cast<void>(co_await aborting);
}

void Session::edit_drop(Edit edit) { dropping_.spawn(edit_drop_now(std::move(edit))); }

// The connection to a server that hangs stays open.
Task<bool> Session::edit_lost(Edit edit) {
  constexpr Duration kLate = 2s;
  for (Instant since = env_.clock.now() + kAskWritersEvery;; since = env_.clock.now()) {
    const auto loss = co_await links_.lost(edit.location.primary().address(), edit.connection, edit.opened.session(), since, kLate);
    if (loss != Links::Loss::kSilence) co_return loss == Links::Loss::kSession;
    if (co_await locations_.has_moved(edit.path, edit.location)) co_return false;
  }
}

}  // namespace understudy::client
