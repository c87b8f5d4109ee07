#include "nm/calls/prospects.h"

#include <fmt/format.h>

#include "common/wire/convert.h"

namespace understudy {
namespace {

std::string version_words(const wire::CopyStatus& copy) {
  return copy.has_file() ? "version " + from_wire(copy.head()).to_string() : "nothing of it";
}

bool same_version(const wire::CopyStatus& one, const wire::CopyStatus& two) {
  return one.has_file() == two.has_file() && from_wire(one.head()) == from_wire(two.head());
}

}  // namespace

std::vector<std::string> prospects(const wire::ExplainReply& reply, bool serving) {
  const std::string& pair = reply.location().pair();
  std::vector<std::string> lines = {"on pair " + pair + ": it was put there when it was made, or moved there since"};
  const wire::CopyStatus* acting = nullptr;
  const wire::CopyStatus* other = nullptr;
  for (const auto& copy : reply.copies()) (copy.acting_primary() ? acting : other) = &copy;
  if (acting == nullptr || !serving || !acting->reachable()) {
    lines.push_back(fmt::format("nobody takes writes of it now; {}", other != nullptr && other->reachable()
                                                                         ? other->server() + " answers reads, which may be old"
                                                                         : "nor can it be read"));
    return lines;
  }
  const std::string if_acting_dies = "if " + acting->server() + " dies now: ";
  if (other == nullptr || !other->reachable()) {
    lines.push_back(if_acting_dies + "it can be neither read nor written until one of them is back");
    if (other != nullptr) lines.push_back(other->server() + " is away: what is written meanwhile stands on " + acting->server() + " only, unless it is sync");
    return lines;
  }
  if (!other->in_sync()) {
    lines.push_back(fmt::format("{}writes wait until it is back; {} answers reads with {}, which may be old", if_acting_dies, other->server(),
                                version_words(*other)));
  } else if (!acting->has_file() && !other->has_file()) {
    lines.emplace_back("neither half has a version of it");
    return lines;
  } else if (same_version(*acting, *other)) {
    lines.push_back(fmt::format("{}{} takes over with {}; nothing of it is lost", if_acting_dies, other->server(), version_words(*other)));
  } else {
    lines.push_back(fmt::format("{}{} takes over with {}; {} comes back with the disk of {}", if_acting_dies, other->server(),
                                version_words(*other), version_words(*acting), acting->server()));
  }
  lines.push_back(fmt::format("if {} dies now: {} goes on alone", other->server(), acting->server()));
  return lines;
}

}  // namespace understudy
