#!/bin/sh
# Installs the Debian packages that building and testing need, those that are missing only. When all are
# there it costs milliseconds and says nothing; what it says goes to standard error.
#
# FOR=programs: only what building the programs needs.  PACKAGES: these instead.
set -eu
exec >&2

if [ "$(getconf LONG_BIT 2>/dev/null)" = 32 ]; then
  echo "error: this is a 32-bit system, and Understudy needs 64 bits; on a Raspberry Pi, install the 64-bit edition"
  exit 1
fi

# One a line, with what it is for.
packages=$(sed 's/ *#.*//' <<'LIST'
clang-19              # the compiler (g++ 12 miscompiles coroutines)
lld-19                # the linker
llvm-19               # llvm-ar, llvm-profdata, and llvm-symbolizer for the sanitizers
ccache                # a rebuild in seconds
protobuf-compiler     # messages
libprotobuf-dev
libuv1-dev            # the outside world
libsqlite3-dev        # indexes
libssl-dev            # TLS, SHA-256
libxxhash-dev         # checksums of records
libzstd-dev           # compression
libcli11-dev          # command lines
libspdlog-dev         # logs
libfmt-dev            # text
libedit-dev           # line editing in the shell
libjemalloc-dev       # the programs' allocator
LIST
)
for_tests=$(sed 's/ *#.*//' <<'LIST'
libgtest-dev
libgmock-dev
sqlite3               # a reader beside the name node
libclang-rt-19-dev    # sanitizers, fuzzers, and the counting for MODE=tuned
clang-format-19       # the style of new files
clang-tidy-19
libhiredis-dev        # which reads bench/peers/load.cc too
librados-dev
LIST
)
[ "${FOR:-}" = programs ] || packages="$packages $for_tests"

# Other file systems for test_file_systems.sh, where it can mount them.
[ "${FOR:-}" = programs ] || [ ! -w /dev/loop-control ] || packages="$packages btrfs-progs e2fsprogs xfsprogs exfatprogs exfat-fuse"

debian=$(. /etc/os-release 2>/dev/null; echo "${VERSION_ID:-}")
# The HTTP parser: Debian 12 has it as C sources only.
if [ "$debian" = 12 ]; then packages="$packages node-llhttp"; else packages="$packages libllhttp-dev"; fi
# Faster ciphers than OpenSSL has.
if [ "$(dpkg --print-architecture 2>/dev/null)" = amd64 ]; then
  packages="$packages libgcrypt20-dev"
  [ "$debian" != 12 ] || packages="$packages libipsec-mb-dev"
fi

packages=${PACKAGES:-$packages}

if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
  command -v clang++-19 >/dev/null && exit 0
  echo "error: this is not a Debian machine, so nothing is installed by itself; needed are:" $packages
  exit 1
fi

missing() {
  # Shell words on purpose: one argument a package.
  { dpkg-query -W -f '${Package} ${db:Status-Status}\n' $packages 2>/dev/null || true; } |
    awk -v wanted="$(echo $packages)" '
      $2 == "installed" { there[$1] = 1 }
      END { n = split(wanted, w, " "); for (i = 1; i <= n; i++) if (!(w[i] in there)) printf "%s ", w[i] }'
}

wanted=$(missing)
[ -z "$wanted" ] && exit 0
echo "installing: $wanted"
as_root=
if [ "$(id -u)" != 0 ]; then
  command -v sudo >/dev/null || { echo "error: run this as root, or install sudo; missing: $wanted"; exit 1; }
  as_root=sudo
fi
apt() { $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -o DPkg::Lock::Timeout=300 "$@" </dev/null; }
apt update || echo "apt-get update failed; trying with the lists that are here"
apt install -y --no-install-recommends $wanted
wanted=$(missing)
[ -z "$wanted" ] || { echo "error: still missing: $wanted"; exit 1; }
