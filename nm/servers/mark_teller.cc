#include "nm/servers/mark_teller.h"

#include <utility>

#include "common/base/checksum.h"
#include "common/wire/frame.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr Duration kTellEvery = std::chrono::seconds(1);
constexpr Duration kTellWithin = std::chrono::seconds(2);
constexpr size_t kToldEachSecond = 256 << 10;  // Bytes of a long list, at least.
constexpr size_t kUsersSizeMax = kFrameLimits.message_size_max - 1024;

}  // namespace

void MarkTeller::look_at_users() {
  if (std::exchange(users_looked_at_, catalogue_->people_changes()) == catalogue_->people_changes()) return;
  users_ = catalogue_->user_marks();
  Status fits;
  if (users_.size() > kUsersSizeMax) {
    fits = fail(Code::kOutOfRange,
                "their list takes more than 16 MiB; make a BACKUP after each DELUSER, PASSWD and REMGROUP");
    users_.clear();
  }
  too_many_.heard(fits);
  users_hash_ = checksum(users_);
}

// While the log does not move, nothing is sent.
Task<void> MarkTeller::tell(std::string server) {
  wire::KeepMarkRequest request;
  *request.mutable_mark() = catalogue_->log_mark();
  if (!links_->peer(server) || request.mark().start() == 0) co_return;
  look_at_users();
  const Told now{.peer = links_->peer(server), .index = request.mark().index(), .users = users_hash_};
  const Told& last = told_[server];
  const bool same_connection = last.peer.lock() == now.peer.lock();
  if (same_connection && last.index == now.index && last.users == now.users) co_return;
  if (!same_connection || last.users != now.users) request.set_people(users_);
  const Duration within = kTellWithin + std::chrono::seconds(request.people().size() / kToldEachSecond);
  auto telling = call_server<wire::KeepMarkReply>(links_, server, wire::KEEP_MARK, request, within);
  auto kept = co_await telling;
  // One whose program is older remembers nothing.
  if (kept || kept.error().code == Code::kInvalid) told_[server] = now;
}

Task<void> MarkTeller::tell_all() {
  TaskGroup telling(env_.executor);
  for (const auto& [id, server] : catalogue_->servers()) telling.spawn(tell(server.name));
  co_await telling.join();
}

Task<void> MarkTeller::run() {
  while (true) {
    auto pause = sleep_for(env_, kTellEvery);
    co_await pause;
    auto telling = tell_all();
    co_await telling;
  }
}

}  // namespace understudy
