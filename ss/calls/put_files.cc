// PUT of many small files in one request. Each is let in, written and answered as by a PUT of its own;
// together they wait for the disk, and for a second holder.
#include <fmt/format.h>

#include "common/crypto/keyed_hash.h"
#include "common/wire/progress.h"
#include "common/wire/trees.pb.h"
#include "ss/calls/answers.h"
#include "ss/calls/client_calls.h"
#include "ss/links/announcer.h"
#include "ss/links/sync_writes.h"

namespace understudy {
namespace {

constexpr int kPutAtOnceMax = 1000;
// No connection counts them. Beyond this the contents are asked for, which it does count.
constexpr uint64_t kKeptBytesMax = 32 << 20;

Status check_sizes(const wire::PutFilesRequest& request, size_t body_size) {
  if (request.files().empty()) return fail(Code::kInvalid, "no file is named");
  uint64_t bytes = 0, kept = 0;
  for (const auto& file : request.files()) {
    if (file.kept() > file.size()) return fail(Code::kInvalid, "more of a file is kept than it has");
    bytes += file.size() - file.kept();
    kept += file.kept();
  }
  if (bytes != body_size)
    return fail(Code::kInvalid, fmt::format("contents of {} bytes in a body of {}", bytes, body_size));
  if (request.files_size() > kPutAtOnceMax)
    return fail(Code::kInvalid, fmt::format("at most {} files are put at once", kPutAtOnceMax));
  if (kept > 0 && bytes + kept > kChunkSizeMax)
    return fail(Code::kInvalid,
                fmt::format("with what is kept, at most {} bytes are put at once", kChunkSizeMax));
  return {};
}

}  // namespace

struct ClientCalls::Kept {
  Kept() = default;
  Kept(const Kept&) = delete;
  ~Kept() {
    if (counted_in != nullptr) *counted_in -= bytes;
  }
  Status admitted;
  std::optional<Bytes> content;
  uint64_t bytes = 0;
  uint64_t* counted_in = nullptr;
};

Task<void> ClientCalls::find_kept(const wire::PutFilesRequest* request, int place, Asker asker, Kept* kept) {
  const auto& file = request->files(place);
  const auto key = HashKey::parse(request->hash_key());
  wire::PutRequest put = file.put();
  kept->admitted = admit(&put, Right::kWrite, &asker);
  if (!key || !kept->admitted) co_return;
  const FileId id{put.file_id()};
  const auto newest = state_->store->info(id, {});
  if (!newest || newest->size_bytes != file.kept() || kept_bytes_ + file.kept() > kKeptBytesMax) co_return;
  kept->bytes = file.kept();
  kept->counted_in = &kept_bytes_;
  kept_bytes_ += file.kept();
  auto bytes = co_await state_->store->read(id, newest->version, 0, file.kept());
  if (bytes && bytes->size() == file.kept() && key->hash(*bytes) == file.kept_hash())
    kept->content = *std::move(bytes);
}

// Anybody's count, because they go in order over the same line.
Task<void> ClientCalls::tell_of_pushes(Peer* peer) {
  while (true) {
    const Instant before = state_->sync_writes->small_push_held_at();
    co_await sleep_for(state_->env, Progress::kToldEvery);
    if (state_->sync_writes->small_push_held_at() != before) peer->notify(wire::PROGRESS, {});
  }
}

Task<Result<Reply>> ClientCalls::put_files(wire::PutFilesRequest request, Asker asker, Bytes body) {
  CO_RETURN_IF_ERROR(check_sizes(request, body.size()));
  std::vector<std::optional<Result<VersionInfo>>> done(static_cast<size_t>(request.files_size()));
  asker.of_many |= done.size() > kFewAtOnce;
  asker.is_told = asker.peer != nullptr && client(asker.peer).hears_progress;
  std::vector<size_t> offsets{0};
  std::vector<Kept> kept(done.size());
  std::vector<bool> wants_all(done.size());
  TaskGroup putting(state_->env.executor), finding(state_->env.executor);
  PutOffChanges::Batch batch(&state_->put_off, [&](size_t i) {
    if (asker.peer && asker.peer->closed()) {
      done[i] = fail(Code::kUnavailable, "the connection is gone");
      return;
    }
    auto* file = request.mutable_files(static_cast<int>(i));
    if (!kept[i].admitted) {
      done[i] = std::unexpected(kept[i].admitted.error());
      return;
    }
    // Also if a later change of the file has come before that was read.
    if (file->kept() > 0 && !kept[i].content) {
      wants_all[i] = true;
      done[i] = fail(Code::kConflict, "what was to be kept is not here; send all of it");
      return;
    }
    Bytes content = std::move(kept[i].content).value_or(Bytes());
    content.append(body, offsets[i], offsets[i + 1] - offsets[i]);
    Asker own = asker;
    own.kept_bytes = file->kept();
    putting.spawn(put_one(file->mutable_put(), std::move(own), std::move(content), &done[i]));
  });
  for (const auto& file : request.files()) {
    offsets.push_back(offsets.back() + file.size() - file.kept());
    batch.add(FileId{file.put().file_id()});
  }
  for (int i = 0; i < request.files_size(); ++i) {
    if (request.files(i).kept() > 0)
      finding.spawn(find_kept(&request, i, asker, &kept[static_cast<size_t>(i)]));
  }
  co_await finding.join();
  co_await state_->announcer->keeps_up();
  co_await state_->store->takes_more(body.size());
  batch.begin_rest();
  Bytes().swap(body);
  TaskGroup telling(state_->env.executor);
  if (asker.is_told) telling.spawn(tell_of_pushes(asker.peer));
  auto ended = putting.join();
  co_await ended;
  wire::PutFilesReply reply;
  for (size_t i = 0; i < done.size(); ++i) {
    // The others may have taken longer than the lease.
    const Epoch epoch{request.files(static_cast<int>(i)).put().epoch()};
    const auto told = changes_.told(epoch, *std::move(done[i]));
    auto* file = reply.add_files();
    if (told) {
      *file->mutable_version() = version_message(*state_, *told);
    } else {
      file->set_code(static_cast<uint32_t>(told.error().code));
      file->set_text(told.error().message);
      file->set_wants_all(wants_all[i]);
    }
  }
  co_return make_reply(reply);
}

}  // namespace understudy
