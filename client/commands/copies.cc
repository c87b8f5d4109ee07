#include "client/commands/copies.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/commands/commands.h"
#include "common/wire/convert.h"

namespace understudy::client {
namespace {

std::vector<std::string> divergent_versions(const wire::CopyStatus& copy) {
  std::vector<std::string> versions;
  for (const auto& version : copy.divergent()) versions.push_back(version_text(version));
  return versions;
}

// The name node has no job for a version until the acting primary has announced it.
bool is_behind(const wire::CopyStatus& copy, const wire::ExplainReply& reply) {
  if (copy.jobs() > 0) return true;
  const auto acting = std::ranges::find_if(reply.copies(), &wire::CopyStatus::acting_primary);
  return copy.reachable() && acting != reply.copies().end() && acting->has_file() &&
         from_wire(copy.head()) < from_wire(acting->head());
}

Json copy_object(const wire::CopyStatus& copy, const wire::ExplainReply& reply) {
  Json object;
  object.text("server", copy.server()).text("address", copy.address()).truth("reachable", copy.reachable());
  object.truth("acting_primary", copy.acting_primary()).truth("in_sync", copy.in_sync());
  object.truth("has_file", copy.has_file()).text("version", version_text(copy.head()));
  object.count("size_bytes", copy.size_bytes()).truth("behind", is_behind(copy, reply));
  object.number("behind_ms", copy.behind_ms()).count("behind_bytes", copy.behind_bytes());
  object.texts("divergent", divergent_versions(copy));
  return object;
}

std::string copy_line(const wire::CopyStatus& copy, const wire::ExplainReply& reply) {
  std::string line = copy.server() + ": ";
  if (!copy.reachable()) {
    line += "not reachable";
  } else {
    line += copy.has_file() ? "version " + version_text(copy.head()) + ", " + format_size(copy.size_bytes())
                            : "nothing of it yet";
  }
  if (copy.acting_primary()) line += ", acting primary";
  if (copy.jobs() > 0) {
    line += fmt::format(", {} behind for {}", format_size(copy.behind_bytes()), format_age(copy.behind_ms()));
  } else if (copy.reachable() && !copy.acting_primary()) {
    line += !copy.in_sync() ? ", being compared" : is_behind(copy, reply) ? ", behind" : ", nothing behind";
  }
  const auto aside = divergent_versions(copy);
  if (aside.size() > 3) {
    line += fmt::format(", set aside: {} versions from {} to {} (READ --version reads each)", aside.size(),
                        aside.front(), aside.back());
  } else {
    for (const std::string& version : aside) line += ", set aside: " + version + " (READ --version reads it)";
  }
  return line;
}

}  // namespace

std::vector<Json> copy_objects(const wire::ExplainReply& reply) {
  std::vector<Json> copies;
  for (const auto& copy : reply.copies()) copies.push_back(copy_object(copy, reply));
  return copies;
}

std::vector<std::string> copy_lines(const wire::ExplainReply& reply) {
  std::vector<std::string> lines;
  for (const auto& copy : reply.copies()) lines.push_back(copy_line(copy, reply));
  return lines;
}

}  // namespace understudy::client
