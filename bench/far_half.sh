#!/usr/bin/env bash
# Sync puts of small files while the other half is far. One JSON line for each number of CLIENTS (default "8 32"), with the
# median time of a put and its ratio to that of a client who is alone. SECONDS_EACH (default 3). bench/lines/machines.sh has more settings.
set -euo pipefail
export FAR=${FAR:-2}
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

median_us() {
  on "$client" "$bin/understudy-bench" --data "$cluster" --nm "$(<"$cluster/nm1/address")" --no-baseline --sync --files 1 \
    --clients "$1" --seconds "${SECONDS_EACH:-3}" put | sed -n 's/.*"p50_us":\([0-9]*\).*"errors":0,.*/\1/p' | grep .
}
for clients in ${CLIENTS:-8 32}; do
  alone=$(median_us 1)
  together=$(median_us "$clients")
  awk -v clients="$clients" -v ours="$together" -v alone="$alone" 'BEGIN {
    printf "{\"op\":\"far-half\",\"clients\":%d,\"p50_us\":%d,\"alone_us\":%d,\"ratio\":%.2f}\n", clients, ours, alone, ours / alone }'
done
