// The modes of the terminal on standard input. They are put back as they were found when this ends, so also
// when the task that changed them is cancelled.
#pragma once

#include <termios.h>

#include <vector>

namespace understudy::client {

class TerminalModes {
 public:
  TerminalModes();
  TerminalModes(const TerminalModes&) = delete;
  TerminalModes& operator=(const TerminalModes&) = delete;
  ~TerminalModes();

  // Whole lines, without echo. What is typed before or left unread after is dropped: it may be a secret.
  // The modes are put back too if a signal that nobody handles ends the process. One at a time.
  void hide_lines();

 private:
  termios found_{};
  const bool known_;
  bool hidden_ = false;
  std::vector<int> guarded_signals_;
};

}  // namespace understudy::client
