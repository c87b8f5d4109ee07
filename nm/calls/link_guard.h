// A client that writes a tree goes by its listings, in which a link is only a name. If somebody has replaced
// a folder or a file by a link since, the tree's paths lead out of it.
#pragma once

#include <optional>
#include <string>

#include "common/base/result.h"

namespace understudy {

class Catalogue;

// For one request; what it has found out counts only until the catalogue changes.
class LinkGuard {
 public:
  // `tree`: its topmost folder, to which links may lead. Empty: nothing is refused.
  LinkGuard(Catalogue* catalogue, std::string tree) : catalogue_(catalogue), tree_(std::move(tree)) {}

  // CONFLICT if there is a link below the tree on the way to `path`, or at it.
  Status check(std::string_view path);
  // The same, but `path` itself may be one.
  Status check_above(std::string_view path);

 private:
  size_t links_to(std::string_view path);

  Catalogue* catalogue_;
  const std::string tree_;
  std::optional<size_t> links_to_tree_;
  std::string passed_;  // The last one.
};

}  // namespace understudy
