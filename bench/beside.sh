#!/usr/bin/env bash
# A small file while big ones take the line between two machines: how long until both halves have it, as a ratio to the time
# that the big ones still need. One JSON line each: a photo beside two videos, a sync write beside four, and a document while a
# video is rescued from a half that had failed.
# BIG_MIB (default 100) of each video.  bench/lines/machines.sh has the settings of the lines.
set -euo pipefail
export RATE=${RATE:-100mbit} NAME_NODE_ON=1 CLIENT_ON=1
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

# put PATH SIZE [OPTION...]
put() {
  head -c "$2" /dev/urandom >"$folder$1"
  understudy -q "${@:3}" PUT "$folder$1" "$1"
}
big_ones=()  # Processes that end with the big files. Only a wait for each tells whether it failed.
# measure STEP COMMAND...
measure() {
  local began small pid
  began=$(now_ms)
  "${@:2}"
  small=$(($(now_ms) - began))
  for pid in "${big_ones[@]}"; do wait "$pid"; done
  big_ones=()
  understudy -q WAIT
  awk -v step="$1" -v small="$small" -v big=$(($(now_ms) - began)) 'BEGIN {
    printf "{\"op\":\"beside\",\"step\":\"%s\",\"ms\":%d,\"big_ms\":%d,\"ratio\":%.2f}\n", step, small, big, small / big }'
}
has() { understudy INFO "$2" | grep -q "^copy  *$1: version"; }
# put_to SERVER PATH SIZE
put_to() { put "$2" "$3" && until_true 600 has "$1" "$2"; }
video=${BIG_MIB:-100}M

end_by KILL ss1_backup
for n in 1 2; do put /video$n "$video"; done
start_half ss1_backup 2 &
big_ones+=($!)
sleep 2
measure photo put_to ss1_backup /photo 3M

for n in 1 2 3 4; do
  put /sync$n "$video" --durability sync &
  big_ones+=($!)
done
sleep 12  # No command shows that an upload is stored and waits for its second copy.
measure sync_write put /letter 200K --durability sync

put /rescued "$((3 * ${BIG_MIB:-100}))M"
end_by KILL ss1
until_true 60 member_is ss1_backup acting_primary true
start_half ss1 1 &
big_ones+=($!)
sleep 2
measure rescue put_to ss1 /document 1K
