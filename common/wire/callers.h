// For which users a connection has asked, and when. Requests overlap, and each may show other credentials. So
// a request counts as that of every user who was named while it was open.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace understudy {

class Callers {
 public:
  using Mark = uint64_t;

  // One who has proven to be that user.
  void name(std::string_view user);
  Mark mark() const { return named_.empty() ? 0 : named_.back().at; }
  // All who were named behind `mark`, with commas between. If nobody was: the last one before, or "".
  std::string since(Mark mark) const;

 private:
  struct Named {
    std::string user;
    Mark at;
  };
  std::vector<Named> named_;  // Each user once, the latest last.
};

}  // namespace understudy
