#include "client/files/spool.h"

#include "client/files/local_io.h"
#include "common/base/amounts.h"
#include "common/base/path.h"
#include "common/base/zeros.h"
#include "common/env/direct_io.h"

namespace understudy::client {
namespace {

constexpr uint64_t kBlocksUnderWay = 8;
constexpr uint64_t kLeftFreeBytes = 1 << 30;  // And as much again as the spool takes.
constexpr Duration kLookAtRoomEvery = std::chrono::seconds(1);

// Shared with a worker, so that whoever waits may be cancelled.
struct Sealing {
  Bytes block;
  BlockKey::Tag tag{};
  bool done = false;
};

}  // namespace

Spool::Spool(Env& env, std::string folder, OnGivenUp on_given_up)
    : env_(env),
      folder_(std::move(folder)),
      name_(temporary_name(env)),
      on_given_up_(std::move(on_given_up)),
      key_(env.random),
      window_(env.executor, kBlocksUnderWay),
      writing_(env.executor),
      watching_(env.executor) {}

Status Spool::make_file(bool in_memory_too) {
  ASSIGN_OR_RETURN(const auto folder, folders_of(env_).open_folder(join_local(folder_, "")));
  if (!in_memory_too && folder->is_in_memory())
    return fail(Code::kInvalid, printable(folder_) + " is in memory, not on a disk");
  ASSIGN_OR_RETURN(file_, folder->make_file(name_));
  return folder->remove(name_);
}

Task<void> Spool::add(Bytes block) {
  if (given_up_) co_return;
  places_.emplace_back();
  if (is_zeros(block)) co_return;
  co_await window_.acquire(1);
  if (!given_up_ && !file_) give_up_unless(make_file(/*in_memory_too=*/false));
  if (!given_up_) give_up_unless(check_room());
  if (given_up_) co_return;
  if (size_bytes_ == 0) watching_.spawn(watch_room());
  places_.back() = Place{std::exchange(size_bytes_, size_bytes_ + kBlockSize)};
  writing_.spawn(write(places_.size() - 1, std::move(block)));
}

Task<void> Spool::write(uint64_t number, Bytes block) {
  const SemaphoreTurn turn(&window_);
  const auto sealing = std::make_shared<Sealing>(std::move(block));
  auto sealed = env_.workers.run(
      [sealing, number, key = key_] { sealing->done = key.seal(number, &sealing->block, &sealing->tag); });
  co_await sealed;
  if (!sealing->done) give_up_unless(fail(Code::kInternal, "OpenSSL refuses to encrypt it"));
  if (given_up_) co_return;
  places_[number]->tag = sealing->tag;
  std::vector<Bytes> pieces;
  pieces.push_back(std::move(sealing->block));
  auto writing = write_past_cache(*file_, places_[number]->offset, std::move(pieces), Sync::kNo);
  give_up_unless(co_await writing);
}

Task<Result<Bytes>> Spool::read(uint64_t number) {
  co_await writing_.join();
  if (!given_up_) {
    const std::optional<Place> place = places_[number];
    if (!place) co_return Bytes(kBlockSize, '\0');
    auto reading = file_->read(place->offset, kBlockSize);
    Result<Bytes> block = co_await reading;
    if (block && key_.open(number, &*block, place->tag)) co_return block;
    give_up_unless(block ? fail(Code::kCorrupt, "its copy in " + printable(folder_) + " is damaged")
                         : std::unexpected(block.error()));
  }
  co_return fail(Code::kUnavailable, *given_up_);
}

Status Spool::check_room() const {
  ASSIGN_OR_RETURN(const DiskSpace space, env_.disk.space(folder_));
  if (space.free_bytes >= size_bytes_ + kLeftFreeBytes) return {};
  return fail(Code::kNoSpace, printable(folder_) + " has only " + format_size(space.free_bytes) + " free");
}

// Others fill the disk also while the pipe pauses or is sent again; the storage servers may be among them.
Task<void> Spool::watch_room() {
  while (!given_up_) {
    co_await sleep_for(env_, kLookAtRoomEvery);
    give_up_unless(check_room());
  }
}

void Spool::give_up_unless(const Status& status) {
  if (status || given_up_) return;
  given_up_ = by_final_name(status.error(), "/" + name_, "").error().message;
  file_.reset();
  places_.clear();
  on_given_up_(*given_up_);
}

}  // namespace understudy::client
