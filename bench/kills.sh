#!/usr/bin/env bash
# From kill -9 of the leader of three name nodes, and of the acting primary, until a command has made a new file: KILLS (50) times
# each, by turns with the programs in the folder OTHER.
set -euo pipefail
programs=("${BIN:-bin}" "${1:?use: bench/kills.sh OTHER}")
folder=$(mktemp -d "${TMPDIR:-/tmp}/understudy-bench.XXXXXX")
export XDG_CONFIG_HOME=$folder/config
at() { "${programs[$1]}/understudy" -q --data "$folder/$1" "${@:2}"; }
trap 'at 0 down; at 1 down; rm -rf "$folder"' EXIT
leader() { at "$1" --json NAMENODES | grep '"leader":true' | grep -o 'nm[0-9]' | head -n 1; }
primary() { at "$1" STATUS | sed -n 's/^pair ss1: \([^ ]*\) acts.*/\1/p'; }

for side in 0 1; do at $side up --name-nodes 3; done
for victim in leader primary; do
  for round in $(seq "${KILLS:-50}"); do
    for side in 0 1; do
      sleep 0.5
      pid=$(cat "$folder/$side/$($victim $side)/pid")
      began=${EPOCHREALTIME/[.,]/}
      kill -9 "$pid"
      at $side CREATE "/$victim$round"
      echo "$side $((${EPOCHREALTIME/[.,]/} - began))" >>"$folder/$victim"
      at $side up
      at $side WAIT
    done
  done
  awk -v victim=$victim '{ ms = $2 / 1000; sum[$1] += ms; if (ms > most[$1]) most[$1] = ms }
    END { printf "{\"killed\":\"%s\",\"mean_ms\":%d,\"longest_ms\":%d,\"mean_to_other\":%.2f,\"longest_to_other\":%.2f}\n",
          victim, sum[0] * 2 / NR, most[0], sum[0] / sum[1], most[0] / most[1] }' "$folder/$victim"
done
