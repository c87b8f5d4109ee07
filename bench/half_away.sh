#!/usr/bin/env bash
# What it costs that a half is away, with a name node that is far from both. One JSON line each, with the ratio to its baseline:
#   documents, big, lines: sync writes of 300 files of 100 KiB, of one of 100 MiB, and of 80 lines; the same with both halves.
#   async: from the first hint to the last, of async writes of the 300 files; their sync writes.
#   edits, checkpoints: the return after 80 of them to a text of 200 KB; the return after as many APPENDs.
# bench/lines/machines.sh has more settings.
set -euo pipefail
export FAR=${FAR:-3} DELAY_MS=${DELAY_MS:-10}
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

cd "$folder"
make_tree documents 300 102400
head -c 100M /dev/urandom >big
seq -f 'This is sentence %g.' 9000 >text
tell() {
  awk -v what="$1" -v ours="$2" -v baseline="$3" 'BEGIN {
    printf "{\"op\":\"half-away\",\"what\":\"%s\",\"ours_ms\":%d,\"baseline_ms\":%d,\"ratio\":%.2f}\n", what, ours, baseline, ours / baseline }'
}
leave() {
  understudy -q WAIT
  end_by TERM ss1_backup
  understudy -q --durability sync PUT text /left
}
come_back() { start_half ss1_backup 2 && disown -a && understudy -q WAIT; }
sync_writes() {
  milliseconds understudy -q --durability sync PUT -r documents "$1"
  milliseconds understudy -q --durability sync PUT big "$1/big"
  understudy -q CREATE "$1/log"
  seq -f "APPEND $1/log %g" 80 | milliseconds understudy -q --durability sync
}
hints() { understudy --json STATUS | grep -o '"hints":[0-9]*' | awk -F: '{ all += $2 } END { print all }'; }
has_hints() { (($(hints) >= $1)); }
async_hints() {
  local before
  before=$(hints)
  understudy -q PUT -r documents /async
  until_true 60 has_hints $((before + 1))
  milliseconds until_true 60 has_hints $((before + 300))
}
# return_after FILE COMMAND
return_after() {
  understudy -q PUT text "$1"
  leave
  seq -f "$2" 80 | understudy -q
  milliseconds come_back
}

sync_writes /both >both
leave
sync_writes /away >away
printf '%s\n' documents big lines | paste - away both | while read -r what ours baseline; do tell "$what" "$ours" "$baseline"; done
tell async "$(async_hints)" "$(head -1 away)"
come_back
return_after /a 'APPEND /a %g' >appends
return_after /e "WRITE /e %g --edit '1 word'" >edits
return_after /c 'CHECKPOINT /c tag%g' >checkpoints
for what in edits checkpoints; do tell $what "$(<$what)" "$(<appends)"; done
