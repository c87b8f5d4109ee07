// Private to common/tls: AES-128-GCM by a library that is faster than OpenSSL on some processors. Each
// assumes the order that wide_aes.cc holds its callers to: a key, then for each record begin(), its text, and
// its tag.
#pragma once

#include <openssl/opensslv.h>

#include <cstddef>
#include <cstdint>
#include <memory>

// Those of Debian 12 and 13. Other releases of OpenSSL were not tried, and may call a cipher differently.
#if defined(__x86_64__) && OPENSSL_VERSION_MAJOR == 3 && \
    (OPENSSL_VERSION_MINOR == 0 || OPENSSL_VERSION_MINOR == 5)
#define UNDERSTUDY_WIDE_AES
#endif

namespace understudy {

// One direction of a connection. It wipes its key when it ends.
class Gcm {
 public:
  static constexpr size_t kKeySize = 16;
  static constexpr size_t kNonceSize = 12;
  static constexpr size_t kTagSize = 16;

  Gcm() = default;
  Gcm(const Gcm&) = delete;
  Gcm& operator=(const Gcm&) = delete;
  virtual ~Gcm() = default;

  // False: the library refuses.
  virtual bool set_key(const uint8_t* key) = 0;
  // Also amid another record, which is given up.
  virtual bool begin(const uint8_t* nonce, const uint8_t* header, size_t header_size) = 0;
  // `to` may be `from`.
  virtual bool text(bool seals, uint8_t* to, const uint8_t* from, size_t size) = 0;
  // The tag that the record has to have.
  virtual bool end(bool seals, uint8_t* tag) = 0;
};

#ifdef UNDERSTUDY_WIDE_AES
inline bool has_aes_512() {
  return __builtin_cpu_supports("vaes") && __builtin_cpu_supports("vpclmulqdq") &&
         __builtin_cpu_supports("avx512vl") && __builtin_cpu_supports("avx512bw") &&
         __builtin_cpu_supports("avx512dq") && __builtin_cpu_supports("bmi2");
}
// From 3.1 on, OpenSSL uses the instructions of 512 bits itself.
inline bool openssl_needs_help() { return OPENSSL_VERSION_MINOR == 0 || !has_aes_512(); }
#endif

// With AES instructions of so many bits. Null where the processor or the build lacks them, or OpenSSL needs
// no help.
std::unique_ptr<Gcm> make_gcm_512();
std::unique_ptr<Gcm> make_gcm_256();

}  // namespace understudy
