#include "ss/index/records.h"

#include <fmt/format.h>

#include "common/base/chunk_hash.h"

namespace understudy {
namespace {

template <class Message>
Result<Message> parse(const LogRecord& record) {
  Message message;
  if (!message.ParseFromString(record.head)) {
    return fail(Code::kCorrupt, fmt::format("the record at {} of type {} is no such record",
                                            number(record.lsn), record.type));
  }
  return message;
}

Result<IndexRecord> decode_chunk(const LogRecord& record) {
  ASSIGN_OR_RETURN(auto chunk, parse<wire::ChunkRecord>(record));
  ChunkRow row{record.lsn, FileId{chunk.file_id()}, {}, static_cast<uint32_t>(record.body.size())};
  if (!parse_chunk_hash(chunk.hash(), row.hash)) {
    return fail(Code::kCorrupt, fmt::format("the record at {} is a chunk without a hash", number(record.lsn)));
  }
  return IndexRecord{record.end(), row};
}

Result<IndexRecord> decode_version(const LogRecord& record) {
  ASSIGN_OR_RETURN(auto version, parse<wire::LocalVersion>(record));
  VersionRow row = version_row(version);
  row.lsn = record.lsn;
  row.end = record.end();
  return IndexRecord{record.end(), std::move(row)};
}

Result<IndexRecord> decode_name(const LogRecord& record) {
  ASSIGN_OR_RETURN(auto name, parse<wire::NameRecord>(record));
  NameRow row = name_row(name);
  row.lsn = record.lsn;
  return IndexRecord{record.end(), std::move(row)};
}

Result<IndexRecord> decode_aside(const LogRecord& record) {
  ASSIGN_OR_RETURN(auto aside, parse<wire::AsideRecord>(record));
  AsideRow row{FileId{aside.file_id()}, from_wire(aside.keep()), {}};
  for (const auto& version : aside.versions()) row.versions.push_back(from_wire(version));
  row.rescued = aside.rescued();
  return IndexRecord{record.end(), std::move(row)};
}

std::string describe_version(const wire::LocalVersion& local) {
  const auto& version = local.version();
  return fmt::format("file {:016x} version {} parent {} {} size {} chunks {} level {} request {:x}.{} user {} {}{}",
                     version.file_id(), from_wire(version.version()).to_string(),
                     from_wire(version.parent()).to_string(), wire::ChangeKind_Name(version.kind()),
                     version.size_bytes(), version.chunks_size(), version.list_level(), version.request().client(),
                     version.request().sequence(), version.user(),
                     local.aside() ? "kept aside" : local.originated() ? "originated" : "replicated",
                     version.has_name() ? " name " + version.name().name() : "") + (version.trimmed() ? " trimmed" : "") +
         (version.tag().empty() ? "" : " tag " + version.tag()) +
         (version.durability() == wire::DURABILITY_SYNC ? " sync" : "");
}

}  // namespace

VersionRow version_row(const wire::LocalVersion& local) {
  const auto& version = local.version();
  VersionRow row;
  row.file = FileId{version.file_id()};
  row.version = from_wire(version.version());
  row.parent = from_wire(version.parent());
  row.request = {version.request().client(), version.request().sequence()};
  row.kind = static_cast<uint32_t>(version.kind());
  row.originated = local.originated();
  row.aside = local.aside();
  row.sync = version.durability() == wire::DURABILITY_SYNC;
  row.trimmed = version.trimmed();
  row.given_up = version.given_up();
  row.more_follow = version.more_follow();
  row.before_missing = is_before_missing(version);
  row.size_bytes = version.size_bytes();
  row.new_bytes = local.new_bytes();
  row.user = version.user();
  row.time_us = version.time_us();
  set_attributes_of_row(row, attributes_of(version));
  if (version.has_name()) {
    row.meta_version = version.name().meta_version();
    row.place = {FileId{version.name().folder_id()}, version.name().name()};
  }
  row.arriving = local.arriving();
  const bool went_back = version.kind() == wire::CHANGE_UNDO || version.kind() == wire::CHANGE_REVERT;
  if (row.checkpoint() || went_back) row.tag = version.tag();
  if (went_back) row.target = from_wire(version.undo_target());
  return row;
}

wire::VersionRecord what_the_index_knows(const VersionRow& row) {
  wire::VersionRecord record;
  record.set_file_id(number(row.file));
  *record.mutable_version() = to_wire(row.version);
  if (row.parent) *record.mutable_parent() = to_wire(row.parent);
  record.mutable_request()->set_client(row.request.client);
  record.mutable_request()->set_sequence(row.request.sequence);
  record.set_kind(static_cast<wire::ChangeKind>(row.kind));
  record.set_size_bytes(row.size_bytes);
  record.set_user(row.user);
  record.set_time_us(row.time_us);
  put_attributes(record, attributes_of_row(row));
  return record;
}

wire::NameRecord lost_name(const VersionRow& row) {
  wire::NameRecord name;
  name.set_object_id(number(row.file));
  name.set_meta_version(row.meta_version);
  return name;
}

NameRow name_row(const wire::NameRecord& name) {
  return {{},
          FileId{name.object_id()},
          static_cast<uint32_t>(name.kind()),
          name.meta_version(),
          {FileId{name.folder_id()}, name.name()},
          name.placed_us() != 0};
}

TrimRow trim_row(const wire::TrimRecord& record) {
  TrimRow row{FileId{record.file_id()}, {}, {}};
  for (const auto& trimmed : record.versions()) {
    row.versions.push_back({from_wire(trimmed.version()), Lsn{trimmed.lsn()}, trimmed.gone()});
  }
  for (const auto& freed : record.chunks()) {
    ChunkRow chunk{Lsn{freed.lsn()}, row.file, {}, freed.size()};
    if (parse_chunk_hash(freed.hash(), chunk.hash)) row.chunks.push_back(chunk);
  }
  for (const auto& name : record.names()) row.names.push_back({Lsn{name.lsn()}, FileId{name.object_id()}});
  return row;
}

void strip_content(wire::VersionRecord& version) {
  version.clear_chunks();
  version.clear_inline_content();
  version.clear_edit_record();
  version.clear_list_level();
  version.clear_given_up();
  version.set_trimmed(true);
}

Bytes version_head(const wire::LocalVersion& local, size_t body_size) {
  constexpr size_t kLongerThanTheMark = 64;
  Bytes head = local.SerializeAsString();
  if (body_size + sizeof(ChunkHash) * static_cast<size_t>(local.version().chunks_size()) > kLongerThanTheMark) return head;
  wire::LocalVersion left = local;
  strip_content(*left.mutable_version());
  const uint64_t needed = record_size(left.ByteSizeLong());
  if (record_size(head.size() + body_size) >= needed) return head;
  wire::LocalVersion padded = local;
  for (size_t fill = 1; record_size(head.size() + body_size) < needed; ++fill) {
    padded.set_padding(Bytes(fill, '\0'));
    head = padded.SerializeAsString();
  }
  return head;
}

bool chunk_ref_from_wire(const wire::ChunkRef& chunk, uint32_t level, ChunkRefInfo& ref) {
  ref.size = chunk.size();
  ref.span = chunk.span();
  return parse_chunk_hash(chunk.hash(), ref.hash) && ref.size > 0 && (ref.span != 0) == (level > 0);
}

Result<IndexRecord> decode_index_record(const LogRecord& record) {
  switch (RecordType{record.type}) {
    case RecordType::kGap:
      return IndexRecord{record.end(), std::monostate{}};
    case RecordType::kChunk:
      return decode_chunk(record);
    case RecordType::kVersion:
      return decode_version(record);
    case RecordType::kName:
      return decode_name(record);
    case RecordType::kAside:
      return decode_aside(record);
    case RecordType::kEpoch: {
      ASSIGN_OR_RETURN(auto epoch, parse<wire::EpochRecord>(record));
      return IndexRecord{record.end(), EpochRow{Epoch{epoch.epoch()}, epoch.serving()}};
    }
    case RecordType::kState: {
      ASSIGN_OR_RETURN(auto state, parse<wire::StateRecord>(record));
      return IndexRecord{record.end(), StateRow{state.key(), state.value()}};
    }
    case RecordType::kTrim: {
      ASSIGN_OR_RETURN(auto trim, parse<wire::TrimRecord>(record));
      return IndexRecord{record.end(), trim_row(trim)};
    }
  }
  return fail(Code::kCorrupt,
              fmt::format("the record at {} has the unknown type {}", number(record.lsn), record.type));
}

std::string describe_record(const LogRecord& record) {
  switch (RecordType{record.type}) {
    case RecordType::kGap:
      return "GAP: what stood here was damaged, and is not needed";
    case RecordType::kChunk:
      if (auto chunk = parse<wire::ChunkRecord>(record)) {
        ChunkHash hash;
        bool valid = parse_chunk_hash(chunk->hash(), hash);
        return fmt::format("CHUNK file {:016x} hash {}", chunk->file_id(), valid ? hash.to_hex() : "?");
      }
      break;
    case RecordType::kVersion:
      if (auto version = parse<wire::LocalVersion>(record)) return "VERSION " + describe_version(*version);
      break;
    case RecordType::kName:
      if (auto name = parse<wire::NameRecord>(record)) {
        return fmt::format("NAME {} {:016x} name {} in {:016x} owner {} meta_version {}",
                           wire::NodeKind_Name(name->kind()), name->object_id(), name->name(),
                           name->folder_id(), name->owner(), name->meta_version());
      }
      break;
    case RecordType::kAside:
      if (auto aside = parse<wire::AsideRecord>(record)) {
        std::string line = fmt::format("ASIDE file {:016x} keep {} set aside", aside->file_id(),
                                       from_wire(aside->keep()).to_string());
        for (const auto& version : aside->versions()) line += " " + from_wire(version).to_string();
        return line;
      }
      break;
    case RecordType::kEpoch:
      if (auto epoch = parse<wire::EpochRecord>(record)) {
        return fmt::format("EPOCH {} {}", epoch->epoch(), epoch->serving() ? "served" : "seen");
      }
      break;
    case RecordType::kState:
      if (auto state = parse<wire::StateRecord>(record))
        return "STATE " + state->key() + " = " + state->value();
      break;
    case RecordType::kTrim:
      if (auto trim = parse<wire::TrimRecord>(record)) {
        std::string line = fmt::format("TRIM file {:016x} chunks {} versions", trim->file_id(), trim->chunks_size());
        for (const auto& trimmed : trim->versions()) {
          line += " " + from_wire(trimmed.version()).to_string() + (trimmed.gone() ? " gone" : "");
        }
        return line;
      }
      break;
  }
  return "no record of this program's";
}

}  // namespace understudy
