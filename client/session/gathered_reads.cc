#include "client/session/gathered_reads.h"

#include <algorithm>

#include "client/session/awake.h"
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
// Then all turn elsewhere, also if those before them have got nothing there yet.
constexpr Duration kSilenceMax = 5s;
// Its disk may only be too slow for a batch.
constexpr Duration kAloneAfterLate = 10s;
constexpr Duration kAloneAfterRefusal = 10min;

}  // namespace

bool GatheredReads::Batch::takes(const wire::Endpoint& to, const wire::ReadRequest& request) const {
  const wire::ReadRequest& first = reads.front()->request;
  return request.capability() == first.capability() && request.epoch() == first.epoch() &&
         request.hashed() == first.hashed() && request.hash_key() == first.hash_key() &&
         to.address() == server.address();
}

Task<CallOutcome> GatheredReads::read(wire::Endpoint server, wire::ReadRequest request, Duration patience,
                                      std::optional<Hedges::One>* hedge) {
  const auto read = std::make_shared<Read>(std::move(request), env_.clock.now(), Notifier(env_.executor));
  gather(server, read);
  AtServer& at = servers_[server.address()];
  while (!read->outcome) {
    const Instant now = env_.clock.now(),
                  overdue = links_->overdue_at(server.address(), read->asked, patience);
    if (now >= overdue && at.hedges.lets_go(links_->heard_at(server.address()), now - patience, hedge)) {
      if (links_->heard_at(server.address()) > now - patience)
        at.alone_until = std::max(at.alone_until, now + kAloneAfterLate);
      co_return CallOutcome{fail(Code::kUnavailable, server.server() + " does not answer"), true};
    }
    const Instant look = now >= overdue ? now + Hedges::kLookForRoomEvery : overdue;
    co_await wait_until(env_, &read->ended, AnswerFlow::next_look(look, now, patience));
  }
  co_return *std::move(read->outcome);
}

void GatheredReads::gather(const wire::Endpoint& server, std::shared_ptr<Read> read) {
  const AtServer& at = servers_[server.address()];
  if (env_.clock.now() < at.alone_until) return tasks_.spawn(send_alone(server, std::move(read)));
  auto batch =
      std::ranges::find_if(gathering_, [&](const Batch& one) { return one.takes(server, read->request); });
  if (batch == gathering_.end()) batch = gathering_.insert(batch, Batch{.server = server});
  batch->bytes += read->request.length();
  batch->name_bytes += read->request.in_folder().name().size();
  batch->reads.push_back(std::move(read));
  // A quiet server has to show soon that it is there. Once answers flow it has longer.
  const size_t reads_max = std::min(at.under_way + 1, kReadsInBatch);
  if (batch->reads.size() >= reads_max || batch->bytes >= kBytesInBatch ||
      batch->name_bytes >= kNamesReadAtOnceBytesMax / 2) {
    tasks_.spawn(send(std::move(*batch)));
    gathering_.erase(batch);
  } else if (!std::exchange(sends_soon_, true)) {
    tasks_.spawn(send_soon());
  }
}

Task<void> GatheredReads::send_soon() {
  co_await sleep_for(env_, kGatherFor);
  sends_soon_ = false;
  for (Batch& batch : std::exchange(gathering_, {})) tasks_.spawn(send(std::move(batch)));
}

Task<void> GatheredReads::send(Batch batch) {
  // Nobody waits for those any more.
  std::erase_if(batch.reads, [](const auto& read) { return read.use_count() == 1; });
  if (batch.reads.size() > 1) {
    wire::ReadFilesRequest request;
    std::string name;
    for (const auto& read : batch.reads) {
      add_read(&request, &name, read->request);
      read->asked = env_.clock.now();
    }
    AtServer& at = servers_[batch.server.address()];
    at.under_way += batch.reads.size();
    auto outcome =
        co_await links_->call(batch.server, wire::READ_FILES, request.SerializeAsString(), {}, kSilenceMax);
    at.under_way -= batch.reads.size();
    if (outcome.result && hand_out(*std::move(outcome.result), batch.reads)) co_return;
    const Error error = outcome.result ? garbled() : outcome.result.error();
    if (error.code != Code::kInvalid) {
      for (const auto& read : batch.reads) end(read.get(), {std::unexpected(error), outcome.sent});
      co_return;
    }
    // So refuses a server that does not know the call.
    at.alone_until = env_.clock.now() + kAloneAfterRefusal;
  }
  for (auto& read : batch.reads) tasks_.spawn(send_alone(batch.server, std::move(read)));
}

Task<void> GatheredReads::send_alone(wire::Endpoint server, std::shared_ptr<Read> read) {
  AtServer& at = servers_[server.address()];
  read->asked = env_.clock.now();
  ++at.under_way;
  end(read.get(),
      co_await links_->call(server, wire::READ, read->request.SerializeAsString(), {}, kSilenceMax));
  --at.under_way;
}

void GatheredReads::end(Read* read, CallOutcome outcome) {
  read->outcome = std::move(outcome);
  read->ended.notify_all();
}

// False, and nobody has got anything: it is garbled.
bool GatheredReads::hand_out(Reply reply, const Reads& reads) {
  wire::ReadFilesReply message;
  if (!message.ParseFromString(reply.message) || message.files_size() != std::ssize(reads)) return false;
  uint64_t bytes = 0;
  for (const auto& file : message.files()) bytes += file.size();
  if (bytes != reply.body.size()) return false;
  size_t at = 0;
  for (int i = 0; const auto& read : reads) {
    auto* file = message.mutable_files(i++);
    Bytes body = reply.body.substr(std::exchange(at, at + file->size()), file->size());
    if (file->code() == 0) {
      end(read.get(), {Reply{std::move(*file->mutable_read()), std::move(body)}, true});
    } else {
      end(read.get(), {fail(code_from_number(file->code()), std::move(*file->mutable_text())), true});
    }
  }
  return true;
}

}  // namespace understudy::client
