#!/usr/bin/env bash
# Writes while the other half is far. One JSON line for each kind of sync write, with the median time of a write and its ratio to that of a small
# put by a client who is alone: small puts by each number of CLIENTS (default "8 32"), appends by as many to one log, their edits of one text
# of 1 MB, and puts of documents of 200 KB by one. Then async appends of lines and of 20 KB: how long after the last one the other half has them all, as a ratio to
# that time after async puts. SECONDS_EACH (default 3). bench/lines/machines.sh has more settings.
set -euo pipefail
export FAR=${FAR:-2}
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

# figure FIELD CLIENTS ARGUMENT...
figure() {
  on "$client" "$bin/understudy-bench" --data "$cluster" --nm "$(<"$cluster/nm1/address")" --no-baseline --files 1 \
    --seconds "${SECONDS_EACH:-3}" --clients "${@:2}" | sed -n "/\"errors\":0,/s/.*\"$1\":\([0-9]*\).*/\1/p" | grep .
}
median_us() { figure p50_us "$1" --sync "${@:2}"; }
# measure NAME CLIENTS ARGUMENT...
measure() {
  local alone ours
  alone=$(median_us 1 put)
  ours=$(median_us "${@:2}")
  awk -v op="$1" -v clients="$2" -v ours="$ours" -v alone="$alone" 'BEGIN {
    printf "{\"op\":\"%s\",\"clients\":%d,\"p50_us\":%d,\"alone_us\":%d,\"ratio\":%.2f}\n", op, clients, ours, alone, ours / alone }'
}
for clients in ${CLIENTS:-8 32}; do
  measure far-half "$clients" put
  measure far-half-append "$clients" --size 100 append
  measure far-half-edit "$clients" edit
done
measure far-half-document 1 --size 200000 put

# behind NAME CLIENTS SIZE
behind() {
  local puts ours
  puts=$(figure on_both_after_ms "$2" put)
  ours=$(figure on_both_after_ms "$2" --size "$3" append)
  awk -v op="$1" -v clients="$2" -v ours="$ours" -v puts="$puts" 'BEGIN {
    printf "{\"op\":\"%s\",\"clients\":%d,\"on_both_after_ms\":%d,\"puts_ms\":%d,\"ratio\":%.2f}\n", op, clients, ours, puts, ours / puts }'
}
behind far-half-lines 1 100
behind far-half-lines 32 100
behind far-half-recording 8 20000
