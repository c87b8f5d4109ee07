#include "nm/calls/link_guard.h"

#include "common/base/path.h"
#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {

size_t LinkGuard::links_to(std::string_view path) {
  std::vector<FileId> links;
  (void)catalogue_->find(path, /*follow_link=*/true, &links);
  return links.size();
}

Status LinkGuard::check(std::string_view path) {
  const bool below = tree_ == "/" || (path.starts_with(tree_) && path.substr(tree_.size()).starts_with('/'));
  if (tree_.empty() || !below || path == passed_) return {};
  if (!links_to_tree_) links_to_tree_ = links_to(tree_);
  if (links_to(path) <= *links_to_tree_) {
    passed_ = path;
    return {};
  }
  // The outermost.
  size_t end = tree_.size();
  do {
    end = path.find('/', end + 1);
  } while (end != path.npos && links_to(path.substr(0, end)) <= *links_to_tree_);
  return fail(Code::kConflict, printable(path.substr(0, end)).append(kBecameALink));
}

Status LinkGuard::check_above(std::string_view path) { return check(path.substr(0, path.rfind('/'))); }

}  // namespace understudy
