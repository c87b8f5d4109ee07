// BALANCE, RETIRE, SETPLACE: where files are among the pairs.
#include <fmt/format.h>

#include "client/commands/commands.h"
#include "common/base/amounts.h"
#include "common/wire/balance.pb.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

constexpr Duration kPlanning = 2min;  // However many files there are.

using Action = wire::BalanceRequest::Action;

constexpr auto kBalance = static_cast<wire::MessageType>(wire::BALANCE);
constexpr auto kRetire = static_cast<wire::MessageType>(wire::RETIRE);
constexpr auto kSetPlace = static_cast<wire::MessageType>(wire::SET_PLACE);

std::optional<Action> action_named(const std::string& word) {
  if (word == "pause") return wire::BalanceRequest::PAUSE;
  if (word == "resume") return wire::BalanceRequest::RESUME;
  if (word == "stop") return wire::BalanceRequest::STOP;
  return std::nullopt;
}

void show_shares(Shell* shell, const wire::BalanceReply& reply) {
  for (const auto& pair : reply.pairs()) {
    std::string line = fmt::format("  {:<16} {:>9}", pair.pair(), format_size(pair.bytes()));
    if (pair.bytes_then() != pair.bytes()) line += fmt::format(", then {}", format_size(pair.bytes_then()));
    line += fmt::format(", of a disk with {}", format_size(pair.disk_bytes()));
    shell->out.line(line + (pair.retiring() ? ", retiring" : ""));
  }
}

}  // namespace

Task<Status> run_balance(Shell* shell, Command command) {
  wire::BalanceRequest request;
  const bool look = command.has("--dry-run");
  if (!command.arguments.empty()) {
    const auto action = action_named(command.arguments[0]);
    if (!action || look)
      co_return fail(Code::kInvalid, "use: BALANCE [--dry-run], or BALANCE pause, resume or stop");
    request.set_action(*action);
  } else if (look) {
    request.set_action(wire::BalanceRequest::LOOK);
  }
  *request.mutable_request() = shell->session.next_request();
  auto asking = shell->session.ask<wire::BalanceReply>(kBalance, request.SerializeAsString(), kPlanning);
  CO_ASSIGN_OR_RETURN(wire::BalanceReply reply, co_await asking);
  if (shell->out.json()) {
    std::vector<Json> pairs;
    for (const auto& pair : reply.pairs()) {
      pairs.push_back(Json()
                          .text("pair", pair.pair())
                          .count("bytes", pair.bytes())
                          .count("bytes_then", pair.bytes_then())
                          .count("disk_bytes", pair.disk_bytes())
                          .truth("retiring", pair.retiring()));
    }
    shell->out.object(Json()
                          .count("partitions", reply.partitions())
                          .count("bytes", reply.bytes())
                          .count("no_room_bytes", reply.no_room_bytes())
                          .text("text", reply.text())
                          .list("pairs", pairs));
    co_return Status{};
  }
  shell->out.line(reply.text());
  show_shares(shell, reply);
  co_return Status{};
}

Task<Status> run_retire(Shell* shell, Command command) {
  wire::RetireRequest request;
  request.set_pair(command.arguments[0]);
  request.set_back(command.has("--cancel"));
  *request.mutable_request() = shell->session.next_request();
  auto asking = shell->session.ask<wire::ChangeReply>(kRetire, request.SerializeAsString(), kPlanning);
  CO_ASSIGN_OR_RETURN(wire::ChangeReply reply, co_await asking);
  shell->out.done(
      reply.text() + (request.back() ? "" : "; STATUS says when its servers may be switched off"),
      Json().text("pair", request.pair()).truth("retiring", !request.back()).text("text", reply.text()));
  co_return Status{};
}

Task<Status> run_set_place(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  const std::string& pair = command.arguments[1];
  if (pair.empty()) co_return fail(Code::kInvalid, "name a pair, or say: any");
  wire::SetPlaceRequest request;
  request.set_path(path);
  if (pair != "any") request.set_pair(pair);
  auto asking = shell->session.change(kSetPlace, request);
  CO_ASSIGN_OR_RETURN(const auto reply, co_await asking);
  shell->out.done(!reply.text().empty() ? reply.text()
                  : request.pair().empty()
                      ? "new files in " + printable(path) + " go wherever there is room"
                      : "new files in " + printable(path) + " go to " + pair + " from now on",
                  Json().text("path", path).text("pair", request.pair()));
  co_return Status{};
}

}  // namespace understudy::client
