#include "nm/calls/deleted_page.h"

namespace understudy {
namespace {

constexpr int kPagesSifted = 32;  // For one answer, which is not to be long in coming.

// One of the two is the other, or lies in it.
bool is_around(std::string_view path, std::string_view other) {
  if (path.size() > other.size()) std::swap(path, other);
  return other.starts_with(path) &&
         (path.empty() || path.ends_with('/') || path.size() == other.size() || other[path.size()] == '/');
}

}  // namespace

Task<DeletedPage> deleted_page(Env& env, Catalogue* outliving, wire::ListDeletedRequest request,
                               std::string owner, uint32_t limit) {
  if (request.all() && request.after_us() == 0) {
    if (auto few = outliving->deleted_around(request.around(), limit)) co_return DeletedPage{*std::move(few)};
  }
  DeletedPage page;
  int64_t after_us = request.after_us();
  FileId after_id{request.after_id()};
  for (int sifted = 1;; ++sifted) {
    std::vector<DeletedFile> some = outliving->deleted(after_us, after_id, owner, limit);
    page.more = some.size() == limit;
    for (DeletedFile& file : some) {
      after_us = file.deleted_us;
      after_id = file.id;
      const bool ends_page = &file == &some.back();
      const bool is_last_sifted = sifted == kPagesSifted && ends_page;
      if (is_last_sifted || is_around(file.path, request.around())) page.files.push_back(std::move(file));
      if (page.files.size() == limit || is_last_sifted) {
        page.more = page.more || !ends_page;
        co_return page;
      }
    }
    if (!page.more) co_return page;
    co_await yield_now(env);
  }
}

}  // namespace understudy
