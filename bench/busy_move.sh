#!/usr/bin/env bash
# A pair retires while eight clients append to a log on it, and the other pair is DELAY_MS (default 20) away. One JSON line for each of the
# SIZES of an append (default "100 20000"): how long the writers waited at the switch, also as a ratio to a round trip, and whether they
# were held up in vain before. bench/lines/machines.sh has more settings.
set -euo pipefail
export FAR=3 NAME_NODE_ON=1
if [ -z "${SIZE:-}" ]; then
  for size in ${SIZES:-100 20000}; do SIZE=$size "$0" "$@"; done
  exit
fi
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

understudy SETPLACE / ss1 &>/dev/null
start_half ss2 3
start_half ss2_backup 3
nsenter --net="/run/netns/m$client" "$bin/understudy-bench" --data "$cluster" --nm "$(<"$cluster/nm1/address")" --no-baseline --files 1 \
  --seconds 600 --clients 8 --size "$SIZE" append >/dev/null &
writers=$!
has_log() { understudy --json STATUS | grep -Eq '"bytes":(1[7-9]|[2-9][0-9]|[0-9]{3,})[0-9]{6}'; }
has_retired() { sleep 0.5; understudy --json EVENTS | grep -q '"retired"'; }
status=0
until_true 60 has_log && understudy SETPLACE / any &>/dev/null && understudy RETIRE ss1 &>/dev/null && until_true 300 has_retired || status=$?
kill "$writers" && wait "$writers" || [ $? = 143 ]
[ $status = 0 ] || { echo "ss1 has not retired" >&2; exit 1; }
awk -v size="$SIZE" -v trip=$((2 * ${DELAY_MS:-20})) '
  /its writers waited/ && $(NF - 1) > longest { longest = $(NF - 1) }
  /more has changed than users can wait for/ { in_vain = 1 }
  END { printf "{\"op\":\"busy-move\",\"size\":%d,\"waited_ms\":%d,\"in_vain\":%s,\"ratio\":%.1f}\n", size, longest, in_vain ? "true" : "false", longest / trip }' "$cluster/nm1/log"
