#!/usr/bin/env bash
# A big file over lines of limited speed, broken off when three quarters of its usual time are over: by a kill of the client, which is
# then started again, and by a kill of the acting primary. One JSON line each, with the ratio of the median time to that of a whole upload.
# BIG_MIB (default 256).  ROUNDS (default 3).  bench/lines/machines.sh has the settings of the lines.
set -euo pipefail
RATE=${RATE:-400mbit}
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

head -c "${BIG_MIB:-256}M" /dev/urandom >"$folder/file"
put() { understudy -q PUT "$folder/file" "$1"; }
client_killed() {
  on "$client" timeout --foreground -s KILL "$seconds" "$bin/understudy" --data "$cluster" --nm "$(<"$cluster/nm1/address")" -q PUT "$folder/file" "$1" || true
  put "$1"
}
primary_killed() {
  put "$1" &
  sleep "$seconds"
  kill -KILL "$(pid_of ss1)"
  wait $!
}
for ((n = 0; n < ${ROUNDS:-3}; n++)); do
  milliseconds put /whole$n >>"$folder/whole.ms"
  seconds=$(awk 'END { print $1 * 0.75 / 1000 }' "$folder/whole.ms")
  for step in client_killed primary_killed; do
    understudy -q WAIT
    milliseconds $step /$step$n >>"$folder/$step.ms"
    understudy READ /$step$n | cmp - "$folder/file"
  done
  start_half ss1 1
  disown -a
  until_true 60 member_is ss1 acting_primary true
  understudy -q WAIT
done
for step in client_killed primary_killed; do
  awk -v step=$step -v broken="$(median <"$folder/$step.ms")" -v whole="$(median <"$folder/whole.ms")" 'BEGIN {
    printf "{\"op\":\"resume\",\"step\":\"%s\",\"ms\":%d,\"whole_ms\":%d,\"ratio\":%.2f}\n", step, broken, whole, broken / whole }'
done
