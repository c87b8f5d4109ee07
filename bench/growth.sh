#!/usr/bin/env bash
# Whether a large store is as fast as a small one. One grows to each of FILES (default "1000000") files of 100 bytes; there it is
# measured by turns with a new one of 10,000, ROUNDS times (default 5). Reads are of old files that nobody has read, from all over the
# store. One JSON line for each operation with the large store's ratio to the small one, and one with its servers' memory.
# BIN: where the programs are.  CLIENTS (default 32).  A million files take 1.5 GB of disk.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/ratios.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
trap 'for cluster in "$folder"/{small,large}; do [ ! -d "$cluster" ] || understudy down >&2; done; rm -rf "$folder"' EXIT
rounds=${ROUNDS:-5}
in_heap=5000

on_heap() { measure --size 100 --files-once $in_heap --heap "/h$(($1 / 100))/$1" "${@:2}"; } # NUMBER ARGUMENT…
round() { # OLD-HEAP NEW-HEAP
  sync -f "$folder"
  on_heap "$1" --clients "${CLIENTS:-32}" read-once
  on_heap $(($1 + 1)) --clients "${CLIENTS:-32}" stat-once
  on_heap "$2" fill
  measure --clients "${CLIENTS:-32}" put delete
  measure --sync --clients "${CLIENTS:-32}" put
}

cluster=$folder/large
understudy up >&2
heaps=0
for files in ${FILES:-1000000}; do
  for (( ; heaps * in_heap < files; heaps++)); do on_heap $heaps fill >/dev/null; done
  rm -f "$folder"/*.json
  for ((n = 0; n < rounds; n++)); do
    cluster=$folder/small
    understudy up >&2
    for heap in 0 1; do on_heap $heap fill >/dev/null; done
    round 0 2 >>"$folder/small.json"
    understudy down >&2
    rm -rf "$cluster"
    cluster=$folder/large
    round $(((heaps - 1) * (2 * n + 1) / (2 * rounds))) $((heaps++)) >>"$folder/large.json"
  done
  ratios "\"files\":$files" "$folder/small.json" "$folder/large.json"
  printf '{"op":"memory","files":%d' "$files"
  for server in nm1 ss1 ss1_backup; do awk -v name=$server '/^RssAnon/ { printf ",\"%s_mib\":%d", name, $2 / 1024 }' "/proc/$(pid_of $server)/status"; done
  printf '}\n'
done
