#!/usr/bin/env bash
# Sync writes while the other half is filled with FILES (default 1500) of 200 KB, over lines of RATE (default 100mbit). The name node keeps no
# hints unless HINTS is on: so it is with two machines. One JSON line for each of the SIZES of a write (default "4096 2000000"): the longest
# of them, also as a ratio to the time that the filling took, and their median beside that with both halves in sync.
# bench/lines/machines.sh has more settings.
set -euo pipefail
export RATE=${RATE:-100mbit} NAME_NODE_ON=1 CLIENT_ON=1
[ -n "${IN_NAMESPACE:-}" ] || set -- --hints "${HINTS:-off}" "$@"
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

cd "$folder"
make_tree tree "${FILES:-1500}" 200000
# A write that is refused would count as a quick one.
put_one() { understudy -q --timeout 10min --durability sync PUT one "/put$RANDOM" || { [ -z "${filling:-}" ] || kill "$filling"; exit 1; }; }
# put SIZE: prints how long it took.
put() {
  head -c "$1" /dev/urandom >one
  milliseconds put_one
}
for size in ${SIZES:-4096 2000000}; do
  understudy -q WAIT
  usual=$(for _ in {1..11}; do put "$size"; done | median)
  end_by TERM ss1_backup
  understudy -q PUT -r tree "/tree$size"
  began=$(now_ms)
  { start_half ss1_backup 2 || until_true 600 in_sync ss1_backup; } &>/dev/null &
  filling=$!
  while ! ended $filling; do put "$size" && sleep 0.2; done >took
  wait $filling
  filling=
  awk -v size="$size" -v all=$(($(now_ms) - began)) -v usual="$usual" -v middle="$(median <took)" '$1 > longest { longest = $1 } END {
    printf "{\"op\":\"filling\",\"size\":%d,\"filling_ms\":%d,\"writes\":%d,\"longest_ms\":%d,\"ratio\":%.2f,\"median_ms\":%d,\"in_sync_ms\":%d}\n",
      size, all, NR, longest, longest / all, middle, usual }' took
done
