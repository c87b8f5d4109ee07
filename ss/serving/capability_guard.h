// Decides whether a client may have what it asks a storage server for: by the
// capability that it shows, which the name node signed with this pair's key.
//
// A capability counts until it expires, in NM time (which comes with heartbeat answers
// and runs on by this machine's clock); under the epoch that it was given out in; and
// while neither the file's access generation nor what was last taken from its user was raised here above its own. These are
// kept in memory only, as long as something older could still come: after another start
// every capability is of an older epoch, or was given out before this server registered.
#pragma once

#include <algorithm>
#include <deque>
#include <string>
#include <unordered_map>

#include "common/base/right.h"
#include "common/base/types.h"
#include "common/crypto/key_ring.h"
#include "common/wire/identity.pb.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

class CapabilityGuard {
 public:
  using Keys = google::protobuf::RepeatedPtrField<wire::CapabilityKey>;

  // The name node's, newest first.
  void set_keys(const Keys& keys);
  uint32_t newest_key() const { return ring_.newest(); }
  // `time_us` was NM time when a request was answered that was sent at `sent`.
  void learn_time(int64_t time_us, Instant sent);
  // Registered at that NM time: what was raised while no name node was in reach is not
  // known here, so nothing that was given out before counts for reads of any half.
  void registered(int64_t time_us) { floor_us_ = std::max(floor_us_, time_us); }

  // `epoch`: of the request; none for a read of any half. UNAUTHENTICATED: look the file up
  // again. DENIED: it says less than `wanted`, or another file. MOVED: no keys yet.
  // in_folder: `file` is a folder, and something in it is asked for by name.
  Result<wire::Capability> check(BytesView capability, FileId file, Right wanted, Epoch epoch, Instant now,
                                 bool in_folder = false) const;

  // From now on no capability of `file` below that generation counts.
  void raise(FileId file, uint64_t generation, Instant now);
  // From now on no capability of that user counts that was given out before that Raft index.
  void raise(const std::string& user, uint64_t taken_index, Instant now);
  // For what was begun under a capability of that generation and had to wait.
  Status still_counts(FileId file, uint64_t generation) const;
  Status still_counts(const std::string& user, uint64_t taken_index) const;
  size_t raised() const { return files_.size() + users_.size(); }

 private:
  // Longer than any capability holds.
  static constexpr Duration kRaisedKept = std::chrono::minutes(10);
  int64_t time_us(Instant now) const;

  KeyRing ring_{"understudy capability", 16};
  int64_t known_time_us_ = 0;
  Instant known_at_{};
  int64_t floor_us_ = 0;
  // The greatest that each was raised to, as long as something older could still come.
  template <class Of>
  class Raised {
   public:
    void forget_old(Instant now) {
      while (!order_.empty() && now - order_.front().first > kRaisedKept) {
        auto [at, old] = std::move(order_.front());
        order_.pop_front();
        if (auto known = all_.find(old); known != all_.end() && known->second.at == at) all_.erase(known);
      }
    }
    void raise(const Of& of, uint64_t to, Instant now) {
      forget_old(now);
      One& one = all_[of];
      one = {std::max(one.to, to), now};
      order_.emplace_back(now, of);
    }
    bool counts(const Of& of, uint64_t value) const {
      auto known = all_.find(of);
      return known == all_.end() || value >= known->second.to;
    }
    size_t size() const { return all_.size(); }

   private:
    struct One {
      uint64_t to = 0;
      Instant at{};
    };
    std::unordered_map<Of, One> all_;            // Never iterated.
    std::deque<std::pair<Instant, Of>> order_;   // Oldest first; one that is not the latest of its key says nothing.
  };
  Raised<FileId> files_;
  Raised<std::string> users_;
};

}  // namespace understudy
