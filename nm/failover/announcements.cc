#include "nm/failover/announcements.h"

#include <algorithm>

#include "common/wire/call.h"
#include "common/wire/fields.h"
#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

// Announcements stand behind each other: none is held up for longer by a half that is slow.
constexpr Duration kWithin = 50ms;
// Whole trees keep both halves busy, and what is given up on is brought a second time.
constexpr Duration kManyWithin = 300ms;
constexpr int kMany = 100;
constexpr size_t kManyBytes = 128 << 10;
constexpr Duration kChunkWithin = 10s;

// Divides a message whose last field has that number into what stands before it, and its bytes.
std::optional<std::pair<BytesView, BytesView>> split_last(BytesView message, int number) {
  for (BytesView rest = message;;) {
    const size_t before = message.size() - rest.size();
    const auto field = take_field(rest);
    if (!field) return std::nullopt;
    if (rest.empty() && field->number == number && field->kind == WireField::Kind::kBytes)
      return std::pair(message.substr(0, before), field->bytes);
  }
}

// What an ApplyRequest is for is said here, not by who announces.
bool has_items_only(BytesView apply) {
  while (const auto field = take_field(apply)) {
    if (field->number != wire::ApplyRequest::kItemsFieldNumber) return false;
  }
  return apply.empty();
}

// A file counts among the deleted ones only if the log knows that it had a version. One that a failed primary
// made and did not announce is known by its tombstone's parent alone.
void announce_parents(Catalogue* catalogue, wire::Announced* announced) {
  auto& items = *announced->mutable_items();
  for (int i = 0; i < items.size(); ++i) {
    if (items[i].kind() != wire::CHANGE_DELETE || items[i].version().counter() != 1 ||
        !from_wire(items[i].parent()))
      continue;
    const auto node = catalogue->node(FileId{items[i].file_id()});
    if (!node || node->announced) continue;
    wire::AnnounceItem* parent = items.Add();
    parent->set_file_id(items[i].file_id());
    *parent->mutable_version() = items[i].parent();
    parent->set_kind(wire::CHANGE_PUT);
    parent->set_lsn(items[i].lsn());
    std::rotate(items.pointer_begin() + i, items.pointer_end() - 1, items.pointer_end());
    ++i;
  }
}

// A checkpoint has to tell those of a content that the log has not heard of. Else the log knows better:
// behind a checkpoint of an older program it has that one's time.
void keep_known_attributes(Catalogue* catalogue, wire::Announced* announced) {
  for (wire::AnnounceItem& item : *announced->mutable_items()) {
    const auto node =
        item.kind() == wire::CHANGE_CHECKPOINT ? catalogue->node(FileId{item.file_id()}) : std::nullopt;
    if (!node || node->announced < from_wire(item.parent())) continue;
    item.clear_mode();
    item.clear_modified_us();
    item.clear_modified_ns();
  }
}

// A rescued version from before the one that is missing is, like a checkpoint, no newer content than
// that one. Whether there is any of either.
bool count_as_checkpoints(wire::Announced* announced) {
  bool any = false;
  for (wire::AnnounceItem& item : *announced->mutable_items()) {
    if (item.more_follow()) item.set_kind(wire::CHANGE_CHECKPOINT);
    any = any || item.kind() == wire::CHANGE_CHECKPOINT;
  }
  return any;
}

}  // namespace

// Ends with its announcement at the latest, wherever that does.
class Announcements::Turn {
 public:
  explicit Turn(Executor& executor) : over_(executor) {}
  Turn(const Turn&) = delete;
  ~Turn() { end(); }
  void end() { over_.try_set({}); }
  Future<Unit> over() const { return over_.future(); }

 private:
  Promise<Unit> over_;
};

ToldContents take_contents(Bytes& message, Bytes body) {
  const auto parts =
      body.empty() ? split_last(message, wire::AnnounceRequest::kContentsFieldNumber) : std::nullopt;
  if (!parts) return {std::move(body)};
  const size_t from = message.size() - parts->second.size();
  return {std::exchange(message, Bytes(parts->first)), from};
}

Task<Announcements::Brought> Announcements::bring(std::string source, uint64_t epoch, ToldContents contents,
                                                  bool behind_others) {
  const auto parts =
      split_last(BytesView(contents.bytes).substr(contents.from), wire::AnnouncedContents::kApplyFieldNumber);
  if (!parts || !has_items_only(parts->second)) co_return Brought{};
  const auto told = parse_message<wire::AnnouncedContents>(parts->first).value_or(wire::AnnouncedContents());
  const auto [server, pair, other, acting] = catalogue_->half(source);
  const bool acts = pair != nullptr && acting == server && number(pair->epoch) == epoch;
  if (told.items().empty() || !acts || other == nullptr || !other->in_sync) co_return Brought{};
  if (!proposer_->all_know(kLevelOfMoves)) co_return Brought{};
  const std::string target = other->name;
  const std::shared_ptr<Peer> peer = links_->peer(target);
  if (!peer || late_[target].rests(env_.clock.now(), /*of_tree=*/false)) co_return Brought{};
  wire::ApplyRequest before, behind;
  before.set_epoch(epoch);
  behind.set_pair(pair->name);
  Bytes apply = std::move(contents.bytes);
  apply.replace(0, apply.size() - parts->second.size(), before.SerializeAsString());
  behind.AppendToString(&apply);
  const bool of_tree = told.items_size() >= kMany || apply.size() >= kManyBytes;
  if (late_[target].rests(env_.clock.now(), of_tree)) co_return Brought{};
  // Behind the contents of a full line they would be late, and their jobs the last in a long queue.
  Peer* side = of_tree || behind_others ? nullptr : peer->side_for(apply.size());
  const bool many = of_tree || env_.clock.now() < busy_until_[target];
  const Duration within = (many ? kManyWithin : kWithin) + (behind_others ? kManyWithin : 0ms);
  auto asking = (side != nullptr ? side : peer.get())->call(wire::APPLY, std::move(apply), {}, within);
  auto answer = co_await asking;
  wire::ApplyReply applied;
  if (!answer || !applied.ParseFromString(answer->message) || applied.outcomes_size() != told.items_size()) {
    late_[target].was_late(env_.clock.now(), of_tree);
    co_return Brought{};
  }
  late_[target].was_in_time(of_tree);
  Brought brought{.items = {}, .log_end = applied.lsn()};
  for (int i = 0; i < told.items_size(); ++i) {
    if (is_taken(applied.outcomes(i))) brought.items.push_back(told.items(i));
  }
  co_return brought;
}

Future<Unit> Announcements::line_up(const std::string& server, const Turn& turn) {
  auto last = last_turns_.try_emplace(server, ready_future(env_.executor, Unit{})).first;
  return std::exchange(last->second, turn.over());
}

Task<Status> Announcements::take_copies(std::string name, Epoch epoch,
                                        std::vector<wire::AnnounceItem> items) {
  const Turn turn(env_.executor);
  const Future<Unit> before = line_up(name, turn);
  co_await before;
  wire::Command command;
  auto* announced = command.mutable_announced();
  announced->set_server(name);
  announced->set_epoch(number(epoch));
  announced->mutable_items()->Assign(items.begin(), items.end());
  announced->set_keeps_missing(count_as_checkpoints(announced) && proposer_->all_know(kLevelOfKeptMissing));
  // At the first try announcements of its own may still be on their way into the log.
  for (bool first = true;; first = false) {
    const Server* server = catalogue_->server(name);
    if (server == nullptr) co_return fail(Code::kNotFound, name + " is not registered");
    announced->set_store_id(server->store_id);
    announced->set_from_lsn(number(server->announced_lsn));
    announced->set_to_lsn(number(server->announced_lsn));
    const auto outcome = co_await proposer_->propose(command);
    if (outcome) break;
    if (!first || outcome.error().code != Code::kConflict) co_return std::unexpected(outcome.error());
  }
  failover_->wake_workers();
  co_return Status{};
}

Task<Result<wire::AnnounceReply>> Announcements::take(wire::AnnounceRequest request, ToldContents contents) {
  Turn turn(env_.executor);
  const Future<Unit> before = line_up(request.server(), turn);
  auto bringing = bring(request.server(), request.epoch(), std::move(contents), !before.ready());
  const Brought brought = co_await bringing;
  co_await before;
  turn.end();  // The next one goes on once this one waits for the log.
  const Server* server = catalogue_->server(request.server());
  if (server == nullptr) co_return fail(Code::kNotFound, request.server() + " is not registered");
  const auto count = static_cast<uint32_t>(request.items_size());
  for (uint32_t item : brought.items) {
    if (item < count) request.mutable_items(static_cast<int>(item))->set_held(true);
  }
  const bool all_held = std::ranges::all_of(request.items(), [](const auto& item) { return item.held(); });
  std::vector<FileId> deleted;
  for (const auto& item : request.items()) {
    if (item.kind() == wire::CHANGE_DELETE) deleted.push_back(FileId{item.file_id()});
  }
  wire::Command command;
  auto* announced = command.mutable_announced();
  announced->set_server(request.server());
  announced->set_store_id(server->store_id);
  announced->set_epoch(request.epoch());
  announced->set_from_lsn(request.from_lsn());
  announced->set_to_lsn(request.to_lsn());
  // A half that is being filled may have another log by now.
  const Server* partner = catalogue_->half(request.server()).partner;
  const bool is_noted = partner != nullptr && partner->in_sync && proposer_->all_know(kLevelOfMoves);
  const uint64_t held_upto = is_noted ? request.other_lsn() : 0;
  announced->set_other_lsn(std::max(brought.log_end, held_upto));
  announced->mutable_items()->Swap(request.mutable_items());
  announced->set_spares_returns(!deleted.empty() && proposer_->all_know(kLevelOfSparedReturns));
  announced->set_from_own_line(!deleted.empty() && proposer_->all_know(kLevelOfOwnLines));
  announced->set_tells_parents(!deleted.empty() && proposer_->all_know(kLevelOfMissedVersions));
  keep_known_attributes(catalogue_, announced);
  announced->set_keeps_missing(count_as_checkpoints(announced) && proposer_->all_know(kLevelOfKeptMissing));
  announce_parents(catalogue_, announced);
  const Instant began = env_.clock.now();
  auto proposed = co_await proposer_->propose(std::move(command));
  if (ServerLink* link = links_->find(request.server())) {
    link->announcement_took = env_.clock.now() - began;
    const bool no_room = !proposed && proposed.error().code == Code::kNoSpace;
    if (link->announcement_refused.empty()) link->refused_since = env_.clock.now();
    link->announcement_refused = no_room ? "the name node's disk is full" : "";
  }
  CO_ASSIGN_OR_RETURN(auto outcome, std::move(proposed));
  // Who removes a file counts on that too, if anything is left of its job.
  const auto [source, pair, other, acting] = catalogue_->half(request.server());
  auto has_job = [&](FileId file) {
    return other != nullptr && catalogue_->job(other->id, file).has_value();
  };
  if (!all_held || std::ranges::any_of(deleted, has_job)) failover_->wake_workers();
  wire::AnnounceReply reply;
  reply.set_announced_lsn(outcome.announced_lsn());
  reply.set_keeps_order(true);
  co_return reply;
}

Task<Result<wire::Done>> Announcements::pass_chunk(wire::PassChunkRequest request, Bytes chunk) {
  const auto [server, pair, other, acting] = catalogue_->half(request.server());
  if (pair == nullptr || acting != server || number(pair->epoch) != request.epoch())
    co_return fail(Code::kStaleEpoch, request.server() + " does not act in that epoch");
  std::shared_ptr<Peer> peer = other != nullptr && other->in_sync ? links_->peer(other->name) : nullptr;
  if (!peer) co_return fail(Code::kUnavailable, "the other half is not in sync");
  busy_until_[other->name] = env_.clock.now() + kManyWithin;
  wire::StoreChunkRequest store;
  store.set_file_id(request.file_id());
  store.set_hash(request.hash());
  store.set_ahead(true);
  auto storing = call<wire::Done>(peer.get(), wire::STORE_CHUNK, store, kChunkWithin, std::move(chunk));
  peer.reset();
  co_return co_await storing;
}

}  // namespace understudy
