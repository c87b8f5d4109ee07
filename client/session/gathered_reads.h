// Reads of small files by their names, of which a tree has many under way: those under one capability go in
// one READ_FILES. Each ends as a READ of its own would.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "client/session/hedges.h"
#include "client/session/links.h"

namespace understudy::client {

class GatheredReads {
 public:
  static constexpr uint32_t kLengthMax = 128 << 10;  // A longer read gains nothing.

  // `links` outlives it.
  GatheredReads(Env& env, Links* links) : env_(env), links_(links), tasks_(env.executor) {}

  // From the start of the newest version. After `patience` it ends with UNAVAILABLE, to be read in another
  // way. But of those at a silent server only a few do at a time, counted by `hedge`, which outlives the
  // task: the answers of the others may be on the line.
  Task<CallOutcome> read(wire::Endpoint server, wire::ReadRequest request, Duration patience,
                         std::optional<Hedges::One>* hedge);

 private:
  struct Read {
    wire::ReadRequest request;
    Instant asked;
    Notifier ended;
    std::optional<CallOutcome> outcome{};
  };
  using Reads = std::vector<std::shared_ptr<Read>>;
  struct Batch {
    bool takes(const wire::Endpoint& to, const wire::ReadRequest& request) const;
    wire::Endpoint server;
    Reads reads;
    uint64_t bytes = 0;
    size_t name_bytes = 0;
  };
  struct AtServer {
    size_t under_way = 0;   // Reads.
    Instant alone_until{};  // It is older than the call, or was late.
    Hedges hedges;
  };
  void gather(const wire::Endpoint& server, std::shared_ptr<Read> read);
  Task<void> send_soon();
  Task<void> send(Batch batch);
  Task<void> send_alone(wire::Endpoint server, std::shared_ptr<Read> read);
  static void end(Read* read, CallOutcome outcome);
  static bool hand_out(Reply reply, const Reads& reads);

  Env& env_;
  Links* links_;
  std::list<Batch> gathering_;
  bool sends_soon_ = false;
  std::map<Address, AtServer> servers_;
  TaskGroup tasks_;  // Last: its tasks use the rest.
};

}  // namespace understudy::client
