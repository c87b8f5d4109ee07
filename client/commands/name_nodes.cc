// NAMENODES.
#include <fmt/format.h>

#include "client/commands/commands.h"
#include "client/terminal/output.h"
#include "common/wire/name_nodes.pb.h"

namespace understudy::client {
namespace {

std::string state_of(const wire::NameNodeEntry& node) {
  if (node.leader()) return "leads";
  if (node.silent_ms() < 0 || node.silent_ms() > 2000)
    return "away" + (node.silent_ms() < 0 ? "" : " for " + format_age(node.silent_ms()));
  if (node.filling()) return "gets the whole catalogue";
  return node.votes() ? "follows" : "is being filled";
}

}  // namespace

Task<Status> run_name_nodes(Shell* shell, Command command) {
  const auto remove = command.value("--remove"), lead = command.value("--lead");
  if (remove && lead)
    co_return fail(Code::kInvalid, "use: NAMENODES --remove NAME, or NAMENODES --lead NAME");
  if (remove || lead) {
    wire::ChangeNameNodesRequest request;
    *request.mutable_request() = shell->session.next_request();
    request.set_remove(remove.value_or(""));
    request.set_lead(lead.value_or(""));
    request.set_force(command.has("--force"));
    auto asking =
        shell->session.ask<wire::ChangeNameNodesReply>(wire::CHANGE_NAME_NODES, request.SerializeAsString());
    CO_ASSIGN_OR_RETURN(auto reply, co_await asking);
    shell->out.done(reply.text(), Json().text("text", reply.text()));
    co_return Status{};
  }
  auto asking = shell->session.ask<wire::ListNameNodesReply>(wire::LIST_NAME_NODES, {});
  CO_ASSIGN_OR_RETURN(auto reply, co_await asking);
  uint64_t newest = 0;
  for (const auto& node : reply.name_nodes()) newest = std::max<uint64_t>(newest, node.log_index());
  for (const auto& node : reply.name_nodes()) {
    const uint64_t behind = newest - node.log_index();
    if (shell->out.json()) {
      shell->out.object(Json()
                            .text("name", node.name())
                            .text("address", node.address())
                            .truth("leader", node.leader())
                            .truth("votes", node.votes())
                            .count("log_index", node.log_index())
                            .count("behind", behind)
                            .number("silent_ms", node.silent_ms())
                            .truth("disk_low", node.disk_low())
                            .truth("applying", node.applying())
                            .count("promised_hints", node.promised_hints())
                            .count("term", reply.term())
                            .number("led_ms", node.leader() ? reply.led_ms() : 0));
      continue;
    }
    std::string line = fmt::format("{:<5} {:<22} {}", node.name(), node.address(), state_of(node));
    if (node.leader()) line += fmt::format(" since {}, term {}", format_age(reply.led_ms()), reply.term());
    if (behind > 0 && node.log_index() > 0) line += fmt::format(", {} entries behind", behind);
    if (node.applying()) line += ", its catalogue is catching up";
    if (node.disk_low()) line += ", its disk is nearly full";
    if (node.promised_hints() > 0)
      line +=
          fmt::format(", keeps {} acknowledged versions for a server that is away", node.promised_hints());
    shell->out.line(line);
  }
  co_return Status{};
}

}  // namespace understudy::client
