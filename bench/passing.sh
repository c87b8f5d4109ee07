#!/usr/bin/env bash
# Small commands on two machines while their line of RATE (default 100mbit) is full: of the jobs of FILES (default 2000) documents of 200 KB,
# and of the same as a sync tree. One JSON line for each load and command: the median of five, also as a ratio to that on the idle line.
# bench/lines/machines.sh has more settings.
set -euo pipefail
export RATE=${RATE:-100mbit} NAME_NODE_ON=1 CLIENT_ON=1
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

cd "$folder"
make_tree tree "${FILES:-2000}" 200000
# A command that is refused would count as a quick one.
must() { understudy -q "$@" >/dev/null || exit 1; }
sync_letter() { must --durability sync PUT letter "$1"; }
sync_document() { must --durability sync PUT document "$1"; }
info() { must INFO /kept; }
put_and_wait() { must PUT document "$1" && must WAIT "$1"; }
declare -A idle
# measure LOAD COMMAND...
measure() {
  local command ms n
  for command in "${@:2}"; do
    # A WAIT that does not pass outlasts the load, and those behind it would be of an idle line.
    ms=$(for n in {1..5}; do
      head -c 4096 /dev/urandom >letter
      head -c 200000 /dev/urandom >document
      milliseconds "$command" "/$1-$command-$n"
      [ "$1" = idle ] || is_loaded || break
    done | median)
    [ "$1" != idle ] || { idle[$command]=$ms; continue; }
    awk -v load="$1" -v command="$command" -v ms="$ms" -v idle="${idle[$command]}" 'BEGIN {
      printf "{\"op\":\"passing\",\"load\":\"%s\",\"command\":\"%s\",\"ms\":%d,\"idle_ms\":%d,\"ratio\":%.1f}\n", load, command, ms, idle, ms / idle }'
  done
}
commands=(sync_letter sync_document info put_and_wait)
must CREATE /kept
measure idle "${commands[@]}"

is_loaded() { ! understudy -q WAIT / 1ms &>/dev/null; }
must PUT -r tree /async
sleep 2 # The servers put more on the line as they learn its speed, and no command shows how much.
measure jobs "${commands[@]}"
must WAIT

must --durability sync PUT -r tree /sync &
putting=$!
is_loaded() { ! ended $putting; }
sleep 2
measure sync_tree "${commands[@]}"
wait $putting
