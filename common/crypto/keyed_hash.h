// Tells whether two parties hold the same bytes, several times faster than SHA-256: Poly1305 under a key that
// the one who asks has just drawn. Whoever chose the bytes without knowing the key makes two different MiB
// agree with a chance of 2^-87. It names nothing, and is never stored.
#pragma once

#include <array>
#include <optional>

#include "common/base/types.h"
#include "common/env/env.h"

namespace understudy {

class HashKey {
 public:
  // Both give nothing where OpenSSL is set up to refuse Poly1305.
  static std::optional<HashKey> draw(Random& random);
  // Nor if it has another size than bytes() gives.
  static std::optional<HashKey> parse(BytesView bytes);
  BytesView bytes() const { return {bytes_.data(), bytes_.size()}; }

  Bytes hash(BytesView content) const;

 private:
  HashKey() = default;
  std::array<char, 32> bytes_{};
};

}  // namespace understudy
