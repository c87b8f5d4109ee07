#include "common/uv/ending_signal.h"

#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <utility>

namespace understudy {
namespace {

// More than the wait for a silent name node, when names are taken back.
constexpr unsigned kTidyingSeconds = 5;

std::array<void (*)(int), NSIG> handlers_of_loop;
std::atomic<int> first_signal = 0;
std::atomic<bool> first_was_typed = false;

void die(int /*alarm*/) {
  std::signal(first_signal, SIG_DFL);
  std::raise(first_signal);
}

// In the handler itself, because the loop may be what hangs.
void set_deadline(int number, siginfo_t* info, void* /*context*/) {
  if (int none = 0; first_signal.compare_exchange_strong(none, number)) {
    first_was_typed = number == SIGINT && info->si_code == SI_KERNEL;
    std::signal(SIGALRM, die);
    alarm(kTidyingSeconds);
  }
  handlers_of_loop[number](number);
}

struct sigaction action_of(int number) {
  struct sigaction action{};
  sigaction(number, nullptr, &action);
  return action;
}

}  // namespace

Future<int> ending_signal(UvRuntime* runtime, bool at_prompt) {
  std::vector<int> signals = {SIGTERM};
  if (action_of(SIGHUP).sa_handler != SIG_IGN) signals.push_back(SIGHUP);
  // A wait ends with its signal, and would leave the next one its default action.
  for (const int number : signals) runtime->at_signal(number, [] {});
  runtime->at_signal(SIGINT, [] {});
  // Also in a script's background, which ignores it: whoever writes its input may end by it.
  if (!at_prompt) signals.push_back(SIGINT);
  for (const int number : signals) {
    struct sigaction action = action_of(number);
    handlers_of_loop[number] = action.sa_handler;
    action.sa_sigaction = set_deadline;
    action.sa_flags |= SA_SIGINFO;
    sigaction(number, &action, nullptr);
  }
  return runtime->signal(signals);
}

void exit_after_signal(int number) {
  if (first_was_typed) die(0);
  _exit(128 + number);
}

}  // namespace understudy
