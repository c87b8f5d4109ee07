// Of which servers the events say, as their last word, that the disk is full. A server that starts does not
// remember what it has said, and would never take it back.
#pragma once

#include <set>
#include <string>

#include "nm/catalogue/catalogue.h"

namespace understudy {

class FullDisks {
 public:
  // It outlives this.
  explicit FullDisks(Catalogue* catalogue) : catalogue_(catalogue) {}

  bool contains(const std::string& server) {
    if (catalogue_->last_event() > read_upto_) read();
    return servers_.contains(server);
  }

 private:
  void read() {
    for (const EventRow& row : catalogue_->events(read_upto_, UINT32_MAX)) {
      read_upto_ = row.id;
      wire::Event event;
      if (!event.ParseFromString(row.content)) continue;
      if (event.kind() == "disk-full") servers_.insert(event.server());
      if (event.kind() == "disk-has-room") servers_.erase(event.server());
    }
  }

  Catalogue* catalogue_;
  uint64_t read_upto_ = 0;
  std::set<std::string> servers_;
};

}  // namespace understudy
