// Of which servers the events say, as their last word, that the disk is full, or that they are away. A server
// that starts or begins to lead does not remember what was said, and would never take it back.
#pragma once

#include <map>
#include <set>
#include <string>

#include "nm/catalogue/catalogue.h"

namespace understudy {

class ToldTroubles {
 public:
  // It outlives this.
  explicit ToldTroubles(Catalogue* catalogue) : catalogue_(catalogue) {}

  bool is_full(const std::string& server) {
    read();
    return full_.contains(server);
  }
  bool is_away(const std::string& name_node) {
    read();
    return away_.contains(name_node);
  }
  bool is_at_risk(const std::string& pair) {
    read();
    return at_risk_.contains(pair);
  }
  // Since the last restore. A storage server that does not come to a restore counts as failed without an
  // event.
  bool has_failed_or_left(const std::string& server) {
    read();
    return failed_or_left_.contains(server);
  }
  // Storage servers whose last word is `left`, with the id of that event.
  const std::map<std::string, uint64_t>& stopped() {
    read();
    return stopped_;
  }

 private:
  static constexpr uint32_t kReadAtOnce = 1000;

  void read() {
    while (catalogue_->last_event() > read_upto_) {
      const auto rows = catalogue_->events(read_upto_, kReadAtOnce);
      if (rows.empty()) return;
      for (const EventRow& row : rows) take(row);
    }
  }
  void take(const EventRow& row) {
    read_upto_ = row.id;
    wire::Event event;
    if (!event.ParseFromString(row.content)) return;
    if (event.kind() == "disk-full") full_.insert(event.server());
    if (event.kind() == "disk-has-room") full_.erase(event.server());
    if (event.kind() == "name-node-away") away_.insert(event.server());
    if (event.kind() == "name-node-back") away_.erase(event.server());
    if (event.kind() == "at-risk") at_risk_.insert(event.pair());
    if (event.kind() == "on-both" || event.kind() == "retired") at_risk_.erase(event.pair());
    if (event.kind() == "failed" || event.kind() == "left") failed_or_left_.insert(event.server());
    if (event.kind() == "restored" || event.kind() == "rebuilt") failed_or_left_.clear();
    if (event.kind() == "left") stopped_[event.server()] = row.id;
    if (event.kind() == "registered" || event.kind() == "still-stopped") stopped_.erase(event.server());
  }

  Catalogue* catalogue_;
  uint64_t read_upto_ = 0;
  std::set<std::string> full_, away_, at_risk_, failed_or_left_;
  std::map<std::string, uint64_t> stopped_;
};

}  // namespace understudy
