// A server's queue, page by page. After a long absence it has millions of jobs, so others have their turn
// between two pages.
#pragma once

#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/task.h"
#include "nm/catalogue/catalogue.h"

namespace understudy {

class JobPages {
 public:
  // `catalogue` outlives it.
  JobPages(Env& env, Catalogue* catalogue, ServerId target)
      : env_(env), catalogue_(catalogue), target_(target) {}

  // Empty: there are no more.
  Task<std::vector<Job>> next() {
    if (was_full_) {
      auto others = yield_now(env_);
      co_await others;
    }
    std::vector<Job> page = catalogue_->jobs(target_, after_, kInPage);
    if (!page.empty()) after_ = page.back().sequence;
    was_full_ = page.size() == kInPage;
    co_return page;
  }

 private:
  static constexpr uint32_t kInPage = 256;

  Env& env_;
  Catalogue* catalogue_;
  ServerId target_;
  uint64_t after_ = 0;
  bool was_full_ = false;
};

}  // namespace understudy
