// The calls of ClientCalls that concern the past of a file.
#include <algorithm>

#include "common/base/path.h"
#include "ss/calls/answers.h"
#include "ss/links/sync_writes.h"
#include "ss/calls/client_calls.h"

namespace understudy {
namespace {

constexpr size_t kTagSizeMax = 255;

Status check_tag(const std::string& tag) {
  const bool control = std::ranges::any_of(tag, [](unsigned char c) { return c < 0x20 || c == 0x7f; });
  if (!tag.empty() && tag.size() <= kTagSizeMax && !control && is_valid_utf8(tag)) return {};
  return fail(Code::kInvalid, "a tag is 1 to 255 bytes of UTF-8 without control characters");
}

}  // namespace

Task<Result<Reply>> ClientCalls::undo(wire::UndoRequest request, Asker asker) {
  CO_RETURN_IF_ERROR(check_change_ids(request.file_id(), request.request()));
  Change change = change_of(request, wire::CHANGE_UNDO, asker);
  const ChangeGuard::Asked asked(change);
  auto done = co_await changes_.run(asked, Writers::kNone, state_->store->undo(std::move(change)));
  co_return version_reply(*state_, of_asker(std::move(done), asker.user));
}

Task<Result<Reply>> ClientCalls::revert(wire::RevertRequest request, Asker asker) {
  CO_RETURN_IF_ERROR(check_change_ids(request.file_id(), request.request()));
  CO_RETURN_IF_ERROR(check_tag(request.tag()));
  Change change = change_of(request, wire::CHANGE_REVERT, asker);
  change.tag = std::move(*request.mutable_tag());
  const ChangeGuard::Asked asked(change);
  auto done = co_await changes_.run(asked, Writers::kNone, state_->store->revert(std::move(change)));
  co_return version_reply(*state_, of_asker(std::move(done), asker.user));
}

Task<Result<Reply>> ClientCalls::set_mode(wire::SetModeRequest request, Asker asker) {
  CO_RETURN_IF_ERROR(check_change_ids(request.file_id(), request.request()));
  if (request.expected_file() != request.file_id()) co_return fail(Code::kConflict, "another file has that name by now");
  Change change = change_of(request, wire::CHANGE_PUT, asker);
  change.attributes.mode = request.mode() & kModeBits;
  change.expected = from_wire(request.expected());
  const ChangeGuard::Asked asked(change);
  auto done = co_await changes_.run(asked, Writers::kNone, state_->store->put_same(std::move(change)));
  co_return version_reply(*state_, of_asker(std::move(done), asker.user));
}

// Sentences may be open: no text changes.
Task<Result<Reply>> ClientCalls::checkpoint(wire::CheckpointRequest request, Asker asker) {
  CO_RETURN_IF_ERROR(check_change_ids(request.file_id(), request.request()));
  CO_RETURN_IF_ERROR(check_tag(request.tag()));
  Change change = change_of(request, wire::CHANGE_CHECKPOINT, asker);
  change.expected = from_wire(request.expected());
  change.rescued = asker.name_node;
  change.tag = std::move(*request.mutable_tag());
  const ChangeGuard::Asked asked(change);
  auto done = co_await changes_.run(asked, Writers::kBeside, state_->store->checkpoint(std::move(change)));
  co_return version_reply(*state_, done);
}

// The acting primary tells the past also without a version that the session saw; the session then says what is missing.
Task<Status> ClientCalls::may_tell_past(FileId file, Epoch epoch, Version at_least) {
  CO_ASSIGN_OR_RETURN(const bool linearizable, state_->fence.check_read(epoch, state_->env.clock.now()));
  CO_RETURN_IF_ERROR(co_await state_->sync_writes->settled(file));
  if (!linearizable && at_least) CO_RETURN_IF_ERROR(newest(file, at_least));
  co_return Status{};
}

Task<Result<Reply>> ClientCalls::list_checkpoints(wire::ListCheckpointsRequest request, Asker asker) {
  const Epoch epoch{request.epoch()};
  const FileId file{request.file_id()};
  CO_RETURN_IF_ERROR(co_await may_tell_past(file, epoch, from_wire(request.at_least())));
  CO_RETURN_IF_ERROR(state_->store->info(file, {}));
  CO_ASSIGN_OR_RETURN(auto checkpoints, co_await state_->store->checkpoints(file, request.tag()));
  wire::ListCheckpointsReply reply;
  CO_ASSIGN_OR_RETURN(const auto seen, co_await state_->past.since(file, asker.past_from_us));
  auto next = checkpoints.begin();
  if (!request.after().empty()) {
    next = std::ranges::find(checkpoints, request.after(), &wire::Checkpoint::tag);
    if (next == checkpoints.end() || !co_await seen.has(from_wire(next->version())))
      co_return fail(Code::kConflict, "its checkpoints have changed while they were listed; ask again");
    ++next;
  }
  for (size_t bytes = 0; next != checkpoints.end() && !reply.more(); ++next) {
    if (!co_await seen.has(from_wire(next->version()))) continue;
    bytes += next->ByteSizeLong();
    *reply.add_checkpoints() = std::move(*next);
    reply.set_more(request.has_after() && bytes >= kCheckpointPageBytes);
  }
  CO_ASSIGN_OR_RETURN(bool linearizable, state_->fence.check_read(epoch, state_->env.clock.now()));
  reply.set_linearizable(linearizable);
  co_return make_reply(reply);
}

Task<Result<Reply>> ClientCalls::history(wire::HistoryRequest request, Asker asker) {
  Epoch epoch{request.epoch()};
  const FileId file{request.file_id()};
  CO_RETURN_IF_ERROR(co_await may_tell_past(file, epoch, from_wire(request.at_least())));
  CO_ASSIGN_OR_RETURN(auto reply, co_await state_->store->history(std::move(request)));
  CO_ASSIGN_OR_RETURN(const auto seen, co_await state_->past.since(file, asker.past_from_us));
  while (!reply.entries().empty() && !seen.in_line(from_wire(reply.entries().rbegin()->version()))) {
    reply.mutable_entries()->RemoveLast();
    reply.set_more(false);
  }
  // The last entry of a page that has more behind it stays: the next one begins there.
  for (int i = reply.entries_size() - 1 - int{reply.more()}; asker.past_from_us != 0 && i >= 0; --i) {
    if (!co_await seen.has(from_wire(reply.entries(i).version()))) reply.mutable_entries()->DeleteSubrange(i, 1);
  }
  CO_ASSIGN_OR_RETURN(bool linearizable, state_->fence.check_read(epoch, state_->env.clock.now()));
  reply.set_linearizable(linearizable);
  co_return make_reply(reply);
}

}  // namespace understudy
