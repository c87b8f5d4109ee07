#include "common/wire/audit.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <array>
#include <optional>
#include <ranges>
#include <utility>
#include <vector>

#include "common/base/path.h"
#include "common/env/env_util.h"
#include "common/wire/request_types.h"
#include "common/wire/trees.pb.h"
#include "common/wire/understudy.pb.h"

namespace understudy {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// Longer requests are between servers: what they hold is audited where it was asked for.
constexpr size_t kParsedBytesMax = 64 * 1024;
constexpr size_t kShownBytesMax = 2048;
constexpr size_t kUsualLineBytes = 320;

// Texts that say what is asked for. Any other is left out, whatever is added to the messages.
constexpr std::array<std::string_view, 16> kShownTexts = {"path", "from", "to",     "pair",       "server",    "tag",
                                                          "user", "name", "text",   "second_holder", "durability", "owner",
                                                          "store_id", "cluster_id", "address", "acting_primary"};
// What is noise: how much is asked for at once, how long to wait.
constexpr std::array<std::string_view, 6> kHidden = {"protocol_version", "limit", "wait_ms", "may_wait", "after", "mode"};

bool answers_with_a_version(uint16_t type) {
  switch (type) {
    case wire::PUT:
    case wire::APPEND:
    case wire::COMMIT:
    case wire::UNDO:
    case wire::REVERT:
    case wire::CHECKPOINT:
    case wire::EDIT_COMMIT: return true;
    default: return false;
  }
}

template <class Names>
bool contains(const Names& names, std::string_view name) {
  return std::ranges::find(names, name) != names.end();
}

void show(std::string& text, std::string_view name, std::string_view value) {
  if (text.size() > kShownBytesMax) return;
  text += ' ';
  text += name;
  text += '=';
  text += value;
}

// One word: what could be taken for two is put in quotes.
std::string word(std::string_view value) {
  std::string shown = printable_whole(value.substr(0, kShownBytesMax));
  if (!shown.empty() && shown.find_first_of(" \"=:") == std::string::npos) return shown;
  std::string quoted = "\"";
  for (char c : shown) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return quoted + '"';
}

template <class Wanted>
const Wanted* message_as(const Message& message) {
  return typeid(message) == typeid(Wanted) ? static_cast<const Wanted*>(&message) : nullptr;
}

void show_message(std::string& text, const std::string& name, const Message& message) {
  if (auto* version = message_as<wire::VersionNumber>(message)) {
    show(text, name, fmt::format("{}.{}", version->epoch(), version->counter()));
  } else if (auto* request = message_as<wire::RequestNumber>(message)) {
    show(text, name, fmt::format("{:x}.{}", request->client(), request->sequence()));
  } else if (auto* record = message_as<wire::NameRecord>(message)) {
    show(text, "name", word(record->name()));
  } else if (auto* in = message_as<wire::InFolder>(message)) {
    show(text, "folder_id", std::to_string(in->folder_id()));
    show(text, "name", word(in->name()));
  }
}

template <class Reply>
uint64_t file_told(const Bytes& message) {
  Reply reply;
  return reply.ParseFromString(message) ? reply.file_id() : 0;
}

void show_fields(std::string& text, const Message& message) {
  const auto* reflection = message.GetReflection();
  thread_local std::vector<const FieldDescriptor*> fields;  // For its memory.
  text.reserve(kUsualLineBytes);
  reflection->ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    const std::string& name = field->name();
    if (field->is_repeated()) {
      show(text, name, std::to_string(reflection->FieldSize(message, field)));
      continue;
    }
    switch (field->cpp_type()) {
      case FieldDescriptor::CPPTYPE_STRING:
        if (field->type() == FieldDescriptor::TYPE_STRING && contains(kShownTexts, name)) {
          show(text, name, word(reflection->GetString(message, field)));
        }
        break;
      case FieldDescriptor::CPPTYPE_MESSAGE: show_message(text, name, reflection->GetMessage(message, field)); break;
      case FieldDescriptor::CPPTYPE_ENUM: show(text, name, reflection->GetEnum(message, field)->name()); break;
      case FieldDescriptor::CPPTYPE_BOOL:
        if (!contains(kHidden, name)) show(text, name, "yes");
        break;
      case FieldDescriptor::CPPTYPE_UINT64:
        if (!contains(kHidden, name)) show(text, name, std::to_string(reflection->GetUInt64(message, field)));
        break;
      case FieldDescriptor::CPPTYPE_UINT32:
        if (!contains(kHidden, name)) show(text, name, std::to_string(reflection->GetUInt32(message, field)));
        break;
      case FieldDescriptor::CPPTYPE_INT64:
        if (!contains(kHidden, name)) show(text, name, std::to_string(reflection->GetInt64(message, field)));
        break;
      default: break;
    }
  }
}

// What came of a request, or of one of many.
struct Outcome {
  std::optional<Error> refusal;
  std::string answer;
};

void show_answer(std::string& text, const wire::VersionReply& reply) {
  show_fields(text, reply);
  if (!text.empty()) text.erase(0, 1);
}

// ---- Calls for many have a line for each, as if it had been asked alone: in describe()'s text each stands behind a line
// end, its operation first.
constexpr char kNext = '\n';

bool is_for_many(uint16_t type) {
  return type == wire::LOCATE_FILES || type == wire::CHANGE_NAMES || type == wire::PUT_FILES;
}

template <class Request>
bool parse_into(Request& request, BytesView message) {
  return request.ParseFromArray(message.data(), static_cast<int>(message.size()));
}

void show_one(std::string& text, std::string_view operation, const Message& request, std::string_view more = {}) {
  std::string fields;
  show_fields(fields, request);
  text += kNext;
  text += operation;
  text += fields;
  text += more;
}

// Empty: damaged.
std::string describe_many(uint16_t type, BytesView message) {
  std::string text;
  if (type == wire::LOCATE_FILES) {
    wire::LocateFilesRequest request;
    if (!parse_into(request, message)) return text;
    for (const std::string& path : request.paths()) {
      text += kNext;
      text += "LOCATE";
      show(text, "path", word(path));
      text += " create=IF_MISSING";
    }
  } else if (type == wire::PUT_FILES) {
    wire::PutFilesRequest request;
    if (!parse_into(request, message)) return text;
    for (const auto& file : request.files()) show_one(text, "PUT", file.put(), fmt::format(" bytes={}", file.size()));
  } else {
    wire::ChangeNamesRequest request;
    if (!parse_into(request, message)) return text;
    for (const auto& one : request.changes()) {
      if (one.has_create_folder()) show_one(text, "CREATE_FOLDER", one.create_folder());
      if (one.has_create_link()) show_one(text, "CREATE_LINK", one.create_link());
      if (one.has_set_attributes()) show_one(text, "SET_ATTRIBUTES", one.set_attributes());
      if (one.has_remove()) show_one(text, "REMOVE", one.remove());
    }
  }
  return text;
}

template <class Each>
std::vector<Outcome> outcomes_of(const Each& each) {
  std::vector<Outcome> outcomes;
  for (const auto& one : each) {
    Outcome& outcome = outcomes.emplace_back();
    if (one.code() != 0) outcome.refusal = Error{code_from_number(one.code()), one.text()};
    if constexpr (requires { one.version(); }) {
      if (one.code() == 0) show_answer(outcome.answer, one.version());
    }
  }
  return outcomes;
}

std::vector<Outcome> outcomes_of_many(uint16_t type, BytesView message) {
  if (type == wire::LOCATE_FILES) {
    wire::LocateFilesReply reply;
    return parse_into(reply, message) ? outcomes_of(reply.files()) : std::vector<Outcome>();
  }
  if (type == wire::PUT_FILES) {
    wire::PutFilesReply reply;
    return parse_into(reply, message) ? outcomes_of(reply.files()) : std::vector<Outcome>();
  }
  wire::ChangeNamesReply reply;
  return parse_into(reply, message) ? outcomes_of(reply.changes()) : std::vector<Outcome>();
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
  if (is_for_many(type)) {
    text = describe_many(type, message);
    return text.empty() && !message.empty() ? " (damaged)" : text;
  }
  const Message* prototype = message.size() > kParsedBytesMax ? nullptr : request_prototype(type);
  if (prototype == nullptr) return text;
  std::unique_ptr<Message> request(prototype->New());
  if (request->ParseFromArray(message.data(), static_cast<int>(message.size()))) show_fields(text, *request);
  else text = " (damaged)";
  return text;
}

void Audit::answered(const Peer& peer, uint16_t type, const std::string& what, size_t body_bytes, const Result<Reply>& result,
                     Duration took) {
  if (type == wire::RAFT) return;  // Name nodes among themselves, many a second; what comes of it is asked for elsewhere.
  Outcome outcome;
  if (!result) outcome.refusal = result.error();
  if (what.starts_with(kNext)) {
    const auto outcomes = result ? outcomes_of_many(type, result->message) : std::vector<Outcome>();
    size_t i = 0;
    for (const auto one : std::views::split(std::string_view(what).substr(1), kNext)) {
      const std::string_view asked(one.begin(), one.end());
      const size_t end = std::min(asked.find(' '), asked.size());
      const std::string_view fields = asked.substr(std::min(end + 1, asked.size()));
      line(peer, asked.substr(0, end), fields, i < outcomes.size() ? outcomes[i].refusal : outcome.refusal,
           i < outcomes.size() ? outcomes[i].answer : "", took);
      ++i;
    }
    return;
  }
  std::string asked = what.empty() ? what : what.substr(1);
  if (body_bytes > 0) asked += fmt::format("{}bytes={}", asked.empty() ? "" : " ", body_bytes);
  if (result && answers_with_a_version(type)) {
    wire::VersionReply reply;
    if (reply.ParseFromString(result->message)) show_answer(outcome.answer, reply);
  }
  // Who asked by name is told which file it was.
  if (result && (type == wire::READ || type == wire::STAT) && what.find(" folder_id=") != std::string::npos) {
    const uint64_t file = type == wire::READ ? file_told<wire::ReadReply>(result->message) : file_told<wire::StatReply>(result->message);
    outcome.answer = "file_id=" + std::to_string(file);
  }
  line(peer, request_name(type), asked, outcome.refusal, outcome.answer, took);
}

void Audit::line(const Peer& peer, std::string_view operation, std::string_view asked, const std::optional<Error>& refusal,
                 std::string_view answer, Duration took) {
  int64_t us = env_.clock.wall().time_since_epoch().count();
  if (const int64_t second = us / 1'000'000; second != std::exchange(second_, second)) {
    second_text_ = fmt::format("{:%Y-%m-%dT%H:%M:%S}", fmt::gmtime(static_cast<std::time_t>(second)));
  }
  const std::string time = fmt::format("{}.{:06}Z", second_text_, us % 1'000'000);
  int64_t took_us = std::chrono::duration_cast<std::chrono::microseconds>(took).count();
  std::string_view kind = peer.identity().name.empty() ? "user" : "server";
  std::string who = printable(peer.identity().name.empty() ? peer.caller() : peer.identity().name);
  std::string line;
  if (json_) {
    line = fmt::format(R"({{"time":"{}","peer":"{}","{}":{},"operation":"{}","asked":{})", time, peer.address(), kind,
                       json_text(who), operation, json_text(asked));
    if (refusal) line += fmt::format(R"(,"result":"{}","message":{})", code_name(refusal->code), json_text(printable_whole(refusal->message)));
    else line += fmt::format(R"(,"result":"done","answer":{})", json_text(answer));
    line += fmt::format(R"(,"took_us":{}}})", took_us);
  } else {
    line.reserve(kUsualLineBytes);
    auto add = [&](const auto&... parts) { (line.append(parts), ...); };
    add(time, " ", peer.address(), " ", kind, "=", who.empty() ? "-" : word(who), " ", operation);
    if (!asked.empty()) add(" ", asked);
    if (refusal) add(": ", code_name(refusal->code), " ", word(refusal->message));
    else add(answer.empty() ? ": done" : ": done ", answer);
    add(" in ", std::to_string(took_us), " us");
  }
  sink_->line(line);
  if (flush_waits_) return;
  flush_waits_ = true;
  flushing_.spawn(flush_soon());
}

Task<void> Audit::flush_soon() {
  co_await yield_now(env_);
  flush_waits_ = false;
  sink_->flush();
}

}  // namespace understudy
