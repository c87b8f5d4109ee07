#!/usr/bin/env bash
# bench/few_writes.sh OTHER: what an SD card feels, by turns with the programs in the folder OTHER. One JSON line for each:
#   overwrites, longest-gap: 64 clients write CHANGED (30,000) of FILES (400,000) anew, on modelled disks that do 125 writes a
#     second, in order (bench/seeks/rotating_disk.cc); the time of that, and the longest in which none was acknowledged.
#   lines: what the whole machine writes for a line of a log, when three come in a second. Nothing else should run.
set -euo pipefail
shopt -s inherit_errexit
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/files.sh"
. "$here/ratios.sh"
. "$here/../scripts/drill.sh"
declare -A programs=([ours]=$bin) line_bytes
programs[baseline]=$(cd "${1:?use: bench/few_writes.sh FOLDER-WITH-OTHER-PROGRAMS}" && pwd)
cluster=$folder/cluster files=${FILES:-400000}
trap 'stop_all; rm -rf "$folder"' EXIT
"${CXX:-clang++-19}" -std=c++23 -O2 -shared -fPIC "$here/seeks/rotating_disk.cc" -o "$folder/model.so"

on_heap() { measure --size 200 --heap /heap --clients 64 "$@"; }
overwrite() { on_heap --filled "$files" --files-once "${CHANGED:-30000}" overwrite-once >"$folder/overwritten" || echo "warning: $whose had errors" >&2; }
written_bytes() { sync -f "$cluster" && echo $(($(awk '$1 == "pgpgout" { print $2 }' /proc/vmstat) << 10)); }
lines() { for ((n = 0; n < $1; n++)); do echo "APPEND /log line $n" && sleep 0.333; done | understudy -q; }

bin=${programs[baseline]}
understudy up >&2
on_heap --files-once "$files" fill >&2
understudy -q CREATE /log
understudy -q WAIT
understudy down >&2
mv "$cluster" "$folder/stored"
for whose in baseline ours; do
  bin=${programs[$whose]}
  cp -a "$folder/stored" "$cluster"
  sync -f "$cluster"
  FEW_WRITES=1 LD_PRELOAD=$folder/model.so understudy up >&2
  understudy -q WAIT
  milliseconds overwrite >"$folder/overwrites.$whose"
  sed -n 's/.*"longest_gap_ms":\([0-9]*\).*/\1/p' "$folder/overwritten" >"$folder/longest-gap.$whose"
  stop_all
  rm -rf "$cluster"
  cp -a "$folder/stored" "$cluster"
  understudy up >&2
  lines 30
  before=$(written_bytes)
  lines 90
  line_bytes[$whose]=$((($(written_bytes) - before) / 90))
  stop_all
  rm -rf "$cluster"
done
print_medians few-writes overwrites longest-gap
awk -v ours="${line_bytes[ours]}" -v baseline="${line_bytes[baseline]}" 'BEGIN {
  printf "{\"op\":\"few-writes\",\"step\":\"lines\",\"ours_bytes\":%d,\"baseline_bytes\":%d,\"ratio\":%.2f}\n", ours, baseline, ours / baseline }'
