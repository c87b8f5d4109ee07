#include "client/session/gathered_reads.h"

#include <algorithm>

#include "client/session/patience.h"
#include "common/env/env_util.h"
#include "common/wire/read_files.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

// A tree has several such batches under way, so that both ends have work.
constexpr size_t kReadsInBatch = 64;
constexpr uint64_t kBytesInBatch = 256 << 10;
// The files of an answer are written one by one, and each makes room for a read.
constexpr Duration kGatherFor = 2ms;
// Its disk may only be too slow for a batch.
constexpr Duration kAloneAfterSilence = 10s;
constexpr Duration kAloneAfterRefusal = 10min;

}  // namespace

bool GatheredReads::Batch::takes(const wire::Endpoint& to, const wire::ReadRequest& request) const {
  const wire::ReadRequest& first = reads.front().request;
  return request.capability() == first.capability() && request.epoch() == first.epoch() &&
         request.hashed() == first.hashed() && request.hash_key() == first.hash_key() &&
         to.address() == server.address();
}

bool GatheredReads::goes_alone(const Address& address) const {
  const auto alone = alone_until_.find(address);
  return alone != alone_until_.end() && env_.clock.now() < alone->second;
}

Task<CallOutcome> GatheredReads::read(const wire::Endpoint& server, wire::ReadRequest request,
                                      Duration patience) {
  if (goes_alone(server.address()))
    return links_->call(server, wire::READ, request.SerializeAsString(), {}, patience);
  auto batch = std::ranges::find_if(gathering_, [&](const Batch& one) { return one.takes(server, request); });
  if (batch == gathering_.end()) batch = gathering_.insert(batch, Batch{.server = server});
  batch->bytes += request.length();
  batch->name_bytes += request.in_folder().name().size();
  const Promise<CallOutcome> done(env_.executor);
  batch->reads.emplace_back(std::move(request), patience, done);
  auto waiting = [](Future<CallOutcome> outcome) -> Task<CallOutcome> {
    co_return co_await outcome;
  }(done.future());
  // A quiet server has to show within `patience` that it is there. Once answers flow it has longer.
  const size_t reads_max = std::min(under_way_ + 1, kReadsInBatch);
  if (batch->reads.size() >= reads_max || batch->bytes >= kBytesInBatch ||
      batch->name_bytes >= kNamesReadAtOnceBytesMax / 2) {
    tasks_.spawn(send(std::move(*batch)));
    gathering_.erase(batch);
  } else if (!std::exchange(sends_soon_, true)) {
    tasks_.spawn(send_soon());
  }
  return waiting;
}

Task<void> GatheredReads::send_soon() {
  co_await sleep_for(env_, kGatherFor);
  sends_soon_ = false;
  for (Batch& batch : std::exchange(gathering_, {})) tasks_.spawn(send(std::move(batch)));
}

Task<void> GatheredReads::send(Batch batch) {
  std::erase_if(batch.reads, [](const Read& read) { return read.done.is_abandoned(); });
  if (batch.reads.size() > 1) {
    wire::ReadFilesRequest request;
    std::string name;
    for (const Read& read : batch.reads) add_read(&request, &name, read.request);
    under_way_ += batch.reads.size();
    auto outcome = co_await links_->call(batch.server, wire::READ_FILES, request.SerializeAsString(), {},
                                         batch.reads.front().patience);
    under_way_ -= batch.reads.size();
    if (outcome.result && hand_out(*std::move(outcome.result), &batch.reads)) co_return;
    const Error error = outcome.result ? garbled() : outcome.result.error();
    if (error.code == Code::kUnavailable)
      alone_until_[batch.server.address()] = env_.clock.now() + kAloneAfterSilence;
    if (error.code != Code::kInvalid) {
      for (const Read& read : batch.reads) read.done.set({std::unexpected(error), outcome.sent});
      co_return;
    }
    // So refuses a server that does not know the call.
    alone_until_[batch.server.address()] = env_.clock.now() + kAloneAfterRefusal;
  }
  for (Read& read : batch.reads) tasks_.spawn(send_alone(batch.server, std::move(read)));
}

Task<void> GatheredReads::send_alone(wire::Endpoint server, Read read) {
  ++under_way_;
  read.done.set(
      co_await links_->call(server, wire::READ, read.request.SerializeAsString(), {}, read.patience));
  --under_way_;
}

// False, and nobody has got anything: it is garbled.
bool GatheredReads::hand_out(Reply reply, std::vector<Read>* reads) {
  wire::ReadFilesReply message;
  if (!message.ParseFromString(reply.message) || message.files_size() != std::ssize(*reads)) return false;
  uint64_t bytes = 0;
  for (const auto& file : message.files()) bytes += file.size();
  if (bytes != reply.body.size()) return false;
  size_t at = 0;
  for (int i = 0; const Read& read : *reads) {
    auto* file = message.mutable_files(i++);
    Bytes body = reply.body.substr(std::exchange(at, at + file->size()), file->size());
    if (file->code() == 0) {
      read.done.set({Reply{std::move(*file->mutable_read()), std::move(body)}, true});
    } else {
      read.done.set({fail(code_from_number(file->code()), std::move(*file->mutable_text())), true});
    }
  }
  return true;
}

}  // namespace understudy::client
