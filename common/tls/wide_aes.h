// AES-128-GCM with the instructions of 256 or 512 bits that OpenSSL does not use. Another library
// computes it (gcm.h), and OpenSSL gets it as one more provider; handshakes, records and nonces stay
// OpenSSL's (docs/decisions/0015-tls.md).
#pragma once

namespace understudy {

// Whether the processor does AES-GCM at all. ChaCha20 is several times faster elsewhere.
bool has_aes();

// The properties by which OpenSSL prefers that code, for SSL_CTX_new_ex() and EVP_CIPHER_fetch(). nullptr
// where the processor or the build lacks it, or OpenSSL needs no help. It does what TLS 1.3 asks of a cipher
// and refuses the rest.
const char* wide_aes_properties();

}  // namespace understudy
