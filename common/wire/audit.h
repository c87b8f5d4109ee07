// The audit trail: one line for each request that a server was sent and answered, with who asked, for what, and what
// came of it. Secrets cannot come in: of a request's fields only numbers, yes or no, and the texts of a short list of
// names are shown; content, tokens and capabilities never are.
//
//   2026-11-20T14:00:00.123456Z 127.0.0.1:5004 user=alice PUT file_id=77 epoch=12 request=9.4 bytes=4096: done version=12.3 in 310 us
//   2026-11-20T14:00:00.123456Z 127.0.0.1:5004 user=bob LOCATE path=/a right=WRITE: DENIED "no right to write; …" in 12 us
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/peer.h"
#include "common/wire/shown_fields.h"

namespace understudy {

class Audit final : public RequestObserver {
 public:
  // The sink outlives it. Lines are flushed together once nothing is ready to run.
  Audit(Env& env, LineSink* sink, bool json);
  ~Audit() override;

  std::string describe(uint16_t type, BytesView message) override;
  void answered(const Peer& peer, const HeardRequest& request, const Result<Reply>& result) override;

  void write_metrics(MetricsPage* page) const;

 private:
  struct Who {
    std::string_view address, kind, name;
  };

  Env& env_;
  LineSink* sink_;
  bool json_;
  TaskGroup flushing_;
  bool flush_waits_ = false;
  int64_t second_ = -1;      // Of the last line,
  std::string second_text_;  // as lines have it.
  ShownFields shown_;
  std::string asked_, line_;  // Kept for their memory.
  uint64_t failures_ = 0;     // Of the sink, at the last flush.
  std::string unsure_since_;  // The time of the first line that is not known to be written.
  bool has_gap_ = false;      // Lines are lost, and the trail does not say so yet.
  void begin_lines();
  Task<void> flush_soon();
  void set_to_time(std::string& text);
  void line(const Who& who, std::string_view operation, std::string_view asked, const std::optional<Error>& refusal,
            std::string_view answer, Duration took);
};

}  // namespace understudy
