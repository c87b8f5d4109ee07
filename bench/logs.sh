#!/usr/bin/env bash
# Whether a log gets dearer to keep. LOGS (default 30) files of 200 KB get a line a second each, for SECONDS_EACH (26): when they are new, after
# LINES_EACH (1000) more lines each, and after CHECKPOINTS (300) lines with a checkpoint each. One JSON line a step, with the processor time of
# both storage servers for a line, and its ratio to the first step.
# BIN: where the programs are.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
cluster=$folder/cluster
trap 'understudy down >&2 || true; stop_all; rm -rf "$folder"' EXIT
logs=${LOGS:-30}
seconds=${SECONDS_EACH:-26}

line='"A line of a log, which has about as many words and characters as others.\n"'
lines() { for ((n = 0; n < $2; n++)); do echo "APPEND $1 $line"; done; } # LOG COUNT
tagged_lines() { for ((n = 0; n < $2; n++)); do printf 'APPEND %s %s\nCHECKPOINT %s tag%d\n' "$1" "$line" "$1" $n; done; }
slow_lines() { for ((second = 0; second < $2; second++)); do lines "$1" 1 && sleep 1; done; }
at_once() { # COMMANDS COUNT: a client for each log
  local log clients=()
  for ((log = 1; log <= logs; log++)); do
    "$1" /log$log "$2" | understudy -q &
    clients+=($!)
  done
  for log in "${clients[@]}"; do wait "$log"; done
}
ticks() { awk '{ sum += $14 + $15 } END { print sum }' "/proc/$(pid_of ss1)/stat" "/proc/$(pid_of ss1_backup)/stat"; }
step() { # NAME
  local before us
  understudy -q WAIT
  sleep 10 # For what is left to trim and to compact.
  before=$(ticks)
  at_once slow_lines "$seconds"
  us=$((($(ticks) - before) * 1000000 / $(getconf CLK_TCK) / (logs * seconds)))
  first=${first:-$us}
  awk -v step="$1" -v us=$us -v first="$first" 'BEGIN { printf "{\"op\":\"logs\",\"step\":\"%s\",\"cpu_us_per_op\":%d,\"ratio\":%.2f}\n", step, us, us / first }'
}

understudy up >&2
seq -f 'Line %.0f of a long text has some words.' 5000 >"$folder/text"
for ((log = 1; log <= logs; log++)); do understudy -q PUT "$folder/text" /log$log; done
step new
at_once lines "${LINES_EACH:-1000}"
step old
at_once tagged_lines "${CHECKPOINTS:-300}"
step tagged
