#include "ss/store/engine.h"

#include "common/base/coding.h"

namespace understudy {
namespace {

constexpr Duration kReportKept = std::chrono::seconds(1);
constexpr std::string_view kSyncSettled = "sync_settled";

}  // namespace

Task<Result<std::unique_ptr<FileStore>>> FileStore::open(Env& env, FileStoreOptions options) {
  auto engine = std::make_unique<StoreEngine>(env, std::move(options));
  CO_RETURN_IF_ERROR(co_await engine->start());
  co_return std::unique_ptr<FileStore>(std::move(engine));
}

StoreEngine::StoreEngine(Env& env, FileStoreOptions options)
    : core_(env, std::move(options)),
      contents_(core_),
      versions_(core_, contents_),
      read_pins_(env),
      reader_(core_, contents_, versions_, read_pins_),
      changes_(core_, contents_, versions_, known_patches_),
      source_(core_, contents_, read_pins_, &empty_versions_),
      target_(core_, contents_),
      inventory_(core_, versions_),
      moved_(core_),
      trimmer_(core_, contents_, read_pins_),
      compactor_(core_),
      damage_file_(env, core_.options().folder),
      repair_(core_, contents_, compactor_, damage_file_),
      lost_chunks_(core_, contents_, repair_),
      past_repair_(core_, repair_, lost_chunks_),
      empty_versions_(core_, contents_, target_),
      scrubber_(core_, compactor_, repair_, empty_versions_, lost_chunks_, damage_file_),
      tasks_(env.executor) {
  contents_.set_mender(&repair_);
  core_.record_fed = [this](const IndexRecord& record) {
    trimmer_.note_record(record);
    if (const auto* version = std::get_if<VersionRow>(&record.row)) empty_versions_.came(*version);
  };
  core_.may_be_owed = std::bind_front(&EmptyVersions::may_be_owed, &empty_versions_);
  core_.list_came = std::bind_front(&Trimmer::note_list, &trimmer_);
  compactor_.met_damage = std::bind_front(&Repair::look_through_soon, &repair_);
}

StoreEngine::~StoreEngine() = default;

Task<Status> StoreEngine::start() {
  CO_RETURN_IF_ERROR(co_await core_.open());
  CO_ASSIGN_OR_RETURN(cluster_id_, core_.index().state("cluster_id"));
  CO_ASSIGN_OR_RETURN(server_name_, core_.index().state("server_name"));
  tasks_.spawn(core_.keep_index());
  tasks_.spawn(core_.watch_log());
  tasks_.spawn(trimmer_.keep());
  tasks_.spawn(compactor_.keep());
  tasks_.spawn(repair_.keep());
  tasks_.spawn(core_.ages().keep());
  tasks_.spawn(core_.reserve().keep([this](bool) { tell_room(); }));
  tasks_.spawn(watch_room());
  co_return Status{};
}

Task<Result<ChunkRefInfo>> StoreEngine::stage_patch(FileId file, ChunkHash hash, ChunkPatch patch, NewChunk is_new) {
  const bool is_passed_on = patch.is_worth_passing_on();
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await bases_.patched(file, &patch, Through::kCache));
  CO_ASSIGN_OR_RETURN(const ChunkRefInfo chunk, co_await changes_.stage(file, std::move(bytes), is_passed_on ? NewChunk() : std::move(is_new), hash));
  if (is_passed_on) known_patches_.note(file, hash, patch.patch);
  co_return chunk;
}

Task<Status> StoreEngine::take_chunk(FileId file, ChunkHash hash, uint32_t level, Bytes content, bool enclosed) {
  const ChunksUnderWay::Turn turn(&arriving_, file, hash);
  auto plainly = target_.store_chunk(file, hash, level, std::move(content), enclosed);
  auto storing = enclosed ? let_in(file, std::move(plainly)) : std::move(plainly);
  co_return co_await storing;
}

Task<Status> StoreEngine::store_patch(FileId file, ChunkHash hash, ChunkPatch patch, bool enclosed) {
  const ChunksUnderWay::Turn turn(&arriving_, file, hash);
  co_await turn.wait_for_base(&patch.patch);
  CO_ASSIGN_OR_RETURN(Bytes bytes, co_await bases_.patched(file, &patch, Through::kForCopy));
  co_return co_await take_chunk(file, hash, 0, std::move(bytes), enclosed);
}

Task<Result<wire::ApplyReply>> StoreEngine::apply(wire::ApplyRequest request) {
  if (request.anew_size() > 0 || request.arriving() != 0) return apply_moved(std::move(request));
  // Pushes that follow each other leave no quiet moment either.
  for (const auto& item : request.items()) {
    const FileId file{item.version().file_id()};
    if (item.has_version() && trimmer_.chunk_freer().holds_back(file)) return let_in_later(file, target_.apply(std::move(request)));
  }
  return target_.apply(std::move(request));
}

void StoreEngine::set_partner(Partner* partner) {
  core_.set_partner(partner);
  if (partner && std::exchange(told_full_, std::nullopt)) tell_room();  // At the start nobody was there to be told.
}

void StoreEngine::was_told_full() {
  if (told_full_) return;
  told_full_ = true;
  tell_room();
}

Task<Result<wire::ApplyReply>> StoreEngine::apply_moved(wire::ApplyRequest request) {
  std::vector<FileId> files;
  for (uint64_t file : request.anew()) files.push_back(FileId{file});
  CO_RETURN_IF_ERROR(co_await moved_.drop_copies(request.arriving(), std::move(files)));
  request.clear_anew();
  for (const auto& item : request.items()) {
    if (item.has_version()) CO_RETURN_IF_ERROR(moved_.check_no_old_copy(FileId{item.version().file_id()}));
  }
  const uint64_t move = request.arriving();
  co_return co_await moved_.arrive(move, target_.apply(std::move(request)));
}

// Somebody else may fill the disk, while nothing is written here.
Task<void> StoreEngine::watch_room() {
  for (;;) {
    auto rest = sleep_for(core_.env(), std::chrono::seconds(1));
    co_await rest;
    tell_room();
  }
}

// A disk is full while content is refused, whether or not the reserve was needed.
void StoreEngine::tell_room() {
  Status room = core_.has_room();
  if (room && core_.is_out_of_inodes()) room = fail(Code::kNoSpace, "its disk is out of inodes; remove files of other programs");
  if (core_.failure() || told_full_.value_or(false) == !room) return;
  told_full_ = !room;
  wire::Event event;
  event.set_kind(room ? "disk-has-room" : "disk-full");
  event.set_text(room || core_.reserve().drawn() ? core_.reserve().words() : room.error().message);
  core_.report(std::move(event));
}

Task<Status> StoreEngine::set_identity(std::string cluster_id, std::string server_name) {
  CO_RETURN_IF_ERROR(co_await core_.set_state("cluster_id", cluster_id));
  CO_RETURN_IF_ERROR(co_await core_.set_state("server_name", server_name));
  cluster_id_ = std::move(cluster_id);
  server_name_ = std::move(server_name);
  co_return Status{};
}

Task<Status> StoreEngine::begin_epoch(Epoch epoch) {
  auto done = core_.append_epoch(epoch, /*serving=*/true);
  co_return co_await done;
}

bool StoreEngine::empty() const {
  return core_.index().totals().versions == 0 && core_.index().epoch_seen() == kNoEpoch;
}

wire::NameRecord StoreEngine::newest_name() const {
  const NewestName& newest = core_.index().newest_name();
  wire::NameRecord name;
  name.set_object_id(number(newest.id));
  name.set_kind(static_cast<wire::NodeKind>(newest.kind));
  name.set_meta_version(newest.meta_version);
  return name;
}

Task<void> StoreEngine::scrub(ScrubOptions options) {
  if (core_.damage_at_start().past_lost) tasks_.spawn(past_repair_.keep());
  co_await scrubber_.run(options);
}

Task<bool> StoreEngine::has_damaged_chunk(FileId file, Version version) {
  if (scrubber_.status().damaged() == 0) co_return false;
  const auto stored = co_await versions_.load_version(file, version);
  if (!stored) co_return false;
  auto checking = changes_.check_undamaged(*stored, std::bind_front(&Scrubber::is_suspect, &scrubber_));
  const Status whole = co_await checking;
  // Retention may have taken it meanwhile.
  co_return !whole && versions_.content_version(file, (*stored)->version());
}

wire::SpaceReport StoreEngine::space() {
  const Instant now = core_.env().clock.now();
  if (now < space_report_until_) return space_report_;
  space_report_until_ = now + kReportKept;
  wire::SpaceReport& report = space_report_;
  auto stored = core_.log().stored_bytes();
  if (!stored) return report;
  const Held& held = trimmer_.held();
  report.set_stored(*stored);
  report.set_reclaimable(compactor_.reclaimable());
  report.set_live(*stored - std::min(*stored, compactor_.reclaimable()));
  report.set_past(held.bytes.past);
  report.set_named(held.bytes.named);
  report.set_unreplicated(held.bytes.unreplicated);
  report.set_read(held.bytes.read);
  report.set_deleted(held.bytes.deleted);
  report.set_deleted_files(held.deleted_files);
  report.set_set_aside(held.set_aside);
  report.set_compacted(compactor_.compacted());
  return report;
}

Result<std::vector<FileStore::SyncVersion>> StoreEngine::sync_versions(Lsn from) {
  ASSIGN_OR_RETURN(auto rows, core_.index().sync_versions(from));
  std::vector<SyncVersion> all;
  for (const auto& row : rows) all.push_back({row.file, row.version, row.parent});
  return all;
}

Result<Lsn> StoreEngine::sync_settled() {
  ASSIGN_OR_RETURN(Bytes value, core_.index().state(kSyncSettled));
  BytesView view = value;
  uint64_t lsn = 0;
  if (!value.empty() && !get_fixed(view, lsn))
    return fail(Code::kCorrupt, "the index has a damaged position");
  return Lsn{lsn};
}

Task<Status> StoreEngine::set_sync_settled(Lsn lsn) {
  Bytes value;
  put_fixed<uint64_t>(value, number(lsn));
  return core_.set_state(std::string(kSyncSettled), std::move(value));
}

static void put_version(const VersionRow& row, wire::AnnounceItem& item) {
  item.set_file_id(number(row.file));
  *item.mutable_version() = to_wire(row.version);
  *item.mutable_parent() = to_wire(row.parent);
  item.set_lsn(number(row.end));
  item.set_bytes(row.new_bytes);
  item.set_size_bytes(row.size_bytes);
  item.set_kind(static_cast<wire::ChangeKind>(row.kind));
  item.set_more_follow(row.before_missing);
  if (!row.checkpoint()) item.set_time_us(row.time_us);
  put_attributes(item, attributes_of_row(row));
}

Result<wire::ListCopiesReply> StoreEngine::list_copies(const wire::ListCopiesRequest& request) {
  constexpr size_t kVersionsInPage = 4000;
  constexpr int kCopiesInPage = 1000;
  const Lsn before = request.has_before_lsn() ? Lsn{request.before_lsn()} : core_.log().durable_end();
  ASSIGN_OR_RETURN(const auto rows, core_.index().versions_before(before, kVersionsInPage));
  wire::ListCopiesReply reply;
  for (const VersionRow& row : rows) {
    if (!row.originated && !row.aside && (row.sync || !request.only_sync())) put_version(row, *reply.add_items());
    reply.set_versions(reply.versions() + 1);
    if (reply.items_size() < kCopiesInPage && reply.versions() < kVersionsInPage) continue;
    reply.set_next_before_lsn(number(row.lsn));
    break;
  }
  return reply;
}

AnnounceBatch StoreEngine::announceable(Lsn from, size_t items_max) {
  AnnounceBatch batch;
  batch.to = core_.log().durable_end();
  auto rows = core_.index().originated(from, items_max);
  if (!rows) {
    core_.broken(rows.error());
    return {from, {}, {}};
  }
  if (rows->size() == items_max && !rows->empty()) batch.to = rows->back().end;
  batch.items.reserve(rows->size());
  for (const auto& row : *rows) {
    put_version(row, batch.items.emplace_back());
    batch.places.push_back(row.lsn);
  }
  return batch;
}

}  // namespace understudy
