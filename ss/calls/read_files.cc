// READ of many small files in one request. Each is found and answered as by a READ of its own; they share
// the capability, and the room for their answer.
#include "common/wire/read_files.h"

#include "common/wire/answer_room.h"
#include "ss/calls/client_calls.h"

namespace understudy {
namespace {

constexpr uint64_t kBytesOfARead = 2 << 10;  // Its coroutines, about.

using Reads = std::vector<std::optional<Result<Reply>>>;

Task<void> keep(Task<Result<Reply>> reading, std::optional<Result<Reply>>* done_outliving) {
  *done_outliving = co_await reading;
}

Reply all_in_one(const Reads& reads) {
  wire::ReadFilesReply message;
  Reply reply{.holds_no_secret = true};
  size_t bytes = 0;
  for (const auto& read : reads) bytes += *read ? (*read)->body.size() : 0;
  reply.body.reserve(bytes);
  for (const auto& read : reads) {
    auto* file = message.add_files();
    if (*read) {
      file->set_read((*read)->message);
      file->set_size(static_cast<uint32_t>((*read)->body.size()));
      reply.body += (*read)->body;
    } else {
      file->set_code(static_cast<uint32_t>(read->error().code));
      file->set_text(read->error().message);
    }
  }
  reply.message = message.SerializeAsString();
  return reply;
}

}  // namespace

Task<Result<Reply>> ClientCalls::read_files(std::vector<wire::ReadRequest> requests, Asker asker) {
  CO_RETURN_IF_ERROR(admit(&requests.front(), Right::kRead, &asker));
  uint64_t bytes = 0, unfolded = 0;
  for (const wire::ReadRequest& request : requests) {
    bytes += request.length() + kBytesOfARead;
    // Its line for the audit trail waits too.
    unfolded += 2 * (sizeof request + request.in_folder().name().size());
  }
  AnswerRoom room(asker.peer, bytes + unfolded);
  if (!room.try_take()) {
    // Its reader decides how long this takes, and may lose its access meanwhile.
    CO_RETURN_IF_ERROR(co_await room.take(unfolded));
    CO_RETURN_IF_ERROR(admit(&requests.front(), Right::kRead, &asker));
  }
  asker.reads_many = true;
  Reads reads(requests.size());
  TaskGroup reading(state_->env.executor);
  for (size_t i = 0; i < reads.size(); ++i)
    reading.spawn(keep(read_admitted(std::move(requests[i]), asker), &reads[i]));
  co_await reading.join();
  co_return all_in_one(reads);
}

}  // namespace understudy
