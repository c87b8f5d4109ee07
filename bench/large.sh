#!/usr/bin/env bash
# What single commands cost in a store of FILES (default 1000000) files of 100 bytes, beside one of 10,000 in the same run.
# One JSON line for each, with the milliseconds in both and their ratio; `names` marks those that go through every name.
#   resync: a half returns after CHANGED (default 3000) files from all over the store were written; until it is in sync.
#   own-deleted, own-purge: of a user who has deleted one file, when somebody else has deleted a tenth of the store.
#   failover: the longest gap of writes when the acting primary is killed.
#   new-pair: the longest time that a name takes to be made while a pair joins, with a folder for every two files.
# BIN: where the programs are.  A million files take 1.5 GB of disk.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/ratios.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
trap 'stop_all; rm -rf "$folder"' EXIT
files=${FILES:-1000000}
changed=${CHANGED:-3000}
in_heap=1000
export UNDERSTUDY_NEW_PASSWORD=a-long-password

timed() { # NAME COMMAND…
  local began
  began=$(now_ms)
  "${@:2}" >/dev/null || { echo "$1 failed"; return 0; }
  echo "$1 $(($(now_ms) - began))"
}
as_bob() { UNDERSTUDY_PASSWORD=$UNDERSTUDY_NEW_PASSWORD understudy -q --user bob "$@"; }
come_back() { understudy up 2>/dev/null && until_true 600 in_sync ss1 ss1_backup; }
failover() {
  SECONDS_EACH=6 measure --clients 2 --event "kill -KILL $(pid_of ss1)" failover | sed -n 's/.*failover-write.*"longest_gap_ms":\([0-9]*\).*/failover \1/p'
}
new_pair() { # FOLDERS
  local n began took longest=0 joining
  mkdir -p "$folder"/folders/{1..1000}
  for ((n = 0; n < $1 / 1000; n++)); do echo "PUT -r $folder/folders /folders$n"; done | understudy -q >/dev/null
  understudy -q WAIT
  understudy -q BALANCE pause >/dev/null
  { understudy up --pairs 2 2>/dev/null && understudy -q WAIT; } >/dev/null &
  joining=$!
  while kill -0 $joining 2>/dev/null; do
    began=$(now_ms)
    understudy -q CREATEFOLDER "/made$began"
    took=$(($(now_ms) - began))
    longest=$((took > longest ? took : longest))
  done >/dev/null
  wait $joining && echo "new-pair $longest" || echo "new-pair failed"
}

run() { # FILES
  local n heaps=$(($1 / in_heap))
  cluster=$folder/$1
  understudy up >&2
  for ((n = 0; n < heaps; n++)); do measure --size 100 --files-once $in_heap --heap "/h/$n" fill >/dev/null; done
  understudy -q ADDUSER bob
  understudy -q WAIT

  end_by KILL ss1_backup
  echo new >"$folder/new"
  for ((n = 0; n < $1; n += $1 > changed ? $1 / changed : 1)); do echo "PUT $folder/new /h/$((n / in_heap))/d$((n % in_heap / 100))/f$((n % in_heap))"; done | understudy -q
  timed resync come_back

  failover
  come_back >/dev/null

  timed names-search understudy -q SEARCH nothing
  timed names-backup understudy -q BACKUP "$folder/backup$1"

  as_bob PUT "$folder/new" /bobs
  as_bob DELETE /bobs
  mkdir -p "$folder/nearly-empty"
  touch "$folder/nearly-empty/one"
  for ((n = 0; n < heaps; n++)); do echo "SYNC --delete $folder/nearly-empty /h/$((n / 10))/d$((n % 10))"; done | understudy -q
  understudy -q WAIT
  as_bob LOGIN bob
  timed own-deleted understudy -q VIEW --deleted
  timed own-purge understudy -q PURGE

  understudy -q LOGOUT >/dev/null
  timed names-give understudy -q --user admin GIVE -r /h bob
  new_pair $(($1 / 2))
  understudy down >&2
}

run 10000 >"$folder/small"
run "$files" >"$folder/large"
paste -d' ' "$folder/small" "$folder/large" | awk -v files="$files" '
  $2 == "failed" || $4 == "failed" { printf "{\"op\":\"%s\",\"files\":%d,\"failed\":true}\n", $1, files; next }
  { printf "{\"op\":\"%s\",\"files\":%d,\"small_ms\":%d,\"large_ms\":%d,\"ratio\":%.1f}\n", $1, files, $2, $4, $4 / $2 }'
