#!/usr/bin/env bash
# What three name nodes cost and give: puts and look-ups beside those with one in the same run, the longest gap when the leader is
# killed or hangs, and the memory and disk of each. FILES (20,000) are there before the last is looked at.
set -euo pipefail
bin=$(cd "${BIN:-bin}" && pwd)
folder=$(mktemp -d "${TMPDIR:-/tmp}/understudy-bench.XXXXXX")
trap '"$bin/understudy" down --data "$folder/one" >/dev/null; "$bin/understudy" down --data "$folder/three" >/dev/null; rm -rf "$folder"' EXIT
field() { sed -n "s/.*\"$1\":\"\\{0,1\\}\\([^,\"}]*\\).*/\\1/p"; }
leader() { "$bin/understudy" --data "$folder/three" --json NAMENODES | grep '"leader":true' | field name; }
measure() { "$bin/understudy-bench" --data "$folder/$1" "${@:2}" | grep -v baseline | head -n 1; }

"$bin/understudy" up --data "$folder/one" >&2
"$bin/understudy" up --data "$folder/three" --name-nodes 3 >&2
for round in 1 2; do
  for clients in 1 8 32; do
    for operation in put stat; do
      for cluster in one three; do
        echo "$operation, $clients clients, $cluster: $(measure "$cluster" --clients "$clients" --seconds 2 --no-baseline --files 100 "$operation" | grep -oE '"(ops_per_s|p50_us|p99_us)":[0-9.]+' | tr '\n' ' ')"
      done
    done
  done
done
for signal in KILL STOP; do
  was=$(leader)
  pid=$(cat "$folder/three/$was/pid")
  echo "failover, SIG$signal of the leader: $(measure three --clients 8 --seconds 6 --event "kill -$signal $pid" failover | grep -oE '"(longest_gap_ms|errors|operation)":[^,}]+' | tr '\n' ' ')"
  kill -CONT "$pid" 2>/dev/null || "$bin/understudy" up --data "$folder/three" >&2
  sleep 2
done
"$bin/understudy" --data "$folder/three" STATUS | tail -n +2 | head -n 4
for name in nm1 nm2 nm3; do
  echo "$name: $(awk '/VmRSS/ { print int($2 / 1024) " MiB of memory" }' "/proc/$(cat "$folder/three/$name/pid")/status"), $(du -sm "$folder/three/$name" | cut -f1) MiB of disk"
done
