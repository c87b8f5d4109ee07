// STATUS, EVENTS, WAIT.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/commands/commands.h"
#include "common/base/amounts.h"
#include "common/base/disk_marks.h"
#include "common/wire/durability.pb.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kNoInodes = ", NO INODES left on its file system (df -i)";

int64_t milliseconds(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

// Of one that is away nothing is known.
bool is_full(const wire::MemberStatus& member) { return member.space().stored() > 0 && member.disk_free_bytes() < kContentLeavesFree; }

// What of this pair is not on two running machines that have everything; empty: nothing.
std::string summary(const wire::PairStatus& pair) {
  if (pair.members_size() < 2) {
    std::string alone = "pair " + pair.pair() + " has one server only";
    if (pair.files_at_risk() == 0) return alone;
    return fmt::format("{}, {} only on {}: {}", counted(pair.files_at_risk(), "file"), format_size(pair.bytes_at_risk()),
                       pair.members(0).server(), alone);
  }
  const auto& [first, second] = std::pair(pair.members(0), pair.members(1));
  if (!first.in_sync() && !second.in_sync()) {
    std::string start;
    for (const auto& member : pair.members()) {
      const bool away = member.state() == wire::MemberStatus::FAILED || member.state() == wire::MemberStatus::ABSENT;
      if (away && !member.store_id().empty()) start += "start " + member.server() + " if you can; ";
      if (!away && is_full(member)) start += "make room on the disk of " + member.server() + " first; ";
    }
    return fmt::format("nobody knows whether {} or {} has everything: {}PROMOTE {} --force goes on with what is there, and says what may be lost",
                       first.server(), second.server(), start, pair.pair());
  }
  // What one half lacks stands only on the other.
  const bool first_lacks = first.in_sync() == second.in_sync() ? first.jobs() > second.jobs() : !first.in_sync();
  const auto& [lacking, holder] = first_lacks ? std::tie(first, second) : std::tie(second, first);
  std::string where = "only on " + holder.server();
  // After a failover the half that acts may lack what the other one acknowledged last.
  if (lacking.jobs() == 0 && holder.jobs() > 0 && holder.job_bytes() >= pair.bytes_at_risk()) {
    where = "only on " + lacking.server();
  } else if (holder.job_bytes() > 0) {
    where = fmt::format("on one machine: {} only on {}, the rest only on {}", format_size(holder.job_bytes()), lacking.server(), holder.server());
  }
  std::string text;
  if (pair.files_at_risk() > 0) {
    text = fmt::format("{}, {} {}", counted(pair.files_at_risk(), "file"), format_size(pair.bytes_at_risk()), where);
    if (pair.oldest_at_risk_ms() > 0) text += "; oldest " + format_age(pair.oldest_at_risk_ms());
  }
  for (const auto& member : pair.members()) {
    std::string what;
    if (member.given_up()) what = pair.retiring() ? " was given up" : " was replaced, and has not come with a new folder yet";
    else if (member.state() == wire::MemberStatus::FAILED) what = " has failed";
    else if (member.no_room_to_act()) what = " takes no writes until you make room on its disk, and may alone have what it acknowledged last";
    else if (!member.announcement_refused().empty()) what = " alone has what it acknowledged last, because " + member.announcement_refused();
    else if (member.state() == wire::MemberStatus::ABSENT && member.line_is_full()) what = " is behind a full line: what it acknowledged last may be on it alone";
    else if (member.state() == wire::MemberStatus::ABSENT) what = (member.acting_primary() ? " does not answer: what it acknowledged last may be on it alone" : " is not connected");
    else if (!member.resync_waits_for().empty()) what = " is not in sync until it has its hints (" + member.resync_waits_for() + ")";
    else if (!member.in_sync()) what = " is not in sync yet";
    else if (member.scrub().damaged() > 0) what = " holds " + counted(member.scrub().damaged(), "damaged record") + ", see EVENTS";
    if (what.empty()) continue;
    text += (text.empty() ? "" : "; ") + member.server() + what;
  }
  return text;
}

// STATUS opens with this: is everything on two machines?
std::string summary(const wire::StatusReply& status) {
  if (status.pairs().empty()) return "no storage server is registered; nothing can be stored";
  std::string text;
  for (const std::string& server : status.turned_away()) text += (text.empty() ? "" : ", ") + printable(server);
  if (!text.empty()) text += " may know of names that the name nodes lack, and cannot register: see EVENTS";
  for (const auto& node : status.name_nodes()) {
    if (node.catalogue_damaged()) text += (text.empty() ? "" : "; ") + fmt::format("the catalogue of name node {} is damaged, see EVENTS", node.id());
  }
  for (const auto& pair : status.pairs()) {
    std::string sentence = summary(pair);
    if (!sentence.empty()) text += (text.empty() ? "" : "; ") + sentence;
  }
  return text.empty() ? "all data is on both machines" : text;
}

bool all_on_both(const wire::StatusReply& status) {
  return !status.pairs().empty() && summary(status) == "all data is on both machines";
}

std::string_view state_name(const wire::MemberStatus& member) {
  if (!member.announcement_refused().empty() || member.no_room_to_act()) return "alive";
  if (member.state() == wire::MemberStatus::ABSENT && member.line_is_full()) return "alive";
  switch (member.state()) {
    case wire::MemberStatus::ALIVE: return "alive";
    case wire::MemberStatus::FAILED: return "failed";
    case wire::MemberStatus::FILLING: return "filling";
    case wire::MemberStatus::RETURNING: return "returning";
    default: return "absent";
  }
}

Json member_object(const wire::MemberStatus& member) {
  Json object;
  object.text("server", member.server()).text("address", member.address()).text("state", state_name(member));
  object.truth("in_sync", member.in_sync()).truth("acting_primary", member.acting_primary());
  object.number("last_heartbeat_ms", member.last_heartbeat_ms()).count("files", member.files());
  object.count("bytes", member.bytes()).count("jobs", member.jobs()).count("job_bytes", member.job_bytes());
  object.number("oldest_job_ms", member.oldest_job_ms()).count("resync_done", member.resync_done());
  object.count("resync_bytes_done", member.resync_bytes_done()).count("resync_bytes_total", member.resync_bytes_total());
  object.number("resync_left_ms", member.resync_left_ms()).text("resync_waits_for", member.resync_waits_for());
  object.count("resync_total", member.resync_total()).count("divergent", member.divergent());
  object.count("disk_free_bytes", member.disk_free_bytes()).text("store_id", member.store_id()).truth("given_up", member.given_up());
  object.count("reserve_bytes", member.reserve_bytes()).count("reserve_wanted_bytes", member.reserve_wanted_bytes());
  object.count("hints", member.hints()).count("hint_bytes", member.hint_bytes()).count("sync_hints", member.sync_hints());
  object.number("oldest_hint_ms", member.oldest_hint_ms()).truth("unreachable", member.address_unreached());
  object.number("certificate_expires_us", member.certificate_expires_us()).truth("old_authority", member.old_authority());
  const auto& space = member.space();
  object.count("stored_bytes", space.stored()).count("live_bytes", space.live());
  object.count("reclaimable_bytes", space.reclaimable()).count("compacted_bytes", space.compacted());
  object.count("held_past_bytes", space.past()).count("held_named_bytes", space.named());
  object.count("held_unreplicated_bytes", space.unreplicated()).count("held_read_bytes", space.read());
  object.count("held_deleted_bytes", space.deleted()).count("deleted_files", space.deleted_files());
  object.count("held_set_aside_bytes", space.set_aside());
  const auto& scrub = member.scrub();
  object.time("scrub_last", scrub.last_end_us()).count("scrub_last_bytes", scrub.last_bytes());
  object.count("scrub_bytes", scrub.pass_bytes()).count("scrub_total", scrub.pass_total());
  object.count("damaged", scrub.damaged()).count("repaired", scrub.repaired());
  object.text("announcement_refused", member.announcement_refused()).truth("disk_waits", member.disk_waits());
  object.truth("no_room_to_act", member.no_room_to_act()).truth("line_is_full", member.line_is_full());
  object.text("program_version", member.program_version()).number("clock_ahead_ms", member.clock_ahead_ms());
  object.truth("out_of_inodes", member.out_of_inodes()).truth("reserve_drawn", member.reserve_drawn());
  return object;
}

// What its log takes on the disk, and what of that is held why.
std::string space_line(const wire::SpaceReport& space) {
  std::string line = "    " + format_size(space.stored()) + " stored";
  if (space.reclaimable() > 0) line += ", " + format_size(space.reclaimable()) + " no longer needed";
  std::string held;
  auto hold = [&held](uint64_t bytes, const std::string& why) {
    if (bytes > 0) held += (held.empty() ? "" : ", ") + format_size(bytes) + " " + why;
  };
  hold(space.past(), "older versions");
  hold(space.named(), "checkpoints");
  hold(space.deleted(), "in " + counted(space.deleted_files(), "deleted file"));
  hold(space.unreplicated(), "past retention, not known to be on the other half");
  hold(space.read(), "past retention, being read");
  hold(space.set_aside(), "set aside");
  return held.empty() ? line : line + "; held: " + held;
}


// Worth a word only while it is not whole.
std::string reserve_words(uint64_t held, uint64_t wanted, uint64_t free) {
  // While it is being made there is room for the rest of it.
  if (held >= wanted || free > wanted - held + kContentLeavesFree) return "";
  return fmt::format(", DISK FULL or filling: {} free, {} of {} of its reserve left", format_size(free), format_size(held), format_size(wanted));
}

// What is as it should be needs no word.
std::string machine_words(const wire::MemberStatus& member, const std::string& version) {
  constexpr int64_t kClockOffMs = 1000;
  std::string words;
  if (!member.program_version().empty() && member.program_version() != version) words += ", program version " + member.program_version();
  if (std::abs(member.clock_ahead_ms()) >= kClockOffMs) {
    words += fmt::format(", its clock is {} {}", format_age(std::abs(member.clock_ahead_ms())), member.clock_ahead_ms() > 0 ? "ahead" : "behind");
  }
  return words;
}

std::string member_line(const wire::MemberStatus& member, const std::string& version) {
  std::string line = fmt::format("  {:<16} {:<22} {}", member.server(),
                                 member.address().empty() ? "-" : member.address(), state_name(member));
  if (member.acting_primary()) line += ", acting primary";
  line += member.in_sync() ? ", in sync" : ", not in sync";
  line += member.last_heartbeat_ms() < 0 ? ", no heartbeat yet"
                                         : ", heartbeat " + format_age(member.last_heartbeat_ms()) + " ago";
  if (member.state() != wire::MemberStatus::FAILED) line += ", " + counted(member.files(), "file") + ", " + format_size(member.bytes());
  if (member.jobs() > 0) {
    line += fmt::format(", lag {}, {}, oldest {}", counted(member.jobs(), "job"), format_size(member.job_bytes()),
                        format_age(member.oldest_job_ms()));
  }
  if (member.hints() > 0) {
    line += fmt::format(", {} kept for it ({} promised), {}, oldest {}", counted(member.hints(), "hint"), member.sync_hints(),
                        format_size(member.hint_bytes()), format_age(member.oldest_hint_ms()));
  }
  if (member.resync_total() > 0) {
    line += fmt::format(", resync {} of {} files, {} of {}", member.resync_done(), member.resync_total(),
                        format_size(member.resync_bytes_done()), format_size(member.resync_bytes_total()));
    if (member.resync_left_ms() >= 0) line += ", about " + format_age(member.resync_left_ms()) + " left";
  }
  if (member.divergent() > 0) line += ", " + counted(member.divergent(), "version") + " set aside";
  const std::string reserve = reserve_words(member.reserve_bytes(), member.reserve_wanted_bytes(), member.disk_free_bytes());
  line += reserve;
  if (reserve.empty() && is_full(member)) {
    line += ", DISK FULL: " + format_size(member.disk_free_bytes()) + " free, content is refused";
  } else if (reserve.empty() && member.reserve_drawn()) {
    line += ", DISK FULL or over its quota: content is refused";
  }
  if (member.out_of_inodes()) line += kNoInodes;
  if (member.address_unreached()) line += ", UNREACHABLE at this address, see EVENTS";
  if (member.line_is_full()) line += ", its line is full";
  if (member.disk_waits()) line += ", DISK HANGS or is very slow";
  const auto& scrub = member.scrub();
  if (scrub.last_end_us() > 0) line += ", last scrubbed " + format_time(scrub.last_end_us()) + ", " + format_size(scrub.last_bytes());
  if (scrub.damaged() > 0) line += ", DAMAGED: " + counted(scrub.damaged(), "record") + ", see EVENTS";
  if (scrub.repaired() > 0) line += ", " + counted(scrub.repaired(), "record") + " repaired";
  return line + machine_words(member, version);
}

Json move_object(const wire::MoveStatus& move) {
  return Json().count("partition", move.partition()).text("from", move.from()).text("to", move.to())
      .count("files_total", move.files_total()).count("files_left", move.files_left())
      .count("bytes_total", move.bytes_total()).count("bytes_left", move.bytes_left())
      .number("left_ms", move.left_ms()).text("waits_for", move.waits_for());
}

// What moves between pairs, how much still, and which servers are needed no more.
void show_moves(Shell* shell, const wire::StatusReply& status) {
  if (status.balancing() || status.moves_size() > 0) {
    // What a pair has that is away is not in the plan.
    const bool known = status.balance_bytes_left() > 0 || status.balance_waits_for().empty();
    std::string line = "files move between pairs" + (known ? ": " + format_size(status.balance_bytes_left()) + " to go" : "");
    if (status.balance_left_ms() > 0) line += ", about " + format_age(status.balance_left_ms());
    if (status.moves_paused()) line += "; paused, until BALANCE resume";
    if (!status.balance_waits_for().empty()) line += "; waits for " + status.balance_waits_for();
    shell->out.line(line);
  }
  for (const auto& move : status.moves()) {
    std::string line = fmt::format("  partition {:<4} {} to {}, {} of {} left", move.partition(), move.from(), move.to(),
                                   format_size(move.bytes_left()), format_size(move.bytes_total()));
    if (!move.waits_for().empty()) line += "; waits: " + move.waits_for();
    shell->out.line(line);
  }
  for (const auto& retired : status.retired()) {
    const std::vector<std::string> servers(retired.servers().begin(), retired.servers().end());
    shell->out.line(fmt::format("pair {} has retired, {}: {} may be switched off", retired.pair(), format_time(retired.time_us()),
                                fmt::join(servers, " and ")));
  }
}

void show_status(Shell* shell, const wire::StatusReply& status) {
  if (shell->out.json()) {
    std::vector<Json> name_nodes, pairs;
    for (const auto& node : status.name_nodes()) {
      name_nodes.push_back(Json().count("id", node.id()).text("address", node.address()).truth("leader", node.leader())
                               .count("raft_index", node.raft_index()).count("disk_free_bytes", node.disk_free_bytes())
                               .count("reserve_bytes", node.reserve_bytes()).count("reserve_wanted_bytes", node.reserve_wanted_bytes())
                               .text("program_version", node.program_version()).text("name", node.name())
                               .truth("votes", node.votes()).number("silent_ms", node.silent_ms()).truth("disk_low", node.disk_low())
                               .truth("catalogue_damaged", node.catalogue_damaged()).truth("out_of_inodes", node.out_of_inodes()));
    }
    for (const auto& pair : status.pairs()) {
      std::vector<Json> members;
      for (const auto& member : pair.members()) members.push_back(member_object(member));
      Json object;
      object.text("pair", pair.pair()).count("epoch", pair.epoch()).text("acting_primary", pair.acting_primary());
      object.truth("serving", pair.serving()).truth("stale", pair.stale()).text("preferred", pair.preferred());
      object.count("files_at_risk", pair.files_at_risk()).count("bytes_at_risk", pair.bytes_at_risk());
      object.number("oldest_at_risk_ms", pair.oldest_at_risk_ms()).text("relayed", pair.relayed()).list("members", members);
      object.time("compared", pair.compared_us()).truth("halves_differ", pair.halves_differ());
      object.count("lost_files", pair.lost_files()).text("lost_disk", pair.lost_disk().server());
      object.time("lost_disk_at", pair.lost_disk().time_us());
      object.truth("hand_back_waits", pair.hand_back_waits()).truth("on_one_machine", pair.on_one_machine());
      object.truth("retiring", pair.retiring()).count("partitions", pair.partitions());
      pairs.push_back(object);
    }
    Json object;
    object.text("summary", summary(status)).truth("all_on_both", all_on_both(status));
    object.text("cluster_id", status.cluster_id()).count("files", status.files()).count("folders", status.folders());
    object.count("removed_files", status.removed_files()).count("removed_bytes", status.removed_bytes());
    object.text("durability", status.durability()).number("heartbeat_interval_ms", status.heartbeat_interval_ms());
    object.number("failure_timeout_ms", status.failure_timeout_ms());
    object.text("replication_path", status.replication_path()).truth("hints", status.hints());
    object.count("hint_bytes", status.hint_bytes()).count("hint_bytes_max", status.hint_bytes_max());
    object.number("hint_interval_ms", status.hint_interval_ms()).number("hint_ttl_ms", status.hint_ttl_ms());
    std::vector<Json> moves, retired;
    for (const auto& move : status.moves()) moves.push_back(move_object(move));
    for (const auto& one : status.retired()) {
      retired.push_back(Json().text("pair", one.pair()).time("time", one.time_us())
                            .texts("servers", {one.servers().begin(), one.servers().end()}));
    }
    object.truth("balancing", status.balancing()).truth("moves_paused", status.moves_paused());
    object.count("balance_bytes_left", status.balance_bytes_left()).number("balance_left_ms", status.balance_left_ms());
    object.text("balance_waits_for", status.balance_waits_for()).count("moves_waiting", status.moves_waiting());
    object.list("moves", moves).list("retired", retired);
    object.list("name_nodes", name_nodes).list("pairs", pairs);
    shell->out.object(object);
    return;
  }
  shell->out.line(summary(status));
  const auto voters = std::ranges::count_if(status.name_nodes(), [](const auto& node) { return node.leader() || node.votes(); });
  for (const auto& node : status.name_nodes()) {
    std::string line = fmt::format("name node {} {}{}", node.id(), node.address(), node.leader() ? ", leader" : "");
    // Of one that has not answered since this one leads nothing is known.
    if (node.raft_index() > 0) line += fmt::format(", log index {}", node.raft_index());
    if (node.silent_ms() < 0 || node.silent_ms() > 2000) line += ", away";
    const std::string reserve = reserve_words(node.reserve_bytes(), node.reserve_wanted_bytes(), node.disk_free_bytes());
    line += reserve;
    if (node.out_of_inodes()) line += kNoInodes;
    if (node.disk_low() && (!node.leader() || reserve.empty())) line += "; DISK FULL, make room";
    if (!node.leader() && !node.votes()) line += "; does not vote yet";
    if (voters == 1 && node.leader()) line += "; alone: a single point of failure";
    if (voters == 2 && node.leader()) line += "; of two, each is a point of failure: add a third";
    shell->out.line(line);
  }
  shell->out.line(fmt::format("{}, {}; durability {}; heartbeats every {}, failed after {}",
                              counted(status.files(), "file"), counted(status.folders(), "folder"),
                              status.durability(), format_age(status.heartbeat_interval_ms()),
                              format_age(status.failure_timeout_ms())));
  if (status.removed_files() > 0) {
    shell->out.line(fmt::format("in removed folders: {}, {}; PURGE gives the space back", counted(status.removed_files(), "file"),
                                format_size(status.removed_bytes())));
  }
  show_moves(shell, status);
  for (const auto& pair : status.pairs()) {
    std::string line = "pair " + pair.pair() + ": ";
    line += pair.acting_primary().empty() ? "no acting primary"
                                          : fmt::format("{} acts as primary, epoch {}", pair.acting_primary(), pair.epoch());
    if (!pair.serving()) line += ", writes wait";
    const auto has_failed = [](const auto& member) { return member.state() == wire::MemberStatus::FAILED; };
    if (pair.stale()) line += std::ranges::all_of(pair.members(), has_failed) ? ", reads may wait or be old" : ", reads may be old";
    if (!pair.preferred().empty()) line += fmt::format("; {} is to act by request, until HANDBACK {}", pair.preferred(), pair.pair());
    if (pair.hand_back_waits()) line += fmt::format("; the hand-back waits for a long upload (HANDBACK {} does it now)", pair.pair());
    if (pair.retiring()) line += fmt::format("; retiring, {} of {} partitions left", pair.partitions(), kPartitions);
    if (!pair.relayed().empty()) line += "; through the name node for now: " + pair.relayed();
    if (pair.compared_us() > 0) line += ", halves found equal " + format_time(pair.compared_us());
    if (pair.halves_differ()) line += ", HALVES DIFFER, being settled";
    if (pair.on_one_machine()) line += "; both halves run on one machine";
    shell->out.line(line);
    if (pair.lost_files() > 0) {
      shell->out.line(fmt::format("  {} lost the newest version with a disk, and {} not written since: EVENTS and INFO name {}",
                                  counted(pair.lost_files(), "file"), pair.lost_files() == 1 ? "is" : "are",
                                  pair.lost_files() == 1 ? "it" : "them"));
    }
    if (pair.has_lost_disk()) {
      shell->out.line(fmt::format("  the disk of {} was given up {}: what it acknowledged last and never announced may be lost",
                                  pair.lost_disk().server(), format_time(pair.lost_disk().time_us())));
    }
    for (const auto& member : pair.members()) {
      shell->out.line(member_line(member, status.name_nodes().empty() ? "" : status.name_nodes(0).program_version()));
      if (member.space().stored() > 0) shell->out.line(space_line(member.space()));
    }
  }
}

void show_event(Shell* shell, const wire::Event& event) {
  if (!shell->out.json()) {
    std::string line = format_time(event.time_us()) + "  " + event.kind() + ": " + printable_whole(event.text());
    shell->out.line(line);
    return;
  }
  Json object;
  object.count("id", event.id()).time("time", event.time_us()).text("kind", event.kind());
  object.text("server", event.server()).text("pair", event.pair()).text("path", event.path());
  object.text("version", version_text(event.version())).text("text", event.text());
  shell->out.object(object);
}

// WAIT's time, which stands last: 30, 500ms, 5min, 30 sec. A word alone that was a path before times could be written like that
// stays one.
std::optional<Duration> take_time(std::vector<std::string>* arguments) {
  auto begins_with_digit = [](const std::string& text) { return !text.empty() && text[0] >= '0' && text[0] <= '9'; };
  const size_t count = arguments->size();
  if (count >= 2 && begins_with_digit((*arguments)[count - 2]) && !begins_with_digit(arguments->back())) {
    if (auto time = parse_time((*arguments)[count - 2] + " " + arguments->back())) {
      arguments->resize(count - 2);
      return *time;
    }
  }
  if (count == 0 || !begins_with_digit(arguments->back())) return std::nullopt;
  const std::string& last = arguments->back();
  const std::string unit = last.substr(std::min(last.find_first_not_of("0123456789."), last.size()));
  const bool alone = count == 1 && !(unit.empty() || unit == "ms" || unit == "s" || unit == "m" || unit == "h");
  auto time = parse_time(last);
  if (alone || !time) return std::nullopt;
  arguments->pop_back();
  return *time;
}

}  // namespace

Task<Status> run_status(Shell* shell, Command command) {
  bool watch = command.has("--watch");
  do {
    auto asking = shell->session.ask<wire::StatusReply>(wire::STATUS, {});
    CO_ASSIGN_OR_RETURN(wire::StatusReply status, co_await asking);
    if (watch && !shell->out.json() && shell->out.on_terminal()) shell->out.line("\x1b[H\x1b[J" + format_time(shell->env.clock.wall().time_since_epoch().count()));
    show_status(shell, status);
    if (!shell->out.flush()) break;
    if (watch) {
      auto pause = sleep_for(shell->env, 1s);
      co_await pause;
    }
  } while (watch);
  co_return Status{};
}

Task<Status> run_events(Shell* shell, Command command) {
  bool follow = command.has("--follow");
  wire::EventsRequest request;
  request.set_limit(1000);
  for (;;) {
    auto asking = shell->session.ask<wire::EventsReply>(wire::EVENTS, request.SerializeAsString(), 10s);
    CO_ASSIGN_OR_RETURN(wire::EventsReply reply, co_await asking);
    for (const auto& event : reply.events()) {
      show_event(shell, event);
      request.set_after(event.id());
      request.set_after_time_us(event.time_us());
    }
    if (!shell->out.flush()) break;
    if (reply.more()) continue;
    if (!follow || shell->out.console().reader_has_left()) break;
    request.set_wait(true);
    request.set_wait_ms(5000);
  }
  co_return Status{};
}

Task<Status> run_wait(Shell* shell, Command command) {
  std::vector<std::string> arguments = command.arguments;
  const std::optional<Duration> limit = take_time(&arguments);
  if (arguments.size() > 1) co_return fail(Code::kInvalid, "the time is as 30, 500ms or 5min; use: WAIT [path] [time]");
  wire::WaitRequest request;
  if (!arguments.empty()) {
    CO_ASSIGN_OR_RETURN(std::string path, shell->path(arguments[0]));
    request.set_path(path);
  }
  Instant begun = shell->env.clock.now();
  Instant progressed = begun;
  uint64_t left = UINT64_MAX, taken_lsn = 0;
  wire::WaitReply reply;
  for (;;) {
    Instant now = shell->env.clock.now();
    // Without a time it waits as long as something still moves.
    Instant until = limit ? begun + *limit : progressed + shell->session.options().timeout;
    Duration patience = std::clamp<Duration>(until - now, 0ms, 1s);
    request.set_wait_ms(milliseconds(patience));
    auto asking = shell->session.ask<wire::WaitReply>(wire::WAIT, request.SerializeAsString(), patience);
    CO_ASSIGN_OR_RETURN(reply, co_await asking);
    request.set_token(reply.token());
    if (reply.done()) break;
    now = shell->env.clock.now();
    if (reply.bytes_left() + reply.files_left() < left) progressed = now;
    left = reply.bytes_left() + reply.files_left();
    if (reply.taken_lsn() != 0 && std::exchange(taken_lsn, reply.taken_lsn()) != reply.taken_lsn()) progressed = now;
    if (!limit) until = progressed + shell->session.options().timeout;
    if (now >= until && reply.files_left() == 0) {
      co_return fail(Code::kUnavailable, "WAIT ran out: " + reply.why() + "; see STATUS");
    }
    if (now >= until) {
      co_return fail(Code::kUnavailable,
                     fmt::format("WAIT ran out: {}, {} are not yet on both halves{}; see STATUS",
                                 counted(reply.files_left(), "change"), format_size(reply.bytes_left()),
                                 reply.why().empty() ? "" : " (" + reply.why() + ")"));
    }
  }
  int64_t waited = milliseconds(shell->env.clock.now() - begun);
  if (!reply.why().empty()) shell->out.note("note: " + reply.why());
  if (reply.lost()) shell->out.urgent_note("note: the newest version of at least one file was lost with a disk; EVENTS and INFO tell which");
  Json object;
  object.truth("done", true).number("waited_ms", waited).text("damage", reply.why()).truth("lost", reply.lost());
  shell->out.done(fmt::format("both halves hold {}, after {}", reply.lost() ? "all that is left" : "it all", format_age(waited)), object);
  co_return Status{};
}

Task<Status> run_set_durability(Shell* shell, Command command) {
  CO_ASSIGN_OR_RETURN(std::string path, shell->path(command.arguments[0]));
  const std::string& durability = command.arguments[1];
  if (durability != "async" && durability != "sync") {
    co_return fail(Code::kInvalid, "SETDURABILITY takes async or sync, not " + printable(durability));
  }
  wire::SetDurabilityRequest request;
  request.set_path(path);
  request.set_durability(durability == "sync" ? wire::DURABILITY_SYNC : wire::DURABILITY_ASYNC);
  auto asking = shell->session.change(wire::SET_DURABILITY, request);
  CO_RETURN_IF_ERROR(co_await asking);
  shell->out.done("durability of " + printable(path) + " is " + durability + " from now on",
                  Json().text("path", path).text("durability", durability));
  co_return Status{};
}

Task<Status> run_backup(Shell* shell, Command command) {
  constexpr Duration kCopying = 1h;  // However large the catalogue is.
  wire::BackupRequest request;
  *request.mutable_request() = shell->session.next_request();
  if (!command.arguments.empty()) request.set_folder(command.arguments[0]);
  auto asking = shell->session.ask<wire::BackupReply>(wire::BACKUP, request.SerializeAsString(), kCopying);
  CO_ASSIGN_OR_RETURN(wire::BackupReply reply, co_await asking);
  shell->out.done(fmt::format("the name node's folder is copied to {} on its machine, {}; it holds keys: keep it to yourself",
                              printable(reply.folder()), format_size(reply.bytes())),
                  Json().text("folder", reply.folder()).count("bytes", reply.bytes()).count("index", reply.index()));
  co_return Status{};
}

}  // namespace understudy::client
