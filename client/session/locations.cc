#include "client/session/locations.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "client/session/half_away.h"
#include "client/session/patience.h"
#include "common/base/path.h"
#include "common/env/sync.h"

namespace understudy::client {
namespace {

using namespace std::chrono_literals;

// So long a name node may take before a known location is used without its answer, which counts all the same
// once it comes. Leases last for some seconds only: they are not to be spent waiting.
constexpr Duration kAnswerWithin = 500ms;
constexpr Duration kLineMax = 1s;  // What a long line adds to that.
constexpr Duration kTripThere = 20ms;
constexpr Duration kExplainWithin = 2s;
constexpr size_t kKnownMax = 10'000;

Duration answer_within(const NameNodes& name_nodes) {
  return kAnswerWithin + std::min(name_nodes.round_trip_max(), kLineMax);
}

wire::LocateRequest by_id(const std::string& path, uint64_t file_id, wire::Right right) {
  wire::LocateRequest question;
  question.set_path(path);
  question.set_file_id(file_id);
  question.set_follow_link(true);
  question.set_right(right);
  return question;
}

}  // namespace

std::string with_path(std::string refusal, uint64_t file_id, const std::string& path) {
  const std::string name = fmt::format("file {:016x}", file_id);
  if (size_t at = refusal.find(name); at != refusal.npos) refusal.replace(at, name.size(), printable(path));
  return refusal;
}

struct Locations::Question {
  explicit Question(Env& env) : changed(env.executor) {}
  enum class End : uint8_t { kAnswered, kRefused, kNobody };
  std::optional<End> end;
  Notifier changed;
};

wire::Location& Locations::Known::location() {
  if (parsed) return *parsed;
  wire::LocateReply reply;
  CHECK(reply.ParseFromString(std::exchange(told, {})));  // It was, when it came.
  parsed = std::make_unique<wire::Location>(std::move(*reply.mutable_location()));
  parsed->clear_created();  // That was the first asker.
  return *parsed;
}

Instant Locations::good_until(const wire::LocateReply& reply, Instant asked) const {
  return (reply.through_link() ? asked : env_.clock.now()) + kLocationLife;
}

void Locations::keep(const std::string& path, Bytes reply, Instant until) {
  // A bound on memory; what is known is short-lived anyway.
  if (known_.size() > kKnownMax) known_.clear();
  Known& now = known_[path];
  now.told = std::move(reply);
  now.parsed.reset();
  now.until = until;
  now.alone_until = env_.clock.now() + kLocationLifeAlone;
}

void Locations::doubt(const std::string& path, Code refusal) {
  auto known = known_.find(path);
  if (known == known_.end()) return;
  if (refusal == Code::kUnavailable) {
    known->second.until = {};
  } else {
    known_.erase(known);
  }
}

Task<void> Locations::ask_again(std::string path, wire::Right right, std::shared_ptr<Question> question) {
  wire::LocateRequest request;
  request.set_path(path);
  request.set_follow_link(true);
  request.set_right(right);
  folders_.ask_along(&request);
  using End = Question::End;
  for (int tries = 0; !question->end; ++tries) {
    const Instant asked = env_.clock.now();
    const Instant silent_at = asked + kNameNodeSilence;
    auto outcome =
        co_await name_nodes_->ask_once(wire::LOCATE, request.SerializeAsString(), kNameNodeSilence, true);
    wire::LocateReply reply;
    if (outcome.result && reply.ParseFromString(outcome.result->message)) {
      question->end = reply.location().kind() == wire::KIND_FOLDER ? End::kRefused : End::kAnswered;
      if (known_.contains(path)) keep(path, std::move(outcome.result->message), good_until(reply, asked));
      if (request.with_folder()) folders_.heard(path, reply, good_until(reply, asked));
    } else if (outcome.result || outcome.result.error().code != Code::kUnavailable) {
      question->end = End::kRefused;
    } else if (!outcome.sent || env_.clock.now() >= silent_at || tries > 0) {
      question->end = End::kNobody;
    }  // Else it was an answer, or the connection that it had broke: the next try knows more.
  }
  // A refusal is believed: what was known before is no good any more.
  if (question->end == End::kRefused) known_.erase(path);
  if (auto known = known_.find(path); known != known_.end()) known->second.question.reset();
  question->changed.notify_all();
}

// Whether a name node has said where it is now, or that it is not there. If not, nobody answers.
Task<bool> Locations::confirmed(std::string path, wire::Right right) {
  std::shared_ptr<Question> question = known_[path].question;
  if (!question) {
    question = known_[path].question = std::make_shared<Question>(env_);
    tasks_.spawn(ask_again(path, right, question));
  }
  // One that was waited for in vain gets the time of a trip there, in case that it is back.
  const Instant patience =
      env_.clock.now() +
      (name_nodes_->answered_since(alone_since_) ? answer_within(*name_nodes_) : kTripThere);
  while (!question->end && env_.clock.now() < patience) {
    co_await wait_until(env_, &question->changed, patience);
  }
  if (question->end && question->end != Question::End::kNobody) co_return true;
  alone_since_ = env_.clock.now();
  co_return false;
}

void Locations::note_no_answer(const std::string& path) {
  note_(fmt::format("note: no name node answers; {} is taken to be where it was", printable(path)));
}

wire::Location Locations::use_alone(const std::string& path) {
  Known& known = known_[path];
  const Instant now = env_.clock.now();
  if (now >= known.told_at + kLocationLife) {
    known.told_at = now;
    note_no_answer(path);
  }
  known.until = std::min(now + kLocationLife, known.alone_until);
  // Whether access was taken away since, only the acting primary can know.
  known.location().clear_other();
  return known.location();
}

Task<Result<wire::Location>> Locations::find(std::string path, Create create, wire::RequestNumber request,
                                             wire::Right right, bool by_name) {
  if (by_name && !known_.contains(path)) {
    if (auto place = folders_.last_place_of(path)) {
      known_[path] = {.parsed = std::make_unique<wire::Location>(std::move(place->location)),
                      .alone_until = place->until};
    }
  }
  auto usable = [&] {
    auto known = known_.find(path);
    const bool gives = create != wire::LocateRequest::EXCLUSIVE && known != known_.end() &&
                       known->second.location().right() >= static_cast<uint32_t>(right) &&
                       (by_name || !is_by_name(known->second.location()));
    return gives ? &known->second : nullptr;
  };
  if (Known* known = usable(); known && env_.clock.now() < known->until) co_return known->location();
  if (Known* known = usable();
      known && env_.clock.now() < known->alone_until && known->location().epoch() != 0) {
    auto asking = confirmed(path, right);
    const bool answered = co_await asking;
    known = usable();
    if (!answered && known) co_return use_alone(path);
    if (known && env_.clock.now() < known->until) {
      wire::Location location = known->location();
      auto renewing = account_->renew_in_time();  // As Account::ask() does.
      co_await renewing;
      co_return location;
    }
  }
  wire::LocateRequest question;
  question.set_path(path);
  question.set_create(create);
  question.set_follow_link(true);
  question.set_right(right);
  if (!tree_.path().empty()) *question.mutable_tree() = tree_;
  if (create != wire::LocateRequest::LOOK_UP) *question.mutable_request() = request;
  if (create == wire::LocateRequest::LOOK_UP) folders_.ask_along(&question);
  std::optional<KnownFolders::Coming> coming;
  if (question.with_folder()) coming.emplace(&folders_, path);
  const Instant asked = env_.clock.now();
  auto asking = account_->ask(wire::LOCATE, question.SerializeAsString());
  auto answer = co_await asking;
  if (!answer) {
    // A refusal is believed: what was known before is no good any more.
    if (answer.error().code != Code::kUnavailable) known_.erase(path);
    co_return std::unexpected(std::move(answer).error());
  }
  wire::LocateReply reply;
  if (!reply.ParseFromString(answer->message)) co_return std::unexpected(garbled());
  if (reply.location().kind() == wire::KIND_FOLDER) {
    co_return fail(Code::kIsFolder, printable(path) + " is a folder; name a file");
  }
  keep(path, std::move(answer->message), good_until(reply, asked));
  if (question.with_folder()) folders_.heard(path, reply, good_until(reply, asked));
  co_return std::move(*reply.mutable_location());
}

Task<Result<wire::Location>> Locations::follow(std::string* path, uint64_t file_id, wire::Right right,
                                               bool by_name) {
  if (const auto known = moved_.find(file_id); known != moved_.end()) *path = known->second;
  auto found = co_await find(*path, right, by_name);
  if (found ? found->file_id() == file_id : may_pass(found.error().code)) co_return found;
  const Instant asked = env_.clock.now();
  CO_ASSIGN_OR_RETURN(Reply answer,
                      co_await account_->ask(wire::LOCATE, by_id(*path, file_id, right).SerializeAsString()));
  wire::LocateReply reply;
  if (!reply.ParseFromString(answer.message)) co_return std::unexpected(garbled());
  // An older name node goes by the path alone.
  if (reply.location().file_id() != file_id)
    co_return fail(Code::kNotFound, printable(*path) + ": another file has that name by now");
  if (!reply.path().empty()) {
    if (moved_.size() > kKnownMax) moved_.clear();
    *path = moved_[file_id] = reply.path();
  }
  keep(*path, std::move(answer.message), good_until(reply, asked));
  co_return std::move(*reply.mutable_location());
}

Task<Result<wire::Location>> Locations::glance(std::string path, wire::Location before) {
  const uint64_t file_id = before.file_id();
  if (knows_now(path) && known_[path].location().file_id() == file_id) co_return known_[path].location();
  const Bytes question = by_id(path, file_id, wire::RIGHT_WRITE).SerializeAsString();
  const Instant asked = env_.clock.now();
  auto outcome = co_await name_nodes_->ask_once(wire::LOCATE, question, answer_within(*name_nodes_));
  if (!outcome.result && outcome.result.error().code == Code::kUnavailable) {
    note_no_answer(path);
    co_return before;
  }
  CO_ASSIGN_OR_RETURN(Reply answer, std::move(outcome.result));
  wire::LocateReply reply;
  if (!reply.ParseFromString(answer.message) || reply.location().file_id() != file_id)
    co_return std::unexpected(garbled());
  if (reply.path().empty()) keep(path, std::move(answer.message), good_until(reply, asked));
  co_return std::move(*reply.mutable_location());
}

Task<void> Locations::note_if_moved(std::string path, uint64_t file_id) {
  if (knows_now(path) && known_[path].location().file_id() == file_id) co_return;
  const Bytes question = by_id(path, file_id, wire::RIGHT_NONE).SerializeAsString();
  const auto outcome = co_await name_nodes_->ask_once(wire::LOCATE, question, kAnswerWithin);
  wire::LocateReply reply;
  if (!outcome.result || !reply.ParseFromString(outcome.result->message) || reply.path().empty()) co_return;
  note_(fmt::format("note: the file that was {} at the start is {} now", printable(path),
                    printable(reply.path())));
}

Task<Result<wire::Location>> Locations::look_up(std::string path, bool follow_link, bool behind_own) {
  wire::LocateRequest question;
  question.set_behind_own(behind_own);
  question.set_path(path);
  question.set_follow_link(follow_link);
  auto asking = account_->ask(wire::LOCATE, question.SerializeAsString());
  CO_ASSIGN_OR_RETURN(Reply answer, co_await asking);
  wire::LocateReply reply;
  if (!reply.ParseFromString(answer.message)) co_return std::unexpected(garbled());
  co_return std::move(*reply.mutable_location());
}

Task<std::optional<wire::ExplainReply>> Locations::explain(std::string path, uint64_t file_id) {
  wire::ExplainRequest request;
  request.set_path(path);
  auto outcome = co_await name_nodes_->ask_once(wire::EXPLAIN, request.SerializeAsString(), kExplainWithin);
  wire::ExplainReply told;
  bool understood = outcome.result && told.ParseFromString(outcome.result->message);
  if (understood && told.location().kind() == wire::KIND_LINK) {
    // EXPLAIN tells of the link itself. Asked for the file under that name, LOCATE tells its own path.
    wire::LocateRequest question = by_id(path, file_id, wire::RIGHT_NONE);
    question.set_follow_link(false);
    outcome = co_await name_nodes_->ask_once(wire::LOCATE, question.SerializeAsString(), kExplainWithin);
    wire::LocateReply found;
    if (!outcome.result || !found.ParseFromString(outcome.result->message)) co_return std::nullopt;
    request.set_path(found.path());
    outcome = co_await name_nodes_->ask_once(wire::EXPLAIN, request.SerializeAsString(), kExplainWithin);
    understood = outcome.result && told.ParseFromString(outcome.result->message);
  }
  if (!understood || told.location().file_id() != file_id) co_return std::nullopt;
  co_return told;
}

Task<Error> Locations::refusal(Error error, std::string path, wire::Location location) {
  if (error.code == Code::kNotFound && location.newest_absent()) {
    co_return Error{Code::kUnavailable, printable(path) + ": its versions are only on the half of " +
                                            location.pair() + std::string(kComeBackWithIt)};
  }
  if (error.code == Code::kNotFound && !location.pending()) {
    auto explaining = explain(path, location.file_id());
    auto told = co_await explaining;
    const bool nothing_left = told && std::ranges::any_of(told->copies(), [](const wire::CopyStatus& copy) {
                                return copy.acting_primary() && copy.reachable() && !copy.has_file();
                              });
    if (nothing_left) {
      co_return Error{Code::kNotFound,
                      printable(path) + ": its versions are lost with a disk of " + location.pair() +
                          " (EVENTS tells which); PUT writes it anew, DELETE takes the name away"};
    }
  }
  // Who has just deleted something wonders why that did not help.
  if (error.code == Code::kNoSpace && error.message.ends_with("make room"))
    error.message += " (deleted files keep theirs until PURGE)";
  co_return Error{error.code, with_path(std::move(error.message), location.file_id(), path)};
}

Task<bool> Locations::has_moved(std::string path, wire::Location known, Asked asked) {
  wire::LocateRequest question = by_id(path, is_by_name(known) ? 0 : known.file_id(), wire::RIGHT_NONE);
  auto outcome = co_await name_nodes_->ask_once(wire::LOCATE, question.SerializeAsString(), 1s);
  if (!outcome.result && outcome.result.error().code == Code::kNotFound) {
    question.clear_file_id();  // It was deleted, and another file may have its name.
    outcome = co_await name_nodes_->ask_once(wire::LOCATE, question.SerializeAsString(), 1s);
  }
  wire::LocateReply reply;
  if (!outcome.result || !reply.ParseFromString(outcome.result->message)) co_return false;
  const wire::Location& now = reply.location();
  if (now.file_id() != known.file_id()) co_return true;
  const std::string& other = now.other().address();
  const bool other_counts = asked == Asked::kOther || (asked == Asked::kBoth && !other.empty());
  if (other_counts && other != known.other().address()) co_return true;
  const bool same = now.epoch() == known.epoch() && now.primary().address() == known.primary().address();
  co_return now.epoch() != 0 && !same;
}

}  // namespace understudy::client
