// Chunks that stand in the log and that no version names yet, or that a version
// on its way will name: kept findable by (file, hash) until their versions come.
//
// A holder pins and unpins; what replication stores has no holder, and is forgotten
// when nobody asked for it for some time. Bytes are never lost by forgetting: the
// chunk is then sent again.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "common/base/chunk_hash.h"
#include "common/base/chunk_list.h"
#include "common/base/result.h"
#include "common/base/types.h"

namespace understudy {

struct ChunkPlace {
  Lsn lsn{};
  uint32_t size = 0;
};

class ChunkPins {
 public:
  using Key = std::pair<FileId, ChunkHash>;
  static constexpr Duration kKeptFor = std::chrono::minutes(10);
  static constexpr Duration kStragglersFor = std::chrono::seconds(1);
  static constexpr Lsn kBehindAll{UINT64_MAX};

  std::optional<ChunkPlace> find(FileId file, const ChunkHash& hash) const {
    auto found = pins_.find({file, hash});
    if (found == pins_.end()) return std::nullopt;
    return found->second.place;
  }
  bool is_held(FileId file, const ChunkHash& hash) const {
    auto found = pins_.find({file, hash});
    return found != pins_.end() && found->second.holders > 0;
  }
  void pin(FileId file, const ChunkHash& hash, ChunkPlace place) {
    ++placed(file, hash, place).holders;
  }
  void unpin(FileId file, const ChunkHash& hash) {
    if (auto refused = refused_.find({file, hash}); refused != refused_.end()) {
      if (--refused->second.holders == 0) refused_.erase(refused);
      return;
    }
    auto found = pins_.find({file, hash});
    if (found == pins_.end()) return;
    if (found->second.holders > 0) --found->second.holders;
    drop_if_free(found);
  }
  // Without a holder, until forget_idle() is called kKeptFor later.
  void keep(FileId file, const ChunkHash& hash, ChunkPlace place, Instant now) {
    const Instant until = now + kKeptFor;
    set_until(file, placed(file, hash, place), until);
    kept_.emplace_back(until, Key{file, hash});
  }
  // The append, which is one of its holders, was refused: the place holds something else soon. True: it had others.
  bool drop(FileId file, const ChunkHash& hash, Lsn lsn, Error why) {
    auto found = pins_.find({file, hash});
    if (found == pins_.end() || found->second.place.lsn != lsn) return false;
    const bool had_others = found->second.holders > 1;
    if (had_others) {
      Refused& refused = refused_[found->first];
      refused = {refused.holders + found->second.holders - 1, std::move(why)};
    }
    erase(found);
    return had_others;
  }
  // The disk's error, until those who held the chunk then have let go.
  Status check_not_refused(FileId file, const ChunkHash& hash) const {
    auto refused = refused_.find({file, hash});
    return refused == refused_.end() ? Status() : std::unexpected(refused->second.why);
  }
  // Tells of which files.
  std::set<FileId> forget_idle(Instant now) {
    std::set<FileId> files;
    while (!kept_.empty() && kept_.front().first < now) {
      auto found = pins_.find(kept_.front().second);
      // Kept again later, it stands further behind in the queue once more.
      if (found != pins_.end() && found->second.until == kept_.front().first) {
        set_until(found->first.first, found->second, {});
        outlived_.insert(found->first.first);
        files.insert(found->first.first);
        drop_if_free(found);
      }
      kept_.pop_front();
    }
    return files;
  }
  // The copy of a file cannot go on. What is kept of it is not any more: now, and once more for what was on
  // its way. What is not durable stays, because only so does the freeing of chunks know of it.
  void give_up(FileId file, Instant now, Lsn durable) {
    end_kept(file, durable);
    given_up_[file] = now + kStragglersFor;
  }
  void forget_stragglers(Instant now, Lsn durable) {
    std::erase_if(given_up_, [&](const auto& one) {
      if (one.second <= now) end_kept(one.first, durable);
      return one.second <= now;
    });
  }
  // What is kept of a file without a holder, before that position, was for a version that has come.
  void end_kept(FileId file, Lsn before = kBehindAll) {
    if (!kept_of_.contains(file)) return;
    for (auto at = pins_.lower_bound({file, ChunkHash{}}); at != pins_.end() && at->first.first == file;) {
      auto pin = at++;
      if (pin->second.place.lsn >= before) continue;
      set_until(file, pin->second, {});
      drop_if_free(pin);
    }
  }
  // Of the file's chunks behind that position.
  uint64_t bytes_behind(FileId file, Lsn lsn) const {
    uint64_t bytes = 0;
    for (auto at = pins_.lower_bound({file, ChunkHash{}}); at != pins_.end() && at->first.first == file; ++at)
      bytes += at->second.place.lsn > lsn ? at->second.place.size : 0;
    return bytes;
  }
  bool was_kept_since(FileId file, Instant since) const {
    return kept_of_.contains(file) && any_of(file, [since](const Pin& pin) { return pin.until > since + kKeptFor; });
  }
  // Any chunk of the file that stands before that position.
  bool holds(FileId file, Lsn before = kBehindAll) const {
    return any_of(file, [before](const Pin& pin) { return pin.place.lsn < before; });
  }
  // Chunks that are not pinned may be needed too: one of those may be a list that names them, or the copy that brings
  // them takes longer than they were kept.
  bool may_need_others(FileId file, Lsn before = kBehindAll) const {
    if (outlived_.contains(file)) return true;
    if (!lists_of_.contains(file)) return false;
    return any_of(file, [before](const Pin& pin) { return pin.place.lsn < before && may_be_list(pin.place.size); });
  }
  size_t size() const { return pins_.size(); }

 private:
  struct Pin {
    ChunkPlace place;
    uint32_t holders = 0;
    Instant until{};
  };
  using Counts = std::map<FileId, int64_t>;  // None is 0.
  static void count(Counts& counts, FileId file, int by) {
    if (by != 0 && (counts[file] += by) == 0) counts.erase(file);
  }
  Pin& placed(FileId file, const ChunkHash& hash, ChunkPlace place) {
    Pin& pin = pins_[{file, hash}];
    count(lists_of_, file, int{may_be_list(place.size)} - int{may_be_list(pin.place.size)});
    pin.place = place;
    return pin;
  }
  void set_until(FileId file, Pin& pin, Instant until) {
    count(kept_of_, file, int{until != Instant{}} - int{pin.until != Instant{}});
    pin.until = until;
  }
  template <class Fits>
  bool any_of(FileId file, Fits fits) const {
    for (auto at = pins_.lower_bound({file, ChunkHash{}}); at != pins_.end() && at->first.first == file; ++at) {
      if (fits(at->second)) return true;
    }
    return false;
  }
  void drop_if_free(std::map<Key, Pin>::iterator at) {
    if (at->second.holders == 0 && at->second.until == Instant{}) erase(at);
  }
  void erase(std::map<Key, Pin>::iterator at) {
    const FileId file = at->first.first;
    set_until(file, at->second, {});
    count(lists_of_, file, -int{may_be_list(at->second.place.size)});
    pins_.erase(at);
    if (outlived_.contains(file) && !holds(file)) outlived_.erase(file);
  }
  std::map<Key, Pin> pins_;
  // Their holders are still to unpin them, and that is not to cost a newer pin.
  struct Refused {
    uint32_t holders = 0;
    Error why;
  };
  std::map<Key, Refused> refused_;
  // Of a file's pins, those that are kept, and those that may be lists. An upload holds millions that are neither, and
  // nobody is to go through them.
  Counts kept_of_, lists_of_;
  std::deque<std::pair<Instant, Key>> kept_;
  std::map<FileId, Instant> given_up_;
  std::set<FileId> outlived_;  // They have pins, and lost others by age.
};

}  // namespace understudy
