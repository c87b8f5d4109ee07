#include "ss/store/inventory.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/env/aside.h"

namespace understudy {
namespace {

constexpr size_t kAncestorsMax = 64;
constexpr size_t kRowsAtOnce = 250;  // Of the index, before others have their turn.
constexpr int kOnlyMax = 10'000;
constexpr uint32_t kObjectsMax = 1000;  // In one reply; a name with its access list has some hundred bytes.

}  // namespace

Result<wire::ListAsideReply> Inventory::list_aside(const wire::ListAsideRequest& request) {
  const size_t limit = std::clamp<size_t>(request.limit(), 1, 10'000);
  const auto partition = request.has_partition() ? std::optional(request.partition()) : std::nullopt;
  ASSIGN_OR_RETURN(auto all,
                   core_.index().recovered_after(FileId{request.after_file_id()}, limit, partition));
  wire::ListAsideReply reply;
  for (const auto& [file, version] : all) {
    if (reply.files_size() == 0 || reply.files(reply.files_size() - 1).file_id() != number(file)) {
      reply.add_files()->set_file_id(number(file));
    }
    *reply.mutable_files(reply.files_size() - 1)->add_versions() = to_wire(version);
  }
  reply.set_more(all.size() >= limit);
  return reply;
}

Task<Result<wire::DigestReply>> Inventory::digest(wire::DigestRequest request) {
  if (request.settled() && core_.log().end() > core_.log().durable_end()) {
    auto flush = core_.log().flush();
    (void)co_await flush;
  }
  wire::DigestReply reply;
  for (uint64_t digest : core_.index().digests()) reply.add_partitions(digest);
  Bytes kept;
  for (FileId after = kNoFile;;) {
    CO_ASSIGN_OR_RETURN(auto aside, core_.index().recovered_after(after, kRowsAtOnce));
    for (const auto& [file, version] : aside) {
      for (uint64_t part : {number(file), number(version.epoch), version.counter})
        put_fixed<uint64_t>(kept, part);
    }
    if (aside.size() < kRowsAtOnce) break;
    after = aside.back().first;
    auto turn = yield_now(env_);
    co_await turn;
  }
  reply.set_aside(checksum(kept));
  reply.set_files(core_.index().totals().files);
  reply.set_lsn(number(core_.log().durable_end()));
  co_return reply;
}

// For a move of a partition, which remembers the rest.
Result<wire::ListPartitionReply> Inventory::list_changed(const wire::ListPartitionRequest& request) {
  if (request.partitions_size() != 1 || request.partitions(0) >= kPartitions)
    return fail(Code::kInvalid, "changes are listed of one partition");
  wire::ListPartitionReply reply;
  reply.set_lsn(number(core_.index().covered()));
  const size_t limit = std::clamp<size_t>(request.limit(), 1, 10'000);
  ASSIGN_OR_RETURN(auto files, core_.index().changed_files(request.partitions(0), Lsn{request.behind_lsn()},
                                                           FileId{request.after_file_id()}, limit));
  for (FileId id : files) {
    ASSIGN_OR_RETURN(auto object, core_.index().object(id));
    if (!object || !object->head) continue;
    auto* file = reply.add_files();
    file->set_file_id(number(id));
    file->set_meta_version(object->meta_version);
    *file->mutable_head() = to_wire(object->head->version);
    file->set_deleted(object->head->deleted());
  }
  reply.set_more(files.size() == limit);
  return reply;
}

Result<wire::FileDigest> Inventory::listed(const ObjectRow& object) {
  wire::FileDigest file;
  file.set_file_id(number(object.id));
  file.set_meta_version(object.meta_version);
  file.set_folder(object.kind == wire::KIND_FOLDER);
  if (!object.head) return file;
  *file.mutable_head() = to_wire(object.head->version);
  file.set_deleted(object.head->deleted());
  file.set_head_has_name(!file.deleted() && !object.head->trimmed && object.name_lsn == object.head->lsn);
  if (!object.head->parent) return file;
  ASSIGN_OR_RETURN(auto recent, core_.index().ancestors(object.id, object.head->version, kAncestorsMax));
  for (Version version : recent) *file.add_recent() = to_wire(version);
  return file;
}

Task<Result<wire::ListPartitionReply>> Inventory::list_only(wire::ListPartitionRequest request) {
  if (request.only_size() > kOnlyMax || request.partitions_size() > static_cast<int>(kPartitions))
    co_return fail(Code::kInvalid, fmt::format("at most {} objects are listed by their ids", kOnlyMax));
  std::map<uint32_t, std::set<FileId>> ids;
  for (uint64_t id : request.only()) ids[partition_of(FileId{id})].insert(FileId{id});
  wire::ListPartitionReply reply;
  reply.set_lsn(number(core_.index().covered()));
  Turns turns(env_, kRowsAtOnce);
  for (uint32_t partition : request.partitions()) {
    if (partition >= kPartitions) co_return fail(Code::kInvalid, fmt::format("no partition {}", partition));
    CO_ASSIGN_OR_RETURN(const auto part,
                        core_.index().part_of_partition(partition, std::exchange(ids[partition], {})));
    reply.add_rest(part.rest);
    for (const ObjectRow& object : part.objects) {
      CO_ASSIGN_OR_RETURN(*reply.add_files(), listed(object));
      if (!turns.is_over(1 + static_cast<uint32_t>(reply.files().rbegin()->recent_size()))) continue;
      auto turn = turns.others();
      co_await turn;
    }
  }
  co_return reply;
}

Task<Result<wire::ListPartitionReply>> Inventory::list_partition(wire::ListPartitionRequest request) {
  if (request.behind_lsn() != 0) co_return list_changed(request);
  if (!request.only().empty()) co_return co_await list_only(std::move(request));
  wire::ListPartitionReply reply;
  reply.set_lsn(number(core_.index().covered()));
  std::set<uint32_t> partitions(request.partitions().begin(), request.partitions().end());
  const FileId after{request.after_file_id()};
  const size_t limit = std::clamp<size_t>(request.limit(), 1, 10'000);
  Turns turns(env_, kRowsAtOnce);
  for (uint32_t partition : partitions) {
    if (partition >= kPartitions) co_return fail(Code::kInvalid, fmt::format("no partition {}", partition));
    if (after != kNoFile && partition < partition_of(after)) continue;
    for (FileId from = after;;) {
      CO_ASSIGN_OR_RETURN(auto objects,
                          core_.index().partition(partition, from, kRowsAtOnce, request.arriving()));
      for (const ObjectRow& object : objects) {
        if (static_cast<size_t>(reply.files_size()) == limit) {
          reply.set_more(true);
          co_return reply;
        }
        CO_ASSIGN_OR_RETURN(*reply.add_files(), listed(object));
        if (turns.is_over(1 + static_cast<uint32_t>(reply.files().rbegin()->recent_size()))) {
          auto turn = turns.others();
          co_await turn;
        }
      }
      if (objects.size() < kRowsAtOnce) break;
      from = objects.back().id;
      auto turn = yield_now(env_);
      co_await turn;
    }
    auto turn = yield_now(env_);
    co_await turn;
  }
  co_return reply;
}

Result<bool> Inventory::came_back_here(const VersionRow& row) {
  if (!row.rescued || !row.request) return false;
  ASSIGN_OR_RETURN(auto successor, core_.index().request(row.file, row.request));
  return successor.has_value();
}

Result<wire::MemberStatReply> Inventory::member_stat(FileId file) {
  wire::MemberStatReply reply;
  ASSIGN_OR_RETURN(auto object, core_.index().object(file));
  if (!object) return reply;
  reply.set_meta_version(object->meta_version);
  std::vector<Version> passed_over;  // By a rescue: they share the fate of the next content.
  for (Version version : versions_.divergent(file)) {
    *reply.add_divergent() = to_wire(version);
    ASSIGN_OR_RETURN(auto row, core_.index().version(file, version));
    if (!row) continue;
    ASSIGN_OR_RETURN(const bool came_back, came_back_here(*row));
    if (!came_back && row->rescued && row->trimmed) {
      passed_over.push_back(version);
    } else if (!row->checkpoint()) {
      for (Version older : std::exchange(passed_over, {})) {
        if (came_back) *reply.add_came_back() = to_wire(older);
      }
    }
    if (came_back) *reply.add_came_back() = to_wire(version);
  }
  if (!object->head) return reply;
  reply.set_has_file(true);
  *reply.mutable_head() = to_wire(object->head->version);
  reply.set_size_bytes(object->head->size_bytes);
  reply.set_deleted(object->head->deleted());
  ASSIGN_OR_RETURN(auto recent, core_.index().ancestors(file, object->head->version, kAncestorsMax));
  for (Version version : recent) *reply.add_recent() = to_wire(version);
  return reply;
}

// The newest NameRecord of an object, from the record that has it. One that cannot be read, or
// was never told, is a file or folder without a name: the caller finds it one.
Task<Result<wire::NameRecord>> Inventory::name_of_object(ObjectRow object) {
  wire::NameRecord name;
  if (object.name_lsn != kNoLsn) {
    auto record = co_await core_.log().read(object.name_lsn, kInlineSizeMax);
    if (!record && record.error().code != Code::kCorrupt) co_return std::unexpected(record.error());
    if (!record) {
      log_warning(
          fmt::format("the name of {:016x} cannot be read: {}", number(object.id), record.error().message));
    } else if (RecordType{record->type} == RecordType::kName) {
      if (name.ParseFromString(record->head) && name.object_id() == number(object.id)) co_return name;
      name.Clear();
    } else if (auto version = decode_stored_version(*std::move(record)); version) {
      name = (*version)->record().name();
      // A version's name may lack what every file is.
      if (name.object_id() == number(object.id) && name.kind() == wire::KIND_NONE)
        name.set_kind(wire::KIND_FILE);
    }
  }
  if (name.object_id() == number(object.id)) co_return name;
  name.Clear();
  name.set_object_id(number(object.id));
  name.set_kind(static_cast<wire::NodeKind>(object.kind));
  name.set_meta_version(object.meta_version);
  co_return name;
}

Task<Result<wire::ListObjectsReply>> Inventory::list_objects(wire::ListObjectsRequest request) {
  uint64_t after = 0;
  BytesView cursor = request.after();
  const bool from_start = cursor.empty();
  if (!from_start && (!get_fixed(cursor, after) || !cursor.empty())) {
    co_return fail(Code::kInvalid, "a listing goes on where the last answer ended");
  }
  const uint32_t limit = std::clamp<uint32_t>(request.limit(), 1, kObjectsMax);
  wire::ListObjectsReply reply;
  reply.set_lsn(number(core_.log().durable_end()));
  CO_ASSIGN_OR_RETURN(auto objects, core_.index().objects(from_start, FileId{after}, limit));
  size_t name_bytes = 0;
  for (const auto& object : objects) {
    if (name_bytes >= kNameBytesAtOnce) break;
    auto* listed = reply.add_objects();
    CO_ASSIGN_OR_RETURN(*listed->mutable_name(), co_await name_of_object(object));
    name_bytes += listed->name().ByteSizeLong();
    listed->set_created_us(object.created_us);
    listed->set_arriving(core_.index().arriving(object.id));
    if (!object.head) continue;
    *listed->mutable_head() = to_wire(object.head->version);
    listed->set_deleted(object.head->deleted());
    listed->set_size_bytes(object.head->size_bytes);
    put_attributes(*listed, attributes_of_row(*object.head));
  }
  const size_t listed = reply.objects_size();
  if (listed == limit || listed < objects.size()) {
    reply.set_more(true);
    put_fixed<uint64_t>(*reply.mutable_next_after(), number(objects[listed - 1].id));
  }
  co_return reply;
}

}  // namespace understudy
