// PUT of many small files in one request. Each is let in, written and answered as by a PUT of its own;
// together they wait for the disk, and for a second holder.
#include <fmt/format.h>

#include "common/wire/trees.pb.h"
#include "ss/calls/answers.h"
#include "ss/calls/client_calls.h"
#include "ss/links/announcer.h"

namespace understudy {
namespace {

constexpr int kPutAtOnceMax = 1000;

}  // namespace

Task<Result<Reply>> ClientCalls::put_files(wire::PutFilesRequest request, Asker asker, Bytes body) {
  if (request.files().empty()) co_return fail(Code::kInvalid, "no file is named");
  uint64_t bytes = 0;
  for (const auto& file : request.files()) bytes += file.size();
  if (bytes != body.size())
    co_return fail(Code::kInvalid, fmt::format("contents of {} bytes in a body of {}", bytes, body.size()));
  if (request.files_size() > kPutAtOnceMax)
    co_return fail(Code::kInvalid, fmt::format("at most {} files are put at once", kPutAtOnceMax));
  std::vector<std::optional<Result<VersionInfo>>> done(static_cast<size_t>(request.files_size()));
  asker.of_many |= done.size() > kFewAtOnce;
  std::vector<size_t> offsets{0};
  TaskGroup putting(state_->env.executor);
  PutOffChanges::Batch batch(&state_->put_off, [&](size_t i) {
    if (asker.peer && asker.peer->closed()) {
      done[i] = fail(Code::kUnavailable, "the connection is gone");
      return;
    }
    auto* file = request.mutable_files(static_cast<int>(i));
    putting.spawn(put_one(file->mutable_put(), asker, body.substr(offsets[i], file->size()), &done[i]));
  });
  for (const auto& file : request.files()) {
    offsets.push_back(offsets.back() + file.size());
    batch.add(FileId{file.put().file_id()});
  }
  co_await state_->announcer->keeps_up();
  co_await state_->store->takes_more();
  batch.begin_rest();
  Bytes().swap(body);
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
    }
  }
  co_return make_reply(reply);
}

}  // namespace understudy
