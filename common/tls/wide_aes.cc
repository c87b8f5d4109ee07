#include "common/tls/wide_aes.h"

#include <openssl/crypto.h>
#include <openssl/opensslv.h>

#include <cstdlib>
#include <cstring>

bool understudy::has_aes() {
#if defined(__x86_64__)
  return __builtin_cpu_supports("aes") && __builtin_cpu_supports("pclmul");
#elif defined(__aarch64__)
  const char* found = OPENSSL_info(OPENSSL_INFO_CPU_SETTINGS);
  const char* bits = found ? std::strstr(found, "armcap=") : nullptr;
  return bits && (std::strtoul(bits + std::strlen("armcap="), nullptr, 16) & 1 << 2) != 0;
#else
  return false;
#endif
}

#if !defined(__x86_64__) || OPENSSL_VERSION_PREREQ(3, 1) || !__has_include(<intel-ipsec-mb.h>)

const char* understudy::wide_aes_properties() { return nullptr; }

#else

#include <intel-ipsec-mb.h>
#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <openssl/provider.h>

#include <type_traits>
#include <utility>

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

constexpr size_t kAesKeySize = 16;
constexpr size_t kNonceSize = 12;
constexpr size_t kTagSize = 16;

// One direction of a connection. A record is: its nonce, its header, its text, its end. Whatever comes out of
// that order is refused, so no nonce serves twice by mistake. Each call answers as OpenSSL wants it: 1 or 0.
class WideAes {
 public:
  WideAes() = default;
  WideAes(const WideAes&) = delete;
  WideAes& operator=(const WideAes&) = delete;
  ~WideAes() { OPENSSL_cleanse(this, sizeof *this); }

  int begin(bool seals, const uint8_t* key, size_t key_size, const uint8_t* nonce, size_t nonce_size,
            const OSSL_PARAM* wishes) {
    seals_ = seals;
    step_ = Step::kNone;
    has_tag_ = false;
    if ((key != nullptr && key_size != kAesKeySize) || (nonce != nullptr && nonce_size != kNonceSize))
      return 0;
    if (key != nullptr) {
      aes_gcm_pre_128_vaes_avx512(key, &key_);
      has_key_ = true;
    }
    if (nonce != nullptr) {
      if (!has_key_) return 0;
      std::memcpy(nonce_, nonce, kNonceSize);
      step_ = Step::kHeader;
    }
    return set(wishes);
  }

  // Without `to` it is the header.
  int take(uint8_t* to, size_t* taken, size_t room, const uint8_t* from, size_t size) {
    if (step_ != (to == nullptr ? Step::kHeader : Step::kText) || (to != nullptr && room < size)) return 0;
    if (to == nullptr) {
      aes_gcm_init_128_vaes_avx512(&key_, &record_, nonce_, from, size);
      step_ = Step::kText;
    } else if (seals_) {
      aes_gcm_enc_128_update_vaes_avx512(&key_, &record_, to, from, size);
    } else {
      aes_gcm_dec_128_update_vaes_avx512(&key_, &record_, to, from, size);
    }
    *taken = size;
    return 1;
  }

  int end() {
    if (std::exchange(step_, Step::kNone) != Step::kText) return 0;
    if (seals_) {
      aes_gcm_enc_128_finalize_vaes_avx512(&key_, &record_, tag_, kTagSize);
      has_tag_ = true;
      return 1;
    }
    uint8_t right[kTagSize];
    aes_gcm_dec_128_finalize_vaes_avx512(&key_, &record_, right, kTagSize);
    return std::exchange(has_tag_, false) && CRYPTO_memcmp(right, tag_, kTagSize) == 0;
  }

  int set(const OSSL_PARAM* wish) {
    for (; wish != nullptr && wish->key != nullptr; ++wish) {
      size_t size = 0;
      if (is_tag(*wish) && !seals_) {
        std::memcpy(tag_, wish->data, kTagSize);
        has_tag_ = true;
      } else if (!is(*wish, OSSL_CIPHER_PARAM_IVLEN) || !OSSL_PARAM_get_size_t(wish, &size) ||
                 size != kNonceSize) {
        return 0;
      }
    }
    return 1;
  }

  int get(OSSL_PARAM* wanted) const {
    for (; wanted != nullptr && wanted->key != nullptr; ++wanted) {
      if (is(*wanted, OSSL_CIPHER_PARAM_AEAD_TAG)) {
        if (!is_tag(*wanted) || !seals_ || !has_tag_) return 0;
        std::memcpy(wanted->data, tag_, kTagSize);
        wanted->return_size = kTagSize;
      } else if (!describe(wanted)) {
        return 0;
      }
    }
    return 1;
  }

  // What it does not know stays unanswered.
  static bool describe(OSSL_PARAM* wanted) {
    static constexpr std::pair<const char*, unsigned> kFacts[] = {
        {OSSL_CIPHER_PARAM_IVLEN, kNonceSize},     {OSSL_CIPHER_PARAM_KEYLEN, kAesKeySize},
        {OSSL_CIPHER_PARAM_AEAD_TAGLEN, kTagSize}, {OSSL_CIPHER_PARAM_MODE, EVP_CIPH_GCM_MODE},
        {OSSL_CIPHER_PARAM_BLOCK_SIZE, 1},         {OSSL_CIPHER_PARAM_AEAD, 1},
        {OSSL_CIPHER_PARAM_CUSTOM_IV, 1},
    };
    for (const auto& [name, value] : kFacts) {
      if (is(*wanted, name)) return OSSL_PARAM_set_uint(wanted, value) == 1;
    }
    return true;
  }

 private:
  enum class Step : uint8_t { kNone, kHeader, kText };

  static bool is(const OSSL_PARAM& one, const char* name) { return std::strcmp(one.key, name) == 0; }
  static bool is_tag(const OSSL_PARAM& one) {
    return is(one, OSSL_CIPHER_PARAM_AEAD_TAG) && one.data_type == OSSL_PARAM_OCTET_STRING &&
           one.data != nullptr && one.data_size == kTagSize;
  }

  alignas(64) gcm_key_data key_{};
  [[maybe_unused]] uint8_t
      more_key_[1024]{};  // Later releases of the library write more, under the same name.
  gcm_context_data record_{};
  uint8_t nonce_[kNonceSize]{};
  uint8_t tag_[kTagSize]{};
  Step step_ = Step::kNone;  // Which comes next.
  bool seals_ = false;
  bool has_key_ = false;
  bool has_tag_ = false;
};

// `Call` is the type that OpenSSL takes it for.
template <class Call>
OSSL_DISPATCH provided(int which, Call* call) {
  return {which, reinterpret_cast<void (*)()>(call)};
}

template <bool kSeals>
int begin_record(void* self, const uint8_t* key, size_t key_size, const uint8_t* nonce, size_t nonce_size,
                 const OSSL_PARAM* wishes) {
  return static_cast<WideAes*>(self)->begin(kSeals, key, key_size, nonce, nonce_size, wishes);
}

const OSSL_ALGORITHM* provided_ciphers(void*, int operation, int* not_to_be_kept) {
  static const OSSL_DISPATCH kCalls[] = {
      provided<OSSL_FUNC_cipher_newctx_fn>(OSSL_FUNC_CIPHER_NEWCTX,
                                           [](void*) -> void* { return new WideAes; }),
      provided<OSSL_FUNC_cipher_freectx_fn>(OSSL_FUNC_CIPHER_FREECTX,
                                            [](void* self) { delete static_cast<WideAes*>(self); }),
      provided<OSSL_FUNC_cipher_encrypt_init_fn>(OSSL_FUNC_CIPHER_ENCRYPT_INIT, begin_record<true>),
      provided<OSSL_FUNC_cipher_decrypt_init_fn>(OSSL_FUNC_CIPHER_DECRYPT_INIT, begin_record<false>),
      provided<OSSL_FUNC_cipher_update_fn>(
          OSSL_FUNC_CIPHER_UPDATE,
          [](void* self, uint8_t* to, size_t* taken, size_t room, const uint8_t* from, size_t size) {
            return static_cast<WideAes*>(self)->take(to, taken, room, from, size);
          }),
      provided<OSSL_FUNC_cipher_final_fn>(OSSL_FUNC_CIPHER_FINAL,
                                          [](void* self, uint8_t*, size_t* more, size_t) {
                                            *more = 0;
                                            return static_cast<WideAes*>(self)->end();
                                          }),
      provided<OSSL_FUNC_cipher_set_ctx_params_fn>(
          OSSL_FUNC_CIPHER_SET_CTX_PARAMS,
          [](void* self, const OSSL_PARAM* wishes) { return static_cast<WideAes*>(self)->set(wishes); }),
      provided<OSSL_FUNC_cipher_get_ctx_params_fn>(
          OSSL_FUNC_CIPHER_GET_CTX_PARAMS,
          [](void* self, OSSL_PARAM* wanted) { return static_cast<WideAes*>(self)->get(wanted); }),
      provided<OSSL_FUNC_cipher_get_params_fn>(OSSL_FUNC_CIPHER_GET_PARAMS,
                                               [](OSSL_PARAM* wanted) {
                                                 for (; wanted->key != nullptr; ++wanted) {
                                                   if (!WideAes::describe(wanted)) return 0;
                                                 }
                                                 return 1;
                                               }),
      {},
  };
  static const OSSL_ALGORITHM kCiphers[] = {
      {"AES-128-GCM:id-aes128-GCM:2.16.840.1.101.3.4.1.6", "provider=understudy", kCalls, nullptr}, {}};
  *not_to_be_kept = 0;
  return operation == OSSL_OP_CIPHER ? kCiphers : nullptr;
}

int begin_provider(const OSSL_CORE_HANDLE*, const OSSL_DISPATCH*, const OSSL_DISPATCH** calls, void**) {
  static const OSSL_DISPATCH kCalls[] = {
      provided<OSSL_FUNC_provider_query_operation_fn>(OSSL_FUNC_PROVIDER_QUERY_OPERATION, provided_ciphers),
      {}};
  *calls = kCalls;
  return 1;
}

bool has_wide_aes() {
  return __builtin_cpu_supports("vaes") && __builtin_cpu_supports("vpclmulqdq") &&
         __builtin_cpu_supports("avx512vl") && __builtin_cpu_supports("avx512bw") &&
         __builtin_cpu_supports("avx512dq") && __builtin_cpu_supports("bmi2");
}

}  // namespace

const char* wide_aes_properties() {
  static const OSSL_PROVIDER* const kProvider = []() -> OSSL_PROVIDER* {
    if (!has_wide_aes() || OSSL_PROVIDER_add_builtin(nullptr, "understudy", begin_provider) != 1)
      return nullptr;
    return OSSL_PROVIDER_try_load(nullptr, "understudy", /*retain_fallbacks=*/1);
  }();
  return kProvider != nullptr ? "?provider=understudy" : nullptr;
}

}  // namespace understudy

#endif
