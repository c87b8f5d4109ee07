#!/usr/bin/env bash
# A small write and read beside many clients that fetch a tree over a narrow line: the mean time, as a ratio to that
# without them. One JSON line.
# READERS (default 20) share a line of NARROW (default 80mbit).  bench/lines/machines.sh has the settings of the others.
set -euo pipefail
export CLIENT_ON=3
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

make_tree "$folder/tree" 30 900000
understudy -q PUT -r "$folder/tree" /tree
understudy -q WAIT
tc qdisc replace dev port4 root tbf rate "${NARROW:-80mbit}" burst 256kb latency 100ms
write_and_read() { echo "$RANDOM" | understudy -q PUT - /note && understudy READ /note >/dev/null; }
mean_ms() {
  local n
  for ((n = 0; n < 20; n++)); do
    sleep 0.5
    milliseconds write_and_read
  done | awk '{ sum += $1 } END { print sum / NR }'
}

alone=$(mean_ms)
readers=()
for ((n = 0; n < ${READERS:-20}; n++)); do
  client=4 understudy -q GET -r /tree "$folder/back$n" &
  readers+=($!)
done
beside=$(mean_ms)
failed=0
for pid in "${readers[@]}"; do wait "$pid" || failed=$((failed + 1)); done
awk -v alone="$alone" -v beside="$beside" -v failed=$failed 'BEGIN {
  printf "{\"op\":\"crowd\",\"alone_ms\":%d,\"beside_ms\":%d,\"ratio\":%.1f,\"failed_readers\":%d}\n", alone, beside, beside / alone, failed }'
