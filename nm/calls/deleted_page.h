// One page of what is deleted and kept, newest first: the answer to LIST_DELETED.
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "common/wire/understudy.pb.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {

struct DeletedPage {
  std::vector<DeletedFile> files;
  bool more = false;  // The next page begins behind the last of them.
};

// `owner`: empty for everybody's. Most of what is not around the request's path is left out.
Task<DeletedPage> deleted_page(Env& env, Catalogue* outliving, wire::ListDeletedRequest request,
                               std::string owner, uint32_t limit);

}  // namespace understudy
