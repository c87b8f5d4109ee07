// The parts of a job on their way from the acting primary through here to the other half.
#pragma once

#include <functional>
#include <string>

#include "common/wire/part_carrier.h"
#include "nm/servers/server_calls.h"

namespace understudy {

class RelayedParts final : public PartEnds {
 public:
  struct Route {
    std::string source, target, pair;
    uint64_t epoch = 0;
  };

  RelayedParts(ServerLinks* links, Route route, std::function<bool()> goes_on)
      : links_(links), route_(std::move(route)), goes_on_(std::move(goes_on)) {}

  Task<Result<wire::FetchReply>> fetch(wire::FetchRequest request) override {
    return call_server<wire::FetchReply>(links_, route_.source, wire::FETCH, request);
  }
  Task<Result<wire::ApplyReply>> apply(wire::ApplyRequest request) override {
    request.set_epoch(route_.epoch);
    request.set_pair(route_.pair);
    return call_server<wire::ApplyReply>(links_, route_.target, wire::APPLY, request);
  }
  bool goes_on() const override { return goes_on_(); }

 private:
  ServerLinks* links_;
  Route route_;
  std::function<bool()> goes_on_;
};

}  // namespace understudy
