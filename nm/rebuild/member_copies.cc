#include "nm/rebuild/member_copies.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "common/env/env_util.h"
#include "common/env/paced_writes.h"
#include "nm/catalogue/catalogue.h"
#include "nm/raft/member_links.h"
#include "nm/raft/raft_node.h"

namespace understudy {
namespace {

constexpr uint32_t kPieceSize = 1 << 20;
constexpr Duration kPieceTimeout = std::chrono::seconds(50);  // A line of 200 kbit/s will do.
constexpr Duration kCopyTimeout = std::chrono::minutes(10);   // To make one of a large catalogue.
constexpr Duration kLeftAfter = std::chrono::minutes(1);
constexpr Duration kPieceAgainAfter = std::chrono::milliseconds(200);
constexpr Duration kLookEvery = std::chrono::seconds(10);
constexpr Duration kUnfitPauseMin = std::chrono::seconds(10), kUnfitPauseMax = std::chrono::minutes(10);
constexpr const char* kDatabaseParts[] = {"", "-wal", "-shm", "-journal"};

// To free the blocks of a large copy takes longer than a leader may be silent. What stays is found again.
void remove_soon(Env& env, std::string path) {
  (void)env.workers.run([disk = &env.disk, path = std::move(path)] { (void)disk->remove(path); });
}

Task<Result<Reply>> fetch_piece(Env& env, MemberLinks* links, raft::MemberId from,
                                wire::FetchCatalogueRequest request, bool outlasts_breaks) {
  const bool first = request.copy() == 0;
  for (const Instant end = env.clock.now() + kLeftAfter;;) {
    auto piece = co_await links->ask(from, wire::FETCH_CATALOGUE, request.SerializeAsString(),
                                     first ? kCopyTimeout : kPieceTimeout);
    const bool broke = !piece && piece.error().code == Code::kUnavailable;
    if (!broke || first || !outlasts_breaks || env.clock.now() >= end) co_return piece;
    co_await sleep_for(env, kPieceAgainAfter);
  }
}

// If nothing has to be left, the reserve counts too.
bool copy_fits(Env& env, const std::string& folder, uint64_t size, uint64_t leaves_free_bytes) {
  const auto space = env.disk.space(folder);
  const DiskReserve* reserve = leaves_free_bytes == 0 ? env.disk.reserve() : nullptr;
  return !space ||
         space->free_bytes + (reserve == nullptr ? 0 : reserve->held_bytes()) >= size + leaves_free_bytes;
}

}  // namespace

void remove_database(Env& env, const std::string& path) {
  for (const char* part : kDatabaseParts) {
    if (env.disk.info(path + part)) (void)env.disk.remove(path + part);
  }
}

// Who asks for a copy may be gone before it is whole, and this frame with them.
class MemberCopies::Making {
 public:
  Making(std::set<uint64_t>* all, uint64_t copy) : all_(all), copy_(copy) { all_->insert(copy_); }
  Making(const Making&) = delete;
  Making& operator=(const Making&) = delete;
  ~Making() { all_->erase(copy_); }

 private:
  std::set<uint64_t>* all_;
  uint64_t copy_;
};

MemberCopies::MemberCopies(Env& env, std::string folder, Catalogue* catalogue, RaftNode* raft)
    : env_(env), folder_(std::move(folder)), catalogue_(catalogue), raft_(raft) {
  forget_left();  // Of a process that was killed meanwhile.
}

MemberCopies::~MemberCopies() {
  for (const auto& [id, copy] : copies_) remove_database(env_, path_of(id));
}

void MemberCopies::forget(uint64_t copy) {
  for (const char* part : kDatabaseParts) remove_soon(env_, path_of(copy) + part);
  copies_.erase(copy);
}

void MemberCopies::forget_copies_of(raft::MemberId reader) {
  std::vector<uint64_t> earlier;
  for (const auto& [id, copy] : copies_) {
    if (copy.reader == reader) earlier.push_back(id);
  }
  for (uint64_t id : earlier) forget(id);
}

void MemberCopies::forget_left() {
  std::vector<uint64_t> left;
  for (const auto& [id, copy] : copies_) {
    if (copy.read_at + kLeftAfter < env_.clock.now()) left.push_back(id);
  }
  for (uint64_t id : left) forget(id);
  auto names = env_.disk.list(folder_);
  if (!names) return;
  for (const std::string& name : *names) {
    const uint64_t id = std::strtoull(name.c_str(), nullptr, 10);  // Of its journals, too.
    if (!copies_.contains(id) && !making_.contains(id)) remove_soon(env_, folder_ + "/" + name);
  }
}

Task<void> MemberCopies::run() {
  while (true) {
    auto pause = sleep_for(env_, kLookEvery);
    co_await pause;
    forget_left();
  }
}

Task<Result<uint64_t>> MemberCopies::make(raft::MemberId reader) {
  forget_copies_of(reader);
  // Drawn: who goes on reading after this process was started anew gets no piece of another copy.
  const uint64_t id = env_.random.next() | 1;
  Making making(&making_, id);
  CO_RETURN_IF_ERROR(env_.disk.make_folder(folder_));
  // The log must know the term of whatever the copy ends with.
  auto hold = co_await raft_->hold_snapshots();
  const uint64_t free_bytes = env_.disk.space(folder_).value_or(DiskSpace{}).free_bytes;
  const auto no_room = fail(Code::kNoSpace, "no room for a copy of the catalogue");
  const auto in_turn = fail(Code::kUnavailable, "no room for two copies of the catalogue at once");
  const bool alone = !has_others();
  if (!alone && env_.clock.now() < in_turn_until_) co_return in_turn;
  if (env_.clock.now() < unfit_.again_at && free_bytes <= unfit_.free_bytes + unfit_.free_bytes / 4)
    co_return no_room;
  const uint64_t begun = ++begun_;
  auto index = co_await catalogue_->copy_for_member(path_of(id));
  if (!index) {
    remove_database(env_, path_of(id));
    if (index.error().code != Code::kNoSpace) co_return index;
    in_turn_until_ = env_.clock.now() + kUnfitPauseMax;
    if (!alone || begun != begun_) co_return in_turn;
    unfit_.free_bytes = free_bytes;
    unfit_.pause = std::clamp(4 * unfit_.pause, kUnfitPauseMin, kUnfitPauseMax);
    unfit_.again_at = env_.clock.now() + unfit_.pause;
    co_return no_room;
  }
  unfit_ = {};
  Copy copy{.reader = reader, .snapshot = raft_->snapshot_at(*index), .size = 0, .read_at = env_.clock.now()};
  Status complete = Catalogue::note_beginning(env_, path_of(id), copy.snapshot);
  auto info = env_.disk.info(path_of(id));
  if (!complete || !info) {
    remove_database(env_, path_of(id));
    co_return std::unexpected(complete ? info.error() : complete.error());
  }
  copy.size = info->size_bytes;
  forget_copies_of(reader);  // It may have asked twice.
  copies_[id] = std::move(copy);
  co_return id;
}

Task<Result<Reply>> MemberCopies::piece(raft::MemberId reader, wire::FetchCatalogueRequest request) {
  uint64_t id = request.copy();
  if (id == 0) {
    CO_ASSIGN_OR_RETURN(id, co_await make(reader));
  }
  auto at = copies_.find(id);
  if (at == copies_.end()) co_return fail(Code::kNotFound, "that copy of the catalogue is gone");
  at->second.read_at = env_.clock.now();
  const Copy copy = at->second;
  wire::FetchCatalogueReply reply;
  reply.set_copy(id);
  reply.set_size(copy.size);
  reply.set_index(copy.snapshot.index);
  reply.set_term(copy.snapshot.term);
  reply.set_members(raft::encode(copy.snapshot.membership));
  if (request.offset() >= copy.size) {
    forget(id);
    co_return make_reply(reply);
  }
  CO_ASSIGN_OR_RETURN(auto file, env_.disk.open(path_of(id), OpenMode::kRead));
  auto reading = file->read(request.offset(), kPieceSize);
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await reading);
  co_return make_reply(reply, std::move(bytes));
}

Task<void> until_copy_fits(Env& env, std::string folder, uint64_t size) {
  const Instant end = env.clock.now() + std::chrono::minutes(10);
  while (env.clock.now() < end && !copy_fits(env, folder, size, 0))
    co_await sleep_for(env, std::chrono::seconds(1));
}

Task<Result<raft::Snapshot>> fetch_catalogue(Env& env, MemberLinks* links, raft::MemberId from,
                                             std::string path, FetchOptions options) {
  remove_database(env, path);
  CO_ASSIGN_OR_RETURN(auto file, env.disk.open(path, OpenMode::kCreate));
  wire::FetchCatalogueRequest request;
  wire::FetchCatalogueReply reply;
  PacedWrites writes(env);
  do {
    CO_ASSIGN_OR_RETURN(Reply piece,
                        co_await fetch_piece(env, links, from, request, options.outlasts_breaks));
    CO_ASSIGN_OR_RETURN(reply, parse_message<wire::FetchCatalogueReply>(piece.message));
    if (options.size_outliving != nullptr) *options.size_outliving = reply.size();
    if (request.copy() == 0 && !copy_fits(env, folder_of(path), reply.size(), options.leaves_free_bytes))
      co_return fail(Code::kNoSpace, kNoRoomForCopy);
    const uint64_t size = piece.body.size();
    if (size == 0 || request.offset() + size > reply.size())
      co_return fail(Code::kUnavailable, "a copy of the catalogue was cut short");
    CO_RETURN_IF_ERROR(co_await writes.write(file.get(), request.offset(), std::move(piece.body)));
    request.set_copy(reply.copy());
    request.set_offset(request.offset() + size);
  } while (request.offset() < reply.size());
  // By this it knows that the copy can go.
  static_cast<void>(co_await fetch_piece(env, links, from, request, /*outlasts_breaks=*/false));
  CO_RETURN_IF_ERROR(co_await file->sync());
  auto members = raft::decode_membership(reply.members());
  if (!members) co_return fail(Code::kInvalid, "a copy of the catalogue names no members");
  co_return raft::Snapshot{.index = reply.index(), .term = reply.term(), .membership = *std::move(members)};
}

}  // namespace understudy
