#include "client/session/upload.h"

#include <fmt/format.h>

#include <set>

#include "client/session/chunked_source.h"
#include "client/session/patience.h"
#include "client/session/upload_patches.h"
#include "common/base/chunk_hash.h"
#include "common/base/path.h"
#include "common/base/zeros.h"
#include "common/env/env_util.h"
#include "common/wire/convert.h"
#include "common/wire/trees.pb.h"

namespace understudy::client {
namespace {

// A server that is cut from the name nodes takes chunks to the end, though the other half acts by then.
constexpr Duration kLookForPrimaryEvery = std::chrono::seconds(2);
// Moves and hand-backs wait no longer for an upload of which nothing has come for two minutes.
constexpr Duration kStagedAgainEvery = std::chrono::minutes(1);
// How often it begins anew before it gives up.
constexpr int kRestartsMax = 5;
// Photos arrive one after the other, so that the second copy of one is made while the next comes.
constexpr uint64_t kChunksInLineTurn = 24;
constexpr uint64_t kNameOfChunkBytes = 512;  // On the line, about.
constexpr uint64_t kNamesAsOneChunk = 16;    // Among those that are under way.
constexpr uint64_t kNamesAsKnownChunk = 4;   // One that is likely not to travel.

bool is_same_place(const wire::Location& now, const wire::Location& before) {
  return now.file_id() == before.file_id() && now.epoch() != 0 &&
         now.primary().server() == before.primary().server() &&
         now.primary().address() == before.primary().address();
}

template <class Request>
Request in_place_of(const wire::StageRequest& stage, const ChunkHash& hash) {
  Request request;
  request.set_file_id(stage.file_id());
  request.set_epoch(stage.epoch());
  request.set_upload_id(stage.upload_id());
  request.set_index(stage.index());
  request.set_capability(stage.capability());
  request.set_hash(Bytes(hash.view()));
  return request;
}

}  // namespace

Upload::Upload(Awake* awake, const SessionOptions* session, Locations* locations, ActingPrimary* primary,
               RequestNumbers* numbers, ChunkHasher* hasher, Source* source, UploadOptions options)
    : env_(awake->env()),
      awake_(awake),
      session_(session),
      locations_(locations),
      primary_(primary),
      numbers_(numbers),
      hasher_(hasher),
      source_(source),
      options_(std::move(options)),
      upload_id_(env_.random.next() | 1) {}

struct Upload::Chunk {
  uint64_t size() const { return zeros + data.size(); }
  Bytes bytes() const { return zeros > 0 ? Bytes(zeros, '\0') : data; }
  Bytes data;
  uint32_t zeros = 0;  // Of a zero chunk, which has no data.
  uint64_t offset = 0;
  std::optional<ChunkHash> lacked{};  // The server has said that the file has no chunk of this hash.
  std::optional<CallOutcome>
      unanswered{};  // Of a question about it. To send it would only take that long again.
};

struct Upload::Staging {
  explicit Staging(Env& env) : window(env.executor, kStagedAtOnce * kNamesAsOneChunk), tasks(env.executor) {}
  uint64_t chunks = 0;
  uint64_t size_bytes = 0;
  uint64_t staged_bytes = 0;
  bool known_first = false;  // The file may have some of the chunks: those need not travel.
  bool last_was_known = false;
  std::set<uint32_t> zeros;              // The sizes of the zero chunks that are staged.
  bool takes_known = true;               // An older server does not know STAGE_KNOWN.
  bool takes_runs = false;               // Of zero chunks, in one STAGE_KNOWN.
  std::optional<UploadPatches> patches;  // Nothing: changed chunks go whole.
  uint64_t staged_chunks = 0;
  uint64_t turn = 0;  // On the line.
  uint64_t hashed_turn = 0;
  Bytes first;  // Chunk.
  // A long upload outlives the capability that it began with, and the epoch too while the same server acts.
  wire::Location location;
  Instant capability_until{};
  Instant look_at{};
  std::optional<Error> failed;  // MOVED: all again at another server.
  Semaphore window;
  TaskGroup tasks;  // Last: its tasks use the rest.
};

// How many of `count` places are staged with that chunk; none if the file does not have it. `stage` and
// `chunk` outlive the call.
Task<uint32_t> Upload::stage_known(std::string path, wire::Location location, const wire::StageRequest* stage,
                                   Chunk* chunk, uint32_t count, Staging* staging) {
  ChunkHash hash;
  if (chunk->zeros > 0) {
    hash = zero_chunk_hash(chunk->zeros);
  } else {
    auto hashing = hasher_->hash(chunk->data, /*whole=*/true);
    const ChunkRefInfo ref = (co_await hashing)[0].ref();
    hash = ref.hash;
    if (staging->patches) staging->patches->hashed(chunk->offset, ref);
  }
  auto request = in_place_of<wire::StageKnownRequest>(*stage, hash);
  request.set_size(static_cast<uint32_t>(chunk->size()));
  request.set_repeats(count - 1);
  auto outcome =
      co_await primary_->call_at(path, location, wire::STAGE_KNOWN, request.SerializeAsString(), {});
  // Whatever else is wrong shows when it is sent.
  if (!outcome.result && outcome.result.error().code == Code::kInvalid) staging->takes_known = false;
  if (!outcome.result && outcome.result.error().code == Code::kNotFound) chunk->lacked = hash;
  if (!outcome.result && outcome.result.error().code == Code::kUnavailable) chunk->unanswered = outcome;
  if (!outcome.result) co_return 0;
  has_spared_ = true;
  if (staging->patches && chunk->zeros == 0) staging->patches->was_known();
  wire::StageReply reply;
  staging->takes_runs = reply.ParseFromString(outcome.result->message) && reply.takes_runs();
  const uint32_t staged = staging->takes_runs ? count : 1;
  if (chunk->zeros > 0) staging->zeros.insert(chunk->zeros);
  staging->staged_bytes += staged * chunk->size();
  if (options_.progress) options_.progress(staging->staged_bytes);
  co_return staged;
}

Task<CallOutcome> Upload::stage_patch(std::string path, wire::Location location,
                                      const wire::StageRequest* stage, ChunkHash hash,
                                      const ChunkPatch* patch) {
  auto request = in_place_of<wire::StagePatchRequest>(*stage, hash);
  *request.mutable_patch() = patch->patch;
  return primary_->call_at(std::move(path), std::move(location), wire::STAGE_PATCH,
                           request.SerializeAsString(), patch->added);
}

Task<void> Upload::stage_chunk(std::string path, wire::Location location, uint64_t index, Chunk chunk,
                               uint32_t count, uint64_t weight, std::unique_ptr<LineWindow::Share> share,
                               bool of_line, Staging* staging) {
  wire::StageRequest request;
  request.set_file_id(location.file_id());
  request.set_upload_id(upload_id_);
  const bool zeros = chunk.zeros > 0;
  const uint64_t turn = staging->turn;
  bool just_missed = false;
  bool may_patch = !of_line && staging->patches;
  std::optional<ChunkPatch> patch;
  Patience patience(awake_, session_->timeout, printable(path), false);
  for (uint32_t done = 0; done < count && !staging->failed;) {
    request.set_index(index + done);
    if (env_.clock.now() >= staging->look_at) {
      staging->look_at = env_.clock.now() + kLookForPrimaryEvery;
      if (co_await locations_->has_moved(path, staging->location)) {
        locations_->doubt(path, Code::kMoved);
        staging->capability_until = {};
      }
    }
    if (env_.clock.now() >= staging->capability_until) {
      staging->capability_until = env_.clock.now() + kSignOfLifeEvery;
      auto locating = locations_->follow(&path, location.file_id(), wire::RIGHT_WRITE);
      auto now = co_await locating;
      if (!now && (now.error().code == Code::kDenied || now.error().code == Code::kUnauthenticated)) {
        if (!staging->failed)
          staging->failed = std::move(now).error();  // What it could do was taken away since.
        break;
      }
      if (now && is_same_place(*now, location)) {
        staging->location = *std::move(now);
      } else if (now && now->epoch() > location.epoch()) {
        if (!staging->failed)
          staging->failed =
              Error{Code::kMoved, location.primary().server() + " is not acting primary any more"};
        break;
      }
    }
    location = staging->location;
    request.set_epoch(location.epoch());
    request.set_capability(location.capability());
    if (!std::exchange(just_missed, false) && staging->takes_known &&
        (staging->known_first || staging->zeros.contains(chunk.zeros))) {
      const uint32_t staged = co_await stage_known(path, location, &request, &chunk, count - done, staging);
      if (!zeros) staging->last_was_known = staged > 0;
      if (staged > 0) {
        if (of_line) share->went_unused();
        done += staged;
        continue;
      }
    }
    if (!chunk.unanswered && may_patch && chunk.lacked) {
      const Instant began = awake_->now();
      auto made = co_await staging->patches->make(path, location, chunk.offset, &chunk.data);
      may_patch = !made;
      if (made) {
        patience.queued_for(awake_->now() - began);
        patch = *std::move(made);
      } else {
        chunk.unanswered = {std::unexpected(made.error())};
      }
    }
    if (!chunk.unanswered && !std::exchange(of_line, true)) {
      // The first share is held meanwhile: it bounds what waits in memory.
      const Instant began = awake_->now();
      may_patch = false;
      share = co_await primary_->line_to(location)->take(patch ? patch->bytes() : chunk.size(), turn);
      patience.queued_for(awake_->now() - began);
      just_missed = true;
      continue;  // Its capability may be old by now.
    }
    const uint64_t staged_before = staging->staged_chunks;
    CallOutcome outcome;
    if (chunk.unanswered) {
      outcome = *std::exchange(chunk.unanswered, std::nullopt);
    } else {
      auto sending =
          patch ? stage_patch(path, location, &request, *chunk.lacked, &*patch)
                : primary_->call_at(path, location, wire::STAGE, request.SerializeAsString(), chunk.bytes());
      outcome = co_await sending;
    }
    if (outcome.result) {
      wire::StageReply reply;
      if (reply.ParseFromString(outcome.result->message) && reply.staged() < staged_before &&
          !staging->failed)
        staging->failed = Error{Code::kMoved, location.primary().server() + " has lost what was sent"};
      staging->staged_chunks = std::max<uint64_t>(staging->staged_chunks, reply.staged());
      staging->staged_bytes += chunk.size();
      has_spared_ |= patch.has_value();
      if (zeros) staging->zeros.insert(chunk.zeros);
      staging->takes_runs = reply.takes_runs();
      if (options_.progress) options_.progress(staging->staged_bytes);
      ++done;
      continue;
    }
    patience.queued_for(outcome.queued);
    Error error = std::move(outcome.result.error());
    if (patch && wants_it_whole(error)) {
      patch.reset();
      share.reset();
      of_line = false;
      just_missed = true;
      continue;
    }
    // Its time was over when it came there: this process slept, or all is slow.
    const bool expired = error.code == Code::kUnauthenticated;
    const bool outdated = expired || error.message.ends_with(kHasAnotherKey);
    if (outdated && request.capability() == staging->location.capability()) {
      staging->capability_until = {};
      locations_->doubt(path, error.code);
    }
    if (expired || error.code == Code::kMoved) {
      // A pair to which partitions move begins another epoch, and its server keeps what was staged.
      locations_->doubt(path, error.code);
      auto locating = locations_->follow(&path, location.file_id(), wire::RIGHT_WRITE);
      auto now = co_await locating;
      if (now && is_same_place(*now, location) && now->epoch() > location.epoch()) {
        staging->location = *std::move(now);
        continue;
      }
      // Not before: to an older name node a file that was moved is not there either.
      if (!now && now.error().code == Code::kNotFound) error = {Code::kMoved, now.error().message};
    }
    if (error.code == Code::kUnavailable || error.code == Code::kUnauthenticated) {
      bool moved = co_await locations_->has_moved(path, location);
      if (moved) {
        error.code = Code::kMoved;
      } else {
        auto going_on = patience.again(error.message);
        if (co_await going_on) continue;
        error = patience.error();
        primary_->line_to(location)->let_all_in();
        primary_->hashed_at(location)->let_all_in();
      }
    }
    if (!staging->failed) staging->failed = std::move(error);
  }
  staging->window.release(weight);
}

// While the source pauses, as a pipe may for hours, look-ups keep the session and a pending name, and the
// first chunk is staged again now and then. Whatever is wrong shows when the next chunk is sent.
Task<void> Upload::keep_alive(std::string path, wire::Location location, const Staging* staging) {
  for (Instant due = env_.clock.now() + kStagedAgainEvery;;) {
    const uint64_t before = staging->staged_bytes;
    co_await sleep_for(env_, kSignOfLifeEvery);
    const auto now = co_await locations_->follow(&path, location.file_id(), wire::RIGHT_WRITE);
    if (staging->staged_bytes != before) due = env_.clock.now() + kStagedAgainEvery;
    if (!now || !is_same_place(*now, location) || staging->first.empty() || env_.clock.now() < due) continue;
    due = env_.clock.now() + kStagedAgainEvery;
    wire::StageRequest request;
    request.set_file_id(now->file_id());
    request.set_upload_id(upload_id_);
    request.set_epoch(now->epoch());
    request.set_capability(now->capability());
    (void)co_await primary_->call_at(path, *now, wire::STAGE, request.SerializeAsString(), staging->first);
  }
}

// For the next `count` places. Returns once it is on its way.
Task<void> Upload::stage_next(std::string path, wire::Location location, Chunk chunk, uint32_t count,
                              Staging* staging) {
  const bool by_name = staging->zeros.contains(chunk.zeros) && staging->takes_known;
  const bool asks_first = chunk.zeros == 0 && staging->known_first && staging->takes_known;
  const uint64_t weight = by_name && count == 1                   ? 1
                          : asks_first && staging->last_was_known ? kNamesAsKnownChunk
                                                                  : kNamesAsOneChunk;
  auto room = staging->window.acquire(weight);
  co_await room;
  LineWindow* line = primary_->line_to(location);
  LineWindow* hashed = primary_->hashed_at(location);
  if (staging->chunks == 0 || staging->chunks % kChunksInLineTurn == kChunksInLineTurn - 1) {
    staging->turn = line->next_turn();
    staging->hashed_turn = hashed->next_turn();
  }
  auto taking = asks_first ? hashed->take(chunk.size(), staging->hashed_turn)
                           : line->take(by_name ? kNameOfChunkBytes : chunk.size(), staging->turn);
  auto share = co_await taking;
  if (staging->failed) co_return;
  if (staging->chunks == 0) staging->first = chunk.bytes();
  chunk.offset = std::exchange(staging->size_bytes, staging->size_bytes + count * chunk.size());
  const uint64_t index = std::exchange(staging->chunks, staging->chunks + count);
  const bool first_zeros = chunk.zeros > 0 && !staging->zeros.contains(chunk.zeros);
  auto sending = stage_chunk(path, location, index, std::move(chunk), count, weight, std::move(share),
                             /*of_line=*/!asks_first, staging);
  if (first_zeros) {
    co_await sending;  // The next ones can go by name only once this one is there.
  } else {
    staging->tasks.spawn(std::move(sending));
  }
}

// The chunks are cut where the content says, so that what is there already is not stored again.
Task<Status> Upload::stage_all(std::string path, wire::Location location, Staging* staging) {
  ChunkedSource source(env_, source_);
  TaskGroup keeping(env_.executor);
  keeping.spawn(keep_alive(path, location, staging));
  while (!staging->failed) {
    CO_ASSIGN_OR_RETURN(std::vector<Bytes> chunks, co_await source.next());
    if (chunks.empty()) break;
    bool zeros = false;
    for (size_t i = 0; i < chunks.size() && !staging->failed; ++i) {
      Chunk chunk = is_zero_chunk(chunks[i]) ? Chunk{.zeros = static_cast<uint32_t>(chunks[i].size())}
                                             : Chunk{.data = std::move(chunks[i])};
      zeros = chunk.zeros == kChunkSizeMax;
      co_await stage_next(path, location, std::move(chunk), 1, staging);
    }
    // Only behind zeros: some file systems write all that is pending before they tell of holes.
    for (uint64_t left = zeros ? source.pass_hole() : 0; left > 0 && !staging->failed;) {
      const auto count =
          static_cast<uint32_t>(std::min<uint64_t>(left, staging->takes_runs ? kZeroChunksInRun : 1));
      co_await stage_next(path, location, {.zeros = kChunkSizeMax}, count, staging);
      left -= count;
    }
  }
  auto ended = staging->tasks.join();
  co_await ended;
  if (staging->failed) co_return std::unexpected(*staging->failed);
  co_return Status{};
}

Task<Result<wire::VersionReply>> Upload::run(std::string path) {
  wire::CommitRequest commit;
  *commit.mutable_request() = numbers_->next();
  commit.set_append(options_.append);
  put_attributes(commit, options_.attributes);
  auto create = options_.append ? wire::LocateRequest::LOOK_UP : wire::LocateRequest::IF_MISSING;
  auto create_request = numbers_->next();
  commit.set_upload_id(upload_id_);
  Patience patience(awake_, session_->timeout, printable(path), true);
  std::optional<wire::Location> staged_at;
  uint64_t sent_to = 0;  // The file that may have the content: a repeat goes to no other.
  const std::string given = path;
  uint64_t begun = 0;  // The file that it made, or for which chunks have arrived.
  std::string reason;  // Why the attempt before did not end it.
  for (int restarts = 0; restarts <= kRestartsMax;) {
    Result<wire::Location> located = fail(Code::kNotFound, "");
    if (begun != 0) located = co_await locations_->follow(&path, begun, wire::RIGHT_WRITE);
    if (!located && located.error().code == Code::kNotFound) {
      path = given;
      if (std::exchange(begun, 0) != 0 && !options_.append && !patience.sent()) {
        create = wire::LocateRequest::IF_MISSING;
        create_request = numbers_->next();
      }
      located = co_await locations_->find(path, create, create_request, wire::RIGHT_WRITE);
    }
    if (!located && patience.outslept_name(located.error()) && !options_.append) {
      create = wire::LocateRequest::IF_MISSING;
      create_request = numbers_->next();
      located = co_await locations_->find(path, create, create_request, wire::RIGHT_WRITE);
    }
    if (!located) co_return std::unexpected(patience.unless_sent(std::move(located).error()));
    wire::Location location = *std::move(located);
    if (sent_to != 0 && location.file_id() != sent_to) {
      co_return std::unexpected(
          patience.unless_sent({Code::kConflict, printable(path) + ": another file has that name by now"}));
    }
    if (location.created()) {
      create = wire::LocateRequest::LOOK_UP;
      begun = made_ = location.file_id();
      primary_->name_made(made_);
    }
    Code refused = Code::kUnavailable;
    const std::string broken_off_by =
        std::exchange(reason, "no server of " + location.pair() + " takes writes now");
    bool reachable = location.epoch() != 0 && !location.primary().address().empty();
    if (reachable && (!staged_at || staged_at->file_id() != location.file_id())) {
      Staging staging(env_);
      // Also a file without a version may have chunks: of an upload that was broken off, or sent ahead.
      staging.known_first = !location.created() && (!options_.append || restarts > 0);
      // On one machine a chunk is sent sooner than its patch is made.
      if (staging.known_first && !options_.append && !is_loopback(location.primary().address()))
        staging.patches.emplace(env_, primary_, source_->size_bytes());
      staging.location = location;
      staging.capability_until = env_.clock.now() + kSignOfLifeEvery;
      staging.look_at = env_.clock.now() + kLookForPrimaryEvery;
      const Instant began = awake_->now();
      auto stage = stage_all(path, location, &staging);
      auto staged = co_await stage;
      if (staging.staged_bytes > 0) begun = location.file_id();
      if (staged) {
        staged_at = location = staging.location;
        commit.set_chunk_count(staging.chunks);
        commit.set_size_bytes(staging.size_bytes);
        patience.progressed();
        // Its server hears neither of the removal of its folder, nor of a new durability.
        auto now = co_await locations_->glance(path, location);
        if (!now && now.error().code != Code::kNotFound)
          now = co_await locations_->follow(&path, location.file_id(), wire::RIGHT_WRITE);
        if (now) location.set_durability(now->durability());
        if (!now && now.error().code != Code::kNotFound)
          co_return std::unexpected(patience.unless_sent(std::move(now).error()));
        if (!now) {
          staged_at.reset();
          ++restarts;
          reason = "its file was deleted";
          locations_->doubt(path, Code::kNotFound);
          if (!options_.append && !patience.sent()) create = wire::LocateRequest::IF_MISSING;
          create_request = numbers_->next();
          continue;
        }
      } else if (!may_pass(staged.error().code)) {
        if (made_ != 0 && !patience.sent()) co_await primary_->remove_unborn(made_);
        auto wording = locations_->refusal(std::move(staged).error(), path, location);
        co_return std::unexpected(patience.unless_sent(co_await wording));
      } else if (staged.error().code == Code::kUnavailable) {
        // Its own patience is at its end, or the source cannot be read again.
        if (!staging.failed && !broken_off_by.empty())
          staged.error().message =
              "the upload was broken off (" + broken_off_by + "), and " + staged.error().message;
        if (made_ != 0 && !patience.sent()) co_await primary_->remove_unborn(made_);
        co_return std::unexpected(patience.unless_sent(std::move(staged).error()));
      } else {
        // While a hand-over lasts nothing is taken, and that is waited for like anything else.
        if (staging.staged_bytes > 0) {
          ++restarts;
          patience.progressed();
        } else {
          patience.queued_for(awake_->now() - began);  // Each chunk had a patience of its own.
        }
        refused = staged.error().code;
        reason = std::move(staged.error().message);
      }
    }
    if (reachable && staged_at && staged_at->file_id() == location.file_id()) {
      commit.set_file_id(location.file_id());
      commit.set_epoch(location.epoch());
      commit.set_durability(primary_->durability_for(location));
      commit.set_capability(location.capability());
      commit.set_sent_ms_ago(static_cast<uint64_t>(patience.sent_ago() / std::chrono::milliseconds(1)));
      auto outcome = co_await primary_->call_at(path, location, wire::COMMIT, commit.SerializeAsString(), {});
      if (outcome.result) {
        wire::VersionReply reply;
        if (!reply.ParseFromString(outcome.result->message)) co_return std::unexpected(garbled());
        reply.set_file_id(location.file_id());
        co_return reply;
      }
      patience.queued_for(outcome.queued);
      Error& error = outcome.result.error();
      if (error.message == kLostBeforeSecondCopy)
        co_return std::unexpected(to_put_anew(std::move(error), path));
      if (error.code == Code::kNotFound) {
        // Chunks are missing there (another server, or started anew), or the file is gone.
        staged_at.reset();
        ++restarts;
      } else if (!may_pass(error.code)) {
        if (made_ != 0 && !patience.sent()) co_await primary_->remove_unborn(made_);
        auto wording = locations_->refusal(std::move(error), path, location);
        co_return std::unexpected(patience.unless_sent(co_await wording));
      } else if (outcome.sent) {
        patience.was_sent();
        create = wire::LocateRequest::LOOK_UP;
        sent_to = location.file_id();
      }
      refused = error.code;
      reason = with_path(std::move(error.message), location.file_id(), path);
    }
    locations_->doubt(path, refused);
    if (restarts > kRestartsMax) {
      reason = fmt::format("the upload was broken off {} times, last at {} ({}); see EVENTS", restarts,
                           location.primary().server(), reason);
    }
    primary_->share_attempts(&patience, location);
    auto going_on = patience.again(reason);
    if (!co_await going_on) break;
  }
  if (made_ != 0 && !patience.sent()) co_await primary_->remove_unborn(made_);
  co_return std::unexpected(patience.error());
}

}  // namespace understudy::client
