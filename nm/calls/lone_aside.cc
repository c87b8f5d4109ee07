#include "nm/calls/lone_aside.h"

#include <fmt/format.h>

#include <set>
#include <vector>

#include "common/base/path.h"
#include "common/env/side_by_side.h"
#include "nm/calls/deleted_versions.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

Task<void> strike_out_held(ServerLinks* links, std::string half, FileId file, std::set<Version>* versions) {
  wire::MemberStatRequest ask;
  ask.set_file_id(number(file));
  auto asking = call_server<wire::MemberStatReply>(links, half, wire::MEMBER_STAT, ask);
  const auto stat = co_await asking;
  if (!stat) co_return;
  for (const auto& version : stat->divergent()) versions->erase(from_wire(version));
  for (const auto& version : stat->recent()) versions->erase(from_wire(version));
}

}  // namespace

Task<ServerLinks::LoneAside> still_lone_aside(Executor* executor, ServerLinks* links, std::string server,
                                              std::string partner) {
  ServerLinks::LoneAside lone = links->lone_aside(server);
  std::vector<Task<void>> tasks;
  tasks.reserve(lone.size());
  for (auto& [file, versions] : lone) tasks.push_back(strike_out_held(links, partner, file, &versions));
  co_await side_by_side(executor, std::move(tasks));
  std::erase_if(lone, [](const auto& one) { return one.second.empty(); });
  co_return lone;
}

wire::Event lost_aside_event(FileId file, const std::string& path, Version version,
                             const std::string& server) {
  wire::Event event = lost_event({file, path, version}, server);
  event.set_text(
      fmt::format("{}: version {} was set aside on the earlier disk of {} alone, and is lost with it",
                  printable(path), version.to_string(), server));
  return event;
}

}  // namespace understudy
