#!/usr/bin/env bash
# Whether a large store is as fast as a small one. One grows to each of FILES (default "1000000") texts of SIZE (default 100) bytes; there it
# is measured by turns with a new one of 10,000, ROUNDS times (default 5). Each read and overwrite is of a file from anywhere in the
# store. One JSON line for each operation with the large store's ratio to the small one, and one with its servers' memory.
# BIN: where the programs are.  CLIENTS (default 32).  A million files of 100 bytes take 1.5 GB of disk.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/ratios.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
trap 'for cluster in "$folder"/{small,large}; do [ ! -d "$cluster" ] || understudy down >&2; done; rm -rf "$folder"' EXIT
rounds=${ROUNDS:-5}
in_round=5000

on_heap() { measure --text --size "${SIZE:-100}" --heap /heap --filled "$1" --files-once "$2" "${@:3}"; } # FILLED FILES ARGUMENT…
# A cluster that was filled at once has compressing left to do.
at_rest() {
  local before
  until [ "${before-}" = "$(ls "$cluster"/ss*/segments)" ]; do
    before=$(ls "$cluster"/ss*/segments)
    sleep 5
  done
}
round() { # FILLED
  sync -f "$folder"
  on_heap "$1" $in_round --clients "${CLIENTS:-32}" read-once
  on_heap "$1" $in_round --clients "${CLIENTS:-32}" stat-once
  on_heap "$1" $in_round --clients "${CLIENTS:-32}" overwrite-once
  on_heap "$1" $in_round fill
  measure --clients "${CLIENTS:-32}" put delete
  measure --sync --clients "${CLIENTS:-32}" put
}

cluster=$folder/large
understudy up >&2
filled=0
for files in ${FILES:-1000000}; do
  on_heap $filled $((files - filled)) fill >/dev/null
  filled=$files
  at_rest
  rm -f "$folder"/*.json
  for ((n = 0; n < rounds; n++, filled += in_round)); do
    cluster=$folder/small
    understudy up >&2
    on_heap 0 10000 fill >/dev/null
    at_rest
    round 10000 >>"$folder/small.json"
    understudy down >&2
    rm -rf "$cluster"
    cluster=$folder/large
    round $filled >>"$folder/large.json"
  done
  ratios "\"files\":$files" "$folder/small.json" "$folder/large.json"
  printf '{"op":"memory","files":%d' "$files"
  for server in nm1 ss1 ss1_backup; do awk -v name=$server '/^RssAnon/ { printf ",\"%s_mib\":%d", name, $2 / 1024 }' "/proc/$(pid_of $server)/status"; done
  printf '}\n'
done
