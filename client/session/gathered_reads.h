// Reads of small files by their names, of which a tree has many under way: those under one capability go in
// one READ_FILES. Each ends as a READ of its own would.
#pragma once

#include <list>
#include <map>
#include <string>
#include <vector>

#include "client/session/links.h"
#include "common/wire/trees.pb.h"

namespace understudy::client {

class GatheredReads {
 public:
  static constexpr uint32_t kLengthMax = 128 << 10;  // A longer read gains nothing.

  // `links` outlives it.
  GatheredReads(Env& env, Links* links) : env_(env), links_(links), tasks_(env.executor) {}

  // From the start of the newest version. `patience`: as in Links::call().
  Task<CallOutcome> read(const wire::Endpoint& server, wire::ReadRequest request, Duration patience);

 private:
  struct Read {
    wire::ReadRequest request;
    Duration patience;
    Promise<CallOutcome> done;
  };
  struct Batch {
    bool takes(const wire::Endpoint& to, const wire::ReadRequest& request) const;
    wire::Endpoint server;
    std::vector<Read> reads;
    uint64_t bytes = 0;
    size_t name_bytes = 0;
  };
  bool goes_alone(const Address& address) const;
  Task<void> send_soon();
  Task<void> send(Batch batch);
  Task<void> send_alone(wire::Endpoint server, Read read);
  static bool hand_out(Reply reply, std::vector<Read>* reads);

  Env& env_;
  Links* links_;
  std::list<Batch> gathering_;
  bool sends_soon_ = false;
  size_t under_way_ = 0;                    // Reads.
  std::map<Address, Instant> alone_until_;  // Of servers that are older than the call, or were silent.
  TaskGroup tasks_;                         // Last: its tasks use the rest.
};

}  // namespace understudy::client
