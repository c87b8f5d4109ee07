// LOCATE of many files that are to be written. What has to be made is made by one command.
#include <fmt/format.h>

#include <map>

#include "common/wire/trees.pb.h"
#include "nm/access/capabilities.h"
#include "nm/calls/namespace_calls.h"
#include "nm/calls/tree_guard.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr int kFilesInRun = 128;
constexpr int kLocatedMax = 1000;
constexpr int kLocatedATurn = 256;  // Then others have theirs, and the client sends the rest by itself.

void refuse(wire::LocateFilesReply::File* file, const Error& error) {
  file->set_code(static_cast<uint32_t>(error.code));
  file->set_text(error.message);
}

}  // namespace

Task<void> NamespaceCalls::propose_one(wire::Command command, wire::CommandOutcome* outcome) {
  auto done = co_await proposer_->propose(std::move(command));
  if (done) {
    *outcome = *std::move(done);
  } else {
    outcome->set_code(static_cast<uint32_t>(done.error().code));
    outcome->set_message(done.error().message);
  }
}

Task<Result<std::vector<wire::CommandOutcome>>> NamespaceCalls::propose_together(wire::Command together) {
  auto* commands = together.mutable_together()->mutable_commands();
  std::vector<wire::CommandOutcome> outcomes(static_cast<size_t>(commands->size()));
  if (outcomes.empty()) co_return outcomes;
  if (!proposer_->all_know(kLevelOfMoves)) {
    TaskGroup proposing(env_.executor);
    for (size_t i = 0; i < outcomes.size(); ++i) {
      wire::Command& command = (*commands)[static_cast<int>(i)];
      command.set_user(together.user());
      // A number of its own, so that a repeat is answered here too. Those of clients are odd.
      if (together.request().client() != 0) {
        command.mutable_request()->set_client(~together.request().client());
        command.mutable_request()->set_sequence(together.request().sequence() * 1024 + i);
      }
      proposing.spawn(propose_one(std::move(command), &outcomes[i]));
    }
    co_await proposing.join();
    co_return outcomes;
  }
  CO_ASSIGN_OR_RETURN(wire::CommandOutcome all, co_await proposer_->propose(std::move(together)));
  if (static_cast<size_t>(all.each_size()) != outcomes.size()) {
    co_return fail(Code::kInvalid, "this request number was another request's");
  }
  for (size_t i = 0; i < outcomes.size(); ++i) {
    outcomes[i] = std::move(*all.mutable_each(static_cast<int>(i)));
    outcomes[i].set_raft_index(all.raft_index());
    outcomes[i].set_repeat(all.repeat());
  }
  co_return outcomes;
}

Task<Result<wire::LocateFilesReply>> NamespaceCalls::locate_files(wire::LocateFilesRequest request,
                                                                  Caller caller, std::weak_ptr<Peer> peer) {
  if (request.paths_size() > kLocatedMax)
    co_return fail(Code::kInvalid, fmt::format("at most {} files are located at once", kLocatedMax));
  const std::string& user = caller.user;
  wire::Command making;
  *making.mutable_request() = request.request();
  making.set_user(user);
  const bool in_runs = new_files_.many_go_in_runs();
  TreeGuard guard(catalogue_, request.tree());
  for (const std::string& path : request.paths()) {
    CO_RETURN_IF_ERROR(guard.check_above(path));
    const bool beside = in_runs && making.together().commands_size() % kFilesInRun != 0;
    auto* command = making.mutable_together()->add_commands();
    auto* file = beside ? command->mutable_create_file_beside() : command->mutable_create_file();
    file->set_path(path);
    file->set_pair(new_files_.pair_for(path));
    file->set_owner(user);
  }
  CO_ASSIGN_OR_RETURN(auto outcomes, co_await propose_together(std::move(making)));
  wire::LocateFilesReply reply;
  std::map<PairId, uint32_t> places;
  for (int i = 0; i < request.paths_size(); ++i) {
    if (i > 0 && i % kLocatedATurn == 0) {
      co_await yield_now(env_);
      places.clear();  // Another half may act by now.
    }
    const std::string& path = request.paths(i);
    const wire::CommandOutcome& outcome = outcomes[static_cast<size_t>(i)];
    const Code refused = code_from_number(outcome.code());
    auto* file = reply.add_files();
    // A link may be there, to a file.
    auto found = outcome.code() == 0 ? catalogue_->node(FileId{outcome.object_id()}) : std::nullopt;
    if (outcome.code() != 0 && refused == Code::kExists) {
      if (const Status inside = TreeGuard(catalogue_, request.tree()).check(path); !inside) {
        refuse(file, inside.error());
        continue;
      }
      auto behind = catalogue_->find(path, /*follow_link=*/true);
      if (behind) found = *std::move(behind);
    }
    if (!found) {
      refuse(file, outcome.code() != 0 ? Error{refused, outcome.message()}
                                       : Error{Code::kNotFound, path + ": removed meanwhile"});
      continue;
    }
    if (outcome.created()) note_made(outcome.object_id(), peer);
    const Status admitted = outcome.created()
                                ? catalogue_->check_right(*found, path, user, Right::kWrite)
                                : admit(*found, path, user, /*to_write=*/true, Right::kWrite, peer);
    if (!admitted) {
      refuse(file, admitted.error());
      continue;
    }
    auto [place, fresh] = places.try_emplace(found->pair, static_cast<uint32_t>(reply.places_size()));
    if (fresh) {
      wire::Location* halves = reply.add_places();
      put_halves(found->pair, halves);
      hold_writers_while_draining(halves);
    }
    file->set_place(place->second);
    file->set_file_id(number(found->id));
    file->set_created(outcome.created());
    file->set_durability(durability_for(*found));
    const Pair* pair = catalogue_->pair(found->pair);
    if (pair == nullptr) continue;
    const wire::NameRecord name = short_name_record(*catalogue_, *found);
    file->set_capability(capabilities_->issue(*found, *pair, user, name, caller.session));
  }
  reply.set_raft_index(catalogue_->applied_index());
  co_return reply;
}

}  // namespace understudy
