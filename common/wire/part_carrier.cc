#include "common/wire/part_carrier.h"

#include <algorithm>

#include "common/env/sync.h"
#include "common/wire/chunk_carrier.h"
#include "common/wire/convert.h"

namespace understudy {
namespace {

// Each is in memory on its way: one is read, one is written, and the others are on the line.
constexpr size_t kPartsAtOnce = 4;
constexpr Duration kPartsBeginFor = std::chrono::seconds(2);

// Versions differ in size, and a part that does not fit into one answer holds up those behind it.
uint64_t with_margin(uint64_t fitted) { return fitted - fitted / 4; }

bool needs_no_more(const wire::FetchedFile& file) {
  const bool found = file.outcome() == wire::FetchedFile::OK || file.outcome() == wire::FetchedFile::NOT_YET;
  return found && !file.set_aside() && !file.versions().empty() &&
         (file.has_enclosed() || std::ranges::none_of(file.versions(), is_big));
}

Version last_of(const wire::FetchedFile& file) { return from_wire(file.versions().rbegin()->version()); }

class PartCarrier {
 public:
  PartCarrier(Env& env, PartEnds* ends, LineWindow* line, RestInParts rest)
      : env_(env),
        ends_(ends),
        line_(line),
        rest_(std::move(rest)),
        to_(from_wire(rest_.request.items(0).to())),
        sent_(from_wire(rest_.request.items(0).from())),
        end_(to_),
        places_(env.executor, kPartsAtOnce),
        changed_(env.executor) {}

  Task<CarriedParts> run() {
    const Instant until = env_.clock.now() + kPartsBeginFor;
    TaskGroup parts(env_.executor);
    for (Version from = sent_; from < end_;) {
      co_await places_.acquire(1);
      auto share = co_await line_->take(rest_.part_bytes);
      if (from >= end_ || env_.clock.now() >= until || !ends_->goes_on()) {
        share->went_unused();
        break;
      }
      // Behind the end of an older epoch the source finds nothing.
      const Version to = std::min(to_, Version{from.epoch, from.counter + rest_.part_versions});
      parts.spawn(part(std::exchange(from, to), to, std::move(share)));
    }
    co_await parts.join();
    co_return carried_;
  }

 private:
  void end_at(Version last) {
    end_ = std::min(end_, last);
    changed_.notify_all();
  }

  Task<void> part(Version from, Version to, std::unique_ptr<LineWindow::Share> share) {
    while (from < std::min(to, end_)) {
      const Version reached = co_await carry_some(from, to);
      if (!reached) {
        end_at(from);
        break;
      }
      from = reached;
    }
    if (from < to) share->failed();
    share.reset();
    places_.release(1);
  }

  // What one answer has of them. None: nothing has arrived.
  Task<Version> carry_some(Version from, Version to) {
    wire::FetchRequest fetch = rest_.request;
    *fetch.mutable_items(0)->mutable_from() = to_wire(from);
    *fetch.mutable_items(0)->mutable_to() = to_wire(to);
    auto fetched = co_await ends_->fetch(std::move(fetch));
    if (!fetched || fetched->files_size() != 1 || !needs_no_more(fetched->files(0))) co_return Version{};
    wire::FetchedFile& file = *fetched->mutable_files(0);
    const Version last = last_of(file);
    if (last <= from || last > to) co_return Version{};
    const int count = file.versions_size();
    if (last < to) rest_.part_versions = with_margin(count);
    // The parts behind this one hold their share of the line while they wait for its rest.
    if (to.counter - last.counter > static_cast<uint64_t>(count)) end_at(last);
    while (sent_ != from && from < end_) {
      auto changed = changed_.wait();
      co_await changed;
    }
    if (from >= end_ || !ends_->goes_on()) co_return Version{};

    wire::ApplyRequest apply;
    apply.set_of_line(true);
    apply.set_in_order(true);
    move_enclosed(&file, &apply);
    for (auto& version : *file.mutable_versions()) *apply.add_items()->mutable_version() = std::move(version);
    sent_ = last;
    changed_.notify_all();
    const auto applied = co_await ends_->apply(std::move(apply));
    if (!applied || applied->outcomes_size() != count || !std::ranges::all_of(applied->outcomes(), is_taken))
      co_return Version{};
    // Positions of another epoch may be those of another log.
    if (last.epoch != to_.epoch) file.mutable_part()->clear_lsn();
    add_part(&carried_.part, file.part());
    carried_.upto = std::max(carried_.upto, last);
    carried_.target_lsn = std::max(carried_.target_lsn, applied->lsn());
    co_return last;
  }

  Env& env_;
  PartEnds* ends_;
  LineWindow* line_;
  RestInParts rest_;
  const Version to_;
  Version sent_;  // The next APPLY goes onto it.
  Version end_;   // Nothing behind it is sent.
  CarriedParts carried_;
  Semaphore places_;
  Notifier changed_;
};

}  // namespace

std::optional<RestInParts> rest_in_parts(const wire::FetchRequest& asked, const wire::FetchReply& answer) {
  if (asked.items_size() != 1 || answer.files_size() != 1) return std::nullopt;
  const wire::FetchedFile& file = answer.files(0);
  if (!needs_no_more(file) || last_of(file) >= from_wire(asked.items(0).to())) return std::nullopt;
  RestInParts rest{asked, with_margin(file.versions_size()), with_margin(answer.ByteSizeLong())};
  *rest.request.mutable_items(0)->mutable_from() = to_wire(last_of(file));
  return rest;
}

Task<CarriedParts> carry_parts(Env& env, PartEnds* ends, LineWindow* line, RestInParts rest) {
  PartCarrier carrier(env, ends, line, std::move(rest));
  co_return co_await carrier.run();
}

}  // namespace understudy
