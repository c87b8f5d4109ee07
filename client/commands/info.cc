// INFO and EXPLAIN: what is known of one file.
#include <fmt/format.h>

#include <algorithm>

#include "client/commands/commands.h"
#include "client/commands/copies.h"

namespace understudy::client {
namespace {

std::string joined(const google::protobuf::RepeatedPtrField<std::string>& names) {
  constexpr int kShown = 64;
  std::string text;
  for (int i = 0; i < std::min(names.size(), kShown); ++i) text += (text.empty() ? "" : ", ") + names[i];
  if (names.size() > kShown) text += fmt::format(" and {} more (--json INFO names all)", names.size() - kShown);
  return text.empty() ? "-" : text;
}

std::vector<std::string> tags_of(const wire::StatReply& stat) {
  std::vector<std::string> tags;
  for (const auto& checkpoint : stat.checkpoints()) tags.push_back(checkpoint.tag());
  return tags;
}

std::string durability_name(wire::Durability durability) { return durability == wire::DURABILITY_SYNC ? "sync" : "async"; }

std::string durability_text(const wire::Location& location) {
  std::string from = location.durability_from();
  return durability_name(location.durability()) + (from.empty() ? " (the cluster's)" : " (set for " + printable_whole(from) + ")");
}

std::string_view access_name(uint32_t right) {
  return right == wire::RIGHT_READ ? "read" : right == wire::RIGHT_WRITE ? "write" : "own";
}

std::vector<Json> access_objects(const wire::ExplainReply& reply) {
  std::vector<Json> grants;
  for (const auto& grant : reply.grants()) {
    grants.push_back(Json().text("user", grant.user()).text("access", access_name(grant.right())).text("by", grant.owner() ? "owner" : "list")
                         .text("of", grant.path()));
  }
  return grants;
}

std::vector<Json> read_objects(const wire::ExplainReply& reply) {
  std::vector<Json> reads;
  for (const auto& read : reply.reads()) reads.push_back(Json().text("user", read.user()).time("time", read.time_us()));
  return reads;
}

// Why each may, where it is not the file's or folder's own owner: a line for each folder, owner or list that says so.
std::vector<std::string> access_lines(const wire::ExplainReply& reply, const std::string& path) {
  std::vector<std::pair<std::string, google::protobuf::RepeatedPtrField<std::string>>> reasons;
  for (const auto& grant : reply.grants()) {
    const bool own = grant.path() == path;
    if (own && grant.owner()) continue;
    const std::string from = own ? "its own list" : "the list of " + printable_whole(grant.path());
    std::string reason = grant.owner() ? "whoever owns " + printable_whole(grant.path()) + " owns this too: "
                                       : fmt::format("by {} may {}: ", from, access_name(grant.right()));
    auto known = std::ranges::find(reasons, reason, [](const auto& one) { return one.first; });
    if (known == reasons.end()) known = reasons.insert(reasons.end(), {std::move(reason), {}});
    known->second.Add(std::string(grant.user()));
  }
  std::vector<std::string> lines;
  for (const auto& [reason, users] : reasons) lines.push_back(reason + joined(users));
  if (!reply.grants().empty()) return lines;
  // An older name node tells no more than the lists.
  const wire::NameRecord& name = reply.location().name();
  if (!name.readers().empty()) lines.push_back("by its own list may read: " + joined(name.readers()));
  if (!name.writers().empty()) lines.push_back("by its own list may write: " + joined(name.writers()));
  return lines;
}

void show_folder(Shell* shell, const std::string& path, const wire::Location& location, const wire::ExplainReply& reply) {
  const wire::NameRecord& name = location.name();
  const std::string& place = reply.location().place();
  if (shell->out.json()) {
    Json object;
    object.text("path", path).text("kind", location.kind() == wire::KIND_LINK ? "link" : "folder").text("owner", name.owner());
    object.text("id", fmt::format("{:016x}", location.file_id())).time("modified", attributes_of(name).modified);
    object.texts("readers", {reply.location().name().readers().begin(), reply.location().name().readers().end()});
    object.texts("writers", {reply.location().name().writers().begin(), reply.location().name().writers().end()});
    object.list("access", access_objects(reply));
    object.text("durability", durability_name(location.durability())).text("durability_from", location.durability_from());
    if (!place.empty()) object.text("place", place);
    shell->out.object(object);
    return;
  }
  auto line = [shell](std::string_view field, const std::string& value) { shell->out.line(fmt::format("{:<14}{}", field, value)); };
  line("path", printable_whole(path) + (path == "/" ? "" : "/"));
  line("owner", name.owner().empty() ? "the administrators" : name.owner());
  line("durability", durability_text(location));
  if (!place.empty()) line("place", "new files go to " + printable(place));
  const std::vector<std::string> access = access_lines(reply, path);
  line("access", access.empty() ? (path == "/" ? "everybody may make names in it" : "owner only") : access.front());
  for (size_t i = 1; i < access.size(); ++i) line("", access[i]);
}

}  // namespace

// `looks_left`: it begins again if its answers are about two files that had the name in turn.
static Task<Status> show_info(Shell* shell, Command command, int looks_left) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  auto looking = shell->session.look_up(path, true);
  CO_ASSIGN_OR_RETURN(wire::Location location, co_await looking);
  wire::ExplainRequest explain;
  explain.set_path(path);
  if (location.kind() == wire::KIND_FOLDER) {
    auto explaining = shell->session.ask<wire::ExplainReply>(wire::EXPLAIN, explain.SerializeAsString());
    CO_ASSIGN_OR_RETURN(wire::ExplainReply reply, co_await explaining);
    show_folder(shell, path, location, reply);
    co_return Status{};
  }
  FileId file{location.file_id()};
  auto asking_stat = shell->session.stat(path, true, &file);
  auto told = co_await asking_stat;
  if (!told && told.error().code == Code::kNotFound && !location.pending() && looks_left > 0) {
    const auto now = co_await shell->session.look_up(path, true);
    if (now && now->file_id() != location.file_id()) co_return co_await show_info(shell, std::move(command), looks_left - 1);
  }
  if (!told && told.error().code == Code::kNotFound && location.pending())
    told.error().message += "; the name is taken but has no content, and DELETE frees it";
  CO_ASSIGN_OR_RETURN(wire::StatReply stat, std::move(told));
  auto explaining = shell->session.ask<wire::ExplainReply>(wire::EXPLAIN, explain.SerializeAsString());
  CO_ASSIGN_OR_RETURN(wire::ExplainReply copies, co_await explaining);
  // Of a link an older name node explains the link itself.
  if (copies.location().kind() != wire::KIND_LINK && copies.location().file_id() != location.file_id() && looks_left > 0)
    co_return co_await show_info(shell, std::move(command), looks_left - 1);
  // Both halves are read; who read last at which of them is the name node's to know.
  if (!copies.reads().empty() && copies.reads(0).time_us() > stat.accessed_us()) {
    stat.set_accessed_us(copies.reads(0).time_us());
    stat.set_accessed_by(copies.reads(0).user());
  }

  const wire::NameRecord& name = copies.location().name();  // With the whole access list.
  const wire::VersionNumber& lacked = copies.location().lacked();
  const bool is_missing = bool(missing_at_primary(copies.location(), from_wire(stat.version())));
  if (shell->out.json()) {
    Json object;
    object.text("path", path).text("owner", name.owner()).text("id", fmt::format("{:016x}", location.file_id()));
    object.time("created", stat.created_us()).time("modified", attributes_of(stat).modified);
    object.text("modified_by", stat.modified_by()).time("accessed", stat.accessed_us());
    object.text("accessed_by", stat.accessed_by()).count("size_bytes", stat.size_bytes());
    object.count("words", stat.words()).count("characters", stat.characters()).count("sentences", stat.sentences());
    object.text("encoding", stat.encoding().empty() ? "UTF-8" : stat.encoding());
    object.text("version", version_text(stat.version())).count("versions", stat.versions());
    object.texts("readers", {name.readers().begin(), name.readers().end()});
    object.texts("writers", {name.writers().begin(), name.writers().end()});
    object.list("access", access_objects(copies)).list("read_by", read_objects(copies));
    object.text("pair", location.pair()).list("copies", copy_objects(copies));
    object.text("durability", durability_name(location.durability())).text("durability_from", location.durability_from());
    object.text("version_durability", durability_name(stat.durability())).texts("checkpoints", tags_of(stat));
    object.text("missing_version", is_missing ? version_text(lacked) : "");
    object.text("lost_version", copies.has_lost() ? version_text(copies.lost().version()) : "");
    object.text("lost_with", copies.lost().disk().server()).time("lost_at", copies.lost().disk().time_us());
    object.text("lost_disk", copies.lost_disk().server()).time("lost_disk_at", copies.lost_disk().time_us());
    shell->out.object(object);
    co_return Status{};
  }
  auto line = [shell](std::string_view field, const std::string& value) {
    shell->out.line(fmt::format("{:<14}{}", field, value));
  };
  line("path", printable_whole(path));
  line("owner", name.owner());
  line("created", format_time(stat.created_us()));
  line("modified", format_time(attributes_of(stat).modified) + " by " + stat.modified_by());
  line("last access", stat.accessed_us() == 0 ? "-" : format_time(stat.accessed_us()) + " by " + stat.accessed_by());
  line("size", std::to_string(stat.size_bytes()) + " bytes");
  line("words", std::to_string(stat.words()));
  line("sentences", std::to_string(stat.sentences()));
  if (!stat.encoding().empty()) line("encoding", stat.encoding());
  line("version", version_text(stat.version()));
  line("access", name.readers().empty() && name.writers().empty()
                     ? "owner only"
                     : "read: " + joined(name.readers()) + "; write: " + joined(name.writers()));
  for (const std::string& reason : access_lines(copies, path)) line("", reason);
  if (copies.reads_size() > 1) {
    std::string readers;
    for (const auto& read : copies.reads()) readers += (readers.empty() ? "" : ", ") + read.user() + " " + format_time(read.time_us());
    line("read by", readers);
  }
  line("pair", location.pair());
  for (const std::string& copy : copy_lines(copies)) line("copy", copy);
  line("durability", fmt::format("{}; version {}: {}", durability_text(location), version_text(stat.version()),
                                 durability_name(stat.durability())));
  if (is_missing) {
    line("missing", fmt::format("version {} is not on the acting primary, and comes back if the other half has it", version_text(lacked)));
  }
  if (copies.has_lost()) {
    line("lost", fmt::format("version {} was lost on the disk of {} ({}); the newest is version {} now",
                             version_text(copies.lost().version()), copies.lost().disk().server(),
                             format_time(copies.lost().disk().time_us()), version_text(stat.version())));
  }
  if (copies.has_lost_disk()) {
    line("perhaps lost", fmt::format("what was written last before {} failed, and never announced: its disk was given up {}",
                                     copies.lost_disk().server(), format_time(copies.lost_disk().time_us())));
  }
  std::string checkpoints;
  for (const auto& checkpoint : stat.checkpoints()) {
    checkpoints += (checkpoints.empty() ? "" : ", ") + printable(checkpoint.tag()) + " (" + version_text(checkpoint.version()) + ")";
  }
  line("checkpoints", checkpoints.empty() ? "none" : checkpoints);
  co_return Status{};
}

Task<Status> run_info(Shell* shell, Command command) { return show_info(shell, std::move(command), /*looks_left=*/8); }

Task<Status> run_explain(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  wire::ExplainRequest request;
  request.set_path(path);
  auto explaining = shell->session.ask<wire::ExplainReply>(wire::EXPLAIN, request.SerializeAsString());
  CO_ASSIGN_OR_RETURN(wire::ExplainReply reply, co_await explaining);
  if (shell->out.json()) {
    Json object;
    object.text("path", path).text("pair", reply.location().pair()).count("epoch", reply.location().epoch());
    object.text("durability", durability_name(reply.location().durability())).text("durability_from", reply.location().durability_from());
    object.list("copies", copy_objects(reply)).texts("lines", {reply.lines().begin(), reply.lines().end()});
    shell->out.object(object);
    co_return Status{};
  }
  for (const std::string& copy : copy_lines(reply)) shell->out.line(copy);
  shell->out.line("durability of a write: " + durability_text(reply.location()));
  for (const std::string& line : reply.lines()) shell->out.line(line);
  co_return Status{};
}

}  // namespace understudy::client
