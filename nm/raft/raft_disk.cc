#include "nm/raft/raft_disk.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/env/env_util.h"

namespace understudy {
namespace {

constexpr uint32_t kEntryRecord = 1;  // Record type in the segment log.
constexpr uint32_t kFormat = 1;
constexpr uint32_t kTermMagic = 0x6d725455;      // "UTrm"
constexpr uint32_t kSnapshotMagic = 0x70735355;  // "USsp"
constexpr uint32_t kSmallFileMax = 1 << 20;
constexpr size_t kEntryHeadSize = 18;
constexpr Duration kWriteAgainAfter = std::chrono::milliseconds(100);
// Each attempt syncs, and a disk may be full for days.
constexpr Duration kWriteAgainAfterMax = std::chrono::seconds(5);

void put_string(Bytes& out, BytesView text) {
  put_fixed<uint32_t>(out, static_cast<uint32_t>(text.size()));
  out.append(text);
}

bool get_string(BytesView& in, std::string& text) {
  uint32_t size = 0;
  if (!get_fixed(in, size) || in.size() < size) return false;
  text = in.substr(0, size);
  in.remove_prefix(size);
  return true;
}

Bytes sealed(Bytes content) {
  put_fixed<uint64_t>(content, checksum(content));
  return content;
}

// Takes the checksum off the end and magic and format off the front.
Status unseal(BytesView& bytes, uint32_t magic, const std::string& what) {
  if (bytes.size() < 16) return fail(Code::kCorrupt, what + ": cut short");
  auto content = bytes.substr(0, bytes.size() - 8);
  if (load_fixed<uint64_t>(bytes.data() + content.size()) != checksum(content)) {
    return fail(Code::kCorrupt, what + ": wrong checksum");
  }
  uint32_t found_magic = 0, format = 0;
  if (!get_fixed(content, found_magic) || !get_fixed(content, format) || found_magic != magic) {
    return fail(Code::kCorrupt, what + ": no such file of ours");
  }
  if (format != kFormat)
    return fail(Code::kInvalid, fmt::format("{}: format {}, this program knows {}", what, format, kFormat));
  bytes = content;
  return {};
}

// In the descriptor a membership is {count: u32}({id: u64}{role: u32}{size: u32}{address})*.
Bytes encode_members(const raft::Membership& membership) {
  Bytes out;
  put_fixed<uint32_t>(out, static_cast<uint32_t>(membership.size()));
  for (const raft::Member& member : membership) {
    put_fixed<uint64_t>(out, member.id);
    put_fixed<uint32_t>(out, static_cast<uint32_t>(member.role));
    put_string(out, member.address);
  }
  return out;
}

bool decode_members(BytesView in, raft::Membership& membership) {
  uint32_t count = 0;
  if (!get_fixed(in, count)) return false;
  for (uint32_t i = 0; i < count; ++i) {
    raft::Member member;
    uint32_t role = 0;
    if (!get_fixed(in, member.id) || !get_fixed(in, role) || !get_string(in, member.address)) return false;
    if (role > static_cast<uint32_t>(raft::Role::kSpare)) return false;
    member.role = static_cast<raft::Role>(role);
    membership.push_back(std::move(member));
  }
  return true;
}

}  // namespace

raft::Membership RaftDisk::Found::membership() const {
  for (auto entry = entries.rbegin(); entry != entries.rend() && entry->index > snapshot.index; ++entry) {
    if (entry->kind != raft::EntryKind::kMembership) continue;
    if (auto members = raft::decode_membership(*entry->bytes)) return *std::move(members);
  }
  return snapshot.membership;
}

bool RaftDisk::Found::has(uint64_t index, uint64_t term) const {
  if (index <= snapshot.index) return index == snapshot.index && term == snapshot.term;
  const auto entry = std::ranges::find(entries, index, &raft::Entry::index);
  return entry != entries.end() && entry->term == term;
}

RaftDisk::RaftDisk(Env& env, RaftDiskOptions options)
    : env_(env), options_(std::move(options)), tasks_(env.executor) {}

RaftDisk::~RaftDisk() { tasks_.cancel(); }

// ---- Opening ------------------------------------------------------------------------

Task<Result<std::unique_ptr<RaftDisk>>> RaftDisk::open(Env& env, RaftDiskOptions options, Found* found) {
  std::unique_ptr<RaftDisk> disk(new RaftDisk(env, std::move(options)));
  CO_RETURN_IF_ERROR(co_await disk->load(found));
  co_return disk;
}

Task<Result<RaftDisk::Found>> RaftDisk::look(Env& env, RaftDiskOptions options) {
  options.joins = true;
  options.database_id.clear();
  options.applied_index = 0;
  RaftDisk disk(env, std::move(options));
  CO_RETURN_IF_ERROR(env.disk.info(disk.term_path()));
  Found found;
  CO_RETURN_IF_ERROR(co_await disk.load(&found));
  co_return found;
}

Task<Status> RaftDisk::begin_behind(Env& env, RaftDiskOptions options, raft::Snapshot snapshot) {
  RaftDisk disk(env, std::move(options));
  CO_RETURN_IF_ERROR(make_folder_durably(env, disk.options_.folder));
  Found found;
  CO_RETURN_IF_ERROR(co_await disk.read_term(&found));
  if (snapshot.term == 0) snapshot.term = found.vote.term;
  if (snapshot.membership.empty()) snapshot.membership = disk.alone();
  co_return co_await disk.write_descriptor(std::move(snapshot), kNoLsn);
}

Task<Status> RaftDisk::load(Found* found) {
  CO_RETURN_IF_ERROR(make_folder_durably(env_, options_.folder));
  CO_RETURN_IF_ERROR(co_await read_term(found));
  CO_RETURN_IF_ERROR(co_await read_descriptor(found));
  SegmentLogOptions log_options{.folder = options_.folder + "/log",
                                .store_id = store_id_,
                                .segment_size = options_.segment_size,
                                .damaged = [this](Lsn, Lsn) { damaged_ = behind_damage_ = true; }};
  auto opened = co_await SegmentLog::open(env_, log_options, replay_from_, [this, found](LogRecord record) {
    return replay(std::move(record), found);
  });
  if (!opened) co_return std::unexpected(opened.error());
  log_ = *std::move(opened);
  const bool names_others = found->membership().size() > 1;
  if (begins_anew_ && options_.had_others && !names_others)
    co_return fail(Code::kCorrupt, options_.folder + "/log: is damaged where it named the other name nodes");
  if (maybe_replaced_ != 0 && (names_others || options_.had_others))
    co_return fail(Code::kCorrupt,
                   fmt::format("{}/log: is damaged behind entry {}", options_.folder, maybe_replaced_));
  if (begins_anew_) {
    CO_RETURN_IF_ERROR(co_await options_.make_durable());
    CO_RETURN_IF_ERROR(co_await write_descriptor(found->snapshot, replay_from_));
    CO_RETURN_IF_ERROR(co_await log_->trim_before(replay_from_));
    log_warning(fmt::format(
        "{}/log was damaged; the catalogue has what stood there, and the log begins anew behind entry {}",
        options_.folder, found->snapshot.index));
  }
  if (found->snapshot.index == 0 && found->entries.empty() && !options_.joins)
    CO_RETURN_IF_ERROR(co_await make_group(found));
  co_return Status{};
}

Task<Status> RaftDisk::read_term(Found* found) {
  auto read = co_await read_small_file(env_, term_path(), kSmallFileMax);
  if (!read && read.error().code != Code::kNotFound) co_return std::unexpected(read.error());
  if (!read) {
    if (const auto segments = env_.disk.list(options_.folder + "/log"); segments && !segments->empty())
      co_return fail(Code::kCorrupt, term_path() + ": is missing");
    for (int i = 0; i < 2; ++i) store_id_ += fmt::format("{:016x}", env_.random.next());
    found->vote.term = 1;
    co_return co_await save(found->vote);
  }
  BytesView in = *read;
  CO_RETURN_IF_ERROR(unseal(in, kTermMagic, term_path()));
  if (!get_fixed(in, found->vote.term) || !get_fixed(in, found->vote.voted_for) ||
      !get_string(in, store_id_)) {
    co_return fail(Code::kCorrupt, term_path() + ": cut short");
  }
  co_return Status{};
}

Task<Status> RaftDisk::save(raft::Vote vote) {
  Bytes out;
  put_fixed<uint32_t>(out, kTermMagic);
  put_fixed<uint32_t>(out, kFormat);
  put_fixed<uint64_t>(out, vote.term);
  put_fixed<uint64_t>(out, vote.voted_for);
  put_string(out, store_id_);
  out = sealed(std::move(out));
  LogOnce waiting("this name node can neither lead nor vote until its disk has room");
  while (true) {
    auto saved = co_await replace_small_file(env_, term_path(), out);
    if (saved || saved.error().code != Code::kNoSpace) co_return saved;
    waiting.heard(saved);
    auto pause = sleep_for(env_, kWriteAgainAfter);
    co_await pause;
  }
}

Task<Status> RaftDisk::read_descriptor(Found* found) {
  auto read = co_await read_small_file(env_, snapshot_path(), kSmallFileMax);
  if (!read && read.error().code == Code::kNotFound) co_return Status{};
  if (!read) co_return std::unexpected(read.error());
  BytesView in = *read;
  CO_RETURN_IF_ERROR(unseal(in, kSnapshotMagic, snapshot_path()));
  uint64_t replay_from = 0, membership_index = 0;
  std::string members;
  std::string& database_id = found->database_id;
  raft::Snapshot& snapshot = found->snapshot;
  if (!get_fixed(in, snapshot.index) || !get_fixed(in, snapshot.term) || !get_fixed(in, membership_index) ||
      !get_fixed(in, replay_from) || !get_string(in, members) || !get_string(in, database_id) ||
      !decode_members(members, snapshot.membership)) {
    co_return fail(Code::kCorrupt, snapshot_path() + ": cut short");
  }
  replay_from_ = Lsn{replay_from};
  if (!options_.database_id.empty() && database_id != options_.database_id) {
    co_return fail(Code::kCorrupt, fmt::format("{}: belongs to database {}, but the one here is {}",
                                               snapshot_path(), database_id, options_.database_id));
  }
  co_return Status{};
}

Task<Status> RaftDisk::write_descriptor(raft::Snapshot snapshot, Lsn replay_from) {
  Bytes out;
  put_fixed<uint32_t>(out, kSnapshotMagic);
  put_fixed<uint32_t>(out, kFormat);
  put_fixed<uint64_t>(out, snapshot.index);
  put_fixed<uint64_t>(out, snapshot.term);
  put_fixed<uint64_t>(out, snapshot.index);  // Where the membership stood; nobody needs to know.
  put_fixed<uint64_t>(out, number(replay_from));
  put_string(out, encode_members(snapshot.membership));
  put_string(out, options_.database_id);
  return replace_small_file(env_, snapshot_path(), sealed(std::move(out)));
}

Status RaftDisk::replay(LogRecord record, Found* found) {
  BytesView head = record.head;
  raft::Entry entry;
  uint16_t kind = 0;
  const bool whole = record.type == kEntryRecord && get_fixed(head, entry.index) &&
                     get_fixed(head, entry.term) && get_fixed(head, kind);
  if (!whole || kind < 1 || kind > static_cast<uint16_t>(raft::EntryKind::kMembership)) {
    return fail(Code::kCorrupt,
                fmt::format("{}/log: no Raft entry at {}", options_.folder, number(record.lsn)));
  }
  entry.kind = static_cast<raft::EntryKind>(kind);
  auto& entries = found->entries;
  const uint64_t last = entries.empty() ? found->snapshot.index : entries.back().index;
  const bool follows = entries.empty() ? entry.index <= last + 1
                                       : entry.index <= last + 1 && entry.index >= entries.front().index;
  if (!follows) {
    const auto& known = found->snapshot.membership;
    const bool lone = known.size() <= 1 && std::ranges::none_of(entries, [](const raft::Entry& e) {
                        auto membership = e.kind == raft::EntryKind::kMembership
                                              ? raft::decode_membership(*e.bytes)
                                              : std::nullopt;
                        return membership && membership->size() > 1;
                      });
    if (!damaged_ || !lone || entry.index <= last || entry.index > options_.applied_index + 1) {
      return fail(Code::kCorrupt, fmt::format("{}/log: is damaged: entry {} follows entry {}",
                                              options_.folder, entry.index, last));
    }
    // A group of one has had no other membership, and whatever term this was, no other member asks.
    begins_anew_ = true;
    entries.clear();
    positions_.clear();
    found->snapshot = {.index = entry.index - 1, .term = entry.term, .membership = alone()};
    replay_from_ = record.lsn;
  }
  while (!entries.empty() && entries.back().index >= entry.index) entries.pop_back(), positions_.pop_back();
  // A new leader's first entries may have stood there, in place of those before. In one term none is
  // replaced.
  if (std::exchange(behind_damage_, false) && !entries.empty() && entries.back().term != entry.term)
    maybe_replaced_ = entries.back().index;
  positions_.push_back({record.lsn, entry.index});
  entry.bytes = std::make_shared<const Bytes>(std::move(record.body));
  entries.push_back(std::move(entry));
  return {};
}

// The first entry of every log is its first membership.
Task<Status> RaftDisk::make_group(Found* found) {
  raft::Entry first{.index = 1,
                    .term = found->vote.term,
                    .kind = raft::EntryKind::kMembership,
                    .bytes = std::make_shared<const Bytes>(raft::encode(alone()))};
  const Lsn lsn = append_record(first, nullptr);
  found->entries.push_back(std::move(first));
  co_return co_await log_->durable(Lsn{number(lsn) + 1});
}

// ---- Writing --------------------------------------------------------------------------

Lsn RaftDisk::append_record(const raft::Entry& entry, SegmentLog::Done done) {
  while (!positions_.empty() && positions_.back().index >= entry.index) positions_.pop_back();
  LogEntry record{.type = kEntryRecord};
  record.head.reserve(kEntryHeadSize);
  put_fixed<uint64_t>(record.head, entry.index);
  put_fixed<uint64_t>(record.head, entry.term);
  put_fixed<uint16_t>(record.head, static_cast<uint16_t>(entry.kind));
  record.body = *entry.bytes;
  const Lsn lsn = log_->append(std::move(record), std::move(done));
  positions_.push_back({lsn, entry.index});
  return lsn;
}

void RaftDisk::write(raft::Write write) {
  writes_.push_back(std::move(write));
  if (!refused_) begin(writes_.back());
}

void RaftDisk::begin(const raft::Write& write) {
  for (const raft::Entry& entry : write.entries) {
    SegmentLog::Done when_last;
    if (&entry == &write.entries.back())
      when_last = [this, number = write.number](const Status& status) { ended(number, status); };
    append_record(entry, std::move(when_last));
  }
}

void RaftDisk::ended(uint64_t number, const Status& status) {
  if (refused_) return;  // With one before it.
  if (status) {
    CHECK(writes_.front().number == number);
    writes_.pop_front();
    full_since_.reset();
    if (done_) done_(number);
    return;
  }
  if (status.error().code != Code::kNoSpace) return options_.fatal(status.error());
  if (!full_since_) {
    full_since_ = env_.clock.now();
    log_warning(options_.folder + ": the disk is full; what is to be written there waits for room");
  }
  refused_ = true;
  tasks_.spawn(write_again());
}

// What of it is there already is replaced by the same.
Task<void> RaftDisk::write_again() {
  const Duration full_for = env_.clock.now() - *full_since_;
  auto pause = sleep_for(env_, std::clamp(full_for / 100, kWriteAgainAfter, kWriteAgainAfterMax));
  co_await pause;
  refused_ = false;
  for (const raft::Write& write : writes_) begin(write);
}

// ---- Snapshots ------------------------------------------------------------------------

Task<Status> RaftDisk::take_snapshot(raft::TakeSnapshot take) {
  const uint64_t index = take.snapshot.index;
  auto taken = co_await options_.make_durable();
  // The last entry in the snapshot, and not the next: that one may not be durable, or there.
  const uint64_t from = std::min(take.keep_from, index);
  const bool there =
      !positions_.empty() && positions_.front().index <= from && from <= positions_.back().index;
  if (taken && !there) taken = fail(Code::kInternal, fmt::format("entry {} is not in the log", from));
  if (taken) {
    const Lsn replay_from = positions_[from - positions_.front().index].lsn;
    taken = co_await write_descriptor(std::move(take.snapshot), replay_from);
    if (taken) {
      replay_from_ = replay_from;
      while (!positions_.empty() && positions_.front().index < from) positions_.pop_front();
      taken = co_await log_->trim_before(replay_from_);
    }
  }
  // A failed sync is never tried again: after it, nobody knows what is on the disk.
  if (!taken && taken.error().code != Code::kNoSpace && taken.error().code != Code::kUnavailable)
    options_.fatal(taken.error());
  snapshots_.heard(taken);
  co_return taken;
}

}  // namespace understudy
