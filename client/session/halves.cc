#include "client/session/halves.h"

#include <algorithm>
#include <utility>

#include "client/session/calls.h"
#include "client/session/half_away.h"
#include "client/session/patience.h"
#include "common/base/content_lost.h"
#include "common/base/path.h"

namespace understudy::client {
namespace {

struct Half {
  wire::Endpoint at;
  uint64_t epoch = 0;  // 0: asked as the half that does not act.
};

// In the order in which they are asked.
std::vector<Half> halves_to_ask(const wire::Location& location, ReadFrom read_from) {
  const Half primary{location.primary(), location.epoch()};
  const Half other{location.other(), 0};
  std::vector<Half> halves;
  if (read_from == ReadFrom::kPrimary) halves = {primary, other};
  if (read_from == ReadFrom::kAny) halves = {other, primary};
  // With the other half away, the one that is left is whom the asker means.
  if (read_from == ReadFrom::kBackup) halves = {other.at.address().empty() ? primary : other};
  std::erase_if(halves, [](const Half& half) { return half.at.address().empty(); });
  return halves;
}

// What becomes of `damage`, found on `server`, once nobody else is to be asked.
Error damage_refusal(Error damage, const std::string& server, bool on_both, bool other_is_away) {
  if (other_is_away) {
    return {Code::kUnavailable,
            "damaged on " + server + std::string(kMayBeWholeAway) + " (" + damage.message + ")"};
  }
  // A server that knows a content to be lost gives advice itself.
  if (on_both && !damage.message.ends_with(kContentLost))
    damage.message += "; both halves are damaged there: HISTORY lists other versions, PUT makes a new one";
  return damage;
}

}  // namespace

bool Halves::may_hedge(const Address& first, Duration patience, std::optional<Hedges::One>* hedge) {
  return hedges_[first].lets_go(links_->heard_at(first), env_.clock.now() - patience, hedge);
}

Task<CallOutcome> Halves::ask_at(std::string path, wire::Location location, Question question,
                                 ReadFrom wanted, std::string* server, bool* behind) {
  // Which half's bytes are read is for who reads to say; a refusal about the past is the acting primary's.
  const bool only_backup = wanted == ReadFrom::kBackup && question.type == wire::READ;
  const ReadFrom read_from = wanted == ReadFrom::kBackup && !only_backup ? ReadFrom::kAny : wanted;
  const std::vector<Half> halves = halves_to_ask(location, read_from);
  if (halves.empty()) {
    co_return CallOutcome{fail(Code::kUnavailable, "no server of " + location.pair() + " is there")};
  }
  Calls calls(env_, links_, locations_);
  const bool only_other = halves.size() == 1 && halves[0].at.address() == location.other().address();
  calls.watch(&path, &location, only_other ? Locations::Asked::kOther : Locations::Asked::kBoth);
  std::optional<Hedges::One> hedge;
  size_t asked = 0, damaged = 0;
  const Instant give_up = awake_->now() + options_->timeout;
  const Awake::Silence silence(awake_, halves[0].at.server());
  auto time_left = [&] {
    return std::max(give_up - awake_->now(), calls.overdue_at(options_->timeout) - env_.clock.now());
  };
  std::optional<CallOutcome> refusal;
  bool done[2] = {false, false};
  auto has_news = [&](size_t i) { return !done[i] && calls.outcome(i); };
  // So many halves have to say something that stands before damage is final. Who asks for the backup's copy
  // means no other.
  const size_t final_with = only_backup && !location.other().address().empty() ? 1 : 2;
  size_t answered = 0, refused_by = 0;
  for (;;) {
    Instant now = env_.clock.now();
    const bool overdue =
        asked == 1 && halves.size() == 2 && !calls.outcome(0) && now >= calls.overdue_at(question.patience);
    if (asked < halves.size() &&
        (asked == 0 || refusal ||
         (overdue && may_hedge(halves[0].at.address(), question.patience, &hedge)))) {
      Bytes message = question.message(location, halves[asked].epoch);
      calls.begin(asked, halves[asked].at, question.type, std::move(message), {});
      ++asked;
    } else if (!has_news(0) && !has_news(1) && time_left() <= Duration{}) {
      co_return CallOutcome{fail(Code::kUnavailable, halves[0].at.server() + " does not answer"), true};
    }
    for (size_t i = 0; i < asked; ++i) {
      if (!has_news(i)) continue;
      done[i] = true;
      if (hedge && i == 1 && !calls.outcome(i)->result) hedge.reset();
      CallOutcome outcome = std::move(*calls.outcome(i));
      // Only the acting primary's refusal counts: what another half lacks may be
      // there, or newer there. But a version that was set aside is on one half only, and
      // a copy that is damaged here is whole there.
      Code code = outcome.result ? Code{} : outcome.result.error().code;
      if (code == Code::kInternal) {
        // It is about to end (a disk that fails, say): the other half answers, or it does when it is back.
        code = Code::kUnavailable;
        outcome.result.error() = {code, halves[i].at.server() + ": " + outcome.result.error().message};
      }
      damaged += code == Code::kCorrupt;
      bool elsewhere = code == Code::kCorrupt || (code == Code::kNotFound && question.of_version);
      answered += !may_pass(code);
      // Older than what this session saw already: what is newer comes back, or is on the other half.
      bool too_old = code == Code::kConflict && !question.of_version;
      bool decides = outcome.result || (only_backup && code == Code::kDenied) ||
                     (halves[i].epoch != 0 && !may_pass(code) && !elsewhere && !too_old);
      *behind = *behind || (too_old && halves[i].epoch != 0);
      if (decides) {
        *server = halves[i].at.server();
        if (hedge && i == 1) hedge->won();
        if (env_.clock.now() < calls.overdue_at(question.patience))
          locations_->folders()->answered_in_time(*server);
        co_return outcome;
      }
      Error& error = outcome.result.error();
      if ((halves[i].epoch == 0 && !may_pass(error.code) && !elsewhere) || too_old) {
        error = {Code::kUnavailable,
                 halves[i].at.server() + " has no copy that is new enough (" + error.message + ")"};
      }
      if (!refusal || halves[i].epoch != 0) {
        refusal = std::move(outcome);
        refused_by = i;
      }
    }
    bool all_done = done[0] && (halves.size() == 1 || done[1]);
    if (all_done && refusal->result.error().code == Code::kCorrupt) {
      Error& error = refusal->result.error();
      error = damage_refusal(std::move(error), halves[refused_by].at.server(), damaged == 2,
                             answered < final_with);
    }
    if (all_done) co_return *std::move(refusal);
    if (asked < halves.size() && refusal) continue;
    // What hangs is waited for only while nobody else has taken over.
    if (calls.moved()) co_return CallOutcome{fail(Code::kMoved, halves[0].at.server() + " does not answer")};
    Instant look = AnswerFlow::next_look(now + time_left(), now, options_->timeout);
    if (asked < halves.size()) {
      const Instant hedge_at =
          overdue ? now + Hedges::kLookForRoomEvery : calls.overdue_at(question.patience);
      look = std::min(look, AnswerFlow::next_look(hedge_at, now, question.patience));
    }
    co_await calls.wait_until(look);
  }
}

Task<Result<Halves::Answer>> Halves::ask(std::string path, Question question) {
  Patience patience(awake_, options_->timeout, printable(path), false);
  bool looked_afresh = false;
  Answer answer;
  for (;;) {
    bool was_known = locations_->knows(path);
    auto locating = question.file == kNoFile ? locations_->find(path, wire::RIGHT_READ, question.by_name)
                                             : locations_->follow(&path, number(question.file),
                                                                  wire::RIGHT_READ, question.by_name);
    auto located = co_await locating;
    if (!located) co_return std::unexpected(std::move(located).error());
    answer.location = *std::move(located);
    const uint64_t file_id = answer.location.file_id();
    bool behind = false;
    auto outcome =
        co_await ask_at(path, answer.location, question, options_->read_from, &answer.server, &behind);
    if (outcome.result) {
      answer.reply = *std::move(outcome.result);
      co_return answer;
    }
    if (options_->read_from == ReadFrom::kBackup && question.type == wire::READ &&
        answer.location.pending()) {
      // Only the acting primary knows whether there is a first version to wait for.
      auto told =
          co_await ask_at(path, answer.location, question, ReadFrom::kPrimary, &answer.server, &behind);
      if (!told.result && told.result.error().code == Code::kNotFound) outcome = std::move(told);
    }
    if (behind) {
      const Version wanted = seen_->newest(file_id);
      const Seen::Forgotten forgotten = co_await seen_->forget_if_gone(path, file_id);
      if (forgotten == Seen::Forgotten::kLost) answer.lost = wanted;
      if (forgotten == Seen::Forgotten::kBeside) answer.beside = wanted;
      if (forgotten != Seen::Forgotten::kNo) continue;
    }
    Error& error = outcome.result.error();
    if (error.code == Code::kNotFound && is_by_name(answer.location) &&
        std::exchange(question.by_name, false)) {
      // The file may have moved to another pair: only a name node knows that there is none.
      locations_->doubt(path, error.code);
      continue;
    }
    bool stale_path = error.code == Code::kNotFound && was_known && !looked_afresh;
    if (!may_pass(error.code) && !stale_path) {
      if (error.code == Code::kNotFound && question.of_version &&
          (answer.location.newest_absent() || answer.location.has_lacked()))
        co_return fail(Code::kUnavailable, printable(path) + ": " + std::string(kVersionAway));
      auto wording = locations_->refusal(std::move(error), path, answer.location);
      Error refusal = co_await wording;
      if (answer.lost && answer.location.pending())  // Of any other file the refusal says so itself.
        refusal.message += lost_words(answer.lost);
      co_return std::unexpected(std::move(refusal));
    }
    if (stale_path) looked_afresh = true;
    locations_->doubt(path, error.code);
    patience.shares(links_->attempts(), "reads at " + answer.location.pair());
    if (answer.location.stale() && nobody_answered(error))
      error.message = "pair " + answer.location.pair() + " has no acting primary: " + error.message;
    auto going_on = patience.again(std::move(error.message));
    if (!co_await going_on) co_return std::unexpected(patience.error());
  }
}

}  // namespace understudy::client
