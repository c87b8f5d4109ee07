// The lines of a dry run in the order of its walk, although some are decided later than those behind them.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "client/terminal/output.h"
#include "common/base/path.h"

namespace understudy::client {

class Foreseen {
 public:
  struct Line {
    std::string what;
    std::string path;
    std::optional<bool> shown;
  };

  explicit Foreseen(Output* out) : out_(out) {}
  // It lives until it is decided.
  Line* add(std::string_view what, std::string path) {
    return &lines_.emplace_back(std::string(what), std::move(path));
  }
  void decide(Line* line, bool shown) {
    line->shown = shown;
    for (; !lines_.empty() && lines_.front().shown.has_value(); lines_.pop_front()) {
      if (lines_.front().shown == true) show(lines_.front());
    }
  }

 private:
  void show(const Line& line) {
    if (out_->json()) {
      out_->object(Json().text("path", line.path).text("would", line.what));
    } else {
      out_->line(line.what + " " + printable_whole(line.path));
    }
  }

  Output* out_;
  std::deque<Line> lines_;
};

}  // namespace understudy::client
