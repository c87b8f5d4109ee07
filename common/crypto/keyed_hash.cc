#include "common/crypto/keyed_hash.h"

#include <openssl/evp.h>

#include <algorithm>
#include <memory>

#include "common/base/result.h"
#include "common/crypto/hmac.h"

namespace understudy {
namespace {

EVP_MAC* poly1305() {
  static EVP_MAC* const mac = EVP_MAC_fetch(nullptr, "POLY1305", nullptr);
  return mac;
}

}  // namespace

std::optional<HashKey> HashKey::draw(Random& random) { return parse(random_bytes(random, sizeof bytes_)); }

std::optional<HashKey> HashKey::parse(BytesView bytes) {
  HashKey key;
  if (bytes.size() != key.bytes_.size() || poly1305() == nullptr) return std::nullopt;
  std::ranges::copy(bytes, key.bytes_.begin());
  return key;
}

Bytes HashKey::hash(BytesView content) const {
  const std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)> context(EVP_MAC_CTX_new(poly1305()),
                                                                          &EVP_MAC_CTX_free);
  CHECK(context != nullptr);
  const auto data = [](BytesView bytes) { return reinterpret_cast<const unsigned char*>(bytes.data()); };
  CHECK(EVP_MAC_init(context.get(), data(bytes()), bytes_.size(), nullptr) == 1);
  CHECK(EVP_MAC_update(context.get(), data(content), content.size()) == 1);
  Bytes tag(16, '\0');
  size_t size = 0;
  CHECK(EVP_MAC_final(context.get(), reinterpret_cast<unsigned char*>(tag.data()), &size, tag.size()) == 1);
  return tag;
}

}  // namespace understudy
