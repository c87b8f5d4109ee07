// The storage servers that are connected and registered now: where the name node's
// calls to them go. A link is replaced when its server registers again.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "common/base/types.h"
#include "common/wire/understudy.pb.h"
#include "nm/core/refused_jobs.h"
#include "nm/core/told_space.h"

namespace understudy {

class Peer;

struct ServerLink {
  std::string server;
  Incarnation incarnation = 0;
  std::shared_ptr<Peer> peer;
  bool reads_by_name = false;
  bool moves_partitions = false;          // Its program knows how.
  std::string announcement_refused{};     // Why, if its last one was.
  Instant refused_since{};                // The first of those that were refused in a row.
  Duration announcement_took{};           // The last one, on its way into the log.
  Epoch copies_told_in = kNoEpoch;        // nm/failover/untold_copies.h.
  bool no_room_for_copies = false;        // In the log, at the last try.
  bool address_unreached = false;         // address_checks.h.
  std::string partner_told{};             // It lets no other server fetch from it,
  std::string partner_store_told{};       // nor one with a new disk, which has a new key.
  Instant late_until{};                   // Its heartbeats count as late, because a side heartbeat came.
  uint64_t carried_bytes = 0;             // In both directions, at the last of those.
  Instant full_until{};                   // Until then its line counts as full.
  std::optional<RefusedJobs::Full> last_full{};  // Its disk, by its heartbeats.
  int64_t clock_ahead_us = 0;             // Of this machine's, about, when that came:
  wire::HeartbeatRequest last_heartbeat;  // For STATUS and WAIT; its capability_key decides which key signs (capabilities.cc).
};

class ServerLinks {
 public:
  void set(ServerLink link) {
    turned_away_.erase(link.server);
    links_[link.server] = std::move(link);
  }
  // Only if this peer is still the server's link.
  bool drop(const std::string& server, const Peer* peer) {
    auto at = links_.find(server);
    if (at == links_.end() || at->second.peer.get() != peer) return false;
    links_.erase(at);
    return true;
  }
  // The end: connections break, and what was asked over them is dropped.
  void clear() {
    links_.clear();
    turned_away_.clear();
    lone_aside_.clear();
  }
  ServerLink* find(const std::string& server) {
    auto at = links_.find(server);
    return at == links_.end() ? nullptr : &at->second;
  }
  std::shared_ptr<Peer> peer(const std::string& server) {
    ServerLink* link = find(server);
    return link == nullptr ? nullptr : link->peer;
  }
  // Answers of that server take seconds, although all is well.
  bool line_is_full(const std::string& server, Instant now) {
    const ServerLink* link = find(server);
    return link != nullptr && now < link->full_until;
  }
  // How many have told of a clock that differs from this machine's by no more than that.
  size_t clocks_within(int64_t us) const {
    size_t near = 0;
    for (const auto& [name, link] : links_) near += link.last_heartbeat.clock_us() != 0 && std::abs(link.clock_ahead_us) <= us;
    return near;
  }
  void heard(const wire::HeartbeatRequest& heartbeat, Instant now) {
    ServerLink* link = find(heartbeat.server());
    if (link == nullptr) return;
    link->last_heartbeat = heartbeat;
    if (heartbeat.has_space() && refuses_content(heartbeat)) link->last_full = {now, heartbeat.disk_free_bytes()};
    damaged_[link->server] = heartbeat.scrub().damaged() > heartbeat.scrub().lost();
  }
  // The end of its log at its last heartbeat, which moves while it takes something. 0: it is not here.
  uint64_t taken_lsn(const std::string& server) {
    const ServerLink* link = find(server);
    return link == nullptr ? 0 : link->last_heartbeat.log_end_lsn();
  }
  // At its last heartbeat.
  RefusedJobs::Room room(const std::string& server) {
    const ServerLink* link = find(server);
    if (link == nullptr) return {};
    const wire::HeartbeatRequest& beat = link->last_heartbeat;
    return {beat.disk_free_bytes(), beat.out_of_inodes(), beat.incarnation()};
  }
  // That its partner may make good. In the last heartbeat that came from it, also if it has gone since.
  bool told_of_damage(const std::string& server) const {
    return damaged_.contains(server) && damaged_.at(server);
  }
  bool told_of_no_damage(const std::string& server) const {
    return damaged_.contains(server) && !damaged_.at(server);
  }
  // What it has set aside and its partner has not, as last compared.
  using LoneAside = std::map<FileId, std::set<Version>>;
  void set_lone_aside(const std::string& server, LoneAside versions) { lone_aside_[server] = std::move(versions); }
  const LoneAside& lone_aside(const std::string& server) const {
    static const LoneAside kNone;
    return lone_aside_.contains(server) ? lone_aside_.at(server) : kNone;
  }
  // It knows of names that the name nodes lack. True: that is news.
  bool turn_away(const std::string& server, Instant now) { return turned_away_.insert_or_assign(server, now).second; }
  // When each was last.
  const std::map<std::string, Instant>& turned_away() const { return turned_away_; }

  // Both are judged by the catalogue, so they exclude each other until they are applied. One lasts while its result
  // lives; null: the other one is under way.
  enum class Change : bool { kRegistration, kReplacement };
  [[nodiscard]] std::shared_ptr<const Change> begin(Change change, const std::string& server) {
    std::erase_if(changes_, [](const auto& one) { return one.second.expired(); });
    auto under_way = changes_[server].lock();
    if (!under_way) changes_[server] = under_way = std::make_shared<Change>(change);
    return *under_way == change ? under_way : nullptr;
  }

 private:
  std::map<std::string, std::weak_ptr<const Change>> changes_;
  std::map<std::string, Instant> turned_away_;
  std::map<std::string, bool> damaged_;
  std::map<std::string, LoneAside> lone_aside_;
  std::map<std::string, ServerLink> links_;
};

}  // namespace understudy
