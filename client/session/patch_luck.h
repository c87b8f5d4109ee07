// Whether it still pays to try a patch: ever more seldom while none is found, as in contents that are all
// new. Pure.
#pragma once

#include <bit>
#include <cstdint>

namespace understudy::client {

class PatchLuck {
 public:
  // After `borne` misses in a row, one in `every` is tried at the least.
  constexpr PatchLuck(uint64_t borne, uint64_t every) : borne_(borne), every_(every) {}
  // Among small files, all of whose chunks are under way before the first could tell.
  static constexpr PatchLuck of_files() { return {16, 8}; }

  bool tries() {
    if (!is_out()) return true;
    ++passed_;
    return std::has_single_bit(passed_) || passed_ % every_ == 0;
  }
  void note(bool found) {
    missed_ = found ? 0 : missed_ + 1;
    if (found) passed_ = 0;
  }
  uint64_t missed() const { return missed_; }
  bool is_out() const { return missed_ >= borne_; }

 private:
  uint64_t borne_, every_;
  uint64_t missed_ = 0;  // In a row.
  uint64_t passed_ = 0;
};

}  // namespace understudy::client
