// Pairs that may lack versions which a failed half acknowledged and never announced. Nobody can list those.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "common/wire/trees.pb.h"

namespace understudy::client {

class Doubts {
 public:
  using Doubt = wire::ListFoldersReply::Doubt;

  void add(const Doubt& doubt) { by_pair_[doubt.pair()] = doubt; }
  bool has(const std::string& pair) const { return by_pair_.contains(pair); }
  // A half that may have files which no listing shows; or nothing.
  std::string who_knows_more_names() const {
    for (const auto& [pair, doubt] : by_pair_) {
      if (!doubt.knows_more_names().empty()) return doubt.knows_more_names();
    }
    return "";
  }
  std::optional<Doubt> about(const std::string& pair) const {
    return has(pair) ? std::optional(by_pair_.at(pair)) : std::nullopt;
  }

 private:
  std::map<std::string, Doubt> by_pair_;
};

}  // namespace understudy::client
