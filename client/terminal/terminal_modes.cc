#include "client/terminal/terminal_modes.h"

#include <unistd.h>

#include <csignal>

namespace understudy::client {
namespace {

termios modes_before_hiding;

void put_modes_back(const termios& modes, int when) {
  // A job in the background would be stopped for it.
  if (const pid_t owner = tcgetpgrp(0); owner > 0 && owner != getpgrp()) return;
  tcsetattr(0, when, &modes);
}

void show_lines_and_end(int number) {
  put_modes_back(modes_before_hiding, TCSAFLUSH);
  std::signal(number, SIG_DFL);
  std::raise(number);
}

bool is_unhandled(int number) {
  struct sigaction action{};
  return sigaction(number, nullptr, &action) == 0 && action.sa_handler == SIG_DFL;
}

}  // namespace

TerminalModes::TerminalModes() : known_(tcgetattr(0, &found_) == 0) {}

TerminalModes::~TerminalModes() {
  if (known_) put_modes_back(found_, hidden_ ? TCSAFLUSH : TCSANOW);
  for (const int number : guarded_signals_) std::signal(number, SIG_DFL);
}

void TerminalModes::hide_lines() {
  if (!known_) return;
  modes_before_hiding = found_;
  for (const int number : {SIGINT, SIGQUIT, SIGTERM, SIGHUP}) {
    if (!is_unhandled(number)) continue;
    std::signal(number, show_lines_and_end);
    guarded_signals_.push_back(number);
  }
  termios quiet = found_;
  quiet.c_lflag &= ~static_cast<tcflag_t>(ECHO);
  quiet.c_lflag |= ICANON | ISIG;
  quiet.c_iflag |= ICRNL;
  hidden_ = tcsetattr(0, TCSAFLUSH, &quiet) == 0;
}

}  // namespace understudy::client
