// Pairs that a command for many files has waited for in vain. It leaves their files out from then on, so that
// one pair that is down costs one timeout, and the files of the others are done.
#pragma once

#include <fmt/format.h>

#include <map>
#include <optional>
#include <string>

#include "common/base/amounts.h"
#include "common/base/result.h"

namespace understudy::client {

class AwayPairs {
 public:
  void give_up(const std::string& pair) { left_out_.try_emplace(pair); }
  bool is_given_up(const std::string& pair) const { return left_out_.contains(pair); }
  // Of one file, which is counted if so.
  bool leaves_out(const std::string& pair) {
    const auto found = left_out_.find(pair);
    if (found == left_out_.end()) return false;
    ++found->second;
    return true;
  }
  // "3 files on ss2, 1 file on ss3"; empty if none was left out.
  std::string what_is_left_out() const {
    std::string text;
    for (const auto& [pair, files] : left_out_) {
      if (files > 0)
        text += fmt::format("{}{} on {}", text.empty() ? "" : ", ", counted(files, "file"), pair);
    }
    return text;
  }

 private:
  std::map<std::string, uint64_t> left_out_;
};

}  // namespace understudy::client
