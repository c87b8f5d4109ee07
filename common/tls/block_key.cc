#include "common/tls/block_key.h"

#include <cstring>

#include "common/tls/openssl_handles.h"
#include "common/tls/wide_aes.h"

namespace understudy {

BlockKey::BlockKey(Random& random) {
  for (unsigned char& byte : key_) byte = static_cast<unsigned char>(random.next());
}

bool BlockKey::seal(uint64_t number, Bytes* block, Tag* tag) const { return run(true, number, block, tag); }

bool BlockKey::open(uint64_t number, Bytes* block, Tag tag) const { return run(false, number, block, &tag); }

bool BlockKey::run(bool seals, uint64_t number, Bytes* block, Tag* tag) const {
  static EVP_CIPHER* const cipher =
      EVP_CIPHER_fetch(nullptr, has_aes() ? "AES-128-GCM" : "ChaCha20-Poly1305", wide_aes_properties());
  const std::unique_ptr<EVP_CIPHER_CTX, OpensslFree<EVP_CIPHER_CTX_free>> owned(EVP_CIPHER_CTX_new());
  EVP_CIPHER_CTX* context = owned.get();
  unsigned char nonce[12] = {};
  std::memcpy(nonce, &number, sizeof number);
  auto* bytes = reinterpret_cast<unsigned char*>(block->data());
  int size = 0;
  // The steps of a TLS record, with the nonce for a header: the wide cipher takes no others.
  return cipher != nullptr && context != nullptr &&
         EVP_CipherInit_ex(context, cipher, nullptr, key_.data(), nonce, seals) == 1 &&
         (seals || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, sizeof *tag, tag->data()) == 1) &&
         EVP_CipherUpdate(context, nullptr, &size, nonce, sizeof nonce) == 1 &&
         EVP_CipherUpdate(context, bytes, &size, bytes, static_cast<int>(block->size())) == 1 &&
         EVP_CipherFinal_ex(context, bytes + size, &size) == 1 &&
         (!seals || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, sizeof *tag, tag->data()) == 1);
}

}  // namespace understudy
