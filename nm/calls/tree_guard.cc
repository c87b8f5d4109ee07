#include "nm/calls/tree_guard.h"

#include "common/base/path.h"
#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {
namespace {

std::unexpected<Error> not_as_listed(std::string_view path, std::string_view how) {
  return fail(Code::kConflict, printable(path).append(": ").append(how).append(kNotAsListed));
}

}  // namespace

size_t TreeGuard::links_to(std::string_view path) {
  std::vector<FileId> links;
  (void)catalogue_->find(path, /*follow_link=*/true, &links);
  return links.size();
}

Status TreeGuard::find_top() {
  std::vector<FileId> links;
  const auto top = catalogue_->find(tree_.path(), /*follow_link=*/true, &links);
  if (tree_.id() != 0 && (!top || number(top->id) != tree_.id()))
    return not_as_listed(tree_.path(), top ? "was replaced" : "was moved or deleted");
  links_to_top_ = links.size();
  return {};
}

Status TreeGuard::check(std::string_view path) {
  const std::string& top = tree_.path();
  if (top.empty()) return {};
  if (!links_to_top_) RETURN_IF_ERROR(find_top());
  const bool below = top == "/" || (path.starts_with(top) && path.substr(top.size()).starts_with('/'));
  if (!below || path == passed_ || links_to(path) <= *links_to_top_) {
    passed_ = path;
    return {};
  }
  // The outermost.
  size_t end = top.size();
  do {
    end = path.find('/', end + 1);
  } while (end != path.npos && links_to(path.substr(0, end)) <= *links_to_top_);
  return not_as_listed(path.substr(0, end), "became a link");
}

Status TreeGuard::check_above(std::string_view path) { return check(path.substr(0, path.rfind('/'))); }

}  // namespace understudy
