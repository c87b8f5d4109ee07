#include "nm/messenger.h"

#include <charconv>
#include <ranges>

#include "common/base/json.h"
#include "common/base/log.h"
#include "common/env/env_util.h"
#include "common/env/wait_until.h"

namespace understudy {
namespace {

constexpr char kNotified[] = "/notified";
constexpr std::string_view kLate = ",\"late\":true}";
constexpr uint32_t kNotifiedSizeMax = 4 << 20;

// As EVENTS --json has it.
std::string event_line(const wire::Event& event) {
  Json object;
  object.count("id", event.id()).time("time", event.time_us()).text("kind", event.kind());
  object.text("server", event.server()).text("pair", event.pair()).text("path", event.path());
  const auto& version = event.version();
  object.text("version", version.epoch() == 0
                             ? ""
                             : std::to_string(version.epoch()) + "." + std::to_string(version.counter()));
  return object.text("text", event.text()).str();
}

// Newer ones may have been told before it, such as that the trouble is over.
std::string as_late(std::string text) {
  if (!text.ends_with(kLate)) text.replace(text.size() - 1, 1, kLate);
  return text;
}

}  // namespace

Task<std::optional<uint64_t>> Messenger::last_seen() {
  const auto text = co_await read_small_file(env_, folder_ + kNotified, kNotifiedSizeMax);
  if (!text) co_return std::nullopt;
  std::optional<uint64_t> last;
  for (const auto line : std::views::split(*text, '\n')) {
    const char* end = line.data() + line.size();
    uint64_t number = 0;
    const auto [rest, error] = std::from_chars(line.data(), end, number);
    if (error != std::errc()) break;
    if (!last) last = seen_ = number;
    if (std::string_view(rest, end).starts_with(" {"))
      plan_.carry_over({as_late(std::string(rest + 1, end)), number});
  }
  noted_ = *text;
  co_return last;
}

void Messenger::heard(const wire::Event& event) {
  if (event.id() != 0) seen_ = event.id();
  if (event.kind() == "left" && !troubled_.contains(event.server())) stopped_.insert(event.server());
  if (NoticePlan::matters(event.kind())) {
    const bool is_over = event.kind() == "in-sync";
    const bool routine = stopped_.erase(event.server()) > 0 && is_over;
    if (is_over) troubled_.erase(event.server());
    if (!is_over) troubled_.insert(event.server());
    if (!routine || plan_.has_turns_to_spare(env_.clock.now()))
      plan_.add(event_line(event), event.kind() + " " + event.server() + " " + event.pair());
  }
  changed_.notify_all();
}

std::string Messenger::untold() const {
  auto notices = plan_.untold();
  if (telling_) notices.insert(notices.begin(), *telling_);
  std::string text = std::to_string(seen_) + "\n";
  for (const auto& notice : notices) text += std::to_string(notice.left_out) + " " + notice.text + "\n";
  return text;
}

// Beside the command, which may run for a minute.
Task<void> Messenger::keep_noted() {
  for (;;) {
    if (std::string text = untold(); seen_ != 0 && text != noted_) {
      noted_ = text;
      auto noting = replace_small_file(env_, folder_ + kNotified, std::move(text));
      (void)co_await noting;  // On a full disk some are told again after a restart.
    } else {
      auto changed = changed_.wait();
      co_await changed;
    }
  }
}

Task<void> Messenger::tell(NoticePlan::Notice notice) {
  std::string line = notice.text;
  if (notice.left_out > 0) {
    line.pop_back();
    line += ",\"left_out\":" + std::to_string(notice.left_out) + "}";
  }
  telling_ = notice;
  auto running = run_(line + "\n");
  const Status ended = co_await running;
  telling_.reset();
  changed_.notify_all();
  if (ended) co_return;
  notice.text = as_late(std::move(notice.text));
  const bool again = plan_.failed(std::move(notice), env_.clock.now());
  log_warning("--notify: " + ended.error().message +
              (again ? "; it is run again later" : "; not told: " + line));
}

Task<void> Messenger::run() {
  TaskGroup noting(env_.executor);
  noting.spawn(keep_noted());
  for (;;) {
    if (auto notice = plan_.next(env_.clock.now())) {
      co_await tell(*std::move(notice));
    } else if (plan_.empty()) {
      auto more = changed_.wait();
      co_await more;
    } else {
      co_await wait_until(env_, {&changed_}, plan_.next_turn());
    }
  }
}

}  // namespace understudy
