#include "common/segment_log/log_writer.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/checksum.h"
#include "common/env/direct_io.h"
#include "common/segment_log/gathering.h"

namespace understudy {
namespace {

// Large enough to stream at the disk's speed, small enough that a small write
// behind it waits some milliseconds only.
constexpr uint64_t kBatchSizeMax = 4 << 20;
// Written ahead: so much at once, two at once (while the disk has one, the next is made ready), and in all before
// a sync has caught up.
constexpr uint64_t kAheadWriteMax = 2 << 20;
constexpr size_t kAheadWritesMax = 2;
constexpr uint64_t kAheadSizeMax = 8 << 20;
constexpr uint64_t kDirectBodies = 4;
constexpr uint64_t kBulkBytesMin = 64 << 10;
// Smaller bodies are copied into one buffer with their headers.
constexpr size_t kCopyMax = 16 << 10;
// Zeros are written only where the disk has so many times as much left: they are not to be what fills it.
constexpr uint64_t kPreparedShare = 256;
// Of a reserve such a part stays for the index.
constexpr uint64_t kReserveShare = 4;

}  // namespace

LogWriter::LogWriter(Env& env, SegmentFiles* files, LogWriterOptions options, Lsn end)
    : env_(env),
      files_(files),
      options_(std::move(options)),
      end_(end),
      durable_(end),
      end_base_(files->last()),
      prepared_(end),
      failed_(env.executor),
      gathering_(std::make_unique<Gathering>()),
      work_(env.executor),
      progress_(env.executor),
      tasks_(env.executor) {
  tasks_.spawn(run());
}

LogWriter::~LogWriter() = default;

Lsn LogWriter::append(LogEntry entry, Done done) {
  if (entry.shared_body && entry.shared_body->size() > kCopyMax) entry.body = *std::exchange(entry.shared_body, nullptr);
  const BytesView body = entry.shared_body ? *entry.shared_body : entry.body;
  uint64_t payload_size = entry.head.size() + body.size();
  CHECK(payload_size <= kRecordPayloadMax);
  uint64_t size = record_size(payload_size);
  Pending pending;
  uint64_t used = number(end_) - number(end_base_);
  pending.starts_segment = closed_ == end_base_ || (used > kSegmentHeaderSize && used + size > options_.segment_size);
  if (pending.starts_segment) {
    end_base_ = end_;
    end_ = Lsn{number(end_) + kSegmentHeaderSize};
  }
  pending.header.head_size = static_cast<uint32_t>(entry.head.size());
  pending.header.body_size = static_cast<uint32_t>(body.size());
  pending.header.type = entry.type;
  pending.header.lsn = end_;
  pending.payload_checksum = payload_checksum(entry.head, entry.body_checksum ? *entry.body_checksum : checksum(body));
  pending.shared_body = std::move(entry.shared_body);
  pending.head = std::move(entry.head);
  pending.body = std::move(entry.body);
  pending.done = std::move(done);
  Lsn lsn = end_;
  end_ = Lsn{number(end_) + size};
  pending_.push_back(std::move(pending));
  gathering_->record_came(env_.clock.now());
  work_.notify_all();
  return lsn;
}

Future<Status> LogWriter::durable(Lsn position) {
  Promise<Status> promise(env_.executor);
  if (position <= durable_) {
    promise.set({});
  } else if (failure_) {
    promise.set(std::unexpected(*failure_));
  } else {
    waiters_.emplace(position, promise);
  }
  return promise.future();
}

Task<void> LogWriter::room_for(uint64_t bytes) {
  const bool is_bulk = bytes >= kBulkBytesMin;
  // One passes behind each batch: small records alone may keep a slow disk at the limit.
  while (buffered_bytes() > (is_bulk && bulk_came_ ? bulk_limit_.bytes() : BulkLimit::kBytesMax) && !failure_) {
    auto progress = progress_.wait();
    co_await progress;
  }
  bulk_came_ = bulk_came_ || is_bulk;
}

Task<void> LogWriter::run() {
  Instant busy_since = env_.clock.now();  // For the next batch, which may be written ahead before it is taken.
  while (true) {
    while ((pending_.empty() && ahead_.empty()) || held_) {
      auto work = work_.wait();
      co_await work;
      busy_since = env_.clock.now();
    }
    if (const Duration wait = gather_for(); wait > Duration{}) {
      auto gathered = sleep_for(env_, wait);
      co_await gathered;
    }
    if (failure_) {
      refuse_all(*failure_);
      continue;
    }
    take_batch();
    if (writing_.empty() && ahead_under_way() > 0) {
      auto work = work_.wait();
      co_await work;
      continue;
    }
    const Instant began = env_.clock.now();
    auto written = co_await write_batch();
    gathering_->synced(env_.clock.now() - began);
    if (written && !failure_) {
      const Lsn before = durable_;
      commit_batch();
      bulk_limit_.synced(number(durable_) - number(before), env_.clock.now() - busy_since);
      written = std::exchange(ahead_status_, {});
    }
    if (!failure_ && !written && written.error().code != Code::kNoSpace) give_up(written.error());
    if (failure_) {
      refuse_all(*failure_);
    } else if (!written) {
      refuse_all(written.error());
    }
    busy_since = env_.clock.now();
    bulk_came_ = false;
    progress_.notify_all();
  }
}

// A stream keeps the disk busy.
Duration LogWriter::gather_for() {
  if (!ahead_.empty() || buffered_bytes() >= options_.write_ahead_min) return {};
  return gathering_->begin(pending_.size(), env_.clock.now());
}

void LogWriter::give_up(const Error& error) {
  if (failure_) return;
  failure_ = Error{Code::kUnavailable, "outcome unknown: the log failed: " + error.message};
  failed_.try_set({});
  work_.notify_all();
}

namespace {

Lsn end_of_record(const auto& record) {
  return Lsn{number(record.header.lsn) + record_size(record.header.payload_size())};
}

Lsn end_of(const auto& records) { return end_of_record(records.back()); }

uint64_t size_of(const auto& records) {
  return records.empty() ? 0 : number(end_of(records)) - number(records.front().header.lsn);
}

}  // namespace

// Only the first of a batch may start a segment: all before it is durable then.
void LogWriter::take(std::deque<Pending>* to, uint64_t bytes_max) {
  while (!pending_.empty() && size_of(*to) < bytes_max && (to->empty() || !pending_.front().starts_segment)) {
    to->push_back(std::move(pending_.front()));
    pending_.pop_front();
  }
}

// Empty: what was written ahead is still on its way, or failed.
void LogWriter::take_batch() {
  ahead_status_ = {};
  written_ = 0;
  while (!ahead_writes_.empty() && ahead_writes_.front()->ended && *ahead_writes_.front()->ended) {
    for (size_t i = 0; i < ahead_writes_.front()->records; ++i) {
      writing_.push_back(std::move(ahead_.front()));
      ahead_.pop_front();
    }
    ahead_writes_.pop_front();
  }
  written_ = writing_.size();
  if (ahead_.empty()) take(&writing_, kBatchSizeMax);
}

std::vector<Bytes> LogWriter::encode(std::deque<Pending>* records, size_t from) {
  std::vector<Bytes> pieces;
  Bytes piece;
  for (size_t i = from; i < records->size(); ++i) {
    Pending& record = (*records)[i];
    if (record.starts_segment) piece = encode_segment_header({options_.store_id, durable_});
    if (piece.empty()) {
      size_t size = 0;
      for (size_t k = i; k < records->size() && (*records)[k].body.size() <= kCopyMax; ++k)
        size += record_size((*records)[k].header.payload_size());
      piece.reserve(size);
    }
    record.header.durable_lsn = durable_;
    append_record_header(piece, record.header, record.payload_checksum);
    piece += record.head;
    if (record.body.size() <= kCopyMax) {
      piece += record.shared_body ? *record.shared_body : record.body;
    } else {
      pieces.push_back(std::exchange(piece, {}));
      pieces.push_back(std::move(record.body));
    }
    piece.append(record_size(record.header.payload_size()) - kRecordHeaderSize - record.header.payload_size(),
                 '\0');
  }
  if (!piece.empty()) pieces.push_back(std::move(piece));
  return pieces;
}

// Chunks of something big are not read back soon, or by somebody in no hurry; small records are, at once, by whoever
// brings them to the other half.
Future<Status> LogWriter::put(std::shared_ptr<File> file, uint64_t offset, std::deque<Pending>* records, size_t from, Sync sync,
                              uint64_t zeros) {
  uint64_t bytes = 0, in_large = 0;
  for (size_t i = from; i < records->size(); ++i) {
    const RecordHeader& header = (*records)[i].header;
    bytes += record_size(header.payload_size());
    if (header.body_size >= options_.direct_body_min) in_large += header.body_size;
  }
  auto pieces = encode(records, from);
  if (zeros > 0) pieces.emplace_back(zeros, '\0');
  if (bytes < kDirectBodies * options_.direct_body_min || in_large < bytes / 2) return file->write(offset, std::move(pieces), sync);
  return write_past_cache(*file, offset, std::move(pieces), sync);
}

Status LogWriter::has_space(uint64_t bytes) {
  if (options_.free_bytes_min == 0) return {};
  auto space = env_.disk.space(files_->folder());
  if (!space) return {};
  uint64_t kept = options_.free_bytes_min, left = space->free_bytes;
  if (const DiskReserve* reserve = env_.disk.reserve()) {
    kept = std::min(kept, reserve->wanted_bytes() / kReserveShare);
    left += reserve->held_bytes();
  }
  if (left >= kept + bytes) return {};
  return fail(Code::kNoSpace, fmt::format("{}: {} KiB left; the last {} KiB are kept for the index", files_->folder(),
                                          left >> 10, kept >> 10));
}

uint64_t LogWriter::zeros_behind(Lsn base) {
  const Lsn end = end_of(writing_), limit{number(base) + options_.segment_size};
  // What encode() only copies can be written once more without them. Not what was written ahead: that would repeat its failed sync.
  const bool small = size_of(writing_) <= std::min(options_.prepared_bytes / 4, options_.write_ahead_min - 1) &&
                     std::ranges::none_of(writing_, [](const Pending& record) { return record.body.size() > kCopyMax; });
  if (!small || written_ > 0 || !ahead_.empty() || end <= prepared_ || end >= limit || unprepared_ == base) return 0;
  auto space = env_.disk.space(files_->folder());
  if (!space || space->copies_on_write || space->free_bytes < options_.free_bytes_min + kPreparedShare * options_.prepared_bytes) return 0;
  return std::min(options_.prepared_bytes, number(limit) - number(end));
}

Task<Status> LogWriter::end_segment() {
  if (prepared_ <= durable_) co_return Status{};
  const Lsn base = files_->last();
  CO_ASSIGN_OR_RETURN(auto file, files_->open(base));
  CO_RETURN_IF_ERROR(file->truncate(number(durable_) - number(base)));
  auto sync = file->sync();
  CO_RETURN_IF_ERROR(co_await sync);
  prepared_ = durable_;
  co_return Status{};
}

Task<Status> LogWriter::write_batch() {
  if (writing_.empty()) {
    CO_ASSIGN_OR_RETURN(auto file, files_->open(files_->last()));
    co_return co_await drop_ahead(file, files_->last());
  }
  const bool fresh = writing_.front().starts_segment;
  const Lsn base = fresh ? durable_ : files_->last();
  const Lsn from = written_ == 0 ? durable_ : end_of_record(writing_[written_ - 1]);
  const uint64_t bytes = number(end_of(writing_)) - number(from);
  const Status space = bytes == 0 ? Status{} : has_space(bytes);
  if (!space && written_ == 0) co_return space;
  if (fresh) CO_RETURN_IF_ERROR(co_await end_segment());
  auto file = fresh ? files_->create(base) : files_->open(base);
  if (!file) co_return std::unexpected(std::move(file).error());
  std::shared_ptr<File> target = *std::move(file);
  if (!space) co_return co_await cut(target, base, durable_, space.error());
  const uint64_t zeros = zeros_behind(base);
  if (zeros > 0) prepared_ = Lsn{number(end_of(writing_)) + zeros};
  auto write = put(target, number(from) - number(base), &writing_, written_, Sync::kYes, zeros);
  Status written;
  if (size_of(writing_) < options_.write_ahead_min && ahead_.empty()) {
    written = co_await write;
  } else {
    synced_.reset();
    tasks_.spawn(await_sync(write));
    co_await write_ahead(target, base);
    written = *std::exchange(synced_, std::nullopt);
  }
  if (!written && written.error().code == Code::kNoSpace && zeros > 0) {
    // A quota, say, of which the disk's free space tells nothing.
    unprepared_ = base;
    if (auto cut_off = target->truncate(number(from) - number(base)); !cut_off) co_return fail(Code::kInternal, cut_off.error().message);
    auto without = put(target, number(from) - number(base), &writing_, written_, Sync::kYes);
    written = co_await without;
  }
  if (!written && written.error().code == Code::kNoSpace) {
    // Refusing promises that nothing changed, and part of the batch may stand in the file.
    co_return co_await cut(fresh ? nullptr : target, base, durable_, {Code::kNoSpace, files_->folder() + ": " + written.error().message});
  }
  if (!written) co_return written;
  if (fresh) {
    auto keep = files_->keep(base, target);
    auto kept = co_await keep;
    if (!kept) co_return fail(Code::kInternal, kept.error().message);
  }
  co_return Status{};
}

Task<void> LogWriter::await_sync(Future<Status> sync) {
  synced_ = co_await sync;
  work_.notify_all();
}

size_t LogWriter::ahead_under_way() const {
  return static_cast<size_t>(std::ranges::count_if(ahead_writes_, [](const auto& write) { return !write->ended; }));
}

const Error* LogWriter::ahead_error() const {
  for (const auto& write : ahead_writes_) {
    if (write->ended && !*write->ended) return &write->ended->error();
  }
  return nullptr;
}

// While the batch under way is synced. What fails here is told once that has ended, and what was synced stays.
// Where all is well, writes may still be under way in the end; where not, none is.
Task<void> LogWriter::write_ahead(std::shared_ptr<File> file, Lsn base) {
  while (true) {
    const bool well = !ahead_error() && (!synced_ || *synced_);
    if (synced_ && (well || ahead_under_way() == 0)) break;
    const uint64_t waiting = number(end_) - number(ahead_.empty() ? end_of(writing_) : end_of(ahead_));
    const bool enough = !pending_.empty() && !pending_.front().starts_segment && waiting >= options_.write_ahead_min &&
                        ahead_under_way() < kAheadWritesMax && size_of(ahead_) < kAheadSizeMax;
    if (synced_ || !well || !enough || failure_ || !has_space(waiting)) {
      auto work = work_.wait();
      co_await work;
      continue;
    }
    begin_ahead(file, base);
  }
  if (ahead_error() && *synced_) ahead_status_ = co_await drop_ahead(file, base);
}

void LogWriter::begin_ahead(std::shared_ptr<File> file, Lsn base) {
  const size_t before = ahead_.size();
  const Lsn from = before == 0 ? end_of(writing_) : end_of(ahead_);
  do {
    ahead_.push_back(std::move(pending_.front()));
    pending_.pop_front();
  } while (!pending_.empty() && !pending_.front().starts_segment && number(end_of(ahead_)) - number(from) < kAheadWriteMax);
  auto write = std::make_shared<AheadWrite>();
  write->records = ahead_.size() - before;
  ahead_writes_.push_back(write);
  tasks_.spawn(await_ahead(write, put(file, number(from) - number(base), &ahead_, before, Sync::kNo)));
}

Task<void> LogWriter::await_ahead(std::shared_ptr<AheadWrite> ahead, Future<Status> write) {
  ahead->ended = co_await write;
  work_.notify_all();
}

// One of them failed, and none is under way: what nobody knows anything of must not stand in the file.
Task<Status> LogWriter::drop_ahead(std::shared_ptr<File> file, Lsn base) {
  Error why = *ahead_error();
  if (why.code != Code::kNoSpace) co_return std::unexpected(std::move(why));
  why.message = files_->folder() + ": " + why.message;
  co_return co_await cut(file, base, writing_.empty() ? durable_ : end_of(writing_), std::move(why));
}

// `file`: null: it was to be a new one.
Task<Status> LogWriter::cut(std::shared_ptr<File> file, Lsn base, Lsn at, Error why) {
  auto cutting = file ? file->truncate(number(at) - number(base)) : files_->remove(base);
  if (cutting && file) {
    auto sync = file->sync();
    cutting = co_await sync;
  }
  if (!cutting) co_return fail(Code::kInternal, cutting.error().message);
  prepared_ = at;
  co_return std::unexpected(std::move(why));
}

void LogWriter::commit_batch() {
  auto records = std::exchange(writing_, {});
  durable_ = end_of(records);
  for (auto& record : records) {
    if (record.done) record.done({});
  }
  wake_waiters({}, durable_);
}

void LogWriter::refuse_all(Error error) {
  auto records = std::exchange(writing_, {});
  for (auto* more : {&ahead_, &pending_}) {
    for (auto& record : *more) records.push_back(std::move(record));
    more->clear();
  }
  CHECK(failure_ || ahead_under_way() == 0);
  ahead_writes_.clear();
  end_ = durable_;
  end_base_ = files_->last();
  Status status = std::unexpected(std::move(error));
  for (auto& record : records) {
    if (record.done) record.done(status);
  }
  wake_waiters(status, Lsn{UINT64_MAX});
}

void LogWriter::wake_waiters(const Status& status, Lsn upto) {
  while (!waiters_.empty() && waiters_.begin()->first <= upto) {
    waiters_.begin()->second.set(status);
    waiters_.erase(waiters_.begin());
  }
}

Task<LogWriter::Hold> LogWriter::hold() {
  while (!idle() || held_) {
    auto progress = progress_.wait();
    co_await progress;
  }
  held_ = true;
  co_return Hold(this);
}

LogWriter::Hold::~Hold() {
  if (!writer_) return;
  writer_->held_ = false;
  writer_->work_.notify_all();
  writer_->progress_.notify_all();
}

void LogWriter::set_end(Lsn end) {
  CHECK(held_ && idle());
  end_ = durable_ = prepared_ = end;
  end_base_ = files_->last();
}

}  // namespace understudy
