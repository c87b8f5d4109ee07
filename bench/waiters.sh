#!/usr/bin/env bash
# A half returns to FILES (default 60,000) new files: the time until it has them while WAITERS (10) clients WAIT, as a ratio to the time
# with one. One JSON line, with the medians of ROUNDS (default 3). BIN: where the programs are.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/files.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
cluster=$folder/cluster
many=${WAITERS:-10}
trap 'stop_all; rm -rf "$folder"' EXIT

catch_up() { # WAITERS
  local waiters=() waiter
  understudy up
  for _ in $(seq "$1"); do
    understudy -q WAIT / 10min &
    waiters+=($!)
  done
  for waiter in "${waiters[@]}"; do wait "$waiter"; done
}

make_tree "$folder/tree" "${FILES:-60000}" 10
for ((n = 0; n < ${ROUNDS:-3}; n++)); do
  for count in 1 "$many"; do
    understudy up >&2
    understudy -q WAIT
    kill -KILL "$(pid_of ss1_backup)"
    understudy -q PUT -r "$folder/tree" /tree
    milliseconds catch_up "$count" >>"$folder/$count"
    understudy down >&2
    rm -rf "$cluster"
  done
done
awk -v many="$many" -v ours="$(median <"$folder/$many")" -v baseline="$(median <"$folder/1")" 'BEGIN {
  printf "{\"op\":\"waiters\",\"waiters\":%d,\"ours_ms\":%d,\"baseline_ms\":%d,\"ratio\":%.2f}\n", many, ours, baseline, ours / baseline }'
