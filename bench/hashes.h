// SHA-256 of chunks side by side, by each code that this processor runs, beside OpenSSL's one after the
// other.
#pragma once

namespace understudy::bench {

void measure_hashes();

}  // namespace understudy::bench
