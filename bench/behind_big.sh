#!/usr/bin/env bash
# bench/behind_big.sh OTHER: small sync puts while a file of BIG_MIB (120) is stored on modelled disks that write MB_A_SECOND (10)
# (bench/seeks/rotating_disk.cc), by turns with the programs in the folder OTHER. One JSON line each, medians of ROUNDS (3):
# the longest small put, and the time until both halves have the big file.
set -euo pipefail
shopt -s inherit_errexit
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/files.sh"
. "$here/../scripts/drill.sh"
declare -A programs=([ours]=$bin)
programs[baseline]=$(cd "${1:?use: bench/behind_big.sh FOLDER-WITH-OTHER-PROGRAMS}" && pwd)
cluster=$folder/cluster
trap 'stop_all; rm -rf "$folder"' EXIT
"${CXX:-clang++-19}" -std=c++23 -O2 -shared -fPIC "$here/seeks/rotating_disk.cc" -o "$folder/model.so"
head -c "${BIG_MIB:-120}M" /dev/urandom >"$folder/big"
echo small >"$folder/small"

store_big() { understudy -q PUT "$folder/big" /big && understudy -q WAIT /big 10m; }

for ((round = 0; round < ${ROUNDS:-3}; round++)); do
  for whose in baseline ours; do
    bin=${programs[$whose]}
    FEW_WRITES=1 MB_A_SECOND=${MB_A_SECOND:-10} LD_PRELOAD=$folder/model.so understudy up >&2
    understudy -q --durability sync PUT "$folder/small" /small
    milliseconds store_big >>"$folder/big.$whose" &
    storing=$!
    : >"$folder/times"
    while kill -0 "$storing" 2>/dev/null; do
      milliseconds understudy -q --durability sync PUT "$folder/small" /small >>"$folder/times"
      sleep 0.2
    done
    wait "$storing"
    sort -n "$folder/times" | tail -n 1 >>"$folder/longest-small.$whose"
    stop_all
    rm -rf "$cluster"
  done
done
print_medians behind-big longest-small big
