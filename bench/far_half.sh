#!/usr/bin/env bash
# Sync writes while the other half is far. One JSON line for each kind, with the median time of a write and its ratio to that of a small
# put by a client who is alone: small puts by each number of CLIENTS (default "8 32"), appends by as many to one log, and puts of documents
# of 200 KB by one. SECONDS_EACH (default 3). bench/lines/machines.sh has more settings.
set -euo pipefail
export FAR=${FAR:-2}
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

median_us() {
  on "$client" "$bin/understudy-bench" --data "$cluster" --nm "$(<"$cluster/nm1/address")" --no-baseline --sync --files 1 \
    --seconds "${SECONDS_EACH:-3}" --clients "$@" | sed -n 's/.*"p50_us":\([0-9]*\).*"errors":0,.*/\1/p' | grep .
}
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
done
measure far-half-document 1 --size 200000 put
