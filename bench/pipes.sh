#!/usr/bin/env bash
# What the spool costs: BIG_MIB (1024) of random bytes through a pipe into a local cluster, by turns with and without it. ROUNDS (5).
set -euo pipefail
folder=$(mktemp -d "${TMPDIR:-/var/tmp}/understudy-bench.XXXXXX")
export XDG_CONFIG_HOME=$folder/config
understudy() { "${BIN:-bin}/understudy" -q --data "$folder/cluster" "$@"; }
trap 'understudy down 2>/dev/null || true; rm -rf "$folder"' EXIT
median() { sort -n "$1" | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'; }
put_ms() {
  understudy up
  local began=${EPOCHREALTIME/[.,]/}
  cat "$folder/file" | understudy PUT --spool "$1" - /file
  echo $(((${EPOCHREALTIME/[.,]/} - began) / 1000))
  understudy down
  rm -r "$folder/cluster"
  sync
}

head -c "${BIG_MIB:-1024}M" /dev/urandom >"$folder/file"
sync
for ((n = 0; n < ${ROUNDS:-5}; n++)); do
  put_ms "$folder" >>"$folder/with"
  put_ms off >>"$folder/without"
done
awk -v with="$(median "$folder/with")" -v without="$(median "$folder/without")" 'BEGIN {
  printf "{\"op\":\"put-pipe\",\"ms\":%d,\"without_spool_ms\":%d,\"ratio\":%.2f}\n", with, without, with / without }'
