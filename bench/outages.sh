#!/usr/bin/env bash
# The acting primary's line loses everything for GONE_MS (default 2000), ROUNDS (default 10) times. One JSON line: how often that
# cost a failover. bench/lines/machines.sh has the settings of the lines.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

for ((round = 0; round < ${ROUNDS:-10}; round++)); do
  sleep "1.$((RANDOM % 10))" # At any moment between two heartbeats.
  ip link set dev port1 nomaster
  sleep "${GONE_MS:-2000}e-3"
  ip link set dev port1 master switch
  sleep 2
  until_true 60 in_sync ss1 ss1_backup
  until_true 60 pair_is ss1 acting_primary ss1
done
events=$(understudy EVENTS)
echo "{\"op\":\"outage\",\"gone_ms\":${GONE_MS:-2000},\"rounds\":${ROUNDS:-10},\"failed\":$(grep -c ' failed: ss1 ' <<<"$events" || true)}"
