// AES-128-GCM by libgcrypt.
#include "common/tls/gcm.h"

#if !defined(UNDERSTUDY_WIDE_AES) || !__has_include(<gcrypt.h>)

std::unique_ptr<understudy::Gcm> understudy::make_gcm_256() { return nullptr; }

#else

#include <gcrypt.h>

#pragma comment(lib, "gcrypt")

namespace understudy {
namespace {

class Gcm256 final : public Gcm {
 public:
  explicit Gcm256(gcry_cipher_hd_t cipher) : cipher_(cipher) {}
  ~Gcm256() override { gcry_cipher_close(cipher_); }

  bool set_key(const uint8_t* key) override { return gcry_cipher_setkey(cipher_, key, kKeySize) == 0; }
  bool begin(const uint8_t* nonce, const uint8_t* header, size_t header_size) override {
    return gcry_cipher_reset(cipher_) == 0 && gcry_cipher_setiv(cipher_, nonce, kNonceSize) == 0 &&
           gcry_cipher_authenticate(cipher_, header, header_size) == 0;
  }
  bool text(bool seals, uint8_t* to, const uint8_t* from, size_t size) override {
    return (seals ? gcry_cipher_encrypt : gcry_cipher_decrypt)(cipher_, to, size, from, size) == 0;
  }
  bool end(bool /*seals*/, uint8_t* tag) override { return gcry_cipher_gettag(cipher_, tag, kTagSize) == 0; }

 private:
  gcry_cipher_hd_t cipher_;
};

}  // namespace

std::unique_ptr<Gcm> make_gcm_256() {
  // In FIPS mode the library may refuse nonces that it did not make.
  static const bool kCan = openssl_needs_help() && __builtin_cpu_supports("vaes") &&
                           __builtin_cpu_supports("avx2") && gcry_check_version("1.10.0") != nullptr &&
                           !gcry_fips_mode_active();
  gcry_cipher_hd_t cipher = nullptr;
  if (!kCan || gcry_cipher_open(&cipher, GCRY_CIPHER_AES128, GCRY_CIPHER_MODE_GCM, 0) != 0) return nullptr;
  return std::make_unique<Gcm256>(cipher);
}

}  // namespace understudy

#endif
