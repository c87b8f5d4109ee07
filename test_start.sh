#!/usr/bin/env bash
# What every command pays for before it begins: the client loads few libraries (docs/decisions/0001-libraries.md).
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"

loads_no() { # LIBRARY
  local loaded
  loaded=$(ldd "$bin/understudy") && [[ $loaded == *libssl.so* ]] && ! grep "$1" <<<"$loaded"
}

check 'the client loads no library for logs' loads_no libspdlog
for library in libprotobuf libsqlite3 libjemalloc libfmt libstdc++; do
  if [[ $bin == */asan/* || $bin == */tsan/* || $bin == */quick/* ]]; then
    skip "it contains $library: only in optimized builds"
  elif [[ $library == libfmt || $library == libstdc++ ]] && [[ $(realpath /usr/lib/*/libfmt.so) != *.so.9.* ]]; then
    skip "it contains $library: only with fmt 9"
  else
    check "it contains $library" loads_no "$library"
  fi
done
# What an archive brings along takes the C library's place for OpenSSL too.
draws_no_randomness() {
  local own
  own=$(llvm-nm-19 -D --defined-only "$bin/understudy") && ! grep -wE 'getentropy|getrandom' <<<"$own"
}
if [[ $bin == */asan/* || $bin == */tsan/* ]]; then
  skip 'its seeds come from the C library: sanitizers stand in between'
else
  check 'its seeds come from the C library' draws_no_randomness
fi
finish
