#!/usr/bin/env bash
# A store of FILES (default 1000000) files on rotating disks, with nothing of it in the page cache (bench/seeks/rotating_disk.cc).
#   return: all machines start, one half lacking CHANGED (default 3000) files from all over the store; until both have them.
#   stat, read, overwrite: of 1,000 such files by 32 clients, after something has pushed the store out of the cache.
#   tree, documents: GET -r of 20,000 texts of 4 KiB; of 400 files of 500 KB.
#   puts-beside-reads: the mean time of one client's sync puts, while 32 others read such files.
#   big-put-beside-downloads: a sync put of 20 MB, while eight clients fetch big files over and over.
# One JSON line for each: the milliseconds, how often a server was taken for failed, and the ratio to the time on the real disk.
# BIN: where the programs are.  `bench/seeks.sh OTHER` compares with the programs in the folder OTHER instead, on rotating disks too.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/ratios.sh"
. "$here/../scripts/drill.sh"
cluster=$folder/cluster ours=$bin other=${1:+$(cd "$1" && pwd)}
trap 'understudy down >&2 || true; rm -rf "$folder"' EXIT
files=${FILES:-1000000}
"${CXX:-clang++-19}" -std=c++23 -O2 -shared -fPIC "$here/seeks/rotating_disk.cc" -o "$folder/rotating.so"

on_heap() { measure --text --size 100 --heap /heap --filled "$files" --clients 32 --files-once "$@"; }
uncache() { sync -f "$folder" && find "$cluster" -type f -exec dd if={} iflag=nocache count=0 status=none \; ; }
failures() { understudy --timeout 60s EVENTS | grep -c ' failed: ' || true; }
timed() { # NAME COMMAND…
  local began took
  uncache
  began=$(now_ms)
  "${@:2}" >&2 || echo "warning: $1 had errors, and its time counts all the same" >&2
  took=$(($(now_ms) - began))
  until_true 900 understudy WAIT 60
  echo "$1 $took $(($(failures) - failed_before))"
  failed_before=$(failures)
}
puts_beside_reads() {
  local reader rate
  uncache
  "$bin/understudy-bench" --data "$cluster" --no-baseline --text --size 100 --heap /heap --filled "$files" --clients 32 \
    --files-once 50000 read-once >&2 &
  reader=$!
  sleep 5 # Its clients connect.
  rate=$(SECONDS_EACH=10 measure --sync --clients 1 put | sed 's/.*"ops_per_s":\([0-9.]*\).*/\1/')
  kill $reader 2>/dev/null || echo "warning: the readers ended before the puts did" >&2
  wait $reader || true
  until_true 900 understudy WAIT 60
  echo "puts-beside-reads $(awk -v rate="$rate" 'BEGIN { print 1000 / rate }') $(($(failures) - failed_before))"
}
random_mb() { head -c "$1000000" /dev/urandom >"$folder/random"; }
download() { while [ -e "$folder/reading" ]; do understudy -q GET "/big$1" - | { head -c 1 >"$folder/began$1" && cat >/dev/null; }; done; }
big_put_beside_downloads() {
  local n began took readers=()
  random_mb 20
  uncache
  rm -f "$folder"/began*
  touch "$folder/reading"
  for n in {1..8}; do download $n & readers+=($!); done
  for n in {1..8}; do until_true 60 test -s "$folder/began$n"; done
  began=$(now_ms)
  understudy --durability sync --timeout 300s PUT "$folder/random" /second-copy >&2
  took=$(($(now_ms) - began))
  rm "$folder/reading"
  wait "${readers[@]}"
  echo "big-put-beside-downloads $took $(($(failures) - failed_before))"
}
come_back() { LD_PRELOAD=$1 understudy up && until_true 900 understudy WAIT 60 && until_true 900 in_sync ss1 ss1_backup; }
round() { # LD_PRELOAD
  understudy up >&2
  until_true 60 in_sync ss1 ss1_backup
  end_by KILL ss1_backup
  shuf -i "0-$((files - 1))" -n "${CHANGED:-3000}" | awk -v from="$folder/new" '{ print "PUT " from " /heap/d" int($1 / 100) "/f" $1 }' | understudy -q >&2
  until_true 60 member_is ss1_backup state failed
  failed_before=$(failures)
  understudy down >&2
  timed return come_back "$1"
  for op in stat read overwrite; do timed $op on_heap 1000 $op-once; done
  for tree in tree documents; do timed $tree understudy --timeout 300s GET -r /$tree "$(mktemp -d -p "$folder")"; done
  puts_beside_reads
  big_put_beside_downloads
  understudy down >&2
}

understudy up >&2
measure --text --size 100 --heap /heap --filled 0 --files-once "$files" fill >&2
measure --text --heap /tree --filled 0 --files-once 20000 fill >&2
mkdir "$folder/documents" && head -c 200000000 /dev/urandom | split -b 500000 - "$folder/documents/"
understudy PUT -r "$folder/documents" /documents >&2
for n in {1..8}; do random_mb 100 && understudy PUT "$folder/random" "/big$n" >&2; done
understudy WAIT 600 >&2
understudy GET /heap/d0/f0 "$folder/new" >&2
understudy down >&2
bin=${other:-$ours}
round "${other:+$folder/rotating.so}" >"$folder/base"
bin=$ours
round "$folder/rotating.so" >"$folder/ours"
paste -d' ' "$folder/ours" "$folder/base" | awk -v files="$files" '{
  printf "{\"op\":\"%s\",\"files\":%d,\"ms\":%d,\"failed\":%d,\"base_ms\":%d,\"base_failed\":%d,\"ratio\":%.2f}\n", $1, files, $2, $3, $5, $6, $2 / $5 }'
