// Encrypts what a process puts on a disk for itself, with the cipher that its connections prefer. The key is
// in memory only, so nobody can read those bytes once the process has ended. Any thread may use it.
#pragma once

#include <array>

#include "common/base/types.h"
#include "common/env/env.h"

namespace understudy {

class BlockKey {
 public:
  using Tag = std::array<unsigned char, 16>;

  explicit BlockKey(Random& random);

  // In place. No two blocks may get one number. False where OpenSSL is set up to refuse the cipher.
  [[nodiscard]] bool seal(uint64_t number, Bytes* block, Tag* tag) const;
  // False if it is not what was sealed under that number.
  [[nodiscard]] bool open(uint64_t number, Bytes* block, Tag tag) const;

 private:
  bool run(bool seals, uint64_t number, Bytes* block, Tag* tag) const;

  std::array<unsigned char, 32> key_{};  // AES takes half of it.
};

}  // namespace understudy
