#!/usr/bin/env bash
# What it would bring at the most if a write did not wait for the name node's disk, and not for the other half's either: clusters
# that keep those logs in memory, by turns with an ordinary one. One JSON line for each operation, with the ratio to that one.
# BIN: where the programs are.  CLIENTS (default "1 32").  ROUNDS (default 5).  It takes up to 2 GB of /dev/shm.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/ratios.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
memory=$(mktemp -d -p /dev/shm)
trap 'for cluster in "$folder"/*/; do understudy down >&2 || true; done; rm -rf "$folder" "$memory"' EXIT
declare -A logs=([none]='' [names]=nm1/raft [names-and-second-copy]='nm1/raft ss1_backup/segments')

for kind in "${!logs[@]}"; do
  cluster=$folder/$kind
  { understudy up && understudy down; } >&2
  for log in ${logs[$kind]}; do
    mv "$cluster/$log" "$memory/$kind.${log#*/}"
    ln -s "$memory/$kind.${log#*/}" "$cluster/$log"
  done
  understudy up >&2
done
for ((n = 0; n < ${ROUNDS:-5}; n++)); do
  for clients in ${CLIENTS:-1 32}; do
    for kind in "${!logs[@]}"; do
      cluster=$folder/$kind
      { measure --clients "$clients" put delete && measure --sync --clients "$clients" put; } >>"$folder/$kind.json"
    done
  done
done
for kind in names names-and-second-copy; do ratios "\"in_memory\":\"$kind\"" "$folder/none.json" "$folder/$kind.json"; done
