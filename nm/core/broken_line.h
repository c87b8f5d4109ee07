// Whether a leader that has lost contact with somebody passes the lead on, and to whom: the rules of
// docs/name-nodes.md, without a clock or a socket. nm/failover/lead_mover.h asks around and carries it out.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "common/base/types.h"

namespace understudy {

class BrokenLine {
 public:
  using Names = std::set<std::string>;  // Of storage servers and name nodes.

  // What one look found: that name node is in contact with all whom the leader is, and with `gained` too.
  // While the lines stay as they are, it does not give the lead back for the same reason.
  struct Heir {
    uint64_t member = 0;
    Names gained{};  // Empty: there is no such name node.
  };
  // Whether the look before found the same. Once is not enough: a server that starts comes to one name node
  // after the other.
  bool is_confirmed_by(const Heir& found);

  struct Facts {
    bool gains_server = false;         // Not name nodes alone.
    bool unserved = false;             // Nobody can write to the pair of one of them.
    std::optional<Duration> told_ago;  // The last event of this leader and this line.
  };
  enum class Step : uint8_t { kStay, kPass, kTellAndPass };
  Step step(const Facts& facts) const;
  // After each try.
  void passed(bool ok) { passing_failed_ = !ok; }

 private:
  Heir before_;
  bool passing_failed_ = false;  // Its event is there, and yet the lead never left.
};

}  // namespace understudy
