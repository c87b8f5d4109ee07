// A client that writes a tree goes by its listings, in which a link is only a name. If somebody has replaced
// the tree since, or a folder or file in it by a link, its paths lead elsewhere.
#pragma once

#include <optional>
#include <string>

#include "common/base/result.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

class Catalogue;

// For one request; what it has found out counts only until the catalogue changes.
class TreeGuard {
 public:
  // Both outlive it. Without a path in `tree` nothing is refused.
  TreeGuard(Catalogue* catalogue, const wire::InTree& tree) : catalogue_(catalogue), tree_(tree) {}

  // CONFLICT if the tree is another one, or if there is a link below it on the way to `path`, or at `path`.
  Status check(std::string_view path);
  // The same, but `path` itself may be a link.
  Status check_above(std::string_view path);

 private:
  Status find_top();
  size_t links_to(std::string_view path);

  Catalogue* catalogue_;
  const wire::InTree& tree_;
  std::optional<size_t> links_to_top_;
  std::string passed_;  // The last one.
};

}  // namespace understudy
