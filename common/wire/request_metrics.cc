#include "common/wire/request_metrics.h"

#include <algorithm>

#include "common/base/letters.h"
#include "common/wire/fields.h"
#include "common/wire/request_types.h"

namespace understudy {

RequestMetrics::Operation& RequestMetrics::operation(uint16_t type) {
  size_t known = std::min<size_t>(type, kTypesMax);
  if (!operations_[known] && request_prototype(type) == nullptr) known = kTypesMax;
  auto& slot = operations_[known];
  if (!slot) slot = std::make_unique<Operation>();
  return *slot;
}

void RequestMetrics::count(Results* results, uint64_t code) {
  ++(*results)[std::min<uint64_t>(code, kResultsMax - 1)];
}

void RequestMetrics::answered(const Peer& peer, const HeardRequest& request, const Result<Reply>& result) {
  Operation& counts = operation(request.type);
  counts.took.add(request.took);
  count(&counts.results, result ? 0 : static_cast<uint64_t>(result.error().code));
  counts.bytes_in += request.body_bytes;
  if (result) counts.bytes_out += result->body.size();
  if (const auto batch = batch_of(request.type); batch && result) {
    for (BytesView rest = result->message; const auto item = take_field(rest);) {
      if (item->number == batch->items) count(&counts.items, field_of(item->bytes, batch->code).value);
    }
  }
  if (next_) next_->answered(peer, request, result);
}

void RequestMetrics::write(MetricsPage* page) const {
  auto each = [this](auto&& show) {
    for (size_t type = 0; type < operations_.size(); ++type) {
      if (!operations_[type]) continue;
      show(type < kTypesMax ? small_letters(request_name(static_cast<uint16_t>(type))) : "unknown",
           *operations_[type]);
    }
  };
  auto by_result = [page](const std::string& name, const Results& results) {
    for (size_t result = 0; result < kResultsMax; ++result) {
      if (results[result] == 0) continue;
      const std::string word = result == 0 ? "done" : small_letters(code_name(static_cast<Code>(result)));
      page->value({{"operation", name}, {"result", word}}, results[result]);
    }
  };
  page->counter("requests_total", "Requests answered, by operation and result.");
  each([&](const std::string& name, const Operation& operation) { by_result(name, operation.results); });
  page->counter("batch_items_total",
                "The single files and names of the batches that were done, by operation and result.");
  each([&](const std::string& name, const Operation& operation) { by_result(name, operation.items); });
  page->histogram("request_duration_seconds", "From a request's arrival to its answer.");
  each([page](const std::string& name, const Operation& operation) {
    if (operation.took.count() > 0) page->value({{"operation", name}}, operation.took);
  });
  page->counter("received_bytes_total", "Content that came with requests.");
  each([page](const std::string& name, const Operation& operation) {
    if (operation.bytes_in > 0) page->value({{"operation", name}}, operation.bytes_in);
  });
  page->counter("sent_bytes_total", "Content that went out with answers.");
  each([page](const std::string& name, const Operation& operation) {
    if (operation.bytes_out > 0) page->value({{"operation", name}}, operation.bytes_out);
  });
  auto called = [&each](auto&& show) {
    each([&show](const std::string& name, const Operation& operation) {
      if (operation.calls.took.count() + operation.calls.active > 0) show(name, operation.calls);
    });
  };
  page->counter("calls_total", "What this server asked of others, by operation and result.");
  called([page](const std::string& name, const Attempts& calls) {
    page->value({{"operation", name}, {"result", "done"}}, calls.done);
    page->value({{"operation", name}, {"result", "failed"}}, calls.failed);
    page->value({{"operation", name}, {"result", "timed_out"}}, calls.timed_out);
  });
  page->gauge("calls_active", "Such as wait for their answer.");
  called([page](const std::string& name, const Attempts& calls) {
    page->value({{"operation", name}}, calls.active);
  });
  page->histogram("call_duration_seconds", "Until the answer came, or nobody waited for it any more.");
  called([page](const std::string& name, const Attempts& calls) {
    page->value({{"operation", name}}, calls.took);
  });
}

}  // namespace understudy
