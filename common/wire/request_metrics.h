// Counts every request that a server answered, by operation and result, with how long it took and the bytes
// of its content; then the audit trail hears of it. What it asks of others counts too. Counting costs
// nanoseconds.
#pragma once

#include <array>
#include <memory>

#include "common/base/metrics.h"
#include "common/wire/peer.h"

namespace understudy {

class RequestMetrics final : public RequestObserver {
 public:
  // `next` outlives it; nullptr: nobody else listens.
  explicit RequestMetrics(RequestObserver* next) : next_(next) {}

  std::string describe(uint16_t type, BytesView message) override {
    return next_ ? next_->describe(type, message) : std::string();
  }
  void answered(const Peer& peer, const HeardRequest& request, const Result<Reply>& result) override;
  Attempts* calls(uint16_t type) override { return &operation(type).calls; }

  void write(MetricsPage* page) const;

 private:
  static constexpr size_t kTypesMax = 256;   // All others are counted as one: strangers invent numbers.
  static constexpr size_t kResultsMax = 18;  // Done, and every Code.
  using Results = std::array<uint64_t, kResultsMax>;
  struct Operation {
    Histogram took;
    Results results{};
    Results items{};  // Of a call for many.
    uint64_t bytes_in = 0;
    uint64_t bytes_out = 0;
    Attempts calls;  // To others.
  };
  Operation& operation(uint16_t type);
  static void count(Results* results, uint64_t code);

  RequestObserver* next_;
  std::array<std::unique_ptr<Operation>, kTypesMax + 1> operations_;
};

}  // namespace understudy
