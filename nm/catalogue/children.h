// The children of a folder one by one, in order of their names, for a walk that goes into each folder when it
// meets it. Each row is read once. Nothing may change while it is in use.
#pragma once

#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "nm/catalogue/store.h"

namespace understudy {

// `Row`: a Node, or only its CatalogueStore::Name.
template <class Row>
class Children {
 public:
  // Those behind `after`.
  Children(CatalogueStore* store, FileId folder, std::string after = "")
      : store_(store), folder_(folder), after_(std::move(after)) {}

  std::optional<Row> next() {
    if (at_ == page_.size() && more_) {
      if constexpr (std::is_same_v<Row, Node>) {
        page_ = store_->children(folder_, after_, kPage);
      } else {
        page_ = store_->names_in(folder_, after_, kPage);
      }
      at_ = 0;
      more_ = page_.size() == kPage;
      if (more_) after_ = page_.back().name;
    }
    if (at_ == page_.size()) return std::nullopt;
    return std::move(page_[at_++]);
  }

 private:
  static constexpr uint32_t kPage = 64;

  CatalogueStore* store_;
  FileId folder_;
  std::string after_;
  std::vector<Row> page_;
  size_t at_ = 0;
  bool more_ = true;
};

}  // namespace understudy
