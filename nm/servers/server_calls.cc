#include "nm/servers/server_calls.h"

#include "common/base/path.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {

namespace {

constexpr uint32_t kFilesInPage = 2000;

// Behind "FILE: ": what it was, and how users find it now.
std::string fate_text(const std::string& path, bool deleted, const std::string& version, const std::string& where,
                      const Fate* fate) {
  const bool checkpoint = fate != nullptr && !fate->tag.empty();
  std::string what = "version " + version;
  if (checkpoint) what = "the checkpoint " + printable(fate->tag) + " (version " + version + ")";
  if (fate != nullptr && fate->deletion) what = "its deletion (version " + version + ")";
  std::string text = what + " was " + where;
  if (fate != nullptr && fate->deletion) return text + ", and does not count any more";
  if (fate != nullptr && fate->trimmed) return text + "; its content was not kept any more, and newer ones are";
  if (fate != nullptr && fate->as) {
    if (!checkpoint) return text + "; it came back as version " + fate->as.to_string();
    text += "; it came back, of version " + fate->as.to_string();
    return fate->kept_as == fate->tag ? text : text + ", as " + fate->kept_as + ": its name was taken since";
  }
  if (deleted) text += ", and the file was deleted since";
  if (path.empty()) return text;
  if (fate != nullptr && fate->damaged) {
    text += "; it is damaged there, and was set aside";
    return fate->stand_in ? text + ": in its place version " + fate->stand_in.to_string() + " changes nothing" : text;
  }
  if (fate == nullptr || fate->kept_as.empty()) {
    return text + "; it is set aside there: LISTCHECKPOINTS " + path + ", or READ " + path + " --version " + version;
  }
  text += deleted ? "; UNDELETE " + path + " brings it back with the file: " : ", and the file has changed since; it is kept as a checkpoint: ";
  return text + "VIEWCHECKPOINT " + path + " " + fate->kept_as;
}

}  // namespace

void add_set_aside_events(Catalogue& catalogue, const std::string& server, const wire::SetAsideDone& file,
                          const Fates& fates, wire::Command* command) {
  const FileId id{file.file_id()};
  auto path = catalogue.path_of(id);
  const std::string before = path ? "" : catalogue.last_path(id);
  std::string shown = path ? *path : before.empty() ? file.name() : before;
  const auto [half, pair, partner, acting] = catalogue.half(server);
  // Such a job names what the partner once had (nm/replication/missing_versions.h).
  const auto lacking = partner == nullptr ? std::nullopt : catalogue.job(partner->id, id);
  for (const auto& number : file.versions()) {
    const bool lost_there = lacking && lacking->kind == JobKind::kSync && from_wire(number) <= lacking->to;
    const std::string where = lost_there ? "missing on " + partner->name : "only on " + server + " when it failed";
    auto fate = fates.find({id, from_wire(number)});
    const bool came = fate != fates.end() && (fate->second.as || fate->second.trimmed);
    auto* event = command->add_events();
    event->set_kind(came ? "rescued" : "divergent");
    event->set_server(server);
    if (pair != nullptr) event->set_pair(pair->name);
    event->set_file_id(file.file_id());
    event->set_path(shown);
    *event->mutable_version() = number;
    event->set_text((shown.empty() ? "a file that has no name any more" : shown) + ": " +
                    fate_text(printable(shown), !path, from_wire(number).to_string(), where,
                              fate == fates.end() ? nullptr : &fate->second));
  }
}

namespace {

wire::NameRecord record_of(Catalogue& catalogue, const Node& node, uint32_t users_max) {
  wire::NameRecord record;
  record.set_object_id(number(node.id));
  record.set_kind(static_cast<wire::NodeKind>(node.kind));
  record.set_folder_id(number(node.parent));
  record.set_name(node.name);
  record.set_owner(node.owner);
  record.set_access_generation(node.access_generation);
  put_attributes(record, attributes_of_row(node));
  record.set_link_target(node.link_target);
  record.set_meta_version(node.meta_version);
  record.set_durability(static_cast<wire::Durability>(catalogue.durability_set_for(node.id)));
  if (auto removed = node.parent == kTrashFolder ? catalogue.removed_folder(node.id) : std::nullopt;
      removed && removed->fate == RemovedFolder::Fate::kKept) {
    record.set_removed_path(removed->path);
    record.set_removed_us(removed->removed_us);
    record.set_removed_by(removed->removed_by);
  }
  record.set_in_tree(catalogue.lists_in_tree());
  record.set_placed_us(node.placed_us);
  auto list = catalogue.access_list(node.id, "", users_max + 1);
  if (list.size() > users_max) {
    list.pop_back();
    record.set_shortened(true);
    record.set_meta_version(node.meta_version - 1);
  }
  for (const AccessRow& row : list) {
    const bool writes = row.right == Right::kWrite;
    (writes ? record.add_writers() : record.add_readers())->assign(row.user);
    if (record.in_tree()) writes ? record.add_writers_since_us(row.since_us) : record.add_readers_since_us(row.since_us);
  }
  for (const AccessRow& limit : catalogue.access_limits(node.id)) {
    auto* told = record.add_limits();
    told->set_user(limit.user);
    told->set_right(static_cast<uint32_t>(limit.right));
  }
  return record;
}

}  // namespace

wire::NameRecord name_record(Catalogue& catalogue, const Node& node) { return record_of(catalogue, node, kAccessListMax); }

wire::NameRecord short_name_record(Catalogue& catalogue, const Node& node) {
  return record_of(catalogue, node, kNameRecordListMax);
}

Node node_of(const wire::NameRecord& record) {
  Node node;
  node.id = FileId{record.object_id()};
  node.kind = static_cast<NodeKind>(record.kind());
  node.parent = FileId{record.folder_id()};
  node.name = record.name();
  node.owner = record.owner();
  node.access_generation = record.access_generation();
  set_attributes_of_row(node, attributes_of(record));
  node.link_target = record.link_target();
  node.meta_version = record.meta_version();
  node.placed_us = record.placed_us();
  return node;
}

Task<Result<std::map<uint64_t, wire::FileDigest>>> list_partitions(ServerLinks* links, std::string server, std::vector<uint32_t> partitions) {
  std::map<uint64_t, wire::FileDigest> files;
  wire::ListPartitionRequest request;
  for (uint32_t partition : partitions) request.add_partitions(partition);
  request.set_limit(kFilesInPage);
  while (true) {
    auto page = co_await call_server<wire::ListPartitionReply>(links, server, wire::LIST_PARTITION, request);
    if (!page) co_return std::unexpected(page.error());
    for (auto& file : *page->mutable_files()) {
      request.set_after_file_id(file.file_id());
      uint64_t id = file.file_id();
      files[id] = std::move(file);
    }
    if (!page->more() || page->files_size() == 0) co_return files;
  }
}

}  // namespace understudy
