// Files that are being made, deleted or brought back, a page for each round of housework and then from the
// start again. Those that wait for a pair which is away do not hide all others.
#pragma once

#include <vector>

#include "nm/catalogue/catalogue.h"

namespace understudy {

class UnsettledPages {
 public:
  UnsettledPages(NodeState state, uint32_t in_page) : state_(state), in_page_(in_page) {}

  std::vector<Node> next(Catalogue* catalogue, int64_t created_before_us = INT64_MAX) {
    std::vector<Node> page = catalogue->unsettled_files(state_, in_page_, created_before_us, after_);
    after_ = page.size() < in_page_ ? Made{} : Made{page.back().created_us, page.back().id};
    return page;
  }
  // The last page was not the last of all.
  bool has_more() const { return after_.file != kNoFile; }

 private:
  NodeState state_;
  uint32_t in_page_;
  Made after_;
};

}  // namespace understudy
