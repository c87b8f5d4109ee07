// FileStore over a segment log and an index: everything a storage server does with its disk. Each part is a
// class that owns one idea; this one puts them together. All stand on the core, and each only on those above
// it:
//   core             the log, the index that is fed from it, the open heads
//   contents         versions and chunks, read and verified
//   versions         what there is of a file; reader: its bytes; patch_bases: what patches build on
//   changes          what an acting primary appends
//   replica_source   what the other half is given; replica_target: what this one takes in; inventory: what is
//   compared compactor        space given back; trimmer: what retention takes, chunk_freer: chunks that
//   nothing names repair           damage comes back from the other half; past_repair: versions the index
//   never knew scrubber         verifies everything, over and over
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/wire/patch_work.h"
#include "ss/store/changes.h"
#include "ss/store/enclosure.h"
#include "ss/store/inventory.h"
#include "ss/store/moved_files.h"
#include "ss/store/past_repair.h"
#include "ss/store/patch_bases.h"
#include "ss/store/reader.h"
#include "ss/store/replica_source.h"
#include "ss/store/replica_target.h"
#include "ss/store/scrubber.h"
#include "ss/store/trimmer.h"

namespace understudy {

class StoreEngine final : public FileStore {
 public:
  StoreEngine(Env& env, FileStoreOptions options);
  ~StoreEngine() override;
  Task<Status> start();

  const StoreId& store_id() const override { return core_.store_id(); }
  std::string cluster_id() const override { return cluster_id_; }
  std::string server_name() const override { return server_name_; }
  Task<Status> set_identity(std::string cluster_id, std::string server_name) override;
  bool empty() const override;
  Lsn durable_lsn() const override { return core_.log().durable_end(); }
  Epoch greatest_epoch() const override { return core_.index().epoch_seen(); }
  Epoch served_epoch() const override { return core_.index().epoch_served(); }
  wire::NameRecord newest_name() const override;
  uint64_t file_count() const override { return core_.index().totals().files; }
  uint64_t byte_count() const override { return core_.index().totals().bytes; }
  uint64_t divergent_count() const override { return core_.index().aside_count().value_or(core_.index().totals().divergent); }

  Task<Status> begin_epoch(Epoch epoch) override;
  Task<Result<VersionInfo>> put(Change change, Bytes content) override {
    const FileId file = change.file;
    return let_in(file, changes_.put(std::move(change), std::move(content)));
  }
  Task<Result<VersionInfo>> append(Change change, Bytes content) override {
    const FileId file = change.file;
    return let_in(file, changes_.append(std::move(change), std::move(content)));
  }
  Task<Result<VersionInfo>> edit(Change change, Edit edit) override {
    const FileId file = change.file;
    return let_in(file, changes_.edit(std::move(change), std::move(edit), scrubber_.status().damaged() > 0));
  }
  Result<Appended> newest_appended(FileId file) override { return changes_.newest_appended(file); }
  Task<Result<VersionInfo>> remove(Change change) override { return changes_.remove(std::move(change)); }
  Task<Result<VersionInfo>> undo(Change change) override { return changes_.undo(std::move(change)); }
  Task<Result<VersionInfo>> undelete(Change change) override { return changes_.undelete(std::move(change)); }
  Task<Result<VersionInfo>> checkpoint(Change change) override {
    return changes_.checkpoint(std::move(change));
  }
  Task<Result<VersionInfo>> put_same(Change change) override { return changes_.put_same(std::move(change)); }
  Task<Result<VersionInfo>> revert(Change change) override { return changes_.revert(std::move(change)); }
  Task<Result<ChunkRefInfo>> stage(FileId file, Bytes content, NewChunk is_new) override {
    return changes_.stage(file, std::move(content), std::move(is_new));
  }
  Task<Status> stage_known(FileId file, ChunkRefInfo chunk) override {
    return changes_.stage_known(file, chunk);
  }
  Task<Result<wire::PatchBaseReply>> patch_base(wire::PatchBaseRequest request) override { return bases_.offer(std::move(request)); }
  Task<Result<ChunkRefInfo>> stage_patch(FileId file, ChunkHash hash, ChunkPatch patch, NewChunk is_new) override;
  void unpin(FileId file, const ChunkRefs& chunks) override { changes_.unpin(file, chunks); }
  Task<Result<VersionInfo>> commit(Change change, ChunkRefs chunks, bool append) override {
    const FileId file = change.file;
    return let_in(file, changes_.commit(std::move(change), std::move(chunks), append));
  }
  Task<Result<VersionInfo>> rescue(Change change, wire::Brought brought) override {
    return changes_.rescue(std::move(change), std::move(brought));
  }
  std::optional<VersionInfo> answered(FileId file, RequestId request) override {
    return changes_.answered(file, request);
  }

  Result<VersionInfo> info(FileId file, Version version) override { return versions_.info(file, version); }
  Task<Result<Bytes>> read(FileId file, Version version, uint64_t offset, uint32_t size) override {
    return reader_.read(file, version, offset, size);
  }
  Task<Result<ChunkRefs>> chunks_from(FileId file, Version version, uint64_t offset) override {
    return reader_.chunks_from(file, version, offset);
  }
  Task<Result<uint64_t>> hole_at(FileId file, Version version, uint64_t offset) override {
    return reader_.hole_at(file, version, offset);
  }
  Result<FileId> file_named(FileId folder, std::string_view name) override {
    return versions_.file_named(folder, name);
  }
  Result<PlacedFolder> folder_below(FileId top, std::string_view way) override { return versions_.folder_below(top, way); }
  Task<Result<ChunkRefs>> chunks(FileId file, Version version) override {
    return versions_.chunks(file, version);
  }
  Task<Result<TopList>> top_list(FileId file, Version version) override { return reader_.top_list(file, version); }
  Task<Result<Bytes>> read_chunk(FileId file, Version version, ChunkRefInfo chunk) override {
    return reader_.read_chunk(file, version, chunk);
  }
  Task<Result<std::vector<TextStep>>> text_steps(FileId file, Version since) override {
    return versions_.text_steps(file, since);
  }
  std::vector<Version> divergent(FileId file) override { return versions_.divergent(file); }
  Task<Result<std::vector<wire::Checkpoint>>> checkpoints(FileId file, std::string tag) override {
    return versions_.checkpoints(file, std::move(tag));
  }
  Task<Result<int64_t>> made_us(FileId file, Version version) override { return versions_.made_us(file, version); }
  Task<Result<Version>> came_from(FileId file, Version version) override { return versions_.came_from(file, version); }
  Task<Result<LineSize>> line_size(FileId file, LineSizing how) override {
    return versions_.line_size(file, how);
  }
  Task<Result<LineSince>> line_since(FileId file, int64_t since_us, int64_t latest_us) override {
    return versions_.line_since(file, since_us, latest_us);
  }
  Task<Result<wire::HistoryReply>> history(wire::HistoryRequest request) override {
    return versions_.history(std::move(request));
  }
  Result<Version> content_version(FileId file, Version version) override {
    return versions_.content_version(file, version);
  }

  Result<std::vector<SyncVersion>> sync_versions(Lsn from) override;
  Result<Lsn> sync_settled() override;
  Task<Status> set_sync_settled(Lsn lsn) override;
  AnnounceBatch announceable(Lsn from, size_t items_max) override;
  Result<wire::ListCopiesReply> list_copies(const wire::ListCopiesRequest& request) override;
  StoredVersionRef recent(Lsn place) override { return core_.cache().find(place); }
  Future<Unit> durable_changed() override { return core_.durable_changed(); }
  Future<Status> flush() override { return core_.log().flush(); }
  Task<void> takes_more(uint64_t bytes) override { return core_.log().room_for(bytes); }

  void set_retention(Retention retention) override {
    core_.room().set_retention(retention);
    trimmer_.set_retention(retention);
  }
  void set_trim_limits(Replicated replicated, Lsn announced) override { trimmer_.set_limits(std::move(replicated), announced); }
  void names_settled(uint64_t upto) override { trimmer_.names_settled(upto); }
  wire::SpaceReport space() override;
  uint64_t room_bytes() override { return core_.room_bytes(); }
  void excuse_readers() override { read_pins_.renew_all(); }

  Task<Result<wire::FetchReply>> fetch(wire::FetchRequest request) override {
    return source_.fetch(std::move(request));
  }
  Task<Result<Bytes>> fetch_chunk(wire::FetchChunkRequest request) override {
    return source_.fetch_chunk(std::move(request));
  }
  Task<std::optional<wire::Enclosure>> enclose(const wire::FetchedFile* fetched,
                                               uint64_t bytes_max) override {
    return enclose_new_chunks(&core_, &contents_, &known_patches_, fetched, bytes_max);
  }
  Task<void> enclose_few(std::vector<wire::FetchedFile*> files, uint64_t bytes_max, bool moves) override {
    return enclose_few_chunks(&core_, &contents_, std::move(files), bytes_max, moves);
  }
  Task<Result<wire::MissingChunksReply>> missing_chunks(wire::MissingChunksRequest request) override {
    return target_.missing_chunks(std::move(request));
  }
  Task<Status> store_chunk(FileId file, ChunkHash hash, uint32_t level, Bytes content) override {
    return take_chunk(file, hash, level, std::move(content), /*enclosed=*/false);
  }
  std::optional<wire::Patch> known_patch(FileId file, const ChunkHash& hash) const override { return known_patches_.find(file, hash); }
  Task<Status> store_patch(FileId file, ChunkHash hash, ChunkPatch patch, bool enclosed) override;
  Task<Status> store_enclosed(FileId file, ChunkHash hash, uint32_t level, Bytes content) override {
    return take_chunk(file, hash, level, std::move(content), /*enclosed=*/true);
  }
  Task<Result<wire::ApplyReply>> apply(wire::ApplyRequest request) override;
  Task<Result<wire::SetAsideReply>> set_aside(wire::SetAsideRequest request) override {
    return target_.set_aside(std::move(request));
  }
  Task<Result<wire::KeepAsideReply>> keep_aside(wire::KeepAsideRequest request) override {
    return target_.keep_aside(std::move(request));
  }
  Task<Result<wire::DigestReply>> digest(wire::DigestRequest request) override { return inventory_.digest(std::move(request)); }
  Task<Result<wire::ListPartitionReply>> list_partition(wire::ListPartitionRequest request) override {
    return inventory_.list_partition(std::move(request));
  }
  Result<wire::ListAsideReply> list_aside(const wire::ListAsideRequest& request) override {
    return inventory_.list_aside(request);
  }
  Result<wire::MemberStatReply> member_stat(FileId file) override { return inventory_.member_stat(file); }
  Task<Result<wire::ListObjectsReply>> list_objects(wire::ListObjectsRequest request) override {
    return inventory_.list_objects(std::move(request));
  }

  Task<Status> follow(wire::PartitionOrders orders) override { return moved_.follow(std::move(orders)); }
  bool is_arriving(FileId file) const override { return core_.index().arriving(file) != 0; }

  void set_partner(Partner* partner) override;
  void was_told_full() override;
  Task<void> scrub(ScrubOptions options) override;
  wire::ScrubStatus scrub_status() const override { return scrubber_.status(); }
  Task<bool> has_damaged_chunk(FileId file, Version version) override;
  bool damaged_at_start() const override { return core_.damage_at_start().past_lost; }
  bool seeks_past() const override { return core_.damage_at_start().seeks_past(); }

  Caches caches() const override { return {core_.index().cache_counts(), reader_.cache_counts()}; }
  void look_for_gone() override { core_.look_for_gone(); }
  const Status& files_there() const override { return core_.files_there(); }
  Future<Error> failed() override { return core_.failed(); }
  Task<Status> close() override { return core_.close(); }

  // For tests.
  StoreCore& core() { return core_; }
  IndexDb& index() { return core_.index(); }

 private:
  // A change begins when ChunkFreer does not hold its file back.
  template <class T>
  Task<T> let_in(FileId file, Task<T> change) {
    if (!trimmer_.chunk_freer().holds_back(file)) return change;
    return let_in_later(file, std::move(change));
  }
  template <class T>
  Task<T> let_in_later(FileId file, Task<T> change) {
    if (ChunkFreer& freer = trimmer_.chunk_freer(); freer.holds_back(file)) {
      auto let_in = freer.let_in();
      co_await let_in;
    }
    co_return co_await change;
  }
  Task<Result<wire::ApplyReply>> apply_moved(wire::ApplyRequest request);
  Task<Status> take_chunk(FileId file, ChunkHash hash, uint32_t level, Bytes content, bool enclosed);
  Task<void> watch_room();
  void tell_room();

  StoreCore core_;
  Contents contents_;
  Versions versions_;
  ReadPins read_pins_;
  Reader reader_;
  PatchBases bases_{core_, contents_, versions_};
  KnownPatches known_patches_;
  ChunksUnderWay arriving_{core_.env().executor};
  Changes changes_;
  ReplicaSource source_;
  ReplicaTarget target_;
  Inventory inventory_;
  MovedFiles moved_;
  Trimmer trimmer_;
  Compactor compactor_;
  DamageFile damage_file_;
  Repair repair_;
  LostChunks lost_chunks_;
  PastRepair past_repair_;
  EmptyVersions empty_versions_;
  Scrubber scrubber_;
  std::string cluster_id_;
  std::string server_name_;
  wire::SpaceReport space_report_;
  Instant space_report_until_{};
  std::optional<bool> told_full_;  // Nothing: this start has not told of the disk.
  TaskGroup tasks_;
};

}  // namespace understudy
