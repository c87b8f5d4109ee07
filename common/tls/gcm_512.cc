// AES-128-GCM by Intel's ipsec-mb.
#include "common/tls/gcm.h"

#if !defined(UNDERSTUDY_WIDE_AES) || OPENSSL_VERSION_PREREQ(3, 1) || !__has_include(<intel-ipsec-mb.h>)

std::unique_ptr<understudy::Gcm> understudy::make_gcm_512() { return nullptr; }

#else

#include <intel-ipsec-mb.h>
#include <openssl/crypto.h>

#include <type_traits>

#pragma comment(lib, "IPSec_MB")

// The library exports these, and its header has only their types. The other way to them is its manager of
// jobs, which takes half a millisecond of every command to set up.
extern "C" {
std::remove_pointer_t<aes_gcm_pre_t> aes_gcm_pre_128_vaes_avx512;
std::remove_pointer_t<aes_gcm_init_t> aes_gcm_init_128_vaes_avx512;
std::remove_pointer_t<aes_gcm_enc_dec_update_t> aes_gcm_enc_128_update_vaes_avx512;
std::remove_pointer_t<aes_gcm_enc_dec_update_t> aes_gcm_dec_128_update_vaes_avx512;
std::remove_pointer_t<aes_gcm_enc_dec_finalize_t> aes_gcm_enc_128_finalize_vaes_avx512;
std::remove_pointer_t<aes_gcm_enc_dec_finalize_t> aes_gcm_dec_128_finalize_vaes_avx512;
}

namespace understudy {
namespace {

class Gcm512 final : public Gcm {
 public:
  ~Gcm512() override { OPENSSL_cleanse(&state_, sizeof state_); }

  bool set_key(const uint8_t* key) override {
    aes_gcm_pre_128_vaes_avx512(key, &state_.key);
    return true;
  }
  bool begin(const uint8_t* nonce, const uint8_t* header, size_t header_size) override {
    aes_gcm_init_128_vaes_avx512(&state_.key, &state_.record, nonce, header, header_size);
    return true;
  }
  bool text(bool seals, uint8_t* to, const uint8_t* from, size_t size) override {
    const auto update = seals ? aes_gcm_enc_128_update_vaes_avx512 : aes_gcm_dec_128_update_vaes_avx512;
    update(&state_.key, &state_.record, to, from, size);
    return true;
  }
  bool end(bool seals, uint8_t* tag) override {
    const auto finalize = seals ? aes_gcm_enc_128_finalize_vaes_avx512 : aes_gcm_dec_128_finalize_vaes_avx512;
    finalize(&state_.key, &state_.record, tag, kTagSize);
    return true;
  }

 private:
  struct {
    alignas(64) gcm_key_data key;
    uint8_t more_key[1024];  // Later releases of the library write more, under the same name.
    gcm_context_data record;
  } state_{};
};

}  // namespace

std::unique_ptr<Gcm> make_gcm_512() { return has_aes_512() ? std::make_unique<Gcm512>() : nullptr; }

}  // namespace understudy

#endif
