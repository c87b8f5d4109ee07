#include "common/wire/audit.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "common/base/path.h"
#include "common/env/env_util.h"
#include "common/wire/identity.pb.h"
#include "common/wire/read_files.h"
#include "common/wire/request_types.h"
#include "common/wire/trees.pb.h"
#include "common/wire/trust.pb.h"
#include "common/wire/understudy.pb.h"

namespace understudy {
namespace {

using google::protobuf::Message;

constexpr size_t kListedBytesMax = 1 << 20;  // Of the users or folders that one line names.
constexpr int kBatchMax = 1000;              // No server takes more files or names in one request.
constexpr size_t kUsualLineBytes = 320;

bool answers_with_a_version(uint16_t type) {
  switch (type) {
    case wire::PUT:
    case wire::APPEND:
    case wire::COMMIT:
    case wire::UNDO:
    case wire::REVERT:
    case wire::SET_MODE:
    case wire::CHECKPOINT:
    case wire::EDIT_COMMIT: return true;
    default: return false;
  }
}

// What came of a request, or of one of many.
struct Outcome {
  std::optional<Error> refusal;
  std::string answer;
};

void show_answer(ShownFields& shown, std::string& text, BytesView reply) {
  text.reserve(kUsualLineBytes / 2);
  shown.append(text, wire::VersionReply::default_instance(), reply);
  if (!text.empty()) text.erase(0, 1);
}

// Takes the next text or message of that field off the front, with all that stands before it.
std::optional<BytesView> take_next(BytesView& message, int number) {
  while (const auto field = take_field(message)) {
    if (field->number == number && field->kind == WireField::Kind::kBytes) return field->bytes;
  }
  return std::nullopt;
}

void show_members(std::string& text, const char* label, BytesView message, int number) {
  std::set<BytesView> shown;
  while (const auto user = text.size() < kListedBytesMax ? take_next(message, number) : std::nullopt) {
    if (shown.insert(*user).second) append_word(text.append(label), *user);
  }
}

void show_folders(ShownFields& shown, std::string& text, BytesView message) {
  for (size_t before = text.size(); before < kListedBytesMax; before = text.size()) {
    const auto part = take_next(message, wire::ListFoldersRequest::kFoldersFieldNumber);
    if (!part) return;
    shown.append(text, wire::ListFoldersRequest::Part::default_instance(), *part);
    if (text.size() == before) text += " folder_id=0";
  }
}

// Without what the token is for, and only if it looks like an id: a secret may have been given by mistake.
void show_revoked(std::string& text, BytesView message) {
  constexpr size_t kIdSize = 12;
  BytesView id;
  while (const auto again = take_next(message, wire::RevokeTokenRequest::kIdFieldNumber)) id = *again;
  if (id.empty()) text += " token_id=all";
  if (const size_t before = id.find_last_of("-:"); before != id.npos) id.remove_prefix(before + 1);
  if (id.size() == kIdSize) append_word(text.append(" token_id="), id);
}

// Storage servers know most requests by this number only.
void show_file(std::string& answer, uint64_t file) { append_number(answer.assign("file_id="), file); }

// ---- Calls for many have a line for each, as if it had been asked alone: in describe()'s text each stands behind a line
// end, its operation first.
constexpr char kNext = '\n';

// None of these asks a parser, which a stranger's request could keep busy for seconds. False: it is damaged.
bool show_one(ShownFields& shown, std::string& text, std::string_view operation, const Message& type, BytesView request) {
  text += kNext;
  text += operation;
  return shown.append(text, type, request);
}

bool show_put(ShownFields& shown, std::string& text, BytesView file) {
  using File = wire::PutFilesRequest::File;
  BytesView put;
  Bytes merged;
  uint32_t size = 0;
  while (const auto field = take_field(file)) {
    if (field->number == File::kSizeFieldNumber && field->kind == WireField::Kind::kNumber) size = static_cast<uint32_t>(field->value);
    if (field->number != File::kPutFieldNumber || field->kind != WireField::Kind::kBytes) continue;
    if (!put.empty() && merged.empty()) merged = put;
    put = put.empty() ? field->bytes : merged.append(field->bytes);
  }
  if (!file.empty() || !show_one(shown, text, "PUT", wire::PutRequest::default_instance(), put)) return false;
  append_number(text.append(" bytes="), size);
  return true;
}

// Of several kinds the last one counts.
bool show_change(ShownFields& shown, std::string& text, BytesView change) {
  using Change = wire::ChangeNamesRequest::Change;
  static constexpr std::pair<int, uint16_t> kKinds[] = {{Change::kCreateFolderFieldNumber, wire::CREATE_FOLDER},
                                                        {Change::kCreateLinkFieldNumber, wire::CREATE_LINK},
                                                        {Change::kSetAttributesFieldNumber, wire::SET_ATTRIBUTES},
                                                        {Change::kRemoveFieldNumber, wire::REMOVE},
                                                        {Change::kMoveFieldNumber, wire::MOVE}};
  uint16_t type = 0;
  Bytes merged;
  while (const auto field = take_field(change)) {
    const auto* kind = std::ranges::find(kKinds, field->number, &std::pair<int, uint16_t>::first);
    if (kind == std::end(kKinds) || field->kind != WireField::Kind::kBytes) continue;
    if (std::exchange(type, kind->second) != kind->second) merged.clear();
    merged += field->bytes;
  }
  // One of no kind has its line too, so that each result stands beside its own request.
  if (type == 0) (text += kNext) += "CHANGE_NAMES";
  return change.empty() && (type == 0 || show_one(shown, text, request_name(type), *request_prototype(type), merged));
}

// Then it is refused as a whole, and has one line.
bool is_too_many(BytesView message, int items) {
  int count = 0;
  while (count <= kBatchMax && take_next(message, items)) ++count;
  return count > kBatchMax;
}

// Empty: damaged.
std::string describe_many(ShownFields& shown, uint16_t type, BytesView message, int items) {
  std::string text;
  if (type == wire::READ_FILES) {
    for (const auto& read : parse_reads(message).value_or(std::vector<wire::ReadRequest>()))
      show_one(shown, text, "READ", wire::ReadRequest::default_instance(), read.SerializeAsString());
    return text;
  }
  while (const auto item = take_next(message, items)) {
    if (type == wire::PUT_FILES && !show_put(shown, text, *item)) return {};
    if (type == wire::CHANGE_NAMES && !show_change(shown, text, *item)) return {};
    if (type != wire::LOCATE_FILES) continue;
    append_word((text += kNext) += "LOCATE path=", *item);
    text += " create=IF_MISSING";
  }
  return message.empty() ? text : std::string();
}

// `list`: the field of the reply that has one `Each` for each.
template <class Each>
std::vector<Outcome> outcomes_of(ShownFields& shown, BytesView reply, int list) {
  std::vector<Outcome> outcomes;
  while (const auto one = take_field(reply)) {
    if (one->number != list) continue;
    Outcome& outcome = outcomes.emplace_back();
    if (const auto code = static_cast<uint32_t>(field_of(one->bytes, Each::kCodeFieldNumber).value); code != 0) {
      outcome.refusal = Error{code_from_number(code), std::string(field_of(one->bytes, Each::kTextFieldNumber).bytes)};
    } else if constexpr (requires { Each::kVersionFieldNumber; }) {
      show_answer(shown, outcome.answer, field_of(one->bytes, Each::kVersionFieldNumber).bytes);
    } else if constexpr (requires { Each::kReadFieldNumber; }) {
      show_file(outcome.answer, field_of(field_of(one->bytes, Each::kReadFieldNumber).bytes, wire::ReadReply::kFileIdFieldNumber).value);
    } else if constexpr (requires { Each::kFileIdFieldNumber; }) {
      show_file(outcome.answer, field_of(one->bytes, Each::kFileIdFieldNumber).value);
    }
  }
  return outcomes;
}

std::vector<Outcome> outcomes_of_many(ShownFields& shown, uint16_t type, BytesView reply) {
  if (type == wire::LOCATE_FILES) return outcomes_of<wire::LocateFilesReply::File>(shown, reply, wire::LocateFilesReply::kFilesFieldNumber);
  if (type == wire::PUT_FILES) return outcomes_of<wire::PutFilesReply::File>(shown, reply, wire::PutFilesReply::kFilesFieldNumber);
  if (type == wire::READ_FILES) return outcomes_of<wire::ReadFilesReply::File>(shown, reply, wire::ReadFilesReply::kFilesFieldNumber);
  return outcomes_of<wire::ChangeNamesReply::Change>(shown, reply, wire::ChangeNamesReply::kChangesFieldNumber);
}

std::string json_text(std::string_view value) {
  std::string text = "\"";
  for (char c : value) {
    if (c == '"' || c == '\\') text += '\\';
    text += c;  // printable: no control characters.
  }
  return text + '"';
}

}  // namespace

Audit::Audit(Env& env, LineSink* sink, bool json) : env_(env), sink_(sink), json_(json), flushing_(env.executor) {}

Audit::~Audit() {
  flushing_.cancel();
  sink_->flush();
}

std::string Audit::describe(uint16_t type, BytesView message) {
  std::string text;
  if (type == wire::RAFT) return text;
  if (const auto batch = batch_of(type); batch && !is_too_many(message, batch->asked)) {
    text = describe_many(shown_, type, message, batch->asked);
    return text.empty() && !message.empty() ? " (damaged)" : text;
  }
  const Message* prototype = request_prototype(type);
  if (prototype == nullptr) return text;
  text.reserve(kUsualLineBytes / 2);
  if (!shown_.append(text, *prototype, message)) return " (damaged)";
  if (type == wire::SET_GROUP) {
    show_members(text, " added=", message, wire::SetGroupRequest::kAddFieldNumber);
    show_members(text, " removed=", message, wire::SetGroupRequest::kRemoveFieldNumber);
  }
  if (type == wire::LIST_FOLDERS) show_folders(shown_, text, message);
  if (type == wire::REVOKE_TOKEN) show_revoked(text, message);
  return text;
}

void Audit::answered(const Peer& peer, const HeardRequest& request, const Result<Reply>& result) {
  const auto& [type, body_bytes, what, caller, took] = request;
  // Servers among themselves, every second or more often: they would push all else out of the trail.
  if (type == wire::RAFT) return;
  const bool is_heartbeat = type == wire::HEARTBEAT || type == wire::SIDE_HEARTBEAT;
  if (result && (is_heartbeat || type == wire::CONTACTS || type == wire::DISK_NEWS || type == wire::NEEDED_HINTS)) return;
  if (result && type == wire::REPLICATE && !what.contains(" versions=")) return;  // It asks for room.
  const std::string& server = peer.identity().name;
  const std::string name = printable_whole(server.empty() ? caller : server);
  const Who who{peer.address(), server.empty() ? "user" : "server", name};
  if (!flush_waits_) begin_lines();
  Outcome outcome;
  if (!result) outcome.refusal = result.error();
  if (what.starts_with(kNext)) {
    const auto outcomes = result ? outcomes_of_many(shown_, type, result->message) : std::vector<Outcome>();
    size_t i = 0;
    for (const auto one : std::views::split(std::string_view(what).substr(1), kNext)) {
      const std::string_view asked(one.begin(), one.end());
      const size_t end = std::min(asked.find(' '), asked.size());
      const std::string_view fields = asked.substr(std::min(end + 1, asked.size()));
      line(who, asked.substr(0, end), fields, i < outcomes.size() ? outcomes[i].refusal : outcome.refusal,
           i < outcomes.size() ? outcomes[i].answer : "", took);
      ++i;
    }
    return;
  }
  asked_ = what;
  if (body_bytes > 0) append_number(asked_.append(" bytes="), body_bytes);
  if (result && answers_with_a_version(type)) show_answer(shown_, outcome.answer, result->message);
  // Who asked by name is told which file it was.
  if (result && (type == wire::READ || type == wire::STAT) && what.contains(" folder_id=")) {
    const int file = type == wire::READ ? int{wire::ReadReply::kFileIdFieldNumber} : int{wire::StatReply::kFileIdFieldNumber};
    show_file(outcome.answer, field_of(result->message, file).value);
  }
  if (result && type == wire::LOCATE) {
    const BytesView location = field_of(result->message, wire::LocateReply::kLocationFieldNumber).bytes;
    show_file(outcome.answer, field_of(location, wire::Location::kFileIdFieldNumber).value);
  }
  if (result && type == wire::REQUEST_ACCESS)
    append_number(outcome.answer.assign("id="), field_of(result->message, wire::ChangeReply::kCountFieldNumber).value);
  // Who has to wait for a turn is answered without an error, and is not logged in.
  if (result && type == wire::LOGIN && field_of(result->message, wire::LoginReply::kRetryAfterMsFieldNumber).value != 0)
    outcome.refusal = Error{Code::kUnavailable, std::string(field_of(result->message, wire::LoginReply::kWhyFieldNumber).bytes)};
  line(who, request_name(type), std::string_view(asked_).substr(asked_.empty() ? 0 : 1), outcome.refusal, outcome.answer, took);
}

void Audit::write_metrics(MetricsPage* page) const {
  page->counter("audit_failures_total", "Writes to the audit trail that failed; their lines are lost.");
  page->value({}, sink_->failures());
}

void Audit::set_to_time(std::string& text) {
  int64_t us = env_.clock.wall().time_since_epoch().count();
  if (const int64_t second = us / 1'000'000; second != std::exchange(second_, second)) {
    second_text_ = fmt::format("{:%Y-%m-%dT%H:%M:%S}", fmt::gmtime(static_cast<std::time_t>(second)));
  }
  append_number(text.assign(second_text_), static_cast<uint64_t>(1'000'000 + us % 1'000'000));
  text[second_text_.size()] = '.';  // In the place of the 1 that kept the zeros.
  text += 'Z';
}

void Audit::line(const Who& who, std::string_view operation, std::string_view asked, const std::optional<Error>& refusal,
                 std::string_view answer, Duration took) {
  std::string& line = line_;
  set_to_time(line);
  int64_t took_us = std::chrono::duration_cast<std::chrono::microseconds>(took).count();
  if (json_) {
    line = fmt::format(R"({{"time":"{}","peer":"{}","{}":{},"operation":"{}","asked":{})", line, who.address, who.kind,
                       json_text(who.name), operation, json_text(asked));
    if (refusal) line += fmt::format(R"(,"result":"{}","message":{})", code_name(refusal->code), json_text(printable_whole(refusal->message)));
    else line += fmt::format(R"(,"result":"done","answer":{})", json_text(answer));
    line += fmt::format(R"(,"took_us":{}}})", took_us);
  } else {
    auto add = [&](const auto&... parts) { (line.append(parts), ...); };
    add(" ", who.address, " ", who.kind, "=");
    append_word(line, who.name.empty() ? "-" : who.name);
    add(" ", operation);
    if (!asked.empty()) add(" ", asked);
    if (refusal) {
      add(": ", code_name(refusal->code), " ");
      append_word(line, refusal->message);
    } else {
      add(answer.empty() ? ": done" : ": done ", answer);
    }
    add(" in ", std::to_string(took_us), " us");
  }
  sink_->line(line);
}

// Those that are flushed together.
void Audit::begin_lines() {
  if (has_gap_) line({"-", "user", ""}, "LINES_LOST", "since=" + unsure_since_, std::nullopt, "", {});
  else set_to_time(unsure_since_);
  flush_waits_ = true;
  flushing_.spawn(flush_soon());
}

Task<void> Audit::flush_soon() {
  co_await yield_now(env_);
  flush_waits_ = false;
  sink_->flush();
  const bool failed = std::exchange(failures_, sink_->failures()) != sink_->failures();
  if (failed && !has_gap_) log_warning("the audit trail cannot be written, and its lines are lost; see that its disk has room");
  has_gap_ = failed;
}

}  // namespace understudy
