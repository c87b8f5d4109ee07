// Blocks that are sealed for a while on a disk, in a process that speaks TLS too.
#include <gtest/gtest.h>

#include "common/tls/block_key.h"
#include "common/tls/wide_aes.h"
#include "common/uv/uv_runtime.h"

namespace understudy {
namespace {

TEST(BlockKey, ABlockOpensOnlyUnchangedAndInItsPlace) {
  wide_aes_properties();  // From here on OpenSSL has a second cipher of that name, on some processors.
  UvRuntime runtime;
  const BlockKey key(runtime.env().random);
  const Bytes plain(100'000, 'x');
  Bytes sealed = plain;
  BlockKey::Tag tag{};
  ASSERT_TRUE(key.seal(7, &sealed, &tag));
  EXPECT_TRUE(sealed != plain);

  Bytes moved = sealed, changed = sealed;
  changed.back() ^= 1;
  EXPECT_FALSE(key.open(8, &moved, tag));
  EXPECT_FALSE(key.open(7, &changed, tag));
  ASSERT_TRUE(key.open(7, &sealed, tag));
  EXPECT_TRUE(sealed == plain);
}

}  // namespace
}  // namespace understudy
