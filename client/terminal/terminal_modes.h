// The modes of the terminal on standard input. They are put back as they were found when this ends, so also
// when the task that changed them is cancelled.
#pragma once

#include <termios.h>
#include <unistd.h>

namespace understudy::client {

class TerminalModes {
 public:
  TerminalModes() : known_(tcgetattr(0, &found_) == 0) {}
  TerminalModes(const TerminalModes&) = delete;
  TerminalModes& operator=(const TerminalModes&) = delete;
  ~TerminalModes() {
    // A job in the background would be stopped for it.
    if (const pid_t owner = tcgetpgrp(0); owner > 0 && owner != getpgrp()) return;
    if (known_) tcsetattr(0, hidden_ ? TCSAFLUSH : TCSANOW, &found_);
  }

  // Whole lines, without echo. What is typed before or left unread after is dropped: it may be a secret.
  void hide_lines() {
    termios quiet = found_;
    quiet.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    quiet.c_lflag |= ICANON | ISIG;
    quiet.c_iflag |= ICRNL;
    hidden_ = known_ && tcsetattr(0, TCSAFLUSH, &quiet) == 0;
  }

 private:
  termios found_{};
  const bool known_;
  bool hidden_ = false;
};

}  // namespace understudy::client
